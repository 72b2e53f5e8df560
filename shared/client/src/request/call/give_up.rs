//! The error of a call in which no attempt succeeded.

use dynamo_transport::LinkError;
use dynamo_types::wire::rpc::Verb;
use dynamo_types::wire::trace::Traced;

use super::CallState;
use crate::error::{Attempt, AttemptError, Attempts, ClientError};

impl CallState<'_> {
    pub(super) fn give_up(&mut self) -> ClientError {
        if matches!(self.call.verb, Verb::Scan(_) | Verb::Records(_)) {
            let silent = self.open_attempts.iter().map(|in_flight| &in_flight.candidate.address);
            silent.chain(&self.unreachable).for_each(|&address| self.dispatcher.detector.give_up(address));
        }
        let is_update =
            matches!(&self.call.verb, Verb::Update(update) | Verb::TraceUpdate(update) if update.may_write());
        // An attempt that is still dialling runs in its own task, and may send at this moment.
        let mut maybe_applied = self.maybe_applied || (is_update && !self.open_attempts.is_empty());
        let mut reached = false;
        for in_flight in std::mem::take(&mut self.open_attempts) {
            let sent = in_flight.is_sent();
            maybe_applied |= sent;
            reached |= sent;
            let cause = AttemptError::Silent(in_flight.since.elapsed());
            self.failed_attempts.push(Attempt { node: in_flight.candidate.name, cause });
        }
        let attempts = Attempts(std::mem::take(&mut self.failed_attempts));
        let is_put = matches!(self.call.verb, Verb::Put(_) | Verb::Batch(_) | Verb::Trace(Traced::Put(_)));
        if maybe_applied && (is_put || is_update) {
            return ClientError::OutcomeUnknown { attempts };
        }
        final_error(attempts, reached || maybe_applied)
    }
}

/// The most informative error of a call that changed nothing.
pub(crate) fn final_error(attempts: Attempts, reached: bool) -> ClientError {
    let failure = attempts.0.iter().rev().find_map(|attempt| match &attempt.cause {
        AttemptError::Failure(failure) => Some(failure.clone()),
        _ => None,
    });
    let distrusted = attempts.0.iter().any(|attempt| {
        use LinkError::{NotAuthorised, Refused, WrongPeer};
        matches!(&attempt.cause, AttemptError::Link(NotAuthorised { .. } | Refused { .. } | WrongPeer { .. }))
    });
    match failure {
        Some(failure) => ClientError::Failed { failure, attempts },
        None if reached => ClientError::NoAnswer { attempts },
        None if distrusted => ClientError::NotAuthorised { attempts },
        None => ClientError::NoNodeReachable { attempts },
    }
}
