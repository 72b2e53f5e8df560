//! Draws a run with faults. Each step draws one aspect, and the last removes the combinations that promise nothing.

use dynamo_core::ids::ShardCount;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::Protocol;

use super::{Options, Presets};
use crate::administrators::{AdminWorkload, Tuning};
use crate::fault::{Class, Moment};
use crate::rng::Rng;
use crate::setup::LARGE;
use crate::{conditional, typed};

impl Options {
    pub(super) fn with_faults(seed: u64, presets: Presets, rng: &mut Rng) -> Self {
        let mut options =
            Self { presets, is_thorough: true, checks_idle: rng.chance(250), ..Self::plain(seed) };
        options.duration_us = rng.between(4_000_000, 9_000_000);
        options.draw_settings(rng);
        options.draw_clients(rng);
        options.draw_faults(rng);
        options.draw_administrators(rng);
        if options.admin_workload.is_some() && !options.classes.contains(&Class::Disaster) && rng.chance(500)
        {
            options.focus_on_ring_changes(rng);
        }
        options.draw_layout(rng);
        options.draw_release(rng);
        options.setup.has_commands_as_puts = !options.setup.has_local_quorums() && rng.chance(100);
        options.keep_promises_possible();
        options
    }

    fn draw_settings(&mut self, rng: &mut Rng) {
        if rng.chance(500) {
            self.setup = self.setup.clone().varied(rng);
        }
        if rng.chance(150) {
            self.setup.use_shipped_timeouts();
            self.duration_us += 5_000_000;
        }
        if rng.chance(600) {
            self.enable_purging(rng);
        }
        // Frequent anti-entropy would hide most missed writes.
        if rng.chance(600) {
            self.setup.config.repair_interval_ms = 4_000;
        }
        self.setup.has_streams = rng.chance(150);
        self.setup.disk_slowness = rng.pick(&[1, 1, 1, 5]);
        self.setup.config.shards = ShardCount::up_to(rng.pick(&[1, 1, 2, 3, 8]));
    }

    /// Clients delete many keys, leave them idle and then rewrite them.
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

    fn draw_clients(&mut self, rng: &mut Rng) {
        let mut conditional = conditional::Profile::draw(rng);
        let mut typed = typed::Profile::draw(rng);
        let focus = rng.below(8);
        if self.presets.conditional || focus == 0 {
            conditional.pause_ms = rng.pick(&[200, 700]);
            conditional.aimed_per_mille = 700;
        }
        if self.presets.typed || focus == 1 {
            typed.pause_ms = rng.pick(&[200, 700]);
            typed.aimed_per_mille = 700;
        }
        let plain = &mut self.client_workload;
        plain.races = self.presets.races || self.presets.failover || focus == 2;
        if self.presets.conditional || self.presets.typed || plain.races || focus < 4 {
            plain.think_ms *= 4;
        }
        // On a busy key, the next write soon hides a missed one.
        plain.keys += rng.pick(&[0, 0, 8]);
        plain.chains = rng.chance(500);
        plain.changes_site = rng.chance(500);
        self.conditional = Some(conditional);
        self.typed = Some(typed);
        self.setup.has_updates = true;
    }

    fn draw_faults(&mut self, rng: &mut Rng) {
        // Few faults let ring changes and purges advance, which gives the aimed ones their moments.
        let density = rng.pick(&[50, 100, 200, 450]);
        let mut classes: Vec<Class> = Class::COMMON.into_iter().chain(Class::OTHERS).collect();
        classes.retain(|_| rng.chance(density));
        classes.extend((self.presets.gray || self.presets.failover).then_some(Class::Gray));
        classes.extend(self.presets.overload.then_some(Class::Burst));
        classes.extend((rng.chance(150) || self.presets.disaster).then_some(Class::Disaster));
        self.classes = classes;
        if rng.chance(60) {
            // Purges must complete between the backup and the restore, in partitions that hold other keys too.
            self.enable_purging(rng);
            self.setup.partitions = 8;
            self.client_workload.keys = 16;
            self.often = 1;
            self.classes
                .retain(|class| !class.loses_data() && (!Class::COMMON.contains(class) || rng.chance(300)));
            self.classes.push(Class::Restore);
        }
        for _ in 0..rng.pick(&[0, 4, 8, 16]) {
            self.aims.push((rng.pick(&Moment::ALL), rng.pick(&Class::AIMED)));
        }
    }

    fn draw_administrators(&mut self, rng: &mut Rng) {
        self.admin_workload = None;
        self.setup.spares = 0;
        if self.presets.replicas || self.classes.contains(&Class::Disaster) || rng.chance(600) {
            self.admin_workload = Some(AdminWorkload {
                think_ms: rng.pick(&[50, 150, 300, 1_000]),
                loses: rng.chance(250),
                ..AdminWorkload::of(&self.classes, rng)
            });
            self.setup.spares = rng.index(2) + 2;
            self.setup.tuning = rng.pick(&[None, None, None, Some(Tuning::Quorums), Some(Tuning::Policy)]);
            self.duration_us += 4_000_000;
            let is_spare = !self.aims.iter().any(|(_, class)| class.loses_data());
            self.conditional
                .iter_mut()
                .for_each(|profile| profile.wipes_joiner = is_spare && rng.chance(300));
        }
    }

    /// Most past bugs needed a ring change or a restart. Here those follow each other closely, and the faults are aimed.
    fn focus_on_ring_changes(&mut self, rng: &mut Rng) {
        self.classes.retain(|class| !Class::COMMON.contains(class));
        self.admin_workload = Some(AdminWorkload { administrators: 1, loses: false, think_ms: 30 });
        self.conditional.iter_mut().for_each(|profile| profile.wipes_joiner = false);
        self.setup.nodes = 3;
        self.setup.spares = 2;
        self.checks_idle = false;
        let classes = [Class::Wipe, Class::PowerCut, rng.pick(&Class::AIMED), rng.pick(&Class::AIMED)];
        self.aims = (0..16).map(|_| (rng.pick(&Moment::OF_RING_CHANGES), rng.pick(&classes))).collect();
    }

    fn draw_layout(&mut self, rng: &mut Rng) {
        if self.presets.sites
            || (!self.presets.replicas && rng.chance(if self.presets.disaster { 350 } else { 170 }))
        {
            self.draw_sites(rng);
        } else {
            if self.presets.replicas || (self.admin_workload.is_some() && rng.chance(300)) {
                self.draw_replication_factors(rng);
            } else if self.setup.nodes == 5 && rng.chance(250) {
                let (n, r, w) = rng.pick(&[(4, 3, 2), (4, 2, 3), (5, 3, 3), (5, 3, 3), (5, 2, 4)]);
                self.setup.quorum = Quorum::new(n, r, w).expect("no more than N");
            } else if rng.chance(10) {
                // More partitions than fit in one anti-entropy message, or move concurrently.
                self.setup.partitions = if self.admin_workload.is_some() { 128 } else { 1_024 };
                // A slow node could not finish an anti-entropy round every second with small messages.
                self.setup.config.compare_window = 16;
            }
            if self.presets.zones || rng.chance(200) {
                self.draw_zones(rng);
            }
        }
        if rng.chance(8) {
            self.setup.grow_to(LARGE);
            // Such runs are expensive and few, so each has many kinds of faults.
            self.classes.extend(
                Class::COMMON
                    .into_iter()
                    .chain(Class::OTHERS)
                    .filter(|class| !class.loses_data() && rng.chance(300)),
            );
        }
    }

    fn draw_release(&mut self, rng: &mut Rng) {
        // Linearizable buckets need protocol 3, and the settings of sites need 6.
        let has_site_settings = self.setup.has_local_quorums() || self.setup.local_conditions.is_some();
        let stored = if has_site_settings { 6 } else { rng.pick(&[3, 4, 5, 6]) };
        self.setup.protocol = match rng.below(10) {
            0 => Protocol::numbered(stored),
            1..4 => Protocol::OLDEST_LIVE,
            _ => Protocol::NEWEST,
        };
    }

    /// Only a disaster may take more copies of a write than its quorum can spare.
    fn keep_promises_possible(&mut self) {
        self.classes.sort_unstable();
        self.classes.dedup();
        self.setup.learns_addresses = self.classes.contains(&Class::Move);
        let has = |class| self.classes.contains(&class);
        let has_scheduled_loss = self.classes.iter().any(|class| class.loses_data());
        let tolerates_loss = self.tolerates_a_loss();
        let is_exclusive = has(Class::Disaster) || has(Class::ZoneLoss);
        let mut loses = false;
        if let Some(administrators) = &mut self.admin_workload {
            administrators.loses &=
                tolerates_loss && !has_scheduled_loss && !is_exclusive && !self.setup.has_local_quorums();
            loses = administrators.loses;
        }
        if has(Class::Disaster) || self.setup.quorum.w() == 1 || self.setup.smallest_factor() < 3 {
            self.classes.retain(|class| !class.loses_data());
        }
        let may_be_unreadable = self.classes.contains(&Class::Disaster) && tolerates_loss;
        if is_exclusive || loses || has_scheduled_loss || !tolerates_loss {
            self.aims
                .retain(|&(_, class)| !class.loses_data() || (class == Class::Damage && may_be_unreadable));
            self.conditional.iter_mut().for_each(|profile| profile.wipes_joiner = false);
        }
    }
}
