//! Exit statuses, and the mapping from errors to them.

use dynamo_client::{ClientError, ProfileError};
use dynamo_transport::CredentialsError;
use dynamo_types::error::{ErrorCode, Failure};

/// An exit status, described in [`TABLE`]. The numbers never change their meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Ok = 0,
    Other = 1,
    Usage = 2,
    Partly = 3,
    NotFound = 4,
    Conflict = 5,
    Quorum = 6,
    Unknown = 7,
    NotFinished = 8,
    Refused = 9,
    Degraded = 10,
    Unavailable = 11,
    NoNode = 12,
    NotAuthorised = 13,
    OperationFailed = 14,
    GateMissed = 15,
    ConditionFalse = 16,
    Interrupted = 130,
    Terminated = 143,
}

/// The statuses of a command, as a union of sets.
pub(crate) type Exits = &'static [&'static [Exit]];

/// Any command.
pub(crate) const ALWAYS: &[Exit] = &[Exit::Ok, Exit::Other, Exit::Usage, Exit::Interrupted, Exit::Terminated];
/// Selecting a profile and querying a node.
pub(crate) const CONNECT: &[Exit] = &[Exit::NotFound, Exit::Unavailable, Exit::NoNode, Exit::NotAuthorised];
/// `--until`.
pub(crate) const UNTIL: &[Exit] = &[Exit::Unknown, Exit::NotFinished];
/// A quorum write, of a key or of the cluster metadata.
pub(crate) const WRITE: &[Exit] = &[Exit::Conflict, Exit::Quorum, Exit::Unknown, Exit::Refused];
/// An action on individual nodes, which needs no quorum.
pub(crate) const NODE_ACTION: &[Exit] = &[Exit::Unknown, Exit::Refused];
/// A quorum read of a key that has to be of one type.
pub(crate) const TYPED_READ: &[Exit] = &[Exit::Conflict, Exit::Quorum, Exit::Refused];
/// Computing a plan.
pub(crate) const PLAN: &[Exit] = &[Exit::Conflict, Exit::Refused];

impl Exit {
    pub fn code(self) -> u8 {
        self as u8
    }

    /// The status for a client error.
    pub fn of(error: &ClientError) -> Self {
        match error {
            ClientError::Profile(error) => Self::of_profile(error),
            ClientError::NoAddress | ClientError::BadAddress { .. } => Self::Usage,
            ClientError::NoNodeReachable { .. } => Self::NoNode,
            ClientError::NotAuthorised { .. } => Self::NotAuthorised,
            ClientError::UnknownBucket { .. } => Self::NotFound,
            ClientError::Failed { failure, .. } => Self::of_failure(failure),
            ClientError::NoAnswer { .. } => Self::Unavailable,
            ClientError::OutcomeUnknown { .. } => Self::Unknown,
            ClientError::Endpoint(_)
            | ClientError::UnexpectedResponse { .. }
            | ClientError::NoRandomness(_) => Self::Other,
        }
    }

    /// The status for a profile error.
    pub fn of_profile(error: &ProfileError) -> Self {
        match error {
            ProfileError::NoCertificate { .. } => Self::NotAuthorised,
            ProfileError::Credentials(error) => Self::of_credentials(error),
            ProfileError::Unknown { .. } => Self::NotFound,
            _ => Self::Usage,
        }
    }

    fn of_credentials(error: &CredentialsError) -> Self {
        use CredentialsError::{Expired, NotYetValid, OtherAuthority};
        match error {
            Expired { .. } | NotYetValid { .. } | OtherAuthority { .. } => Self::NotAuthorised,
            _ => Self::Usage,
        }
    }

    /// The status for a failure reported by a node.
    pub fn of_failure(failure: &Failure) -> Self {
        #[allow(clippy::enum_glob_use, reason = "a table")]
        use ErrorCode::*;
        match failure.kind() {
            BadQuorum | ValueTooLong => Self::Usage,
            NotAuthorised => Self::NotAuthorised,
            UnknownBucket => Self::NotFound,
            ContextForged | ContextForeign | Conflict | TooManySiblings | SiblingsTooLarge => Self::Conflict,
            QuorumNotMet | DeadlinePassed | NoMajority => Self::Quorum,
            OutcomeUnknown => Self::Unknown,
            Waiting | Full | Busy | Stopping | Left | PartitionUnreachable => Self::Unavailable,
            Malformed | StoreFailed => Self::Other,
            _ => Self::Refused,
        }
    }
}

/// The meaning of every status.
pub const TABLE: &[(Exit, &str)] = &[
    (Exit::Ok, "Success."),
    (Exit::Other, "An error that has no more specific status, such as an I/O error."),
    (Exit::Usage, "Invalid arguments, input file or configuration."),
    (Exit::Partly, "Partial success: some nodes, partitions or keys could not be processed."),
    (Exit::NotFound, "Not found: the named key, bucket, node, profile or other object does not exist."),
    (
        Exit::Conflict,
        "Conflict with the current state, such as siblings, a key of another type, a stale context or plan, or a name or file in use.",
    ),
    (Exit::Quorum, "Quorum not met; the failed request changed nothing."),
    (
        Exit::Unknown,
        "Outcome unknown: a change may or may not have been applied, or a condition could not be checked.",
    ),
    (Exit::NotFinished, "Timed out waiting; any work in the cluster continues."),
    (Exit::Refused, "Refused: a precondition or safety check failed, or confirmation was declined."),
    (Exit::Degraded, "Degraded: the check found a problem, such as a node that is down or corrupt data."),
    (Exit::Unavailable, "Unavailable: nodes are down, not bootstrapped, full, overloaded or stopping."),
    (Exit::NoNode, "No node is reachable."),
    (
        Exit::NotAuthorised,
        "Not authorised: the certificate is missing, is not accepted, or lacks the required role.",
    ),
    (Exit::OperationFailed, "The operation was cancelled."),
    (Exit::GateMissed, "The benchmark missed a --gate threshold."),
    (Exit::ConditionFalse, "The condition of --if-absent or --if-match was false; nothing was written."),
    (Exit::Interrupted, "Interrupted by SIGINT (Ctrl-C); any work in the cluster continues."),
    (Exit::Terminated, "Terminated by SIGTERM; any work in the cluster continues."),
];

#[cfg(test)]
mod tests {
    use dynamo_client::Attempts;

    use super::*;

    fn failed(failure: Failure) -> u8 {
        Exit::of(&ClientError::Failed { failure, attempts: Attempts::default() }).code()
    }

    #[test]
    fn errors_map_to_stable_exit_statuses() {
        let bad = Failure::BadQuorum { name: "r".into(), given: 4, max: 3 };
        assert_eq!(failed(bad), 2);
        assert_eq!(failed(Failure::UnknownBucket), 4);
        assert_eq!(failed(Failure::ContextForged), 5);
        assert_eq!(failed(Failure::TooManySiblings { siblings: 64, max: 64 }), 5);
        assert_eq!(failed(Failure::SiblingsTooLarge { bytes: 2, max: 1 }), 5);
        assert_eq!(failed(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 }), 6);
        assert_eq!(failed(Failure::DeadlinePassed { needed: 2, reached: 1, uncompared: 0 }), 6);
        assert_eq!(failed(Failure::OutcomeUnknown { needed: 2, reached: 1 }), 7);
        assert_eq!(failed(Failure::Refused { reason: String::new() }), 9);
        assert_eq!(failed(Failure::Full { node: "n".into(), reason: String::new() }), 11);
        assert_eq!(failed(Failure::Waiting { node: "n".into() }), 11);
        assert_eq!(failed(Failure::NotAuthorised { reason: String::new() }), 13);
        assert_eq!(failed(Failure::StoreFailed { node: "n".into(), reason: String::new() }), 1);
        assert_eq!(failed(Failure::OverQuota { reason: String::new() }), 9);
        let attempts = Attempts::default;
        assert_eq!(Exit::of(&ClientError::NoNodeReachable { attempts: attempts() }).code(), 12);
        assert_eq!(Exit::of(&ClientError::NotAuthorised { attempts: attempts() }).code(), 13);
        assert_eq!(Exit::of(&ClientError::OutcomeUnknown { attempts: attempts() }).code(), 7);
    }

    #[test]
    fn table_lists_each_status_once_in_order() {
        let codes: Vec<u8> = TABLE.iter().map(|(exit, _)| exit.code()).collect();
        let mut sorted = codes.clone();
        sorted.sort_unstable();
        sorted.dedup();
        assert_eq!(codes, sorted);
    }
}
