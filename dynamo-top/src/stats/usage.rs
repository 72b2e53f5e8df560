//! This process's CPU and memory usage, read from `/proc`.

use std::time::Instant;

use procfs_core::FromRead;
use procfs_core::process::{Stat, Status};
use serde::Serialize;

/// `USER_HZ`, the unit of CPU times in `/proc`.
const TICKS_PER_S: f64 = 100.0;

/// Measures usage between consecutive readings.
#[derive(Debug, Clone)]
pub struct Meter {
    began: Instant,
    last: Option<(u64, u64)>,
}

impl Default for Meter {
    fn default() -> Self {
        Self { began: Instant::now(), last: None }
    }
}

impl Meter {
    /// Usage since the previous reading; `None` on the first call or if `/proc` is unavailable.
    pub fn read(&mut self) -> Option<ResourceUsage> {
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).ok()?;
        let stat = Stat::from_file("/proc/self/stat").ok()?;
        let kib = Status::from_file("/proc/self/status").ok()?.vmrss?;
        self.measured(now_ms, stat.utime + stat.stime, kib)
    }

    fn measured(&mut self, now_ms: u64, ticks: u64, kib: u64) -> Option<ResourceUsage> {
        let (before_ms, before) = self.last.replace((now_ms, ticks))?;
        let passed_ms = now_ms.checked_sub(before_ms).filter(|passed| *passed > 0)?;
        #[expect(clippy::cast_precision_loss, reason = "a percentage")]
        let cpu_percent = ticks.saturating_sub(before) as f64 / TICKS_PER_S * 100_000.0 / passed_ms as f64;
        Some(ResourceUsage { cpu_percent, resident_bytes: kib << 10 })
    }
}

/// This process's CPU and memory usage.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct ResourceUsage {
    /// Relative to one core.
    pub cpu_percent: f64,
    pub resident_bytes: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn computes_cpu_share_between_readings() {
        let mut meter = Meter::default();
        assert_eq!(meter.measured(1_000, 10, 20), None);
        let cost = meter.measured(11_000, 20, 20).unwrap();
        assert!((cost.cpu_percent - 1.0).abs() < 1e-9, "{cost:?}");
        assert_eq!(cost.resident_bytes, 5 * 4_096);
    }
}
