//! Operation: one machine of whatever kind, from the request that starts it to its end.

use shared::error::Failure;
use shared::wire::rpc::{Request, Verb};

use super::forward::Forward;
use super::get::Get;
use super::keys::Keys;
use super::listing::Listing;
use super::put::Put;
use super::trace::Log;
use super::twinless::Twinless;
use super::{Charge, Event, Step, intake};
use crate::context::{Caller, Context};
use crate::ids::OpId;
use crate::measure::Kind;
use crate::time::Instant;
use crate::view::View;

/// An operation under way.
#[derive(Debug)]
pub(super) enum Operation {
    Get(Box<Get>),
    Put(Box<Put>),
    Keys(Box<Keys>),
    Listing(Box<Listing>),
    Forward(Box<Forward>),
}

impl Operation {
    /// Of which kind it is and when it began, if it is a get or a put that is not answered yet.
    pub(super) fn unanswered(&self) -> Option<(Kind, Instant)> {
        match self {
            Self::Get(get) => Some((Kind::Get, get.unanswered_since()?)),
            Self::Put(put) => Some((Kind::Put, put.unanswered_since()?)),
            Self::Keys(_) | Self::Listing(_) | Self::Forward(_) => None,
        }
    }

    /// Tells it what happened. Says under which name it goes on, and how: a get that asks anew takes another.
    pub(super) fn on(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        event: Event,
    ) -> (OpId, Step) {
        if let (Self::Get(get), Event::Moved) = (&mut *self, &event)
            && let Some(again) = get.moved(cx, view)
        {
            return again;
        }
        let step = match self {
            Self::Get(get) => match get.on(cx, view, op, event) {
                Step::Again => return get.again(cx, view),
                step => step,
            },
            Self::Put(put) => put.on(cx, view, op, event),
            Self::Keys(keys) => keys.on(cx, view, op, event),
            Self::Listing(listing) => listing.on(cx, view, op, event),
            Self::Forward(forward) => forward.on(cx, view, op, event),
        };
        (op, step)
    }

    /// It is given up. Who waits for it is told this, or that the outcome is unknown where something may have been written.
    pub(super) fn end(self, cx: &mut Context<'_>, state_version: u64, failure: &Failure) {
        let (caller, failure) = match self {
            Self::Get(get) => (get.into_caller(), failure.clone()),
            Self::Keys(keys) => (keys.into_caller(), failure.clone()),
            Self::Listing(listing) => (listing.into_caller(), failure.clone()),
            Self::Put(put) => put.into_caller(),
            Self::Forward(forward) => forward.into_caller(),
        };
        if let Some(caller) = caller {
            cx.answer(caller, state_version, Err(failure));
        }
    }
}

/// When a request is given up.
pub(super) fn deadline_of(cx: &Context<'_>, request: &Request) -> Instant {
    cx.now.monotonic.plus_ms(u64::from(request.timeout_ms).min(cx.config.request_timeout_max_ms))
}

/// Starts the machine for a request; a failure means that nothing was begun.
pub(super) fn start(
    cx: &mut Context<'_>,
    view: View<'_>,
    op: OpId,
    caller: Caller,
    request: Request,
    twinless: &Twinless,
) -> Result<(Operation, Step), Failure> {
    let deadline = deadline_of(cx, &request);
    if let Some(forward) = Forward::instead(cx, view, caller, &request, deadline)? {
        let mut forward = Box::new(forward);
        let step = forward.start(cx, view, op);
        return Ok((Operation::Forward(forward), step));
    }
    let Request { id, sent_ms, verb, .. } = request;
    let (verb, log) = Log::of(cx, verb);
    let reads_at = intake::reads_at(cx.now.wall, sent_ms);
    let charge = Charge { caller, deadline, reads_at, log };
    match verb {
        Verb::Get(asked) => {
            let (get, step) = Get::start(cx, view, op, charge, asked)?;
            Ok((Operation::Get(get), step))
        }
        Verb::Put(asked) => {
            let named = intake::Named { id, sent_ms };
            let (put, step) = Put::start(cx, view, op, charge, named, &asked, twinless)?;
            Ok((Operation::Put(put), step))
        }
        Verb::Keys(asked) => {
            let (keys, step) = Keys::start(cx, view, op, &charge, asked)?;
            Ok((Operation::Keys(Box::new(keys)), step))
        }
        Verb::Listing(asked) => {
            let (listing, step) = Listing::start(cx, view, op, &charge, asked)?;
            Ok((Operation::Listing(Box::new(listing)), step))
        }
        _ => Err(Failure::Malformed { reason: "it is dealt with elsewhere".to_owned() }),
    }
}
