//! The unanswered requests of one client. They queue by key, run concurrently as far as the budget allows, and are answered in order.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use dynamo_types::key::VALUE_BYTES_MAX_DEFAULT;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};

use super::{Charge, Priority, SMALL_BYTES};
use crate::gateway::access::Access;
use crate::gateway::arrival::{Arrival, Receipt, Timeline};

/// The maximum number of concurrent requests per client.
pub(in crate::gateway) const CONCURRENCY_MAX: usize = 64;

/// The maximum number of pipelined requests that await a reply.
const UNANSWERED_MAX: usize = 1024;

/// The limit on buffered replies for a client that reads only after sending everything.
const UNREAD_BYTES_MAX: usize = 64 << 20;

/// The approximate memory of a running request, excluding its arguments and reply.
const OVERHEAD_BYTES: usize = 2048;

/// The key and access mode of a request, used to order it against others.
pub(in crate::gateway) struct Claim {
    /// `None`: more than one key, or the connection itself.
    pub(in crate::gateway) key: Option<Bytes>,
    pub(in crate::gateway) access: Access,
    /// Whether the reply may contain a stored value.
    pub(in crate::gateway) returns_value: bool,
}

impl Claim {
    /// Runs alone.
    pub(in crate::gateway) fn exclusive() -> Self {
        Self { key: None, access: Access::Read, returns_value: false }
    }
}

/// The work of one request.
pub(in crate::gateway) trait Job<T>: Sized + Send + 'static {
    fn run(self) -> impl Future<Output = T> + Send + 'static;

    /// How many of the first jobs in a key's queue can share their work. The first one writes.
    fn batch_len<'a>(_queue: impl Iterator<Item = &'a Self> + Clone) -> usize {
        1
    }

    /// Does the shared work. Returns the remaining work of each job, which is not batched again.
    fn run_batch(batch: Vec<Self>) -> impl Future<Output = Vec<Self>> + Send + 'static {
        ready(batch)
    }
}

impl<T: 'static> Job<T> for BoxFuture<'static, T> {
    fn run(self) -> impl Future<Output = T> + Send + 'static {
        self
    }
}

struct Slot<T> {
    claim: Claim,
    charge: Charge,
    reply: Option<T>,
}

#[derive(Clone, Copy)]
struct Ticket {
    number: usize,
    access: Access,
    receipt: Receipt,
}

enum Progress<T, J> {
    Reply(usize, T),
    Batch(Vec<Ticket>, Vec<J>),
}

/// The unfinished requests for one key. Reads overlap, and a write runs alone.
struct Queue<J> {
    waiting: VecDeque<(Ticket, J)>,
    running: usize,
    /// The access mode of the running requests.
    access: Access,
    /// Each key has its own, so that progress on other keys does not hide a stall.
    timeline: Timeline,
}

impl<J> Queue<J> {
    fn is_ready(&self) -> bool {
        self.waiting.front().is_some_and(|(ticket, _)| {
            self.running == 0 || (self.access, ticket.access) == (Access::Read, Access::Read)
        })
    }

    fn start_next<T: 'static>(&mut self) -> Option<BoxFuture<'static, Progress<T, J>>>
    where
        J: Job<T>,
    {
        let &(Ticket { number, access, receipt }, _) = self.waiting.front()?;
        if !self.is_ready() {
            return None;
        }
        self.running += 1;
        self.access = access;
        let arrival = self.timeline.start(receipt, Arrival::now());
        // A batch has one arrival, which must not precede the receipt of any of its jobs.
        let received = self.waiting.iter().take_while(|(ticket, _)| ticket.receipt.earliest <= arrival.at);
        if access == Access::Write
            && self.waiting.len() > 1
            && let len @ 2.. = J::batch_len(received.map(|(_, job)| job))
        {
            let (tickets, jobs) = self.waiting.drain(..len).unzip();
            return Some(
                arrival.scope(J::run_batch(jobs)).map(|rest| Progress::Batch(tickets, rest)).boxed(),
            );
        }
        let (_, job) = self.waiting.pop_front()?;
        Some(arrival.scope(job.run()).map(move |reply| Progress::Reply(number, reply)).boxed())
    }
}

pub(in crate::gateway) struct Pipeline<T, J = BoxFuture<'static, T>> {
    /// The unanswered requests, oldest first.
    slots: VecDeque<Slot<T>>,
    /// The number of the first slot.
    first: usize,
    /// The sum of the slots' charges.
    held: usize,
    /// How many slots may return a value.
    with_values: usize,
    queues: HashMap<Option<Bytes>, Queue<J>>,
    /// The keys whose next request may be able to start.
    ready: VecDeque<Option<Bytes>>,
    running: FuturesUnordered<BoxFuture<'static, Progress<T, J>>>,
    /// A decaying maximum of the sizes of recent replies with values.
    reply_bytes: usize,
    size_of: fn(&T) -> usize,
    /// Follows the timelines of all keys.
    timeline: Timeline,
}

impl<T: 'static> Pipeline<T> {
    /// [`Self::push`] for a request that shares no work.
    pub(in crate::gateway) fn start(
        &mut self,
        claim: Claim,
        charge: Charge,
        receipt: Receipt,
        reply: impl Future<Output = T> + Send + 'static,
    ) {
        self.push(claim, charge, receipt, reply.boxed());
    }
}

impl<T: 'static, J: Job<T>> Pipeline<T, J> {
    pub(in crate::gateway) fn new(size_of: fn(&T) -> usize) -> Self {
        Self {
            slots: VecDeque::new(),
            first: 0,
            held: 0,
            with_values: 0,
            queues: HashMap::new(),
            ready: VecDeque::new(),
            running: FuturesUnordered::new(),
            reply_bytes: VALUE_BYTES_MAX_DEFAULT,
            size_of,
            timeline: Timeline::default(),
        }
    }

    pub(in crate::gateway) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Returns whether a request may be added now, and if so adds its expected reply to `charge`. A client
    /// that has read all its replies may always add one, so it never waits for other clients. `priority`
    /// overrides the default, which depends on the memory held.
    pub(in crate::gateway) fn admit(
        &self,
        claim: &Claim,
        charge: &Charge,
        unread: usize,
        priority: Option<Priority>,
    ) -> bool {
        if self.is_empty() && unread < SMALL_BYTES {
            return true;
        }
        if !self.has_slot_for(claim) {
            return false;
        }
        // The core copies a value into a record and into the messages to the replicas.
        let needed =
            OVERHEAD_BYTES + 2 * charge.bytes() + if claim.returns_value { self.reply_bytes } else { 0 };
        let held = unread + self.held;
        held < UNREAD_BYTES_MAX
            && charge.try_add(needed, priority.unwrap_or(Priority::for_held_bytes(held + needed)))
    }

    fn has_slot_for(&self, claim: &Claim) -> bool {
        // The size of a value is only estimated, so few of them may be outstanding.
        (!claim.returns_value || self.with_values < CONCURRENCY_MAX)
            && self.slots.len() < UNANSWERED_MAX
            && self.slots.front().is_none_or(|first| first.claim.key.is_some() && claim.key.is_some())
            && (self.queues.len() < CONCURRENCY_MAX || self.queues.contains_key(&claim.key))
    }

    /// Adds an admitted request. It starts only in [`Self::next`], so that those added meanwhile can share its work.
    pub(in crate::gateway) fn push(&mut self, claim: Claim, charge: Charge, receipt: Receipt, job: J) {
        let empty =
            Queue { waiting: VecDeque::new(), running: 0, access: Access::Read, timeline: self.timeline };
        let queue = self.queues.entry(claim.key.clone()).or_insert(empty);
        let number = self.first.wrapping_add(self.slots.len());
        queue.waiting.push_back((Ticket { number, access: claim.access, receipt }, job));
        if queue.waiting.len() == 1 && queue.is_ready() {
            self.ready.push_back(claim.key.clone());
        }
        self.held += charge.bytes();
        self.with_values += usize::from(claim.returns_value);
        self.slots.push_back(Slot { claim, charge, reply: None });
    }

    /// The next reply, or `None` if all requests are answered. Cancel-safe.
    pub(in crate::gateway) async fn next(&mut self) -> Option<T> {
        while self.slots.front()?.reply.is_none() {
            self.start_ready();
            let progress = self.running.next().await?;
            self.record(progress).expect("a running request has a slot and a queue");
        }
        let Slot { claim, charge, reply } = self.slots.pop_front()?;
        self.first = self.first.wrapping_add(1);
        self.held -= charge.bytes();
        if claim.returns_value {
            self.with_values -= 1;
            self.reply_bytes = charge.bytes().max(self.reply_bytes - self.reply_bytes / 4);
        }
        if self.is_empty() {
            self.slots.shrink_to(CONCURRENCY_MAX);
        }
        reply
    }

    fn start_ready(&mut self) {
        while self.running.len() < CONCURRENCY_MAX
            && let Some(key) = self.ready.pop_front()
        {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            self.running.extend(queue.start_next());
            self.timeline.follow(&queue.timeline);
            if queue.is_ready() {
                self.ready.push_back(key);
            }
        }
    }

    fn record(&mut self, progress: Progress<T, J>) -> Option<()> {
        let number = match &progress {
            Progress::Reply(number, _) => *number,
            Progress::Batch(tickets, _) => tickets.first()?.number,
        };
        let slot = self.slots.get_mut(number.wrapping_sub(self.first))?;
        let queue = self.queues.get_mut(&slot.claim.key)?;
        let was_ready = queue.is_ready();
        queue.running -= 1;
        match progress {
            Progress::Reply(_, reply) => {
                let bytes = (self.size_of)(&reply);
                self.held = self.held - slot.charge.bytes() + bytes;
                slot.charge.set(bytes);
                slot.reply = Some(reply);
            }
            Progress::Batch(tickets, rest) => {
                tickets.into_iter().zip(rest).rev().for_each(|request| queue.waiting.push_front(request));
            }
        }
        if queue.running == 0 && queue.waiting.is_empty() {
            self.queues.remove(&slot.claim.key);
        } else if queue.is_ready() && !was_ready {
            self.ready.push_front(slot.claim.key.clone());
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use futures_util::future::pending;
    use tokio::sync::oneshot;
    use tokio::time::Instant;

    use super::super::Pool;
    use super::*;
    use crate::gateway::arrival::LATE;

    fn claim(key: &str, access: Access) -> Claim {
        Claim { key: Some(key.to_owned().into()), access, returns_value: access == Access::Read }
    }

    #[test]
    fn a_request_waits_only_for_its_own_key_and_replies_stay_in_order() {
        use Access::{Read, Write};
        let pool = Pool::new(1 << 30);
        let started = Arc::new(Mutex::new(Vec::new()));
        let mut pipeline = Pipeline::<usize>::new(|_| 1);
        let mut gates = HashMap::new();
        let requests =
            [("a", Write), ("a", Read), ("a", Read), ("a", Write), ("a", Read), ("b", Write), ("b", Write)];
        for (number, (key, access)) in requests.into_iter().enumerate() {
            let claim = claim(key, access);
            let charge = pool.charge();
            let started = Arc::clone(&started);
            assert!(pipeline.admit(&claim, &charge, 0, None));
            let (gate, opened) = oneshot::channel::<()>();
            gates.insert(number, gate);
            pipeline.start(claim, charge, Receipt::at(Instant::now()), async move {
                started.lock().unwrap().push(number);
                opened.map(|_| number).await
            });
        }
        assert!(!pipeline.admit(&Claim::exclusive(), &pool.charge(), 0, None));
        // Completes the given requests. Returns the requests that start and the replies that are released.
        let mut finish = |numbers: &[usize]| {
            gates.retain(|number, _| !numbers.contains(number));
            let replies: Vec<_> = (0..20).filter_map(|_| pipeline.next().now_or_never().flatten()).collect();
            (std::mem::take(&mut *started.lock().unwrap()), replies)
        };
        assert_eq!(finish(&[]), (vec![0, 5], vec![]));
        assert_eq!(finish(&[5, 6]), (vec![6], vec![]));
        assert_eq!(finish(&[0]), (vec![1, 2], vec![0]));
        assert_eq!(finish(&[2]), (vec![], vec![]));
        assert_eq!(finish(&[1]), (vec![3], vec![1, 2]));
        assert_eq!(finish(&[3, 4]), (vec![4], vec![3, 4, 5, 6]));
        assert_eq!(pool.used(), 0);
    }

    #[tokio::test]
    async fn progress_on_another_key_does_not_hide_a_stall() {
        let pool = Pool::new(1 << 30);
        let mut pipeline = Pipeline::<Arrival>::new(|_| 1);
        let receipt = Receipt::at(Instant::now());
        let steady = [("steady", LATE / 4); 5];
        for (key, takes) in [("stalled", LATE), ("stalled", Duration::ZERO)].into_iter().chain(steady) {
            let job = tokio::time::sleep(takes).map(|()| Arrival::current());
            pipeline.start(claim(key, Access::Write), pool.charge(), receipt, job);
        }
        let stalled = pipeline.next().await.unwrap();
        let behind = pipeline.next().await.unwrap();
        assert_eq!(behind.at - stalled.at, Duration::from_micros(1));
    }

    #[test]
    fn waiting_requests_are_limited_in_number_and_by_the_budget() {
        let admitted = |budget, keys: usize, access| {
            let pool = Pool::new(budget);
            let mut pipeline = Pipeline::<()>::new(|()| 0);
            pipeline.reply_bytes = 0;
            for number in 0..2 * UNANSWERED_MAX {
                let claim = claim(&(number % keys).to_string(), access);
                let charge = pool.charge();
                if pipeline.admit(&claim, &charge, 0, None) {
                    pipeline.start(claim, charge, Receipt::at(Instant::now()), pending());
                }
            }
            pipeline.slots.len()
        };
        assert_eq!(admitted(1 << 30, 1, Access::Write), UNANSWERED_MAX);
        assert_eq!(admitted(1 << 30, 1, Access::Read), CONCURRENCY_MAX);
        assert_eq!(admitted(1 << 30, usize::MAX, Access::Write), CONCURRENCY_MAX);
        assert_eq!(admitted(8 * OVERHEAD_BYTES, 1, Access::Write), 8);
    }
}
