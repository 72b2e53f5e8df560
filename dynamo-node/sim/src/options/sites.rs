//! The options of a run with local quorums.

use shared::quorum::Quorum;

use super::{Options, Overload};
use crate::fault::Class;
use crate::races::Maintenance;
use crate::rng::Rng;
use crate::wan::Wan;

impl Options {
    /// A run with one to three sites, and with faults, races or a burst.
    pub fn with_sites(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ 0x0051_7e50);
        let members =
            rng.pick::<&[usize]>(&[&[3], &[3, 3], &[3, 3], &[3, 3], &[3, 4], &[4, 3], &[4, 3], &[3, 3, 3]]);
        match seed {
            _ if seed % 11 == 6 => Self::with_races_in_sites(seed, members, rng.pick(&[500, 40_000])),
            _ if seed % 97 == 13 => Self::with_burst_in_sites(seed, &[3, 4]),
            _ => Self::on_a_lan(seed).in_sites(members, &mut rng),
        }
    }

    /// The clients of the first site race, with this one-way latency to the others.
    pub fn with_races_in_sites(seed: u64, members: &[usize], latency_us: u64) -> Self {
        let mut options = Self::with_races(seed);
        options.setup = options.setup.in_sites(members, &[1]);
        options.setup.wan = Some(Wan { latencies_us: [latency_us; 3], bytes_per_second: 125_000_000 });
        if let Some(profile) = &mut options.races {
            // Its planner balances requests, which several sites do not allow.
            profile.maintenance.retain(|&operation| operation != Maintenance::Rebalance);
        }
        options
    }

    /// The first site writes twice as much as its links carry.
    pub fn with_burst_in_sites(seed: u64, members: &[usize]) -> Self {
        let mut options = Self::with_overload(seed, Some(Overload::Burst(2)));
        options.setup = options.setup.in_sites(members, &[]);
        options.setup.has_streams = false;
        // Each value crosses three times.
        options.setup.wan.iter_mut().for_each(|wan| wan.bytes_per_second *= 3);
        options
    }

    fn in_sites(mut self, members: &[usize], rng: &mut Rng) -> Self {
        let (members, spares): (_, &[usize]) = match &mut self.admin_workload {
            None => (members, &[]),
            Some(admin_workload) => {
                admin_workload.loses = false;
                rng.pick(&[
                    (&[3][..], &[0, 3][..]),
                    (&[3], &[1, 3]),
                    (&[3, 3], &[0, 0, 3]),
                    (members, &[1]),
                    (&[3, 3], &[0, 1]),
                ])
            }
        };
        self.setup = self.setup.in_sites(members, spares);
        if self.setup.quorum.n() != 3 {
            self.setup.quorum = Quorum::DEFAULT;
        }
        // All pairs of owners exchange their roots every second, over one link.
        self.setup.partitions = self.setup.partitions.min(16);
        self.setup.wan = Some(Wan::draw(rng)).filter(|_| rng.chance(800));
        self.client_workload.clients = self.client_workload.clients.max(self.setup.zones + 1);
        self.classes.extend([Class::ZoneCut, Class::ZoneCrash].into_iter().filter(|_| rng.chance(500)));
        self
    }
}
