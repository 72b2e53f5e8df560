//! Validates the journals before the engine replays them.
//!
//! fjall silently truncates a journal at the first invalid record and goes on to the next one. It also
//! refuses to open after a torn last batch with a wrong checksum. This module leaves it a valid prefix of the
//! log, and reports any loss.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use dynamo_files::Writers;

use super::data_loss::{DataLoss, Extent};
use crate::store::datadir::salvage::Salvage;
use crate::store::engine::journal::{BatchId, Contents, Tail};
use crate::store::engine::manifest::numbered;
use crate::store::error::OpenError;

const CHUNK_BYTES: usize = 1024 * 1024;

/// Journals are synced in steps, so that other users of the disk are not stalled.
const STEP_BYTES: usize = 2 * 1024 * 1024;

/// Reduces the journals to valid, synced batches and returns the last sequence number. `known` is a batch
/// that this store wrote, or `None` for a new store.
pub(crate) fn validate(
    database: &Path,
    salvage: &Salvage,
    known: Option<BatchId>,
    losses: &mut DataLoss<'_>,
) -> Result<Option<u64>, OpenError> {
    let mut last = None;
    let mut journals = list(database, salvage).map_err(OpenError::at(database))?.into_iter().peekable();
    if known.is_some() && journals.peek().is_none() {
        losses.add(Extent::End, "the journal is missing")?;
    }
    while let Some((_, path)) = journals.next() {
        let file = File::options().read(true).write(true).open(&path).map_err(OpenError::at(&path))?;
        let bytes = written(&file).map_err(OpenError::at(&path))?;
        let contents = Contents::of(&bytes, known.unwrap_or_default(), last);
        if contents.is_foreign {
            losses.add(Extent::End, &format!("{} belongs to another store", path.display()))?;
            salvage.take(&path).map_err(OpenError::at(&path))?;
            continue;
        }
        let whole = bytes.get(..contents.valid_bytes).unwrap_or_default();
        last = contents.last.or(last);
        // The engine syncs a journal before it begins the next: only the newest can have had a batch in
        // flight.
        let is_newest = journals.peek().is_none();
        let has_gap = match contents.rest {
            Tail::Nothing => false,
            Tail::OneBatch => !is_newest,
            Tail::MoreThanOne => true,
        };
        let write = if has_gap {
            let what = format!("{} is corrupt after byte {}", path.display(), whole.len());
            losses.add(Extent::End, &what)?;
            // These go first. Once the corruption is cut off, nothing shows that they follow a gap.
            for (number, later) in journals.by_ref() {
                let place = salvage.take(&later).map_err(OpenError::at(&later))?;
                tracing::warn!(journal = number, kept = %place.display(), "skipping a journal that follows a corrupt one");
            }
            replace(&path, whole, salvage)
        } else if is_newest {
            rewrite(&file, whole)
        } else {
            Ok(())
        };
        write.map_err(OpenError::at(&path))?;
    }
    ensure_journal(database, salvage).map_err(OpenError::at(database))?;
    Ok(last)
}

/// Without a journal the engine restarts its sequence numbers at zero, and old rows would hide new writes.
fn ensure_journal(database: &Path, salvage: &Salvage) -> io::Result<()> {
    if list(database, salvage)?.is_empty() {
        dynamo_files::replace(&database.join("0.jnl"), 0o666, Writers::One, |_| Ok(()))?;
    }
    Ok(())
}

/// The number of the newest journal.
pub(crate) fn newest(database: &Path) -> io::Result<u64> {
    Ok(numbered(database, "", ".jnl")?.pop_last().unwrap_or_default())
}

/// Lists the journals by number. Moves stray `.jnl` files away, since the engine would fail on them.
fn list(database: &Path, salvage: &Salvage) -> io::Result<BTreeMap<u64, PathBuf>> {
    let mut journals = BTreeMap::new();
    for entry in fs::read_dir(database)? {
        let path = entry?.path();
        match number(&path) {
            Some(number) => _ = journals.insert(number, path),
            None if path.extension() == Some(OsStr::new("jnl")) => _ = salvage.take(&path)?,
            None => {}
        }
    }
    Ok(journals)
}

fn number(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_suffix(".jnl")?.parse().ok()
}

/// Reads a journal without its preallocated zeros.
fn written(file: &File) -> io::Result<Vec<u8>> {
    let zeros = vec![0; CHUNK_BYTES];
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut end = file.metadata()?.len();
    while end > 0 {
        let start = end.saturating_sub(CHUNK_BYTES as u64);
        let length = usize::try_from(end - start).map_err(io::Error::other)?;
        chunk.truncate(length);
        file.read_exact_at(&mut chunk, start)?;
        // Whole chunks first: most of a journal may be zeros.
        if Some(chunk.as_slice()) != zeros.get(..length) {
            let last = chunk.iter().rposition(|&byte| byte != 0).unwrap_or_default();
            end = start + last as u64 + 1;
            break;
        }
        end = start;
    }
    let mut bytes = vec![0; usize::try_from(end).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// Rewrites a journal in place and truncates it.
///
/// After a failed sync the kernel marks the pages clean though they never reached the disk. Without the
/// rewrite, later writes would be acknowledged behind a hole.
fn rewrite(file: &File, bytes: &[u8]) -> io::Result<()> {
    for (at, step) in (0..).step_by(STEP_BYTES).zip(bytes.chunks(STEP_BYTES)) {
        if at > 0 {
            file.sync_data()?;
        }
        file.write_all_at(step, at)?;
    }
    file.set_len(bytes.len() as u64)?;
    file.sync_all()
}

/// Replaces a corrupt journal with its valid prefix, and preserves the original.
fn replace(path: &Path, bytes: &[u8], salvage: &Salvage) -> io::Result<()> {
    let place = salvage.keep(path)?;
    tracing::warn!(kept = %place.display(), "preserved the corrupt journal");
    dynamo_files::replace(path, 0o666, Writers::One, |file| rewrite(file, bytes))
}
