//! The messages of per-key consensus (rule P17).

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::wire::protocol::DemandSince;
use serde::{Deserialize, Serialize};

use super::Epoch;
use crate::ids::OpId;
use crate::record::row::Row;
use crate::record::{Ballot, Motion, Record, RecordHash};
use crate::time::Timestamp;

/// A request to an acceptor.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct VoteRequest {
    /// The sender's operation.
    pub op: OpId,
    /// Which of that operation's phases.
    pub serial: u64,
    pub row: Row,
    /// The placement version of its partition (rule P14).
    pub epoch: u64,
    /// The purge epoch of the round (rule P9).
    pub purge_epoch: u64,
    /// The hash of the proposer's record. An equal one is not sent back.
    pub known: Option<RecordHash>,
    pub question: Question,
    /// The epoch of a coordinator that keeps the key's order (rule P19).
    #[serde(with = "DemandSince::<8>")]
    pub fence: Option<Epoch>,
}

impl VoteRequest {
    /// Asks whether a node is alive, and could propose for a row.
    pub(crate) fn probe(op: OpId, row: Row) -> Self {
        Self {
            op,
            serial: 0,
            row,
            epoch: 0,
            purge_epoch: 0,
            known: None,
            question: Question::Probe,
            fence: None,
        }
    }
}

/// What a [`VoteRequest`] asks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Question {
    /// Checks whether the receiver can propose for this key.
    Probe,
    /// Reads the acceptor's record.
    Read,
    /// Stores a prepare, accept or commit.
    Vote(Motion),
}

/// An acceptor's response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct VoteReply {
    /// As in the request.
    pub op: OpId,
    /// As in the request.
    pub serial: u64,
    pub vote: KeyVote,
    /// The acceptor's cluster time.
    pub wall: Timestamp,
    /// How long its store took, in microseconds.
    pub disk_us: u32,
}

/// What a [`VoteReply`] says.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum KeyVote {
    /// Only to the node itself: the motion is applied but not yet synced, and the record has this hash.
    Applied(Option<RecordHash>),
    /// The record was read, or the motion is synced.
    Granted {
        /// After a read or a prepare, unless the proposer has the same.
        record: Option<Arc<Record>>,
        /// The store's purge epoch.
        purge_epoch: u64,
    },
    /// This higher ballot was promised.
    Preempted(Ballot),
    /// The proposal that the commit omitted is not here.
    Missing,
    /// The store is at this later purge epoch.
    Outdated(u64),
    /// The acceptor knows another placement version.
    WrongPlacement,
    /// It may have lost earlier votes.
    Abstains,
    /// Its store refused.
    Failed(Failure),
}
