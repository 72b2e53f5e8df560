//! The options of a run with steady load and one overload.

use dynamo_core::config::Config;
use dynamo_core::ids::ShardCount;

use super::Options;
use crate::rng::Rng;
use crate::setup::Setup;
use crate::wan::Wan;

/// What overloads the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overload {
    /// Writes at this multiple of what the links between zones carry.
    Burst(u64),
    /// One disk takes a second or two for each sync.
    SlowDisk,
    /// One disk completes no write.
    HungDisk,
    /// Large writes reach idle links together, faster than a backlog is reported.
    Batches(Arrival),
}

/// How writes come to arrive together. All but the first are 720 writes of 10 kB in 10 s, on 2 Mbit/s.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// 180 writes of 50 kB, on 20 Mbit/s.
    AtOnce,
    InFourBatches,
    /// Each node in turn pauses for 0.6 s in every second.
    AllNodesPause,
    /// The clients' node pauses for 2 s in every 2.5 s.
    GatewayPauses,
}

impl Arrival {
    pub const ALL: [Self; 4] = [Self::AtOnce, Self::InFourBatches, Self::AllNodesPause, Self::GatewayPauses];
}

impl Options {
    /// A run with the shipped timeouts, and this overload or a random one.
    pub fn with_overload(seed: u64, overload: Option<Overload>) -> Self {
        use Overload::{Batches, Burst, HungDisk, SlowDisk};
        let mut rng = Rng::new(seed ^ 0x0b0e_57ed);
        let batches =
            (0..).zip(Arrival::ALL).find(|&(at, _)| seed % 10 == at).map(|(_, arrival)| Batches(arrival));
        let overload =
            overload.or(batches).unwrap_or(rng.pick(&[Burst(2), Burst(2), Burst(5), SlowDisk, HungDisk]));
        let config = Config {
            shards: ShardCount::up_to(rng.pick(&[1, 2, 8])),
            // Only anti-entropy spreads the promise of an abandoned round, and a run waits 30 s for convergence.
            repair_interval_ms: 10_000,
            ..Config::default()
        };
        let mut setup =
            Setup { has_updates: true, forward_max_us: 5_000_000, config, ..Setup::of(rng.pick(&[3, 4, 5])) };
        if let Burst(_) = overload {
            let latencies_us = [rng.pick(&[5_000, 40_000]); 3];
            setup.nodes = rng.pick(&[3, 6]);
            setup.zones = 3;
            // Streams do not model a link that several nodes share.
            setup.has_streams = setup.nodes == 3;
            setup.wan = Some(Wan { latencies_us, bytes_per_second: 250_000 });
        }
        if let Batches(arrival) = overload {
            let bytes_per_second = if arrival == Arrival::AtOnce { 2_500_000 } else { 250_000 };
            setup.nodes = 3;
            setup.zones = 3;
            setup.has_streams = true;
            setup.wan = Some(Wan { latencies_us: [rng.pick(&[5_000, 40_000, 40_000]); 3], bytes_per_second });
        }
        Self {
            setup,
            overload: Some(overload),
            classes: Vec::new(),
            admin_workload: None,
            ..Self::plain(seed)
        }
    }
}
