//! Formats a certificate for text and machine output.

use dynamo_transport::{Clock, Identity, NotAnIdentity};

use crate::prelude::*;

/// The error for a file that is not a Dynamo certificate.
pub(super) fn not_an_identity(file: &Path, error: &NotAnIdentity) -> Problem {
    Problem::usage(format!("{} contains no Dynamo identity", file.display())).because(error.to_string())
}

/// Machine-readable identity and validity of a certificate.
#[derive(Debug, Serialize)]
pub(super) struct CertificateOutput {
    pub(super) role: &'static str,
    pub(super) name: String,
    pub(super) cluster: String,
    pub(super) node: Option<String>,
    pub(super) serial: String,
    pub(super) not_before: String,
    pub(super) not_after: String,
    pub(super) valid: bool,
    pub(super) days_left: u64,
    /// Subject alternative names: host names and IP addresses.
    pub(super) san: Vec<String>,
}

impl CertificateOutput {
    pub(super) fn new(identity: &Identity, clock: &Clock, names: &[String]) -> Self {
        let now = clock.now();
        Self {
            role: identity.role.as_str(),
            name: identity.name.to_string(),
            cluster: identity.cluster.to_string(),
            node: identity.node.map(|node| node.to_string()),
            serial: identity.serial.clone(),
            not_before: format_timestamp(identity.not_before.saturating_mul(1000)),
            not_after: format_timestamp(identity.not_after.saturating_mul(1000)),
            valid: (identity.not_before..=identity.not_after).contains(&now),
            days_left: identity.not_after.saturating_sub(now) / 86_400,
            san: names.to_vec(),
        }
    }

    /// Adds what an [`Identity`] does not say.
    pub(super) fn of_pem(self, pem: &str) -> Self {
        Self {
            role: if Identity::is_reader(pem) { dynamo_transport::identity::READER } else { self.role },
            ..self
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let state = if self.valid {
            format!("{} days left", self.days_left)
        } else {
            "not currently valid".to_owned()
        };
        let mut lines = vec![format!("role        {}", self.role), format!("name        {}", self.name)];
        lines.extend(self.node.iter().map(|node| format!("node id     {node}")));
        lines.extend((!self.san.is_empty()).then(|| format!("hosts       {}", self.san.join(", "))));
        lines.push(format!("cluster     {}", self.cluster));
        lines.push(format!("serial      {}", self.serial));
        lines.push(format!("valid from  {}", self.not_before));
        lines.push(format!("valid until {} ({state})", self.not_after));
        lines
    }
}
