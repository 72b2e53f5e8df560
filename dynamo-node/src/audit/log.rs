//! Appends events as hash-chained lines, with one sync per batch.

use std::io::{self, Write};
use std::sync::Arc;

use dynamo_types::wire::audit::{AuditEntry, Chain};

use super::files::{ActiveFile, Files};
use super::{Event, events};

/// Appends to the audit log. After an error, it runs recovery again before the next write.
#[derive(Debug)]
pub(super) struct Log {
    files: Arc<Files>,
    active_file: Option<ActiveFile>,
}

impl Log {
    /// The files are opened on the first append.
    pub(super) fn new(files: Arc<Files>) -> Self {
        Self { files, active_file: None }
    }

    /// Appends and syncs the events, and returns their sequence numbers. On error, none of them is kept.
    pub(super) fn append(&mut self, events: Vec<Event>) -> io::Result<Vec<u64>> {
        if self.active_file.is_none() {
            self.reopen()?;
        }
        if let Some(full) = self.active_file.take_if(|active| active.length >= self.files.bytes_max) {
            self.files.rotate_active()?;
            self.active_file = Some(ActiveFile { file: self.files.open_active()?, length: 0, ..full });
        }
        self.write(events)
    }

    /// Runs recovery, and reports corruption in both the node's log and the audit log.
    pub(super) fn reopen(&mut self) -> io::Result<()> {
        let mut active_file = self.files.open()?;
        let findings = std::mem::take(&mut active_file.findings);
        self.active_file = Some(active_file);
        for finding in &findings {
            tracing::error!(finding, "audit log corruption detected");
        }
        let notes: Vec<_> = findings.into_iter().map(events::note).collect();
        if notes.is_empty() { Ok(()) } else { self.write(notes).map(drop) }
    }

    fn write(&mut self, events: Vec<Event>) -> io::Result<Vec<u64>> {
        let Some(mut active_file) = self.active_file.take() else {
            return Err(io::Error::other("the file is not open"));
        };
        let (text, numbers) = lines(&mut active_file.chain, events)?;
        let written = active_file.file.write_all(&text).and_then(|()| active_file.file.sync_data());
        if let Err(error) = written {
            // Roll back a partial write. If that fails too, the next recovery quarantines the torn line.
            let _ = active_file.file.set_len(active_file.length);
            return Err(error);
        }
        active_file.length += text.len() as u64;
        self.active_file = Some(active_file);
        Ok(numbers)
    }
}

/// Encodes the events as newline-terminated lines, and returns them with their sequence numbers.
fn lines(chain: &mut Chain, events: Vec<Event>) -> io::Result<(Vec<u8>, Vec<u64>)> {
    let mut text = Vec::new();
    let mut numbers = Vec::new();
    let at_ms = crate::clocks::wall().0;
    for event in events {
        let sequence = chain.sequence() + 1;
        let entry =
            AuditEntry { sequence, previous: chain.hash().to_owned(), at: rfc_3339(at_ms), at_ms, event };
        let line = serde_json::to_vec(&entry).map_err(io::Error::other)?;
        chain.follow(&line).map_err(|broken| io::Error::other(broken.to_string()))?;
        text.extend_from_slice(&line);
        text.push(b'\n');
        numbers.push(sequence);
    }
    Ok((text, numbers))
}

fn rfc_3339(at_ms: u64) -> String {
    let at = i64::try_from(at_ms).ok().and_then(|at_ms| jiff::Timestamp::from_millisecond(at_ms).ok());
    at.map_or_else(|| format!("{at_ms} ms"), |at| format!("{at:.3}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_in_utc_with_milliseconds() {
        assert_eq!(rfc_3339(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(rfc_3339(1_795_369_500_120), "2026-11-22T17:45:00.120Z");
        assert_eq!(rfc_3339(u64::MAX), "18446744073709551615 ms");
    }
}
