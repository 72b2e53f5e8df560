//! Sets the share of background work by comparing foreground latency with the objective.
//!
//! The share rises by a constant while the p99 meets the objective, and halves when it does not.

use dynamo_types::wire::observed::background::BackgroundSettings;

use super::latencies::Latencies;
use crate::time::Instant;

/// How often the share is adjusted.
const WINDOW_MS: u64 = 250;

const INCREASE_PERCENT: u8 = 5;

/// The minimum share of work that does not restore redundancy.
const MAINTENANCE_PERCENT: u8 = 5;

/// How long the objective is ignored after a read has failed for lack of up-to-date replicas.
const URGENT_MS: u64 = 2_000;

/// The controller's state, for operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Throttle {
    pub(crate) percent: u8,
    /// The foreground p99 that the share responds to. `None`: there were no requests.
    pub(crate) p99_us: Option<u64>,
    pub(crate) limit: Limit,
}

impl Throttle {
    pub(crate) const NONE: Self = Self { percent: 100, p99_us: None, limit: Limit::None };
}

/// What keeps the share below 100 percent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Limit {
    None,
    Objective,
    Maximum,
}

#[derive(Debug)]
pub(super) struct Controller {
    pub(super) settings: BackgroundSettings,
    /// This node's own minimum, from its configuration file.
    pub(super) node_min_percent: u8,
    /// The share that latency allows, before the minimum and maximum are applied.
    allowed_percent: u8,
    window: Latencies,
    window_start: Instant,
    p99_us: Option<u64>,
    urgent_until: Option<Instant>,
}

impl Controller {
    pub(super) fn new(node_min_percent: u8) -> Self {
        Self {
            settings: BackgroundSettings::default(),
            node_min_percent,
            allowed_percent: 100,
            window: Latencies::default(),
            window_start: Instant::default(),
            p99_us: None,
            urgent_until: None,
        }
    }

    pub(super) fn record(&mut self, latency_us: u64) {
        self.window.add(latency_us);
    }

    pub(super) fn suspend(&mut self, now: Instant) {
        self.urgent_until = Some(now.plus_ms(URGENT_MS));
    }

    /// Adjusts the share if a window has ended.
    pub(super) fn adjust(&mut self, now: Instant) {
        self.urgent_until.take_if(|until| *until <= now);
        if now.since_ms(self.window_start) < WINDOW_MS {
            return;
        }
        self.window_start = now;
        let p99_us = self.window.take_p99();
        let is_missed = p99_us > Some(u64::from(self.settings.latency_objective_ms) * 1_000);
        self.allowed_percent = if is_missed {
            (self.allowed_percent.min(self.max_percent()) / 2).max(MAINTENANCE_PERCENT)
        } else {
            (self.allowed_percent + INCREASE_PERCENT).min(100)
        };
        // While the share recovers, operators see the latency that reduced it.
        if is_missed || self.allowed_percent >= self.max_percent() {
            self.p99_us = p99_us;
        }
    }

    pub(super) fn throttle(&self, restores_redundancy: bool) -> Throttle {
        let guaranteed = match (restores_redundancy, self.urgent_until) {
            (_, Some(_)) => 100,
            (true, None) => self.settings.min_percent,
            (false, None) => 0,
        };
        let percent = self.allowed_percent.max(guaranteed).max(self.node_min_percent).min(self.max_percent());
        let limit = match percent {
            100 => Limit::None,
            _ if percent == self.max_percent() => Limit::Maximum,
            _ => Limit::Objective,
        };
        Throttle { percent, p99_us: self.p99_us, limit }
    }

    fn max_percent(&self) -> u8 {
        self.settings.max_percent.clamp(1, 100)
    }
}
