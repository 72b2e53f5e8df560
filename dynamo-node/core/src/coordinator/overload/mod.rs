//! Admission control for clients' requests, on the node where they arrive. A request is admitted only if it can
//! finish. Otherwise it waits for a bounded time, or is refused before anything is written.
//!
//! | module | purpose |
//! |---|---|
//! | `limiter` | limits the number of requests in flight |
//! | `window` | limits the bytes of writes in flight |
//! | `queue` | holds the requests that wait for either |

mod limiter;
mod peak;
mod queue;
mod window;

use std::collections::BTreeMap;

use dynamo_types::error::{BusyCause, Failure};
use dynamo_types::wire::frame::Traffic;
use dynamo_types::wire::rpc::{Request, Stamping, Verb};

use self::limiter::Limiter;
use self::queue::{Applicant, Class, Queue};
use self::window::Window;
use super::deadline::left_ms;
use super::refuse;
use super::update::value_bytes;
use crate::context::{Caller, Context, Mark};
use crate::ids::CallId;
use crate::interface::effect::{Effect, Reply};
use crate::interface::input::Intake;
use crate::interface::measure::Kind;
use crate::interface::message::traffic_by_size;
use crate::time::Instant;
use crate::view::View;

/// The admission controller of one shard.
#[derive(Debug, Default)]
pub(super) struct Overload {
    limits: Limits,
    queue: Queue,
    /// The size of each unanswered write.
    writes: BTreeMap<CallId, (Class, u64)>,
}

#[derive(Debug, Default)]
struct Limits {
    gets: Limiter,
    puts: Limiter,
    small: Window,
    large: Window,
}

impl Limits {
    fn limiter(&mut self, kind: Kind) -> &mut Limiter {
        match kind {
            Kind::Get => &mut self.gets,
            Kind::Put => &mut self.puts,
        }
    }

    fn window(&mut self, class: Class) -> Option<&mut Window> {
        match class {
            Class::Get => None,
            Class::SmallWrite => Some(&mut self.small),
            Class::LargeWrite => Some(&mut self.large),
        }
    }

    fn is_saturated(&self, cx: &Context<'_>, verb: &Verb) -> bool {
        match verb {
            Verb::Get(_) => !self.gets.admits(cx.quorum_rtt_ms, cx.config),
            Verb::Put(_) => !self.puts.admits(cx.quorum_rtt_ms, cx.config),
            _ => false,
        }
    }

    /// The limit that keeps a request from starting now.
    fn obstacle(&mut self, cx: &Context<'_>, view: View<'_>, applicant: &Applicant) -> Option<BusyCause> {
        let verb = &applicant.request.verb;
        if applicant.intake != Intake::Bulk && self.is_saturated(cx, verb) {
            return Some(BusyCause::Requests);
        }
        (!self.window(applicant.class)?.admits(cx, view, value_bytes(verb) as u64))
            .then_some(BusyCause::Bytes)
    }
}

/// `None` for a second round, whose write has begun, and for small updates, which queue by key.
fn class_of(request: &Request) -> Option<Class> {
    match &request.verb {
        Verb::Get(_) => Some(Class::Get),
        _ if matches!(request.options.stamping, Stamping::Above(_)) => None,
        verb if traffic_by_size(value_bytes(verb)) == Traffic::Values => Some(Class::LargeWrite),
        Verb::Put(_) => Some(Class::SmallWrite),
        _ => None,
    }
}

impl Overload {
    /// Returns a new request if it may start. Otherwise queues or refuses it.
    pub(super) fn admit(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        call: CallId,
        request: Request,
        intake: Intake,
    ) -> Option<Request> {
        let Some(class) = class_of(&request) else { return Some(request) };
        let now = cx.now.monotonic;
        let new = Applicant::new(cx, call, request, intake, class);
        let first = self.queue.head(class, intake).unwrap_or(&new);
        let Some(cause) = self.limits.obstacle(cx, view, first) else { return Some(self.count(new).request) };
        // A client that backs off waits for a slot only while the other lanes would take them all.
        let backs_off = (intake, cause) == (Intake::Limited, BusyCause::Requests)
            && self.queue.heads().all(|head| head.intake == intake);
        if backs_off
            || self.queue.is_full(now, class, intake)
            || self.waiting() >= cx.config.shard_operations_max()
        {
            refuse(cx, view, Caller::Client(call), cause);
        } else {
            self.queue.push(new);
        }
        None
    }

    /// Releases the bytes of the writes that were answered since `mark`.
    pub(super) fn release_answered(&mut self, cx: &Context<'_>, mark: Mark) {
        for effect in cx.effects_since(mark).iter().rev() {
            if let Effect::Reply(call, Reply::Client(response)) = effect
                && let Some((class, bytes)) = self.writes.remove(call)
                && let Some(window) = self.limits.window(class)
            {
                window.ended(cx, bytes, response.result.is_ok());
            }
        }
    }

    /// Refuses what has waited too long, and returns a request that may start.
    pub(super) fn next(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Option<Applicant> {
        while let Some(expired) = self.queue.pop(|head| head.expires() <= cx.now.monotonic) {
            let cause = self.limits.obstacle(cx, view, &expired).unwrap_or(BusyCause::Late);
            refuse(cx, view, Caller::Client(expired.call), cause);
        }
        let mut next = self.queue.pop(|head| self.limits.obstacle(cx, view, head).is_none())?;
        next.request.shorten_to(left_ms(cx, view, next.since, next.deadline));
        Some(self.count(next))
    }

    fn count(&mut self, admitted: Applicant) -> Applicant {
        if let Some(window) = self.limits.window(admitted.class) {
            let bytes = value_bytes(&admitted.request.verb) as u64;
            window.began(bytes);
            self.writes.insert(admitted.call, (admitted.class, bytes));
        }
        admitted
    }

    /// Whether too many such requests are in flight.
    pub(super) fn is_saturated(&self, cx: &Context<'_>, verb: &Verb) -> bool {
        self.limits.is_saturated(cx, verb)
    }

    pub(super) fn began(&mut self, kind: Kind) {
        self.limits.limiter(kind).began();
    }

    pub(super) fn ended(&mut self, cx: &Context<'_>, kind: Kind, began: Instant, distance_ms: u64) {
        self.limits.limiter(kind).ended(began, cx.now.monotonic, distance_ms, cx.config);
    }

    pub(super) fn waiting(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.queue.heads().map(Applicant::expires).min()
    }

    /// Fails all waiting requests.
    pub(super) fn abandon(&mut self, cx: &mut Context<'_>, failure: &Failure) {
        while let Some(waiting) = self.queue.pop(|_| true) {
            cx.answer(Caller::Client(waiting.call), 0, Err(failure.clone()));
        }
    }
}
