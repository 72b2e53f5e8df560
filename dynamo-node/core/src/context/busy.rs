//! The reasons for which a node refuses a request as `busy`. Nothing was written.

use dynamo_types::error::Failure;

use crate::context::Context;
use crate::store::NO_MEMORY;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Busy {
    Requests,
    Bytes,
    Link,
    Store,
    Key,
    Late,
    Memory,
}

/// Whether a request was refused for [`Busy::Memory`]. That ends as soon as a few others have finished.
pub(crate) fn lacks_memory(failure: &Failure) -> bool {
    matches!(failure, Failure::Busy { node } if node.contains(NO_MEMORY))
}

impl Busy {
    pub(crate) fn failure(self, cx: &Context<'_>) -> Failure {
        let cause = match self {
            Self::Requests => "too many requests in flight",
            Self::Bytes => "the replicas cannot keep up with the data being written",
            Self::Link => "its link to a replica is full",
            Self::Store => "its disk cannot keep up with the writes",
            Self::Key => "too many updates are waiting for this key",
            Self::Memory => NO_MEMORY,
            Self::Late => "the request waited too long to start",
        };
        Failure::busy(cx.me.name.as_str(), cause)
    }
}
