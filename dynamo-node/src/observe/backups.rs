//! Remembers completed backups in `DATA_DIR/backups.json`, so that monitoring notices when they stop.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_files::Writers;
use dynamo_types::error::Failure;
use dynamo_types::wire::node::BackupRecord;

use crate::audit::{Auditor, Caller};

/// Records kept of each scope, so that frequent partial backups do not displace the full ones.
const RECORDS_MAX: usize = 8;

/// Keeps a faulty client from filling the audit log.
const PER_MINUTE_MAX: u32 = 120;

#[derive(Debug, Default)]
pub(crate) struct Backups(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    file: PathBuf,
    records: Vec<BackupRecord>,
    minute: u64,
    in_minute: u32,
}

impl Backups {
    /// Reads the history. A corrupt file counts as empty.
    pub(crate) fn load(&self, data_dir: &Path) {
        let mut state = self.lock();
        state.file = data_dir.join("backups.json");
        match fs::read(&state.file).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(records) => state.records = records,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(%error, "cannot read backups.json; the next backup replaces it"),
        }
    }

    pub(crate) fn records(&self) -> Vec<BackupRecord> {
        self.lock().records.clone()
    }

    /// Records a backup that a tool reports. The audit log's thread does the writing.
    pub(crate) fn record(
        &self,
        mut record: BackupRecord,
        caller: &Caller,
        auditor: &Auditor,
    ) -> Result<(), Failure> {
        record.at_ms = crate::clocks::wall().0;
        let mut state = self.lock();
        state.add(record)?;
        let file = state.file.clone();
        let records = state.records.clone();
        let what = format!(
            "{} backup completed (keys: {}, bytes: {})",
            scope(record.is_partial),
            record.keys,
            record.bytes
        );
        let failing = auditor.failing();
        auditor.note_by(caller, what, move || {
            failing.track("save the times of backups", &save(&file, &records));
        });
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn add(&mut self, record: BackupRecord) -> Result<(), Failure> {
        if self.minute != record.at_ms / 60_000 {
            self.minute = record.at_ms / 60_000;
            self.in_minute = 0;
        }
        if self.in_minute >= PER_MINUTE_MAX {
            return Err(Failure::Refused {
                reason: format!("at most {PER_MINUTE_MAX} backups are recorded per minute"),
            });
        }
        self.in_minute += 1;
        self.records.push(record);
        let has_same_scope = |kept: &BackupRecord| kept.is_partial == record.is_partial;
        if self.records.iter().copied().filter(has_same_scope).count() > RECORDS_MAX
            && let Some(oldest) = self.records.iter().position(has_same_scope)
        {
            self.records.remove(oldest);
        }
        Ok(())
    }
}

pub(super) fn scope(is_partial: bool) -> &'static str {
    if is_partial { "partial" } else { "full" }
}

fn save(path: &Path, records: &[BackupRecord]) -> io::Result<()> {
    dynamo_files::replace(path, 0o600, Writers::One, |file| file.write_all(&serde_json::to_vec(records)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_partial_backups_is_bounded_and_keeps_the_full_one() {
        let mut state = State::default();
        let mut partial = BackupRecord::default();
        partial.is_partial = true;
        state.add(BackupRecord::default()).unwrap();
        assert_eq!((0..1000).filter(|_| state.add(partial).is_ok()).count(), 119);
        assert_eq!((state.records.len(), state.records[0].is_partial), (RECORDS_MAX + 1, false));
        partial.at_ms = 60_000;
        state.add(partial).unwrap();
    }
}
