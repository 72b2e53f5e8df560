//! Decides whether to retry a request, and which result its client gets.

use dynamo_types::error::{BusyCause, Failure, Outcome};
use dynamo_types::wire::rpc::{Answer, Request, Response, Stamping, Verb};

use crate::interface::input::Intake;

/// The delay before each retry. Their sum is about the time that failure detection takes.
const PAUSES_MS: [u64; 5] = [10, 50, 150, 400, 900];

/// The delay between the retries of a request that waits out an overload.
const BUSY_PAUSE_MS: u64 = 100;

/// A single request is no longer retried as `busy` after this long. That would only prolong a lasting overload.
const BUSY_RETRY_MS: u64 = 250;

/// Under overload, a request needs this much of its timeout to finish.
pub(crate) const FINISH_MS: u64 = 1_500;

/// The action after an attempt.
#[derive(Debug)]
pub enum Next {
    /// Return this result to the client.
    Done(Result<Answer, Failure>),
    /// Retry after this many milliseconds.
    Again(u64),
}

/// One request across its attempts.
#[derive(Debug)]
pub struct Retries {
    request: Request,
    pauses: usize,
    is_relayed: bool,
    /// Whether its client has other requests in flight, and so slows down when it has to wait.
    pub is_pipelined: bool,
    /// Set once an attempt may have been written. No later refusal undoes that.
    unknown: Option<Failure>,
}

impl Retries {
    /// The request's timeout covers all attempts.
    pub fn new(request: Request) -> Self {
        Self { request, pauses: 0, is_relayed: false, is_pipelined: false, unknown: None }
    }

    /// Builds the next attempt, with the remaining time as its timeout.
    pub fn request(&self, left_ms: u64) -> Request {
        let mut request = self.request.clone();
        request.shorten_to(u32::try_from(left_ms).unwrap_or(u32::MAX));
        request.options.repeats_rounds = true;
        request.options.is_resent |= self.unknown.is_some();
        request
    }

    /// Whether an update has waited for a fault, and not only for other requests (rule P22).
    pub fn has_met_fault(&self) -> bool {
        self.request.options.has_failed_over
    }

    /// How the next attempt is admitted.
    pub fn intake(&self) -> Intake {
        match (self.is_relayed, self.is_pipelined) {
            (true, _) => Intake::Relayed,
            (false, true) => Intake::Pipelined,
            (false, false) => Intake::Single,
        }
    }

    /// Records the response to an attempt.
    pub fn on_response(&mut self, response: Response, left_ms: u64) -> Next {
        match response.result {
            Err(failure) if response.is_final => Next::Done(Err(self.give_up(failure))),
            result => self.next(result, left_ms),
        }
    }

    /// Records the result of an attempt.
    pub fn next(&mut self, result: Result<Answer, Failure>, left_ms: u64) -> Next {
        let failure = match result {
            Ok(Answer::Outranked(rank)) => {
                self.request.options.stamping = Stamping::Above(rank);
                self.unknown = Some(Failure::OutcomeUnknown { needed: 1, reached: 0 });
                return Next::Again(0);
            }
            Ok(answer) => return Next::Done(Ok(answer)),
            Err(failure) => failure,
        };
        if failure.outcome() == Outcome::Unknown {
            // A second attempt could apply an update twice, or report a false condition that the first made false.
            if matches!(self.request.verb, Verb::Update(_) | Verb::TraceUpdate(_)) {
                return Next::Done(Err(failure));
            }
            self.unknown = Some(failure.clone());
        }
        if matches!(self.request.verb, Verb::Update(_)) && !matches!(failure, Failure::Busy { .. }) {
            self.request.options.has_failed_over = true;
        }
        let may_relay =
            matches!(self.request.verb, Verb::Get(_) | Verb::Put(_) | Verb::Update(_)) && !self.is_relayed;
        let is_transient = match failure {
            Failure::Full { .. } | Failure::StoreFailed { .. } if may_relay => {
                self.is_relayed = true;
                return Next::Again(0);
            }
            // The later write may be a put that is still running. Once that has succeeded, so does this one.
            Failure::Overtaken { .. } => matches!(self.request.verb, Verb::Put(_)) && self.pauses < 3,
            Failure::Busy { .. } if left_ms < FINISH_MS => false,
            // A write that may have begun should finish.
            Failure::Busy { cause, .. }
                if !self.is_pipelined && self.unknown.is_none() && cause != Some(BusyCause::Memory) =>
            {
                self.pauses < 3 && left_ms + BUSY_RETRY_MS > self.request.timeout_ms.into()
            }
            Failure::Busy { .. } if self.pauses >= 2 => return Next::Again(BUSY_PAUSE_MS),
            Failure::Stopping { .. } | Failure::Left { .. } | Failure::Full { .. } => false,
            _ => failure.is_worth_retrying(),
        };
        match PAUSES_MS.get(self.pauses) {
            Some(&pause_ms) if is_transient && pause_ms < left_ms => {
                self.pauses += 1;
                Next::Again(pause_ms)
            }
            _ => Next::Done(Err(self.give_up(failure))),
        }
    }

    /// The final error: an earlier unknown outcome if there was one, otherwise `failure`.
    pub fn give_up(&mut self, failure: Failure) -> Failure {
        self.unknown.take().unwrap_or(failure)
    }
}
