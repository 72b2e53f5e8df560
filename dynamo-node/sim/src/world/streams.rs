//! Connections as QUIC streams. Nothing is lost while a connection lasts: a lost packet
//! or a cut delays a message, and all behind it in its lane.
//!
//! As in the transport, a message waits in its lane's queue, where it can expire, until the lane's window has room.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Backlog, Body, expiry_ms};
use dynamo_types::wire::Protocol;
use dynamo_types::wire::frame::Traffic;

use super::World;
use super::distance::Distance;
use crate::event::Local;
use crate::links::Pair;
use crate::network::Delivery;

const PACKET_BYTES: u64 = 1_200;
const HEADER_BYTES: u64 = 60;
const LAN_BYTES_PER_SECOND: u64 = 50_000_000;

/// QUIC's probe timeout allows for this delay of an acknowledgement.
const ACK_DELAY_US: u64 = 25_000;

// These mirror the transport's `link/lane.rs`.
const WINDOW_BYTES_MIN: u64 = 32 * 1024;
const SCHEDULING_DELAY_US: u64 = 50_000;
const STANDING_QUEUE_US: u64 = 100_000;

/// While less is outstanding on a near link, the daemon sends values in the lane of control traffic.
const SHARED_BYTES_MAX: u64 = 64 * 1024;

// The daemon samples its queues this often, and ignores shorter delays.
const SAMPLE_US: u64 = 10_000;
const DELAY_MIN_US: u64 = 20_000;

/// What is wrong with one direction of a link.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Impairment {
    pub(crate) delay_us: u64,
    pub(crate) loss_per_mille: u64,
    pub(crate) bytes_per_second: Option<u64>,
    pub(crate) is_cut: bool,
    /// The connection is closed, and cannot be opened.
    pub(crate) is_closed: bool,
}

/// All maps are by sender and receiver.
#[derive(Debug, Default)]
pub(super) struct Streams {
    impairments: BTreeMap<(usize, usize), Impairment>,
    senders: BTreeMap<(usize, usize), Sender>,
    pub(super) distances: BTreeMap<(usize, usize), Distance>,
}

#[derive(Debug, Default)]
struct Sender {
    /// By priority.
    lanes: [Lane; 3],
    busy_until_us: u64,
    wake_us: u64,
    next_sample_us: u64,
    reported: Backlog,
}

#[derive(Debug, Default)]
struct Lane {
    queue: VecDeque<Message>,
    /// What QUIC has taken and not sent yet.
    buffer: VecDeque<Message>,
    unconfirmed_bytes: u64,
    /// When each receipt is due, and for how many bytes.
    receipts: VecDeque<(u64, u64)>,
    last_arrival_us: u64,
}

#[derive(Debug)]
struct Message {
    payload: (Protocol, Bytes),
    unsent_bytes: u64,
    queued_us: u64,
    expires_us: u64,
}

#[derive(Debug, Clone, Copy)]
struct Path {
    bytes_per_second: u64,
    round_trip_us: u64,
}

impl Path {
    fn bytes_in(self, us: u64) -> u64 {
        self.bytes_per_second * us / 1_000_000
    }

    fn us_for(self, bytes: u64) -> u64 {
        bytes * 1_000_000 / self.bytes_per_second
    }
}

impl Streams {
    pub(super) fn impairment(&self, from: usize, to: usize) -> Impairment {
        self.impairments.get(&(from, to)).copied().unwrap_or_default()
    }
}

impl Lane {
    fn queued_bytes(&self) -> u64 {
        self.queue.iter().map(|message| message.unsent_bytes).sum()
    }

    fn outstanding_bytes(&self) -> u64 {
        self.queued_bytes() + self.unconfirmed_bytes
    }

    fn confirm(&mut self, now_us: u64) {
        let due = self.receipts.partition_point(|&(at_us, _)| at_us <= now_us);
        self.unconfirmed_bytes -= self.receipts.drain(..due).map(|(_, bytes)| bytes).sum::<u64>();
    }

    /// Hands QUIC what the window allows. Returns how many messages had expired.
    fn fill_window(&mut self, now_us: u64, path: Path) -> u64 {
        let window = WINDOW_BYTES_MIN + path.bytes_in(path.round_trip_us * 5 / 2 + SCHEDULING_DELAY_US);
        let mut expired = 0;
        while self.unconfirmed_bytes < window
            && let Some(message) = self.queue.pop_front()
        {
            if message.expires_us <= now_us {
                expired += 1;
            } else {
                self.unconfirmed_bytes += message.unsent_bytes;
                self.buffer.push_back(message);
            }
        }
        expired
    }

    /// The transport's estimate, which ignores the length of a young queue.
    fn delay_ms(&self, now_us: u64, path: Path) -> u64 {
        let mut delay_us = self.queue.front().map_or(0, |head| now_us - head.queued_us);
        if delay_us >= STANDING_QUEUE_US {
            delay_us = delay_us.max(path.us_for(self.queued_bytes()));
        }
        let in_flight = WINDOW_BYTES_MIN + path.bytes_in(path.round_trip_us);
        delay_us += path.us_for(self.unconfirmed_bytes.saturating_sub(in_flight));
        if delay_us < DELAY_MIN_US { 0 } else { delay_us / 1_000 }
    }
}

impl Sender {
    /// The backlog, if a sample is due and differs from the last.
    fn sample(&mut self, now_us: u64, path: Path) -> Option<Backlog> {
        if now_us < self.next_sample_us {
            return None;
        }
        self.next_sample_us = now_us + SAMPLE_US;
        let [control_ms, values_ms, _] = self.lanes.each_ref().map(|lane| lane.delay_ms(now_us, path));
        let backlog = Backlog { control_ms, values_ms: values_ms.max(control_ms), bulk_ms: 0 };
        (std::mem::replace(&mut self.reported, backlog) != backlog).then_some(backlog)
    }

    fn is_idle(&self) -> bool {
        self.reported == Backlog::default()
            && self.lanes.iter().all(|lane| lane.queue.is_empty() && lane.buffer.is_empty())
    }
}

impl World {
    /// Replaces the impairments of all links.
    pub(crate) fn impair(&mut self, impairments: BTreeMap<(usize, usize), Impairment>) {
        self.streams.impairments = impairments;
        for pair in Pair::all(self.machines.len()) {
            if self.streams.impairment(pair.low, pair.high).is_closed {
                self.disconnect(pair);
            }
        }
        self.update_links();
    }

    /// Drops what a lost connection had yet to send, and its measurements.
    pub(super) fn reset_streams(&mut self, from: usize, to: usize) {
        self.streams.senders.entry((from, to)).and_modify(|sender| sender.lanes = Default::default());
        self.streams.distances.entry((from, to)).and_modify(Distance::reset);
    }

    pub(super) fn enqueue(&mut self, from: usize, to: usize, body: &Body, payload: (Protocol, Bytes)) {
        let bytes = payload.1.len();
        let queued_us = self.now_us;
        self.bytes_sent += bytes as u64;
        let is_near = self.streams.distances.get(&(from, to)).is_none_or(Distance::is_near);
        let [control, values, background] = &mut self.streams.senders.entry((from, to)).or_default().lanes;
        let shares_lane =
            is_near && control.outstanding_bytes() + values.outstanding_bytes() < SHARED_BYTES_MAX;
        let (traffic, expiry_ms) = match body.traffic(bytes) {
            Traffic::Control | Traffic::Values if shares_lane => {
                (Traffic::Control, expiry_ms(Traffic::Control, 0))
            }
            traffic => (traffic, body.expires_after_ms(bytes)),
        };
        let lane = match traffic {
            Traffic::Control => control,
            Traffic::Values => values,
            Traffic::Background => background,
        };
        let expires_us = queued_us + expiry_ms * 1_000;
        let unsent_bytes = bytes as u64 + HEADER_BYTES;
        lane.queue.push_back(Message { payload, unsent_bytes, queued_us, expires_us });
        self.pump(from, to);
    }

    /// Sends what the link takes now, reports the backlog, and schedules the next call.
    pub(super) fn pump(&mut self, from: usize, to: usize) {
        let mut sender = std::mem::take(self.streams.senders.entry((from, to)).or_default());
        let now_us = self.now_us;
        let path = self.path(from, to);
        let incarnation = self.machine(from).incarnation;
        let gets_receipts = !self.is_cut(to, from) && self.machine(to).frozen_until_us <= now_us;
        for lane in &mut sender.lanes {
            if gets_receipts {
                lane.confirm(now_us);
            }
            if let expired @ 1.. = lane.fill_window(now_us, path) {
                self.coverage.add("message expired in its queue", expired);
                self.trace.line(now_us, Some(from), || format!("{expired} messages to n{} expire", to + 1));
            }
        }
        if !self.is_cut(from, to) {
            self.send_packets(from, to, &mut sender, path);
        }
        if let Some(backlog) = sender.sample(now_us, path) {
            let input = Input::Backlog(self.machine(to).me.node, backlog);
            self.schedule_event(from, incarnation, 0, Local::Ask(Box::new(input)));
        }
        let wake_us =
            if sender.busy_until_us > now_us { sender.busy_until_us } else { sender.next_sample_us };
        if !sender.is_idle() && (sender.wake_us <= now_us || wake_us < sender.wake_us) {
            sender.wake_us = wake_us;
            self.schedule_event(from, incarnation, wake_us - now_us, Local::Pump(to));
        }
        self.streams.senders.insert((from, to), sender);
    }

    /// Fills the link for the next millisecond, so that urgent messages can overtake the rest.
    fn send_packets(&mut self, from: usize, to: usize, sender: &mut Sender, path: Path) {
        let Some(incarnation) = self.peer_incarnation(from, to) else { return };
        for lane in &mut sender.lanes {
            while sender.busy_until_us <= self.now_us + 1_000
                && let Some(mut message) = lane.buffer.pop_front()
            {
                let bytes = message.unsent_bytes.min(PACKET_BYTES);
                message.unsent_bytes -= bytes;
                sender.busy_until_us = sender.busy_until_us.max(self.now_us) + path.us_for(bytes);
                let arrival_us = sender.busy_until_us + self.transit_us(from, to, path);
                lane.last_arrival_us = lane.last_arrival_us.max(arrival_us);
                let receipt_us = lane.last_arrival_us + self.latency_us(to, from);
                let previous_us = lane.receipts.back().map_or(0, |&(at_us, _)| at_us);
                lane.receipts.push_back((receipt_us.max(previous_us), bytes));
                if message.unsent_bytes == 0 {
                    self.deliver_at(to, incarnation, lane.last_arrival_us, message.payload);
                } else {
                    lane.buffer.push_front(message);
                }
            }
        }
    }

    /// How long a packet takes, with its retransmissions.
    fn transit_us(&mut self, from: usize, to: usize, path: Path) -> u64 {
        let mut transit_us = self.latency_us(from, to) + self.rng.between(100, self.setup.delay_max_us);
        let mut timeout_us = path.round_trip_us * 9 / 8 + ACK_DELAY_US;
        while self.rng.chance(self.streams.impairment(from, to).loss_per_mille) {
            transit_us += timeout_us;
            // Acknowledgements of other packets keep the backoff from growing further.
            timeout_us = (2 * timeout_us).min(path.round_trip_us + 16 * ACK_DELAY_US);
        }
        while self.network.has_faults() {
            match self.network.delivery(from, to, self.now_us, &mut self.rng) {
                Delivery::Lost => transit_us += timeout_us,
                Delivery::Once(at_us) | Delivery::Twice(at_us, _) => return transit_us + at_us - self.now_us,
            }
        }
        transit_us
    }

    pub(super) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.streams.impairment(from, to).is_cut || self.network.is_cut(from, to)
    }

    fn latency_us(&self, from: usize, to: usize) -> u64 {
        let setup = &self.setup;
        let distance_us = setup.wan.map_or(0, |wan| wan.latency_us(setup.zone_of(from), setup.zone_of(to)));
        distance_us + self.streams.impairment(from, to).delay_us
    }

    pub(super) fn round_trip_us(&self, from: usize, to: usize) -> u64 {
        self.latency_us(from, to) + self.latency_us(to, from) + super::zones::LAN_ROUND_TRIP_US
    }

    fn path(&self, from: usize, to: usize) -> Path {
        let usual = match self.setup.wan {
            Some(wan) if self.setup.zone_of(from) != self.setup.zone_of(to) => wan.bytes_per_second,
            _ => LAN_BYTES_PER_SECOND,
        };
        let bytes_per_second = self.streams.impairment(from, to).bytes_per_second.unwrap_or(usual);
        Path { bytes_per_second, round_trip_us: self.round_trip_us(from, to) }
    }
}
