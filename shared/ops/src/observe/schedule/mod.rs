//! Decides which requests to send to which node, and when. No I/O.
//!
//! | topic | interval |
//! |---|---|
//! | latest 1 s samples; status, background work and the outcomes of requests | every tick |
//! | older 1 s samples | backfilled page by page, oldest first, two nodes at a time |
//! | 10 s samples | backfilled likewise, then every 10 s |
//! | repair status | 3 s |
//! | audit log | 5 s |
//! | keys with siblings | one page every 10 s, from nodes that have any; in [`Focus`], larger pages as often as the details |
//! | cluster view | 1 s, from one node |
//! | cluster metadata, ring | from one node when the version changes; the ring also while rebalancing |
//! | details: clients, replication, conditional writes, slow requests | 250 ms per node in the cluster, from 2 to 30 s; 1 s for the node in [`Focus`] |
//! | bucket usage, and settings if the version has changed | as the details, from one node |

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::wire::conflict::{CONFLICTS_PAGE_MAX, ConflictsAsked};
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::observed::slowlog::SlowLogQuery;
use dynamo_types::wire::telemetry::{Resolution, Since, Start};

use super::collector::{CLUSTER_DETAILS, Collector, MEMBER_DETAILS, SERVICE};

/// Seconds of history in the first request: enough to fill a screen.
const INITIAL_SECONDS: u32 = 90;

/// The limit on concurrent requests for history pages.
const BACKFILL_IN_FLIGHT_MAX: usize = 2;

const AUDIT_LINES_PER_PAGE: u32 = 200;

const CONFLICTS_PER_PAGE: u32 = 256;

/// Slow requests fetched from the whole cluster per round, unless they are in [`Focus`].
const SLOW_PER_ROUND: u64 = 512;

/// A tick that is this early still counts.
const JITTER_MS: u64 = 100;

/// What the user is looking at, and is therefore polled more closely.
#[derive(Debug, Clone, Copy, Default)]
pub struct Focus {
    pub node: Option<SocketAddr>,
    pub slow_log: bool,
    pub conflicts: bool,
}

/// A group of queries. At most one request per node and topic is in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    Seconds,
    PastSeconds,
    Tens,
    Status,
    Repair,
    Audit,
    Conflicts,
    Map,
    Cluster,
    Ring,
    MemberDetails,
    ClusterDetails,
}

#[derive(Debug)]
pub(super) struct Request {
    pub(super) address: SocketAddr,
    pub(super) topic: Topic,
    pub(super) queries: Vec<Query>,
}

/// The cursors and request times of all topics.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// Requests for the caller to send. They already count as in flight.
    pub(super) outbox: Vec<Request>,
    pub(super) in_flight: BTreeSet<(SocketAddr, Topic)>,
    /// Without an address, the topic is requested from any one node.
    requested_ms: BTreeMap<(Option<SocketAddr>, Topic), u64>,
    next_page: BTreeMap<(SocketAddr, Topic), Query>,
    nodes: BTreeMap<SocketAddr, Progress>,
    round_robin: BTreeMap<Topic, usize>,
    /// The metadata versions at which the settings were last requested and received.
    settings_requested: Option<u64>,
    settings_received: Option<u64>,
}

#[derive(Debug, Default)]
struct Progress {
    is_backfilled: bool,
    /// Whether it answered the last request for details.
    has_details: bool,
    conflicts_cursor: Option<(BucketId, Key)>,
    slow_cursor: u64,
    is_slow_log_complete: bool,
}

pub(super) fn telemetry(resolution: Resolution, start: Start) -> Query {
    Query::Telemetry(Since { resolution, start })
}

impl Schedule {
    /// Queues the requests that are due, except those for details.
    pub(super) fn plan(&mut self, now_ms: u64, collector: &Collector) {
        for (address, _) in collector.polled() {
            self.request(
                address,
                Topic::Seconds,
                &[telemetry(Resolution::Second, Start::Newest(INITIAL_SECONDS))],
            );
            self.request(address, Topic::Status, &[Query::Status, Query::Background, SERVICE]);
            // Request nothing else until the node has responded once.
            if !self.next_page.contains_key(&(address, Topic::Seconds)) {
                continue;
            }
            let has_tens = self.next_page.contains_key(&(address, Topic::Tens));
            let tens = telemetry(Resolution::Ten, Start::Oldest);
            for (topic, is_wanted, every_ms, query) in [
                (Topic::Repair, true, 3_000, Query::Repair),
                (Topic::Audit, true, 5_000, Query::Audit { after: 0, limit: AUDIT_LINES_PER_PAGE }),
                (Topic::Tens, has_tens, 10_000, tens.clone()),
            ] {
                if is_wanted && self.take_turn(now_ms, Some(address), topic, every_ms) {
                    self.request(address, topic, &[query]);
                }
            }
            if has_tens || self.backfills() >= BACKFILL_IN_FLIGHT_MAX {
                continue;
            }
            if self.nodes.entry(address).or_default().is_backfilled {
                self.request(address, Topic::Tens, &[tens]);
            } else {
                self.request(address, Topic::PastSeconds, &[telemetry(Resolution::Second, Start::Oldest)]);
            }
        }
        self.plan_metadata(now_ms, collector);
    }

    /// Asks the seeds that are not polled for the members' addresses, all of which may have changed.
    pub(super) fn plan_discovery(&mut self, collector: &Collector, seeds: Vec<SocketAddr>) {
        let polled = collector.addresses();
        for seed in seeds.into_iter().filter(|seed| !polled.contains_key(seed)) {
            self.request(seed, Topic::Map, &[Query::Map]);
        }
    }

    /// Requests metadata from one responsive node, or from all nodes if none is known to be up.
    fn plan_metadata(&mut self, now_ms: u64, collector: &Collector) {
        let up = collector.up(now_ms);
        let wants_map =
            collector.map.as_ref().is_none_or(|map| collector.newest_version() > Some(map.version));
        let wants_ring = collector.cluster.as_ref().is_some_and(|view| {
            view.operations.iter().any(|operation| !operation.state.is_over())
                || collector.ring.as_ref().is_none_or(|ring| ring.ring_version < view.ring_version)
        });
        for (topic, is_wanted, every_ms, queries) in [
            (Topic::Map, wants_map, 1_000 - JITTER_MS, [Query::Map]),
            (Topic::Cluster, true, 1_000 - JITTER_MS, [Query::Cluster]),
            (Topic::Ring, wants_ring && !up.is_empty(), 2_000, [Query::Ring]),
        ] {
            if is_wanted && self.take_turn(now_ms, None, topic, every_ms) {
                let chosen = if topic == Topic::Map { up.first().copied() } else { self.next_of(topic, &up) };
                match chosen {
                    Some(address) => self.request(address, topic, &queries),
                    None => {
                        collector.polled().for_each(|(address, _)| self.request(address, topic, &queries));
                    }
                }
            }
        }
    }

    /// Queues the requests for details that are due.
    pub(super) fn plan_details(&mut self, now_ms: u64, collector: &Collector, focus: Focus) {
        let mut up = collector.up(now_ms);
        let count = collector.addresses().len().max(1) as u64;
        let interval_ms = (count * 250).clamp(2_000, 30_000) - JITTER_MS;
        for &address in &up {
            if collector.source(address).has_conflicts() {
                self.plan_conflicts(now_ms, address, focus.conflicts.then_some(interval_ms));
            }
            let refetches = focus.slow_log && !self.nodes.entry(address).or_default().is_slow_log_complete;
            let every_ms = if focus.node == Some(address) { 1_000 - JITTER_MS } else { interval_ms };
            if self.in_flight.contains(&(address, Topic::MemberDetails))
                || !self.take_turn(
                    now_ms,
                    Some(address),
                    Topic::MemberDetails,
                    if refetches { 0 } else { every_ms },
                )
            {
                continue;
            }
            let node = self.nodes.entry(address).or_default();
            let mut slow = SlowLogQuery::default();
            if refetches {
                node.slow_cursor = 0;
            }
            slow.after = node.slow_cursor;
            node.is_slow_log_complete = focus.slow_log;
            slow.limit =
                if focus.slow_log { None } else { u32::try_from(SLOW_PER_ROUND.div_ceil(count)).ok() };
            let queries = [&[Query::SlowLog(slow), Query::Conditional], MEMBER_DETAILS].concat();
            self.request(address, Topic::MemberDetails, &queries);
        }
        up.retain(|address| self.nodes.get(address).is_some_and(|node| node.has_details));
        if !up.is_empty()
            && self.take_turn(now_ms, None, Topic::ClusterDetails, interval_ms)
            && let Some(address) = self.next_of(Topic::ClusterDetails, &up)
        {
            self.settings_requested = collector.source(address).state_version();
            let mut queries = CLUSTER_DETAILS.to_vec();
            queries.retain(|query| {
                *query != Query::Settings || self.settings_requested > self.settings_received
            });
            self.request(address, Topic::ClusterDetails, &queries);
        }
    }

    /// Queues the next page of a node's conflict index. `focused_ms` is the interval while it is in [`Focus`].
    fn plan_conflicts(&mut self, now_ms: u64, address: SocketAddr, focused_ms: Option<u64>) {
        let every_ms = focused_ms.unwrap_or(u64::MAX).min(10_000);
        if self.take_turn(now_ms, Some(address), Topic::Conflicts, every_ms) {
            let limit = if focused_ms.is_some() { CONFLICTS_PAGE_MAX } else { CONFLICTS_PER_PAGE };
            let after = self.nodes.entry(address).or_default().conflicts_cursor.clone();
            let query = ConflictsAsked { after, limit, ..ConflictsAsked::all() };
            self.request(address, Topic::Conflicts, &[Query::Conflicts(query)]);
        }
    }

    /// Completes a request, advances its cursor, and queues the next page if that is urgent.
    pub(super) fn on_response(&mut self, from: SocketAddr, topic: Topic, reports: &[Report]) {
        self.in_flight.remove(&(from, topic));
        let node = self.nodes.entry(from).or_default();
        if topic == Topic::MemberDetails {
            node.has_details = !reports.is_empty();
        }
        let mut next = None;
        let mut has_more = false;
        for report in reports {
            match report {
                Report::Telemetry(page) => {
                    // Stop at an empty page even if it claims more, to avoid an infinite loop.
                    has_more = page.has_more && !page.samples.is_empty();
                    node.is_backfilled |= topic == Topic::PastSeconds && !has_more;
                    next = Some(Query::Telemetry(page.next()));
                }
                Report::Audit(lines) => {
                    next = lines
                        .last()
                        .map(|last| Query::Audit { after: last.sequence, limit: AUDIT_LINES_PER_PAGE });
                    // A full page may be followed by newer entries, so skip the interval.
                    if lines.len() >= AUDIT_LINES_PER_PAGE as usize {
                        self.requested_ms.remove(&(Some(from), topic));
                    }
                }
                Report::Conflicts(page) => node.conflicts_cursor.clone_from(&page.next),
                Report::SlowLog(page) => node.slow_cursor = page.cursor,
                Report::Settings(_) => self.settings_received = self.settings_requested,
                _ => {}
            }
        }
        self.next_page.extend(next.map(|query| ((from, topic), query)));
        if has_more && topic != Topic::PastSeconds {
            self.request(from, topic, &[]);
        }
    }

    fn backfills(&self) -> usize {
        let is_first_tens =
            |key: &(SocketAddr, Topic)| key.1 == Topic::Tens && !self.next_page.contains_key(key);
        self.in_flight.iter().filter(|key| key.1 == Topic::PastSeconds || is_first_tens(key)).count()
    }

    /// Whether the topic's interval has elapsed. If so, the next one begins.
    fn take_turn(&mut self, now_ms: u64, address: Option<SocketAddr>, topic: Topic, every_ms: u64) -> bool {
        let is_due =
            self.requested_ms.get(&(address, topic)).is_none_or(|last_ms| now_ms >= last_ms + every_ms);
        self.requested_ms.extend(is_due.then_some(((address, topic), now_ms)));
        is_due
    }

    /// Round-robin, so that a stale or slow node is not the only source.
    fn next_of(&mut self, topic: Topic, nodes: &[SocketAddr]) -> Option<SocketAddr> {
        let turn = self.round_robin.entry(topic).or_default();
        *turn = turn.wrapping_add(1);
        nodes.get(turn.checked_rem(nodes.len())?).copied()
    }

    /// Queues the next page of a topic if it has one, or else `queries`.
    fn request(&mut self, address: SocketAddr, topic: Topic, queries: &[Query]) {
        if self.in_flight.insert((address, topic)) {
            let queries =
                self.next_page.get(&(address, topic)).map_or(queries, std::slice::from_ref).to_vec();
            self.outbox.push(Request { address, topic, queries });
        }
    }
}

#[cfg(test)]
mod tests;
