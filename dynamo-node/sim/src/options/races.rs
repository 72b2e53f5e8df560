//! The options of a run in which clients race on a healthy cluster.

use dynamo_core::config::Config;
use dynamo_core::ids::ShardCount;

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
}
