//! Tracks each node's recent latency. Slow nodes are tried last (Dynamo §5), and slow reads are hedged.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use foldhash::HashMap;
use tokio::time::Instant;

use crate::request::route::Candidate;

/// Estimates with fewer samples are ignored.
const SAMPLES_MIN: u32 = 32;

/// How long an estimate stays valid. After that, a slow node is tried again.
const ESTIMATE_TTL: Duration = Duration::from_secs(1);

/// A node is slow at this multiple of the fastest node's latency. Smaller differences do not affect routing.
const SLOW_FACTOR: u32 = 3;

/// Smaller delays are scheduling noise, and cause no hedging or rerouting.
const NOISE: Duration = Duration::from_millis(10);

/// The responses needed to earn one hedge, which limits the extra load to 5% if all nodes are slow. Up to
/// `HEDGES_MAX` can accumulate.
const HEDGE_COST: u32 = 20;
const HEDGES_MAX: u32 = 256;

/// A moving average and mean deviation, as in TCP's round-trip time estimator.
#[derive(Debug, Clone, Copy)]
struct Estimate {
    mean: Duration,
    deviation: Duration,
    samples: u32,
    at: Instant,
}

/// The latencies of one kind of request.
#[derive(Debug, Default)]
pub(crate) struct Latencies(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    nodes: HashMap<SocketAddr, Estimate>,
    credit: u32,
}

impl State {
    fn of(&self, candidate: &Candidate) -> Option<&Estimate> {
        self.nodes.get(&candidate.address).filter(|known| known.samples >= SAMPLES_MIN)
    }
}

impl Latencies {
    /// Records a response time.
    pub(crate) fn add(&self, address: SocketAddr, took: Duration, now: Instant) {
        let mut state = self.lock();
        state.credit = (state.credit + 1).min(HEDGE_COST * HEDGES_MAX);
        let first = Estimate { mean: took, deviation: took / 2, samples: 0, at: now };
        let known = state.nodes.entry(address).or_insert(first);
        // Restart a stale average from this sample.
        let mean = if now < known.at + ESTIMATE_TTL { known.mean } else { took };
        *known = Estimate {
            mean: (mean * 15 + took) / 16,
            deviation: (known.deviation * 15 + mean.abs_diff(took)) / 16,
            samples: known.samples.saturating_add(1),
            at: now,
        };
    }

    /// Puts slow owners after the others.
    pub(crate) fn sort(&self, owners: &mut [Candidate], now: Instant) {
        let state = self.lock();
        let mean = |owner: &Candidate| {
            state.of(owner).filter(|known| now < known.at + ESTIMATE_TTL).map(|known| known.mean)
        };
        if let Some(fastest) = owners.iter().filter_map(mean).min() {
            owners.sort_by_key(|owner| mean(owner) > Some(fastest * SLOW_FACTOR + NOISE));
        }
    }

    /// The hedging delay, based on the fastest candidate. `None` if there are too few samples.
    pub(crate) fn hedge_delay(&self, candidates: &[Candidate]) -> Option<Duration> {
        let state = self.lock();
        let known = candidates.iter().filter_map(|candidate| state.of(candidate));
        known.map(|known| known.mean * 2 + known.deviation * 4 + NOISE).min()
    }

    /// Takes one hedge from the budget. Returns `false` if it is exhausted.
    pub(crate) fn take_hedge(&self) -> bool {
        let mut state = self.lock();
        state.credit.checked_sub(HEDGE_COST).map(|left| state.credit = left).is_some()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_owner_is_tried_last_and_hedges_are_limited() {
        let (latencies, now) = (Latencies::default(), Instant::now());
        let owners = [1, 2, 3].map(|port| Candidate::unnamed(([127, 0, 0, 1], port).into()));
        for (owner, ms) in owners.iter().zip([80, 4, 2]) {
            (0..100).for_each(|_| latencies.add(owner.address, Duration::from_millis(ms), now));
        }
        let order = |at| {
            let mut owners = owners.clone();
            latencies.sort(&mut owners, at);
            owners.map(|owner| owner.address.port())
        };
        assert_eq!((order(now), order(now + ESTIMATE_TTL)), ([2, 3, 1], [1, 2, 3]));
        assert_eq!((0..300).filter(|_| latencies.take_hedge()).count(), 15);
    }
}
