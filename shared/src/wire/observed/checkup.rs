//! What `doctor` asks a node beyond its status. Times are Unix milliseconds, by the node's clock.

use serde::{Deserialize, Serialize};

/// Whether a running node would start again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartCheck {
    /// The error with which it would exit.
    pub error: Option<String>,
    /// What to try about that error.
    pub hint: Option<String>,
    /// The settings that were edited since the node last read its configuration file.
    pub edited: Vec<String>,
    /// When that file was last modified.
    pub modified_ms: Option<u64>,
    /// What is wrong with its host, although it would start there.
    pub host: Vec<HostProblem>,
}

/// A resource that is unsuitable or throttled.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostProblem {
    /// Follows the node's name, as in "is being swapped out".
    pub what: String,
    /// The measurement, and what to do about it.
    pub detail: String,
    /// Whether it is a warning, and not just a note.
    pub is_harmful: bool,
}

/// A warning or error that a node has logged again and again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepeatedWarning {
    /// The latest message.
    pub message: String,
    /// Its fields, as `name=value` pairs.
    pub fields: String,
    /// Whether its level is `error`.
    pub is_error: bool,
    /// Whether anyone who can reach a port could cause it.
    pub is_external: bool,
    /// How often it was logged.
    pub count: u64,
    /// When it was first logged.
    pub first_ms: u64,
    /// The time since it was last logged.
    pub quiet_ms: u64,
    /// The usual time between repeats.
    pub interval_ms: u64,
}

/// Why a node exits during its start, is still waiting, or may be killed before it serves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartFailure {
    /// The error, or what the node waits for.
    pub cause: String,
    /// What to try.
    pub hint: String,
}

/// A [`StartFailure`] that a peer has received.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivedStartFailure {
    /// What the node reported.
    pub failure: StartFailure,
    /// The time since it arrived.
    pub age_ms: u64,
}
