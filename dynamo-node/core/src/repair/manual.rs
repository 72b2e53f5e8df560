//! Manual anti-entropy repair: compares each selected partition once with its other owners.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::repair::{Scope, Task, TaskKind};

use super::new_task;
use crate::context::Context;
use crate::interface::exchange::{RepairRequest, Report};
use crate::view::View;

/// The maximum partitions in one exchange.
const BATCH_MAX: usize = 256;

/// The consecutive failed exchanges that are tolerated per peer.
const TRIES_MAX: u32 = 5;

/// A repair task and its remaining partitions, by peer.
#[derive(Debug)]
pub(super) struct ManualRepair {
    task: Task,
    remaining: BTreeMap<NodeId, BTreeSet<PartitionId>>,
    tries: BTreeMap<NodeId, u32>,
}

impl ManualRepair {
    /// Starts a repair. Fails if the scope names an unreachable peer, or a partition or peer that is not
    /// shared.
    pub(super) fn begin(cx: &Context<'_>, view: View<'_>, scope: Scope) -> Result<Self, Failure> {
        let state = view.state();
        let me = cx.me.node;
        let mut remaining: BTreeMap<NodeId, BTreeSet<PartitionId>> = BTreeMap::new();
        let is_in_scope = |partition: &PartitionId| scope.partition.is_none_or(|only| only == *partition);
        for partition in state.served_by(me).filter(is_in_scope) {
            let others = state.placed(partition).readers().iter().copied().filter(|&peer| peer != me);
            for peer in others.filter(|&peer| scope.peer.is_none_or(|only| only == peer)) {
                remaining.entry(peer).or_default().insert(partition);
            }
        }
        if remaining.is_empty() && (scope.partition.is_some() || scope.peer.is_some()) {
            return Err(Failure::Refused { reason: empty_scope_reason(cx, view, scope) });
        }
        if let Some(peer) = scope.peer.filter(|&peer| !view.members.is_not_down(peer)) {
            let reason = format!("{} is unreachable; no repair was started", state.name_of(peer));
            return Err(Failure::Refused { reason });
        }
        let total = remaining.values().map(BTreeSet::len).sum();
        let task = new_task(TaskKind::Repair, scope, cx.now.wall, total);
        Ok(Self { task, remaining, tries: BTreeMap::new() })
    }

    pub(super) fn task(&self) -> &Task {
        &self.task
    }

    /// Returns the exchanges to start now. Peers that are down are skipped, since anti-entropy runs when they
    /// return.
    pub(super) fn advance(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        is_free: impl Fn(NodeId) -> bool,
    ) -> Vec<RepairRequest> {
        if self.task.ended_ms.is_some() {
            return Vec::new();
        }
        let mut demands = Vec::new();
        let mut skipped = Vec::new();
        for (&peer, partitions) in &mut self.remaining {
            let before = partitions.len();
            partitions.retain(|&partition| view.is_shared(partition, cx.me.node, peer));
            self.task.total -= count(before - partitions.len());
            let tries = self.tries.get(&peer).copied().unwrap_or_default();
            if partitions.is_empty() {
                continue;
            }
            if !view.members.is_not_down(peer) {
                skipped.push((peer, "is unreachable"));
            } else if tries > TRIES_MAX {
                skipped.push((peer, "made no progress"));
            } else if is_free(peer) {
                let partitions = partitions.iter().copied().take(BATCH_MAX).collect();
                demands.push(RepairRequest { peer, partitions, bucket: self.task.scope.bucket });
            }
        }
        for (peer, why) in skipped {
            let left = self.remaining.remove(&peer).map_or(0, |partitions| partitions.len());
            self.record_skipped(view, peer, why, left);
        }
        self.remaining.retain(|_, partitions| !partitions.is_empty());
        if self.remaining.is_empty() {
            self.task.ended_ms = Some(cx.now.wall.0);
        }
        demands
    }

    /// Records the progress of the exchanges with a peer.
    pub(super) fn report(&mut self, view: View<'_>, peer: NodeId, report: &Report) {
        let Report { compared, absent, course, given_up } = report;
        self.task.records += course.records;
        self.task.bytes += course.bytes;
        let Some(partitions) = self.remaining.get_mut(&peer) else { return };
        let compared = compared.iter().filter(|partition| partitions.remove(partition)).count();
        self.task.done += count(compared);
        let absent = absent.iter().filter(|partition| partitions.remove(partition)).count();
        let tries = self.tries.entry(peer).or_default();
        *tries = if compared + absent > 0 { 0 } else { *tries + given_up };
        if absent > 0 {
            self.record_skipped(view, peer, "has incomplete data", absent);
        }
    }

    fn record_skipped(&mut self, view: View<'_>, peer: NodeId, why: &str, partitions: usize) {
        let what =
            format!("{} {why} (partitions not repaired with it: {partitions})", view.state().name_of(peer));
        self.task.stalled = Some(match self.task.stalled.take() {
            Some(before) => format!("{before}; {what}"),
            None => what,
        });
    }
}

fn empty_scope_reason(cx: &Context<'_>, view: View<'_>, scope: Scope) -> String {
    let me = &cx.me.name;
    let name_of = |node| view.state().name_of(node);
    match (scope.partition, scope.peer) {
        (Some(partition), Some(peer)) => {
            format!("{me} does not share partition {partition} with {}", name_of(peer))
        }
        (Some(partition), None) => format!("{me} does not share partition {partition} with any node"),
        (_, peer) => format!("{me} shares no partition with {}", peer.map_or("any node".to_owned(), name_of)),
    }
}

fn count(partitions: usize) -> u32 {
    u32::try_from(partitions).unwrap_or(u32::MAX)
}
