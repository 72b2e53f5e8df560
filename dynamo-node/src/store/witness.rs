//! Witness: how far the database had come, noted outside of it.
//!
//! After a crash the end of a journal says nothing of what lay behind it: batches that somebody cut off look like batches that never
//! were. So the number of the last batch that was synced is noted here each time, before anybody is told. It is not synced itself, which
//! would cost as much as the batch: after a power cut it may be some seconds old, and then it is only too low.

use std::fmt;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use fjall::AbstractTree;
use shared::id::Boot;

use super::Inner;
use super::engine::{Engine, RowWrite};
use super::journal::{self, Mark};
use super::layout::Space;

/// How many digits each number has, so that it can be written over.
const DIGITS: usize = 20;

/// What is left word of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Seen {
    /// Which start it was.
    pub(super) start: Boot,
    /// The newest journal when it began.
    pub(super) journal: u64,
    /// The last batch that was synced.
    pub(super) synced: Mark,
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "start {}\njournal {}\nsynced {}\n", self.start, self.journal, line(self.synced))
    }
}

impl Seen {
    /// Reads it back, if that is what it is.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (start, rest) = text.strip_prefix("start ")?.split_once("\njournal ")?;
        let (journal, synced) = rest.split_once("\nsynced ")?;
        let (number, checksum) = synced.trim_end().split_once(' ')?;
        let synced = Mark { number: number.parse().ok()?, checksum: checksum.parse().ok()? };
        let seen = Self { start: Boot(start.parse().ok()?), journal: journal.parse().ok()?, synced };
        (seen.to_string() == text).then_some(seen)
    }
}

/// A batch as it is written down, always as long.
fn line(Mark { number, checksum }: Mark) -> String {
    format!("{number:0DIGITS$} {checksum:0DIGITS$}")
}

/// Writes it down while the store is open.
#[derive(Default)]
pub(super) struct Witness {
    /// The file, and where in it the line lies that changes.
    file: OnceLock<(File, u64)>,
    synced: AtomicU64,
    /// The checksum of the batch that was committed last.
    checksum: AtomicU64,
}

impl Witness {
    /// Goes on with a file that says this much already.
    pub(super) fn begin(&self, path: &Path, bytes: usize, seen: Seen) -> io::Result<()> {
        let file = File::options().write(true).open(path)?;
        self.synced.store(seen.synced.number, Relaxed);
        _ = self.file.set((file, bytes.saturating_sub(line(seen.synced).len() + 1) as u64));
        Ok(())
    }

    fn note(&self, number: u64) {
        if self.synced.fetch_max(number, Relaxed) < number
            && let Some((file, at)) = self.file.get()
        {
            let synced = Mark { number, checksum: self.checksum.load(Relaxed) };
            // Where it fails the number is too low, which costs nothing but certainty.
            _ = file.write_all_at(line(synced).as_bytes(), *at);
        }
    }
}

impl Inner {
    /// These rows are about to be committed.
    pub(super) fn note_batch(&self, rows: &[RowWrite]) {
        self.directory.witness.checksum.store(checksum(&self.engine, rows), Relaxed);
    }

    /// Everything that was committed is synced, and somebody is about to be told.
    pub(super) fn note_synced(&self) {
        let last = |space| self.engine.space(space).tree.get_highest_memtable_seqno();
        if let Some(number) = Space::ALL.into_iter().filter_map(last).max() {
            self.directory.witness.note(number);
        }
    }
}

/// The checksum of a batch in the journal.
pub(super) fn checksum(engine: &Engine, rows: &[RowWrite]) -> u64 {
    let numbers = Space::ALL.map(|space| (space, engine.space(space).id()));
    let number = |of| numbers.iter().find(|(space, _)| *space == of).map_or(0, |(_, number)| *number);
    journal::checksum(rows.iter().map(|((space, key), value)| (number(*space), &**key, value.as_deref())))
}

/// The number of the last batch that has left a row in a table.
pub(super) fn last_in_tables(engine: &Engine) -> Option<u64> {
    let last = |space| engine.space(space).tree.get_highest_persisted_seqno();
    Space::ALL.into_iter().filter_map(last).max()
}

/// The number of the last batch that has left a row anywhere.
pub(super) fn last_batch(engine: &Engine) -> Option<u64> {
    let last = |space| engine.space(space).tree.get_highest_memtable_seqno();
    Space::ALL.into_iter().filter_map(last).max().max(last_in_tables(engine))
}
