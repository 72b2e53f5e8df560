//! Several gets and puts in one request. Each is coordinated on its own, so a batch is not atomic.

use serde::{Deserialize, Serialize};

use super::{Rank, Stamping};
use crate::error::Failure;
use crate::id::RequestId;
use crate::wire::client::{Get, Got, Put, Written};

/// Maximum number of items in a batch.
pub const BATCH_ITEMS_MAX: usize = 256;

/// One operation of a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum BatchItem {
    /// A read.
    Get(Get),
    /// A write. It keeps its id at every retry, in a batch or alone (rule P3).
    Put(RequestId, Stamping, Put),
}

/// The result of a [`BatchItem`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum BatchOutcome {
    /// The read succeeded.
    Got(Got),
    /// The write succeeded.
    Written(Written),
    /// See [`Answer::Outranked`](super::Answer::Outranked).
    Outranked(Rank),
    /// The operation failed.
    Failed(Failure),
    /// The result did not fit into the response, or the node stopped. A write may have taken effect.
    Unknown,
}
