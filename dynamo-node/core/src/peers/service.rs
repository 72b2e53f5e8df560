//! Decides whether a member serves clients: not while it may have been declared lost without knowing it (rule P12).
//!
//! After a start, or a pause of 5 s, a node holds its clients' requests until its peers show no newer metadata. It must
//! hear from all members, or from half of the other voters, one of which already serves requests. Half alone would not do:
//! after an override, the lost nodes are a majority, and could confirm each other's outdated metadata. It waits at most 3
//! s, and refuses a request that has waited for half its timeout. Meanwhile, and while it is suspended, it sends its
//! metadata to no joiner.

use std::collections::BTreeSet;

use dynamo_types::id::NodeId;

use super::clocks::Clocks;
use crate::metadata::ClusterState;
use crate::time::Instant;

/// How long a node waits for peers that do not respond.
const TIMEOUT_MS: u64 = 3_000;

/// The check of a node's own membership.
///
/// Half of the voters are not enough. After an override, the lost nodes are a majority, and may start together.
#[derive(Debug)]
pub(crate) struct MembershipCheck {
    /// The peers that have responded with no newer metadata.
    responded: BTreeSet<NodeId>,
    /// Whether one of those has passed its own check.
    has_serving_peer: bool,
    expires_at: Instant,
}

impl MembershipCheck {
    pub(crate) fn begin(now: Instant) -> Self {
        Self { responded: BTreeSet::new(), has_serving_peer: false, expires_at: now.plus_ms(TIMEOUT_MS) }
    }

    /// Records a message from a member that has no newer metadata, and so knows of no removal.
    pub(crate) fn on_response(&mut self, from: NodeId, is_serving: bool) {
        self.responded.insert(from);
        self.has_serving_peer |= is_serving;
    }

    /// A wrong clock would hide live values, so the check also waits for a comparison (rule P5).
    pub(crate) fn is_over(&self, state: &ClusterState, me: NodeId, clocks: &Clocks, now: Instant) -> bool {
        let mut peers = state.members.keys().filter(|&&node| node != me && !state.is_lost(node));
        let voters = || state.voters().filter(|&voter| voter != me);
        let responded = voters().filter(|voter| self.responded.contains(voter)).count();
        let is_member = peers.all(|peer| self.responded.contains(peer))
            || (self.has_serving_peer && 2 * responded >= voters().count());
        now >= self.expires_at || (is_member && clocks.are_compared(state))
    }
}
