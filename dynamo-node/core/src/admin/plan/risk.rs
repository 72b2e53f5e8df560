//! Decides whether giving up some members can lose acknowledged writes (rule P14).

use std::collections::BTreeSet;

use shared::id::NodeId;

use super::input::PlannerInput;

/// The lost or rebuilding members that may have held every copy of an acknowledged write. Empty if none can be lost.
///
/// Any member can take a write of its site, as an owner, a fallback or a joiner. So any W of them suffice.
pub(crate) fn sole_holders(input: &PlannerInput<'_>, lost: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let write_quorum = input.ring.lists().iter().map(|list| input.rules(list).min_write_quorum).min();
    let write_quorum = usize::from(write_quorum.unwrap_or(1));
    let site_of = |node: &NodeId| input.members.get(node).and_then(|member| input.site_of(member));
    // A site that is being added has served no request yet.
    let has_served = |node: &&NodeId| {
        input.superseded.is_none_or(|state| !state.is_in_new_site(state.transition.as_ref(), **node))
    };
    let sites: BTreeSet<_> = lost.iter().filter(has_served).map(site_of).collect();
    let mut holders = BTreeSet::new();
    for site in sites {
        let members = || input.members.keys().filter(|node| site_of(node) == site);
        let gone = || members().filter(|&&node| lost.contains(&node) || input.is_rebuilding(node));
        if gone().count() >= write_quorum.min(members().count()) {
            holders.extend(gone());
        }
    }
    holders
}
