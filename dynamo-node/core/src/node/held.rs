//! Holds client requests while this node checks that it is still a member (rule P12).
//!
//! The check usually takes one round trip. If all running nodes have just started, a refusal would use up a client's retries.

use dynamo_types::wire::rpc::{Request, Verb};

use crate::config::Config;
use crate::ids::CallId;
use crate::interface::input::Intake;
use crate::time::Instant;

/// Further requests to one shard are refused.
const HELD_MAX: usize = 256;

#[derive(Debug)]
pub(super) struct HeldRequest {
    pub(super) call: CallId,
    pub(super) request: Request,
    pub(super) intake: Intake,
    pub(super) arrived: Instant,
}

/// One shard's requests, in the order of their arrival.
#[derive(Debug, Default)]
pub(super) struct HeldRequests(Vec<HeldRequest>);

impl HeldRequests {
    /// Whether a request can wait. They are only looked at once per ping interval.
    pub(super) fn accepts(&self, config: &Config, request: &Request) -> bool {
        self.0.len() < HELD_MAX
            && u64::from(request.timeout_ms) >= 4 * config.ping_interval_ms
            && !matches!(request.verb, Verb::Map { .. })
    }

    pub(super) fn push(&mut self, held: HeldRequest) {
        self.0.push(held);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes all requests once the check is over. Until then, each waits for half its timeout, so that its client can try another node.
    pub(super) fn take_due(&mut self, now: Instant, is_checking: bool) -> Vec<HeldRequest> {
        let is_due = |held: &mut HeldRequest| {
            !is_checking || now.since_ms(held.arrived) >= u64::from(held.request.timeout_ms / 2)
        };
        self.0.extract_if(.., is_due).collect()
    }
}
