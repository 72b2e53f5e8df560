//! Delays the messages of some protocols while the others, and the probes, flow. One part of a node then knows what
//! another does not yet, which is how most races arise.

use dynamo_core::interface::message::Body;

use crate::rng::Rng;

const PROTOCOLS: u64 = 11;

/// A set of protocols.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Protocols(u16);

impl Protocols {
    pub(crate) fn draw(rng: &mut Rng) -> Self {
        Self((0..rng.pick(&[1, 2, 4, 8])).fold(0, |set, _| set | 1 << rng.below(PROTOCOLS)))
    }

    pub(crate) fn contains(self, body: &Body) -> bool {
        let protocol = match body {
            Body::Digest(_) => 0,
            Body::Delta(_) | Body::EvictionNotice { .. } => 1,
            Body::Consensus(_) => 2,
            Body::Transfer(_) => 3,
            Body::AntiEntropy(_) => 4,
            Body::Replicate(_) | Body::ReplicateEncoded(_) => 5,
            Body::Stored { .. } | Body::ReadReply { .. } => 6,
            Body::AskHints { .. } | Body::HintsHeld { .. } => 7,
            Body::Purge(_) => 8,
            Body::AskVote(_) | Body::Voted(_) => 9,
            Body::Turn(_) => 10,
            _ => return false,
        };
        self.0 >> protocol & 1 == 1
    }
}
