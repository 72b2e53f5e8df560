//! Readmits a joiner that was dismissed while it was down, until it has delivered its copies (rule P14).
//!
//! It may have acknowledged writes with a member that has since lost them.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::wire::operation::Operation;
use dynamo_types::wire::plan::Change;

use crate::context::Context;
use crate::interface::message::{Integrity, NodeInfo};
use crate::metadata::{ClusterState, Member, Status};
use crate::time::Instant;
use crate::view::View;

/// An operator often joins such a node again at once, which delivers its copies too. A readmission would get in the way,
/// so it waits for this many times `down_after_ms`, unless a member has been lost or has lost data since.
const GRACE_TIMEOUTS: u64 = 12;

#[derive(Debug, Default)]
pub(super) struct Readmission {
    /// Since when each joiner could have been readmitted.
    returned: BTreeMap<NodeId, Instant>,
    /// The joiners that were dismissed before a member or its data was lost. The metadata shows the former only until the first
    /// of them is readmitted, because their operation then becomes the latest again.
    urgent: BTreeSet<NodeId>,
}

impl Readmission {
    /// Notes a member that has lost data. It may have rebuilt by the time that a joiner returns.
    pub(super) fn watch(&mut self, view: View<'_>) {
        let state = view.state();
        if state.members.keys().any(|&member| view.members.integrity_of(member) != Integrity::Intact) {
            self.urgent.extend(state.dismissed());
        }
    }

    /// Drafts the readmission if one is due. No operation may be running.
    pub(super) fn tick(&mut self, cx: &Context<'_>, view: View<'_>) -> Option<ClusterState> {
        let state = view.state();
        let now = cx.now.monotonic;
        self.urgent.retain(|&node| state.dismissal_of(node).is_some());
        self.urgent.extend(dismissed_before_a_loss(state));
        let waiting = view.members.waiting.iter(now);
        let returned: BTreeMap<NodeId, &NodeInfo> = waiting
            .filter(|&(node, info, _)| state.dismissal_of(node).is_some() && may_return(state, info))
            .map(|(node, info, _)| (node, info))
            .collect();
        self.returned.retain(|node, _| returned.contains_key(node));
        for &node in returned.keys() {
            self.returned.entry(node).or_insert(now);
        }
        let grace_ms = GRACE_TIMEOUTS * cx.config.down_after_ms;
        let (node, info) = returned.into_iter().find(|(node, _)| {
            let has_waited = self.returned.get(node).is_some_and(|&since| now >= since.plus_ms(grace_ms));
            has_waited || self.urgent.contains(node)
        })?;
        // A member that is down could hold the operation up, and nobody has asked for it.
        if !state.members.keys().all(|&member| view.members.is_up(member)) {
            return None;
        }
        let member = Member {
            name: info.name.clone(),
            address: info.address,
            zone: info.zone.clone(),
            weight: 1,
            status: Status::Joining,
        };
        let mut next = state.successor(view.base.hash);
        next.resume_cancellation(node, member);
        Some(next)
    }
}

/// Whether a node could be a member, and no operator is about to make it one.
fn may_return(state: &ClusterState, info: &NodeInfo) -> bool {
    let is_staged = |change: &Change| match change {
        Change::Replace { by, .. } => *by == info.name,
        other => *other.node() == info.name,
    };
    info.program.as_ref().is_some_and(|program| program.speaks >= state.protocol)
        && state.members.values().all(|member| member.name != info.name && member.address != info.address)
        && !state.staged.iter().any(|staged| is_staged(&staged.change))
}

fn dismissed_before_a_loss(state: &ClusterState) -> impl Iterator<Item = NodeId> {
    // The latest operation comes first.
    let earlier = state.operations.iter().skip_while(|ended| !has_lost_a_member(ended)).skip(1);
    earlier.flat_map(|ended| ended.dropping.iter().copied())
}

fn has_lost_a_member(operation: &Operation) -> bool {
    operation.changes.iter().any(|change| matches!(change, Change::Remove { .. } | Change::Replace { .. }))
}
