//! Gray failures: one node is impaired in any way short of stopping, and clients of the others must not notice.

pub(crate) mod load;
pub(crate) mod symptom;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use self::symptom::{Direction, Links, Symptom};
use crate::rng::Rng;
use crate::world::World;

/// When the fault begins.
pub(crate) const ONSET_US: u64 = 10_000_000;

/// QUIC closes a connection that is silent for this long.
const IDLE_TIMEOUT_US: u64 = 10_000_000;

/// The fault and the load of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// The impaired machine.
    pub(crate) victim: usize,
    pub(crate) healed_us: u64,
    pub(crate) requests_per_second: u64,
    pub(crate) value_bytes: usize,
    /// How far each clock may be off.
    pub(crate) skew_ms: u64,
    /// Each symptom, and the periods in which it shows.
    symptoms: Vec<(Symptom, Vec<Range<u64>>)>,
}

impl Profile {
    pub(crate) fn draw(nodes: usize, rng: &mut Rng) -> Self {
        let victim = rng.index(nodes);
        let healed_us = ONSET_US + rng.between(15_000, 25_000) * 1_000;
        Self::during(ONSET_US..healed_us, victim, nodes, rng)
    }

    pub(crate) fn during(period: Range<u64>, victim: usize, nodes: usize, rng: &mut Rng) -> Self {
        let onset_us = period.start;
        let healed_us = period.end;
        let mut symptoms = Vec::new();
        for _ in 0..rng.pick(&[1, 1, 1, 2, 2, 3, 4]) {
            let symptom = Symptom::draw((victim + 1 + rng.index(nodes - 1)) % nodes, rng);
            let periods = draw_periods(symptom, onset_us, healed_us, rng);
            let idle = periods.iter().map(|period| period.start + IDLE_TIMEOUT_US..period.end);
            let idle = idle.filter(|period| !period.is_empty()).collect();
            let (peer, closed) = match symptom {
                Symptom::Cut(links) => (links.peer, idle),
                Symptom::Pause => (None, idle),
                // A new connection takes the delay for distance.
                Symptom::Delay(links, _) if rng.chance(200) => {
                    (links.peer, std::iter::once(onset_us..onset_us + 1_000).collect())
                }
                _ => (None, Vec::new()),
            };
            symptoms.push((symptom, periods));
            if !closed.is_empty() {
                symptoms.push((Symptom::Closed(Links { peer, direction: Direction::Both }), closed));
            }
        }
        Self {
            victim,
            healed_us,
            requests_per_second: rng.pick(&[10, 10, 30, 30, 70, 70, 200]),
            value_bytes: rng.pick(&[16, 200, 1_000]),
            skew_ms: rng.pick(&[0, 0, 0, 20, 200]),
            symptoms,
        }
    }

    pub(crate) fn periods(&self) -> impl Iterator<Item = &Range<u64>> {
        self.symptoms.iter().flat_map(|(_, periods)| periods)
    }

    /// How long after its deadline a write may start, since nodes can only compare their clocks.
    pub(crate) fn grace_us(&self) -> u64 {
        (50 + 2 * self.skew_ms) * 1_000
    }

    /// Applies the symptoms that show now, and ends the others.
    pub(crate) fn apply(&self, world: &mut World) {
        let now_us = world.now_us;
        let victim = self.victim;
        let mut impairments = BTreeMap::new();
        for (symptom, periods) in &self.symptoms {
            let Some(period) = periods.iter().find(|period| period.contains(&now_us)) else { continue };
            world.trace.line(now_us, Some(victim), || {
                format!("has {symptom} for {} ms", (period.end - now_us) / 1_000)
            });
            symptom.show(world, victim, period.end, &mut impairments);
        }
        world.impair(impairments);
    }
}

/// The whole fault, or regular or irregular parts of it.
fn draw_periods(symptom: Symptom, onset_us: u64, healed_us: u64, rng: &mut Rng) -> Vec<Range<u64>> {
    if symptom != Symptom::Pause && rng.chance(500) {
        return std::iter::once(onset_us..healed_us).collect();
    }
    let on_ms = rng.pick(&[50, 120, 250, 700, 1_500, 3_000, 7_000, 12_000]);
    let off_ms = rng.pick(&[100, 400, 1_300, 3_000, 6_000]);
    let percent_min = rng.pick(&[100, 40]);
    let mut periods = Vec::new();
    let mut start_us = onset_us;
    while start_us < healed_us {
        let [on_us, off_us] =
            [on_ms, off_ms].map(|ms| (ms * rng.between(percent_min, 100) / 100).max(50) * 1_000);
        periods.push(start_us..healed_us.min(start_us + on_us));
        start_us += on_us + off_us;
    }
    periods
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { requests_per_second, value_bytes, skew_ms, .. } = self;
        let ms = |at_us| (at_us - ONSET_US) / 1_000;
        write!(f, "{requests_per_second} requests/s of {value_bytes} B, skew {skew_ms} ms; ")?;
        write!(
            f,
            "n{} is impaired from {} s for {} ms",
            self.victim + 1,
            ONSET_US / 1_000_000,
            ms(self.healed_us)
        )?;
        for (symptom, periods) in &self.symptoms {
            let first: Vec<_> =
                periods.iter().take(6).map(|period| ms(period.start)..ms(period.end)).collect();
            write!(
                f,
                "\n    {symptom} during {first:?}{}",
                if periods.len() > first.len() { " and so on" } else { "" }
            )?;
        }
        Ok(())
    }
}
