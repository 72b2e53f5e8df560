//! The options of a run with local quorums.

use dynamo_types::quorum::Quorum;

use super::{Options, Overload};
use crate::fault::Class;
use crate::races::Maintenance;
use crate::rng::Rng;
use crate::setup::LOCAL;
use crate::typed::{Shape, Usage};
use crate::wan::Wan;

/// The members of each site.
pub(super) const LAYOUTS: [&[usize]; 8] =
    [&[3], &[3, 3], &[3, 3], &[3, 3], &[3, 4], &[4, 3], &[4, 3], &[3, 3, 3]];

impl Options {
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

    /// The same while one node of the first site is impaired at a time.
    pub fn with_failover_in_sites(seed: u64, members: &[usize], latency_us: u64) -> Self {
        let mut options = Self::with_failover(seed);
        options.setup = options.setup.in_sites(members, &[]);
        options.setup.quorum = Quorum::DEFAULT;
        options.setup.wan = Some(Wan { latencies_us: [latency_us; 3], bytes_per_second: 125_000_000 });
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

    pub(super) fn draw_sites(&mut self, rng: &mut Rng) {
        let members = rng.pick(&LAYOUTS);
        let changes: [(&[usize], &[usize]); 6] = [
            (&[3], &[0, 3]),
            (&[3], &[1, 3]),
            (&[3, 3], &[0, 0, 3]),
            (members, &[1]),
            (&[3, 3], &[0, 1]),
            (&[3, 3], &[1, 1]),
        ];
        let (members, spares) =
            if self.admin_workload.is_some() { rng.pick(&changes) } else { (members, &[][..]) };
        if self.presets.replicas || rng.chance(300) {
            self.setup.quorum = Quorum::majority(rng.pick(&[1, 2, 2, 4])).expect("a small N");
        }
        // The layouts are written for N=3.
        let n = usize::from(self.setup.quorum.n());
        let [members, spares] = [members, spares].map(|counts| {
            counts
                .iter()
                .map(|&count| if count < 3 { count } else { count - 3 + n.max(2) })
                .collect::<Vec<_>>()
        });
        self.setup = self.setup.clone().in_sites(&members, &spares);
        let wan = Wan::draw(rng);
        self.setup.wan = (self.presets.zones || rng.chance(800)).then_some(wan);
        self.client_workload.clients = self.client_workload.clients.max(self.setup.zones + 1);
        self.classes.extend([Class::ZoneCut, Class::ZoneCrash].into_iter().filter(|_| rng.chance(500)));
        if let Some(typed) = self.typed.as_mut()
            && rng.chance(600)
        {
            self.setup.local_conditions = Some(LOCAL);
            typed.kinds.push((rng.pick(&[Usage::Lock, Usage::Edits]), Shape::Counter));
        }
    }
}
