//! Client errors.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::{By, Distrust, LinkError};
use dynamo_types::error::{ErrorCode, Failure, Outcome};
use dynamo_types::id::Name;
use dynamo_types::suggest::near;

use crate::host_port::is_written_well;
use crate::profile::ProfileError;

/// The most attempts that an error message lists.
const ATTEMPTS_SHOWN_MAX: usize = 6;

/// Why a request failed, or why its outcome is unknown.
///
/// `Display` says what happened, [`Self::cause`] why, and [`Self::hint`] what to try. [`Self::outcome`] says whether a
/// failed write may have been applied.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The profile cannot be used.
    #[error(transparent)]
    Profile(#[from] ProfileError),
    /// No seed address was given.
    #[error("no seed address was given")]
    NoAddress,
    /// An address is malformed or cannot be resolved.
    #[error("`{address}` cannot be resolved")]
    BadAddress {
        /// The address as given.
        address: String,
        /// The resolver's error.
        reason: String,
    },
    /// The local UDP socket cannot be opened, or the credentials cannot be used.
    #[error("cannot open a local UDP socket")]
    Endpoint(String),
    /// No node is reachable. The request was not sent.
    #[error("no node is reachable")]
    NoNodeReachable {
        /// The failed attempts.
        attempts: Attempts,
    },
    /// The nodes rejected the client's certificate, or the client rejected theirs.
    #[error("not authorised")]
    NotAuthorised {
        /// The failed attempts.
        attempts: Attempts,
    },
    /// No bucket has that name.
    #[error("bucket `{name}` does not exist")]
    UnknownBucket {
        /// The requested name.
        name: Name,
        /// Similar bucket names.
        near: Vec<Name>,
        /// All bucket names.
        known: Vec<Name>,
    },
    /// A node returned an error.
    #[error("{failure}")]
    Failed {
        /// The node's error.
        failure: Failure,
        /// The failed attempts.
        attempts: Attempts,
    },
    /// The request timed out. Nothing was changed.
    #[error("no node responded in time")]
    NoAnswer {
        /// The failed attempts.
        attempts: Attempts,
    },
    /// A write was sent but not acknowledged. It may have been applied.
    #[error("outcome unknown: the write may or may not have been applied")]
    OutcomeUnknown {
        /// The failed attempts.
        attempts: Attempts,
    },
    /// A node's response does not match the request.
    #[error("unexpected response from {address}")]
    UnexpectedResponse {
        /// The node's address.
        address: SocketAddr,
        /// What is wrong with it.
        reason: String,
    },
    /// The system's random number generator failed, so no request id could be created.
    #[error("cannot generate random numbers: {0}")]
    NoRandomness(getrandom::Error),
}

impl ClientError {
    /// A stable name for scripts.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Profile(ProfileError::NoCertificate { .. }) | Self::NotAuthorised { .. } => {
                "not-authorised"
            }
            Self::Profile(ProfileError::Credentials(_)) => "credentials",
            Self::Profile(_) => "profile",
            Self::NoAddress | Self::BadAddress { .. } => "bad-address",
            Self::Endpoint(_) => "endpoint",
            Self::NoNodeReachable { .. } => "no-node-reachable",
            Self::UnknownBucket { .. } => "unknown-bucket",
            Self::Failed { failure, .. } => failure.code(),
            Self::NoAnswer { .. } => "no-answer",
            Self::OutcomeUnknown { .. } => "outcome-unknown",
            Self::UnexpectedResponse { .. } => "strange-answer",
            Self::NoRandomness(_) => "no-randomness",
        }
    }

    /// Whether the failed request may have been applied.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::OutcomeUnknown { .. } => Outcome::Unknown,
            Self::Failed { failure, .. } => failure.outcome(),
            _ => Outcome::Unchanged,
        }
    }

    /// The last error that a node returned, if any.
    pub fn failure(&self) -> Option<&Failure> {
        match self {
            Self::Failed { failure, .. } => Some(failure),
            _ => None,
        }
    }

    /// Whether a concurrent change got there first, as when a write has a stale context in a bucket that keeps
    /// no siblings. Nothing was written.
    pub fn is_conflict(&self) -> bool {
        self.failure().is_some_and(|failure| failure.kind() == ErrorCode::Conflict)
    }

    pub(crate) fn into_attempts(self) -> Attempts {
        match self {
            Self::OutcomeUnknown { attempts }
            | Self::Failed { attempts, .. }
            | Self::NoAnswer { attempts }
            | Self::NoNodeReachable { attempts } => attempts,
            _ => Attempts::default(),
        }
    }

    /// The node that returned the error, if every attempt ended the same way on that node.
    pub fn answered_by(&self) -> Option<&str> {
        let Self::Failed { failure, attempts: Attempts(attempts) } = self else { return None };
        let (first, others) = attempts.split_first()?;
        let is_same_failure = matches!(&first.cause, AttemptError::Failure(returned) if returned == failure);
        (is_same_failure && others.iter().all(|other| other == first)).then_some(first.node.as_str())
    }

    /// Whether a node presented a certificate that has expired or is not valid yet.
    pub fn is_their_certificate_out_of_date(&self) -> bool {
        let Self::NotAuthorised { attempts } = self else { return false };
        attempts.0.iter().any(|attempt| {
            use LinkError::NotAuthorised;
            matches!(
                &attempt.cause,
                AttemptError::Link(NotAuthorised { by: By::Us, cause: Distrust::OutOfDate, .. })
            )
        })
    }

    /// A one-line explanation of the cause.
    pub fn cause(&self) -> Option<String> {
        match self {
            Self::BadAddress { reason, .. }
            | Self::Endpoint(reason)
            | Self::UnexpectedResponse { reason, .. } => Some(reason.clone()),
            Self::NoNodeReachable { attempts }
            | Self::NotAuthorised { attempts }
            | Self::Failed { attempts, .. }
            | Self::NoAnswer { attempts }
            | Self::OutcomeUnknown { attempts } => Some(attempts.to_string()).filter(|text| !text.is_empty()),
            Self::Profile(_) | Self::NoAddress | Self::UnknownBucket { .. } | Self::NoRandomness(_) => None,
        }
    }

    /// A one-line suggestion of what to try.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::UnknownBucket { near, known, .. } => return Some(buckets(near, known)),
            Self::Failed { failure, .. } => return hint_for(failure).map(str::to_owned),
            Self::Profile(ProfileError::Unknown { name, names, .. })
                if !near(name.as_str(), names).is_empty() =>
            {
                return near(name.as_str(), names).first().map(|near| format!("did you mean {near}?"));
            }
            Self::Profile(ProfileError::NoneCurrent { names, .. } | ProfileError::Unknown { names, .. })
                if names.is_empty() =>
            {
                "run `dynamo-node dev` to start a local cluster with a profile, or `dynamo-ctl profile add` for an existing cluster"
            }
            Self::Profile(ProfileError::NoneCurrent { .. } | ProfileError::Unknown { .. }) => {
                "run `dynamo-ctl profile list` to see the profiles"
            }
            Self::Profile(ProfileError::NoCertificate { .. }) => {
                "issue one with `dynamo-ctl cert issue` and add it to the profile"
            }
            Self::Profile(_) | Self::Endpoint(_) | Self::NoRandomness(_) => return None,
            Self::NoAddress => "add one to the profile's `addresses`",
            Self::BadAddress { address, .. } if is_written_well(address) => {
                "check the host name and DNS, or use a node's IP address and port"
            }
            Self::BadAddress { .. } => "use host:port, with IPv6 in brackets: [::1]:7400",
            Self::NoNodeReachable { attempts } if attempts.0.iter().any(is_incompatible) => {
                "the nodes run an older release; dynamo-upgrade(7) has the steps to upgrade them"
            }
            Self::NoNodeReachable { .. } => {
                "check that the nodes are running; `dynamo-ctl profile show` lists the addresses tried"
            }
            Self::NotAuthorised { .. } if self.is_their_certificate_out_of_date() => {
                "if this machine's clock is right, the node needs a new certificate from the CA host: see dynamo-authority(7)"
            }
            Self::NotAuthorised { .. } => {
                "check the certificate's cluster, role and expiry with `dynamo-ctl cert inspect`"
            }
            Self::NoAnswer { .. } => {
                "run `dynamo-ctl status` to see which nodes are down, or raise --timeout"
            }
            Self::OutcomeUnknown { .. } => "read the key before writing it again",
            Self::UnexpectedResponse { .. } => "check that the client and the nodes run compatible versions",
        };
        Some(hint.to_owned())
    }
}

fn is_incompatible(attempt: &Attempt) -> bool {
    matches!(attempt.cause, AttemptError::Link(LinkError::Incompatible { .. }))
}

/// Whether a node refused because a whole site is unreachable or incomplete (rule P20).
pub(crate) fn is_site_unavailable(failure: &Failure) -> bool {
    matches!(failure, Failure::SiteUnavailable { .. })
}

fn hint_for(failure: &Failure) -> Option<&'static str> {
    Some(match failure {
        Failure::NotAuthorised { .. } => {
            "check the certificate's cluster, role and expiry with `dynamo-ctl cert inspect`"
        }
        Failure::Waiting { .. } => {
            "create the cluster with `dynamo-ctl cluster init`; if it existed before, check instead that the data directory is mounted on each node"
        }
        Failure::ContextForged | Failure::ContextForeign => "get the key again, and put with that context",
        Failure::QuorumNotMet { .. } | Failure::DeadlinePassed { .. } => {
            "run `dynamo-ctl status` to see which nodes are down"
        }
        Failure::OutcomeUnknown { .. } => "read the key before writing it again",
        Failure::Full { .. } => {
            "if that node's disk is full, free disk space, delete keys or a bucket, or add a node"
        }
        Failure::Busy { .. } | Failure::Stopping { .. } => "try again in a moment",
        Failure::Overtaken { .. } => "read the key, and write again if the change is still wanted",
        Failure::TooManySiblings { .. } | Failure::SiblingsTooLarge { .. } => {
            "replace the siblings with `put --update` or `dynamo-ctl conflict resolve`"
        }
        Failure::PartitionUnreachable { .. } => {
            "run `dynamo-ctl status` to see which nodes are down or catching up"
        }
        Failure::NoMajority { .. } => {
            "bring the members back; if they are permanently lost, see `dynamo-ctl plan commit --without-majority`"
        }
        Failure::Left { .. } => {
            "use a member's address; `dynamo-ctl export --from-node ADDRESS` reads what a removed node still stores"
        }
        Failure::SiteUnavailable { .. } => "run `dynamo-ctl status` to see the state of each zone",
        _ => return None,
    })
}

fn buckets(near: &[Name], known: &[Name]) -> String {
    let listed = |names: &[Name]| names.iter().map(Name::as_str).collect::<Vec<_>>().join(", ");
    if near.is_empty() {
        format!("available buckets: {}", listed(known.get(..10).unwrap_or(known)))
    } else {
        format!("did you mean {}?", listed(near))
    }
}

/// What went wrong at one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttemptError {
    /// The connection failed.
    Link(LinkError),
    /// The node returned an error.
    Failure(Failure),
    /// The node has not responded for this long, but still may.
    Silent(Duration),
    /// The response is invalid.
    UnexpectedResponse(String),
}

impl fmt::Display for AttemptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Link(error) => error.fmt(f),
            Self::Failure(failure) => failure.fmt(f),
            Self::Silent(since) => write!(f, "no response for {since:.1?}"),
            Self::UnexpectedResponse(reason) => write!(f, "invalid response: {reason}"),
        }
    }
}

/// A failed attempt on one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// The node's name, or its address if the name is unknown.
    pub node: String,
    /// What went wrong.
    pub cause: AttemptError,
}

/// The failed attempts of a request, in order of failure. `Display` lists them in one line.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Attempts(pub(crate) Vec<Attempt>);

impl fmt::Display for Attempts {
    /// One line, without duplicates.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown: Vec<String> = Vec::new();
        for Attempt { node, cause } in &self.0 {
            let cause = cause.to_string();
            // Connection errors already include the address.
            let line = if cause.contains(node) { cause } else { format!("{node}: {cause}") };
            if !shown.contains(&line) {
                shown.push(line);
            }
        }
        let more = shown.len().saturating_sub(ATTEMPTS_SHOWN_MAX);
        f.write_str(&shown.get(more..).unwrap_or_default().join("; "))?;
        if more > 0 { write!(f, " (and {more} earlier)") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt(node: &str, cause: AttemptError) -> Attempt {
        Attempt { node: node.into(), cause }
    }

    #[test]
    fn duplicate_attempts_are_shown_once() {
        let failure = Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 };
        let silent = AttemptError::Silent(Duration::from_secs(1));
        let attempts = Attempts(vec![
            attempt("n1", AttemptError::Failure(failure.clone())),
            attempt("n2", silent.clone()),
            attempt("n1", AttemptError::Failure(failure)),
        ]);
        let shown = "n1: quorum not met: 1 of 2 required replicas responded; n2: no response for 1.0s";
        assert_eq!(attempts.to_string(), shown);
    }

    #[test]
    fn only_the_latest_attempts_are_shown() {
        let silent = AttemptError::Silent(Duration::from_secs(1));
        let attempts = Attempts((1..=8).map(|n| attempt(&format!("n{n}"), silent.clone())).collect());
        let shown = attempts.to_string();
        assert!(shown.starts_with("n3: ") && shown.ends_with("(and 2 earlier)"), "{shown}");
    }

    #[test]
    fn missing_profile_hint_explains_how_to_get_one() {
        let none = |names| {
            ClientError::from(ProfileError::NoneCurrent { path: "config.toml".into(), is_there: true, names })
        };
        assert!(none(vec![]).hint().unwrap().contains("`dynamo-node dev`"));
        assert!(none(vec!["dev".parse().unwrap()]).hint().unwrap().contains("`dynamo-ctl profile list`"));
    }

    #[test]
    fn unknown_bucket_hint_prefers_similar_names() {
        let name = |text: &str| text.parse::<Name>().unwrap();
        let unknown = |near| ClientError::UnknownBucket {
            name: name("sesions"),
            near,
            known: vec![name("default"), name("sessions")],
        };
        assert_eq!(unknown(vec![name("sessions")]).hint().unwrap(), "did you mean sessions?");
        assert_eq!(unknown(vec![]).hint().unwrap(), "available buckets: default, sessions");
    }
}
