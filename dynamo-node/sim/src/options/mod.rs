//! Derives a run's cluster, clients and fault classes from its seed.
//!
//! - With `--races`, messages are only delayed and reordered, and clocks are up to 20 s off. Clients race all kinds of
//!   writes on a few last-writer-wins keys, while nodes are drained, restarted, added and decommissioned.
//! - With `--failover`, those clients race while one node at a time is paused, cut off, slow or killed, for 20 ms to 6.5 s.
//!   They also use that node, time out and move to another, while its gateway keeps retrying their request. Keys are in
//!   every kind of bucket, and clocks agree within 50 ms.
//! - With `--overload`, clients use 60% of a link's capacity. A burst, a slow disk or a hung disk is then added for 12 s.
//!   In other runs, large writes arrive together, and each must succeed or be refused.
//! - With `--gray`, one node is impaired. Clients of the others must see no error and no request of over a second. Over a
//!   batch, 99.9% must take at most 300 ms. In the first 5 s of the fault, an update may take 2.2 s, be overtaken or have
//!   an unknown outcome. Beside a slow disk, it may then wait until its deadline. No write may start after its deadline,
//!   and the healed node must coordinate again without flapping.
//!
//! With `--disaster`, members or whole sites are destroyed, usually during a ring change. The simulated operator knows only
//! which machines are gone, and follows the advice that `op show` prints. Disks may be full and handoff slow beforehand.
//! Every lost write must lie in the period that the commit reports, and the summary says how many other writes that period
//! included.

mod faulty;
mod gray;
mod overload;
mod presets;
mod races;
mod replication;
mod sites;
mod zones;

pub use self::overload::{Arrival, Overload};
pub use self::presets::Presets;
use crate::administrators::AdminWorkload;
use crate::client_workload::ClientWorkload;
use crate::conditional::Profile;
use crate::fault::{Class, Moment};
use crate::mutant::Mutant;
use crate::rng::Rng;
use crate::setup::Setup;
use crate::typed;

/// The full configuration of a run, normally derived from its seed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    pub seed: u64,
    pub setup: Setup,
    pub client_workload: ClientWorkload,
    /// The clients of conditional writes, if there are any.
    pub conditional: Option<Profile>,
    /// The clients of counters, sets and maps, if there are any.
    pub typed: Option<typed::Profile>,
    /// Races beside maintenance or outages. They replace all other clients, faults and administrators.
    pub races: Option<crate::races::Profile>,
    /// Steady load and one overload. It replaces all other clients, faults and administrators.
    pub overload: Option<Overload>,
    /// Steady load and one impaired node. It replaces all other faults and administrators.
    pub gray: Option<crate::gray::Profile>,
    /// The enabled fault classes.
    pub classes: Vec<Class>,
    /// The faults that are aimed at protocol events.
    pub aims: Vec<(Moment, Class)>,
    /// The maximum number of faults per class.
    pub often: u64,
    /// `None` if the ring never changes.
    pub admin_workload: Option<AdminWorkload>,
    /// The length of the fault phase.
    pub duration_us: u64,
    /// Whether to also check listings, Redis commands and node status.
    pub is_thorough: bool,
    /// Whether a thorough run goes on with a member down, and then idle. That takes as long as the faults.
    pub checks_idle: bool,
    pub presets: Presets,
    pub mutant: Option<Mutant>,
    /// The fault phase ends early after this many events.
    pub events_max: u64,
}

impl Options {
    /// The default configuration for a seed.
    pub fn of_seed(seed: u64) -> Self {
        Self::draw(seed, Presets::default())
    }

    /// Order and latency are promised only while little else is wrong, so some runs have one such load or fault alone.
    pub fn draw(seed: u64, presets: Presets) -> Self {
        let rng = &mut Rng::new(seed ^ 0x0d15_7a9c);
        let kind = rng.below(100);
        let is_open = !(presets.races || presets.failover || presets.overload || presets.gray);
        let has_sites = presets.sites || rng.chance(150);
        let mut options = if presets.need_faults() {
            Self::with_faults(seed, presets, rng)
        } else if presets.failover || (is_open && (19..31).contains(&kind)) {
            if has_sites {
                Self::with_failover_in_sites(seed, rng.pick(&sites::LAYOUTS), rng.pick(&[500, 40_000]))
            } else {
                Self::with_failover(seed)
            }
        } else if presets.races || (is_open && kind < 15) {
            if has_sites {
                Self::with_races_in_sites(seed, rng.pick(&sites::LAYOUTS), rng.pick(&[500, 40_000]))
            } else {
                Self::with_races(seed)
            }
        } else if presets.overload || (is_open && kind < 17) {
            if has_sites { Self::with_burst_in_sites(seed, &[3, 4]) } else { Self::with_overload(seed, None) }
        } else if presets.gray || (kind < 19 && !presets.sites) {
            Self::with_gray_failure(seed)
        } else {
            Self::with_faults(seed, presets, rng)
        };
        options.presets = presets;
        if !options.setup.has_streams {
            options.setup.metadata_delay_us = rng.pick(&[0, 20_000, 100_000]);
        }
        if presets.rough { options.rougher() } else { options }
    }

    /// Whether every list of the run tolerates the loss of one replica.
    fn tolerates_a_loss(&self) -> bool {
        let quorum = self.setup.quorum;
        quorum.r().min(quorum.w()) > 1 && self.setup.smallest_factor() >= 3
    }

    /// The base of all options: a small cluster with plain clients.
    fn plain(seed: u64) -> Self {
        // A separate stream from the run's, so that editing the options does not shift the run's draws.
        let mut rng = Rng::new(seed ^ 0x5eed_0b71_0ce5);
        let mut setup = Setup::of(rng.pick(&[3, 3, 4, 5, 5]));
        setup.partitions = rng.pick(&[8, 16]);
        setup.lanes = rng.index(4) + 1;
        let density = rng.pick(&[150, 300, 500]);
        let classes: Vec<Class> = Class::COMMON.into_iter().filter(|_| rng.chance(density)).collect();
        let client_workload = ClientWorkload {
            clients: rng.index(4) + 2,
            keys: rng.index(3) + 1,
            think_ms: rng.pick(&[60, 120, 250]),
            writes_per_mille: rng.pick(&[350, 500, 650]),
            blind_per_mille: rng.pick(&[100, 300, 500]),
            deletes_per_mille: 130,
            clears_per_mille: 0,
            expires_per_mille: 0,
            season_ms: None,
            timeout_max_ms: 3_000,
            quorums: None,
            chains: seed % 2 == 1,
            buffers: rng.chance(300),
            races: false,
            changes_site: false,
        };
        let mut duration_us = rng.between(4_000_000, 9_000_000);
        let admin_workload = (seed / 2 % 2 == 1).then(|| {
            setup.spares = rng.index(2) + 2;
            duration_us += 6_000_000;
            AdminWorkload::of(&classes, &mut rng)
        });
        Self {
            seed,
            setup,
            client_workload,
            conditional: None,
            typed: None,
            races: None,
            overload: None,
            gray: None,
            classes,
            often: 4,
            admin_workload,
            duration_us,
            is_thorough: false,
            checks_idle: true,
            presets: Presets::default(),
            aims: Vec::new(),
            mutant: None,
            events_max: u64::MAX,
        }
    }

    /// Makes the run longer, with more faults. Meant for nightly batches.
    fn rougher(mut self) -> Self {
        let mut rng = Rng::new(self.seed ^ 0x0709_4e55);
        if self.overload.is_some() || self.gray.is_some() {
            return self;
        }
        if let Some(profile) = &mut self.races {
            if profile.outages > 0 {
                profile.outages *= 3;
                return self;
            }
            *profile = crate::races::Profile::draw(rng.between(4, 10), &mut rng);
            self.setup.delay_max_us = rng.pick(&[900, 5_000, 10_000]);
            self.setup.disk_slowness = rng.pick(&[1, 1, 3]);
            return self;
        }
        self.duration_us = rng.between(8_000_000, 40_000_000);
        self.often = rng.pick(&[4, 8, 16]);
        self.client_workload.clients = rng.pick(&[2, 5, 9]);
        self.client_workload.think_ms = rng.pick(&[30, 200, 800]);
        self.client_workload.keys = rng.pick(&[1, 3, 8]);
        self.setup.delay_max_us = rng.pick(&[900, 10_000, 80_000]);
        self.setup.disk_slowness = rng.pick(&[1, 1, 20]);
        self
    }

    /// A run with only the faults that expose this mutant.
    pub fn for_mutant(seed: u64, mutant: Mutant) -> Self {
        let mut options = Self { mutant: Some(mutant), ..Self::plain(seed) };
        mutant.expose(&mut options);
        options
    }
}
