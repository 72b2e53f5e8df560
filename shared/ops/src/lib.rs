//! Status, administration and diagnosis of a cluster, for `dynamo-ctl` and `dynamo-top`. It is not for applications, and any
//! release may change it.
//!
//! | Task | Modules |
//! |---|---|
//! | Query nodes | [`Observer`], [`poll`], [`peer_cache`] |
//! | Merge their reports | [`observe`], [`clients`], [`conflicts`], [`largest`] |
//! | Diagnose | [`findings`], [`explain`], [`health`], [`verdict`], [`zones`], [`trace`] |
//! | Change the cluster | [`Administrator`] |

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

mod admin;
pub mod clients;
pub mod conflicts;
pub mod explain;
pub mod findings;
#[cfg(test)]
mod fixture;
mod format;
pub mod health;
pub mod largest;
pub mod observe;
pub mod peer_cache;
pub mod poll;
mod status;
pub mod trace;
pub mod verdict;
pub mod zones;

pub use admin::Administrator;
pub use conflicts::{ConflictStream, KnownConflict, NodeConflicts};
pub use format::time as format_duration;
pub use status::{Answers, Observer};
