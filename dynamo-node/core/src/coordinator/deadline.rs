//! A request has one deadline, which counts from its arrival at the first node. No write starts after it.
//!
//! Every queue and hop deducts its wait from the request's timeout, so zero means that it is too late.

use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::{Request, Verb};
use dynamo_types::wire::update::Precondition;

use super::forward::put_of;
use super::overtaking::Arrival;
use super::update::is_update;
use crate::context::Context;
use crate::record::STAMP_AGE_MAX_MS;
use crate::time::Instant;
use crate::view::View;

pub(super) fn deadline_of(cx: &Context<'_>, request: &Request) -> Instant {
    cx.now.monotonic.plus_ms(u64::from(request.timeout_ms).min(cx.config.request_timeout_max_ms))
}

/// Prepares a client's request for the deductions, each of which adds to its age (rule P22).
pub(super) fn start_clock(cx: &Context<'_>, view: View<'_>, request: &mut Request) {
    let timeout_max_ms = u32::try_from(cx.config.request_timeout_max_ms).unwrap_or(u32::MAX);
    request.timeout_ms = request.timeout_ms.min(timeout_max_ms);
    // A script or transaction that loses to others reads again. Unless it has met a fault, that is only queueing.
    if let Verb::Update(update) = &request.verb
        && (update.reservation.is_some()
            || matches!(update.preconditions.as_slice(), [Precondition::OneOf(_)]))
        && !request.options.has_failed_over
        && !view.members.schedule.was_impaired_since(cx, Arrival::of(cx, request).instant())
    {
        request.options.queued_ms = std::mem::take(&mut request.options.age_ms);
    }
}

/// The timeout of a request that has waited since then. After a long pause of this node, its client has moved on.
pub(crate) fn left_ms(cx: &Context<'_>, view: View<'_>, since: Instant, deadline: Instant) -> u32 {
    if view.members.schedule.has_paused_since(since, cx.now.monotonic) {
        return 0;
    }
    u32::try_from(deadline.since_ms(cx.now.monotonic)).unwrap_or(u32::MAX)
}

/// Deducts the time for which a forwarded write was on its way.
pub(crate) fn deduct_transit(
    cx: &Context<'_>,
    view: View<'_>,
    from: NodeId,
    sent_us: Option<u64>,
    request: &mut Request,
) {
    let sent = sent_us.and_then(|sent_us| view.members.send_times.earliest(from, sent_us));
    if let Some(sent) = sent
        && is_write(&request.verb)
        && !flaw!(cx.config, restarts_timeouts)
    {
        let sent = sent.min(cx.now.monotonic);
        request.shorten_to(left_ms(cx, view, sent, sent.plus_ms(request.timeout_ms.into())));
    }
}

pub(super) fn is_late(request: &Request) -> bool {
    request.timeout_ms == 0 && is_write(&request.verb)
}

/// Whether wall clocks show that a DEL or the like is older than its gateway's timeout. Monotonic clocks miss a
/// suspend.
pub(super) fn is_abandoned(cx: &Context<'_>, request: &Request) -> bool {
    matches!(&request.verb, Verb::Update(update) if update.allows_resets)
        && cx.cluster_time.0.saturating_sub(request.sent_ms) >= STAMP_AGE_MAX_MS
}

fn is_write(verb: &Verb) -> bool {
    put_of(verb).is_some() || is_update(verb)
}
