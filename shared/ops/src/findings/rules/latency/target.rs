//! Reports the verdict of `dynamo-top`: whether 99.9% of the last minute's requests succeeded within 300 ms.

use dynamo_types::id::Name;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::service::{ServiceReport, TARGET_US, WINDOW_SECONDS};

use super::slow_clients::ROUND_TRIPS;
use crate::findings::{Check, ClusterSnapshot, Criteria, Diagnosis, Severity};
use crate::format::count;
use crate::verdict::{CALM_MS, Reason, Standing, Verdict, Verdicts};

/// Must run after the checks of errors and of the alert threshold, to which it adds its figures.
pub(in crate::findings::rules) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let mut verdicts = Verdicts::default();
    let mut all = ServiceReport::default();
    let mut stalls = 0;
    for (node, observed) in snapshot.responding() {
        let Some(report) = observed.service.filter(ServiceReport::has_clients) else { continue };
        verdicts.add(node.name.as_str(), &report);
        all.absorb(&report);
        stalls = stalls.max(report.stalls);
    }
    for (name, report) in &snapshot.waiting_service {
        verdicts.add(name.as_str(), report);
        all.absorb(report);
        findings.extend(refuses_clients(snapshot, name, report));
    }
    for node in snapshot.nodes.iter().filter(|node| node.observed.is_err() && node.status != Status::Lost) {
        verdicts.doubt(node.name.as_str(), Reason::Silent);
    }
    let Some(calm_ms) = all.calm_ms else { return };
    let criteria = &snapshot.criteria;
    let keeps_stalling = stalls >= criteria.outages_least;
    let kinds = [("writes", &verdicts.writes), ("reads", &verdicts.reads)];
    let is_reported = |verdict: &Verdict| match verdict.standing() {
        Standing::Missed if verdict.outcomes.missed() >= criteria.errors_least => true,
        _ => keeps_stalling && verdict.outcomes.count() > 0,
    };
    let reported: Vec<_> = kinds.into_iter().filter(|(_, verdict)| is_reported(verdict)).collect();
    let Some((kind, worst)) = reported.iter().min_by_key(|(_, verdict)| verdict.timely_ppm()) else { return };
    let evidence = reported.iter().map(|(kind, verdict)| {
        let counts = verdict.outcomes;
        format!(
            "{kind} in the last {WINDOW_SECONDS}s: {verdict}; {} late and {} failed of {}",
            counts.late,
            counts.failed,
            counts.count()
        )
    });
    let is_slow = keeps_stalling || reported.iter().any(|(_, it)| it.outcomes.late >= criteria.errors_least);
    let covers = |finding: &&mut Diagnosis| {
        let has_errors = finding.evidence.iter().any(|line| line.contains("by client: "));
        let is_about_it = if is_slow { finding.code == Check::Objective } else { has_errors };
        is_about_it && finding.severity != Severity::Note && !finding.is_past()
    };
    if let Some(finding) = findings.iter_mut().find(covers) {
        finding.evidence.extend(evidence);
        return;
    }
    let is_current = calm_ms < CALM_MS;
    let is_urgent = is_slow && is_current && is_target_expected(snapshot);
    let severity = if is_urgent { Severity::Warning } else { Severity::Note };
    let mut finding =
        Diagnosis::new(severity, Check::Objective, format!("{kind}: {worst}"), "latency --since 1m")
            .with_all_evidence(evidence);
    if worst.doubts.iter().any(|doubt| doubt.reason == Reason::Stalled) {
        finding = finding
            .advise("check the stalled node's host for CPU limits, swapping and paused virtual machines");
    }
    if !is_current {
        finding.until_ms = Some(snapshot.now_ms.saturating_sub(calm_ms));
    }
    findings.push(finding);
}

/// A load balancer may list a node before it has joined.
fn refuses_clients(snapshot: &ClusterSnapshot, name: &Name, report: &ServiceReport) -> Option<Diagnosis> {
    let failed = report.reads.failed.saturating_add(report.writes.failed);
    let is_current = report.calm_ms.is_some_and(|calm_ms| calm_ms < CALM_MS);
    (is_current && failed >= snapshot.criteria.errors_least).then(|| {
        let what = format!("{} failed in {WINDOW_SECONDS}s: {name} has not joined", count(failed, "request"));
        Diagnosis::new(Severity::Warning, Check::ClientErrors, what, "node list --all")
            .of(name)
            .advise("join it, or send clients only to nodes whose /health/ready endpoint succeeds")
    })
}

/// An operator's own alert threshold overrides the target, and distant zones put it out of reach.
fn is_target_expected(snapshot: &ClusterSnapshot) -> bool {
    let is_near = snapshot.topology().diameter_us().saturating_mul(ROUND_TRIPS) < TARGET_US;
    is_near && snapshot.criteria.objective_ms == Criteria::default().objective_ms
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::service::Outcomes;

    use super::*;
    use crate::findings::sample::{healthy, none, only, report_mut};

    fn serving(late: u64, stalls: u64, calm_ms: u64) -> ClusterSnapshot {
        let mut snapshot = healthy();
        let writes = Outcomes { timely: 1_000 - late, late, failed: 0 };
        report_mut(&mut snapshot, 3).service =
            Some(ServiceReport { writes, stalls, calm_ms: Some(calm_ms), ..ServiceReport::default() });
        snapshot
    }

    #[test]
    fn late_requests_and_repeated_stalls_warn_until_they_end() {
        let late = only(&serving(80, 0, 0), "objective");
        assert_eq!((late.severity, late.what.as_str()), (Severity::Warning, "writes: 92.0% within 300 ms"));
        let stalls = only(&serving(0, 5, 0), "objective");
        assert_eq!(stalls.severity, Severity::Warning);
        assert_eq!(stalls.what, "writes: node-3 stalled; at most 100% within 300 ms");
        assert!(only(&serving(80, 5, 20_000), "objective").is_past());
        assert!(none(&serving(1, 1, 0), "objective"));
    }

    #[test]
    fn the_errors_of_a_node_that_has_not_joined_count() {
        let mut snapshot = serving(0, 0, 0);
        let writes = Outcomes { failed: 1_000, ..Outcomes::default() };
        let refusing = ServiceReport { writes, calm_ms: Some(0), ..ServiceReport::default() };
        snapshot.waiting_service.push(("node-9".parse().unwrap(), refusing));
        assert_eq!(
            only(&snapshot, "client-errors").what,
            "1000 requests failed in 60s: node-9 has not joined"
        );
        assert_eq!(only(&snapshot, "objective").what, "writes: 50.0% within 300 ms");
    }

    #[test]
    fn an_operators_own_threshold_makes_the_target_a_note() {
        let mut snapshot = serving(80, 0, 0);
        snapshot.criteria.objective_ms = 5_000;
        assert_eq!(only(&snapshot, "objective").severity, Severity::Note);
    }
}
