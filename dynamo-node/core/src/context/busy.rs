//! The reasons for which a node refuses a request as `busy`. Nothing was written.

use dynamo_types::error::{BusyCause, Failure};

use crate::context::Context;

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

impl Busy {
    pub(crate) fn failure(self, cx: &Context<'_>) -> Failure {
        let cause = match self {
            Self::Requests => BusyCause::Requests,
            Self::Bytes => BusyCause::Bytes,
            Self::Link => BusyCause::Link,
            Self::Store => BusyCause::Store,
            Self::Key => BusyCause::Key,
            Self::Late => BusyCause::Late,
            Self::Memory => BusyCause::Memory,
        };
        Failure::busy(cx.me.name.as_str(), cause)
    }
}
