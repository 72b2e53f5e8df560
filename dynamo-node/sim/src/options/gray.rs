//! The options of a run with one impaired node.

use dynamo_core::config::Config;
use dynamo_core::ids::ShardCount;

use super::Options;
use crate::gray::Profile;
use crate::rng::Rng;
use crate::setup::{LARGE, Setup};

impl Options {
    /// A run on a LAN with the shipped timeouts, and a gray failure.
    pub fn with_gray_failure(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0x06a7_fa11);
        let config = Config {
            shards: ShardCount::up_to(rng.pick(&[1, 1, 2, 8])),
            lean_from_gets_per_second: rng.pick(&[0, 2_000, 50]),
            // A run waits 30 s for convergence.
            repair_interval_ms: 10_000,
            ..Config::default()
        };
        let setup = Setup {
            partitions: 16,
            zones: rng.pick(&[1, 1, 3, 0]),
            delay_max_us: rng.pick(&[300, 900]),
            disk_slowness: rng.pick(&[1, 1, 3]),
            has_updates: true,
            has_streams: true,
            config,
            ..Setup::of(rng.pick(&[3, 3, 3, 4, 5, 5, 6, 7]))
        };
        // Large clusters probe their members in rotation. Their runs are slow, so they are rare.
        let setup = match seed % 64 {
            23 => Setup { nodes: 10, partitions: 32, ..setup },
            24 => Setup { nodes: 16, partitions: 32, ..setup },
            63 => Setup { nodes: LARGE, partitions: 64, ..setup },
            _ => setup,
        };
        let gray = Some(Profile::draw(setup.nodes, &mut rng));
        let mut options =
            Self { setup, gray, classes: Vec::new(), admin_workload: None, ..Self::plain(seed) };
        options.client_workload.clients = 2;
        options.client_workload.think_ms = 500;
        options
    }
}
