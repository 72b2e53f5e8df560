//! The errors that a node returns. Each has a stable code, and says whether a retry can help and whether
//! anything may have changed.

use serde::{Deserialize, Serialize};

use crate::quorum::NotAQuorum;

/// An error returned by a node. Part of the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Failure {
    /// The request itself cannot be understood.
    #[error("malformed request: {reason}")]
    Malformed {
        /// What the decoder said.
        reason: String,
    },
    /// The certificate's role may not do this.
    #[error("not authorised: {reason}")]
    NotAuthorised {
        /// Which role was presented, and which is wanted.
        reason: String,
    },
    /// The node has no cluster state yet.
    #[error("node {node} has an empty store and has not joined a cluster yet")]
    Waiting {
        /// The node's name.
        node: String,
    },
    /// No bucket has this id.
    #[error("no such bucket")]
    UnknownBucket,
    /// The value is longer than the cluster allows.
    #[error("the value is {bytes} bytes; the limit is {max}")]
    ValueTooLong {
        /// How many bytes were given.
        bytes: u64,
        /// How many are allowed.
        max: u64,
    },
    /// r or w is zero or above N.
    #[error("{name} is out of range: {name}={given}, but it must be between 1 and N={max}")]
    BadQuorum {
        /// `r` or `w`.
        name: String,
        /// What was asked for.
        given: u8,
        /// N.
        max: u8,
    },
    /// The context was not sealed by this cluster, or was changed.
    #[error("the context was modified, or was not issued by this cluster")]
    ContextForged,
    /// The context is of another key or bucket.
    #[error("the context belongs to another key or bucket")]
    ContextForeign,
    /// Too few replicas; nothing was written.
    #[error("quorum not met: {}", answered(*.reached, *.needed, *.uncompared))]
    QuorumNotMet {
        /// R or W.
        needed: u8,
        /// How many counted.
        reached: u8,
        /// Responses that did not count, because the replica lost data or has not caught up since it started
        /// (rule P7).
        uncompared: u8,
    },
    /// The deadline passed or replicas were lost in the middle: the write may or may not survive.
    #[error("outcome unknown: {reached} of {needed} required replicas acknowledged before the request ended")]
    OutcomeUnknown {
        /// W.
        needed: u8,
        /// How many confirmed.
        reached: u8,
    },
    /// The deadline passed and nothing was changed (a read).
    #[error("timed out: {reached} of {needed} required replicas responded{}", uncounted(*.uncompared))]
    DeadlinePassed {
        /// R.
        needed: u8,
        /// How many answered.
        reached: u8,
        /// As in [`Failure::QuorumNotMet`].
        uncompared: u8,
    },
    /// The coordinator's own store failed; nothing was written there.
    #[error("the store of {node} failed: {reason}")]
    StoreFailed {
        /// The node's name.
        node: String,
        /// What the store said.
        reason: String,
    },
    /// The disk is nearly full, or the hint store is: refused before anything was written (rule P8).
    #[error("{node} is rejecting writes: {reason}")]
    Full {
        /// The node's name.
        node: String,
        /// Which limit is reached.
        reason: String,
    },
    /// The node is overloaded.
    #[error("{node} is overloaded: too many requests in flight")]
    Busy {
        /// The node's name.
        node: String,
    },
    /// The node is draining or stopping.
    #[error("{node} is stopping")]
    Stopping {
        /// The node's name.
        node: String,
    },
    /// An administrative change conflicts with the cluster metadata.
    #[error("{reason}")]
    Conflict {
        /// What is in the way.
        reason: String,
    },
    /// An administrator's change is not allowed.
    #[error("{reason}")]
    Refused {
        /// Why.
        reason: String,
    },
    /// A partition's keys cannot be listed now.
    #[error("partition {partition} has no reachable replica that has caught up")]
    PartitionUnreachable {
        /// Which one.
        partition: u32,
    },
    /// A change of the cluster needs a majority of its voters, and too few have answered.
    #[error(
        "no majority: {needed} of {voters} voting members must agree, but {silent} did not respond; the outcome is unknown until a majority is back"
    )]
    NoMajority {
        /// How many must agree.
        needed: u32,
        /// How many have a vote.
        voters: u32,
        /// Who was silent, by name.
        silent: String,
    },
    /// A plan has blockers.
    #[error("not committed: {}", .reasons.join("; "))]
    Blocked {
        /// Each with its node, where it is one's.
        reasons: Vec<String>,
    },
    /// The node was removed from its cluster.
    #[error("{node} has left the cluster and no longer serves requests")]
    Left {
        /// The node's name.
        node: String,
    },
    /// The write would exceed the key's sibling limit.
    #[error(
        "the key has {siblings} siblings (limit {max}), so a write must replace at least one; nothing was written"
    )]
    TooManySiblings {
        /// How many it has.
        siblings: u32,
        /// How many it may have.
        max: u32,
    },
    /// The write would exceed the total size limit of the key's siblings.
    #[error(
        "the key's siblings total {bytes} bytes (limit {max}), so a write must replace at least one; nothing was written"
    )]
    SiblingsTooLarge {
        /// How many bytes they have.
        bytes: u64,
        /// How many they may have.
        max: u64,
    },
    /// An administrative request names a bucket that does not exist.
    #[error("bucket {name} does not exist")]
    NoSuchBucket {
        /// How it was called.
        name: String,
    },
}

/// Where nobody answered it is most often because it was known beforehand that too few could, and nobody was asked.
fn answered(reached: u8, needed: u8, uncompared: u8) -> String {
    match (reached, uncompared) {
        (0, 0) => format!("too few replicas are reachable ({needed} required)"),
        _ => format!("{reached} of {needed} required replicas responded{}", uncounted(uncompared)),
    }
}

fn uncounted(uncompared: u8) -> String {
    match uncompared {
        0 => String::new(),
        1 => "; 1 more is still catching up after a restart and does not count".to_owned(),
        n => {
            format!("; {n} more are still catching up after a restart and do not count")
        }
    }
}

/// Whether a failed request changed anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing was changed.
    Unchanged,
    /// It may have been partly or fully applied.
    Unknown,
}

impl Failure {
    /// A stable name for scripts and for `explain`.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Malformed { .. } => "malformed",
            Self::NotAuthorised { .. } => "not-authorised",
            Self::Waiting { .. } => "waiting",
            Self::UnknownBucket | Self::NoSuchBucket { .. } => "unknown-bucket",
            Self::ValueTooLong { .. } => "value-too-long",
            Self::BadQuorum { .. } => "bad-quorum",
            Self::ContextForged => "context-forged",
            Self::ContextForeign => "context-foreign",
            Self::QuorumNotMet { .. } => "quorum-not-met",
            Self::OutcomeUnknown { .. } => "outcome-unknown",
            Self::DeadlinePassed { .. } => "deadline-passed",
            Self::StoreFailed { .. } => "store-failed",
            Self::Full { .. } => "full",
            Self::Busy { .. } => "busy",
            Self::Stopping { .. } => "stopping",
            Self::Conflict { .. } => "conflict",
            Self::Refused { .. } => "refused",
            Self::PartitionUnreachable { .. } => "partition-unreachable",
            Self::NoMajority { .. } => "no-majority",
            Self::Blocked { .. } => "blocked",
            Self::Left { .. } => "left",
            Self::TooManySiblings { .. } => "too-many-siblings",
            Self::SiblingsTooLarge { .. } => "siblings-too-large",
        }
    }

    /// What became of the request.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::OutcomeUnknown { .. } | Self::NoMajority { .. } => Outcome::Unknown,
            _ => Outcome::Unchanged,
        }
    }

    /// Whether the same request may succeed at another node, or here a little later.
    pub fn is_worth_retrying(&self) -> bool {
        matches!(
            self,
            Self::Waiting { .. }
                | Self::QuorumNotMet { .. }
                | Self::OutcomeUnknown { .. }
                | Self::StoreFailed { .. }
                | Self::Full { .. }
                | Self::Busy { .. }
                | Self::Stopping { .. }
                | Self::PartitionUnreachable { .. }
                | Self::Left { .. }
        )
    }
}

impl From<NotAQuorum> for Failure {
    fn from(wrong: NotAQuorum) -> Self {
        Self::BadQuorum { name: wrong.name.to_owned(), given: wrong.given, max: wrong.max }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_says_when_only_uncompared_replicas_were_left() {
        let failure = Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 1 };
        assert!(failure.to_string().contains("1 more is still catching up"), "{failure}");
    }

    #[test]
    fn only_a_write_cut_short_has_an_unknown_outcome() {
        assert_eq!(Failure::OutcomeUnknown { needed: 2, reached: 1 }.outcome(), Outcome::Unknown);
        assert_eq!(Failure::UnknownBucket.outcome(), Outcome::Unchanged);
    }
}
