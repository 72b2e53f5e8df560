//! Applies [`dynamo_types::risk`] to the planner's view of the cluster.

use std::collections::BTreeSet;

use dynamo_types::id::NodeId;
use dynamo_types::risk::{self, Holder, Standing};
use dynamo_types::wire::status::Liveness;

use super::input::PlannerInput;
use crate::interface::message::Integrity;

/// The members that may have held every copy of an acknowledged write, if these are given up.
pub(crate) fn sole_holders(input: &PlannerInput<'_>, lost: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let write_quorum = input.ring.lists().iter().map(|list| input.rules(list).min_write_quorum).min();
    let standing = |node: NodeId| {
        if lost.contains(&node) {
            Standing::Lost
        } else if input.integrity(node) != Integrity::Intact {
            Standing::Rebuilding
        } else if input.liveness(node) != Liveness::Up {
            Standing::Unreachable
        } else {
            Standing::Intact
        }
    };
    let is_in_new_site =
        |node| input.superseded.is_some_and(|state| state.is_in_new_site(state.transition.as_ref(), node));
    let members = input.members.iter().filter(|&(&node, _)| !is_in_new_site(node));
    let members: Vec<Holder<'_>> =
        members.map(|(&node, member)| Holder::new(node, input.site_of(member), standing(node))).collect();
    risk::sole_holders(&members, &input.dismissed, write_quorum.unwrap_or(1))
}
