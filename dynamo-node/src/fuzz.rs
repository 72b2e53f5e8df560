//! The private parsers, for the targets in `shared/fuzz`.

use dynamo_core::interface::message::Envelope;
use dynamo_types::wire::Protocol;

pub use crate::cli::install::fuzz as install;
pub use crate::gateway::fuzz as redis;
pub use crate::store::fuzz as store;

/// The envelopes of a bundle of peer messages, up to the first error.
pub fn envelopes(protocol: Protocol, payload: &[u8]) -> Vec<Envelope> {
    crate::server::frame::read(protocol, payload).flatten().collect()
}
