//! Guards against corrupt entry counts in tables and manifests.
//!
//! The engine allocates memory for that many entries before it verifies them. A failed allocation aborts the
//! process, so every start would fail.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// A file ends with this, a version, a checksum, and the position and length of its table of contents.
const TRAILER_MAGIC: &[u8] = b"SFA!";
const TRAILER_BYTES: usize = 38;

/// The table of contents starts with this, followed by the count.
const TOC_MAGIC: &[u8] = b"TOC!";

/// These sections of a manifest start with a count of blob files, which no store has.
const BLOB_SECTIONS: [&[u8]; 2] = [b"blob_files", b"blob_gc_stats"];

/// Zeroes a count that cannot fit in a table of contents. The engine then reports a checksum mismatch.
pub(crate) fn guard_table(path: &Path) -> io::Result<()> {
    // A file that cannot be read this far fails in the engine before the allocation.
    impossible_count(path).map_or(Ok(()), |at| zero(path, at))
}

/// Like [`guard_table`], and restores the counts of blob files.
pub(crate) fn guard_manifest(path: &Path) -> io::Result<()> {
    guard_table(path)?;
    let (Ok(reader), Ok(file)) = (sfa::Reader::new(path), File::open(path)) else { return Ok(()) };
    for section in BLOB_SECTIONS.into_iter().filter_map(|name| reader.toc().section(name)) {
        let mut count = [0; 4];
        if file.read_exact_at(&mut count, section.pos()).is_ok() && count != [0; 4] {
            zero(path, section.pos())?;
        }
    }
    Ok(())
}

fn zero(path: &Path, at: u64) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    file.write_all_at(&[0; 4], at)?;
    file.sync_data()
}

/// The position of the count in a table of contents, if it is impossible.
fn impossible_count(path: &Path) -> Option<u64> {
    let file = File::open(path).ok()?;
    let trailer_at = file.metadata().ok()?.len().checked_sub(TRAILER_BYTES as u64)?;
    let mut trailer = [0; TRAILER_BYTES];
    let mut start = [0; 8];
    file.read_exact_at(&mut trailer, trailer_at).ok()?;
    let toc_at = u64::from_le_bytes(*trailer.strip_prefix(TRAILER_MAGIC)?.last_chunk::<16>()?.first_chunk()?);
    file.read_exact_at(&mut start, toc_at).ok()?;
    let count = u32::from_le_bytes(*start.strip_prefix(TOC_MAGIC)?.first_chunk()?);
    (u64::from(count) > trailer_at.saturating_sub(toc_at)).then_some(toc_at + TOC_MAGIC.len() as u64)
}
