//! Keeps Paxos safe when a voter loses its stored votes.
//!
//! A wiped, truncated or restored voter could vote twice. Suppose A and C decide a version without B. If C is
//! then wiped, it could decide a different one with B.
//!
//! So a node that may have lost votes draws a new random *storage id*. Its responses carry the `lost_votes`
//! flag until a metadata version records that id; it cannot have voted on any later version. The node
//! proposes that version itself. The rebalance coordinator does so for joiners, which cannot tell being new
//! from being wiped.
//!
//! A proposer needs a majority of all voters, not counting flagged responses. Any two such quorums share a
//! node that still has its earlier vote.
//!
//! A proposer also proceeds when every voter has responded. Otherwise a cluster whose majority lost its votes
//! could never decide anything again. An earlier decision is then missed only if a whole majority lost it at
//! once and no voter has adopted it.

use std::collections::BTreeSet;

use shared::id::NodeId;

use super::durable_state::DurableState;
use crate::context::Context;
use crate::durable::PersistentState;
use crate::pending::AfterSync;
use crate::state::ClusterState;
use crate::state::consensus::Base;
use crate::time::Instant;
use crate::view::View;

/// The retry delay after a registration found no majority, which gives voters time to return.
const RETRY_MS: u64 = 30_000;

/// The retry delay after another version was decided. The rebalance coordinator may record the id meanwhile.
const RETRY_AFTER_CONFLICT_MS: u64 = 1_000;

/// The voters on the next version.
#[derive(Debug)]
pub(crate) struct VoterSet {
    pub(crate) voters: BTreeSet<NodeId>,
    /// The number of intact voters that must agree.
    pub(crate) needed: usize,
}

impl VoterSet {
    pub(crate) fn of(state: &ClusterState) -> Self {
        Self { voters: state.voters().collect(), needed: state.majority() }
    }

    /// Whether these responses form a quorum. Each item is true if that voter may have lost votes.
    pub(crate) fn is_quorum(&self, responses: impl Iterator<Item = bool>) -> bool {
        let (lost_votes, intact): (Vec<bool>, Vec<bool>) = responses.partition(|&lost_votes| lost_votes);
        intact.len() >= self.needed || lost_votes.len() + intact.len() >= self.voters.len()
    }
}

/// Whether this node may have lost votes on the successor of its stored version.
pub(crate) fn may_have_lost_votes(persisted: &PersistentState, me: NodeId) -> bool {
    persisted.metadata.state.storage_ids.get(&me) != persisted.storage_id.as_ref()
}

/// Registers this node's storage id in the metadata, so that its votes count again.
#[derive(Debug, Default)]
pub(crate) struct StorageIdRegistration {
    last_attempt: Option<(Base, Instant)>,
}

impl StorageIdRegistration {
    /// Drafts the version that records this node's storage id, if that is needed and an attempt is due.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        view: View<'_>,
    ) -> Option<ClusterState> {
        let (me, state, now) = (cx.me.node, view.state(), cx.now.monotonic);
        let persisted = durable_state.submitted()?;
        // Wait until the last submitted version is synced.
        let is_synced = persisted.metadata.state.version_id() == state.version_id();
        if !is_synced || !may_have_lost_votes(persisted, me) || !state.voters().any(|voter| voter == me) {
            return None;
        }
        let delay_ms = |base: Base| if base == view.base { RETRY_MS } else { RETRY_AFTER_CONFLICT_MS };
        if self.last_attempt.is_some_and(|(base, last_attempt)| now < last_attempt.plus_ms(delay_ms(base))) {
            return None;
        }
        self.last_attempt = Some((view.base, now));
        let storage_id = persisted.storage_id.unwrap_or_else(|| renew(cx, durable_state));
        let mut next = state.successor(view.base.hash);
        next.set_storage_id(me, storage_id);
        Some(next)
    }
}

/// Draws a new storage id after a possible loss of votes. Further votes do not count until a version records
/// it.
pub(crate) fn renew(cx: &mut Context<'_>, durable_state: &mut DurableState) -> u64 {
    let storage_id = cx.entropy.draw_u64();
    durable_state.change(cx, |persisted| persisted.storage_id = Some(storage_id), AfterSync::Nothing);
    storage_id
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voter_set(voters: u64) -> VoterSet {
        let voters: BTreeSet<NodeId> = (1..=voters).map(NodeId).collect();
        VoterSet { needed: voters.len() / 2 + 1, voters }
    }

    fn is_quorum(voters: u64, intact: usize, lost_votes: usize) -> bool {
        let responses = std::iter::repeat_n(false, intact).chain(std::iter::repeat_n(true, lost_votes));
        voter_set(voters).is_quorum(responses)
    }

    #[test]
    fn only_intact_voters_count_towards_a_majority() {
        assert!(is_quorum(3, 2, 0) && is_quorum(5, 3, 0) && is_quorum(4, 3, 0));
        assert!(!is_quorum(3, 1, 0) && !is_quorum(4, 2, 0));
        assert!(!is_quorum(3, 1, 1), "A and a wiped C, without B");
        assert!(!is_quorum(5, 2, 2));
        assert!(is_quorum(5, 3, 1));
    }

    #[test]
    fn responses_from_all_voters_always_suffice() {
        assert!(is_quorum(1, 0, 1) && is_quorum(2, 1, 1) && is_quorum(3, 1, 2) && is_quorum(3, 0, 3));
        assert!(!is_quorum(2, 1, 0) && !is_quorum(2, 0, 1));
    }

    /// A voter that lost its votes between two quorums is flagged in the later one, so it cannot be their
    /// only shared member.
    #[test]
    fn any_two_majorities_share_an_intact_voter() {
        for voters in 1..=5_u32 {
            let sets = || (0..3_u32.pow(voters)).map(move |code| Set::of(code, voters));
            let enough: Vec<Set> = sets().filter(Set::is_majority).collect();
            for one in &enough {
                for other in &enough {
                    let is_intact = |&node: &usize| {
                        let (first, second) = (one.0[node], other.0[node]);
                        first.is_some() && second.is_some() && first != Some(true) && second != Some(true)
                    };
                    assert!((0..voters as usize).any(|node| is_intact(&node)), "{one:?} {other:?}");
                }
            }
        }
    }

    /// For each voter, whether it has lost votes, or `None` if it did not respond.
    #[derive(Debug)]
    struct Set(Vec<Option<bool>>);

    impl Set {
        fn of(code: u32, voters: u32) -> Self {
            let of = |node: u32| match code / 3_u32.pow(node) % 3 {
                0 => Some(false),
                1 => Some(true),
                _ => None,
            };
            Self((0..voters).map(of).collect())
        }

        fn is_majority(&self) -> bool {
            let intact = self.0.iter().filter(|answer| **answer == Some(false)).count();
            intact > self.0.len() / 2
        }
    }
}
