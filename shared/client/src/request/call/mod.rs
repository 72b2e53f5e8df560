//! Runs one request, with failover, until it succeeds, fails permanently or times out.
//!
//! A slow attempt stays open while the next node is tried. This is safe for writes because all attempts carry
//! the same request id, which nodes deduplicate (rule P3). No attempt starts after the deadline or is given a
//! later one. Updates are not deduplicated, so their calls have one candidate and one round.

mod give_up;
mod late;
mod silence;

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use dynamo_transport::Pool;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::RequestId;
use dynamo_types::sent_once::SentOnce;
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Options, Request, Response, Verb};
use foldhash::HashMap;
use tokio::time::{Instant, sleep_until};

pub(crate) use self::give_up::final_error;
use crate::clock::{StampClock, now_ms};
use crate::error::{Attempt, AttemptError, Attempts, ClientError, is_site_unavailable};
use crate::request::attempt::{AttemptResult, InFlight, is_known_unapplied};
use crate::request::distance::Distances;
use crate::request::failure_detector::FailureDetector;
use crate::request::latency::Latencies;
use crate::request::route::Candidate;
use crate::request::throttle::Throttle;
use crate::settings::{AttemptTimeouts, Settings};

/// Shows that a node is alive, and transfers no map.
pub(crate) const PROBE: Verb = Verb::Map { known_version: u64::MAX };

/// The cap on the retry delay that an overloaded node can request.
const OVERLOAD_PAUSE_MAX: Duration = Duration::from_secs(1);

/// State shared by all calls: the connection pool and per-node health.
#[derive(Debug)]
pub(crate) struct Dispatcher {
    pub(crate) pool: Pool,
    pub(crate) detector: Arc<FailureDetector>,
    pub(crate) distances: Arc<Distances>,
    pub(crate) settings: Settings,
    pub(crate) throttle: Throttle,
    pub(crate) clock: StampClock,
    /// Whether the cluster has protocol 8, in which replicas pin resent puts and fence coordinators (rules P3, P19).
    has_pins_and_fences: AtomicBool,
    sent_once: Mutex<HashMap<SocketAddr, SentOnce>>,
    last_updates: Mutex<HashMap<SocketAddr, Instant>>,
    gets: Latencies,
    puts: Latencies,
    updates: Latencies,
    probes: Latencies,
}

/// A request with its id and retry policy.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) id: RequestId,
    pub(crate) sent_ms: u64,
    pub(crate) verb: Verb,
    pub(crate) options: Options,
    /// The key's token, if this is a put that will not be resent after this call.
    pub(crate) writes_at: Option<Token>,
    /// Maximum number of passes over the candidates.
    pub(crate) rounds_max: u32,
    /// The version of the client's map, which knows the request's bucket.
    pub(crate) map_version: u64,
    /// When the first attempt started, if that was in an earlier call.
    pub(crate) began: Option<Instant>,
}

impl Call {
    /// A call for one round, with default options.
    pub(crate) fn new(id: RequestId, sent_ms: u64, verb: Verb) -> Self {
        Self {
            id,
            sent_ms,
            verb,
            options: Options::default(),
            writes_at: None,
            rounds_max: 1,
            map_version: 0,
            began: None,
        }
    }
}

/// A successful response and the node that sent it.
#[derive(Debug)]
pub(crate) struct Completed {
    pub(crate) answer: Answer,
    pub(crate) state_version: u64,
    pub(crate) has_local_quorums: bool,
    pub(crate) from: Candidate,
    /// Whether another attempt may have taken effect too.
    pub(crate) maybe_applied_elsewhere: bool,
    /// Whether this attempt did not know of the others. In a bucket with siblings, it has to be resent to pin its id.
    pub(crate) lacks_pin: bool,
}

impl Dispatcher {
    pub(crate) fn new(pool: Pool, settings: Settings) -> Self {
        let (gets, puts, updates, probes) = Default::default();
        let (detector, distances, throttle, clock, sent_once, last_updates) = Default::default();
        Self {
            pool,
            detector,
            distances,
            settings,
            throttle,
            clock,
            has_pins_and_fences: AtomicBool::new(false),
            sent_once,
            last_updates,
            gets,
            puts,
            updates,
            probes,
        }
    }

    fn has_pins_and_fences(&self) -> bool {
        self.has_pins_and_fences.load(Relaxed)
    }

    /// When each node last completed an update.
    pub(crate) fn last_updates(&self) -> MutexGuard<'_, HashMap<SocketAddr, Instant>> {
        self.last_updates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_sent_once<R>(&self, node: SocketAddr, act: impl FnOnce(&mut SentOnce) -> R) -> R {
        act(self.sent_once.lock().unwrap_or_else(PoisonError::into_inner).entry(node).or_default())
    }

    /// The latency statistics for this kind of request, if tracked.
    pub(crate) fn latencies(&self, verb: &Verb) -> Option<&Latencies> {
        match verb {
            Verb::Get(_) => Some(&self.gets),
            Verb::Put(_) => Some(&self.puts),
            Verb::Update(_) => Some(&self.updates),
            _ if *verb == PROBE => Some(&self.probes),
            _ => None,
        }
    }

    pub(crate) async fn run(
        &self,
        call: &Call,
        candidates: Vec<Candidate>,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        let mut state = CallState::new(self, call, self.in_order(&call.verb, candidates), deadline);
        // Start the first attempt directly, because the timer would add up to a millisecond.
        if state.has_candidate() {
            state.start_next_attempt();
        }
        let mut hedge_at = state.first_hedge_at();
        let mut timer = pin!(sleep_until(deadline));
        loop {
            hedge_at = hedge_at.filter(|at| *at < state.deadline);
            let late_at = hedge_at.unwrap_or(state.deadline);
            let has_next_step = state.has_candidate() || state.are_owners_down;
            let next_at = Some(state.next_at).filter(|at| *at < late_at && has_next_step);
            timer.as_mut().reset(next_at.unwrap_or(late_at));
            let step = tokio::select! {
                biased;
                (in_flight, result) = poll_fn(|cx| state.poll_attempts(cx)) => state.on_attempt_end(in_flight, result),
                () = &mut timer => {
                    if next_at.is_some() {
                        state.start_next_attempt();
                    } else if hedge_at.is_some() {
                        hedge_at = state.hedge();
                    } else {
                        state.report_overdue(Instant::now());
                        return Err(state.give_up());
                    }
                    None
                }
            };
            match step {
                Some(end) => return end,
                None if state.is_over() => return Err(state.give_up()),
                None => {}
            }
        }
    }

    /// The timeouts of one attempt, given the time left until the deadline.
    pub(crate) fn timeouts(&self, left: Duration) -> AttemptTimeouts {
        self.settings.timeouts(left, self.distances.round_trip())
    }

    /// Records a response. A draining node is tried last from now on.
    fn record_response(&self, address: SocketAddr, is_draining: bool) {
        self.detector.answered(address);
        if is_draining {
            self.detector.deprioritise(address, Instant::now() + self.settings.spare_for);
        }
    }

    /// Sorts recently failed nodes and outliers last, and probes them.
    pub(crate) fn in_order(&self, verb: &Verb, mut candidates: Vec<Candidate>) -> Vec<Candidate> {
        let now = Instant::now();
        let detector = &self.detector;
        // A probe chooses the node for an update.
        let is_update = matches!(verb, Verb::Update(_)) || *verb == PROBE;
        let avoids_suspects = is_update || matches!(verb, Verb::Get(_) | Verb::Put(_) | Verb::Batch(_));
        let outliers = detector.outliers(candidates.iter().map(|node| node.address), now, is_update);
        // An overloaded node responds immediately and an outlier late, so they sort before a suspected one. A single overdue
        // attempt causes a suspicion, so the node that has been suspected longest sorts last.
        candidates.sort_by_cached_key(|node| {
            let suspected_since = if avoids_suspects { detector.suspected_since(node.address) } else { None };
            (
                suspected_since.map(Reverse),
                outliers.contains(&node.address),
                detector.avoids(node.address, now),
            )
        });
        for node in candidates.iter().filter(|node| avoids_suspects && detector.doubts(node.address, now)) {
            self.probe(node.address, now);
        }
        candidates
    }
}

struct CallState<'a> {
    dispatcher: &'a Dispatcher,
    call: &'a Call,
    candidates: Vec<Candidate>,
    /// When the request's first attempt started.
    began: Instant,
    deadline: Instant,
    /// The same by the wall clock, which keeps running while the machine is suspended.
    wall_deadline_ms: u64,
    /// The candidates not yet tried in this round.
    untried: VecDeque<Candidate>,
    /// The earliest time for the next attempt.
    next_at: Instant,
    /// Starts at 1.
    round: u32,
    /// Whether a request was sent to any node in this round.
    reached: bool,
    /// Nodes whose connection attempt failed. A retry would only wait for the same handshake.
    unreachable: BTreeSet<SocketAddr>,
    /// The target of the most recent attempt.
    latest: Option<SocketAddr>,
    open_attempts: Vec<InFlight>,
    failed_attempts: Vec<Attempt>,
    /// Whether any attempt may have been applied.
    maybe_applied: bool,
    /// The retry delay that an overloaded node requested in this round.
    overloaded: Option<Duration>,
    /// Until then, a put is hedged only if its node is silent.
    patient_until: Option<Instant>,
    /// If the first attempt was hedged, when it times out.
    hedged_until: Option<Instant>,
    /// Whether a node has said that this read lacks owners. The call then does not wait for overdue attempts.
    are_owners_down: bool,
}

impl<'a> CallState<'a> {
    fn new(
        dispatcher: &'a Dispatcher,
        call: &'a Call,
        candidates: Vec<Candidate>,
        deadline: Instant,
    ) -> Self {
        let now = Instant::now();
        Self {
            dispatcher,
            call,
            untried: candidates.iter().cloned().collect(),
            candidates,
            began: call.began.unwrap_or(now),
            deadline,
            wall_deadline_ms: wall_deadline_ms(deadline),
            next_at: now,
            round: 1,
            reached: false,
            unreachable: BTreeSet::new(),
            latest: None,
            open_attempts: Vec::new(),
            failed_attempts: Vec::new(),
            maybe_applied: false,
            overloaded: None,
            patient_until: None,
            hedged_until: None,
            are_owners_down: false,
        }
    }

    /// Whether a candidate remains, in this round or a later one.
    fn has_candidate(&self) -> bool {
        !self.untried.is_empty() || self.has_next_round() && self.retry_candidates().next().is_some()
    }

    /// Whether another round can help: some node was reachable. Under overload, retries continue until the
    /// deadline.
    fn has_next_round(&self) -> bool {
        let counted = if self.overloaded.is_some() { 1 } else { self.round };
        self.reached && counted < self.call.rounds_max
    }

    /// The candidates that are reachable and have no attempt in flight.
    fn retry_candidates(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.iter().filter(|candidate| {
            let is_open = || {
                self.open_attempts.iter().any(|in_flight| in_flight.candidate.address == candidate.address)
            };
            !self.unreachable.contains(&candidate.address) && !is_open()
        })
    }

    /// Tries the next candidate once the latest attempt is overdue. After the last candidate, starts another
    /// round once every attempt is overdue. Overdue attempts stay open.
    fn start_next_attempt(&mut self) {
        let now = Instant::now();
        let latest = self.latest;
        let between_rounds = self.untried.is_empty();
        let awaited = self
            .open_attempts
            .iter_mut()
            .filter(|in_flight| between_rounds || Some(in_flight.candidate.address) == latest);
        let failover_at = awaited.map(|in_flight| in_flight.failover_at(now)).max();
        if let Some(ends) = failover_at.filter(|ends| *ends > now) {
            self.next_at = ends;
            return;
        }
        self.report_overdue(now);
        // After a suspend, a duplicate of a write could arrive when its key has been deleted and purged (rule P3).
        if !self.has_candidate() || now_ms() > self.wall_deadline_ms {
            self.next_at = now;
            self.deadline = now;
            return;
        }
        let Some(candidate) = self.untried.pop_front() else { return self.next_round(now) };
        self.start_attempt(candidate, now);
    }

    fn start_attempt(&mut self, candidate: Candidate, now: Instant) {
        let timeouts = self.dispatcher.timeouts(self.deadline.saturating_duration_since(now));
        self.next_at = now + timeouts.connect.min(timeouts.idle);
        let pool = &self.dispatcher.pool;
        let request = self.request_for(candidate.address, now);
        self.latest = Some(candidate.address);
        self.open_attempts.push(InFlight::start(pool, candidate, request, timeouts, (now, self.deadline)));
    }

    /// Builds the request. Its age and timeout are as of `now`.
    fn request_for(&self, node: SocketAddr, now: Instant) -> Request {
        let Call { id, sent_ms, ref verb, options, writes_at, .. } = *self.call;
        let sent_once = writes_at.map(|token| self.dispatcher.with_sent_once(node, |puts| puts.take(token)));
        let whole_ms = |duration: Duration| u32::try_from(duration.as_millis()).unwrap_or(u32::MAX);
        let mut request = Request::new(id, sent_ms, whole_ms(self.deadline - now), verb.clone());
        request.sent_once = sent_once.unwrap_or_default();
        request.options = options;
        request.options.age_ms = whole_ms(now - self.began);
        if matches!(verb, Verb::Put(_) | Verb::Batch(_)) {
            request.options.has_failed_over = self.has_silent_node();
            request.options.is_resent |= self.has_other_attempt();
        }
        request
    }

    /// Whether an attempt may have taken effect, or still may.
    fn has_other_attempt(&self) -> bool {
        self.maybe_applied || !self.open_attempts.is_empty()
    }

    fn has_silent_node(&self) -> bool {
        !self.open_attempts.is_empty()
            || self.failed_attempts.iter().any(|attempt| matches!(attempt.cause, AttemptError::Link(_)))
    }

    /// Handles a read's final error. The node may be the one that is cut off, so others are still asked, unless they are
    /// suspected here too.
    fn rule_out(&mut self, node: SocketAddr) {
        let detector = &self.dispatcher.detector;
        let may_succeed = |next: &Candidate| next.address != node && !detector.suspects(next.address);
        self.untried.retain(may_succeed);
        self.candidates.retain(may_succeed);
        self.are_owners_down = true;
    }

    /// Polls the open attempts, and removes the first that has finished.
    fn poll_attempts(&mut self, cx: &mut Context<'_>) -> Poll<(InFlight, AttemptResult)> {
        for (at, in_flight) in self.open_attempts.iter_mut().enumerate() {
            if let Poll::Ready(result) = in_flight.response.as_mut().poll(cx) {
                return Poll::Ready((self.open_attempts.remove(at), result));
            }
        }
        Poll::Pending
    }

    /// Handles an overload response. One overloaded node is only avoided; a second means that this client
    /// must slow down.
    fn back_off(&mut self, candidate: &Candidate, pause: Duration) {
        let now = Instant::now();
        let pause = pause.min(OVERLOAD_PAUSE_MAX);
        let detector = &self.dispatcher.detector;
        detector.deprioritise(candidate.address, now + pause);
        // Waiting for the retry delay is faster than timing out on a suspected node or an outlier.
        let outliers = detector.outliers(self.candidates.iter().map(|node| node.address), now, false);
        self.untried.retain(|next| !detector.suspects(next.address) && !outliers.contains(&next.address));
        if self.overloaded.replace(pause).is_some() || self.untried.is_empty() {
            self.dispatcher.throttle.shrink(&candidate.name, pause, now);
        }
    }

    /// Schedules another pass over the candidates, after a back-off.
    fn next_round(&mut self, now: Instant) {
        self.untried = self.retry_candidates().cloned().collect();
        self.round += 1;
        self.reached = false;
        let pause = self.dispatcher.settings.pause_before(self.round);
        // Derive jitter from the random request id, so that requests that were rejected together do not retry
        // together.
        let per_mille = u32::try_from(self.call.id.0 % 1_000).unwrap_or_default();
        let spread = pause.min(OVERLOAD_PAUSE_MAX) * per_mille / 1_000;
        self.next_at = now + self.overloaded.take().map_or(pause, |asked| asked + spread);
    }

    /// Reports overdue attempts to the failure detector.
    fn report_overdue(&mut self, now: Instant) {
        let dispatcher = self.dispatcher;
        for in_flight in &mut self.open_attempts {
            let address = in_flight.candidate.address;
            if in_flight.failover_at(now) <= now && !dispatcher.detector.avoids(address, now) {
                dispatcher.detector.failed(address, now, &dispatcher.settings);
            }
        }
    }

    /// Handles an attempt that ended: `Some` if the call ends with it.
    fn on_attempt_end(
        &mut self,
        in_flight: InFlight,
        result: AttemptResult,
    ) -> Option<Result<Completed, ClientError>> {
        let sent = in_flight.is_sent();
        let sent_at = in_flight.sent_at().unwrap_or(in_flight.since);
        let candidate = in_flight.candidate;
        self.reached |= sent;
        if let Ok(response) = &result {
            self.dispatcher.distances.reported(response.farthest_rtt_ms);
            if response.cluster_protocol.number() >= 8 && !self.dispatcher.has_pins_and_fences() {
                self.dispatcher.has_pins_and_fences.store(true, Relaxed);
            }
        }
        match result {
            Ok(Response {
                state_version,
                is_draining,
                result: Ok(answer),
                wall_ms,
                has_local_quorums,
                ..
            }) => {
                if let Some(wall_ms) = wall_ms {
                    self.dispatcher.clock.observe(now_ms(), wall_ms);
                }
                self.dispatcher.record_response(candidate.address, is_draining);
                let was_alone = self.failed_attempts.is_empty() && self.open_attempts.is_empty();
                if let Some(token) = self.call.writes_at
                    && was_alone
                    && matches!(answer, Answer::Written(_))
                {
                    self.dispatcher.with_sent_once(candidate.address, |puts| puts.add(token, self.call.id));
                }
                let maybe_applied_elsewhere =
                    self.maybe_applied || self.open_attempts.iter().any(InFlight::is_sent);
                let lacks_pin =
                    !in_flight.is_resent && self.has_other_attempt() && self.dispatcher.has_pins_and_fences();
                self.judge(candidate.address, sent_at);
                return Some(Ok(Completed {
                    answer,
                    state_version,
                    has_local_quorums,
                    from: candidate,
                    maybe_applied_elsewhere,
                    lacks_pin,
                }));
            }
            Ok(Response {
                result: Err(mut failure),
                state_version,
                is_draining,
                retry_after_ms,
                is_final,
                ..
            }) => {
                // A node with older metadata may not have heard of the bucket yet.
                if failure == Failure::UnknownBucket && state_version < self.call.map_version {
                    failure = Failure::QuorumNotMet { needed: 1, reached: 0, uncompared: 0 };
                }
                self.dispatcher.record_response(candidate.address, is_draining);
                if let Some(ms) = retry_after_ms {
                    self.back_off(&candidate, Duration::from_millis(ms));
                }
                self.maybe_applied |= failure.outcome() == Outcome::Unknown;
                if is_final && matches!(self.call.verb, Verb::Get(_)) {
                    self.rule_out(candidate.address);
                } else if is_final && is_site_unavailable(&failure) {
                    self.candidates.retain(|next| next.address != candidate.address);
                }
                let is_permanent = !failure.is_worth_retrying();
                self.failed_attempts
                    .push(Attempt { node: candidate.name, cause: AttemptError::Failure(failure) });
                if is_permanent && !self.await_other_attempt() {
                    return Some(Err(self.give_up()));
                }
            }
            Err(cause) => {
                self.dispatcher.detector.failed(candidate.address, Instant::now(), &self.dispatcher.settings);
                self.maybe_applied |=
                    sent && !matches!(&cause, AttemptError::Link(error) if is_known_unapplied(error));
                if !sent {
                    self.unreachable.insert(candidate.address);
                }
                self.failed_attempts.push(Attempt { node: candidate.name, cause });
            }
        }
        self.next_at = Instant::now();
        None
    }

    fn is_over(&self) -> bool {
        self.open_attempts.is_empty() && !self.has_candidate()
    }
}

/// Allows for a step of the wall clock, which is no reason to fail a request.
const CLOCK_STEP_MAX: Duration = Duration::from_mins(1);

fn wall_deadline_ms(deadline: Instant) -> u64 {
    let left = deadline.saturating_duration_since(Instant::now()).saturating_add(CLOCK_STEP_MAX);
    now_ms().saturating_add(u64::try_from(left.as_millis()).unwrap_or(u64::MAX))
}

/// The deadline for a timeout, capped to avoid overflow.
pub fn deadline_after(timeout: Duration) -> Instant {
    const FAR: Duration = Duration::from_hours(24 * 365);
    Instant::now() + timeout.min(FAR)
}

/// The options of a request that accepts sets and maps.
pub fn any_type() -> Options {
    let mut options = Options::default();
    options.reads_collections = true;
    options
}

/// Wraps a failure that involved no attempt.
pub(crate) fn failed(failure: Failure) -> ClientError {
    ClientError::Failed { failure, attempts: Attempts::default() }
}
