//! The error codes of all interfaces.

macro_rules! error_codes {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// The cause of an error. `dynamo-ctl`, HTTP, Redis and metrics all name it by [`as_str`](Self::as_str).
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $(#[doc = concat!("`", $name, "`.")] $(#[$doc])* $variant,)*
        }

        impl ErrorCode {
            /// All codes.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// The stable name.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

error_codes! {
    Malformed = "malformed",
    /// A valid credential lacks the permission.
    NotAuthorised = "not-authorised",
    Waiting = "waiting",
    UnknownBucket = "unknown-bucket",
    ValueTooLong = "value-too-long",
    BadQuorum = "bad-quorum",
    ContextForged = "context-forged",
    ContextForeign = "context-foreign",
    QuorumNotMet = "quorum-not-met",
    OutcomeUnknown = "outcome-unknown",
    DeadlinePassed = "deadline-passed",
    StoreFailed = "store-failed",
    Full = "full",
    Busy = "busy",
    Stopping = "stopping",
    Conflict = "conflict",
    Refused = "refused",
    PartitionUnreachable = "partition-unreachable",
    NoMajority = "no-majority",
    Blocked = "blocked",
    Left = "left",
    TooManySiblings = "too-many-siblings",
    SiblingsTooLarge = "siblings-too-large",
    /// The bucket is over its quota.
    OverQuota = "over-quota",
    /// The request has no valid credential.
    Unauthenticated = "unauthenticated",
    /// The token is over its rate limit.
    RateLimited = "rate-limited",
    /// The port is at its connection limit, or the node is out of file descriptors.
    ConnectionLimit = "connection-limit",
    /// A Redis command or option is not supported.
    RefusedCommand = "refused-command",
    /// A request for one value found several.
    Siblings = "siblings",
    NotFound = "not-found",
    PreconditionFailed = "precondition-failed",
    /// The key holds another data type.
    WrongType = "wrong-type",
    /// The stored value is not a number of the required kind.
    NotAnInteger = "not-an-integer",
    /// The result of an increment is out of range.
    Overflow = "overflow",
    CollectionTooLarge = "collection-too-large",
    /// The bucket cannot hold sets or maps.
    BucketKeepsSiblings = "bucket-keeps-siblings",
    /// A script ran out of time or memory, or used a second key.
    ScriptLimit = "script-limit",
    /// A gateway connection did not complete a TLS handshake, or did not attempt one.
    TlsHandshake = "tls-handshake",
    /// Any other error. In statistics, also the sum of those that are not tracked individually.
    Other = "other",
}

impl ErrorCode {
    /// The code with this name. A newer node may report names that this release does not know.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == name)
    }
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}
