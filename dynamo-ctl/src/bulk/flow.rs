//! Progress of an export or import.

use std::time::Duration;

use serde::Serialize;

use crate::progress::rate::Rate;
use crate::progress::{Gauge, Progress};
use crate::units::{count, format_bytes, format_duration, in_ms};

/// Measures throughput in records and bytes.
#[derive(Debug, Default)]
pub(crate) struct ThroughputMeter {
    records: Rate,
    bytes: Rate,
    parts: Rate,
}

/// The totals transferred so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub(crate) records: u64,
    /// Records that failed.
    pub(crate) failed: u64,
    pub(crate) bytes: u64,
    /// Completed and total units of work. `None` if the total is unknown.
    pub(crate) parts: Option<(u64, u64)>,
}

/// A progress report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct TransferProgress {
    #[serde(skip)]
    name: &'static str,
    pub(crate) records: u64,
    /// Records that failed.
    pub(crate) failed: u64,
    pub(crate) bytes: u64,
    /// Null until there are enough samples.
    pub(crate) records_per_second: Option<u64>,
    /// Null until there are enough samples.
    pub(crate) bytes_per_second: Option<u64>,
    /// Null if the total is unknown.
    pub(crate) permille: Option<u64>,
    /// Estimated at the current rate. Null if unknown.
    pub(crate) time_left_ms: Option<u64>,
    pub(crate) is_over: bool,
}

impl ThroughputMeter {
    /// Records a sample and returns the progress. `now` is the time since the start.
    pub(crate) fn read(
        &mut self,
        name: &'static str,
        now: Duration,
        totals: Totals,
        is_over: bool,
    ) -> TransferProgress {
        let now_ms = in_ms(now);
        self.records.note(now_ms, totals.records);
        self.bytes.note(now_ms, totals.bytes);
        self.parts.note(now_ms, totals.parts.map_or(0, |(done, _)| done));
        TransferProgress {
            name,
            records: totals.records,
            failed: totals.failed,
            bytes: totals.bytes,
            records_per_second: self.records.per_second(),
            bytes_per_second: self.bytes.per_second(),
            permille: totals.parts.map(|(done, all)| (done * 1000).checked_div(all).unwrap_or(1000)),
            time_left_ms: totals.parts.and_then(|(_, all)| self.parts.left_ms(all)),
            is_over,
        }
    }
}

impl TransferProgress {
    fn text(&self) -> String {
        let mut parts = vec![count(self.records, "record"), format_bytes(self.bytes)];
        parts.extend(self.records_per_second.map(|rate| format!("{rate}/s")));
        parts.extend(self.bytes_per_second.map(|rate| format!("{}/s", format_bytes(rate))));
        if self.failed > 0 {
            parts.push(format!("{} failed", self.failed));
        }
        if let Some(left) = self.time_left_ms.filter(|left| *left > 0 && !self.is_over) {
            parts.push(format!("{} left", format_duration(left.max(1000))));
        }
        parts.join("  ")
    }
}

impl Progress for TransferProgress {
    fn is_over(&self) -> bool {
        self.is_over
    }

    fn whole(&self) -> Gauge {
        Gauge { name: self.name.to_owned(), permille: self.permille, text: self.text() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_shows_totals_rates_and_time_left() {
        let mut meter = ThroughputMeter::default();
        let totals =
            |records| Totals { records, failed: 1, bytes: records * 1024, parts: Some((records, 400)) };
        meter.read("import", Duration::ZERO, totals(0), false);
        let flow = meter.read("import", Duration::from_secs(2), totals(100), false);
        assert_eq!(flow.lines(), ["import  25%  100 records  100.0KiB  50/s  50.0KiB/s  1 failed  6s left"]);
        assert_eq!(flow.whole().permille, Some(250));
        let endless = Totals { parts: None, ..totals(200) };
        let flow = meter.read("import", Duration::from_secs(4), endless, true);
        assert_eq!(flow.lines(), ["import  200 records  200.0KiB  50/s  50.0KiB/s  1 failed"]);
        assert_eq!(flow.whole().permille, None);
    }
}
