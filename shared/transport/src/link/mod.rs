//! QUIC connections: the endpoint, admission, framing, flow control and pooling.

mod admission;
pub(crate) mod batch;
mod closing;
pub mod connection;
pub mod counters;
pub mod endpoint;
pub mod incoming;
pub(crate) mod lane;
mod own_dials;
mod pending;
pub mod pool;
mod probe;
mod queue;
mod receipts;
mod socket;
mod state;
mod stream;
pub mod turned_away;
mod yielding;
