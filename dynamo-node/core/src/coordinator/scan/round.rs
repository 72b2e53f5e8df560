//! One round trip of a scan: its range, its requests and their responses.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::scan::Scan;

use super::page::Page;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Body, ScanBatch, ScanDetail, ScanRead, ScanSource};
use crate::store::TokenRange;
use crate::time::Timestamp;
use crate::view::View;

/// A member's response.
#[derive(Debug)]
pub(super) enum Reply {
    Batch(Box<ScanBatch>),
    Failed(Failure),
}

/// Each round has its own operation id, so that late responses to earlier rounds are dropped.
#[derive(Debug)]
pub(super) struct Round {
    pub(super) op: OpId,
    /// The partitions whose owners are asked, with their placement epochs. Empty in a round that reads hints.
    pub(super) window: Vec<(PartitionId, u64)>,
    pub(super) replies: BTreeMap<NodeId, Reply>,
    awaited: BTreeMap<NodeId, ScanSource>,
    /// The members that are asked for values.
    pub(super) value_sources: BTreeSet<NodeId>,
    scan: Scan,
    pub(super) reads_at: Timestamp,
}

impl Round {
    /// Creates a round without any requests.
    pub(super) fn new(op: OpId, scan: Scan, reads_at: Timestamp) -> Self {
        Self {
            op,
            window: Vec::new(),
            replies: BTreeMap::new(),
            awaited: BTreeMap::new(),
            value_sources: BTreeSet::new(),
            scan,
            reads_at,
        }
    }

    /// Plans to ask every local member for its hints.
    pub(super) fn want_hints(&mut self, view: View<'_>) {
        for node in view.local_members() {
            self.awaited.insert(node, ScanSource::Hints);
        }
    }

    /// Plans to ask the owners of one more partition.
    pub(super) fn want_objects(&mut self, view: View<'_>, partition: PartitionId) {
        let placed = view.state().placed(partition);
        self.window.push((partition, placed.epoch));
        for &node in view.local_readers(partition) {
            if let ScanSource::Objects(owned) =
                self.awaited.entry(node).or_insert(ScanSource::Objects(Vec::new()))
            {
                owned.push((partition, placed.epoch));
            }
        }
    }

    /// Plans to get the values of each partition from one owner: this node, or else the nearest.
    pub(super) fn want_values_once(&mut self, view: View<'_>, me: NodeId) {
        for &(partition, _) in &self.window {
            let owners = view.local_readers(partition).iter().copied();
            let cost = |&node: &NodeId| {
                (
                    node != me,
                    !view.members.is_up(node),
                    view.members.round_trip_ms(node),
                    !self.value_sources.contains(&node),
                )
            };
            let source = owners.min_by_key(cost);
            self.value_sources.extend(source);
        }
    }

    /// Plans to get values from every member that is asked.
    pub(super) fn want_all_values(&mut self) {
        self.value_sources.extend(self.awaited.keys());
    }

    /// Sends the request to every member that has not responded and is not down.
    pub(super) fn ask(&self, cx: &mut Context<'_>, view: View<'_>, page: &Page, disputed: &[Token]) {
        let op = self.op;
        let &Scan { first, last, limit, .. } = &self.scan;
        for (&node, source) in self.awaited.iter().filter(|(node, _)| view.members.is_not_down(**node)) {
            let read = ScanRead {
                op,
                filter: page.filter.clone(),
                detail: if self.value_sources.contains(&node) { ScanDetail::Values } else { page.detail },
                first,
                last,
                source: source.clone(),
                limit,
                leaves: page.leaves.clone(),
                disputed: disputed.to_vec(),
            };
            cx.send(node, Body::Scan(Box::new(read)));
        }
    }

    /// Records a member's response, ignoring duplicates.
    pub(super) fn on_response(&mut self, from: NodeId, reply: Reply) {
        if self.awaited.remove(&from).is_some() {
            self.replies.insert(from, reply);
        }
    }

    /// The members that have not answered, down or not.
    pub(super) fn awaited(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.awaited.keys().copied()
    }

    /// The round-trip time to the farthest member that may still respond.
    pub(super) fn round_trip_ms(&self, view: View<'_>) -> u64 {
        let unresponsive = self.awaited().filter(|&node| view.members.is_not_down(node));
        unresponsive.map(|node| view.members.round_trip_ms(node)).max().unwrap_or(0)
    }

    /// The range that every answer covers.
    pub(super) fn covered(&self) -> TokenRange {
        let ends = self.replies.values().filter_map(|reply| match reply {
            Reply::Batch(batch) => Some(batch.until),
            Reply::Failed(_) => None,
        });
        TokenRange { first: self.scan.first, last: ends.fold(self.scan.last, Token::min) }
    }

    /// Whether a partition's placement has changed since the round began.
    pub(super) fn is_outdated(&self, view: View<'_>) -> bool {
        self.window.iter().any(|&(partition, epoch)| view.state().placed(partition).epoch != epoch)
    }
}
