//! One round trip of a scan: its range, its requests and their responses.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::rpc::Response;
use dynamo_types::wire::scan::Scan;

use super::compat::{self, LegacyRead};
use super::page::Page;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Body, ScanBatch, ScanDetail, ScanRead, ScanSource};
use crate::record::row::Row;
use crate::store::TokenRange;
use crate::time::Timestamp;
use crate::view::View;

/// A member's response.
#[derive(Debug)]
pub(super) enum Reply {
    Batch(Box<ScanBatch>),
    /// From a caught-up owner before protocol 3: its live keys up to a token, without versions.
    Keys {
        rows: Vec<Row>,
        until: Token,
    },
    /// From an owner before protocol 3 that has not caught up.
    CatchingUp,
    Failed(Failure),
}

/// An outstanding request.
#[derive(Debug)]
struct Awaited {
    source: ScanSource,
    legacy: Option<LegacyRead>,
}

/// Each round has its own operation id, so that late responses to earlier rounds are dropped.
#[derive(Debug)]
pub(super) struct Round {
    pub(super) op: OpId,
    /// The partitions whose owners are asked, with their placement epochs. Empty in a round that reads hints.
    pub(super) window: Vec<(PartitionId, u64)>,
    pub(super) replies: BTreeMap<NodeId, Reply>,
    awaited: BTreeMap<NodeId, Awaited>,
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

    /// Plans to ask every local member for its hints. Members before protocol 3 cannot list theirs.
    pub(super) fn want_hints(&mut self, cx: &Context<'_>, view: View<'_>) {
        for node in view.local_members().filter(|&node| !compat::is_needed(cx, view, node)) {
            self.awaited.insert(node, Awaited { source: ScanSource::Hints, legacy: None });
        }
    }

    /// Plans to ask the owners of one more partition, or `only` one of them.
    pub(super) fn want_objects(&mut self, view: View<'_>, partition: PartitionId, only: Option<NodeId>) {
        let placed = view.state().placed(partition);
        self.window.push((partition, placed.epoch));
        for &node in
            view.local_readers(partition).iter().filter(|&&node| only.is_none_or(|only| only == node))
        {
            let empty = Awaited { source: ScanSource::Objects(Vec::new()), legacy: None };
            if let ScanSource::Objects(owned) = &mut self.awaited.entry(node).or_insert(empty).source {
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
    pub(super) fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, page: &Page, disputed: &[Token]) {
        let op = self.op;
        let &Scan { first, last, limit, .. } = &self.scan;
        for (&node, awaited) in self.awaited.iter_mut().filter(|(node, _)| view.members.is_not_down(**node)) {
            let body = match awaited.source.partitions().first() {
                Some(&(partition, _)) if compat::is_needed(cx, view, node) => {
                    let read =
                        awaited.legacy.get_or_insert_with(|| LegacyRead::new(view, &self.scan, partition));
                    read.request(op, self.reads_at)
                }
                _ => {
                    let detail =
                        if self.value_sources.contains(&node) { ScanDetail::Values } else { page.detail };
                    let filter = page.filter.clone();
                    let source = awaited.source.clone();
                    let leaves = page.leaves.clone();
                    let disputed = disputed.to_vec();
                    Body::Scan(Box::new(ScanRead {
                        op,
                        filter,
                        detail,
                        first,
                        last,
                        source,
                        limit,
                        leaves,
                        disputed,
                    }))
                }
            };
            cx.send(node, body);
        }
    }

    /// Records a member's response, ignoring duplicates.
    pub(super) fn on_response(&mut self, from: NodeId, reply: Reply) {
        if self.awaited.remove(&from).is_some() {
            self.replies.insert(from, reply);
        }
    }

    /// Handles a page from a member before protocol 3.
    pub(super) fn on_legacy_response(&mut self, cx: &mut Context<'_>, from: NodeId, response: Response) {
        let Some(read) = self.awaited.get_mut(&from).and_then(|awaited| awaited.legacy.as_mut()) else {
            return;
        };
        match read.on_response(response) {
            compat::PageResult::Reply(reply) => self.on_response(from, reply),
            compat::PageResult::Seeking => cx.send(from, read.request(self.op, self.reads_at)),
            compat::PageResult::Duplicate => {}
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
            Reply::Keys { until, .. } => Some(*until),
            Reply::CatchingUp | Reply::Failed(_) => None,
        });
        TokenRange { first: self.scan.first, last: ends.fold(self.scan.last, Token::min) }
    }

    /// Whether a partition's placement has changed since the round began.
    pub(super) fn is_outdated(&self, view: View<'_>) -> bool {
        self.window.iter().any(|&(partition, epoch)| view.state().placed(partition).epoch != epoch)
    }
}
