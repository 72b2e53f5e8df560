//! The cluster, role, node id and name in a certificate's subject alternative name.
//!
//! ```text
//! dynamo://<cluster: 32 hexadecimal digits>/node/<node: 16 hexadecimal digits>/<name>
//! dynamo://<cluster: 32 hexadecimal digits>/admin/<name>          likewise operator, client, reader
//! ```
//!
//! A reader is a client that may not write.
//!
//! A certificate must have exactly one such URI. This module only parses it; TLS verifies the certificate.

use std::fmt::{self, Write};

use dynamo_types::id::{ClusterId, Name, NodeId};
use dynamo_types::wire::Plane;
use dynamo_types::wire::observed::vitals::CertificateSummary;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::pki::pem;

const SCHEME: &str = "dynamo://";

/// The role in a reader's URI. Its [`Identity`] has [`Role::Client`], with the same planes.
pub const READER: &str = "reader";

/// The permissions that a certificate grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// A node of the cluster: replication and status.
    Node,
    /// May change the cluster, and read and write data.
    Admin,
    /// May only read cluster status.
    Operator,
    /// May read and write data.
    Client,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 4] = [Self::Node, Self::Admin, Self::Operator, Self::Client];

    /// The role's name in the identity URI.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Admin => "admin",
            Self::Operator => "operator",
            Self::Client => "client",
        }
    }

    /// Parses a role name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }

    /// Whether this role may connect to a plane. Every role may use [`Plane::Status`], where the server must
    /// restrict a client to its own requests.
    pub fn may_use(self, plane: Plane) -> bool {
        match plane {
            Plane::Peer => self == Self::Node,
            Plane::Client => matches!(self, Self::Admin | Self::Client),
            Plane::Status => true,
            Plane::Admin => self == Self::Admin,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The holder, issuer and validity period of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The holder's cluster.
    pub cluster: ClusterId,
    /// The holder's permissions.
    pub role: Role,
    /// The name of the node, user or application.
    pub name: Name,
    /// The node id; `Some` exactly if the role is [`Role::Node`].
    pub node: Option<NodeId>,
    /// The issuing CA's subject, as in [`crate::authority::AuthorityInfo`].
    pub issuer: String,
    /// The certificate's serial number, lower-case hexadecimal.
    pub serial: String,
    /// The start of validity, in Unix seconds.
    pub not_before: u64,
    /// The expiry time, in Unix seconds.
    pub not_after: u64,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role, self.name)
    }
}

/// An error from parsing a certificate's identity.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAnIdentity {
    /// The input is not a valid certificate.
    #[error("cannot parse the certificate: {0}")]
    Unreadable(String),
    /// The certificate has no identity URI.
    #[error("the certificate has no role: its subject alternative name has no URI")]
    NoRole,
    /// The certificate has more than one URI.
    #[error("the certificate has {0} URIs in its subject alternative name; expected one")]
    Several(usize),
    /// The URI is not a valid `dynamo://` identity.
    #[error("the certificate's URI `{0}` does not specify a cluster, role and name")]
    Malformed(String),
}

impl Identity {
    /// The fields that a node reports about its certificate.
    pub fn summary(&self) -> CertificateSummary {
        CertificateSummary {
            serial: self.serial.clone(),
            issuer: self.issuer.clone(),
            until_ms: self.not_after.saturating_mul(1000),
        }
    }

    /// Parses the identity of the first certificate in PEM text.
    pub fn from_pem(pem: &str) -> Result<Self, NotAnIdentity> {
        Self::from_der(&pem::certificate(pem).map_err(NotAnIdentity::Unreadable)?)
    }

    /// Parses the identity of a DER certificate.
    pub fn from_der(der: &[u8]) -> Result<Self, NotAnIdentity> {
        Ok(Self::with_access(der)?.0)
    }

    /// Whether a PEM certificate is a reader's.
    pub fn is_reader(pem: &str) -> bool {
        pem::certificate(pem).is_ok_and(|der| Self::with_access(&der).is_ok_and(|(_, is_reader)| is_reader))
    }

    /// Like [`Self::from_der`], and also returns whether the certificate is a reader's.
    pub fn with_access(der: &[u8]) -> Result<(Self, bool), NotAnIdentity> {
        let unreadable = |error: &dyn fmt::Display| NotAnIdentity::Unreadable(error.to_string());
        let (_, certificate) = X509Certificate::from_der(der).map_err(|error| unreadable(&error))?;
        let named = certificate.subject_alternative_name().map_err(|error| unreadable(&error))?;
        let uris: Vec<&str> = named
            .iter()
            .flat_map(|names| &names.value.general_names)
            .filter_map(|name| match name {
                GeneralName::URI(uri) => Some(*uri),
                _ => None,
            })
            .collect();
        let uri = match uris.as_slice() {
            [] => return Err(NotAnIdentity::NoRole),
            [uri] => *uri,
            several => return Err(NotAnIdentity::Several(several.len())),
        };
        let (cluster, role, word, node, name) = parse(uri)
            .filter(|(cluster, _, word, node, name)| uri_of(*cluster, word, *node, name) == uri)
            .ok_or_else(|| NotAnIdentity::Malformed(uri.to_owned()))?;
        let seconds = |time: i64| u64::try_from(time).unwrap_or(0);
        let identity = Self {
            cluster,
            role,
            name,
            node,
            issuer: certificate.issuer().to_string(),
            serial: hexadecimal(certificate.raw_serial()),
            not_before: seconds(certificate.validity().not_before.timestamp()),
            not_after: seconds(certificate.validity().not_after.timestamp()),
        };
        Ok((identity, word == READER))
    }
}

/// Encodes an identity as a URI.
pub(crate) fn uri_of(cluster: ClusterId, role: &str, node: Option<NodeId>, name: &Name) -> String {
    match node {
        Some(node) => format!("{SCHEME}{cluster}/{role}/{node}/{name}"),
        None => format!("{SCHEME}{cluster}/{role}/{name}"),
    }
}

fn parse(uri: &str) -> Option<(ClusterId, Role, &str, Option<NodeId>, Name)> {
    let mut parts = uri.strip_prefix(SCHEME)?.split('/');
    let cluster = parts.next()?.parse().ok()?;
    let word = parts.next()?;
    let role = if word == READER { Role::Client } else { Role::from_name(word)? };
    let node = if role == Role::Node { Some(parts.next()?.parse().ok()?) } else { None };
    let name = parts.next()?.parse().ok()?;
    parts.next().is_none().then_some((cluster, role, word, node, name))
}

/// Lower-case hexadecimal digits.
pub(crate) fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        // Writing to a string does not fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_uri_round_trips() {
        let cluster = ClusterId(7);
        let name: Name = "node-1".parse().unwrap();
        let uri = uri_of(cluster, "node", Some(NodeId(9)), &name);
        assert_eq!(uri, "dynamo://00000000000000000000000000000007/node/0000000000000009/node-1");
        assert_eq!(parse(&uri), Some((cluster, Role::Node, "node", Some(NodeId(9)), name.clone())));
        let uri = uri_of(cluster, "admin", None, &name);
        assert_eq!(parse(&uri), Some((cluster, Role::Admin, "admin", None, name)));
    }

    #[test]
    fn rejects_malformed_uris() {
        let cluster = "00000000000000000000000000000007";
        for uri in [
            String::new(),
            format!("https://{cluster}/admin/a"),
            format!("dynamo://{cluster}"),
            format!("dynamo://{cluster}/admin"),
            format!("dynamo://{cluster}/admin/"),
            format!("dynamo://{cluster}/admin/a/b"),
            format!("dynamo://{cluster}/Admin/a"),
            format!("dynamo://{cluster}/root/a"),
            format!("dynamo://{cluster}/node/a"),
            format!("dynamo://{cluster}/node/0000000000000009"),
            "dynamo://7/admin/a".to_owned(),
        ] {
            assert_eq!(parse(&uri), None, "{uri}");
        }
    }

    #[test]
    fn roles_permit_the_expected_planes() {
        let allowed = |role: Role| Plane::ALL.map(|plane| role.may_use(plane));
        assert_eq!(allowed(Role::Node), [true, false, true, false]);
        assert_eq!(allowed(Role::Admin), [false, true, true, true]);
        assert_eq!(allowed(Role::Operator), [false, false, true, false]);
        assert_eq!(allowed(Role::Client), [false, true, true, false]);
    }
}
