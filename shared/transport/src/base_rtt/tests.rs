//! Seeded models of links, which are sampled 50 times per second.

use std::ops::Range;

use super::*;

const SEEDS: Range<u64> = 1..9;
const STEP: Duration = Duration::from_millis(20);
const STEPS_PER_SECOND: u64 = 50;

struct Link {
    estimate: BaseRtt,
    now: Instant,
    smoothed_us: u64,
    random: u64,
}

impl Link {
    /// A link that has been idle for a few seconds.
    fn new(seed: u64, route_ms: u64) -> Self {
        let mut link = Self {
            estimate: BaseRtt::default(),
            now: Instant::now(),
            smoothed_us: route_ms * 1_000,
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15),
        };
        let seconds = 1 + link.draw(0..30);
        link.carry(seconds, route_ms, 300, 0..1);
        link
    }

    fn draw(&mut self, range: Range<u64>) -> u64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        range.start + self.random % (range.end - range.start)
    }

    /// Half of all acknowledgements are delayed, which QUIC's smoothed time leaves out.
    fn sample(&mut self, rtt_us: u64, in_flight: u64) {
        self.now += STEP;
        self.smoothed_us = (7 * self.smoothed_us + rtt_us) / 8;
        let rtt = Duration::from_micros(rtt_us + self.draw(0..2) * 5_000);
        let smoothed = Duration::from_micros(self.smoothed_us);
        self.estimate.add(self.now, Sample { rtt, smoothed, in_flight });
    }

    /// Traffic that builds no queue.
    fn carry(&mut self, seconds: u64, route_ms: u64, jitter_us: u64, in_flight: Range<u64>) {
        for _ in 0..seconds * STEPS_PER_SECOND {
            let rtt_us = route_ms * 1_000 + self.draw(0..jitter_us);
            let in_flight = self.draw(in_flight.clone());
            self.sample(rtt_us, in_flight);
        }
    }

    /// Flows keep a bottleneck full. Whenever its queue overflows, about a third of them back off as CUBIC does.
    /// The link carries one byte per microsecond, so the bytes in flight are also the round-trip time.
    fn saturate(&mut self, seconds: u64, flows: u64, full_us: u64) {
        let mut windows: Vec<u64> = (0..flows).map(|_| full_us / flows).collect();
        let growth = full_us / flows / self.draw(100..1_000) + 1;
        for _ in 0..seconds * STEPS_PER_SECOND {
            let total = windows.iter().sum();
            for window in &mut windows {
                let backs_off = total > full_us && self.draw(0..3) == 0;
                *window = if backs_off { *window * 7 / 10 } else { *window + growth };
            }
            self.sample(total, *windows.first().unwrap());
        }
    }

    fn base_ms(&self) -> u128 {
        self.estimate.get().unwrap().as_millis()
    }
}

#[test]
fn stalls_change_nothing() {
    for seed in SEEDS {
        let mut link = Link::new(seed, 80);
        for _ in 0..30 {
            let stall_us = link.draw(60_000..40_000_000);
            link.now += Duration::from_micros(stall_us);
            (0..20).for_each(|_| link.sample(80_000 + stall_us, 0));
            link.carry(1, 80, 300, 0..100_000);
            assert_eq!(link.base_ms(), 80, "seed {seed}");
        }
    }
}

#[test]
fn a_standing_queue_is_not_distance() {
    for seed in SEEDS {
        for (route_ms, full_ms, flows) in [(80, 180, 1), (80, 180, 16), (20, 500, 4), (1, 9, 1), (1, 100, 4)]
        {
            let mut link = Link::new(seed, route_ms);
            link.saturate(900, flows, full_ms * 1_000);
            assert_eq!(link.base_ms(), route_ms.into(), "seed {seed}, {flows} flows, {full_ms} ms");
        }
    }
}

#[test]
fn a_constant_queue_from_a_constant_load_is_not_distance() {
    for seed in SEEDS {
        let mut link = Link::new(seed, 80);
        link.carry(900, 160, 2_000, 390_000..400_000);
        assert_eq!(link.base_ms(), 80, "seed {seed}");
    }
}

#[test]
fn a_loaded_lan_stays_near() {
    for seed in SEEDS {
        let mut link = Link::new(seed, 1);
        link.carry(900, 8, 200, 20_000..100_000);
        assert_eq!(link.base_ms(), 1, "seed {seed}: a switch that other traffic keeps full");
        link.carry(240, 30, 60_000, 0..1);
        assert_eq!(link.base_ms(), 1, "seed {seed}: busy processors");
    }
}

#[test]
fn a_longer_route_counts_within_a_minute_and_a_shorter_one_at_once() {
    for seed in SEEDS {
        for (short_ms, long_ms) in [(1, 200), (20, 35), (80, 160)] {
            // An idle connection, and one whose window shrinks at every random loss.
            for in_flight in [0..1, 8_000..30_000] {
                let mut link = Link::new(seed, short_ms);
                link.carry(61, long_ms, 1_000, in_flight.clone());
                assert_eq!(link.base_ms(), long_ms.into(), "seed {seed}");
                link.carry(1, short_ms, 1_000, in_flight);
                assert_eq!(link.base_ms(), short_ms.into(), "seed {seed}");
            }
        }
    }
}

#[test]
fn a_longer_route_that_could_be_load_counts_within_ten_minutes() {
    for seed in SEEDS {
        for (short_ms, long_ms, jitter_us) in [(1, 20, 1_000), (80, 160, 60_000)] {
            let mut link = Link::new(seed, short_ms);
            link.carry(601, long_ms, jitter_us, 0..30_000);
            assert_eq!(link.base_ms(), long_ms.into(), "seed {seed}");
        }
    }
}
