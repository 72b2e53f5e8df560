//! Findings about stale backups.

use super::outages::longest_interval;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::time;

const HOUR_MS: u64 = 3_600_000;

/// The lowest inferred backup age: a few manual backups in a row are no schedule.
const DAILY_MS: u64 = 26 * HOUR_MS;

/// The inferred age after a single backup.
const WEEKLY_MS: u64 = 8 * 24 * HOUR_MS;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(stale_backup(snapshot));
}

fn stale_backup(snapshot: &ClusterSnapshot) -> Option<Diagnosis> {
    let histories = || snapshot.measured().map(|(_, report)| &report.backups);
    // Partial backups count only where they are the only kind.
    let is_partial = histories().flatten().all(|backup| backup.is_partial);
    let times = histories().map(|backups| {
        backups
            .iter()
            .filter(|backup| backup.is_partial == is_partial)
            .map(|backup| backup.at_ms)
            .collect::<Vec<_>>()
    });
    let times: Vec<Vec<u64>> = times.collect();
    // A node misses the backups that are taken while it is down.
    let interval_ms = longest_interval(times.iter().max_by_key(|times| times.len())?);
    let last_ms = times.iter().flatten().max();
    let configured_ms = snapshot.criteria.backup_age_ms;
    let limit_ms = match configured_ms {
        0 => interval_ms.map_or(WEEKLY_MS, |ms| ms.saturating_mul(2).max(DAILY_MS)),
        ms => ms,
    };
    let what = match last_ms.map(|at_ms| snapshot.now_ms.saturating_sub(*at_ms)) {
        Some(age_ms) if age_ms > limit_ms => {
            format!("the last {} backup is {} old", if is_partial { "partial" } else { "full" }, time(age_ms))
        }
        None if configured_ms > 0 => "no backup has been recorded".to_owned(),
        _ => return None,
    };
    let finding = Diagnosis::new(Severity::Warning, Check::StaleBackup, what, "backup create backups")
        .since(last_ms.map(|at_ms| at_ms.saturating_add(limit_ms)))
        .with_evidence(format!("one is expected within {} (threshold backup-age)", time(limit_ms)));
    Some(finding.advise("check the backup job, and take a backup into your usual directory"))
}
