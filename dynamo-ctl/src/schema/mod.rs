//! Output schemas shared by several commands. A `*Form` type is the serialized form of a cluster object, and
//! usually also a table row. Fields may be added, but never change their meaning.
//!
//! Ids are strings, timestamps are RFC 3339 strings, sizes and durations are integers, and nodes appear by
//! name.

pub mod bucket;
pub mod change;
pub mod clock;
pub mod cluster;
pub mod conflict;
pub mod node;
pub mod operation;
pub mod plan;
pub mod quarantine;
pub mod repair;
pub mod replication;
pub(crate) mod revoked;
#[cfg(test)]
pub(crate) mod sample;
pub mod sibling;
pub mod trace;
pub(crate) mod transfer;
pub mod verdict;
