//! What `doctor` tries and reads beyond the snapshot. It costs too much for tools that poll every second.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::observed::checkup::{RepeatedWarning, StartCheck};
use dynamo_types::wire::observed::clients::Port;

use super::action::Action;
use super::background::Activity;
pub use super::rules::changes::{add_changes, wants_changes};
pub use super::rules::restart::excuse_restart;

/// The results for a cluster. A node is missing where it did not respond, or the caller's role
/// does not allow the query, or it is in `unanswered`.
#[derive(Debug, Clone, Default)]
pub struct Checkup {
    pub gateways: Vec<GatewayProbe>,
    pub starts: BTreeMap<NodeId, StartCheck>,
    pub warnings: BTreeMap<NodeId, Vec<RepeatedWarning>>,
    /// The end of each audit log.
    pub audited: Vec<AuditedChange>,
    pub activities: Vec<Activity>,
    /// The transfer limit in bytes per second; zero if there is none.
    pub transfer_limit: u64,
    pub unanswered: Vec<Unanswered>,
}

/// A check that a node failed to answer, although it had responded to the survey.
#[derive(Debug, Clone)]
pub struct Unanswered {
    pub node: NodeId,
    /// What was to be checked, such as "its next start".
    pub subject: &'static str,
    pub error: String,
    /// Whether the node has stopped or restarted since the survey, which explains it.
    pub has_stopped: bool,
}

/// One attempt to use a gateway port.
#[derive(Debug, Clone)]
pub struct GatewayProbe {
    pub node: NodeId,
    pub port: Port,
    /// The host and port that were tried.
    pub address: String,
    /// The step that failed, with its error.
    pub failure: Option<(ProbeStep, String)>,
}

/// What an application does to use a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeStep {
    Name,
    Connection,
    Tls,
    /// The issuer and names of the certificate. Applications may have other CAs and names than this host.
    Certificate(CertificateFault),
    Reply,
}

/// Why a gateway's certificate was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateFault {
    /// This host does not know its issuer, which may be a private CA.
    UnknownIssuer,
    /// It does not list the host.
    Name,
    Other,
}

/// An entry in a node's audit log.
#[derive(Debug, Clone)]
pub struct AuditedChange {
    pub node: NodeId,
    /// By the node's clock.
    pub at_ms: u64,
    /// `None` for the node's own notes.
    pub who: Option<String>,
    /// For display only.
    pub what: String,
    pub action: Option<Action>,
    /// The other node that a note is about.
    pub peer: Option<String>,
}
