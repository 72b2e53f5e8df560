//! The requests that wait for admission. Each kind of request and of client has a lane, and lanes take turns, so that
//! a pipeline or large values do not hold up the rest.

use std::collections::VecDeque;

use dynamo_types::wire::rpc::Request;

use crate::context::Context;
use crate::coordinator::deadline::deadline_of;
use crate::gateway::FINISH_MS;
use crate::ids::CallId;
use crate::interface::input::Intake;
use crate::time::Instant;

/// The longest wait of a client that retries, and of one that does not.
const LIMITED_WAIT_MS: u64 = 500;
const SINGLE_WAIT_MS: u64 = 2_000;

/// The limits that apply to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    Get,
    SmallWrite,
    LargeWrite,
}

/// A client's request that has not been admitted.
#[derive(Debug)]
pub(in crate::coordinator) struct Applicant {
    pub(in crate::coordinator) call: CallId,
    pub(in crate::coordinator) request: Request,
    pub(in crate::coordinator) intake: Intake,
    pub(super) class: Class,
    pub(super) since: Instant,
    pub(super) deadline: Instant,
}

impl Applicant {
    pub(super) fn new(
        cx: &Context<'_>,
        call: CallId,
        request: Request,
        intake: Intake,
        class: Class,
    ) -> Self {
        Self { call, intake, class, since: cx.now.monotonic, deadline: deadline_of(cx, &request), request }
    }

    /// When it is refused. Until then, it has enough time left to finish.
    pub(super) fn expires(&self) -> Instant {
        let timeout_ms = self.deadline.since_ms(self.since);
        let wait_ms = timeout_ms - FINISH_MS.min(timeout_ms / 2);
        self.since.plus_ms(wait_max_ms(self.intake).min(wait_ms))
    }
}

fn wait_max_ms(intake: Intake) -> u64 {
    match intake {
        Intake::Limited => LIMITED_WAIT_MS,
        Intake::Single => SINGLE_WAIT_MS,
        Intake::Pipelined | Intake::Bulk | Intake::Relayed => u64::MAX,
    }
}

/// No lane is empty. The one that was served last is at the end.
#[derive(Debug, Default)]
pub(super) struct Queue {
    lanes: Vec<VecDeque<Applicant>>,
}

impl Queue {
    pub(super) fn len(&self) -> usize {
        self.lanes.iter().map(VecDeque::len).sum()
    }

    /// The oldest request of each lane.
    pub(super) fn heads(&self) -> impl Iterator<Item = &Applicant> {
        self.lanes.iter().filter_map(VecDeque::front)
    }

    pub(super) fn head(&self, class: Class, intake: Intake) -> Option<&Applicant> {
        self.heads().find(|head| (head.class, head.intake) == (class, intake))
    }

    /// Whether a lane is so slow that a new request is better refused at once.
    pub(super) fn is_full(&self, now: Instant, class: Class, intake: Intake) -> bool {
        self.head(class, intake).is_some_and(|head| now.since_ms(head.since) >= wait_max_ms(intake) / 2)
    }

    pub(super) fn push(&mut self, new: Applicant) {
        let position = self.heads().position(|head| (head.class, head.intake) == (new.class, new.intake));
        match position.and_then(|position| self.lanes.get_mut(position)) {
            Some(lane) => lane.push_back(new),
            None => self.lanes.push([new].into()),
        }
    }

    /// Removes the first head that matches.
    pub(super) fn pop(&mut self, matches: impl FnMut(&Applicant) -> bool) -> Option<Applicant> {
        let position = self.heads().position(matches)?;
        let mut lane = self.lanes.remove(position);
        let head = lane.pop_front();
        self.lanes.extend((!lane.is_empty()).then_some(lane));
        head
    }
}
