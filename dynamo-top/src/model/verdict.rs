//! Whether the requests of the last minute succeeded in time.

use dynamo_ops::verdict::{Reason, Verdicts};
use dynamo_types::wire::service::{Outcomes, ServiceReport, TARGET_US, WINDOW_SECONDS};

use crate::model::scene::Scene;
use crate::stats::digest::Digest;

/// The verdicts at the displayed time.
pub fn of(scene: &Scene<'_>) -> Verdicts {
    let mut verdicts = Verdicts::default();
    let mut lacks_report = false;
    for (address, source) in &scene.nodes {
        let Some(node) = source.node else { continue };
        let name = scene.name(node);
        let report = scene.service(*address);
        if !scene.is_in_service(node) {
            // A node that has not joined refuses the clients that a load balancer sends to it.
            if scene.is_live(node)
                && let Some(report) = report
            {
                verdicts.add(&name, report);
            }
        } else if !scene.is_reporting(node) {
            if report.is_none_or(ServiceReport::has_clients) {
                verdicts.doubt(&name, Reason::Silent);
            }
        } else if let Some(report) = report {
            verdicts.add(&name, report);
        } else {
            lacks_report = true;
            let samples = scene.moment.samples.get(&node).map(AsRef::as_ref);
            verdicts.add(&name, &ServiceReport::of_samples(samples));
        }
    }
    if lacks_report {
        // Old recordings, and the time before dynamo-top started, have only the coordinators' telemetry.
        let history = &scene.app.state.history;
        let from_ms = scene.at_ms.saturating_sub(u64::from(WINDOW_SECONDS) * 1_000);
        let [reads, writes] = history.latencies(from_ms, scene.at_ms);
        let [failed_reads, failed_writes] = history.failures(from_ms, scene.at_ms);
        verdicts.reads.outcomes = outcomes(&reads, failed_reads);
        verdicts.writes.outcomes = outcomes(&writes, failed_writes);
    }
    verdicts
}

fn outcomes(successes: &Digest, failed: u64) -> Outcomes {
    let late = successes.count_above(TARGET_US);
    Outcomes { timely: successes.count() - late, late, failed }
}
