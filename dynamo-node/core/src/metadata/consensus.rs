//! The ballots, votes and messages of Paxos (rule P12). Their handlers are in `metadata_sync`.
//!
//! Each metadata version is one decree, decided by a majority of the previous version's voters.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_types::id::NodeId;
use serde::{Deserialize, Serialize};

use super::{ClusterState, VersionId};
use crate::ids::OpId;

/// A Paxos ballot. It includes the incarnation, so that a restarted proposer cannot propose two values under
/// one ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ballot {
    /// Higher than any round that the proposer has seen.
    pub round: u64,
    pub node: NodeId,
    pub incarnation: u64,
}

impl Ballot {
    /// Releases before 0.7 count rounds from 1.
    pub const FIRST_ROUND: u64 = 1 << 32;

    /// Whether its proposer ran a release that never finished abandoned rounds. What was accepted under it can be weeks old.
    pub(crate) fn may_be_stale(self) -> bool {
        self.round < Self::FIRST_ROUND
    }
}

/// Identifies the metadata version whose successor is being decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    pub version_id: VersionId,
    pub hash: u128,
}

/// An acceptor's persistent state for the next metadata version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The acceptor's current version.
    pub base: Base,
    /// Lower ballots are rejected.
    pub promised: Ballot,
    /// The last accepted proposal.
    pub accepted: Option<(Ballot, Arc<ClusterState>)>,
}

/// A Paxos message. The proposer chooses `op`, and responses echo it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consensus {
    /// Phase 1: requests a promise to reject lower ballots, and any accepted value.
    Prepare {
        op: OpId,
        base: Base,
        ballot: Ballot,
    },
    /// Phase 2: proposes `state` as the successor of `base`.
    Accept {
        op: OpId,
        base: Base,
        ballot: Ballot,
        state: Arc<ClusterState>,
    },
    Answer(Answer),
}

/// An acceptor's response. Promises and acceptances are synced before they are sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The response to [`Consensus::Prepare`].
    Promise {
        op: OpId,
        /// The value accepted under a lower ballot.
        accepted: Option<(Ballot, Arc<ClusterState>)>,
        /// Whether the acceptor may have lost earlier votes.
        lost_votes: bool,
    },
    /// The response to [`Consensus::Accept`].
    Accepted {
        op: OpId,
        /// Whether the acceptor may have lost earlier votes.
        lost_votes: bool,
    },
    /// The acceptor has promised a higher ballot.
    Preempted { op: OpId, promised: Ballot },
    /// The acceptor's version differs from the base. The stale node catches up by gossip.
    WrongBase {
        op: OpId,
        /// The acceptor's version.
        version_id: Option<VersionId>,
    },
}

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

impl ClusterState {
    /// The joiners that a quorum must also hear from, if this many of its voters have lost their votes.
    ///
    /// Once a majority has lost them, a joiner may be the only node that has the newest version.
    pub(crate) fn awaited_joiners(&self, without_votes: usize) -> impl Iterator<Item = NodeId> + '_ {
        let is_majority_lost = without_votes >= self.majority();
        self.members.keys().copied().filter(move |&node| is_majority_lost && self.is_joining(node))
    }

    /// Records a member's storage id, and drops those of former members.
    pub(crate) fn set_storage_id(&mut self, node: NodeId, storage_id: u64) {
        self.storage_ids.insert(node, storage_id);
        let members = &self.members;
        self.storage_ids.retain(|node, _| members.contains_key(node));
    }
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
                        let first = one.0[node];
                        let second = other.0[node];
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
