//! Decides which requests to send to which node, and when. No I/O.
//!
//! | topic | interval |
//! |---|---|
//! | latest 1 s samples, status | every tick |
//! | older 1 s samples | backfilled page by page, oldest first, two nodes at a time |
//! | 10 s samples | backfilled likewise, then every 10 s |
//! | repair status | 3 s |
//! | audit log | 5 s |
//! | keys with siblings | one page every 10 s, from nodes that have any |
//! | cluster view | 1 s, from one node |
//! | cluster metadata, ring | from one node when the version changes; the ring also while rebalancing |

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use shared::id::BucketId;
use shared::key::Key;
use shared::wire::conflict::ConflictsAsked;
use shared::wire::look::{Look, Seen};
use shared::wire::telemetry::{Cursor, Page, Resolution, Since, Start};

/// Seconds of history in the first request: enough to fill a screen.
const FIRST_SECONDS: u32 = 90;

/// The limit on concurrent requests for history pages.
const HISTORY_AT_ONCE: usize = 2;

/// The page size for the audit log.
const AUDIT_LINES: u32 = 200;

/// The page size for keys with siblings.
const CONFLICTS_AT_ONCE: u32 = 256;

/// The kind of data requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Topic {
    /// The latest 1 s samples.
    Seconds,
    /// Older 1 s samples.
    PastSeconds,
    /// 10 s samples.
    Tens,
    Status,
    Repair,
    Audit,
    /// Keys with siblings.
    Conflicts,
    /// The cluster metadata.
    Map,
    /// Members, plans and operations.
    Cluster,
    /// The ring, partition by partition.
    Ring,
}

/// The nodes and data to poll.
#[derive(Debug, Clone, Default)]
pub struct PollTargets {
    /// All known nodes.
    pub addresses: Vec<SocketAddr>,
    /// The nodes that have keys with siblings.
    pub conflicts: Vec<SocketAddr>,
    /// The responsive nodes, newest metadata version first.
    pub up: Vec<SocketAddr>,
    /// Whether to refresh the cluster metadata.
    pub map: bool,
    /// Whether to refresh the ring view.
    pub ring: bool,
    /// The node whose detail is open.
    pub detail: Option<SocketAddr>,
    /// Whether the slow log is open.
    pub slow_log: bool,
    /// What to scan, while the largest keys are open.
    pub largest_keys: Option<super::Scope>,
}

/// The cursors and due times of all topics.
#[derive(Debug, Clone, Default)]
pub struct Schedule {
    in_flight: BTreeSet<(SocketAddr, Topic)>,
    due_ms: BTreeMap<(SocketAddr, Topic), u64>,
    shared_due_ms: BTreeMap<Topic, u64>,
    seconds: BTreeMap<SocketAddr, Cursor>,
    tens: BTreeMap<SocketAddr, Cursor>,
    past: BTreeMap<SocketAddr, Backfill>,
    audit: BTreeMap<SocketAddr, u64>,
    conflicts: BTreeMap<SocketAddr, (BucketId, Key)>,
    turn: usize,
}

/// Progress in fetching samples from before startup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Backfill {
    From(Start),
    Complete,
}

/// A request to one node.
type Request = (SocketAddr, Topic, Look);

impl Schedule {
    /// Returns the requests that are due at Unix time `now_ms`, and marks them in flight.
    pub fn due(&mut self, now_ms: u64, wanted: &PollTargets) -> Vec<Request> {
        let mut due = Vec::new();
        for address in &wanted.addresses {
            self.due_of(now_ms, *address, &mut due);
        }
        for address in &wanted.conflicts {
            if self.is_due(now_ms, *address, Topic::Conflicts, 10_000) {
                self.request(*address, Topic::Conflicts, &mut due);
            }
        }
        self.due_of_anybody(now_ms, wanted, &mut due);
        self.due_of_history(wanted, &mut due);
        due
    }

    /// Records a response (`None` on failure). Returns a follow-up request for the same node, if any.
    pub fn answered(&mut self, from: SocketAddr, topic: Topic, seen: Option<&Seen>) -> Option<(Topic, Look)> {
        self.in_flight.remove(&(from, topic));
        match seen? {
            Seen::Telemetry(page) => self.paged(from, topic, page),
            Seen::Audit(lines) => {
                let last = lines.last()?.sequence;
                self.audit.insert(from, last);
                // A full page may be followed by newer entries, so skip the interval.
                if lines.len() >= AUDIT_LINES as usize {
                    self.due_ms.remove(&(from, Topic::Audit));
                }
                None
            }
            Seen::Conflicts(page) => {
                match &page.next {
                    Some(next) => _ = self.conflicts.insert(from, next.clone()),
                    None => _ = self.conflicts.remove(&from),
                }
                None
            }
            _ => None,
        }
    }

    /// The nodes with a request in flight for a topic.
    pub fn pending(&self, topic: Topic) -> Vec<SocketAddr> {
        self.in_flight
            .iter()
            .filter(|(_, in_flight)| *in_flight == topic)
            .map(|(address, _)| *address)
            .collect()
    }

    /// Whether a request for history is in flight.
    pub fn is_backfilling(&self) -> bool {
        let past = [Topic::PastSeconds, Topic::Tens, Topic::Audit];
        self.in_flight.iter().any(|(_, topic)| past.contains(topic))
    }

    /// Forgets all requests in flight.
    pub fn clear_in_flight(&mut self) {
        self.in_flight.clear();
    }

    fn due_of(&mut self, now_ms: u64, address: SocketAddr, due: &mut Vec<Request>) {
        self.request(address, Topic::Seconds, due);
        self.request(address, Topic::Status, due);
        // Request nothing else until the node has responded once.
        if !self.seconds.contains_key(&address) {
            return;
        }
        for (topic, every_ms) in [(Topic::Repair, 3_000), (Topic::Audit, 5_000)] {
            if self.is_due(now_ms, address, topic, every_ms) {
                self.request(address, topic, due);
            }
        }
        if self.tens.contains_key(&address) && self.is_due(now_ms, address, Topic::Tens, 10_000) {
            self.request(address, Topic::Tens, due);
        }
    }

    /// Requests cluster-wide data from one responsive node, or from all nodes if none is known to be up.
    fn due_of_anybody(&mut self, now_ms: u64, wanted: &PollTargets, due: &mut Vec<Request>) {
        let topics =
            [(Topic::Map, wanted.map, 900), (Topic::Cluster, true, 900), (Topic::Ring, wanted.ring, 2_000)];
        for (topic, is_wanted, every_ms) in topics {
            let next_ms = self.shared_due_ms.get(&topic).copied().unwrap_or(0);
            if !is_wanted || now_ms < next_ms {
                continue;
            }
            self.shared_due_ms.insert(topic, now_ms + every_ms);
            self.turn = self.turn.wrapping_add(1);
            match wanted.up.first() {
                None if topic == Topic::Ring => {}
                None => wanted.addresses.iter().for_each(|address| self.request(*address, topic, due)),
                Some(newest) if topic == Topic::Map => self.request(*newest, topic, due),
                // Round-robin, so that a stale or slow node is not the only source.
                Some(newest) => {
                    let address = wanted.up.get(self.turn % wanted.up.len()).unwrap_or(newest);
                    self.request(*address, topic, due);
                }
            }
        }
    }

    fn due_of_history(&mut self, wanted: &PollTargets, due: &mut Vec<Request>) {
        let mut under_way = self.pending(Topic::PastSeconds).len();
        under_way +=
            self.pending(Topic::Tens).iter().filter(|address| !self.tens.contains_key(address)).count();
        for address in &wanted.addresses {
            if under_way >= HISTORY_AT_ONCE {
                return;
            }
            if !self.seconds.contains_key(address) {
                continue;
            }
            let topic = match self.past.get(address) {
                Some(Backfill::Complete) if self.tens.contains_key(address) => continue,
                Some(Backfill::Complete) => Topic::Tens,
                _ => Topic::PastSeconds,
            };
            if !self.in_flight.contains(&(*address, topic)) {
                self.request(*address, topic, due);
                under_way += 1;
            }
        }
    }

    fn is_due(&mut self, now_ms: u64, address: SocketAddr, topic: Topic, every_ms: u64) -> bool {
        let next_ms = self.due_ms.entry((address, topic)).or_insert(0);
        let is_due = now_ms >= *next_ms;
        if is_due {
            *next_ms = now_ms + every_ms;
        }
        is_due
    }

    fn request(&mut self, address: SocketAddr, topic: Topic, due: &mut Vec<Request>) {
        if self.in_flight.insert((address, topic)) {
            due.push((address, topic, self.look(address, topic)));
        }
    }

    fn look(&self, address: SocketAddr, topic: Topic) -> Look {
        let telemetry = |resolution, start| Look::Telemetry(Since { resolution, start });
        let after =
            |cursor: Option<&Cursor>, otherwise| cursor.map_or(otherwise, |cursor| Start::After(*cursor));
        match topic {
            Topic::Seconds => {
                telemetry(Resolution::Second, after(self.seconds.get(&address), Start::Newest(FIRST_SECONDS)))
            }
            Topic::PastSeconds => {
                let start = match self.past.get(&address) {
                    Some(Backfill::From(start)) => *start,
                    _ => Start::Oldest,
                };
                telemetry(Resolution::Second, start)
            }
            Topic::Tens => telemetry(Resolution::Ten, after(self.tens.get(&address), Start::Oldest)),
            Topic::Status => Look::Status,
            Topic::Repair => Look::Repair,
            Topic::Audit => {
                Look::Audit { after: self.audit.get(&address).copied().unwrap_or(0), limit: AUDIT_LINES }
            }
            Topic::Conflicts => {
                let after = self.conflicts.get(&address).cloned();
                Look::Conflicts(ConflictsAsked { after, limit: CONFLICTS_AT_ONCE, ..ConflictsAsked::all() })
            }
            Topic::Map => Look::Map,
            Topic::Cluster => Look::Cluster,
            Topic::Ring => Look::Ring,
        }
    }

    fn paged(&mut self, from: SocketAddr, topic: Topic, page: &Page) -> Option<(Topic, Look)> {
        match topic {
            Topic::Seconds => _ = self.seconds.insert(from, page.cursor()),
            Topic::Tens => _ = self.tens.insert(from, page.cursor()),
            _ => {
                let is_complete = !page.has_more || page.samples.is_empty();
                let next = if is_complete {
                    Backfill::Complete
                } else {
                    Backfill::From(Start::After(page.cursor()))
                };
                self.past.insert(from, next);
                return None;
            }
        }
        // Stop at an empty page even if it claims more, to avoid an infinite loop.
        let goes_on = page.has_more && !page.samples.is_empty();
        goes_on.then(|| {
            self.in_flight.insert((from, topic));
            (topic, self.look(from, topic))
        })
    }
}

#[cfg(test)]
mod tests {
    use shared::id::{Boot, NodeId};
    use shared::wire::telemetry::{Packed, Sample};

    use super::*;

    fn address(n: u64) -> SocketAddr {
        format!("127.0.0.1:{n}").parse().unwrap()
    }

    fn page(resolution: Resolution, reached: u64, has_more: bool) -> Seen {
        let sample = Sample { sequence: reached, seconds: 1, ..Sample::default() };
        Seen::Telemetry(Box::new(Page {
            node: NodeId(1),
            boot: Boot(1),
            resolution,
            oldest: 1,
            newest: 99,
            reached,
            has_more,
            samples: vec![Packed::new(&sample)],
        }))
    }

    fn wanted(up: bool) -> PollTargets {
        let addresses = vec![address(1), address(2)];
        PollTargets {
            up: if up { addresses.clone() } else { Vec::new() },
            addresses,
            map: !up,
            ..PollTargets::default()
        }
    }

    fn topics(due: &[Request]) -> Vec<(u64, Topic)> {
        due.iter().map(|(address, topic, _)| (u64::from(address.port()), *topic)).collect()
    }

    #[test]
    fn at_first_everybody_is_asked_for_the_newest_and_for_the_state() {
        let mut schedule = Schedule::default();
        let due = schedule.due(1_000, &wanted(false));
        let own = [1, 2].map(|node| [(node, Topic::Seconds), (node, Topic::Status)]);
        let common = [Topic::Map, Topic::Cluster].map(|topic| [(1, topic), (2, topic)]);
        assert_eq!(topics(&due), [own.concat(), common.concat()].concat());
        assert_eq!(topics(&schedule.due(9_000, &wanted(false))), [], "nobody is asked twice");
        schedule.answered(address(2), Topic::Seconds, None);
        let again = schedule.due(10_000, &wanted(false));
        assert_eq!(topics(&again), [(2, Topic::Seconds)], "who failed is asked again");
    }

    #[test]
    fn history_comes_after_the_present_page_by_page_and_is_then_followed() {
        let mut schedule = Schedule::default();
        let wanted =
            PollTargets { addresses: vec![address(1)], up: vec![address(1)], ..PollTargets::default() };
        schedule.due(0, &wanted);
        assert_eq!(
            schedule.answered(address(1), Topic::Seconds, Some(&page(Resolution::Second, 99, false))),
            None
        );
        let start = |due: &[Request], topic| {
            due.iter().find(|question| question.1 == topic).map(|question| match question.2 {
                Look::Telemetry(since) => since.start,
                _ => Start::Newest(0),
            })
        };
        let due = schedule.due(1, &wanted);
        assert_eq!(start(&due, Topic::PastSeconds), Some(Start::Oldest));
        assert_eq!(start(&due, Topic::Tens), None);
        schedule.answered(address(1), Topic::PastSeconds, Some(&page(Resolution::Second, 50, true)));
        let after = |sequence| Start::After(Cursor { boot: Boot(1), sequence });
        assert_eq!(start(&schedule.due(2, &wanted), Topic::PastSeconds), Some(after(50)));
        schedule.answered(address(1), Topic::PastSeconds, Some(&page(Resolution::Second, 99, false)));
        let due = schedule.due(3, &wanted);
        assert_eq!((start(&due, Topic::PastSeconds), start(&due, Topic::Tens)), (None, Some(Start::Oldest)));
        let more = schedule.answered(address(1), Topic::Tens, Some(&page(Resolution::Ten, 7, true)));
        assert!(more.is_some_and(|(topic, _)| topic == Topic::Tens), "the next page at once");
        schedule.answered(address(1), Topic::Tens, Some(&page(Resolution::Ten, 9, false)));
        schedule.answered(address(1), Topic::Seconds, Some(&page(Resolution::Second, 100, false)));
        let due = schedule.due(20_000, &wanted);
        assert_eq!(start(&due, Topic::Tens), Some(after(9)));
        assert_eq!(start(&due, Topic::Seconds), Some(after(100)));
        assert_eq!(start(&schedule.due(20_001, &wanted), Topic::Tens), None);
    }

    #[test]
    fn a_long_audit_is_read_without_a_rest() {
        use shared::wire::audit::AuditLine;
        let mut schedule = Schedule::default();
        let wanted = wanted(true);
        schedule.due(0, &wanted);
        schedule.answered(address(1), Topic::Seconds, Some(&page(Resolution::Second, 99, false)));
        let mut asked = |now_ms| topics(&schedule.due(now_ms, &wanted)).contains(&(1, Topic::Audit));
        assert!(asked(1));
        let lines = (1..=u64::from(AUDIT_LINES)).map(|sequence| AuditLine { sequence, text: String::new() });
        let mut lines: Vec<AuditLine> = lines.collect();
        schedule.answered(address(1), Topic::Audit, Some(&Seen::Audit(lines.clone())));
        let due = schedule.due(2, &wanted);
        let after = due.iter().find(|question| question.1 == Topic::Audit).map(|question| &question.2);
        assert!(matches!(after, Some(Look::Audit { after: 200, .. })), "{after:?}");
        assert!(schedule.is_backfilling());
        lines.truncate(1);
        schedule.answered(address(1), Topic::Audit, Some(&Seen::Audit(lines)));
        assert!(!topics(&schedule.due(3, &wanted)).contains(&(1, Topic::Audit)), "that was the end of it");
    }

    #[test]
    fn what_any_node_knows_is_asked_of_one_and_in_turn() {
        let mut schedule = Schedule::default();
        let mut asked = BTreeSet::new();
        for tick in 0..4 {
            let due = schedule.due(tick * 2_000, &wanted(true));
            let cluster: Vec<_> = due.iter().filter(|question| question.1 == Topic::Cluster).collect();
            assert_eq!(cluster.len(), 1);
            asked.insert(cluster[0].0);
            schedule.answered(cluster[0].0, Topic::Cluster, None);
        }
        assert_eq!(asked.len(), 2);
    }
}
