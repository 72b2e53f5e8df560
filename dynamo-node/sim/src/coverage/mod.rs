//! Coverage counters. A batch of seeds fails if one of these events never occurs.

mod latencies;
mod pairs;

use std::collections::BTreeMap;
use std::fmt;

pub use self::latencies::{Latencies, Tally};
use dynamo_types::wire::status::Counters;

pub(crate) use self::pairs::Feature;
pub use self::pairs::Pairs;

/// The events that every batch of default seeds must cover.
pub const REQUIRED: &[&str] = &[
    "absent answer did not count",
    "acceptor state purged",
    "addition after an expiry checked for survival",
    "addition beat a concurrent removal",
    "addition checked for survival",
    "ancestor read",
    "answered by a drained node",
    "ballot preempted",
    "bucket in use reconfigured",
    "change committed",
    "change lost to another",
    "change of N cancelled and undone",
    "change of N cancelled, leaving mixed lists",
    "change of the ring cancelled",
    "client asked a node in another zone",
    "clock cut short",
    "clock entry of a typed record retired",
    "clock entry retired",
    "clock jumped",
    "command checked against the sequential model",
    "concurrent typed records merged",
    "convergent update applied",
    "convergent update applied with a member away",
    "convergent update coordinated by a fallback",
    "convergent update had an unknown outcome",
    "convergent update refused",
    "coordinated by a fallback",
    "coordinated by an owner",
    "crash lost unsynced writes",
    "damaged row met",
    "disk was restored from a copy",
    "disk was wiped",
    "element checked to stay away after a reset",
    "element checked to stay expired",
    "element checked to stay removed",
    "expired sibling let go",
    "expired value purged",
    "expiry of a typed record stored by a purge",
    "far replica sent a digest",
    "fault aimed at a protocol event",
    "forged context refused",
    "forwarded update doubled",
    "hint delivered and forgotten",
    "hint kept whole",
    "hint rerouted",
    "join done",
    "key reserved",
    "key written again after a purge",
    "keys listed",
    "keys listed while N changed",
    "lease checked with skewed clocks",
    "leave done",
    "linearizable put had a stale context",
    "linearizable put resent",
    "link lost",
    "listing checked for a deleted key",
    "listing checked for a live key",
    "listing failed",
    "lost machine came back",
    "machine came back under another address",
    "members destroyed during a ring change",
    "message doubled",
    "message lost",
    "message queued between zones",
    "message sent to where a node is not",
    "misplaced request refused",
    "mixed lists made equal",
    "N changed from 1 to 3",
    "N changed from 3 to 5",
    "N changed from 5 to 3",
    "N changed with a join",
    "N changed with a leave",
    "never-retried write replaced",
    "new owner wiped while a decided key moved",
    "node frozen",
    "old copy swept",
    "older context used",
    "operation superseded",
    "outcome unknown",
    "outdated record refused",
    "partition set aside after a restore",
    "plain request beside updates, last writer wins",
    "plain request beside updates, with siblings",
    "plain request in a linearizable bucket",
    "prepare found a pending proposal",
    "progress reported in a healthy cluster",
    "proposal decided after a purge",
    "proposal decided after an owner lost data",
    "proposal decided among five owners",
    "proposal decided during a handover",
    "proposal decided in a move with a wiped node",
    "proposal decided in the joint phase",
    "proposal decided while N changed",
    "proposer finished another's version",
    "purge held up",
    "purge met leftovers",
    "put acknowledged with a fallback",
    "put forwarded",
    "put rerouted to a fallback",
    "quorum read while N changed",
    "quorum write while N changed",
    "raced key changed its coordinator",
    "raced request checked for one order",
    "raced through a conversion",
    "raced through a decommission",
    "raced through a drain",
    "raced through a join",
    "raced through a rebalance",
    "raced through a restart",
    "raced through an outage",
    "raced write checked against a later one",
    "read checked against acknowledged writes",
    "read held against what its client had seen",
    "read repaired a replica",
    "rebalance done",
    "record streamed",
    "record transferred",
    "release exchanged",
    "remove done",
    "renewed key checked",
    "repaired by a scheduled comparison",
    "replace done",
    "request retried",
    "restarted while another member was away",
    "restored key compared with its backup",
    "retry recognised",
    "served with a member away",
    "served with a zone cut off",
    "sibling made",
    "something waited for a busy node",
    "stream took another page",
    "streamed into a span that held records",
    "sync point proven",
    "tombstone purged",
    "tombstone read",
    "transfer resumed after a crash",
    "typed key reset by a plain write",
    "typed key restored twice",
    "typed key updated by consensus",
    "typed record kept as a hint",
    "typed record purged",
    "typed record written during a move",
    "typed record written while N changed",
    "typed request checked against the reference model",
    "typed request checked for linearizability",
    "update applied",
    "update applied with an owner away",
    "update failed with nothing written",
    "update found its condition false",
    "update had an unknown outcome",
    "upgrade finished",
    "weight done",
    "write outranked",
    "written while members were gone",
    "zone crashed",
    "zone cut off",
    "zone lost for good",
    "zone wiped",
    "zone with several members destroyed",
];

/// Counts by name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Coverage {
    counts: BTreeMap<&'static str, u64>,
    pub pairs: Pairs,
    pub latencies: Latencies,
    /// The operations that were answered, and those of them whose checks no fault has relaxed.
    pub(crate) operations: (usize, usize),
}

impl Coverage {
    pub fn count(&mut self, what: &'static str) {
        self.add(what, 1);
    }

    pub fn add(&mut self, what: &'static str, times: u64) {
        *self.counts.entry(what).or_default() += times;
    }

    pub(crate) fn add_operations(&mut self, answered: usize, checked: usize) {
        self.operations = (self.operations.0 + answered, self.operations.1 + checked);
    }

    pub fn checked_percent(&self) -> usize {
        (100 * self.operations.1).checked_div(self.operations.0).unwrap_or(100)
    }

    /// Adds the counters of one node incarnation.
    pub fn add_counters(&mut self, counters: &Counters) {
        self.add("read repaired a replica", counters.read_repairs);
        self.add("absent answer did not count", counters.uncompared_answers);
        self.add("damaged row met", counters.damaged_records);
        self.add("value lost to last-writer-wins", counters.lww_losses);
        self.add("record transferred", counters.transferred_records);
        self.add("old copy swept", counters.swept_records);
        self.add("hint rerouted", counters.hints_rerouted);
        self.add("tombstone purged", counters.reaped_records);
        self.add("clock entry retired", counters.retired_entries);
        self.add("clock cut short", counters.truncated_entries);
        self.add("outdated record refused", counters.outdated_records);
        self.add("record set aside", counters.quarantined_records);
        self.add("repaired by a scheduled comparison", counters.repaired_records);
    }

    /// Adds another run's counts.
    pub fn merge(&mut self, other: &Self) {
        self.pairs.0.extend(&other.pairs.0);
        self.latencies.merge(other.latencies);
        self.add_operations(other.operations.0, other.operations.1);
        other.counts.iter().for_each(|(&what, &times)| self.add(what, times));
    }

    pub fn times(&self, what: &str) -> u64 {
        self.counts.get(what).copied().unwrap_or(0)
    }

    /// The required events that never occurred.
    pub fn missing(&self) -> Vec<&'static str> {
        REQUIRED.iter().copied().filter(|what| self.times(what) == 0).collect()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.counts.iter().try_for_each(|(what, times)| writeln!(f, "{times:>12}  {what}"))
    }
}
