//! Incoming requests, each with its [`Responder`], and one-way messages.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::frame::Kind;
use tokio::sync::OwnedSemaphorePermit;

use crate::link::queue::ByteSize;
use crate::link::state::Link;

/// A message received from the peer.
#[derive(Debug)]
pub enum Incoming {
    /// A request that expects a response.
    Ask {
        /// The request body.
        payload: Bytes,
        /// Sends the response.
        responder: Responder,
    },
    /// A one-way message.
    Tell(Bytes),
}

impl ByteSize for Incoming {
    fn bytes(&self) -> usize {
        match self {
            Self::Ask { payload, .. } | Self::Tell(payload) => payload.len(),
        }
    }
}

/// Sends the response to one request. Dropping it unused sends a rejection.
pub struct Responder {
    link: Arc<Link>,
    correlation: u64,
    // Moves into the queued response, which holds it until written. `None` after responding.
    permit: Option<OwnedSemaphorePermit>,
}

impl fmt::Debug for Responder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Responder").field("correlation", &self.correlation).finish_non_exhaustive()
    }
}

impl Responder {
    pub(crate) fn new(link: Arc<Link>, correlation: u64, permit: OwnedSemaphorePermit) -> Self {
        Self { link, correlation, permit: Some(permit) }
    }

    /// The protocol version in which to encode the response.
    pub fn protocol(&self) -> Protocol {
        self.link.peer.protocol
    }

    /// Sends the response without blocking. Does nothing if the connection is closed.
    pub fn answer(mut self, payload: Bytes) {
        self.respond(Kind::Answer, payload);
    }

    /// Rejects the request with a reason. The peer gets [`crate::LinkError::Declined`].
    pub fn refuse(mut self, reason: &str) {
        self.respond(Kind::Refusal, Bytes::copy_from_slice(reason.as_bytes()));
    }

    fn respond(&mut self, kind: Kind, payload: Bytes) {
        if let Some(permit) = self.permit.take() {
            self.link.respond(kind, self.correlation, payload, permit);
        }
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        self.respond(Kind::Refusal, Bytes::from_static(b"the request was dropped without a response"));
    }
}
