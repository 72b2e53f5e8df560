//! The causes of an overload.

use serde::{Deserialize, Serialize};

/// The limit that made a node refuse a request as [`Failure::Busy`](super::Failure::Busy).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum BusyCause {
    /// The number of requests in flight.
    #[error("too many requests in flight")]
    Requests,
    /// The bytes of unanswered writes.
    #[error("the replicas cannot keep up with the data being written")]
    Bytes,
    /// The send queue to a replica.
    #[error("its link to a replica is full")]
    Link,
    /// The store's backlog of writes.
    #[error("its disk cannot keep up with the writes")]
    Store,
    /// The queue of one key.
    #[error("too many updates are waiting for this key")]
    Key,
    /// The request's timeout, which passed in a queue.
    #[error("the request waited too long to start")]
    Late,
    /// The memory for large records. Some is free as soon as a few other requests have finished.
    #[error("too many large records are in memory")]
    Memory,
    /// The memory of a gateway.
    #[error("the gateway has reached its memory limit")]
    GatewayMemory,
    /// The wait for the current cluster metadata.
    #[error("it has not received the latest cluster metadata")]
    Metadata,
    /// The time for all the requests of one Redis command.
    #[error("the command took too long")]
    Command,
}
