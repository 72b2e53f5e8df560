//! Tells a node that has gone silent from one that is only slow, while a write waits for it.
//!
//! Leaving a slow node would only add work: a put would run twice and pin its id (rule P3), and an update would have an
//! unknown outcome. So a quiet node is probed, and counts as silent only if no packet at all follows.

use std::time::Duration;

use dynamo_types::wire::rpc::Verb;
use tokio::time::{Instant, timeout_at};

use super::{CallState, Dispatcher, deadline_after};
use crate::request::attempt::InFlight;

/// How often a slow put checks its node, plus a round trip.
pub(super) const PUT_CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// The first quiet check sends the probe, and the second finds it unanswered.
const PUT_QUIET_CHECKS: u32 = 2;

/// With a check every 100 ms, an update ends within 0.8 s of its node's last packet. Checks are counted instead of
/// time, so that a pause of this process counts once.
const UPDATE_QUIET_CHECKS: u32 = 7;

impl Dispatcher {
    /// Checks whether the node of an attempt has sent anything, and returns the number of quiet checks in a row.
    fn check(&self, attempt: &mut InFlight) -> u32 {
        let quiet_checks = attempt.check();
        if quiet_checks == 1 {
            let deadline = deadline_after(attempt.timeouts.total);
            tokio::spawn(timeout_at(deadline, self.ask_probe(attempt.candidate.address, deadline)));
        }
        quiet_checks
    }
}

impl InFlight {
    /// Whether its node ignored a probe, and has sent nothing since.
    pub(super) fn is_silent(&self) -> bool {
        self.quiet_checks() >= PUT_QUIET_CHECKS
    }
}

impl CallState<'_> {
    /// Checks the node of a put's first attempt. Returns when to check again, or `None` if it is silent.
    pub(super) fn check_put(&mut self) -> Option<Instant> {
        let first = self.open_attempts.first_mut()?;
        if self.dispatcher.check(first) >= PUT_QUIET_CHECKS {
            return None;
        }
        Some(deadline_after(PUT_CHECK_INTERVAL + first.round_trip()))
    }

    /// Checks the node of an update or a batch, which are not hedged. Returns when to check again.
    ///
    /// An update gives up on a silent node. A batch fails over once its node is quiet, which the probes prevent.
    pub(super) fn check_unhedged(&mut self) -> Option<Instant> {
        let [only] = self.open_attempts.as_mut_slice() else { return None };
        let quiet_checks = self.dispatcher.check(only);
        if quiet_checks >= UPDATE_QUIET_CHECKS && matches!(self.call.verb, Verb::Update(_)) {
            self.deadline = Instant::now();
            return None;
        }
        Some(deadline_after(self.dispatcher.late_after()))
    }
}
