//! The ballots, votes and messages of Paxos (rule P12). Their handlers are in `metadata`.
//!
//! Each metadata version is one decree, decided by a majority of the previous version's voters.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shared::id::NodeId;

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

impl ClusterState {
    /// Records a member's storage id, and drops those of former members.
    pub(crate) fn set_storage_id(&mut self, node: NodeId, storage_id: u64) {
        self.storage_ids.insert(node, storage_id);
        let members = &self.members;
        self.storage_ids.retain(|node, _| members.contains_key(node));
    }
}
