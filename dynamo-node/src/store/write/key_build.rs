//! Builds the key index in the background, after a migration or corruption. Listings read the objects until then.
//!
//! Each step is a task of the shard that owns its keys, so it is ordered with their writes.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use byteview::ByteView;
use dynamo_core::record::Summary;
use dynamo_core::store::TokenRange;
use dynamo_types::token::Token;

use super::queue::TaskQueue;
use super::task::Task;
use crate::store::StoreState;
use crate::store::engine::RowWrite;
use crate::store::engine::blocks::Suspect;
use crate::store::format::encoding;
use crate::store::format::layout::{self, SEGMENTS, Space};
use crate::store::index::keys::{Build, progress};
use crate::store::read::prefetch::Prefetch;
use crate::store::read::scan::ScanRange;

/// Rows and bytes. The shard's writes wait for this page, so it is read into the cache first.
const PAGE: (usize, usize) = (256, 256 << 10);

/// The pause after a step, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 4;

/// How often the need for a build is checked, and the delay after a failed step.
const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until `closing` disconnects, which must be before the queues close.
pub(crate) fn work(state: &StoreState, queues: &[Arc<TaskQueue>], closing: &Receiver<()>) {
    let mut pause = INTERVAL;
    let mut began = None;
    while closing.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
        let now = Instant::now();
        let has_advanced = step(state, queues);
        pause = if has_advanced { (now.elapsed() * PAUSE_FACTOR).min(INTERVAL) } else { INTERVAL };
        if has_advanced {
            let took = began.get_or_insert(now).elapsed();
            if *state.keys.build() == Build::Done {
                began = None;
                tracing::debug!(seconds = took.as_secs(), "built the key index");
            }
        }
    }
}

/// Runs one step, if one is due. Returns whether it made progress.
pub(crate) fn step(state: &StoreState, queues: &[Arc<TaskQueue>]) -> bool {
    let build = state.keys.build().clone();
    let shard = state.shard_of_build(&build);
    let may_write = state.directory.is_migrated() && state.disk_refusal().is_none();
    if !may_write {
        return false;
    }
    let Some(queue) = shard.and_then(|shard| queues.get(shard)) else { return false };
    match build {
        Build::Clear(after) => drop(state.clear_page(after.as_ref())),
        Build::Fill(first) => {
            let range = TokenRange { first, last: Token(u128::MAX) };
            state.prefetch(&Prefetch::Objects { range, after: None, limits: PAGE });
        }
        Build::Done => {}
    }
    let (done, is_done) = channel();
    queue.add(vec![Task::BuildKeys(done)]);
    // A shard that has ended never answers.
    is_done.recv_timeout(INTERVAL).is_ok()
}

impl StoreState {
    fn shard_of_build(&self, build: &Build) -> Option<usize> {
        match build {
            Build::Clear(_) => Some(0),
            Build::Fill(first) => Some(self.shard_of(*first)),
            Build::Done => None,
        }
    }

    /// Advances the build by a page, and passes its rows to `write`. Returns `false` if the page is unreadable or belongs to
    /// another shard.
    pub(super) fn build_keys(&self, shard: usize, write: impl FnOnce(Vec<RowWrite>)) -> bool {
        // Held until the rows have reached the writer, so that no later progress is committed before them.
        let mut build = self.keys.build();
        let page = match &*build {
            build if self.shard_of_build(build) != Some(shard) => None,
            Build::Clear(after) => self.clear_page(after.as_ref()),
            Build::Fill(first) => self.fill_page(*first),
            Build::Done => None,
        };
        let Some((rows, next)) = page else { return false };
        write(rows);
        *build = next;
        true
    }

    /// It may delete the entry of a concurrent write, which the fill then restores.
    fn clear_page(&self, after: Option<&ByteView>) -> Option<(Vec<RowWrite>, Build)> {
        let (first, end) = layout::keys_of(layout::KEY);
        let keys = (after.map_or(first, |after| Bound::Excluded(after.to_vec())), end);
        let entries = self.engine.range(Space::Index, keys.clone()).take(PAGE.0);
        let deletions = entries.map(|entry| entry.map(|(key, _)| ((Space::Index, key), None)));
        let rows: Vec<RowWrite> = deletions
            .collect::<Result<_, _>>()
            .map_err(|error| self.suspect(Space::Index, || Suspect::between(keys), &error))
            .ok()?;
        let next =
            rows.last().map_or(Build::Fill(Token(0)), |((_, last), _)| Build::Clear(Some(last.clone())));
        Some((rows, next))
    }

    fn fill_page(&self, first: Token) -> Option<(Vec<RowWrite>, Build)> {
        // No eighth of the ring spans two shards.
        let last = Token(first.0 | (u128::MAX >> 3));
        let range = ScanRange::objects(first, last, None);
        let overlaid = self.overlaid(&range, |overlay| &overlay.objects).into_iter();
        let overlaid = overlaid
            .map(|(row, last)| (row, last.map(|object| (Some(object.record.summary(|| object.hash)), 0))));
        let size = |(_, bytes): &(Option<Summary>, usize)| *bytes;
        let summarise = |value: &[u8]| {
            let record = encoding::decode_record(value).ok()?;
            let hash = encoding::decode_hash(value).ok()?;
            Some(record.summary(|| hash))
        };
        let page = self
            .scan_page(&range, overlaid.collect(), PAGE, size, |_, value| Ok((summarise(value), value.len())))
            .ok()?;
        let is_full =
            page.len() >= PAGE.0 || page.iter().map(|(_, read)| size(read)).sum::<usize>() >= PAGE.1;
        let until = match page.last() {
            Some((row, _)) if is_full => row.token(),
            _ => last,
        };
        let next = until.0.checked_add(1).map(Token);
        let entries = page.into_iter().map(|(row, (summary, _))| {
            ((Space::Index, layout::key_entry_of(&row)), Some(encoding::encode_summary(summary)))
        });
        let mut rows: Vec<RowWrite> = entries.collect();
        if !rows.is_empty() || next.is_none() {
            rows.push(progress(next.map_or(SEGMENTS, layout::segment_of)));
        }
        Some((rows, next.map_or(Build::Done, Build::Fill)))
    }
}
