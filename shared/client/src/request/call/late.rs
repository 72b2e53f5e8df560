//! Late attempts: when a second node is asked, and what the race says about the first.
//!
//! Lateness alone proves nothing, since all nodes may be slow. A node is an outlier only if another did the same work much faster.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use dynamo_types::id::RequestId;
use dynamo_types::wire::rpc::{BatchItem, Request, Verb};
use tokio::time::{Instant, timeout, timeout_at};

use super::silence::PUT_CHECK_INTERVAL;
use super::{CallState, Dispatcher, PROBE, deadline_after};
use crate::request::attempt::{AttemptResult, InFlight, dial_and_attempt};
use crate::request::latency::{NOISE, slow_beside};

/// A read in a linearizable bucket takes two round trips between zones: to the proposer, and from there to a majority.
const HEDGE_ROUND_TRIPS: u32 = 3;

/// A larger value may be late because of the client's own link, which a second copy would slow further.
const HEDGED_VALUE_BYTES_MAX: usize = 64 * 1024;

impl Dispatcher {
    /// How long an attempt may take before it counts against its node: 100 ms by default. That leaves another node the time to
    /// respond within 300 ms.
    pub(crate) fn late_after(&self) -> Duration {
        (self.settings.quiet_max / 5 * 2).max(self.distances.between_sites() * HEDGE_ROUND_TRIPS)
    }

    /// Sends a probe when it is first polled.
    pub(super) fn ask_probe(
        &self,
        node: SocketAddr,
        deadline: Instant,
    ) -> impl Future<Output = AttemptResult> + use<> {
        let request = Request::new(RequestId(0), 0, 0, PROBE);
        dial_and_attempt(self.pool.clone(), node, request, deadline, Arc::default())
    }

    /// Probes a suspected node or an outlier in the background, if a probe is due.
    pub(super) fn probe(&self, node: SocketAddr, now: Instant) {
        let deadline = deadline_after(self.timeouts(Duration::MAX).total);
        let ends_suspicion = self.detector.take_probe(node, now, deadline);
        let limit = self.detector.take_outlier_probe(node, now);
        if !ends_suspicion && limit.is_none() {
            return;
        }
        let probe = self.ask_probe(node, deadline);
        let detector = Arc::clone(&self.detector);
        let settings = self.settings.clone();
        tokio::spawn(async move {
            let mut probe = pin!(async {
                if matches!(timeout_at(deadline, probe).await, Ok(Ok(_))) && ends_suspicion {
                    detector.answered_probe(node);
                }
            });
            if let Some(limit) = limit {
                if ends_by(deadline_after(limit), &mut probe).await {
                    return;
                }
                detector.was_late(node, limit, Instant::now(), &settings);
            }
            probe.await;
        });
    }
}

impl CallState<'_> {
    /// When to ask a second node, if this request may be sent twice and its usual latency is known. A write that
    /// is not hedged checks its node instead.
    pub(super) fn first_hedge_at(&mut self) -> Option<Instant> {
        let dispatcher = self.dispatcher;
        if self.is_unhedged_write() {
            return Some(deadline_after(dispatcher.late_after()));
        }
        let usual = dispatcher.latencies(&self.call.verb)?.hedge_delay(&self.candidates);
        let (delay, is_settled) = match usual {
            Some(estimate) => estimate,
            // A steady stream of updates needs too few probes for an estimate.
            None if self.call.verb == PROBE => dispatcher.updates.hedge_delay(&self.candidates)?,
            None => return None,
        };
        let floor = match &self.call.verb {
            // The estimate may reflect mostly local reads, so allow for a read that has to cross zones.
            Verb::Get(_) if is_settled => dispatcher.distances.between_sites() * HEDGE_ROUND_TRIPS,
            Verb::Put(put)
                if put.value.as_ref().is_some_and(|value| value.len() > HEDGED_VALUE_BYTES_MAX) =>
            {
                return None;
            }
            Verb::Update(_) => return None,
            // A duplicate put costs every replica a write. So it leaves only a silent node as early as a get does, and a slow
            // one to meet the objective.
            Verb::Put(_) if is_settled && dispatcher.has_pins_and_fences() => {
                self.patient_until = Some(deadline_after(delay.max(dispatcher.late_after())));
                return Some(deadline_after(delay.saturating_sub(PUT_CHECK_INTERVAL)));
            }
            _ => dispatcher.late_after(),
        };
        Some(deadline_after(delay.max(floor)))
    }

    fn is_unhedged_write(&self) -> bool {
        match &self.call.verb {
            Verb::Update(update) => update.may_write(),
            Verb::Batch(items) => matches!(items.first(), Some(BatchItem::Put(..))),
            _ => false,
        }
    }

    /// Asks a second node beside the first. If it is too early or the budget is spent, returns when to try again.
    pub(super) fn hedge(&mut self) -> Option<Instant> {
        if self.is_unhedged_write() {
            return self.check_unhedged();
        }
        if self.open_attempts.len() != 1 || !self.failed_attempts.is_empty() {
            return None;
        }
        let dispatcher = self.dispatcher;
        let now = Instant::now();
        if let Some(patient_until) = self.patient_until
            && now < patient_until
            && let Some(check_at) = self.check_put()
        {
            return Some(check_at.min(patient_until));
        }
        let first = self.open_attempts.first()?;
        let late_after = dispatcher.late_after();
        // All requests that wait for an outlier, or for a silent node that another has left, may leave it, however many they are.
        let outlier_until = |node| dispatcher.detector.outlier_until(node, now);
        let is_free = outlier_until(first.candidate.address) > outlier_until(self.untried.front()?.address)
            || (first.is_silent() && dispatcher.detector.avoids(first.candidate.address, now));
        if !is_free && !dispatcher.latencies(&self.call.verb)?.take_hedge(now - first.since >= late_after) {
            let pause = if first.is_silent() { PUT_CHECK_INTERVAL } else { NOISE.max(late_after / 4) };
            return Some(deadline_after(pause));
        }
        self.hedged_until = Some(first.since + first.timeouts.total);
        let second = self.untried.pop_front()?;
        self.start_attempt(second, now);
        None
    }

    /// After a permanent failure, ends the failover but gives the other attempt of a hedged call its usual time. Otherwise a
    /// refused hedge would turn a slow success into an unknown outcome. Returns whether there is such an attempt.
    pub(super) fn await_other_attempt(&mut self) -> bool {
        let Some(until) = self.hedged_until else { return false };
        if self.open_attempts.is_empty() {
            return false;
        }
        self.untried.clear();
        self.candidates.clear();
        self.deadline = self.deadline.min(until);
        true
    }

    /// Judges the node that succeeded with a request sent at this time, and the nodes that it overtook.
    pub(super) fn judge(&mut self, winner: SocketAddr, sent_at: Instant) {
        let Some(latencies) = self.dispatcher.latencies(&self.call.verb) else { return };
        let Dispatcher { detector, settings, .. } = self.dispatcher;
        let now = Instant::now();
        let took = now - sent_at;
        let late_after = self.dispatcher.late_after();
        // A node that forwards to an outlier is slow through no fault of its own.
        if let Some(limit) = latencies.add(winner, took, late_after, now)
            && !detector.has_outlier_besides(winner, now)
        {
            detector.was_late(winner, limit, now, settings);
        }
        let limit = slow_beside(took).max(late_after);
        for attempt in std::mem::take(&mut self.open_attempts) {
            let node = attempt.candidate.address;
            let waited = now - attempt.sent_at().unwrap_or(attempt.since);
            // The winner of a put may have had to take over from the silent node, which takes longer than a write.
            let is_silent = attempt.is_silent();
            if waited < slow_beside(took) && !is_silent {
                continue;
            }
            if !attempt.is_sent() {
                if !detector.avoids(node, now) {
                    detector.failed(node, now, settings);
                }
            } else if waited >= limit {
                latencies.refund_hedge();
                detector.was_late(node, limit, now, settings);
            } else if is_silent || matches!(self.call.verb, Verb::Get(_)) {
                self.watch(attempt, deadline_after(limit.saturating_sub(waited)), limit);
            }
        }
    }

    /// An attempt that was hedged long before it is late stays open, to tell a hiccup from a fault, and its node is avoided meanwhile.
    fn watch(&self, attempt: InFlight, late_at: Instant, limit: Duration) {
        let detector = Arc::clone(&self.dispatcher.detector);
        let settings = self.dispatcher.settings.clone();
        let node = attempt.candidate.address;
        if !detector.suspects(node) && !detector.avoids(node, Instant::now()) {
            detector.deprioritise(node, late_at + NOISE);
        }
        tokio::spawn(async move {
            if !ends_by(late_at, attempt.response).await {
                detector.was_late(node, limit, Instant::now(), &settings);
            }
        });
    }
}

/// Waits twice: after a pause of this process, timers fire before the responses that arrived meanwhile are read.
async fn ends_by(at: Instant, mut work: impl Future + Unpin) -> bool {
    timeout_at(at, &mut work).await.is_ok() || timeout(NOISE, work).await.is_ok()
}
