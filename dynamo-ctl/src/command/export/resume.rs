//! The export checkpoint: finished partitions, the position in the others, and keys that could not be read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;

use dynamo_types::id::{ClusterId, Name};
use dynamo_types::key::Key;
use serde::{Deserialize, Serialize};

use super::ExportFormat;
use super::job::Job;
use crate::bulk::checkpoint;
use crate::bulk::ranges::Ranges;
use crate::dump::line::{self, Header};
use crate::dump::resp;
use crate::problem::{Problem, SCHEMA};
use crate::text::JsonBytes;

/// A job covers at most this fraction of the ring, so that workers share the load evenly.
const JOBS_PER_RING: u32 = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ExportCheckpoint {
    schema: u32,
    kind: Kind,
    cluster_id: String,
    pub(super) header: Header,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) format: ExportFormat,
    /// The output file; null for standard output.
    pub(super) file: Option<PathBuf>,
    /// The length of the file's valid prefix.
    pub(super) file_bytes: u64,
    /// Keys written, across all runs.
    pub(super) records: u64,
    /// Whether the latest run reached the end.
    pub(super) is_finished: bool,
    buckets: BTreeMap<Name, Position>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    ExportCheckpoint,
}

/// Progress in one bucket.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Position {
    /// Fully scanned partitions.
    listed: Ranges,
    /// The last key processed in each partly scanned partition.
    after: BTreeMap<u32, JsonBytes>,
    /// Keys that were listed and could not be read.
    unread: BTreeSet<JsonBytes>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl ExportCheckpoint {
    /// A checkpoint at the start of an export.
    pub(super) fn new(cluster: ClusterId, header: Header, file: Option<PathBuf>) -> Self {
        let buckets = header.buckets.iter().map(|bucket| (bucket.clone(), Position::default())).collect();
        Self {
            schema: SCHEMA,
            kind: Kind::ExportCheckpoint,
            cluster_id: cluster.to_string(),
            header,
            format: ExportFormat::default(),
            file,
            file_bytes: 0,
            records: 0,
            is_finished: false,
            buckets,
        }
    }

    /// The start of the output.
    pub(super) fn first_line(&self) -> Vec<u8> {
        match self.format {
            ExportFormat::Jsonl => line::header(&self.header),
            ExportFormat::Redis => resp::header(&self.header),
        }
    }

    /// Whether no key is unread and no partition is partly scanned.
    pub(super) fn is_whole(&self) -> bool {
        self.buckets.values().all(|position| position.after.is_empty() && position.unread.is_empty())
    }

    /// Fails unless this checkpoint belongs to the requested export.
    pub(super) fn check_matches(&self, asked: &Self) -> Result<(), Problem> {
        let one = &self.header;
        let other = &asked.header;
        let differs = [
            ("cluster", self.cluster_id != asked.cluster_id),
            ("buckets", one.buckets != other.buckets),
            ("prefix", one.prefix != other.prefix),
            ("partitions", one.partitions != other.partitions),
            ("format", self.format != asked.format),
            ("file", self.file != asked.file),
        ];
        checkpoint::check_same("export", &differs)
    }

    /// The remaining jobs, given the ring's partition count.
    pub(super) fn jobs(&self, partitions: u32) -> Vec<Job> {
        let all: BTreeSet<u32> =
            self.header.partitions.clone().unwrap_or_else(|| (0..partitions).collect()).into_iter().collect();
        let mut jobs = Vec::new();
        for (bucket, position) in &self.buckets {
            let keys: Vec<_> =
                position.unread.iter().filter_map(|key| Some((bucket.clone(), key_of(key)?))).collect();
            if !keys.is_empty() {
                jobs.push(Job::Keys(keys));
            }
        }
        let run_max = partitions.div_ceil(JOBS_PER_RING);
        for partition in all {
            let scan = |buckets, after| Job::Scan { buckets, partitions: partition..partition + 1, after };
            let mut fresh = Vec::new();
            let unlisted = |(_, position): &(&Name, &Position)| !position.listed.contains(partition.into());
            for (bucket, position) in self.buckets.iter().filter(unlisted) {
                match position.after.get(&partition).and_then(key_of) {
                    None => fresh.push(bucket),
                    after => jobs.push(scan(vec![bucket.clone()], after)),
                }
            }
            match jobs.last_mut() {
                _ if fresh.is_empty() => {}
                Some(Job::Scan { buckets, partitions: run, after: None })
                    if run.end == partition
                        && run.end - run.start < run_max
                        && buckets.iter().eq(fresh.iter().copied()) =>
                {
                    run.end += 1;
                }
                _ => jobs.push(scan(fresh.into_iter().cloned().collect(), None)),
            }
        }
        jobs
    }

    /// Records that a key was exported, or no longer exists.
    pub(super) fn record_exported(&mut self, bucket: &Name, partition: Option<u32>, key: &Key, exists: bool) {
        self.records += u64::from(exists);
        let Some(position) = self.buckets.get_mut(bucket) else { return };
        if let Some(partition) = partition {
            position.after.insert(partition, key.as_bytes().into());
        } else {
            position.unread.remove(&JsonBytes::from(key.as_bytes()));
        }
    }

    /// Records an unreadable key, for a later retry.
    pub(super) fn record_unread(&mut self, bucket: &Name, partition: Option<u32>, key: &Key) {
        let Some(position) = self.buckets.get_mut(bucket) else { return };
        position.unread.insert(key.as_bytes().into());
        if let Some(partition) = partition {
            position.after.insert(partition, key.as_bytes().into());
        }
    }

    /// Marks partitions as fully scanned.
    pub(super) fn listed(&mut self, bucket: &Name, partitions: Range<u32>) {
        let Some(position) = self.buckets.get_mut(bucket) else { return };
        position.after.retain(|partition, _| !partitions.contains(partition));
        position.listed.insert_span(partitions.start.into(), u64::from(partitions.end) - 1);
    }

    /// The number of keys that could not be read.
    pub(super) fn unread(&self) -> u64 {
        self.buckets.values().map(|position| position.unread.len() as u64).sum()
    }
}

fn key_of(bytes: &JsonBytes) -> Option<Key> {
    Key::new(bytes.bytes().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resume_state() -> ExportCheckpoint {
        let header = Header {
            export: "07".into(),
            cluster: "dev".into(),
            buckets: vec!["a".parse().unwrap(), "b".parse().unwrap()],
            prefix: b""[..].into(),
            partitions: None,
            began: String::new(),
            bucket_ids: Vec::new(),
            purge_epochs: Vec::new(),
        };
        ExportCheckpoint::new(ClusterId(7), header, None)
    }

    #[test]
    fn remaining_jobs_follow_from_the_checkpoint() {
        let mut resume_state = resume_state();
        let a = "a".parse().unwrap();
        let key = |text: &'static str| Key::new(text).unwrap();
        let scan = |buckets: &[&str], partitions, after| Job::Scan {
            buckets: buckets.iter().map(|name| name.parse().unwrap()).collect(),
            partitions,
            after,
        };
        assert_eq!(resume_state.jobs(1024)[1], scan(&["a", "b"], 32..64, None), "one pass reads all buckets");
        resume_state.record_exported(&a, Some(0), &key("k1"), true);
        resume_state.record_unread(&a, Some(0), &key("k2"));
        resume_state.record_exported(&a, Some(1), &key("k3"), true);
        resume_state.listed(&a, 1..2);
        let resume_state: ExportCheckpoint =
            serde_json::from_str(&serde_json::to_string(&resume_state).unwrap()).unwrap();
        let again = Job::Keys(vec![(a, key("k2"))]);
        assert_eq!(
            resume_state.jobs(2),
            [again, scan(&["a"], 0..1, Some(key("k2"))), scan(&["b"], 0..1, None), scan(&["b"], 1..2, None)]
        );
        assert_eq!((resume_state.records, resume_state.unread(), resume_state.is_whole()), (2, 1, false));
    }

    #[test]
    fn a_checkpoint_of_another_export_is_refused() {
        let one = resume_state();
        assert_eq!(one.check_matches(&resume_state()), Ok(()));
        let mut other = resume_state();
        other.header.prefix = b"cart:"[..].into();
        let refused = one.check_matches(&other).unwrap_err();
        assert_eq!(refused.exit.code(), 5);
        assert!(refused.error.ends_with("different prefix"), "{}", refused.error);
    }
}
