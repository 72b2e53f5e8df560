//! Window: the requests of some seconds, and whether background work has slowed them down.

use super::latencies::Latencies;
use crate::lull;
use crate::time::Timestamp;

/// The p99 varies widely. The p90 is steady, and shows a job much sooner.
const BOUNDS: [Bound; 2] =
    [Bound { one_in: 10, slower_percent_max: 10 }, Bound { one_in: 100, slower_percent_max: 20 }];

/// A window ends when its lulls have had so many requests.
const CALM_ENOUGH: u32 = 800;

/// After it was looked at so often, so many will do.
const LOOKS_MAX: u32 = 4;
const CALM_MIN: u32 = 30;

/// By how much a percentile may be above that of lulls.
#[derive(Clone, Copy)]
struct Bound {
    /// One request in so many takes longer than the percentile.
    one_in: u32,
    slower_percent_max: u64,
}

/// How long a request took, or the store for one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Took {
    us: u64,
    is_calm: bool,
}

impl Took {
    /// It is told by when it began: by its end, lulls would miss their slowest requests.
    pub(crate) fn until(ended: Timestamp, us: u64) -> Self {
        Self { us, is_calm: lull::is_calm(Timestamp(ended.0.saturating_sub(us / 1_000))) }
    }
}

/// What background work did to requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Undisturbed,
    Slowed,
}

/// Requests in lulls, and the others.
#[derive(Debug, Default)]
pub(super) struct Window {
    calm: Latencies,
    beside_work: Latencies,
    looks: u32,
}

impl Window {
    pub(super) fn add(&mut self, took: Took) {
        if took.is_calm { &mut self.calm } else { &mut self.beside_work }.add(took.us);
    }

    /// Begins anew, if there were enough requests for a verdict. Is asked once a second.
    pub(super) fn end_if_telling(&mut self) -> Option<Verdict> {
        self.looks = self.looks.saturating_add(1);
        let wanted = if self.looks < LOOKS_MAX { CALM_ENOUGH } else { CALM_MIN };
        if self.calm.count().min(self.beside_work.count()) < wanted {
            return None;
        }
        let is_slowed = BOUNDS.into_iter().any(|bound| self.exceeds(bound));
        *self = Self::default();
        Some(if is_slowed { Verdict::Slowed } else { Verdict::Undisturbed })
    }

    fn exceeds(&self, Bound { one_in, slower_percent_max }: Bound) -> bool {
        // The number of slow requests varies by its square root. That much is put down to chance, or no share would ever grow.
        let slow = self.calm.count() / one_in;
        let calm_us = self.calm.exceeded_by(slow - slow.isqrt());
        let slow = self.beside_work.count() / one_in;
        self.beside_work.exceeded_by(slow + slow.isqrt()) > calm_us + calm_us * slower_percent_max / 100
    }
}
