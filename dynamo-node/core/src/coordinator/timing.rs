//! Splits an operation's time into disk and network, for the slow log.
//!
//! An operation runs in rounds. A round ends with the response that makes it send again or answer, and only
//! that response's disk time counts: the other replicas worked in parallel.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::observed::slowlog::Timing;
use dynamo_types::wire::rpc::{Answer, Response};

use super::Event;
use crate::context::{Context, Mark};
use crate::interface::effect::Effect;
use crate::interface::message::Body;
use crate::time::Instant;
use crate::view::View;

/// The timing that a response reports.
pub(super) fn reported(from: NodeId, body: &Body) -> Timing {
    let mut timing = Timing::default();
    timing.replica = Some(from);
    match body {
        Body::Stored { disk_us, .. } | Body::ReadReply { disk_us, .. } => timing.disk_us = *disk_us,
        Body::Voted(reply) => timing.disk_us = reply.disk_us,
        Body::Forwarded { response, .. } => {
            timing = response.timing.unwrap_or_default();
            timing.forwarded_to = Some(from);
        }
        _ => {}
    }
    timing
}

/// A response that reports how many items its operation has merged, from which its work is estimated.
pub(super) fn with_merged_items(
    state_version: u64,
    result: Result<Answer, Failure>,
    items: usize,
) -> Response {
    let mut response = Response::new(state_version, result);
    if items > 0 {
        response.timing.get_or_insert_default().merged_items = u32::try_from(items).unwrap_or(u32::MAX);
    }
    response
}

/// Saturates after 71 minutes.
pub(crate) fn micros_between(from: Instant, to: Instant) -> u32 {
    u32::try_from(to.0.saturating_sub(from.0)).unwrap_or(u32::MAX)
}

/// The rounds of one operation.
#[derive(Debug)]
pub(super) struct Rounds {
    /// When the current round began.
    since: Instant,
    /// The sums of the earlier rounds.
    disk_us: u32,
    network_us: u32,
    has_sent: bool,
    /// The base round-trip times of the links that the earlier rounds waited for, and that of the current event.
    distance_ms: u64,
    link_ms: u64,
}

impl Rounds {
    /// Starts the first round of an operation that has produced the effects since `mark`.
    pub(super) fn begin(cx: &Context<'_>, mark: Mark) -> Self {
        let has_sent = cx.effects_since(mark).iter().any(is_message);
        Self { since: cx.now.monotonic, disk_us: 0, network_us: 0, has_sent, distance_ms: 0, link_ms: 0 }
    }

    /// The operation's timing up to `event`. `reported` is what the event's sender has measured.
    pub(super) fn until(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        event: &Event,
        reported: Timing,
    ) -> Timing {
        let round_us = micros_between(self.since, cx.now.monotonic);
        let mut timing = reported;
        if matches!(event, Event::Applied(_) | Event::Synced(_) | Event::StoreFailed(_)) {
            timing.replica = Some(cx.me.node);
        }
        self.link_ms = timing.replica.map_or(0, |replica| view.members.round_trip_ms(replica));
        let is_local = timing.replica == Some(cx.me.node) && timing.forwarded_to.is_none();
        let disk_us = if is_local || !self.has_sent { round_us } else { timing.disk_us.min(round_us) };
        timing.disk_us = self.disk_us.saturating_add(disk_us);
        timing.network_us = self.network_us.saturating_add(round_us - disk_us);
        timing
    }

    /// The operation's time on far links, up to the current event.
    pub(super) fn distance_ms(&self) -> u64 {
        self.distance_ms + self.link_ms
    }

    /// Call after the operation has handled the event with this timing. Adds it to the responses since `mark`, and ends
    /// the round if the operation has sent anything. A resend on a timer starts no round.
    pub(super) fn after(&mut self, cx: &mut Context<'_>, timing: Timing, mark: Mark) {
        let mut has_responded = false;
        for response in cx.responses_since(mark) {
            let merged_items = response.timing.map_or(timing.merged_items, |own| own.merged_items);
            response.timing.insert(timing).merged_items = merged_items;
            has_responded = true;
        }
        let has_sent = cx.effects_since(mark).iter().any(is_message);
        self.has_sent |= has_sent;
        if has_sent && timing.replica.is_some() {
            self.since = cx.now.monotonic;
            self.distance_ms += self.link_ms;
            self.disk_us = timing.disk_us;
            self.network_us = timing.network_us;
        }
        // A proposer goes on with its next batch, which has only queued so far.
        if has_responded {
            self.since = cx.now.monotonic;
            self.disk_us = 0;
            self.network_us = 0;
        }
    }
}

fn is_message(effect: &Effect) -> bool {
    matches!(effect, Effect::Send(_))
}
