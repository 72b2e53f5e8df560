//! The errors that a node returns. Each has a stable code, and says whether a retry can help and whether
//! anything may have changed.

mod busy;
mod code;

use serde::{Deserialize, Serialize};

use crate::protocol::{InfoSince, MessageSince};
use crate::quorum::NotAQuorum;
pub use busy::BusyCause;
pub use code::ErrorCode;

/// An error returned by a node. Part of the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
// `wire::protocol_7` wraps the derived encoding.
#[serde(remote = "Self")]
pub enum Failure {
    /// The request is invalid or cannot be decoded.
    #[error("malformed request: {reason}")]
    Malformed {
        /// What is wrong with the request.
        reason: String,
    },
    /// The certificate's role does not permit the request.
    #[error("not authorised: {reason}")]
    NotAuthorised {
        /// The presented and required roles.
        reason: String,
    },
    /// The node has not joined a cluster yet.
    #[error("node {node} has an empty store and has not joined a cluster yet")]
    Waiting {
        /// The node's name.
        node: String,
    },
    /// No bucket has this id.
    #[error("no such bucket")]
    UnknownBucket,
    /// The value exceeds the size limit.
    #[error("the value is {bytes} bytes; the limit is {max}")]
    ValueTooLong {
        /// The value's size, in bytes.
        bytes: u64,
        /// The limit, in bytes.
        max: u64,
    },
    /// R or W is zero or greater than N.
    #[error("{name} is out of range: {name}={given}, but it must be between 1 and N={max}")]
    BadQuorum {
        /// `r` or `w`.
        name: String,
        /// The requested value.
        given: u8,
        /// The replication factor N.
        max: u8,
    },
    /// The context was modified, or was not issued by this cluster.
    #[error("the context was modified, or was not issued by this cluster")]
    ContextForged,
    /// The context belongs to another key or bucket.
    #[error("the context belongs to another key or bucket")]
    ContextForeign,
    /// Too few replicas are available. Nothing was written.
    #[error("quorum not met: {}", answered(*.reached, *.needed, *.uncompared))]
    QuorumNotMet {
        /// The required quorum, R or W.
        needed: u8,
        /// The number of valid responses.
        reached: u8,
        /// Responses that did not count, because the replica lost data or has not caught up
        /// (rule P7).
        uncompared: u8,
    },
    /// The write timed out or lost replicas while in progress. It may or may not take effect.
    #[error("outcome unknown: {reached} of {needed} required replicas acknowledged before the request ended")]
    OutcomeUnknown {
        /// The write quorum W.
        needed: u8,
        /// The number of acknowledgements.
        reached: u8,
    },
    /// A read timed out. Nothing was changed.
    #[error("timed out: {reached} of {needed} required replicas responded{}", uncounted(*.uncompared))]
    DeadlinePassed {
        /// The read quorum R.
        needed: u8,
        /// The number of valid responses.
        reached: u8,
        /// As in [`Failure::QuorumNotMet`].
        uncompared: u8,
    },
    /// The coordinator's own store failed; nothing was written there.
    #[error("the store of {node} failed: {reason}")]
    StoreFailed {
        /// The node's name.
        node: String,
        /// The store's error message.
        reason: String,
    },
    /// The disk or the hint store is nearly full. Nothing was written (rule P8).
    #[error("{node} is rejecting writes: {reason}")]
    Full {
        /// The node's name.
        node: String,
        /// The limit that was reached.
        reason: String,
    },
    /// The node is overloaded.
    #[error("{node} is overloaded{}", .cause.map_or_default(|cause| format!(": {cause}")))]
    Busy {
        /// The node's name.
        node: String,
        /// The limit that was reached, if the node names one.
        #[serde(with = "InfoSince::<8>")]
        cause: Option<BusyCause>,
    },
    /// The node is draining or stopping.
    #[error("{node} is stopping")]
    Stopping {
        /// The node's name.
        node: String,
    },
    /// The request conflicts with the current state: the cluster metadata, or a key's version in a
    /// linearizable bucket.
    #[error("{reason}")]
    Conflict {
        /// A description of the conflict.
        reason: String,
    },
    /// The request, usually an administrative change, is not allowed.
    #[error("{reason}")]
    Refused {
        /// The reason for the rejection.
        reason: String,
    },
    /// A partition's keys cannot be listed now.
    #[error("partition {partition} has no reachable replica that has caught up")]
    PartitionUnreachable {
        /// The partition number.
        partition: u32,
    },
    /// A metadata change did not reach a majority of the voters. Its outcome is unknown.
    #[error(
        "no majority: {needed} of {voters} voting members must agree, but {silent} did not respond; the outcome is unknown until a majority is back"
    )]
    NoMajority {
        /// The size of a majority.
        needed: u32,
        /// The number of voters.
        voters: u32,
        /// The names of the voters that did not respond.
        silent: String,
    },
    /// A plan has blockers.
    #[error("not committed: {}", .reasons.join("; "))]
    Blocked {
        /// The blockers, each with the affected node, if any.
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
        /// The key's sibling count.
        siblings: u32,
        /// The limit.
        max: u32,
    },
    /// The write would exceed the total size limit of the key's siblings.
    #[error(
        "the key's siblings total {bytes} bytes (limit {max}), so a write must replace at least one; nothing was written"
    )]
    SiblingsTooLarge {
        /// The total size of the siblings, in bytes.
        bytes: u64,
        /// The limit, in bytes.
        max: u64,
    },
    /// An administrative request names a bucket that does not exist.
    #[error("bucket {name} does not exist")]
    NoSuchBucket {
        /// The requested name.
        name: String,
    },
    /// The bucket is over its quota. Nothing was written.
    #[error("quota exceeded: {reason}")]
    OverQuota {
        /// The bucket, its usage and the limit.
        #[serde(with = "MessageSince::<8>")]
        reason: String,
    },
    /// A site that the request needs is unreachable or incomplete (rule P20). Nothing was written.
    #[error("site unavailable: {reason}")]
    SiteUnavailable {
        /// The site, and what is wrong with it.
        #[serde(with = "MessageSince::<8>")]
        reason: String,
    },
    /// A ring change was rejected.
    #[error("{reason}: nothing was staged; {hint}")]
    NotStaged {
        /// What is wrong with the change.
        #[serde(with = "MessageSince::<8>")]
        reason: String,
        /// What to try.
        hint: String,
        /// Whether it conflicts with the current state. Otherwise it is not allowed.
        is_conflict: bool,
    },
    /// The node serves no requests until its cluster has finished an upgrade. Nothing was written.
    #[error("{reason}")]
    AwaitingUpgrade {
        /// What it waits for, and what to do.
        #[serde(with = "MessageSince::<8>")]
        reason: String,
    },
    /// The write was delayed, and could have undone a later one (rule P22).
    #[error("the key was written again while this write was delayed for {waited_ms} ms; nothing was changed")]
    Overtaken {
        /// Its age when it was refused.
        #[serde(with = "MessageSince::<8>")]
        waited_ms: u32,
    },
}

/// Zero responses usually means that the coordinator knew too few replicas were up, and sent no requests.
fn answered(reached: u8, needed: u8, uncompared: u8) -> String {
    match (reached, uncompared) {
        (0, 0) => format!("too few replicas are reachable ({needed} required)"),
        _ => format!("{reached} of {needed} required replicas responded{}", uncounted(uncompared)),
    }
}

fn uncounted(uncompared: u8) -> String {
    match uncompared {
        0 => String::new(),
        1 => "; 1 more is still catching up and does not count".to_owned(),
        n => {
            format!("; {n} more are still catching up and do not count")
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
    /// An overload with its cause.
    pub fn busy(node: &str, cause: BusyCause) -> Self {
        Self::Busy { node: node.to_owned(), cause: Some(cause) }
    }

    /// A stable name for scripts and for `explain`.
    pub fn code(&self) -> &'static str {
        self.kind().as_str()
    }

    /// The cause. Several variants can have the same.
    pub fn kind(&self) -> ErrorCode {
        match self {
            Self::Malformed { .. } => ErrorCode::Malformed,
            Self::NotAuthorised { .. } => ErrorCode::NotAuthorised,
            Self::Waiting { .. } => ErrorCode::Waiting,
            Self::UnknownBucket | Self::NoSuchBucket { .. } => ErrorCode::UnknownBucket,
            Self::ValueTooLong { .. } => ErrorCode::ValueTooLong,
            Self::BadQuorum { .. } => ErrorCode::BadQuorum,
            Self::ContextForged => ErrorCode::ContextForged,
            Self::ContextForeign => ErrorCode::ContextForeign,
            Self::QuorumNotMet { .. } | Self::SiteUnavailable { .. } | Self::AwaitingUpgrade { .. } => {
                ErrorCode::QuorumNotMet
            }
            Self::OutcomeUnknown { .. } => ErrorCode::OutcomeUnknown,
            Self::DeadlinePassed { .. } => ErrorCode::DeadlinePassed,
            Self::StoreFailed { .. } => ErrorCode::StoreFailed,
            Self::Full { .. } => ErrorCode::Full,
            Self::Busy { .. } | Self::Overtaken { .. } => ErrorCode::Busy,
            Self::Stopping { .. } => ErrorCode::Stopping,
            Self::Conflict { .. } | Self::NotStaged { is_conflict: true, .. } => ErrorCode::Conflict,
            Self::Refused { .. } | Self::NotStaged { is_conflict: false, .. } => ErrorCode::Refused,
            Self::OverQuota { .. } => ErrorCode::OverQuota,
            Self::PartitionUnreachable { .. } => ErrorCode::PartitionUnreachable,
            Self::NoMajority { .. } => ErrorCode::NoMajority,
            Self::Blocked { .. } => ErrorCode::Blocked,
            Self::Left { .. } => ErrorCode::Left,
            Self::TooManySiblings { .. } => ErrorCode::TooManySiblings,
            Self::SiblingsTooLarge { .. } => ErrorCode::SiblingsTooLarge,
        }
    }

    /// Whether the failed request may have been applied.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::OutcomeUnknown { .. } | Self::NoMajority { .. } => Outcome::Unknown,
            _ => Outcome::Unchanged,
        }
    }

    /// Whether a retry may succeed, on another node or after a delay.
    pub fn is_worth_retrying(&self) -> bool {
        matches!(
            self,
            Self::Waiting { .. }
                | Self::OutcomeUnknown { .. }
                | Self::StoreFailed { .. }
                | Self::Full { .. }
                | Self::Busy { .. }
                | Self::Stopping { .. }
                | Self::PartitionUnreachable { .. }
                | Self::Left { .. }
                | Self::QuorumNotMet { .. }
                | Self::SiteUnavailable { .. }
                | Self::AwaitingUpgrade { .. }
        )
    }
}

impl From<NotAQuorum> for Failure {
    fn from(error: NotAQuorum) -> Self {
        Self::BadQuorum { name: error.name.to_owned(), given: error.given, max: error.max }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_error_mentions_replicas_that_are_catching_up() {
        let failure = Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 1 };
        assert!(failure.to_string().contains("1 more is still catching up"), "{failure}");
    }

    #[test]
    fn an_overload_names_its_cause() {
        let busy = Failure::busy("n1", BusyCause::Link);
        assert_eq!(busy.to_string(), "n1 is overloaded: its link to a replica is full");
        assert_eq!(Failure::Busy { node: "n1".into(), cause: None }.to_string(), "n1 is overloaded");
    }

    #[test]
    fn interrupted_write_has_unknown_outcome() {
        assert_eq!(Failure::OutcomeUnknown { needed: 2, reached: 1 }.outcome(), Outcome::Unknown);
        assert_eq!(Failure::UnknownBucket.outcome(), Outcome::Unchanged);
    }
}
