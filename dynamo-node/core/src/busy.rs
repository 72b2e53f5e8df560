//! The reasons for which a node refuses a request as `busy`. Nothing was written.

use shared::error::Failure;

use crate::context::Context;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Busy {
    Requests,
    Bytes,
    Link,
    Store,
    Key,
    Late,
}

impl Busy {
    pub(crate) fn failure(self, cx: &Context<'_>) -> Failure {
        let cause = match self {
            Self::Requests => "too many requests in flight",
            Self::Bytes => "the replicas cannot keep up with the data being written",
            Self::Link => "its link to a replica is full",
            Self::Store => "its disk cannot keep up with the writes",
            Self::Key => "too many updates are waiting for this key",
            Self::Late => "the request waited too long to start",
        };
        Failure::busy(cx.me.name.as_str(), cause)
    }
}
