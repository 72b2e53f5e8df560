//! Benchmark progress and results.

use super::gate::Verdict;
use super::measure::{FailureCount, Measurements, Stats};
use crate::prelude::*;
use crate::progress::{Gauge, Progress};
use crate::units::millis_rounded;

/// Machine-readable summary of a run. All fields are always serialized.
#[derive(Debug, Serialize)]
pub(super) struct BenchHead {
    pub(super) bucket: Name,
    pub(super) prefix: JsonBytes,
    pub(super) keys: u64,
    pub(super) distribution: String,
    pub(super) reads_percent: u64,
    pub(super) value_bytes_min: u64,
    pub(super) value_bytes_max: u64,
    /// `closed`, or `open` for a fixed rate with latency measured from the scheduled start.
    pub(super) r#loop: &'static str,
    pub(super) rate_per_second: Option<f64>,
    pub(super) concurrency: u32,
    pub(super) seed: u64,
    pub(super) warm_up_ms: u64,
    pub(super) took_ms: u64,
    pub(super) late_max_us: u64,
    pub(super) siblings_made: u64,
    pub(super) reads_before_writes: u64,
    pub(super) is_interrupted: bool,
    pub(super) failures: Vec<FailureCount>,
    pub(super) gates: Vec<Verdict>,
}

/// Machine-readable output of --dry-run.
#[derive(Debug, Serialize)]
pub(super) struct BenchPlan {
    pub(super) verb: &'static str,
    pub(super) bucket: Name,
    pub(super) prefix: JsonBytes,
    pub(super) keys: u64,
    /// The number of keys that hold application data.
    pub(super) keys_taken: usize,
    pub(super) writes: bool,
    pub(super) deletes: bool,
}

/// Results for one kind of operation.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct BenchRow {
    operation: &'static str,
    done: u64,
    failed: u64,
    per_second: f64,
    min_us: Option<u64>,
    mean_us: Option<f64>,
    p50_us: Option<u64>,
    p90_us: Option<u64>,
    p95_us: Option<u64>,
    p99_us: Option<u64>,
    p99_9_us: Option<u64>,
    p99_99_us: Option<u64>,
    max_us: Option<u64>,
}

impl BenchRow {
    fn new(operation: &'static str, stats: &Stats, elapsed: Duration) -> Self {
        let at = |percentile| stats.percentile_us(percentile);
        Self {
            operation,
            done: stats.done(),
            failed: stats.failed,
            per_second: (stats.per_second(elapsed) * 10.0).round() / 10.0,
            min_us: at(0.0),
            mean_us: stats.mean_us().map(|mean| (mean * 10.0).round() / 10.0),
            p50_us: at(50.0),
            p90_us: at(90.0),
            p95_us: at(95.0),
            p99_us: at(99.0),
            p99_9_us: at(99.9),
            p99_99_us: at(99.99),
            max_us: at(100.0),
        }
    }
}

/// Rows for all operations, reads and writes.
pub(super) fn rows(measured: &Measurements) -> Vec<BenchRow> {
    let kinds = [("all", &measured.all), ("read", &measured.read), ("write", &measured.write)];
    kinds.map(|(operation, stats)| BenchRow::new(operation, stats, measured.elapsed)).to_vec()
}

impl Item for BenchRow {
    const KIND: &str = "bench-row";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("OPERATION", |row| cell(row.operation)),
        Column::new("DONE", |row| cell(row.done)),
        Column::new("FAILED", |row| cell(row.failed).bad_if(row.failed > 0)),
        Column::new("OPS/S", |row| cell(format!("{:.1}", row.per_second))),
        Column::new("P50", |row| cell(millis_rounded(row.p50_us))),
        Column::new("P99", |row| cell(millis_rounded(row.p99_us))),
        Column::new("P99.9", |row| cell(millis_rounded(row.p99_9_us))),
        Column::new("MAX", |row| cell(millis_rounded(row.max_us))),
        Column::wide("MIN", |row| cell(millis_rounded(row.min_us))),
        Column::wide("P90", |row| cell(millis_rounded(row.p90_us))),
        Column::wide("P95", |row| cell(millis_rounded(row.p95_us))),
        Column::wide("P99.99", |row| cell(millis_rounded(row.p99_99_us))),
    ];
}

/// Live progress of a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(super) struct BenchProgress {
    pub(super) phase: String,
    pub(super) done: u64,
    pub(super) failed: u64,
    /// The recent rate.
    pub(super) per_second: Option<u64>,
    pub(super) p50_us: Option<u64>,
    pub(super) p99_us: Option<u64>,
    pub(super) permille: Option<u64>,
    pub(super) is_over: bool,
}

impl BenchProgress {
    fn text(&self) -> String {
        let mut parts = vec![format!("{} done", self.done)];
        parts.extend(self.per_second.map(|rate| format!("{rate}/s")));
        if self.p50_us.is_some() {
            parts.push(format!("p50 {}  p99 {}", millis_rounded(self.p50_us), millis_rounded(self.p99_us)));
        }
        if self.failed > 0 {
            parts.push(format!("{} failed", self.failed));
        }
        parts.join("  ")
    }
}

impl Progress for BenchProgress {
    fn is_over(&self) -> bool {
        self.is_over
    }

    fn whole(&self) -> Gauge {
        Gauge { name: self.phase.clone(), permille: self.permille, text: self.text() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::bench::measure::tests::measured;

    #[test]
    fn there_is_a_row_for_each_kind_and_one_for_both() {
        let rows = rows(&measured(&[1000, 2000], 1));
        let json = serde_json::to_value(&rows).unwrap();
        assert_eq!(
            (&json[0]["operation"], &json[0]["done"], &json[0]["failed"]),
            (&"all".into(), &2.into(), &1.into())
        );
        assert_eq!((&json[2]["p99_us"], &json[1]["p99_us"]), (&2000.into(), &serde_json::Value::Null));
        assert_eq!(json[0]["per_second"], 0.2);
        let cells: Vec<String> = rows[2].cells(false).into_iter().map(|cell| cell.text).collect();
        assert_eq!(cells, ["write", "2", "1", "0.2", "1.00ms", "2.00ms", "2.00ms", "2.00ms"]);
    }
}
