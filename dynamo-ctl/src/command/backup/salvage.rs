//! Reads the selected keys from the intact parts of a backup, and accounts for the rest.

use super::folder::{BackupDir, KeyLine, Manifest, Slice};
use super::selection::Selection;
use crate::cluster::bucket_list::may_lack_buckets;
use crate::prelude::*;

/// Reads a backup bucket by bucket.
pub(super) struct Reader<'a> {
    folder: BackupDir,
    manifest: &'a Manifest,
    selection: &'a Selection,
    /// The corrupt slices of the current bucket, each with its number of unread keys.
    corruption: Vec<(Problem, u64)>,
    found_in_bucket: u64,
    found: u64,
    unreadable: u64,
    is_corrupt: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(dir: BackupDir, manifest: &'a Manifest, selection: &'a Selection) -> Self {
        Self {
            folder: dir,
            manifest,
            selection,
            corruption: Vec::new(),
            found_in_bucket: 0,
            found: 0,
            unreadable: 0,
            is_corrupt: false,
        }
    }

    /// Returns the selected keys and their lines from the intact layers of a slice.
    pub(super) fn records(&mut self, slice: &Slice) -> impl Iterator<Item = Result<KeyLine, Problem>> {
        let (records, corruption) = self.folder.records(slice);
        let is_corrupt = corruption.is_some();
        self.corruption.extend(corruption.map(|problem| (problem, slice.keys)));
        records.filter(move |record| {
            let Ok((key, _)) = record else { return true };
            if is_corrupt && let Some((_, unread)) = self.corruption.last_mut() {
                *unread = unread.saturating_sub(1);
            }
            let is_wanted = self.selection.wants(key);
            self.found_in_bucket += u64::from(is_wanted);
            is_wanted
        })
    }

    /// Reports corruption in the bucket just read. Returns the number of unreadable keys, or 0 if every key
    /// named by --key was found.
    pub(super) fn end_bucket(&mut self, bucket: &Name, output: &mut Output) -> u64 {
        let found = std::mem::take(&mut self.found_in_bucket);
        let corruption = std::mem::take(&mut self.corruption);
        self.found += found;
        for (problem, keys) in &corruption {
            output.note(&format!(
                "cannot read {} in bucket {bucket}: {} ({})",
                count(*keys, "key"),
                problem.error,
                problem.why()
            ));
        }
        if found > 0 && found == self.selection.named_keys() {
            return 0;
        }
        let unreadable = corruption.iter().map(|(_, keys)| keys).sum();
        self.unreadable += unreadable;
        self.is_corrupt |= !corruption.is_empty();
        unreadable
    }

    /// Fails if corruption may affect selected keys, if keys were named and none was found, or if buckets may be missing.
    pub(super) fn finish(&self) -> Result<(), Problem> {
        let id = &self.manifest.id;
        if self.is_corrupt {
            let exit = if self.found > 0 { Exit::Partly } else { Exit::Other };
            if self.folder.ids().is_ok_and(|ids| !ids.contains(id)) {
                return Err(Problem::new(
                    exit,
                    "unknown-backup",
                    format!("backup {id} was pruned while it was being read"),
                )
                .with_hint("choose another from `dynamo-ctl backup list` with --backup"));
            }
            let error = format!(
                "the backup is corrupt: {} read, {} unreadable",
                count(self.found, "key"),
                self.unreadable
            );
            return Err(Problem::new(exit, "backup-damaged", error).with_hint(
                "fetch the files named above from another copy and run this again; `dynamo-ctl backup verify` shows which backups are intact",
            ));
        }
        if self.found == 0 && self.selection.named_keys() > 0 {
            return Err(Problem::new(Exit::NotFound, "not-found", "key not found in the backup")
                .with_hint("use --backup to select an older backup"));
        }
        if self.manifest.is_unconfirmed && self.selection.bucket.is_none() {
            return Err(may_lack_buckets(Exit::Partly, id)
                .with_hint("its own buckets were read; look for others in `dynamo-ctl backup list`"));
        }
        Ok(())
    }
}
