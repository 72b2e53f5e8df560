//! Reads pages of the audit log across all files, concurrently with the writer.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use dynamo_types::wire::audit::{AuditLine, sequence_of};

use super::files::{Files, lines_of, read_end};

/// Caps the page size that a caller can request.
const LINES_MAX: u32 = 1000;

/// The size at which a page ends, well below the response size limit.
const PAGE_BYTES: usize = 512 * 1024;

/// The most lines in a [`tail`].
const TAIL_LINES: usize = 200;

/// The last results and notes, oldest first. Refusals are left out, since anyone can cause them.
pub(super) fn tail(files: &Files) -> io::Result<Vec<AuditLine>> {
    // The active file may just have been rotated.
    let ends: Vec<_> =
        files.in_order()?.iter().rev().take(2).map(|path| read_end(path)).collect::<io::Result<_>>()?;
    let lines = ends.iter().flat_map(|end| lines_of(end).rev()).filter_map(|line| {
        let text = str::from_utf8(line).ok()?;
        let kind = text.split_once(r#","kind":""#)?.1.split('"').next()?;
        if !matches!(kind, "answered" | "note") {
            return None;
        }
        let sequence = sequence_of(line)?;
        Some(AuditLine { sequence, text: text.to_owned() })
    });
    let mut bytes = 0;
    let fits = |line: &AuditLine| {
        bytes += line.text.len();
        bytes <= PAGE_BYTES
    };
    let mut tail: Vec<_> = lines.take(TAIL_LINES).take_while(fits).collect();
    tail.reverse();
    Ok(tail)
}

/// Reads up to `limit` lines after sequence number `after`.
pub(super) fn page(files: &Files, after: u64, limit: u32) -> io::Result<Vec<AuditLine>> {
    loop {
        let numbers = files.numbers()?;
        let page = read(files, after, limit)?;
        // Retry after a concurrent rotation, which may have made the read skip a file.
        if files.numbers()? == numbers {
            return Ok(page);
        }
    }
}

fn read(files: &Files, after: u64, limit: u32) -> io::Result<Vec<AuditLine>> {
    let limit = limit.clamp(1, LINES_MAX) as usize;
    let mut page = Vec::new();
    let mut bytes = 0;
    let mut sequence = 0;
    for path in relevant(files, after)? {
        for line in lines_of(&complete_lines(&path)?) {
            sequence = sequence_of(line).unwrap_or(sequence);
            if sequence <= after {
                continue;
            }
            if page.len() >= limit || bytes >= PAGE_BYTES {
                return Ok(page);
            }
            bytes += line.len();
            // A corrupt line may not be UTF-8. Its hash check still fails after the lossy conversion.
            page.push(AuditLine { sequence, text: String::from_utf8_lossy(line).into_owned() });
        }
    }
    Ok(page)
}

/// The files that may hold lines after sequence number `after`, oldest first.
fn relevant(files: &Files, after: u64) -> io::Result<Vec<PathBuf>> {
    let mut relevant = Vec::new();
    for path in files.in_order()?.into_iter().rev() {
        let first = complete_lines(&path)?;
        let first = lines_of(&first).find_map(sequence_of);
        relevant.push(path);
        if first.is_some_and(|first| first <= after.saturating_add(1)) {
            break;
        }
    }
    relevant.reverse();
    Ok(relevant)
}

/// Reads a file, omitting a last line that is still being written.
fn complete_lines(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = match fs::read(path) {
        Ok(bytes) => bytes,
        // The file is being rotated.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error),
    };
    let whole = bytes.iter().rposition(|&byte| byte == b'\n').map_or(0, |last| last + 1);
    bytes.truncate(whole);
    Ok(bytes)
}
