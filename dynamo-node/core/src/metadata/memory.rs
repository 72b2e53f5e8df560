//! Keeps Paxos safe when a voter loses its stored votes.
//!
//! A wiped, truncated or restored voter could vote twice. Suppose A and C decide a version without B. If C is
//! then wiped, it could decide a different one with B.
//!
//! So a node that may have lost votes draws a new random *storage id*. Its responses carry the `forgetful`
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
use crate::durable::Kept;
use crate::pending::AfterSync;
use crate::state::ClusterState;
use crate::state::consensus::Base;
use crate::time::Instant;
use crate::view::View;

/// The retry delay after a registration found no majority, which gives voters time to return.
const AGAIN_MS: u64 = 30_000;

/// The retry delay after another version was decided. The rebalance coordinator may record the id meanwhile.
const AFTER_ANOTHER_MS: u64 = 1_000;

/// The voters on the next version.
#[derive(Debug)]
pub(crate) struct Electorate {
    pub(crate) voters: BTreeSet<NodeId>,
    /// The number of intact voters that must agree.
    pub(crate) needed: usize,
}

impl Electorate {
    pub(crate) fn of(state: &ClusterState) -> Self {
        Self { voters: state.voters().collect(), needed: state.majority() }
    }

    /// Whether these responses form a quorum. Each item is true if that voter may have lost votes.
    pub(crate) fn is_enough(&self, answers: impl Iterator<Item = bool>) -> bool {
        let (forgetful, remembering): (Vec<bool>, Vec<bool>) = answers.partition(|&forgetful| forgetful);
        remembering.len() >= self.needed || forgetful.len() + remembering.len() >= self.voters.len()
    }
}

/// Whether this node may have lost votes on the successor of its stored version.
pub(crate) fn is_lost(kept: &Kept, me: NodeId) -> bool {
    kept.declared.state.memories.get(&me) != kept.memory.as_ref()
}

/// Registers this node's storage id in the metadata, so that its votes count again.
#[derive(Debug, Default)]
pub(crate) struct Naming {
    tried: Option<(Base, Instant)>,
}

impl Naming {
    /// Drafts the version that records this node's storage id, if that is needed and an attempt is due.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        view: View<'_>,
    ) -> Option<ClusterState> {
        let (me, state, now) = (cx.me.node, view.state(), cx.now.monotonic);
        let kept = durable_state.submitted()?;
        // Wait until the last submitted version is synced.
        let is_in_force = kept.declared.state.edition() == state.edition();
        if !is_in_force || !is_lost(kept, me) || !state.voters().any(|voter| voter == me) {
            return None;
        }
        let rest_ms = |base: Base| if base == view.base { AGAIN_MS } else { AFTER_ANOTHER_MS };
        if self.tried.is_some_and(|(base, tried)| now < tried.plus_ms(rest_ms(base))) {
            return None;
        }
        self.tried = Some((view.base, now));
        let memory = kept.memory.unwrap_or_else(|| renew(cx, durable_state));
        let mut next = state.successor(view.base.hash);
        next.remember_votes(me, memory);
        Some(next)
    }
}

/// Draws a new storage id after a possible loss of votes. Further votes do not count until a version records
/// it.
pub(crate) fn renew(cx: &mut Context<'_>, durable_state: &mut DurableState) -> u64 {
    let memory = cx.entropy.draw_u64();
    durable_state.change(cx, |kept| kept.memory = Some(memory), AfterSync::Nothing);
    memory
}

#[cfg(test)]
mod tests {
    use super::*;

    fn electorate(voters: u64) -> Electorate {
        let voters: BTreeSet<NodeId> = (1..=voters).map(NodeId).collect();
        Electorate { needed: voters.len() / 2 + 1, voters }
    }

    fn is_enough(voters: u64, remembering: usize, forgetful: usize) -> bool {
        let answers = std::iter::repeat_n(false, remembering).chain(std::iter::repeat_n(true, forgetful));
        electorate(voters).is_enough(answers)
    }

    #[test]
    fn a_majority_that_remembers_is_enough_and_one_that_does_not_is_none() {
        assert!(is_enough(3, 2, 0) && is_enough(5, 3, 0) && is_enough(4, 3, 0));
        assert!(!is_enough(3, 1, 0) && !is_enough(4, 2, 0));
        assert!(!is_enough(3, 1, 1), "A and a wiped C, without B");
        assert!(!is_enough(5, 2, 2));
        assert!(is_enough(5, 3, 1));
    }

    #[test]
    fn where_every_voter_answers_nothing_is_stuck_for_ever() {
        assert!(is_enough(1, 0, 1) && is_enough(2, 1, 1) && is_enough(3, 1, 2) && is_enough(3, 0, 3));
        assert!(!is_enough(2, 1, 0) && !is_enough(2, 0, 1));
    }

    /// A voter that lost its votes between two quorums is flagged in the later one, so it cannot be their
    /// only shared member.
    #[test]
    fn any_two_majorities_share_one_who_remembers() {
        for voters in 1..=5_u32 {
            let sets = || (0..3_u32.pow(voters)).map(move |code| Set::of(code, voters));
            let enough: Vec<Set> = sets().filter(Set::is_majority).collect();
            for one in &enough {
                for other in &enough {
                    let remembers = |&node: &usize| {
                        let (said, heard) = (one.0[node], other.0[node]);
                        said.is_some() && heard.is_some() && said != Some(true) && heard != Some(true)
                    };
                    assert!((0..voters as usize).any(|node| remembers(&node)), "{one:?} {other:?}");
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
            let remembering = self.0.iter().filter(|answer| **answer == Some(false)).count();
            remembering > self.0.len() / 2
        }
    }
}
