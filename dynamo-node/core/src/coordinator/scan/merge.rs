//! Merges the scan responses for one partition, and decides which of them count.

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Token};
use smallvec::SmallVec;

use super::round::{Reply, Round};
use crate::interface::message::{ReadValidity, ReplicaStatus};
use crate::record::row::Row;
use crate::record::{Content, Record, Sibling, Summary};
use crate::store::{ScanEntry, TokenRange};
use crate::time::Timestamp;

/// The hints that members reported, each member's in token order.
pub(super) type Hints = Vec<(NodeId, Vec<ScanEntry>)>;

/// What one member has sent for a row.
#[derive(Debug, Clone, Copy)]
enum Sent<'a> {
    Entry { node: NodeId, entry: &'a ScanEntry, counts: bool, has_values: bool },
    Summary(&'a Summary),
}

/// The merged responses for one row.
#[derive(Debug, Default)]
pub(super) struct Versions {
    record: Option<Arc<Record>>,
    /// The records that came with their values.
    whole: SmallVec<Arc<Record>, 1>,
    /// The first summary, and whether another one disagrees with it.
    summary: Option<Summary>,
    has_other_summary: bool,
    /// A node whose copy is corrupt.
    corrupt_at: Option<NodeId>,
    /// How many of the counted owners have a corrupt copy.
    corrupt_votes: usize,
}

impl Versions {
    /// The merged record with its values; `None` if one of them was not sent.
    pub(super) fn with_values(&self) -> Option<Record> {
        let mut record = Record::clone(self.record.as_ref()?);
        for (dot, sibling) in &self.record.as_ref()?.siblings {
            if matches!(sibling.content, Content::Value(_)) {
                let mut sent = self.whole.iter().filter_map(|whole| whole.siblings.get(dot));
                let sent = sent.find(|sent| matches!(sent.content, Content::Value(_)))?;
                let Sibling { content, lineage, .. } = sent.clone();
                record.siblings.insert(*dot, Sibling { content, lineage, ..sibling.clone() });
            }
        }
        Some(record)
    }

    /// Whether only the owners' records can tell if the key has a value.
    pub(super) fn is_disputed(&self) -> bool {
        self.has_other_summary || (self.summary.is_some() && self.record.is_some())
    }

    fn of(copies: &[(&Row, Sent<'_>)], wall: Timestamp) -> Self {
        let mut versions = Self::default();
        for (_, sent) in copies {
            match *sent {
                Sent::Entry { node, entry, counts, has_values } => {
                    versions.add(node, entry, counts, has_values);
                }
                Sent::Summary(summary) => {
                    versions.has_other_summary |=
                        !versions.summary.get_or_insert(*summary).agrees_with(*summary, wall);
                }
            }
        }
        versions
    }

    fn add(&mut self, node: NodeId, entry: &ScanEntry, counts: bool, has_values: bool) {
        if has_values {
            self.whole.extend(entry.record.clone());
        }
        match (&mut self.record, &entry.record) {
            (_, None) => {
                self.corrupt_at = Some(node);
                self.corrupt_votes += usize::from(counts);
            }
            (None, Some(record)) => self.record = Some(Arc::clone(record)),
            (Some(merged), Some(record)) if merged != record => _ = Arc::make_mut(merged).merge(record),
            (Some(_), Some(_)) => {}
        }
    }
}

/// The merged answers for a range within one partition.
#[derive(Debug, Default)]
pub(super) struct Merged<'a> {
    /// In ring order.
    copies: Vec<(&'a Row, Sent<'a>)>,
    /// The owners whose answers were merged.
    pub(super) current: Vec<NodeId>,
    /// The owners whose answers count.
    pub(super) counted: Vec<NodeId>,
    /// How many owners responded but do not count.
    pub(super) uncompared: u8,
}

impl<'a> Merged<'a> {
    /// `has_all_hints`: every member that might keep a hint has reported.
    pub(super) fn of(
        round: &'a Round,
        hints: &'a Hints,
        has_all_hints: bool,
        owners: &[NodeId],
        (partition, range): (PartitionId, TokenRange),
    ) -> Self {
        let status_of = |node: &NodeId| status(round.replies.get(node)?, partition);
        let hinted = || {
            hints.iter().flat_map(|(node, entries)| {
                within(entries, range, token_of).iter().map(|entry| (*node, entry))
            })
        };
        let stamps = owners.iter().filter_map(status_of).map(|status| status.purge_epoch);
        let newest =
            stamps.chain(hinted().filter_map(|(_, entry)| entry.hint_purge_epoch)).max().unwrap_or(0);
        // Rule P9: a store that is further behind was restored from a copy, and may hold keys that were deleted since.
        let is_current = |purge_epoch: u64| purge_epoch >= newest.saturating_sub(1);
        // In this case, catching up would add nothing that is not already in the merge.
        let has_everything = has_all_hints
            && owners.iter().all(|node| status_of(node).is_some_and(|status| is_current(status.purge_epoch)));

        let mut merged = Self::default();
        for &node in owners {
            match (round.replies.get(&node), status_of(&node)) {
                (Some(Reply::Batch(batch)), Some(status)) if is_current(status.purge_epoch) => {
                    let counts = status.validity == ReadValidity::CaughtUp
                        || (status.validity == ReadValidity::CatchingUp && has_everything);
                    merged.current.push(node);
                    merged.counted.extend(counts.then_some(node));
                    merged.uncompared += u8::from(!counts);
                    let has_values = round.value_sources.contains(&node);
                    for entry in within(&batch.entries, range, token_of) {
                        merged.copies.push((&entry.row, Sent::Entry { node, entry, counts, has_values }));
                    }
                    let summaries = within(&batch.summaries, range, |(row, _)| row.token()).iter();
                    merged.copies.extend(summaries.map(|(row, summary)| (row, Sent::Summary(summary))));
                }
                (Some(Reply::Batch(_)), _) => merged.uncompared += 1,
                (Some(Reply::Failed(_)) | None, _) => {}
            }
        }
        for (node, entry) in hinted().filter(|(_, entry)| entry.hint_purge_epoch.is_some_and(is_current)) {
            // A scan of records reads every hint with its values.
            merged.copies.push((&entry.row, Sent::Entry { node, entry, counts: false, has_values: true }));
        }
        // Each member's rows are in order already, so this only merges a few runs.
        merged.copies.sort_by_key(|(row, _)| row.token());
        merged
    }

    /// The rows in ring order.
    pub(super) fn rows(&self, wall: Timestamp) -> impl Iterator<Item = (&'a Row, Versions)> {
        let of_row = self.copies.chunk_by(|(left, _), (right, _)| left == right);
        of_row.filter_map(move |copies| Some((copies.first()?.0, Versions::of(copies, wall))))
    }

    /// Whether a row has a live value according to `needed` owners. If a corrupt copy prevents a decision,
    /// the error is its node.
    pub(super) fn is_live(
        &self,
        versions: &Versions,
        needed: usize,
        wall: Timestamp,
    ) -> Result<bool, NodeId> {
        let intact = self.counted.len().saturating_sub(versions.corrupt_votes);
        let is_known = versions.record.is_some() || versions.summary.is_some();
        if let Some(node) = versions.corrupt_at
            && (intact < needed || !is_known)
        {
            return Err(node);
        }
        Ok(versions.record.as_ref().is_some_and(|record| record.is_visible(wall))
            || versions.summary.is_some_and(|summary| summary.is_visible(wall)))
    }
}

pub(super) fn status(reply: &Reply, partition: PartitionId) -> Option<ReplicaStatus> {
    let Reply::Batch(batch) = reply else { return None };
    let at = batch.partitions.binary_search_by_key(&partition, |status| status.partition).ok()?;
    batch.partitions.get(at).copied()
}

fn token_of(entry: &ScanEntry) -> Token {
    entry.row.token()
}

fn within<T>(sorted: &[T], range: TokenRange, token: fn(&T) -> Token) -> &[T] {
    let start = sorted.partition_point(|item| token(item) < range.first);
    sorted.get(start..sorted.partition_point(|item| token(item) <= range.last)).unwrap_or_default()
}
