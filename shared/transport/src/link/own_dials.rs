//! Lets an endpoint recognise a connection attempt of its own.
//!
//! A node may dial an address that leads back to it: one that a peer had before, or its own behind NAT. The certificate
//! cannot tell that from a clone, and NAT may rewrite the source address. So the first connection id carries a mark.

use std::sync::Arc;

use quinn::{ClientConfig, ConnectionId, ConnectionIdGenerator, Incoming};
use quinn_proto::RandomConnectionIdGenerator;

const MARK_BYTES: usize = 8;

/// RFC 9000 requires at least eight unpredictable bytes, and allows twenty in all.
const RANDOM_BYTES: usize = 12;

/// A random prefix that one endpoint gives to all its connection attempts.
#[derive(Debug, Clone, Copy)]
pub(super) struct DialMark(ConnectionId);

impl DialMark {
    pub(super) fn new() -> Self {
        Self(random(MARK_BYTES))
    }

    pub(super) fn apply(self, config: &mut ClientConfig) {
        let marked = move || ConnectionId::new(&[&*self.0, &*random(RANDOM_BYTES)].concat());
        config.initial_dst_cid_provider(Arc::new(marked));
    }

    pub(super) fn is_on(self, incoming: &Incoming) -> bool {
        incoming.orig_dst_cid().starts_with(&self.0)
    }
}

fn random(bytes: usize) -> ConnectionId {
    RandomConnectionIdGenerator::new(bytes).generate_cid()
}
