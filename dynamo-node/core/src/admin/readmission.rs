//! Readmits a joiner that was dismissed while it was down, until it has delivered its copies (rule P14).
//!
//! It may have acknowledged writes with a member that has since lost them.

use shared::id::NodeId;
use shared::wire::cluster::Program;
use shared::wire::operation::Operation;
use shared::wire::plan::Change;

use crate::context::Context;
use crate::interface::message::NodeInfo;
use crate::metadata::{ClusterState, Member, Status};
use crate::time::Instant;
use crate::view::View;

/// An operator often joins such a node again at once, which delivers its copies too. A readmission would get in the way,
/// so it waits for this many times `down_after_ms`, unless a member has been lost since.
const GRACE_TIMEOUTS: u64 = 12;

#[derive(Debug, Default)]
pub(super) struct Readmission {
    /// The joiner that is next, and since when it could have been readmitted.
    due: Option<(NodeId, Instant)>,
}

impl Readmission {
    /// Drafts the readmission if one is due. No operation may be running.
    pub(super) fn tick(&mut self, cx: &Context<'_>, view: View<'_>) -> Option<ClusterState> {
        let state = view.state();
        let now = cx.now.monotonic;
        let mut waiting = view.members.waiting.iter(now);
        let returned =
            waiting.find(|&(node, info, _)| state.dismissal_of(node).is_some() && may_return(state, info));
        let Some((node, info, _)) = returned else {
            self.due = None;
            return None;
        };
        self.due.take_if(|(due, _)| *due != node);
        let (_, since) = *self.due.get_or_insert((node, now));
        let mut later = state.operations.iter().take_while(|ended| !ended.dropping.contains(&node));
        let is_due =
            later.any(has_lost_a_member) || now >= since.plus_ms(GRACE_TIMEOUTS * cx.config.down_after_ms);
        // A member that is down could hold the operation up, and nobody has asked for it.
        if !is_due || !state.members.keys().all(|&member| view.members.is_up(member)) {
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
    info.program.clone().unwrap_or_else(Program::first).speaks >= state.protocol
        && state.members.values().all(|member| member.name != info.name && member.address != info.address)
        && !state.staged.iter().any(|staged| is_staged(&staged.change))
}

fn has_lost_a_member(operation: &Operation) -> bool {
    operation.changes.iter().any(|change| matches!(change, Change::Remove { .. } | Change::Replace { .. }))
}
