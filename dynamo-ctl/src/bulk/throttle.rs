//! Rate limits and progress for backups, restores and bulk deletes.

use std::time::Instant;

use crate::bulk::flow::{ThroughputMeter, Totals};
use crate::bulk::pace::{self, RateLimiter};
use crate::bulk::window::Window;
use crate::prelude::*;
use crate::progress::{Display, Mode};

// Options shared by backups, restores and bulk deletes.
#[derive(Debug, Args)]
pub(crate) struct Limits {
    /// Maximum keys per second, such as 500/s.
    #[arg(long, value_name = "RATE", value_parser = pace::rate)]
    rate: Option<f64>,
    /// Maximum bytes per second, such as 10MiB/s.
    #[arg(long, value_name = "RATE", value_parser = pace::byte_rate)]
    rate_bytes: Option<f64>,
    /// Maximum keys in flight [default: 128; 1024 to restore a new bucket; for a backup, up to 2048 across distant zones].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=4096))]
    pub(crate) concurrency: Option<u16>,
    /// Progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
}

impl Limits {
    /// The pages that a backup has in flight, with this round-trip time between the zones.
    pub(crate) fn read_window(&self, round_trip: Duration) -> Window {
        // The size of a line is not known yet. A wrong guess only makes the rate less even.
        let rate = self.rate.into_iter().chain(self.rate_bytes.map(|bytes| bytes / 1024.0)).reduce(f64::min);
        Window::new(self.concurrency, rate, round_trip)
    }
}

pub(crate) struct Throttle {
    pub(crate) level: Totals,
    name: &'static str,
    began: Instant,
    shown: Duration,
    keys: RateLimiter,
    bytes: RateLimiter,
    meter: ThroughputMeter,
    display: Display,
}

impl Throttle {
    pub(crate) fn new(name: &'static str, limits: &Limits, output: &Output) -> Self {
        Self {
            level: Totals::default(),
            name,
            began: Instant::now(),
            shown: Duration::ZERO,
            keys: RateLimiter::new(limits.rate),
            bytes: RateLimiter::new(limits.rate_bytes),
            meter: ThroughputMeter::default(),
            display: Display::new(limits.progress.quiet_unless_terminal(), output),
        }
    }

    /// Records progress. The returned future sleeps for as long as the rate limits require.
    pub(crate) fn count(
        &mut self,
        keys: u64,
        bytes: u64,
        output: &mut Output,
    ) -> Result<impl Future<Output = ()> + use<>, Stop> {
        let now = self.began.elapsed();
        self.level.records += keys;
        self.level.bytes += bytes;
        self.keys.spend(now, keys);
        self.bytes.spend(now, bytes);
        if now > self.shown + Duration::from_millis(100) {
            self.shown = now;
            self.display.show(&self.meter.read(self.name, now, self.level, false), output)?;
        }
        let delay = self.keys.next().max(self.bytes.next()).checked_sub(now);
        Ok(async move {
            if let Some(delay) = delay {
                tokio::time::sleep(delay).await;
            }
        })
    }
}

impl Drop for Throttle {
    fn drop(&mut self) {
        self.display.clear();
    }
}
