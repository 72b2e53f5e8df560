//! Data versioning with dotted version vectors (Dynamo §4.4).
//!
//! A plain vector clock cannot distinguish two clients that write through one coordinator: the second write
//! appears to follow the first. So each sibling carries the dot of its own write, and the clock records only
//! what has been seen.

pub mod actor;
pub mod clock;
pub mod context;
pub mod directory;
pub mod dot;
pub(crate) mod pins;
pub mod stamp;
pub(crate) mod superseded;

pub use actor::Actor;
pub(crate) use clock::WAIT_MAX_MS;
pub use clock::{Order, VectorClock};
pub use dot::Dot;
pub use stamp::Stamp;
