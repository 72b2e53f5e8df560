//! Compares the costs of features, and prints them with the worst gap first.

use std::time::Duration;

use super::catalogue::Feature;
use crate::report::{BEFORE, begin_table, rounded, row};

/// The cost of one request, or of one key of a bulk request.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnitCost {
    time_us: f64,
    cpu_us: f64,
    written_kib: f64,
}

pub(super) struct Row {
    pub(super) feature: Feature,
    pub(super) size: &'static str,
    pub(super) cost: UnitCost,
    pub(super) before: Option<UnitCost>,
    pub(super) rival: Option<(&'static str, UnitCost)>,
}

impl UnitCost {
    #[expect(clippy::cast_precision_loss, reason = "the result is rounded")]
    pub(super) fn new(took: Duration, cpu: Duration, written_bytes: u64, units: u32) -> Self {
        let units = f64::from(units);
        Self {
            time_us: took.as_secs_f64() * 1e6 / units,
            cpu_us: cpu.as_secs_f64() * 1e6 / units,
            written_kib: written_bytes as f64 / 1024.0 / units,
        }
    }

    /// The larger of the ratios of time and of CPU.
    fn gap(self, plain: Self) -> f64 {
        (self.time_us / plain.time_us).max(self.cpu_us / plain.cpu_us)
    }

    fn ratios(self, other: Self) -> String {
        format!("{} / {}", rounded(self.time_us / other.time_us), rounded(self.cpu_us / other.cpu_us))
    }
}

/// The small size of a feature must come before its large one, because both are compared with the small plain request.
pub(super) fn print(rows: &[Row]) {
    let plain_of = |of: &Row| rows.iter().find(|row| row.feature == of.feature.plain()).unwrap_or(of).cost;
    let mut sorted: Vec<_> = rows.iter().map(|row| (row, plain_of(row))).collect();
    sorted.sort_by(|(one, its), (other, theirs)| other.cost.gap(*theirs).total_cmp(&one.cost.gap(*its)));

    let has_before = rows.iter().any(|row| row.before.is_some());
    let before_heading = format!("× {BEFORE}");
    let mut headings = vec!["feature", "size", "time, µs", "CPU, µs", "written, KiB", "× plain", "× rival"];
    headings.extend(has_before.then_some(before_heading.as_str()));
    begin_table("Costs per request or key, with ratios of time / CPU", &headings);
    for (Row { feature, size, cost, before, rival }, plain) in sorted {
        let mut cells = vec![feature.to_string(), (*size).to_owned()];
        cells.extend([cost.time_us, cost.cpu_us, cost.written_kib].map(rounded));
        cells.push(cost.ratios(plain));
        cells.push(rival.map_or_default(|(name, rival)| format!("{} ({name})", cost.ratios(rival))));
        cells.extend(has_before.then(|| before.map_or_default(|before| cost.ratios(before))));
        row(&cells);
    }
}
