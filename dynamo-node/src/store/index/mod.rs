//! Data derived from objects: Merkle leaves, counters, and the conflict and garbage indexes.

pub(super) mod collections;
pub(super) mod counters;
pub(super) mod epochs;
pub(super) mod expired;
pub(super) mod keys;
pub(super) mod leaf_log;
pub(super) mod load;
pub(super) mod merkle;
pub(super) mod rebuild;
pub(super) mod recount;
pub(super) mod usage;
pub(super) mod usage_log;
