//! Reports a client that misses the latency objective, although its traffic is too light to move the cluster's p99.

use dynamo_types::id::Name;
use dynamo_types::wire::observed::clients::ClientStats;

use crate::findings::rules::reaches;
use crate::findings::rules::requests::in_bucket;
use crate::findings::{Check, ClusterSnapshot, Criteria, Diagnosis, Severity};
use crate::format::{ms, time};

/// The share of one client's requests over the `objective` threshold that makes a warning.
const WARNING_PERMILLE: u64 = 50;

/// The share over the cluster's objective that makes a note. Background work is paced up to that objective, so a
/// healthy cluster misses it now and then.
const NOTE_PERMILLE: u64 = 500;

/// The round trips between zones that a request may need on top of the cluster's objective: those of a
/// conditional write.
pub(in crate::findings::rules) const ROUND_TRIPS: u64 = 3;

struct Slowest<'a> {
    client: &'a ClientStats,
    node: &'a Name,
    objective_ms: u64,
    slow: u64,
    window_ms: u64,
}

/// Must run after the check of the cluster's p99.
pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let threshold_ms = snapshot.criteria.objective_ms;
    if findings.iter().any(|finding| finding.code == Check::Objective) {
        return;
    }
    let check =
        |severity, objective_ms, permille| Some(slowest(snapshot, objective_ms, permille)?.finding(severity));
    // An operator's own threshold overrides the cluster's objective.
    let is_default = threshold_ms == Criteria::default().objective_ms;
    let cluster_ms = if is_default { snapshot.cluster_objective_ms } else { None };
    let distance_ms = snapshot.topology().diameter_us().saturating_mul(ROUND_TRIPS) / 1000;
    let cluster_ms = cluster_ms.map(|ms| ms.saturating_add(distance_ms));
    let warning = check(Severity::Warning, threshold_ms, WARNING_PERMILLE);
    findings.extend(warning.or_else(|| check(Severity::Note, cluster_ms?, NOTE_PERMILLE)));
}

/// The client with the most slow requests, among those that reach this share.
fn slowest(snapshot: &ClusterSnapshot, objective_ms: u64, permille: u64) -> Option<Slowest<'_>> {
    let mut candidates = Vec::new();
    for (node, report) in snapshot.clients() {
        for client in &report.clients {
            let buckets = client.latency.buckets().iter();
            let over = buckets.filter(|(us, _)| u64::from(*us) > objective_ms.saturating_mul(1000));
            let slow = over.map(|(_, count)| *count).fold(0, u64::saturating_add);
            if snapshot.is_current(report, slow, client.last_ms)
                && slow >= snapshot.criteria.errors_least
                && reaches(slow, client.latency.count(), permille)
            {
                candidates.push(Slowest {
                    client,
                    node: &node.name,
                    objective_ms,
                    slow,
                    window_ms: report.recent_ms,
                });
            }
        }
    }
    candidates.into_iter().max_by_key(|candidate| candidate.slow)
}

impl Slowest<'_> {
    fn finding(&self, severity: Severity) -> Diagnosis {
        let p99 = ms(self.client.latency.quantile_us(990_000).unwrap_or(0));
        let limit = if severity == Severity::Note { "pacing target" } else { "alert threshold" };
        let Self { client, node, slow, objective_ms, .. } = self;
        let bucket = in_bucket(client.bucket.as_ref());
        let what = format!(
            "client p99 {p99}, {limit} {objective_ms}ms; most affected: {}{bucket} on {node}",
            client.id
        );
        let all = client.latency.count();
        Diagnosis::new(severity, Check::Objective, what, "slowlog --since 5m")
            .with_evidence(format!("{slow} of its {all} requests in {} were too slow", time(self.window_ms)))
    }
}
