//! Converts a node's timestamps to the observer's clock.

use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::telemetry::Sample;

/// Smaller offsets are not corrected, so that all tools display the same times.
const TOLERANCE_MS: u64 = 2_500;

/// How far a clock that read `node_ms` at `at_ms` is behind.
pub(super) fn behind_ms(at_ms: u64, node_ms: u64) -> i64 {
    at_ms.cast_signed().saturating_sub(node_ms.cast_signed())
}

fn correction_ms(behind_ms: i64) -> i64 {
    if behind_ms.unsigned_abs() > TOLERANCE_MS { behind_ms } else { 0 }
}

/// The correction for telemetry after the `newest` sample has arrived. A sample's age is known only to a second,
/// so the `current` correction stays unless it is clearly wrong.
pub(super) fn sample_correction_ms(current_ms: i64, at_ms: u64, newest: &Sample) -> i64 {
    let behind_ms = behind_ms(at_ms, newest.wall_ms.saturating_add(u64::from(newest.seconds) * 1_000));
    let is_in_sync = behind_ms.unsigned_abs() < TOLERANCE_MS / 2;
    if is_in_sync || behind_ms.abs_diff(current_ms) > TOLERANCE_MS {
        correction_ms(behind_ms)
    } else {
        current_ms
    }
}

/// Corrects a report that arrived at `at_ms`.
pub(super) fn corrected(at_ms: u64, report: &NodeReport) -> NodeReport {
    let mut report = report.clone();
    let node_ms = report.vitals.as_ref().map_or(report.wall_ms, |vitals| vitals.wall_ms);
    let by_ms = correction_ms(behind_ms(at_ms, node_ms));
    let shift = |time: &mut u64| *time = time.saturating_add_signed(by_ms);
    for outage in report.peers.iter_mut().flat_map(|peer| &mut peer.outages) {
        outage.until_ms.iter_mut().chain([&mut outage.from_ms]).for_each(shift);
    }
    report.integrity.loss.iter_mut().flat_map(|loss| &mut loss.at_ms).for_each(shift);
    report.backups.iter_mut().map(|backup| &mut backup.at_ms).for_each(shift);
    if let Some(vitals) = report.vitals.as_deref_mut() {
        for episode in &mut vitals.episodes {
            episode.until_ms.iter_mut().chain([&mut episode.from_ms]).for_each(shift);
        }
        let absentees = vitals.absentees.iter_mut().map(|absentee| &mut absentee.heard_ms);
        absentees.chain([&mut vitals.wall_ms, &mut vitals.adopted_ms]).for_each(shift);
    }
    report
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::node::BackupRecord;

    use super::*;

    const NOW_MS: u64 = 1_000_000;

    fn ended(ago_ms: u64) -> Sample {
        Sample { wall_ms: NOW_MS - ago_ms - 1_000, seconds: 1, ..Sample::default() }
    }

    #[test]
    fn reports_and_samples_get_the_same_correction() {
        for (behind_ms, expected_ms) in [(2_000, 0), (3_000, 3_000), (900_500, 900_500)] {
            let mut report = NodeReport::default();
            report.wall_ms = NOW_MS - behind_ms;
            report.backups = vec![BackupRecord::default()];
            assert_eq!(corrected(NOW_MS, &report).backups[0].at_ms, expected_ms);
            assert_eq!(sample_correction_ms(0, NOW_MS, &ended(behind_ms)), expected_ms.cast_signed());
        }
    }

    #[test]
    fn a_correction_survives_jitter_but_not_a_punctual_sample() {
        let after = [3_800, 2_200, 900].map(|ago_ms| sample_correction_ms(3_000, NOW_MS, &ended(ago_ms)));
        assert_eq!(after, [3_000, 3_000, 0]);
    }
}
