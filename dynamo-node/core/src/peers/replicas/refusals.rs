//! Tracks whether this node lacks writes that it has refused for lack of space (rule P7).

use dynamo_types::id::NodeId;

use super::PeerReports;
use crate::context::Context;
use crate::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Refusals {
    #[default]
    None,
    /// The hints for the write that it refused at this time may not be stored yet.
    Recent(Instant),
    /// The members are being asked for their hint counts.
    AwaitingHints,
}

impl Refusals {
    pub(super) fn tick(
        &mut self,
        cx: &Context<'_>,
        peers: &mut PeerReports,
        mut reachable: impl Iterator<Item = NodeId>,
    ) {
        match *self {
            Self::Recent(at) if cx.now.monotonic >= at.plus_ms(cx.config.hint_after_ms) => {
                peers.forget_hint_counts();
                *self = Self::AwaitingHints;
            }
            Self::AwaitingHints if reachable.all(|member| peers.has_no_hints(member)) => *self = Self::None,
            _ => {}
        }
    }
}
