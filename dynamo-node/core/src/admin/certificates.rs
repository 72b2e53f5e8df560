//! Records certificate revocations in the cluster metadata.
//!
//! The transport enforces them. A revocation is permanent: the holder needs a new certificate.

use dynamo_types::error::Failure;
use dynamo_types::wire::admin::{Done, RevokedCertificate};
use dynamo_types::wire::cluster::Revoked;
use dynamo_types::wire::plan::Author;

use super::refuse;
use crate::metadata::ClusterState;
use crate::time::Timestamp;

/// Bounded because the metadata is sent whole. A CA that needs more revocations should be replaced.
const REVOKED_MAX: usize = 10_000;

/// The maximum length of a serial number or holder name.
const TEXT_BYTES_MAX: usize = 256;

/// Revokes certificates in the next version.
pub(super) fn revoke(
    next: &mut ClusterState,
    author: &Author,
    at: Timestamp,
    certificates: &[RevokedCertificate],
) -> Result<Done, Failure> {
    if certificates.is_empty() || next.revoked.len() + certificates.len() > REVOKED_MAX {
        return refuse(format!("between 1 and {REVOKED_MAX} certificates can be revoked"));
    }
    for RevokedCertificate { serial, holder } in certificates {
        if !is_serial(serial) {
            return refuse(format!(
                "invalid serial number `{serial}`: expected lower-case hexadecimal digits"
            ));
        }
        if holder.as_ref().is_some_and(|holder| holder.len() > TEXT_BYTES_MAX) {
            return refuse("the certificate holder's name is too long");
        }
        if *serial == author.serial {
            return refuse(
                "cannot revoke the certificate you are using: ask another administrator to revoke it",
            );
        }
        let revoked =
            Revoked { serial: serial.clone(), holder: holder.clone(), at_ms: at.0, by: author.name.clone() };
        next.revoked.entry(serial.clone()).or_insert(revoked);
    }
    Ok(Done::Set { version: next.version })
}

pub(super) fn are_revoked(state: &ClusterState, certificates: &[RevokedCertificate]) -> bool {
    certificates.iter().all(|certificate| state.revoked.contains_key(&certificate.serial))
}

fn is_serial(text: &str) -> bool {
    let is_digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    !text.is_empty() && text.len() <= TEXT_BYTES_MAX && text.bytes().all(is_digit)
}
