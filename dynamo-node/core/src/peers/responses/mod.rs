//! Judges each peer by its responses to probes, against the other nodes of its site. If all are slow, none stands out.
//!
//! | verdict | effect |
//! |---|---|
//! | outlier | Other owners coordinate. Partitions are handed over in order. |
//! | lagging | Also, puts wait only briefly for it. |
//! | unresponsive | Nothing waits for it unless a quorum needs it. |
//!
//! Nodes may disagree, and quorums, consensus and the order of writes are safe whatever their verdicts.
//!
//! A node also accepts that a peer is an outlier, or lagging, if two near peers report it. Among three nodes there is only
//! one other peer to report it, so a recent late reply from the suspect serves as the second report. A near node is not
//! reclassified as far while it is an outlier or silent, unless one end restarts.
//!
//! An outlier keeps its verdict for a while, and for longer after a relapse, so that coordination does not flap.

mod judge;
mod lateness;
mod probes;
mod reports;

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::node::Outlier;

pub(super) use self::judge::Subject;
use self::lateness::{Lateness, late_after_ms};
use self::probes::{Minimum, Probes, Series};
use crate::interface::message::OutlierReport;
use crate::time::Instant;

/// The measurements of one node, and the verdicts on it.
#[derive(Debug, Default)]
struct Record {
    probes: Probes,
    /// The delay of its replies, without the distance. For this node, that of its timers.
    network: Series,
    /// The age of its oldest store operation. A hung disk completes nothing that could be timed.
    disk: Series,
    last_delay_ms: u64,
    shortest: Minimum,
    lateness: Lateness,
    /// The outlier that it last reported.
    reports: Option<OutlierReport>,
    is_overdue: bool,
    /// Whether it has not answered since its connection closed.
    is_unconfirmed: bool,
}

/// The records of all members, this node included.
#[derive(Debug, Default)]
pub(crate) struct Responses {
    records: BTreeMap<NodeId, Record>,
    /// When this node last resumed from a pause. Peers are not blamed for the time before.
    pub(super) resumed: Instant,
    usual_ms: u64,
    usual_disk_ms: u64,
    /// Like `usual_ms`, without far peers.
    pub(super) usual_near_ms: u64,
    /// What this node reports to its peers.
    pub(super) worst_outlier: Option<OutlierReport>,
    /// The outliers that several peers report.
    reported: Vec<OutlierReport>,
    /// Whether several report this node. It would only take partitions back from the owners that they use.
    pub(crate) is_avoided: bool,
}

impl Responses {
    pub(crate) fn is_outlier(&self, node: NodeId) -> bool {
        self.records.get(&node).is_some_and(|record| record.lateness.is_outlier())
            || self.reported.iter().any(|report| report.node == node)
    }

    pub(crate) fn is_lagging(&self, node: NodeId) -> bool {
        self.records.get(&node).is_some_and(|record| record.lateness.is_lagging())
            || self.reported.contains(&OutlierReport { node, is_lagging: true })
    }

    /// Whether a node lags now, and not only by a verdict that outlasts its fault.
    pub(crate) fn is_still_lagging(&self, node: NodeId, now: Instant) -> bool {
        self.is_lagging(node) && !self.has_recovered(node, now)
    }

    /// Whether a node that is still judged an outlier has been on time for a while.
    pub(crate) fn has_recovered(&self, node: NodeId, now: Instant) -> bool {
        self.records.get(&node).is_some_and(|record| record.lateness.has_recovered(now))
    }

    pub(super) fn is_overdue(&self, node: NodeId) -> bool {
        self.records.get(&node).is_some_and(|record| record.is_overdue)
    }

    pub(crate) fn is_unconfirmed(&self, node: NodeId) -> bool {
        self.records.get(&node).is_some_and(|record| record.is_unconfirmed)
    }

    pub(crate) fn outlier(&self, node: NodeId, now: Instant) -> Option<Outlier> {
        self.records.get(&node)?.lateness.report(now)
    }

    /// What the recent delays of typical nodes add to the timeouts of requests.
    pub(crate) fn jitter_ms(&self) -> u64 {
        2 * self.usual_ms
    }

    /// The same, for a wait that includes another node's write.
    pub(crate) fn write_jitter_ms(&self) -> u64 {
        2 * (self.usual_ms + self.usual_disk_ms)
    }

    /// The delay of a node's last reply, as far as that is tolerated.
    pub(crate) fn tolerated_delay_ms(&self, node: NodeId) -> u64 {
        self.records.get(&node).map_or(0, |record| record.last_delay_ms.min(late_after_ms(0)))
    }

    pub(super) fn peak_delay_ms(&self, node: NodeId) -> u64 {
        self.records.get(&node).map_or(0, |record| record.network.peak_ms())
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.records.remove(&node);
    }

    pub(super) fn retain(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.records.retain(|&node, _| is_member(node));
    }

    pub(super) fn on_probe_sent(&mut self, node: NodeId, now: Instant) {
        self.records.entry(node).or_default().probes.sent(now);
    }

    /// The probes in flight are lost.
    pub(super) fn on_connection_changed(&mut self, node: NodeId) {
        if let Some(record) = self.records.get_mut(&node) {
            record.probes = Probes::default();
            record.is_unconfirmed = true;
        }
    }

    /// Records the reply to a probe. Returns whether a verdict may change, or `None` if the reply was not awaited.
    pub(super) fn on_reply(
        &mut self,
        node: NodeId,
        now: Instant,
        sent: Instant,
        (round_trip_ms, queue_ms): (u64, u64),
    ) -> Option<bool> {
        let record = self.records.get_mut(&node)?;
        let sent = record.probes.answered(sent)?.max(self.resumed);
        record.last_delay_ms = now.since_ms(sent).saturating_sub(round_trip_ms);
        record.is_unconfirmed = false;
        let delay_ms = record.last_delay_ms.max(queue_ms);
        record.network.record(now, delay_ms);
        record.shortest.record(now, record.last_delay_ms);
        Some(record.is_overdue || delay_ms > late_after_ms(self.usual_near_ms))
    }

    /// Records the delay of a node's store. Returns whether a verdict may change.
    pub(super) fn on_disk_delay(&mut self, node: NodeId, now: Instant, delay_ms: u64) -> bool {
        self.records.entry(node).or_default().disk.record(now, delay_ms);
        delay_ms > late_after_ms(self.usual_disk_ms)
    }

    /// Records how late this node's own timer is.
    pub(super) fn on_own_delay(&mut self, me: NodeId, now: Instant, delay_ms: u64, is_pause: bool) {
        self.records.entry(me).or_default().network.record(now, delay_ms);
        if is_pause {
            self.resumed = now;
        }
    }
}
