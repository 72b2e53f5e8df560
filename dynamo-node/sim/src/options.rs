//! Derives a run's cluster, clients and fault classes from its seed.

mod gray;
mod overload;
mod races;
mod replication;
mod sites;
mod zones;

use dynamo_core::ids::ShardCount;
use shared::quorum::Quorum;
use shared::wire::Protocol;

pub use self::overload::{Arrival, Overload};
use crate::administrators::AdminWorkload;
use crate::client_workload::ClientWorkload;
use crate::conditional::Profile;
use crate::fault::Class;
use crate::mutant::Mutant;
use crate::rng::Rng;
use crate::setup::Setup;
use crate::typed;

/// The full configuration of a run, normally derived from its seed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of its own")]
pub struct Options {
    pub seed: u64,
    pub setup: Setup,
    pub client_workload: ClientWorkload,
    /// The clients of conditional writes, if there are any.
    pub conditional: Option<Profile>,
    /// The clients of counters, sets and maps, if there are any.
    pub typed: Option<typed::Profile>,
    /// Races on a healthy cluster. They replace all other clients, faults and administrators.
    pub races: Option<crate::races::Profile>,
    /// Steady load and one overload. It replaces all other clients, faults and administrators.
    pub overload: Option<Overload>,
    /// Steady load and one impaired node. It replaces all other faults and administrators.
    pub gray: Option<crate::gray::Profile>,
    /// The enabled fault classes.
    pub classes: Vec<Class>,
    /// The maximum number of faults per class.
    pub often: u64,
    /// `None` if the ring never changes.
    pub admin_workload: Option<AdminWorkload>,
    /// The length of the fault phase.
    pub duration_us: u64,
    /// Whether to also check listings, availability with a member down, and node status.
    pub is_thorough: bool,
    /// Whether `--rough` was applied.
    pub is_rough: bool,
    /// Whether `--conditional` was applied.
    pub is_focused: bool,
    /// Whether `--typed` was applied.
    pub is_focused_on_types: bool,
    pub mutant: Option<Mutant>,
    /// The fault phase ends early after this many events.
    pub events_max: u64,
}

impl Options {
    /// The default configuration for a seed.
    pub fn of_seed(seed: u64) -> Self {
        match seed {
            _ if seed % 11 == 6 => Self::with_races(seed),
            _ if seed % 29 == 13 => Self::with_overload(seed, None),
            _ => Self::with_faults(seed),
        }
    }

    /// A run with faults.
    pub fn with_faults(seed: u64) -> Self {
        let mut options = Self::on_a_lan(seed);
        let mut rng = Rng::new(seed ^ 0x0d15_7a9c);
        if rng.chance(400) && options.admin_workload.is_some() {
            options = options.changing_replicas();
        }
        if rng.chance(250) { options.across_zones() } else { options }
    }

    /// A run with faults, on a LAN and with a fixed N.
    fn on_a_lan(seed: u64) -> Self {
        let typed = typed::Profile::draw(&mut Rng::new(seed ^ 0x0c4d_7e55));
        Self { typed: Some(typed), ..Self::without_types(seed) }
    }

    /// Like [`Self::on_a_lan`], without the typed workload.
    fn without_types(seed: u64) -> Self {
        let mut options = Self::without_updates(seed);
        let mut rng = Rng::new(seed ^ 0x0ca5_9a05);
        let mut profile = Profile::draw(&mut rng);
        if rng.chance(300) {
            // These runs trade plain requests for updates.
            (profile.pause_ms, profile.aimed_per_mille) = (700, 500);
            options.client_workload.think_ms *= 4;
        }
        if options.setup.nodes == 5 && options.setup.partitions <= 16 && rng.chance(250) {
            let (n, r, w) = rng.pick(&[(4, 3, 2), (4, 2, 3), (5, 3, 3), (5, 3, 3), (5, 2, 4)]);
            options.setup.quorum = Quorum::new(n, r, w).expect("no more than N");
        }
        let may_lose_a_disk = options.setup.quorum.w() > 1
            && options.admin_workload.is_some_and(|admin_workload| !admin_workload.loses);
        if may_lose_a_disk && !options.classes.contains(&Class::Wipe) {
            profile.wipes_joiner = rng.chance(600);
        }
        options.setup.has_updates = true;
        Self { conditional: Some(profile), ..options }
    }

    /// Like [`Self::without_types`], without conditional writes and always with N=3.
    fn without_updates(seed: u64) -> Self {
        let (mut options, mut rng) = Self::plain(seed);
        let has_restore = seed % 10 == 5;
        if rng.chance(700) || has_restore {
            options.enable_purging(&mut rng);
        }
        if seed % 10 == 7 {
            options.classes.push(Class::Drain);
        }
        if seed % 7 == 3 {
            options.classes.push(Class::Congestion);
        }
        if has_restore {
            options.add_restore(&mut rng);
        }
        options.is_thorough = true;
        // A separate random stream, so that these draws affect no others.
        let mut rng = Rng::new(seed ^ 0x7a41_e7e5);
        if rng.chance(500) {
            options.setup = options.setup.varied(&mut rng);
        }
        if seed % 7 == 3 {
            options.classes.push(Class::Move);
            options.setup.learns_addresses = true;
        }
        if seed % 101 == 13 {
            // More partitions than fit in one anti-entropy message, or move concurrently.
            options.setup.partitions = if options.admin_workload.is_some() { 128 } else { 1_024 };
            // A slow node could not finish an anti-entropy round every second with small messages.
            options.setup.config.compare_window = 16;
        }
        options.setup.config.shards = ShardCount::up_to(match seed % 9 {
            0..=2 => 1,
            3..=4 => 2,
            5..=6 => 3,
            _ => 8,
        });
        let quorum = options.setup.quorum;
        if quorum.w() == 1 {
            // At W=1, losing a disk loses acknowledged writes.
            options.classes.retain(|class| !matches!(class, Class::Wipe | Class::Restore | Class::Damage));
        }
        if let Some(admin_workload) =
            options.admin_workload.as_mut().filter(|_| quorum.r().min(quorum.w()) == 1)
        {
            // A ring change then waits for every owner (rule P14), so a lost one would block it forever.
            admin_workload.loses = false;
        }
        options
    }

    /// Restores a backup after purges, in partitions that also hold other keys. Other faults are rare, since
    /// a node that is down blocks purging.
    fn add_restore(&mut self, rng: &mut Rng) {
        self.setup.partitions = 8;
        self.client_workload.keys += 16;
        // Lose no more disks than W tolerates.
        self.classes.retain(|class| !matches!(class, Class::Wipe | Class::Restore) && rng.chance(300));
        self.classes.push(Class::Restore);
        self.often = 1;
        if let Some(admin_workload) = &mut self.admin_workload {
            admin_workload.loses = false;
        }
    }

    /// Removes every fault that loses data.
    fn keep_disks(&mut self) {
        self.classes.retain(|class| !class.loses_data());
        if let Some(admin_workload) = &mut self.admin_workload {
            admin_workload.loses = false;
        }
        if let Some(profile) = &mut self.conditional {
            profile.wipes_joiner = false;
        }
    }

    /// Whether every list of the run tolerates the loss of one replica.
    fn tolerates_a_loss(&self) -> bool {
        let quorum = self.setup.quorum;
        quorum.r().min(quorum.w()) > 1 && self.setup.replication_factors.iter().all(|&n| n >= 3)
    }

    /// The base options, without purging. Also returns the generator for further draws.
    fn plain(seed: u64) -> (Self, Rng) {
        // A separate stream from the run's, so that editing the options does not shift the run's draws.
        let mut rng = Rng::new(seed ^ 0x5eed_0b71_0ce5);
        let mut setup = Setup::of(rng.pick(&[3, 3, 4, 5, 5]));
        setup.partitions = rng.pick(&[8, 16]);
        setup.lanes = rng.index(4) + 1;
        let density = rng.pick(&[150, 300, 500]);
        let classes: Vec<Class> = Class::ALL.into_iter().filter(|_| rng.chance(density)).collect();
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
        };
        let mut duration_us = rng.between(4_000_000, 9_000_000);
        let admin_workload = (seed / 2 % 2 == 1).then(|| {
            setup.spares = rng.index(2) + 2;
            duration_us += 6_000_000;
            AdminWorkload::of(&classes, &mut rng)
        });
        let options = Self {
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
            is_rough: false,
            is_focused: false,
            is_focused_on_types: false,
            mutant: None,
            events_max: u64::MAX,
        };
        (options, rng)
    }

    /// Enables purging. Clients delete many keys, leave them idle and then rewrite them.
    fn enable_purging(&mut self, rng: &mut Rng) {
        self.setup = self.setup.clone().with_purging();
        self.setup.config.reap_rows = rng.pick(&[1, 1_024]);
        let client_workload = &mut self.client_workload;
        client_workload.keys += rng.index(4);
        client_workload.deletes_per_mille = rng.pick(&[130, 350, 600]);
        client_workload.clears_per_mille = rng.pick(&[0, 300, 600]);
        client_workload.expires_per_mille = rng.pick(&[0, 150, 400]);
        client_workload.season_ms = rng.pick(&[None, Some(3_000), Some(3_000), Some(5_000)]);
        client_workload.timeout_max_ms = 1_200;
        self.duration_us += 5_000_000;
        if rng.chance(120) {
            self.setup.config.clock_entries_max = 3;
            self.setup.config.clock_entry_age_min_ms = rng.pick(&[0, 500]);
        }
    }

    /// Makes the run longer, with more faults. Meant for nightly batches.
    #[must_use]
    pub fn rougher(mut self) -> Self {
        let mut rng = Rng::new(self.seed ^ 0x0709_4e55);
        self.is_rough = true;
        if self.overload.is_some() || self.gray.is_some() {
            return self;
        }
        if let Some(profile) = &mut self.races {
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

    /// Switches to few plain requests, many updates and more faults.
    #[must_use]
    pub fn focused_on_updates(mut self) -> Self {
        let mut rng = Rng::new(self.seed ^ 0x00f0_c05e);
        if let Some(profile) = &mut self.conditional {
            (profile.pause_ms, profile.aimed_per_mille) = (rng.pick(&[100, 400]), 1_000);
        }
        self.focus(&mut rng);
        self.is_focused = true;
        self
    }

    /// Switches to few plain requests, many typed ones and more faults.
    #[must_use]
    pub fn focused_on_types(mut self) -> Self {
        let mut rng = Rng::new(self.seed ^ 0x00f0_c4d7);
        if let Some(profile) = &mut self.typed {
            (profile.pause_ms, profile.aimed_per_mille) = (rng.pick(&[100, 400]), 1_000);
        }
        // Early releases refuse typed keys until they are upgraded.
        if !rng.chance(300) && self.setup.predates_consensus() {
            self.setup.protocol = Protocol::NEWEST;
        }
        self.focus(&mut rng);
        self.is_focused_on_types = true;
        self
    }

    fn focus(&mut self, rng: &mut Rng) {
        let more = [Class::Loss, Class::Doubling, Class::Stragglers, Class::Rift, Class::PowerCut];
        self.classes.extend(more.into_iter().filter(|_| rng.chance(300)));
        (self.client_workload.clients, self.client_workload.think_ms) = (2, 1_000);
    }

    /// A run with only the faults that expose this mutant.
    pub fn for_mutant(seed: u64, mutant: Mutant) -> Self {
        let (plain, _) = Self::plain(seed);
        let mut options = Self { mutant: Some(mutant), ..plain };
        mutant.expose(&mut options);
        options
    }
}
