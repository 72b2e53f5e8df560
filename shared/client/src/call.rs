//! One request on its way: asked at one node after the other, always under the same name, until somebody did it, or it
//! is clear that nobody will, or the time is over.
//!
//! A node that is silent is not given up: it is listened to while the next is asked as well. That is safe for writes
//! because every attempt carries the same request id, which nodes recognise (rule P3). Nothing is asked after the
//! deadline, and no node is told that it has longer.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use dynamo_transport::{Connection, LinkError, Pool};
use foldhash::HashMap;
use shared::error::{Failure, Outcome};
use shared::id::RequestId;
use shared::sent_once::SentOnce;
use shared::token::Token;
use shared::wire::Plane;
use shared::wire::protocol::{TooOld, decode_from, encode_for};
use shared::wire::rpc::{Answer, Options, Request, Response, Verb};
use shared::wire::trace::Traced;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::clock::{StampClock, now_ms};
use crate::error::{Attempt, Attempts, ClientError, Trouble};
use crate::keys::ScanMemory;
use crate::latency::Latencies;
use crate::memory::Memory;
use crate::route::Candidate;
use crate::settings::{Patience, Settings};
use crate::throttle::Throttle;

/// What a node is given less than the client has, so that its own words arrive before the client stops listening.
const WAY_BACK_MAX: Duration = Duration::from_millis(100);

/// The longest pause that an overloaded node is granted.
const OVERLOAD_PAUSE_MAX: Duration = Duration::from_secs(1);

/// What calls have in common: the links, and what is remembered of the nodes.
#[derive(Debug)]
pub(crate) struct Messenger {
    pub(crate) pool: Pool,
    pub(crate) memory: Arc<Memory>,
    pub(crate) settings: Settings,
    pub(crate) throttle: Throttle,
    pub(crate) scans: ScanMemory,
    pub(crate) clock: StampClock,
    sent_once: Mutex<HashMap<SocketAddr, SentOnce>>,
    gets: Latencies,
    puts: Latencies,
}

/// A request with its name.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) id: RequestId,
    pub(crate) sent_ms: u64,
    pub(crate) verb: Verb,
    pub(crate) options: Options,
    /// Where its key lies, if it is a put that nobody makes again when this call is over.
    pub(crate) writes_at: Option<Token>,
    /// How often the candidates are gone through.
    pub(crate) rounds_max: u32,
    /// The version of the client's map, which knows the request's bucket.
    pub(crate) map_version: u64,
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
        }
    }
}

/// What came back, and from whom.
#[derive(Debug)]
pub(crate) struct Brought {
    pub(crate) answer: Answer,
    pub(crate) state_version: u64,
    pub(crate) from: Candidate,
    /// Whether another attempt may have taken effect too.
    pub(crate) maybe_done_elsewhere: bool,
}

impl Messenger {
    /// One that knows nothing of any node yet.
    pub(crate) fn new(pool: Pool, settings: Settings) -> Self {
        let (gets, puts) = (Latencies::default(), Latencies::default());
        let (memory, throttle, scans, clock, sent_once) = Default::default();
        Self { pool, memory, settings, throttle, scans, clock, sent_once, gets, puts }
    }

    fn with_sent_once<R>(&self, node: SocketAddr, act: impl FnOnce(&mut SentOnce) -> R) -> R {
        act(self.sent_once.lock().unwrap_or_else(PoisonError::into_inner).entry(node).or_default())
    }

    /// How fast nodes answer requests of this kind, if that is kept.
    pub(crate) fn latencies(&self, verb: &Verb) -> Option<&Latencies> {
        match verb {
            Verb::Get(_) => Some(&self.gets),
            Verb::Put(_) => Some(&self.puts),
            _ => None,
        }
    }

    /// Runs a call.
    pub(crate) async fn run(
        &self,
        call: &Call,
        candidates: Vec<Candidate>,
        deadline: Instant,
    ) -> Result<Brought, ClientError> {
        let mut asking = Asking::new(self, call, self.in_order(&call.verb, candidates), deadline);
        // Not by way of the timer, which would add up to a millisecond.
        if asking.wants_another() {
            asking.ask_another();
        }
        // Reads only: a hedged write would be minted twice.
        let is_read = matches!(call.verb, Verb::Get(_));
        let now = Instant::now();
        let late_after = is_read.then(|| self.gets.late_after(&asking.candidates)).flatten();
        let mut hedge_at = late_after.map(|late_after| now + late_after).filter(|at| *at < deadline);
        let mut timer = pin!(sleep_until(deadline));
        loop {
            let late_at = hedge_at.unwrap_or(deadline);
            let next_at = Some(asking.next_at).filter(|at| *at < late_at && asking.wants_another());
            timer.as_mut().reset(next_at.unwrap_or(late_at));
            let step = tokio::select! {
                biased;
                (listening, went) = poll_fn(|cx| asking.poll_attempts(cx)) => asking.ended(listening, went),
                () = &mut timer => {
                    if next_at.is_some() {
                        asking.ask_another();
                    } else if hedge_at.take().is_some() {
                        asking.hedge();
                    } else {
                        asking.note_silence(Instant::now());
                        return Err(asking.give_up());
                    }
                    None
                }
            };
            match step {
                Some(end) => return end,
                None if asking.is_over() => return Err(asking.give_up()),
                None => {}
            }
        }
    }

    /// A node answered; one that is about to be stopped is asked after the others from now on.
    fn heard(&self, address: SocketAddr, is_draining: bool) {
        self.memory.answered(address);
        if is_draining {
            self.memory.spare(address, Instant::now() + self.settings.spare_for);
        }
    }

    /// The same candidates, those that failed lately last.
    fn in_order(&self, verb: &Verb, mut candidates: Vec<Candidate>) -> Vec<Candidate> {
        let (now, memory) = (Instant::now(), &self.memory);
        let heeds_doubt = matches!(verb, Verb::Get(_) | Verb::Put(_) | Verb::Batch(_));
        // Who is only overloaded answers at once, so it comes before who may not answer at all. And one late read is enough for a
        // doubt, so who has been doubted longest comes last.
        candidates.sort_by_cached_key(|node| {
            let doubted_since = memory.doubted_since(node.address).filter(|_| heeds_doubt);
            (doubted_since.map(Reverse), memory.avoids(node.address, now))
        });
        for node in candidates.iter().filter(|node| heeds_doubt && memory.doubts(node.address)) {
            self.probe(node.address, now);
        }
        candidates
    }

    /// Finds out behind the caller's back whether a node is there again, if it is time to.
    fn probe(&self, node: SocketAddr, now: Instant) {
        let deadline = deadline_after(self.settings.attempt_max);
        if !self.memory.take_probe(node, now, deadline) {
            return;
        }
        let verb = Verb::Map { known_version: u64::MAX };
        let request = Request::new(RequestId(0), 0, 0, verb);
        let probe = dial_and_attempt(self.pool.clone(), node, request, deadline, Arc::default());
        let memory = Arc::clone(&self.memory);
        tokio::spawn(async move {
            if let Ok(Ok(_)) = timeout_at(deadline, probe).await {
                memory.answered_probe(node);
            }
        });
    }
}

/// A call while it runs.
struct Asking<'a> {
    messenger: &'a Messenger,
    call: &'a Call,
    candidates: Vec<Candidate>,
    deadline: Instant,
    /// Who is still to be asked in this round.
    ahead: VecDeque<Candidate>,
    /// Nobody is asked before this.
    next_at: Instant,
    /// Counted from 1.
    round: u32,
    /// Whether anybody answered or was at least asked in this round.
    reached: bool,
    /// Who could not even be dialled: asking again would only wait for the same handshake again.
    unreachable: BTreeSet<SocketAddr>,
    /// Who was asked last.
    latest: Option<SocketAddr>,
    listened_to: Vec<Listening>,
    in_vain: Vec<Attempt>,
    /// Whether somebody who was asked has not said that nothing was changed.
    maybe_done: bool,
    /// The pause that a node asked for in this round, because it is overloaded.
    overloaded: Option<Duration>,
}

/// An attempt that has not ended.
struct Listening {
    candidate: Candidate,
    response: Pin<Box<dyn Future<Output = Ended> + Send + Sync>>,
    since: Instant,
    /// How long it may take before the next is asked as well.
    patience: Patience,
    /// On what the request has left this machine, once it has.
    sent: Arc<OnceLock<Sent>>,
    /// How many packets had come when that was last seen to change, and when that was.
    heard: Option<(u64, Instant)>,
}

/// A request that has left this machine.
#[derive(Debug)]
struct Sent {
    connection: Connection,
    at: Instant,
    /// How many packets had come from the node by then.
    heard: u64,
}

impl Listening {
    /// When it is somebody else's turn. A later look may say a later time, as long as packets come.
    fn patience_ends(&mut self, now: Instant) -> Instant {
        let Patience { to_dial, in_silence, to_answer } = self.patience;
        let Some(sent) = self.sent.get() else { return self.since + to_dial };
        let packets = sent.connection.packets_heard();
        let (before, at) = self.heard.unwrap_or((sent.heard, sent.at));
        let at = if packets == before { at } else { now };
        self.heard = Some((packets, at));
        (at + in_silence).min(self.since + to_answer)
    }

    fn is_sent(&self) -> bool {
        self.sent.get().is_some()
    }
}

type Ended = Result<Response, Trouble>;

impl<'a> Asking<'a> {
    fn new(messenger: &'a Messenger, call: &'a Call, candidates: Vec<Candidate>, deadline: Instant) -> Self {
        Self {
            messenger,
            call,
            ahead: candidates.iter().cloned().collect(),
            candidates,
            deadline,
            next_at: Instant::now(),
            round: 1,
            reached: false,
            unreachable: BTreeSet::new(),
            latest: None,
            listened_to: Vec::new(),
            in_vain: Vec::new(),
            maybe_done: false,
            overloaded: None,
        }
    }

    /// Whether there is anybody to ask, in this round or in another one.
    fn wants_another(&self) -> bool {
        !self.ahead.is_empty() || self.may_go_round() && self.to_ask_again().next().is_some()
    }

    /// Another round can help if somebody answered in this one, or was at least asked. Overload passes: who retries at all
    /// does so until the deadline.
    fn may_go_round(&self) -> bool {
        let counted = if self.overloaded.is_some() { 1 } else { self.round };
        self.reached && counted < self.call.rounds_max
    }

    /// Who can be asked again: neither those who could not be dialled, nor those who are still listened to.
    fn to_ask_again(&self) -> impl Iterator<Item = &Candidate> {
        self.candidates.iter().filter(|candidate| {
            let is_listened_to =
                || self.listened_to.iter().any(|listening| listening.candidate.address == candidate.address);
            !self.unreachable.contains(&candidate.address) && !is_listened_to()
        })
    }

    /// Asks the next candidate, unless whoever was asked last may take its time; after the last candidate, begins
    /// another round once nobody's patience lasts. (The silent ones are still listened to: waiting for them alone would
    /// leave a request that another node could do by now undone until its deadline.)
    fn ask_another(&mut self) {
        let now = Instant::now();
        let (latest, between_rounds) = (self.latest, self.ahead.is_empty());
        let awaited = self
            .listened_to
            .iter_mut()
            .filter(|listening| between_rounds || Some(listening.candidate.address) == latest);
        let patience_ends = awaited.map(|listening| listening.patience_ends(now)).max();
        if let Some(ends) = patience_ends.filter(|ends| *ends > now) {
            self.next_at = ends;
            return;
        }
        self.note_silence(now);
        let Some(candidate) = self.ahead.pop_front() else { return self.go_round(now) };
        let patience = self.messenger.settings.patience(self.deadline.saturating_duration_since(now));
        self.next_at = now + patience.to_dial.min(patience.in_silence);
        let sent = Arc::<OnceLock<Sent>>::default();
        let (pool, address) = (&self.messenger.pool, candidate.address);
        let request = self.request_for(address);
        let response: Pin<Box<dyn Future<Output = Ended> + Send + Sync>> = match pool
            .standing(address, Plane::Client)
        {
            Some(connection) => Box::pin(attempt(connection, request, self.deadline, Arc::clone(&sent))),
            None => {
                Box::pin(dial_and_attempt(pool.clone(), address, request, self.deadline, Arc::clone(&sent)))
            }
        };
        self.latest = Some(address);
        self.listened_to.push(Listening { candidate, response, since: now, patience, sent, heard: None });
    }

    /// How long the node has for it is known only when it leaves.
    fn request_for(&self, node: SocketAddr) -> Request {
        let Call { id, sent_ms, ref verb, options, writes_at, .. } = *self.call;
        let sent_once = writes_at.map(|token| self.messenger.with_sent_once(node, |puts| puts.take(token)));
        let mut request = Request::new(id, sent_ms, 0, verb.clone());
        (request.sent_once, request.options) = (sent_once.unwrap_or_default(), options);
        request
    }

    /// Drives the attempts, and takes out one that has ended.
    fn poll_attempts(&mut self, cx: &mut Context<'_>) -> Poll<(Listening, Ended)> {
        for (at, listening) in self.listened_to.iter_mut().enumerate() {
            if let Poll::Ready(went) = listening.response.as_mut().poll(cx) {
                return Poll::Ready((self.listened_to.remove(at), went));
            }
        }
        Poll::Pending
    }

    /// The first node is late with a read: patience with it ends now.
    fn hedge(&mut self) {
        let is_first = self.in_vain.is_empty() && self.listened_to.len() == 1;
        if is_first && !self.ahead.is_empty() && self.messenger.gets.take_hedge() {
            let none =
                Patience { to_dial: Duration::ZERO, in_silence: Duration::ZERO, to_answer: Duration::ZERO };
            self.listened_to.iter_mut().for_each(|listening| listening.patience = none);
            self.ask_another();
        }
    }

    /// A node is overloaded. Another may not be; if a second one is, this client sends too much.
    fn make_way(&mut self, candidate: &Candidate, pause: Duration) {
        let (now, pause) = (Instant::now(), pause.min(OVERLOAD_PAUSE_MAX));
        self.messenger.memory.spare(candidate.address, now + pause);
        // The pause is shorter than the wait for a node that is away.
        self.ahead.retain(|next| !self.messenger.memory.doubts(next.address));
        if self.overloaded.replace(pause).is_some() || self.ahead.is_empty() {
            self.messenger.throttle.shrink(&candidate.name, pause, now);
        }
    }

    /// After the last candidate the first again, after a pause.
    fn go_round(&mut self, now: Instant) {
        self.ahead = self.to_ask_again().cloned().collect();
        self.round += 1;
        self.reached = false;
        let pause = self.messenger.settings.pause_before(self.round);
        // Spread by the request's random id, so that those who were refused together do not come back together.
        let per_mille = u32::try_from(self.call.id.0 % 1_000).unwrap_or_default();
        let spread = pause.min(OVERLOAD_PAUSE_MAX) * per_mille / 1_000;
        self.next_at = now + self.overloaded.take().map_or(pause, |asked| asked + spread);
    }

    /// Whoever is silent by now is asked later next time.
    fn note_silence(&mut self, now: Instant) {
        let messenger = self.messenger;
        for listening in &mut self.listened_to {
            let address = listening.candidate.address;
            if listening.patience_ends(now) <= now && !messenger.memory.avoids(address, now) {
                messenger.memory.failed(address, now, &messenger.settings);
            }
        }
    }

    /// Judges an attempt that ended: `Some` if the call ends with it.
    fn ended(&mut self, listening: Listening, went: Ended) -> Option<Result<Brought, ClientError>> {
        let sent = listening.is_sent();
        let candidate = listening.candidate;
        self.reached |= sent;
        match went {
            Ok(Response { state_version, is_draining, result: Ok(answer), wall_ms, .. }) => {
                if let Some(wall_ms) = wall_ms {
                    self.messenger.clock.observe(now_ms(), wall_ms);
                }
                if let Some(latencies) = self.messenger.latencies(&self.call.verb) {
                    let now = Instant::now();
                    latencies.add(candidate.address, now - listening.since, now);
                }
                self.messenger.heard(candidate.address, is_draining);
                let was_alone = self.in_vain.is_empty() && self.listened_to.is_empty();
                if let Some(token) =
                    self.call.writes_at.filter(|_| was_alone && matches!(answer, Answer::Written(_)))
                {
                    self.messenger.with_sent_once(candidate.address, |puts| puts.add(token, self.call.id));
                }
                let maybe_done_elsewhere = self.maybe_done || self.listened_to.iter().any(Listening::is_sent);
                return Some(Ok(Brought { answer, state_version, from: candidate, maybe_done_elsewhere }));
            }
            Ok(Response { result: Err(mut failure), state_version, is_draining, retry_after_ms, .. }) => {
                // A node with older metadata may not have heard of the bucket yet.
                if failure == Failure::UnknownBucket && state_version < self.call.map_version {
                    failure = Failure::QuorumNotMet { needed: 1, reached: 0, uncompared: 0 };
                }
                self.messenger.heard(candidate.address, is_draining);
                if let Some(ms) = retry_after_ms {
                    self.make_way(&candidate, Duration::from_millis(ms));
                }
                self.maybe_done |= failure.outcome() == Outcome::Unknown;
                let is_final = !failure.is_worth_retrying();
                self.in_vain.push(Attempt { node: candidate.name, trouble: Trouble::Failure(failure) });
                if is_final {
                    return Some(Err(self.give_up()));
                }
            }
            // The node is too old for this verb, which says nothing about its health.
            Err(trouble @ Trouble::Failure(_))
                if matches!(
                    self.call.verb,
                    Verb::Scan(_) | Verb::Records(_) | Verb::Digests(_) | Verb::Batch(_)
                ) =>
            {
                self.in_vain.push(Attempt { node: candidate.name, trouble });
            }
            Err(trouble) => {
                self.messenger.memory.failed(candidate.address, Instant::now(), &self.messenger.settings);
                self.maybe_done |=
                    sent && !matches!(&trouble, Trouble::Link(error) if surely_not_done(error));
                if !sent {
                    self.unreachable.insert(candidate.address);
                }
                self.in_vain.push(Attempt { node: candidate.name, trouble });
            }
        }
        self.next_at = Instant::now();
        None
    }

    fn is_over(&self) -> bool {
        self.listened_to.is_empty() && !self.wants_another()
    }

    /// Nobody did it: what that means.
    fn give_up(&mut self) -> ClientError {
        if matches!(self.call.verb, Verb::Keys(_) | Verb::Scan(_) | Verb::Records(_)) {
            let silent = self.listened_to.iter().map(|listening| &listening.candidate.address);
            silent.chain(&self.unreachable).for_each(|&address| self.messenger.memory.give_up(address));
        }
        let mut maybe_done = self.maybe_done;
        let mut reached = false;
        for listening in std::mem::take(&mut self.listened_to) {
            let sent = listening.is_sent();
            maybe_done |= sent;
            reached |= sent;
            let trouble = Trouble::Silent(listening.since.elapsed());
            self.in_vain.push(Attempt { node: listening.candidate.name, trouble });
        }
        let attempts = Attempts(std::mem::take(&mut self.in_vain));
        if maybe_done && matches!(self.call.verb, Verb::Put(_) | Verb::Batch(_) | Verb::Trace(Traced::Put(_)))
        {
            return ClientError::OutcomeUnknown { attempts };
        }
        verdict(attempts, reached || maybe_done)
    }
}

/// What it comes to when nothing was changed: the best-informed trouble stands for all.
pub(crate) fn verdict(attempts: Attempts, reached: bool) -> ClientError {
    let failure = attempts.0.iter().rev().find_map(|attempt| match &attempt.trouble {
        Trouble::Failure(failure) => Some(failure.clone()),
        _ => None,
    });
    let distrusted = attempts.0.iter().any(|attempt| {
        use LinkError::{NotAuthorised, Refused, WrongPeer};
        matches!(&attempt.trouble, Trouble::Link(NotAuthorised { .. } | Refused { .. } | WrongPeer { .. }))
    });
    match failure {
        Some(failure) => ClientError::Failed { failure, attempts },
        None if reached => ClientError::NoAnswer { attempts },
        None if distrusted => ClientError::NotAuthorised { attempts },
        None => ClientError::NoNodeReachable { attempts },
    }
}

/// Whether a link that failed so cannot have carried the request out.
pub(crate) fn surely_not_done(error: &LinkError) -> bool {
    !matches!(error, LinkError::Closed { .. } | LinkError::Malformed { .. } | LinkError::Deadline { .. })
}

/// In a task of its own, so that the request leaves even if its caller is busy with something else by then.
async fn dial_and_attempt(
    pool: Pool,
    address: SocketAddr,
    request: Request,
    deadline: Instant,
    sent: Arc<OnceLock<Sent>>,
) -> Ended {
    // The task ends when the set is dropped.
    let mut task = JoinSet::new();
    task.spawn(async move {
        let connection = pool.connection(address, Plane::Client, deadline).await.map_err(Trouble::Link)?;
        attempt(connection, request, deadline, sent).await
    });
    let ended = task.join_next().await.expect("one was spawned");
    ended.unwrap_or_else(|error| Err(Trouble::Strange(error.to_string())))
}

/// Asks one node, and waits until it answers or the link is lost.
async fn attempt(
    connection: Connection,
    mut request: Request,
    deadline: Instant,
    sent: Arc<OnceLock<Sent>>,
) -> Ended {
    let left = deadline.saturating_duration_since(Instant::now());
    let given = left.saturating_sub(WAY_BACK_MAX.min(left / 10));
    request.timeout_ms = u32::try_from(given.as_millis()).unwrap_or(u32::MAX).max(1);
    let protocol = connection.protocol();
    let request = encode_for(protocol, &request).map_err(too_old)?;
    let heard = connection.packets_heard();
    sent.get_or_init(|| Sent { connection: connection.clone(), at: Instant::now(), heard });
    let answer = connection.ask_without_deadline(request).await.map_err(Trouble::Link)?;
    decode_from(protocol, "response", &answer).map_err(|error| Trouble::Strange(error.to_string()))
}

/// The node is too old for this request, so nothing was sent.
pub(crate) fn too_old(error: TooOld) -> Trouble {
    Trouble::Failure(Failure::Refused { reason: format!("{error}; nothing was asked of it") })
}

/// The moment after so long; one that nobody lives to see, where the clock cannot say it.
pub(crate) fn deadline_after(timeout: Duration) -> Instant {
    const FAR: Duration = Duration::from_hours(24 * 365);
    Instant::now() + timeout.min(FAR)
}

/// What a definite answer of the cluster looks like from outside a call.
pub(crate) fn failed(failure: Failure) -> ClientError {
    ClientError::Failed { failure, attempts: Attempts::default() }
}
