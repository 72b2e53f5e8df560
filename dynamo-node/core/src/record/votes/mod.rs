//! The acceptor state of per-key consensus (rule P17).
//!
//! It is part of the record and merges as a join, so repair, transfers and purging need no separate path.

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::wire::NotAMessage;
use dynamo_types::wire::protocol::encode_plain;
use serde::{Deserialize, Serialize};

use super::{Content, Encoded, History, Record, Sibling};
use crate::ids::OpId;
use crate::version::{Actor, Dot, Stamp};

/// Orders proposals. No other proposer's ballot lies between two that differ only in the sequence number of
/// `op`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ballot {
    /// The purge epoch, so that a ballot exceeds all that were purged.
    pub epoch: u64,
    /// Above every round that the proposer has seen.
    pub round: u64,
    /// The proposer.
    pub node: NodeId,
    /// Makes the ballot unique.
    pub op: OpId,
}

/// Below every ballot in use.
impl Default for Ballot {
    fn default() -> Self {
        Self { epoch: 0, round: 0, node: NodeId(0), op: OpId { incarnation: 0, sequence: 0 } }
    }
}

/// What an acceptor has promised and accepted, or has copied from another.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Votes {
    /// Lower ballots are rejected.
    pub promised: Ballot,
    /// The highest proposal that is known here.
    pub accepted: Ballot,
    /// That proposal's record, hidden from readers. `None` once it is decided and merged into the visible record.
    pub pending: Option<Encoded>,
    /// That proposal's history.
    pub history: History,
}

impl Votes {
    fn rank(&self) -> (Ballot, bool) {
        (self.accepted, self.pending.is_none())
    }
}

/// A possible next state of a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// A record without votes.
    pub record: Encoded,
    pub history: History,
}

/// What a proposer asks an acceptor to store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Motion {
    /// Reject lower ballots from now on.
    Prepare(Ballot),
    /// Keep this proposal, hidden.
    Accept(Ballot, Proposal),
    /// The proposal is decided: make it visible. It is omitted for an acceptor that has acknowledged it.
    Commit(Ballot, Option<Proposal>),
}

impl Motion {
    pub fn ballot(&self) -> Ballot {
        let (Self::Prepare(ballot) | Self::Accept(ballot, _) | Self::Commit(ballot, _)) = self;
        *ballot
    }

    /// The size of its proposal.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Accept(_, proposal) | Self::Commit(_, Some(proposal)) => proposal.record.bytes().len(),
            Self::Prepare(_) | Self::Commit(_, None) => 0,
        }
    }
}

impl Record {
    /// The highest ballot that was promised.
    pub fn promised(&self) -> Ballot {
        self.votes.as_ref().map_or_else(Ballot::default, |votes| votes.promised)
    }

    /// The ballot of the highest proposal.
    pub fn accepted(&self) -> Ballot {
        self.votes.as_ref().map_or_else(Ballot::default, |votes| votes.accepted)
    }

    /// The highest proposal, unless it is committed.
    pub fn pending(&self) -> Option<&Encoded> {
        self.votes.as_ref()?.pending.as_ref()
    }

    /// The last-writer-wins stamp of that proposal. A later put has to outrank it, because it may still be decided.
    pub(crate) fn pending_stamp(&self) -> Option<Stamp> {
        self.pending()?.decode().ok()?.lww_stamp()
    }

    /// Whether it holds a proposal that is not committed.
    pub fn is_pending(&self) -> bool {
        self.pending().is_some()
    }

    /// Whether it shows no unfinished round.
    pub fn is_settled(&self) -> bool {
        !self.is_pending() && self.promised() == self.accepted()
    }

    /// Applies a motion, unless it must be rejected. The caller can tell which from the resulting votes.
    pub fn vote(&mut self, motion: Motion) -> Result<(), NotAMessage> {
        let ballot = motion.ballot();
        let accepted = |pending, history| Votes { promised: ballot, accepted: ballot, pending, history };
        let (decided, votes) = match motion {
            Motion::Prepare(_) | Motion::Accept(..) if ballot < self.promised() => return Ok(()),
            Motion::Prepare(_) => (None, Votes { promised: ballot, ..Votes::default() }),
            Motion::Accept(_, Proposal { record, history }) => (None, accepted(Some(record), history)),
            Motion::Commit(_, Some(Proposal { record, history })) => (Some(record), accepted(None, history)),
            Motion::Commit(_, None) => match self.votes.as_ref().filter(|votes| votes.accepted == ballot) {
                Some(votes) => (votes.pending.clone(), accepted(None, votes.history.clone())),
                None => return Ok(()),
            },
        };
        match decided {
            Some(decided) => _ = self.merge(&Self { votes: Some(Arc::new(votes)), ..decided.decode()? }),
            None => self.merge_votes(&Arc::new(votes)),
        }
        Ok(())
    }

    pub(super) fn merge_votes(&mut self, theirs: &Arc<Votes>) {
        let ours = self.votes.get_or_insert_with(|| Arc::clone(theirs));
        let promised = ours.promised.max(theirs.promised);
        if theirs.rank() > ours.rank() {
            *ours = Arc::clone(theirs);
        }
        if ours.promised != promised {
            Arc::make_mut(ours).promised = promised;
        }
    }

    /// After an accepted data loss, consensus may use a dot twice. Replicas still converge, on the greater version.
    pub(super) fn greater_of_same_dot(&self, other: &Self) -> Option<(Dot, Sibling)> {
        let rank = |sibling: &&Sibling| {
            let value = if let Content::Value(value) = &sibling.content { Some(value.clone()) } else { None };
            (sibling.stamp, sibling.request, sibling.expires, value, encode_plain(&sibling.lineage))
        };
        let (dot, ours) = self.siblings.iter().find(|(dot, _)| dot.actor == Actor::CONSENSUS)?;
        let theirs = other.siblings.get(dot).filter(|theirs| *theirs != ours)?;
        Some((*dot, std::cmp::max_by_key(ours, theirs, rank).clone()))
    }
}

#[cfg(test)]
mod tests;
