//! Status, administration and diagnosis of a cluster, for `dynamo-ctl` and `dynamo-top`.

pub use dynamo_client::{
    Administrator, Answers, ConflictStream, KnownConflict, NodeConflicts, Observer, admin, clients,
    conflicts, findings, health, largest, observe, peer_cache, poll, status, trace, verdict, zones,
};
