//! Journals: what the storage engine would make of its journals, settled before it opens them.
//!
//! Left alone, fjall cuts a journal off at the first record that makes no sense and calls it a success, refuses one whose last
//! batch has an end and a wrong checksum, as a power cut may leave it, and goes on with the journals behind a damaged one. So
//! each is read here first and left such that the engine finds whole batches only: all of them up to the first damage, and
//! nothing behind it, as if the store were an older copy of itself.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::damaged::Damaged;
use super::error::OpenError;
use super::journal::{Contents, Mark, Rest};
use super::losses::{Extent, Losses};

/// How much is compared with zeros at once.
const CHUNK_BYTES: usize = 1024 * 1024;

/// How much of a journal is synced at once: whoever else uses the disk waits for all of it.
const STEP_BYTES: usize = 2 * 1024 * 1024;

/// Has every journal hold whole batches only, all of them on the disk. Gives back the number of the last batch. `known`: a batch
/// that this store has written; `None`: it never was in use.
pub(super) fn settle(
    database: &Path,
    damaged: &Damaged,
    known: Option<Mark>,
    losses: &mut Losses<'_>,
) -> Result<Option<u64>, OpenError> {
    let (mut last, mut has_gap) = (None, false);
    let mut journals = list(database, damaged).map_err(OpenError::at(database))?.into_iter().peekable();
    if known.is_some() && journals.peek().is_none() {
        losses.add(Extent::End, "the journal is not there")?;
    }
    while let Some((number, path)) = journals.next() {
        if has_gap {
            let place = damaged.take(&path).map_err(OpenError::at(&path))?;
            tracing::warn!(journal = number, kept = %place.display(), "a journal behind a damaged one is not used");
            continue;
        }
        let file = File::options().read(true).write(true).open(&path).map_err(OpenError::at(&path))?;
        let bytes = written(&file).map_err(OpenError::at(&path))?;
        let contents = Contents::of(&bytes, known.unwrap_or_default());
        if contents.is_foreign {
            losses.add(Extent::End, &format!("{} is another store's", path.display()))?;
            damaged.take(&path).map_err(OpenError::at(&path))?;
            continue;
        }
        let whole = bytes.get(..contents.whole_bytes).unwrap_or_default();
        last = contents.last.or(last);
        // The engine syncs a journal before it begins the next: only the newest can have had a batch in flight.
        let is_newest = journals.peek().is_none();
        has_gap = match contents.rest {
            Rest::Nothing => false,
            Rest::OneBatch => !is_newest,
            Rest::MoreThanOne => true,
        };
        let write = if has_gap {
            let what = format!("{} is damaged behind its first {} bytes", path.display(), whole.len());
            losses.add(Extent::End, &what)?;
            replace(&path, whole, damaged)
        } else if is_newest {
            write_anew(&file, whole)
        } else {
            Ok(())
        };
        write.map_err(OpenError::at(&path))?;
    }
    make_sure_of_one(database, damaged).map_err(OpenError::at(database))?;
    Ok(last)
}

/// Without any journal the engine would number its batches from zero on, and what is in its tables would hide what is written.
fn make_sure_of_one(database: &Path, damaged: &Damaged) -> io::Result<()> {
    if list(database, damaged)?.is_empty() {
        File::create(database.join("0.jnl"))?.sync_all()?;
        File::open(database)?.sync_all()?;
    }
    Ok(())
}

/// The number of the newest journal.
pub(super) fn newest(database: &Path) -> io::Result<u64> {
    let numbers = fs::read_dir(database)?.map(|entry| Ok(number(&entry?.path())));
    Ok(numbers.collect::<io::Result<Vec<_>>>()?.into_iter().flatten().max().unwrap_or_default())
}

/// The journals by their numbers. What only looks like one would keep the engine from opening.
fn list(database: &Path, damaged: &Damaged) -> io::Result<BTreeMap<u64, PathBuf>> {
    let mut journals = BTreeMap::new();
    for entry in fs::read_dir(database)? {
        let path = entry?.path();
        match number(&path) {
            Some(number) => _ = journals.insert(number, path),
            None if path.extension() == Some(OsStr::new("jnl")) => _ = damaged.take(&path)?,
            None => {}
        }
    }
    Ok(journals)
}

fn number(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_suffix(".jnl")?.parse().ok()
}

/// What was written to a journal: it is followed by the zeros that it was preallocated with.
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

/// Writes a journal's bytes once more to where they are, and cuts it off behind them.
///
/// When a write to the disk fails, the system tells of it once and keeps the bytes in memory as if they were written. They are read
/// from there after a restart, and a sync finds nothing to do: what is acknowledged from then on would lie behind a hole.
fn write_anew(file: &File, bytes: &[u8]) -> io::Result<()> {
    for (at, step) in (0..).step_by(STEP_BYTES).zip(bytes.chunks(STEP_BYTES)) {
        if at > 0 {
            file.sync_data()?;
        }
        file.write_all_at(step, at)?;
    }
    file.set_len(bytes.len() as u64)?;
    file.sync_all()
}

/// Puts a journal that begins with the same bytes in the place of a damaged one, which is kept.
fn replace(path: &Path, bytes: &[u8], damaged: &Damaged) -> io::Result<()> {
    let fresh = path.with_extension("new");
    let file = File::options().write(true).create(true).truncate(true).open(&fresh)?;
    write_anew(&file, bytes)?;
    let place = damaged.keep(path)?;
    fs::rename(&fresh, path)?;
    tracing::warn!(kept = %place.display(), "the damaged journal is kept");
    path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}
