//! The progress bar of a bulk resolve.

use std::io;
use std::time::Instant;

use crate::prelude::*;
use crate::progress::{Display, Gauge, Mode, Progress};

#[derive(Debug, Serialize)]
struct KeysReport {
    /// `check` before the prompt, then `resolve`.
    step: &'static str,
    total: u64,
    done: u64,
    failed: u64,
    /// Estimated from the rate so far. Null if unknown.
    time_left_ms: Option<u64>,
}

impl Progress for KeysReport {
    fn is_over(&self) -> bool {
        self.done == self.total
    }

    fn whole(&self) -> Gauge {
        let mut parts = vec![format!("{} of {}", self.done, count(self.total, "key"))];
        parts.extend((self.failed > 0).then(|| format!("{} failed", self.failed)));
        parts.extend(self.time_left_ms.map(|ms| format!("{} left", format_duration(ms))));
        let permille = (self.done * 1000).checked_div(self.total);
        Gauge { name: self.step.to_owned(), permille, text: parts.join("  ") }
    }
}

/// Counts keys, and displays the count.
pub(super) struct KeyProgress {
    display: Display,
    report: KeysReport,
    began: Instant,
}

impl KeyProgress {
    pub(super) fn begin(step: &'static str, keys: u64, mode: Mode, output: &mut Output) -> io::Result<Self> {
        let report = KeysReport { step, total: keys, done: 0, failed: 0, time_left_ms: None };
        let mut display = Display::new(mode, output);
        display.show(&report, output)?;
        Ok(Self { display, report, began: Instant::now() })
    }

    pub(super) fn advance(&mut self, has_failed: bool) {
        self.report.done += 1;
        self.report.failed += u64::from(has_failed);
    }

    pub(super) fn show(&mut self, output: &mut Output) -> io::Result<()> {
        let report = &mut self.report;
        let left = report.total - report.done;
        let elapsed_ms = in_ms(self.began.elapsed());
        report.time_left_ms =
            if left > 0 { elapsed_ms.saturating_mul(left).checked_div(report.done) } else { None };
        self.display.show(report, output)
    }

    pub(super) fn end(mut self) {
        self.display.clear();
    }
}
