//! Tracks each node's recent latency. Slow nodes are tried last (Dynamo §5), and slow requests are hedged.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use foldhash::HashMap;
use tokio::time::Instant;

use crate::request::route::Candidate;

/// An estimate has settled after this many samples.
const SAMPLES_MIN: u32 = 32;

/// Enough to hedge a late request.
const ROUGH_SAMPLES_MIN: u32 = 4;

/// How long an estimate stays valid. After that, a slow node is tried again.
const ESTIMATE_TTL: Duration = Duration::from_secs(1);

/// A node is slow at this multiple of the fastest node's latency. Smaller differences do not affect routing.
const SLOW_FACTOR: u32 = 3;

/// Smaller delays are scheduling noise, and cause no hedging or rerouting.
pub(super) const NOISE: Duration = Duration::from_millis(10);

/// The responses needed to earn one hedge, which limits the extra load to 5% if all nodes are slow. Up to
/// `HEDGES_MAX` can accumulate.
const HEDGE_COST: i32 = 20;
const HEDGES_MAX: i32 = 256;

/// Late requests may overdraw the budget by this many hedges, so that noise cannot use up those that a fault needs.
const LATE_HEDGES: i32 = 8;

/// The latency from which a node is slow, if another has this one.
pub(super) fn slow_beside(other: Duration) -> Duration {
    other * SLOW_FACTOR + NOISE
}

/// A moving average and mean deviation, as in TCP's round-trip time estimator.
#[derive(Debug, Clone, Copy)]
struct Estimate {
    mean: Duration,
    deviation: Duration,
    samples: u32,
    at: Instant,
    last: Duration,
    /// Since when every response has been late.
    late_since: Option<Instant>,
}

/// The latencies of one kind of request.
#[derive(Debug, Default)]
pub(crate) struct Latencies(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    nodes: HashMap<SocketAddr, Estimate>,
    credit: i32,
}

impl State {
    fn earn(&mut self, credit: i32) {
        self.credit = (self.credit + credit).min(HEDGE_COST * HEDGES_MAX);
    }

    fn of(&self, candidate: &Candidate) -> Option<&Estimate> {
        self.nodes.get(&candidate.address).filter(|known| known.samples >= SAMPLES_MIN)
    }
}

impl Latencies {
    /// Records a response time. If it makes the node an outlier, returns the limit that it exceeded.
    ///
    /// That takes two late requests, one after the other, while all other nodes that responded were much faster.
    pub(crate) fn add(
        &self,
        address: SocketAddr,
        took: Duration,
        late_after: Duration,
        now: Instant,
    ) -> Option<Duration> {
        let mut state = self.lock();
        state.earn(1);
        let first =
            Estimate { mean: took, deviation: took / 2, samples: 0, at: now, last: took, late_since: None };
        let known = state.nodes.entry(address).or_insert(first);
        // Restart a stale average from this sample.
        let mean = if now < known.at + ESTIMATE_TTL { known.mean } else { took };
        *known = Estimate {
            mean: (mean * 15 + took) / 16,
            deviation: (known.deviation * 15 + mean.abs_diff(took)) / 16,
            samples: known.samples.saturating_add(1),
            at: now,
            last: took,
            late_since: (took > late_after).then_some(known.late_since.unwrap_or(now)),
        };
        let since = known.late_since.filter(|since| now - *since >= took)?;
        let others = state.nodes.iter().filter(|(node, other)| **node != address && other.at > since);
        let slowest = others.map(|(_, other)| other.mean.max(other.last)).max()?;
        Some(slow_beside(slowest).max(late_after)).filter(|limit| took > *limit)
    }

    /// Puts slow owners after the others.
    pub(crate) fn sort(&self, owners: &mut [Candidate], now: Instant) {
        let state = self.lock();
        let mean = |owner: &Candidate| {
            state.of(owner).filter(|known| now < known.at + ESTIMATE_TTL).map(|known| known.mean)
        };
        if let Some(fastest) = owners.iter().filter_map(mean).min() {
            owners.sort_by_key(|owner| mean(owner) > Some(slow_beside(fastest)));
        }
    }

    /// The hedging delay, based on the fastest candidate, and whether its estimate has settled. `None` if there are too few
    /// samples.
    pub(crate) fn hedge_delay(&self, candidates: &[Candidate]) -> Option<(Duration, bool)> {
        let state = self.lock();
        let known = || candidates.iter().filter_map(|candidate| state.nodes.get(&candidate.address));
        let delay = |samples_min| {
            let known = known().filter(|known| known.samples >= samples_min);
            known.map(|known| known.mean * 2 + known.deviation * 4 + NOISE).min()
        };
        delay(SAMPLES_MIN).map(|delay| (delay, true)).or_else(|| Some((delay(ROUGH_SAMPLES_MIN)?, false)))
    }

    /// Takes one hedge from the budget. Returns `false` if it is exhausted.
    pub(crate) fn take_hedge(&self, is_late: bool) -> bool {
        let mut state = self.lock();
        let floor = if is_late { -HEDGE_COST * LATE_HEDGES } else { 0 };
        let is_covered = state.credit - HEDGE_COST >= floor;
        if is_covered {
            state.credit -= HEDGE_COST;
        }
        is_covered
    }

    /// A hedge that found an outlier is free.
    pub(crate) fn refund_hedge(&self) {
        self.lock().earn(HEDGE_COST);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LATE: Duration = Duration::from_millis(100);

    #[test]
    fn slow_owner_is_tried_last_and_hedges_are_limited() {
        let latencies = Latencies::default();
        let now = Instant::now();
        let owners = [1, 2, 3].map(|port| Candidate::unnamed(([127, 0, 0, 1], port).into()));
        for (owner, ms) in owners.iter().zip([80, 4, 2]) {
            (0..100).for_each(|_| _ = latencies.add(owner.address, Duration::from_millis(ms), LATE, now));
        }
        let order = |at| {
            let mut owners = owners.clone();
            latencies.sort(&mut owners, at);
            owners.map(|owner| owner.address.port())
        };
        assert_eq!((order(now), order(now + ESTIMATE_TTL)), ([2, 3, 1], [1, 2, 3]));
        assert_eq!((0..300).filter(|_| latencies.take_hedge(false)).count(), 15);
        assert_eq!((0..300).filter(|_| latencies.take_hedge(true)).count(), 8);
    }

    /// Sends requests to three nodes in turn, with these latencies in each round. Returns the outliers.
    fn outliers(rounds: &[[u64; 3]]) -> Vec<u16> {
        let latencies = Latencies::default();
        let mut now = Instant::now();
        let mut found = Vec::new();
        for (port, ms) in rounds.iter().flat_map(|round| (1..).zip(round)) {
            let took = Duration::from_millis(*ms);
            now += took;
            found.extend(latencies.add(([127, 0, 0, 1], port).into(), took, LATE, now).map(|_| port));
        }
        found
    }

    #[test]
    fn only_a_node_that_stays_late_beside_fast_ones_is_an_outlier() {
        let healthy = [2; 3];
        let one_slow = [2, 400, 2];
        assert_eq!(outliers(&[healthy, one_slow, one_slow]), [2]);
        assert_eq!(outliers(&[one_slow, healthy, one_slow]), [] as [u16; 0]);
        assert_eq!(outliers(&[healthy, [400; 3], [300, 500, 400], [400; 3], healthy]), [] as [u16; 0]);
        assert_eq!(outliers(&[[2, 90, 2]; 5]), [] as [u16; 0]);
    }
}
