//! The simulation's events and their queue.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use bytes::Bytes;
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::store::{StoreQuery, Ticket};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::Protocol;

use crate::links::Pair;

/// An event on one machine. It is dropped if the incarnation that it was scheduled for has ended.
#[derive(Debug)]
pub(crate) enum Local {
    /// An encoded envelope arrives, in this protocol.
    Deliver(Protocol, Bytes),
    /// A client, status or admin request arrives.
    Ask(Box<Input>),
    /// The node's timer fires.
    Wake,
    /// The simulator polls the node's status and counters.
    Poll,
    /// The streams to this machine may send more.
    Pump(usize),
    /// The round-trip times of the streams are sampled.
    Measure,
    /// The next operation of a lane is run.
    Lane(usize),
    /// A read is answered.
    Read(Ticket, Box<StoreQuery>),
    /// The running commit reaches the OS. A sync, if needed, takes this many more microseconds.
    Written(u64),
    /// The running commit is synced.
    Synced,
    /// Buffered writes are due to be synced.
    Flush,
    /// The node is ready for its next queued event.
    Next,
}

#[derive(Debug)]
pub(crate) enum Event {
    /// An event for one incarnation of a machine.
    Local { machine: usize, incarnation: u64, what: Local },
    /// A connection attempt completes.
    Connect(Pair),
    /// A broken connection is detected.
    Disconnect(Pair),
    /// A reply reaches its caller.
    Replied(CallId, Box<Reply>),
    /// A timer of the driver fires.
    Alarm(Alarm),
}

/// A timer set by the simulation's driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alarm {
    /// A client sends its next request.
    Client(usize),
    /// A client's call times out.
    Attempt(usize, CallId),
    /// A client retries after a failed attempt.
    Again(usize, CallId),
    /// Wakes the scanner, unless it has set a later alarm.
    Scanner(u64),
    /// Wakes the client of gateway commands that set this alarm.
    Command(u64),
    /// Wakes a client of conditional writes.
    Conditional(u64),
    /// Starts a burst of conditional writes on this key, or on the current one.
    Burst(Option<usize>),
    /// Wakes a client of typed keys.
    Typed(u64),
    /// Starts a burst on the current typed key.
    TypedBurst,
    /// Wakes a racing client.
    Race(u64),
    /// A gateway sends or retries this command.
    Gateway(usize),
    /// A symptom of a gray failure begins or ends.
    Symptoms,
    /// A partition is being purged or moved, which is a good moment for a burst.
    Aim(PartitionId),
    /// A rolling upgrade takes its next step.
    Upgrade,
    /// An administrator takes its next action.
    Administrator(usize),
    /// An administrator's call times out.
    AdminTimeout(usize, CallId),
    /// A machine is lost permanently.
    Loss,
    /// Several machines are lost permanently.
    Disaster,
    /// A zone loses its disks, if the ring tolerates that now.
    ZoneLoss,
    /// The machine at this position is started again.
    Restart(usize),
    /// A scheduled fault begins.
    Begin(usize),
    /// A scheduled fault ends.
    End(usize),
    /// The driver's wait ends.
    Pause,
}

#[derive(Debug)]
struct Queued {
    at_us: u64,
    sequence: u64,
    event: Event,
}

impl PartialEq for Queued {
    fn eq(&self, other: &Self) -> bool {
        self.sequence == other.sequence
    }
}

impl Eq for Queued {}

impl PartialOrd for Queued {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Queued {
    /// Orders by time, then by insertion. Reversed, so that the max-heap yields the earliest event.
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at_us, other.sequence).cmp(&(self.at_us, self.sequence))
    }
}

/// The scheduled events, in time order.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    heap: BinaryHeap<Queued>,
    next_sequence: u64,
}

impl Queue {
    /// Schedules an event at a simulated time.
    pub(crate) fn push(&mut self, at_us: u64, event: Event) {
        self.next_sequence += 1;
        self.heap.push(Queued { at_us, sequence: self.next_sequence, event });
    }

    /// The next event and its time.
    pub(crate) fn pop(&mut self) -> Option<(u64, Event)> {
        self.heap.pop().map(|queued| (queued.at_us, queued.event))
    }
}
