//! Counters, sets and maps that merge by themselves (CRDTs).

mod convergent;
mod counter;
mod error;
mod handle;
mod map;
mod set;

pub use convergent::ConvergentOptions;
pub use counter::Counter;
pub use error::TypedError;
pub use map::Map;
pub use set::Set;
