//! Collects the state of a cluster, for `dynamo-ctl` and `dynamo-top`.
//!
//! A [`Collector`] holds the latest reports and builds the snapshot that the rules examine. It does no I/O, so
//! a recording can fill it. From a live cluster, [`Collector::survey`] fills it once, and a [`Poller`] fetches
//! reports continuously.

mod clock;
mod collector;
mod poller;
mod reconcile;
mod schedule;
mod snapshot;
mod source;
mod survey;

pub use collector::Collector;
pub use poller::{Answer, Poller};
pub use reconcile::NOTICED_MS;
pub use schedule::Focus;
pub use source::Source;
pub use survey::WAITING_NODE_TIMEOUT;
