//! Certificates: the cluster CA, identities, credentials, revocation and TLS configuration.

pub mod authority;
pub mod credentials;
pub mod identity;
pub(crate) mod pem;
pub(crate) mod renewal;
pub(crate) mod reset_keys;
pub(crate) mod revocation;
pub(crate) mod server_certificate;
pub(crate) mod tls;
mod trust;
