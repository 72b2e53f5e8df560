//! Reports that come in two parts, in recordings of release 0.3.

use dynamo_types::wire::background::BackgroundSettings;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::look::NodeStatus;
use dynamo_types::wire::node::NodeReport;

/// The settings for background work in a report of any release.
pub(super) fn background_settings(report: &Report) -> Option<BackgroundSettings> {
    match report {
        Report::Settings(config) => config.background,
        Report::Tuning(tuning) => Some(tuning.background),
        _ => None,
    }
}

/// Completes a status with measurements that arrived separately.
pub(super) fn add_measurements(status: &mut NodeReport, at_ms: u64, measured: &NodeReport) {
    if !status.is_measured() {
        *status = NodeStatus::from(std::mem::take(status)).into_report(measured.clone());
        status.wall_ms = at_ms;
    }
}
