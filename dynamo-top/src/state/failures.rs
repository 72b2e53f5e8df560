//! The seconds in which requests failed. Telemetry lacks those that were refused on arrival.

use std::collections::BTreeSet;

use dynamo_types::wire::service::ServiceReport;
use dynamo_types::wire::telemetry::Resolution;

use crate::stats::op_kind::OpKind;

/// Unix seconds, for reads and for writes.
#[derive(Debug, Clone, Default)]
pub struct Failures([BTreeSet<u64>; 2]);

impl Failures {
    /// Records a report that arrived at `at_ms`.
    pub fn ingest(&mut self, at_ms: u64, report: &ServiceReport) {
        let Some(calm_ms) = report.calm_ms else { return };
        let second = (at_ms.saturating_sub(calm_ms) / 1_000).saturating_sub(1);
        let oldest = second.saturating_sub(Resolution::Ten.kept() * Resolution::Ten.seconds());
        for (seconds, present) in self.0.iter_mut().zip([report.present_reads, report.present_writes]) {
            if present.failed > 0 {
                seconds.insert(second);
                *seconds = seconds.split_off(&oldest);
            }
        }
    }

    /// Whether any failed in a range of Unix time.
    pub fn any_between(&self, kind: OpKind, from_ms: u64, to_ms: u64) -> bool {
        kind.of(&self.0).range(from_ms / 1_000..).next().is_some_and(|second| second * 1_000 < to_ms)
    }
}
