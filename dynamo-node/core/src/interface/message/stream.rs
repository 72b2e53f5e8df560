//! The messages by which a node streams records from a peer (rule P15).

use dynamo_types::token::PartitionId;
use serde::{Deserialize, Serialize};

use crate::ids::OpId;
use crate::store::{PageRead, RecordPage};

/// Asks for the next page of records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamRequest {
    /// The receiver's operation.
    pub op: OpId,
    pub partition: PartitionId,
    pub read: PageRead,
}

/// The answer to a [`StreamRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamReply {
    /// The receiver's operation.
    pub op: OpId,
    pub page: RecordPage,
    /// Whether the source lacks data itself. It may have lost some since the exchange began.
    pub lacks_data: bool,
}
