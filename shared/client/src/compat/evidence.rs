//! Builds [`Facts`] and findings from timestamped node responses, without I/O.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_types::id::NodeId;
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::look::Seen;
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::vitals::CertificateSummary;

use super::findings::{Facts, Finding, Thresholds, frozen};
use crate::findings::checkup::Checkup;
pub use crate::findings::snapshot::PRESENT_SECONDS;
use crate::findings::{ClusterSnapshot, Criteria, Diagnosis, Viewpoint};
use crate::observe::Collector;
pub use crate::observe::NOTICED_MS;
use crate::zones::Topology;

/// What to ask each member, at least once a minute. One member is enough for [`Query::BucketUsage`].
pub const QUERIES: &[Query] =
    &[Query::Node, Query::Clients, Query::BucketUsage, Query::Tuning, Query::Replication];

/// The responses collected from a cluster's nodes.
#[derive(Debug, Clone, Default)]
pub struct Evidence(Collector);

impl Evidence {
    /// Records a response that arrived at `at_ms`.
    pub fn hear(&mut self, at_ms: u64, from: SocketAddr, seen: &Seen) {
        self.0.record(at_ms, from, &seen.clone().into());
    }

    /// Like [`Self::hear`], for a request that was sent at `sent_ms`. The round trip bounds the node's clock offset.
    pub fn hear_timed(&mut self, sent_ms: u64, at_ms: u64, from: SocketAddr, seen: &Seen) {
        self.0.record_timed(sent_ms, at_ms, from, &seen.clone().into());
    }

    /// Records the response to one of [`QUERIES`].
    pub fn hear_report(&mut self, at_ms: u64, from: SocketAddr, report: &Report) {
        self.0.record(at_ms, from, report);
    }

    /// Records a failed request to an address, with the reason.
    pub fn miss(&mut self, at_ms: u64, from: SocketAddr, why: &str) {
        self.0.record_failure(at_ms, from, why);
    }

    /// Records the certificate of a node that does not report its own. An empty summary means that it was
    /// rejected as expired or not yet valid.
    pub fn see_certificate(&mut self, from: SocketAddr, certificate: CertificateSummary) {
        self.0.record_certificate(from, certificate);
    }

    /// The facts at `now_ms`. `None` until a response or failure is recorded for every member.
    pub fn facts(&self, now_ms: u64, thresholds: &Thresholds, viewpoint: &Viewpoint) -> Option<Facts> {
        self.0.snapshot(now_ms, &thresholds.into(), viewpoint).map(Facts::from)
    }

    /// The findings at `now_ms`: the most severe cause first, each followed by its symptoms, and resolved
    /// ones last. `None` until a response or failure is recorded for every member.
    pub fn diagnose(
        &self,
        now_ms: u64,
        criteria: &Criteria,
        viewpoint: &Viewpoint,
    ) -> Option<Vec<Diagnosis>> {
        self.0.diagnose(now_ms, criteria, viewpoint)
    }

    /// Like [`Self::diagnose`], but only the findings that have a [`Code`](crate::findings::Code). A lost zone has none,
    /// so each of its nodes is reported.
    pub fn judge(&self, now_ms: u64, thresholds: &Thresholds, viewpoint: &Viewpoint) -> Option<Vec<Finding>> {
        if self.0.cluster.is_none() {
            return self.diagnose(now_ms, &thresholds.into(), viewpoint).map(frozen);
        }
        Some(frozen(self.0.snapshot(now_ms, &thresholds.into(), viewpoint)?.run_rules(&Checkup::default())))
    }

    /// Like [`Self::diagnose`], for a caller that already has the [`Self::facts`].
    pub fn diagnose_facts(&self, facts: &Facts, criteria: &Criteria) -> Vec<Diagnosis> {
        self.snapshot(facts, criteria).diagnose()
    }

    /// The zones, and the links between them.
    pub fn topology(&self, facts: &Facts) -> Topology {
        self.snapshot(facts, &Criteria::default()).topology()
    }

    /// The members that respond, but are in zones that are cut off from the largest part of the cluster.
    pub fn isolated(&self, facts: &Facts) -> BTreeSet<NodeId> {
        self.snapshot(facts, &Criteria::default()).isolated()
    }

    /// The replication factor and its changes; `None` if no member has reported them.
    pub fn replication(&self, facts: &Facts) -> Option<&ReplicationReport> {
        self.0.replication(&facts.to_snapshot(&Criteria::default()))
    }

    fn snapshot(&self, facts: &Facts, criteria: &Criteria) -> ClusterSnapshot {
        let mut snapshot = facts.to_snapshot(criteria);
        self.0.add_details(&mut snapshot);
        snapshot
    }
}
