//! The event log: node starts and outages, ring changes and audit entries. Events reported by several nodes
//! are deduplicated.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::audit::{AuditEntry, AuditKind, AuditLine};
use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Resolution, StateSample};
use serde::Serialize;

/// The capacity of the log. The oldest entries are evicted first.
const CAPACITY: usize = 1_000;

/// Reports about one node within this window are merged into one event.
const DEDUP_WINDOW_MS: u64 = 15_000;

/// How far an outage may be backdated from its detection to the node's last sample.
const BACKDATE_MAX_MS: u64 = 30_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EntryKind {
    /// Peers reported the node down.
    Down,
    /// Peers reported the node up again.
    Up,
    /// The node's process started.
    Start,
    /// A change was staged.
    Plan,
    /// A plan was committed.
    Commit,
    /// An operation ended.
    Done,
    /// An admin request completed, or a node wrote an audit note.
    Audit,
    /// A request or connection was rejected.
    Refused,
}

/// A logged event.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// Unix time.
    pub at_ms: u64,
    pub kind: EntryKind,
    /// The node that reported the event or is its subject.
    pub node: Option<NodeId>,
    /// The description, without the node's name.
    pub text: String,
    /// The nodes that reported it down or up.
    pub observers: BTreeSet<NodeId>,
}

/// Events ordered by time.
#[derive(Debug, Clone, Default)]
pub struct EventLog {
    entries: BTreeSet<Entry>,
    /// The peers that each observer last reported down, per resolution.
    down: BTreeMap<(NodeId, Resolution), BTreeSet<NodeId>>,
    /// The incarnations whose start is already logged.
    starts: BTreeSet<(NodeId, Boot)>,
}

impl EntryKind {
    /// The letter on the time axis and its legend, if this kind has a marker.
    pub fn marker(self) -> Option<(char, &'static str)> {
        match self {
            Self::Down => Some(('D', "down")),
            Self::Up => Some(('U', "up")),
            Self::Start => Some(('S', "started")),
            Self::Plan => Some(('P', "plan staged")),
            Self::Commit => Some(('C', "committed")),
            Self::Done => Some(('E', "plan ended")),
            Self::Audit | Self::Refused => None,
        }
    }
}

impl EventLog {
    /// The events in `from_ms..to_ms`, oldest first.
    pub fn between(&self, from_ms: u64, to_ms: u64) -> impl DoubleEndedIterator<Item = &Entry> {
        let first = |at_ms| Entry {
            at_ms,
            kind: EntryKind::Down,
            node: None,
            text: String::new(),
            observers: BTreeSet::new(),
        };
        self.entries.range(first(from_ms)..first(to_ms.max(from_ms)))
    }

    /// Logs liveness changes from an observer's sample that ends at Unix time `end_ms`.
    ///
    /// Failure detection lags by a few seconds, so an outage is backdated using `last_seen_ms`, which returns the
    /// time of a node's last sample as of a given time.
    pub fn observe(
        &mut self,
        observer: NodeId,
        resolution: Resolution,
        end_ms: u64,
        state: &StateSample,
        last_seen_ms: impl Fn(NodeId, u64) -> Option<u64>,
    ) {
        let down: BTreeMap<NodeId, u64> = state
            .noted
            .iter()
            .filter(|other| other.liveness == Liveness::Down)
            .map(|other| (other.node, end_ms.saturating_sub(other.since_ms)))
            .collect();
        let before =
            self.down.insert((observer, resolution), down.keys().copied().collect()).unwrap_or_default();
        for (node, since_ms) in &down {
            if !before.contains(node) {
                let last_seen_ms =
                    last_seen_ms(*node, *since_ms).map(|last_seen_ms| last_seen_ms.min(*since_ms));
                let last_seen_ms =
                    last_seen_ms.filter(|last_seen_ms| since_ms - last_seen_ms <= BACKDATE_MAX_MS);
                self.record_liveness(
                    last_seen_ms.unwrap_or(*since_ms),
                    EntryKind::Down,
                    *node,
                    (observer, resolution),
                );
            }
        }
        for node in before.iter().filter(|node| !down.contains_key(node)) {
            self.record_liveness(end_ms, EntryKind::Up, *node, (observer, resolution));
        }
    }

    /// Logs a node's start once per incarnation. `at_ms` derives from the node's own clocks.
    pub fn started(&mut self, node: NodeId, boot: Boot, at_ms: u64) {
        if self.starts.insert((node, boot)) {
            self.record(at_ms, EntryKind::Start, Some(node), "started".to_owned());
        }
    }

    /// Logs the staged changes and operations in a cluster view.
    pub fn observe_cluster(&mut self, view: &ClusterView) {
        for staged in &view.staged {
            let text = format!("{} staged by {}", staged.change, staged.author.name);
            self.record(staged.staged_ms, EntryKind::Plan, None, text);
        }
        for operation in &view.operations {
            let what = changes(operation);
            let by = &operation.author.name;
            let text = format!("{what} committed by {by}: operation {}", operation.id);
            self.record(operation.started_ms, EntryKind::Commit, None, text);
            if let Some(ended_ms) = operation.ended_ms {
                let how = if operation.state == OperationState::Cancelled { "cancelled" } else { "done" };
                self.record(ended_ms, EntryKind::Done, None, format!("{what} {how}"));
            }
        }
    }

    /// Logs a node's audit entries, skipping corrupt lines.
    pub fn audit(&mut self, node: NodeId, lines: &[AuditLine]) {
        for line in lines {
            let Ok(entry) = serde_json::from_str::<AuditEntry<serde_json::Value>>(&line.text) else {
                continue;
            };
            let kind = match entry.event.kind {
                AuditKind::Answered => EntryKind::Audit,
                AuditKind::Refused => EntryKind::Refused,
                AuditKind::Asked => continue,
                AuditKind::Note => {
                    let boot = entry.event.request.and_then(|request| request.get("boot")?.as_u64());
                    match boot.map(Boot).or_else(|| crate::input::migration::parse_boot(&entry.event.what)) {
                        Some(boot) => self.started(node, boot, entry.at_ms),
                        None => self.record(entry.at_ms, EntryKind::Audit, Some(node), entry.event.what),
                    }
                    continue;
                }
            };
            let who = entry.event.who.as_deref().or(entry.event.from.as_deref()).unwrap_or("unknown client");
            let outcome = entry.event.outcome.as_deref().unwrap_or("refused");
            let text = format!("{who}: {}: {outcome}", entry.event.what);
            self.record(entry.at_ms, kind, Some(node), text);
        }
    }

    /// Logs a liveness change, or adds the observer to an existing event for it.
    fn record_liveness(
        &mut self,
        at_ms: u64,
        kind: EntryKind,
        node: NodeId,
        (observer, resolution): (NodeId, Resolution),
    ) {
        let (opposite, text) = if kind == EntryKind::Down {
            (EntryKind::Up, "went down")
        } else {
            (EntryKind::Down, "came back up")
        };
        let nearby = |wanted: EntryKind| {
            let near =
                self.between(at_ms.saturating_sub(DEDUP_WINDOW_MS), at_ms.saturating_add(DEDUP_WINDOW_MS));
            near.filter(move |entry| entry.kind == wanted && entry.node == Some(node))
        };
        // Two events are distinct if the opposite change lies between them. 10 s samples are too coarse for
        // this test.
        let is_distinct = |known_ms: u64| {
            let between = known_ms.min(at_ms)..known_ms.max(at_ms);
            resolution == Resolution::Second && nearby(opposite).any(|entry| between.contains(&entry.at_ms))
        };
        let known = nearby(kind).find(|entry| !is_distinct(entry.at_ms)).cloned();
        let mut entry = known.unwrap_or_else(|| Entry {
            at_ms,
            kind,
            node: Some(node),
            text: text.to_owned(),
            observers: BTreeSet::new(),
        });
        self.entries.remove(&entry);
        entry.observers.insert(observer);
        self.insert(entry);
    }

    fn record(&mut self, at_ms: u64, kind: EntryKind, node: Option<NodeId>, text: String) {
        self.insert(Entry { at_ms, kind, node, text, observers: BTreeSet::new() });
    }

    fn insert(&mut self, entry: Entry) {
        self.entries.insert(entry);
        if self.entries.len() > CAPACITY {
            self.entries.pop_first();
        }
    }
}

/// Describes the changes that an operation applies.
pub fn changes(operation: &Operation) -> String {
    let changes: Vec<String> = operation.changes.iter().map(ToString::to_string).collect();
    // Without changes of members, an operation rebalances or changes the replication factor.
    if changes.is_empty() { "ring change".to_owned() } else { changes.join(", ") }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::telemetry::OtherSample;

    use super::*;

    fn state(down: &[(u64, u64)]) -> StateSample {
        let other = |&(node, since_ms): &(u64, u64)| OtherSample {
            node: NodeId(node),
            liveness: Liveness::Down,
            since_ms,
            hints: 0,
            hints_ms: 0,
            state_version: None,
        };
        StateSample { noted: down.iter().map(other).collect(), ..StateSample::default() }
    }

    /// A history without samples from the observed nodes.
    fn no_samples(_: NodeId, _: u64) -> Option<u64> {
        None
    }

    fn logged(event_log: &EventLog) -> Vec<(u64, EntryKind, u64)> {
        event_log.between(0, u64::MAX).map(|entry| (entry.at_ms, entry.kind, entry.node.unwrap().0)).collect()
    }

    #[test]
    fn deduplicates_reports_from_several_observers() {
        let mut event_log = EventLog::default();
        for observer in [1, 2] {
            let mut observe = |end_ms, down: &[(u64, u64)]| {
                event_log.observe(NodeId(observer), Resolution::Second, end_ms, &state(down), no_samples);
            };
            observe(60_000, &[]);
            observe(61_000 + observer, &[(3, 1_000)]);
            observe(62_000, &[(3, 2_000)]);
            observe(90_000, &[]);
        }
        // The same outage, from 10 s samples.
        event_log.observe(NodeId(1), Resolution::Ten, 70_000, &state(&[(3, 10_000)]), no_samples);
        event_log.observe(NodeId(1), Resolution::Ten, 100_000, &state(&[]), no_samples);
        assert_eq!(logged(&event_log), [(60_001, EntryKind::Down, 3), (90_000, EntryKind::Up, 3)]);
    }

    #[test]
    fn backdates_outage_to_last_sample() {
        let mut event_log = EventLog::default();
        let last_seen = |node: NodeId, _: u64| (node == NodeId(3)).then_some(55_000);
        event_log.observe(
            NodeId(1),
            Resolution::Second,
            61_000,
            &state(&[(3, 1_000), (4, 1_000)]),
            last_seen,
        );
        assert_eq!(logged(&event_log), [(55_000, EntryKind::Down, 3), (60_000, EntryKind::Down, 4)]);
    }

    #[test]
    fn logs_each_outage_of_a_flapping_node() {
        let mut event_log = EventLog::default();
        for observer in [1, 2] {
            for (end_ms, down) in [(10_000, true), (14_000, false), (18_000, true), (22_000, false)] {
                let down: &[(u64, u64)] = if down { &[(3, 0)] } else { &[] };
                event_log.observe(NodeId(observer), Resolution::Second, end_ms, &state(down), no_samples);
            }
        }
        let down = EntryKind::Down;
        let up = EntryKind::Up;
        assert_eq!(
            logged(&event_log),
            [(10_000, down, 3), (14_000, up, 3), (18_000, down, 3), (22_000, up, 3)]
        );
    }

    #[test]
    fn evicts_oldest_entries() {
        let mut event_log = EventLog::default();
        for at_s in 0..1_200 {
            event_log.started(NodeId(1), Boot(at_s), at_s * 60_000);
        }
        let logged = logged(&event_log);
        assert_eq!(logged.len(), CAPACITY);
        assert_eq!(logged.last(), Some(&(1_199 * 60_000, EntryKind::Start, 1)));
    }

    #[test]
    fn converts_audit_entries_to_events() {
        let mut event_log = EventLog::default();
        let line = |text: &str| AuditLine { sequence: 1, text: text.to_owned() };
        let lines = [
            line(
                "{\"sequence\":1,\"previous\":\"00\",\"at\":\"\",\"at_ms\":5,\"kind\":\"answered\",\"who\":\"admin ann\",\"what\":\"pause transfers\",\"request\":{\"x\":1},\"outcome\":\"done\"}",
            ),
            line(
                "{\"sequence\":2,\"previous\":\"00\",\"at\":\"\",\"at_ms\":6,\"kind\":\"note\",\"what\":\"the end was cut off\"}",
            ),
            line(
                "{\"sequence\":3,\"previous\":\"00\",\"at\":\"\",\"at_ms\":7,\"kind\":\"note\",\"what\":\"the node starts for the 4. time, with version 0.1.0\"}",
            ),
            line(
                "{\"sequence\":4,\"previous\":\"00\",\"at\":\"\",\"at_ms\":9,\"kind\":\"note\",\"what\":\"node started (boot 5, version 0.3.0)\"}",
            ),
            line(
                r#"{"sequence":5,"previous":"00","at":"","at_ms":10,"kind":"note","what":"any wording","request":{"boot":6}}"#,
            ),
            line("nonsense"),
        ];
        event_log.audit(NodeId(1), &lines);
        // Samples report the same start.
        event_log.started(NodeId(1), Boot(4), 8);
        let texts: Vec<&str> = event_log.between(0, 11).map(|entry| entry.text.as_str()).collect();
        assert_eq!(
            texts,
            ["admin ann: pause transfers: done", "the end was cut off", "started", "started", "started"]
        );
    }
}
