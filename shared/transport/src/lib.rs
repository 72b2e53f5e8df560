//! Mutual-TLS QUIC transport between nodes, tools and clients.
//!
//! | Source | Public modules | Purpose |
//! |---|---|---|
//! | `pki/` | [`authority`], [`credentials`], [`identity`] | The CA, certificates and TLS configuration |
//! | `link/` | [`endpoint`], [`connection`], [`incoming`], [`pool`] | Connections, requests and messages |
//! | `link/` | [`counters`], [`turned_away`] | Metrics and rejected connections |
//! | top level | [`settings`], [`error`] | Limits, congestion control and errors |
//!
//! Payloads are opaque bytes; `dynamo_types::wire` and `dynamo-core` define the protocols. The transport never
//! retries a request, because only the caller knows whether that is safe.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]
#![warn(missing_docs)]

mod base_rtt;
mod congestion;
pub mod error;
mod link;
mod pki;
pub mod settings;

pub use link::{connection, counters, endpoint, incoming, pool, turned_away};
pub use pki::{authority, credentials, identity};

pub use authority::{Authority, AuthorityError, Issued, Subject, Window};
pub use connection::Connection;
pub use counters::Counters;
pub use credentials::{Credentials, CredentialsError};
pub use endpoint::{Accepted, Endpoint};
pub use error::{By, Distrust, LinkError};
pub use identity::{Identity, NotAnIdentity, Role};
pub use incoming::{Incoming, Responder};
pub use link::batch::MessageBatch;
pub use link::lane::{QueueDelay, Urgency};
pub use pki::pem::read_pem;
pub use pki::renewal::NewKey;
pub use pki::revocation::serial_in_certificate;
pub use pki::server_certificate::ServerCertificate;
pub use pool::Pool;
pub use settings::{Clock, QUICK_PAYLOAD_BYTES_MAX, Settings};
pub use turned_away::TurnedAway;
