//! The keys of `--from` and `--all`. They are fixed before the prompt, so that it counts what will be resolved.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use clap::ValueEnum;
use dynamo_types::wire::conflict::ConflictsAsked;

use super::spool::Spool;
use crate::args::key_list::{Listed, Reading};
use crate::cluster::conflicts::{Surveyor, other_buckets};
use crate::prelude::*;

/// The format of a key list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ListFormat {
    /// One key per line, as printed by -o name; -0 and --key-encoding apply.
    Name,
    /// JSON lines with bucket and key, as printed by -o jsonl.
    Jsonl,
}

pub(super) fn reading(format: Option<ListFormat>, null: bool) -> Result<Reading, Problem> {
    match (format, null) {
        (Some(ListFormat::Jsonl), true) => Err(Problem::usage("-0 cannot be used with --format jsonl")),
        (Some(ListFormat::Jsonl), false) => Ok(Reading::Report),
        (_, true) => Ok(Reading::Names(0)),
        (Some(ListFormat::Name), false) => Ok(Reading::Names(b'\n')),
        (None, false) => Ok(Reading::DetectOrNames),
    }
}

/// A key to resolve.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) bucket: Name,
    pub(super) key: Key,
}

impl Target {
    /// The key, for messages.
    pub(super) fn name(&self) -> String {
        preview(self.key.as_bytes(), 80)
    }

    /// No bucket has a NUL in its name.
    fn encode(&self) -> Vec<u8> {
        [self.bucket.as_str().as_bytes(), &[0], self.key.as_bytes()].concat()
    }

    fn decode(record: &[u8]) -> Option<Self> {
        let mut parts = record.splitn(2, |byte| *byte == 0);
        let bucket = str::from_utf8(parts.next()?).ok()?.parse().ok()?;
        Some(Self { bucket, key: Key::new(parts.next()?.to_vec()).ok()? })
    }
}

/// A list of distinct keys. Two concurrent resolves of one key would create new siblings.
pub(super) struct Targets {
    spool: Spool,
    /// The number of keys in each bucket.
    pub(super) buckets: BTreeMap<Name, u64>,
}

impl Targets {
    pub(super) fn new() -> Self {
        Self { spool: Spool::new(), buckets: BTreeMap::new() }
    }

    /// Removes duplicates, which `conflict watch` prints.
    pub(super) fn listed(list: &[Listed], default: &Name) -> Result<Self, Problem> {
        let mut targets = Self::new();
        let mut known = BTreeSet::new();
        for listed in list {
            let bucket = listed.bucket_or(default);
            if known.insert((bucket, &listed.key)) {
                targets.push(&Target { bucket: bucket.clone(), key: listed.key.clone() })?;
            }
        }
        Ok(targets)
    }

    /// The conflicts of a bucket, and the error to end with if some partitions could not be listed.
    pub(super) async fn surveyed(
        app: &mut App,
        bucket: &Name,
        prefix: Vec<u8>,
    ) -> Result<(Self, Option<Stop>), Stop> {
        let surveyor = Surveyor::new(app).await?;
        let query =
            ConflictsAsked { bucket: Some(surveyor.bucket(bucket)?), prefix, ..ConflictsAsked::all() };
        let mut survey = surveyor.survey(&query);
        let mut targets = Self::new();
        while let Some(conflict) = survey.next().await {
            targets.push(&Target { bucket: bucket.clone(), key: conflict.key })?;
        }
        let incomplete = survey.end().report(&mut app.output).err();
        if targets.len() == 0 {
            let others = other_buckets(&surveyor, &query).await;
            if !others.is_empty() {
                let others = join_truncated(&others, 5);
                app.output.note(&format!("the conflicts are in {others}, not in {bucket}; use --bucket"));
            }
        }
        Ok((targets, incomplete))
    }

    pub(super) fn push(&mut self, target: &Target) -> Result<(), Problem> {
        self.spool.push(&target.encode())?;
        *self.buckets.entry(target.bucket.clone()).or_default() += 1;
        Ok(())
    }

    pub(super) fn len(&self) -> u64 {
        self.buckets.values().sum()
    }

    pub(super) fn queue(&self) -> Queue<'_> {
        Queue { spool: &self.spool, position: 0, unread: self.len(), front: VecDeque::new() }
    }
}

/// One pass over a list.
pub(super) struct Queue<'a> {
    spool: &'a Spool,
    position: u64,
    unread: u64,
    front: VecDeque<Target>,
}

impl Queue<'_> {
    /// The next keys; `None` at the end.
    pub(super) fn take(&mut self, keys_max: usize) -> Result<Option<Vec<Target>>, Problem> {
        while self.front.len() < keys_max && self.unread > 0 {
            let target = Target::decode(&self.spool.read(&mut self.position)?);
            let damaged = || Problem::new(Exit::Other, "file", "the temporary list of keys is damaged");
            self.front.push_back(target.ok_or_else(damaged)?);
            self.unread -= 1;
        }
        let taken: Vec<_> = self.front.drain(..keys_max.min(self.front.len())).collect();
        Ok(if taken.is_empty() { None } else { Some(taken) })
    }

    /// Makes these the next keys.
    pub(super) fn put_back(&mut self, targets: Vec<Target>) {
        targets.into_iter().rev().for_each(|target| self.front.push_front(target));
    }
}
