//! Turns the time for which a node is late into a verdict that comes quickly and does not flap.

use dynamo_types::wire::node::Outlier;

use crate::time::Instant;

/// This much lateness makes an outlier. It is forgiven at one part in `LEAK` of the time.
const TOLERANCE_MS: u64 = 80;
const LEAK: u64 = 40;

/// How long an outlier must be on time. That doubles if it relapses within `RELAPSE_MS`.
const HOLD_MS: u64 = 10_000;
const HOLD_MAX_MS: u64 = 40_000;
const RELAPSE_MS: u64 = 30_000;

/// An outlier is lagging for this long after a single delay beyond the tolerance.
const LAGGING_MS: u64 = 150;

/// After this much lateness, it is lagging for as long as it is an outlier.
const PERSISTENT_MS: u64 = 1_000;

/// An outlier that has been on time for this long is probably well again, although it keeps its verdict.
const RECOVERED_MS: u64 = 500;

/// A delay, and what it is compared with.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Delay {
    pub(super) ms: u64,
    /// The median of the other nodes' delays.
    pub(super) usual_ms: u64,
    pub(super) is_disk: bool,
}

pub(super) fn late_after_ms(usual_ms: u64) -> u64 {
    20 + 3 * usual_ms
}

impl Delay {
    fn excess_ms(self) -> u64 {
        self.ms.saturating_sub(late_after_ms(self.usual_ms))
    }
}

#[derive(Debug, Clone, Copy)]
struct Episode {
    since: Instant,
    /// When the lateness was last beyond the tolerance.
    confirmed: Instant,
    late_ms: u64,
    worst: Delay,
}

/// The verdict on one node.
#[derive(Debug, Default)]
pub(super) struct Lateness {
    /// A leaky bucket.
    level_us: u64,
    judged: Instant,
    last_late: Instant,
    lagging_until: Instant,
    episode: Option<Episode>,
    hold_ms: u64,
    relapses_until: Instant,
}

impl Lateness {
    pub(super) fn is_outlier(&self) -> bool {
        self.episode.is_some()
    }

    pub(super) fn is_lagging(&self) -> bool {
        self.episode
            .is_some_and(|episode| self.judged < self.lagging_until || episode.late_ms >= PERSISTENT_MS)
    }

    pub(super) fn has_recovered(&self, now: Instant) -> bool {
        self.is_outlier() && now.since_ms(self.last_late) >= RECOVERED_MS
    }

    /// Whether the node has been late recently, even within the tolerance.
    pub(super) fn was_late(&self, now: Instant) -> bool {
        self.last_late > Instant::default() && now.since_ms(self.last_late) < HOLD_MS
    }

    /// Counts the worst of the current delays.
    pub(super) fn judge(&mut self, now: Instant, delays: [Delay; 3]) {
        let elapsed_us = now.0.saturating_sub(std::mem::replace(&mut self.judged, now).0);
        self.level_us = self.level_us.saturating_sub(elapsed_us / LEAK);
        let delay = delays.into_iter().max_by_key(|delay| delay.excess_ms()).unwrap_or_default();
        if delay.excess_ms() > 0 {
            self.count(now, delay);
        }
        if self.episode.take_if(|episode| now.since_ms(episode.confirmed) >= self.hold_ms).is_some() {
            self.relapses_until = now.plus_ms(RELAPSE_MS);
        }
    }

    fn count(&mut self, now: Instant, delay: Delay) {
        // Delays overlap, and a growing one is seen repeatedly.
        let late_ms = delay.excess_ms().min(now.since_ms(std::mem::replace(&mut self.last_late, now)));
        self.level_us = (self.level_us + late_ms * 1_000).min(TOLERANCE_MS * 1_000);
        if delay.excess_ms() >= TOLERANCE_MS {
            self.lagging_until = now.plus_ms(LAGGING_MS);
        } else if self.level_us < TOLERANCE_MS * 1_000 {
            return;
        }
        if self.episode.is_none() {
            self.hold_ms =
                if now < self.relapses_until { HOLD_MAX_MS.min(2 * self.hold_ms) } else { HOLD_MS };
        }
        let episode =
            self.episode.get_or_insert(Episode { since: now, confirmed: now, late_ms: 0, worst: delay });
        episode.confirmed = now;
        episode.late_ms += late_ms;
        if delay.ms >= episode.worst.ms || delay.is_disk != episode.worst.is_disk {
            episode.worst = delay;
        }
    }

    /// Keeps the verdict on a node that is not up, since its absence is no proof of health.
    pub(super) fn hold(&mut self, now: Instant) {
        if let Some(episode) = &mut self.episode {
            episode.confirmed = now;
        }
    }

    pub(super) fn report(&self, now: Instant) -> Option<Outlier> {
        let Episode { since, late_ms, worst, .. } = self.episode?;
        let mut outlier = Outlier::default();
        outlier.since_ms = now.since_ms(since);
        outlier.last_late_ms = now.since_ms(self.last_late);
        outlier.late_ms = late_ms;
        outlier.is_disk = worst.is_disk;
        outlier.delay_ms = worst.ms;
        outlier.usual_ms = worst.usual_ms;
        Some(outlier)
    }
}
