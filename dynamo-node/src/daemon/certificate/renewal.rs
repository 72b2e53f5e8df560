//! Stores a certificate that `dynamo-ctl cert renew --nodes` has issued for the node's new key.

use dynamo_transport::{Clock, Credentials, Identity, Issued, NewKey};

use crate::config::Tls;

/// Replaces the node's certificate and key on disk, if the node can start with the new ones. Blocks.
pub(crate) fn store(
    tls: &Tls,
    own: &Identity,
    certificate_pem: String,
    key: Option<NewKey>,
) -> Result<(), String> {
    let key_pem = key.ok_or("the node has no new key, probably because it restarted")?.key_pem;
    let authority = dynamo_transport::read_pem(&tls.ca)
        .map_err(|error| format!("cannot read {}: {error}", tls.ca.display()))?;
    let credentials = Credentials::from_pem(&authority, &certificate_pem, &key_pem, &Clock::system())
        .map_err(|error| error.to_string())?;
    let identity = credentials.identity().clone();
    if (identity.cluster, identity.node, &identity.name) != (own.cluster, own.node, &own.name) {
        return Err(format!("the certificate is not for {own} with its current id"));
    }
    Issued { certificate_pem, key_pem, identity }
        .write(&tls.cert, &tls.key)
        .map_err(|error| error.to_string())
}
