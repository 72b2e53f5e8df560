//! Splits an operation's time into disk and network, for the slow log.
//!
//! An operation runs in rounds. A round ends with the response that makes it send again or answer, and only
//! that response's disk time counts: the other replicas worked in parallel.

use dynamo_types::id::NodeId;
use dynamo_types::wire::slowlog::Timing;

use super::Event;
use crate::context::Context;
use crate::interface::measure::Observed;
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

/// Saturates after 71 minutes.
pub(crate) fn micros_between(from: Instant, to: Instant) -> u32 {
    u32::try_from(to.0.saturating_sub(from.0)).unwrap_or(u32::MAX)
}

/// The rounds of one operation.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// When the current round began.
    since: Option<Instant>,
    /// The sums of the earlier rounds.
    disk_us: u32,
    network_us: u32,
    has_sent: bool,
    /// The base round-trip times of the links that the earlier rounds waited for, and that of the current event.
    distance_ms: u64,
    link_ms: u64,
}

impl Rounds {
    /// Starts the first round, unless it has begun.
    pub(super) fn begin(&mut self, cx: &Context<'_>) {
        self.since.get_or_insert(cx.now.monotonic);
        self.has_sent |= cx.timing.has_sent;
    }

    /// Call before the operation handles `event`, so that the timing is ready if it responds.
    pub(super) fn before(&mut self, cx: &mut Context<'_>, view: View<'_>, event: &Event) {
        let round_us = self.since.map_or(0, |since| micros_between(since, cx.now.monotonic));
        let mut timing = cx.timing.reported.take().unwrap_or_default();
        if matches!(event, Event::Applied(_) | Event::Synced(_) | Event::StoreFailed(_)) {
            timing.replica = Some(cx.me.node);
        }
        self.link_ms = timing.replica.map_or(0, |replica| view.members.round_trip_ms(replica));
        let is_local = timing.replica == Some(cx.me.node) && timing.forwarded_to.is_none();
        let disk_us = if is_local || !self.has_sent { round_us } else { timing.disk_us.min(round_us) };
        timing.disk_us = self.disk_us.saturating_add(disk_us);
        timing.network_us = self.network_us.saturating_add(round_us - disk_us);
        cx.timing = Observed { so_far: Some(timing), ..Observed::default() };
    }

    /// The operation's time on far links, up to the current event.
    pub(super) fn distance_ms(&self) -> u64 {
        self.distance_ms + self.link_ms
    }

    /// Call after the operation has handled the event. A resend on a timer starts no round.
    pub(super) fn after(&mut self, cx: &mut Context<'_>) {
        self.has_sent |= cx.timing.has_sent;
        if let Some(timing) = cx.timing.so_far.take().filter(|timing| timing.replica.is_some())
            && cx.timing.has_sent
        {
            self.since = Some(cx.now.monotonic);
            self.distance_ms += self.link_ms;
            self.disk_us = timing.disk_us;
            self.network_us = timing.network_us;
        }
        // A proposer goes on with its next batch, which has only queued so far.
        if cx.timing.has_answered {
            self.since = Some(cx.now.monotonic);
            self.disk_us = 0;
            self.network_us = 0;
        }
    }
}
