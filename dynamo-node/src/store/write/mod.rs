//! The write path: shards apply operations, and one writer commits them in groups.

pub(super) mod deferred;
pub(super) mod key_build;
pub(super) mod queue;
pub(super) mod readers;
pub(super) mod shard;
pub(super) mod staged;
pub(super) mod task;
pub(super) mod writer;
