//! The options of a run in which clients race.

use dynamo_core::config::Config;
use dynamo_core::ids::ShardCount;
use dynamo_types::quorum::Quorum;

use super::Options;
use crate::races::Profile;
use crate::rng::Rng;
use crate::setup::Setup;

impl Options {
    /// A run with races and planned maintenance, but without faults.
    pub fn with_races(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0x004a_ce50);
        let config = Config {
            shards: ShardCount::up_to(rng.pick(&[1, 2, 8])),
            lean_from_gets_per_second: rng.pick(&[0, 50]),
            repair_interval_ms: 2_000,
            departure_ms: 1_000,
            // The short timeouts of other runs would take a busy node for a failed one.
            ..Config::default()
        };
        let setup = Setup {
            spares: 3,
            delay_max_us: rng.pick(&[300, 900, 5_000]),
            has_updates: true,
            config,
            ..Setup::of(rng.pick(&[3, 4, 5]))
        };
        let races = Some(Profile::draw(rng.between(1, 5), &mut rng));
        Self {
            setup: setup.with_purging(),
            races,
            classes: Vec::new(),
            admin_workload: None,
            ..Self::plain(seed)
        }
    }

    /// A run with races on a LAN, in which one node at a time is impaired.
    pub fn with_failover(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0xfa11_07e4);
        let mut options = Self::with_races(seed);
        let nodes = rng.pick(&[3, 3, 3, 4, 5, 5]);
        let n = if nodes == 5 { rng.pick(&[3, 3, 5]) } else { 3 };
        options.setup = Setup {
            quorum: Quorum::majority(n).expect("a small N"),
            delay_max_us: rng.pick(&[300, 900]),
            has_updates: true,
            has_streams: true,
            // The short grace period of other runs would end while an abandoned request is still retried.
            config: Config { reap_after_ms: Config::default().reap_after_ms, ..options.setup.config },
            ..Setup::of(nodes)
        };
        options.races = Some(Profile {
            maintenance: Vec::new(),
            outages: rng.between(1, 3),
            keys: rng.pick(&[1, 1, 2]),
            skew_ms: rng.pick(&[0, 0, 5, 25]),
        });
        options
    }
}
