//! Deterministic collections for the request path.

pub(crate) mod in_flight;
pub mod small;
