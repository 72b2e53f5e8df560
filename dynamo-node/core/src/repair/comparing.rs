//! Manual anti-entropy repair: compares each selected partition once with its other owners.

use std::collections::{BTreeMap, BTreeSet};

use shared::error::Failure;
use shared::id::NodeId;
use shared::token::PartitionId;
use shared::wire::repair::{Scope, Task, TaskKind};

use super::new_task;
use crate::comparison::{Demand, Report};
use crate::context::Context;
use crate::view::View;

/// The maximum partitions in one exchange.
const AT_ONCE: usize = 256;

/// The consecutive failed exchanges that are tolerated per peer.
const TRIES_MAX: u32 = 5;

/// A repair task and its remaining partitions, by peer.
#[derive(Debug)]
pub(super) struct Comparing {
    task: Task,
    ahead: BTreeMap<NodeId, BTreeSet<PartitionId>>,
    tries: BTreeMap<NodeId, u32>,
}

impl Comparing {
    /// Starts a repair. Fails if the scope names an unreachable peer, or a partition or peer that is not
    /// shared.
    pub(super) fn begin(cx: &Context<'_>, view: View<'_>, scope: Scope) -> Result<Self, Failure> {
        let (state, me) = (view.state(), cx.me.node);
        let mut ahead: BTreeMap<NodeId, BTreeSet<PartitionId>> = BTreeMap::new();
        let is_meant = |partition: &PartitionId| scope.partition.is_none_or(|only| only == *partition);
        for partition in state.answered_by(me).filter(is_meant) {
            let others = state.placed(partition).readers().iter().copied().filter(|&peer| peer != me);
            for peer in others.filter(|&peer| scope.peer.is_none_or(|only| only == peer)) {
                ahead.entry(peer).or_default().insert(partition);
            }
        }
        if ahead.is_empty() && (scope.partition.is_some() || scope.peer.is_some()) {
            return Err(Failure::Refused { reason: nothing(cx, view, scope) });
        }
        if let Some(peer) = scope.peer.filter(|&peer| !view.members.is_not_down(peer)) {
            let reason = format!("{} is unreachable; no repair was started", state.name_of(peer));
            return Err(Failure::Refused { reason });
        }
        let total = ahead.values().map(BTreeSet::len).sum();
        let task = new_task(TaskKind::Repair, scope, cx.now.wall, total);
        Ok(Self { task, ahead, tries: BTreeMap::new() })
    }

    pub(super) fn task(&self) -> &Task {
        &self.task
    }

    /// Returns the exchanges to start now. Peers that are down are skipped, since anti-entropy runs when they
    /// return.
    pub(super) fn go_on(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        is_free: impl Fn(NodeId) -> bool,
    ) -> Vec<Demand> {
        if self.task.ended_ms.is_some() {
            return Vec::new();
        }
        let mut demands = Vec::new();
        let mut missed = Vec::new();
        for (&peer, partitions) in &mut self.ahead {
            let before = partitions.len();
            partitions.retain(|&partition| is_shared(view, partition, cx.me.node, peer));
            self.task.total -= count(before - partitions.len());
            let tries = self.tries.get(&peer).copied().unwrap_or_default();
            if partitions.is_empty() {
                continue;
            }
            if !view.members.is_not_down(peer) {
                missed.push((peer, "is unreachable"));
            } else if tries > TRIES_MAX {
                missed.push((peer, "made no progress"));
            } else if is_free(peer) {
                let partitions = partitions.iter().copied().take(AT_ONCE).collect();
                demands.push(Demand { peer, partitions, bucket: self.task.scope.bucket });
            }
        }
        for (peer, why) in missed {
            let left = self.ahead.remove(&peer).map_or(0, |partitions| partitions.len());
            self.miss(view, peer, why, left);
        }
        self.ahead.retain(|_, partitions| !partitions.is_empty());
        if self.ahead.is_empty() {
            self.task.ended_ms = Some(cx.now.wall.0);
        }
        demands
    }

    /// Records the progress of the exchanges with a peer.
    pub(super) fn report(&mut self, view: View<'_>, peer: NodeId, report: &Report) {
        let Report { compared, absent, course, given_up } = report;
        self.task.records += course.records;
        self.task.bytes += course.bytes;
        let Some(partitions) = self.ahead.get_mut(&peer) else { return };
        let compared = compared.iter().filter(|partition| partitions.remove(partition)).count();
        self.task.done += count(compared);
        let absent = absent.iter().filter(|partition| partitions.remove(partition)).count();
        let tries = self.tries.entry(peer).or_default();
        *tries = if compared + absent > 0 { 0 } else { *tries + given_up };
        if absent > 0 {
            self.miss(view, peer, "has incomplete data", absent);
        }
    }

    fn miss(&mut self, view: View<'_>, peer: NodeId, why: &str, partitions: usize) {
        let what =
            format!("{} {why} (partitions not repaired with it: {partitions})", view.state().name_of(peer));
        self.task.stalled = Some(match self.task.stalled.take() {
            Some(before) => format!("{before}; {what}"),
            None => what,
        });
    }
}

fn nothing(cx: &Context<'_>, view: View<'_>, scope: Scope) -> String {
    let (me, name_of) = (&cx.me.name, |node| view.state().name_of(node));
    match (scope.partition, scope.peer) {
        (Some(partition), Some(peer)) => {
            format!("{me} does not share partition {partition} with {}", name_of(peer))
        }
        (Some(partition), None) => format!("{me} does not share partition {partition} with any node"),
        (_, peer) => format!("{me} shares no partition with {}", peer.map_or("any node".to_owned(), name_of)),
    }
}

fn is_shared(view: View<'_>, partition: PartitionId, me: NodeId, peer: NodeId) -> bool {
    let readers = view.state().placed(partition).readers();
    readers.contains(&me) && readers.contains(&peer)
}

fn count(partitions: usize) -> u32 {
    u32::try_from(partitions).unwrap_or(u32::MAX)
}
