//! QUIC connections: the endpoint, admission, framing, flow control and pooling.

mod admission;
pub(crate) mod batch;
mod closing;
pub mod connection;
pub mod counters;
pub mod endpoint;
pub mod incoming;
mod pending;
pub mod pool;
mod probe;
mod queue;
mod socket;
mod state;
mod stream;
pub mod turned_away;
