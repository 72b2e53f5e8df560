//! Runs one seed: a workload under faults, then healing, then the checks.
//!
//! Safety is required throughout, and plain writes must succeed while members are gone for good.
//! After healing, the cluster must converge in bounded time.

mod absence;
mod batches;
mod conditional;
mod disaster;
mod failover;
mod faults;
mod gray;
mod histories;
mod idle;
mod listing;
mod overload;
mod races;
mod report;
mod sites;
mod typed;
mod zones;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::token::Token;

pub use self::report::Report;
use crate::administrators::Administrators;
use crate::check::linearizable::Action;
use crate::check::{Check, Violation};
use crate::client_workload::{ClientAction, Job};
use crate::commands::Commands;
use crate::conditional::Clients;
use crate::disk_checks::{differences, pending_purge};
use crate::event::Alarm;
use crate::fault::{Aims, Class, FaultScope, Schedule, heal};
use crate::gateway::Gateways;
use crate::history::TestKey;
use crate::network::Side;
use crate::options::Options;
use crate::scanner::Scanner;
use crate::trace::Trace;
use crate::typed::Command;
use crate::workload::Workload;
use crate::world::{StepResult, World};

/// How many times the disks are polled before convergence fails.
const ROUNDS_MAX: usize = 60;

/// A run does not wait for purges if its tombstone grace period exceeds this.
const PURGE_AFTER_MAX_MS: u64 = 10_000;

/// More than `STORM_EVENTS` events in this window are a message storm, which would keep the run from ending.
const STORM_US: u64 = 100_000;
const STORM_EVENTS: u64 = 100_000;

/// How long a ring change may take after healing.
const RING_CHANGE_TIMEOUT_US: u64 = 120_000_000;

/// A change is decided or discarded within this time of a majority returning.
const SETTLEMENT_US: u64 = 10_000_000;

/// How often the features and faults that overlap are recorded.
const SAMPLE_US: u64 = 50_000;

/// Runs one simulation to completion.
pub fn run(options: Options, trace: Trace) -> Report {
    let world = World::new(options.seed, options.setup.clone(), options.mutant, trace);
    let mut workload = Workload::new(options.client_workload.clone());
    options.setup.tuning.into_iter().for_each(|tuning| workload.add_tuned_keys(tuning));
    let schedule = Schedule::default();
    let administrators = options.admin_workload.map(Administrators::new);
    let mut run = Run {
        world,
        workload,
        commands: Commands::default(),
        conditional: options.conditional.as_ref().map_or_default(Clients::new),
        typed: options.typed.as_ref().map_or_default(crate::typed::Clients::new),
        races: crate::races::Clients::default(),
        gateways: Gateways::default(),
        scanner: Scanner::default(),
        administrators,
        schedule,
        aims: Aims::default(),
        had_disaster: false,
        zone_loss: None,
        counted_from: (0, 0),
        is_over: false,
        awaited: None,
        violations: Vec::new(),
        options,
    };
    if let Err(violation) = run.play() {
        run.violations.push(violation);
    }
    if run.schedule.scheduled.is_empty() && !run.had_disaster {
        run.world.coverage.operations = (0, 0);
    }
    Report {
        hash: run.world.hash(),
        events: run.world.events,
        world_us: run.world.now_us,
        coverage: run.world.coverage,
        trace: run.world.trace,
        options: run.options,
        violations: run.violations,
    }
}

struct Run {
    options: Options,
    world: World,
    workload: Workload,
    commands: Commands,
    conditional: Clients,
    typed: crate::typed::Clients,
    races: crate::races::Clients,
    gateways: Gateways,
    scanner: Scanner,
    administrators: Option<Administrators>,
    schedule: Schedule,
    aims: Aims,
    had_disaster: bool,
    zone_loss: Option<zones::Loss>,
    /// The simulated time and event count at the start of the storm detection window.
    counted_from: (u64, u64),
    /// Whether the fault phase has ended.
    is_over: bool,
    /// The driver's own pending call, and its reply.
    awaited: Option<(CallId, Option<Reply>)>,
    violations: Vec<Violation>,
}

impl Run {
    fn play(&mut self) -> Result<(), Violation> {
        if let Some(profile) = self.options.races.clone() {
            return self.play_races(&profile);
        }
        if let Some(profile) = self.options.gray.clone() {
            return self.play_gray(&profile);
        }
        if let Some(overload) = self.options.overload {
            return self.play_overload(overload);
        }
        self.run_fault_phase()?;
        self.is_over = true;
        self.world.trace.line(self.world.now_us, None, || "everything is healed".to_owned());
        heal(&mut self.world);
        self.administrators.iter_mut().for_each(Administrators::end_faults);
        self.await_settlement()?;
        if self.options.is_thorough {
            self.write_while_members_are_gone()?;
        }
        // A delayed write can still create a short-lived hint, so wait for all messages before checking.
        self.await_late_messages(3_000_000)?;
        self.await_stable_ring()?;
        self.await_resolved(Check::Settled, World::command_without_outcome)?;
        self.await_resolved(Check::Addresses, World::member_with_stale_address)?;
        self.converge()?;
        if self.options.is_thorough {
            self.await_resolved(Check::Belief, World::member_missing_peers)?;
            self.pause(500_000)?;
            // Equal disks are not enough: a node that lost data counts only once it has repaired every
            // partition.
            self.await_resolved(Check::Belief, World::member_flagged_incomplete)?;
            self.world.machines.iter_mut().for_each(|machine| machine.may_lack_data = false);
        }
        self.finish_typed(&Command::Get)?;
        if self.options.is_thorough && self.options.checks_idle {
            if !self.site_isolation()? && !self.zone_absence()? {
                self.absence()?;
            }
            self.finish_typed(&Command::Put { value: None, ttl_ms: None, read: None })?;
            self.update_all(Some(Action::Delete), &[])?;
            self.await_stable_ring()?;
            self.converge()?;
            self.check_purged();
            self.idle()?;
            self.wrong_clock()?;
        }
        self.update_all(None, &[])?;
        self.commands.read_all(&mut self.world);
        self.check_final_reads()?;
        if self.options.setup.has_local_quorums() {
            // The last writes have yet to reach the disks of the other sites.
            self.converge()?;
        }
        self.world.collect_counters();
        if let Some(message) = self.world.unreported_loss() {
            self.violations.push(self.violation(Check::LossReported, message));
        }
        self.check_histories();
        Ok(())
    }

    /// Checks that a change which the faults have left undecided is decided or discarded in time.
    fn await_settlement(&mut self) -> Result<(), Violation> {
        let Some(undecided) = self.world.undecided_version() else { return Ok(()) };
        self.world.coverage.count("change undecided after the faults");
        let deadline_us = self.world.late_until_us.max(self.world.now_us) + SETTLEMENT_US;
        while self.world.undecided_version() == Some(undecided) {
            if self.world.now_us > deadline_us {
                return Err(
                    self.violation(Check::Settled, format!("a successor of {undecided:?} stays undecided"))
                );
            }
            self.pause(100_000)?;
        }
        Ok(())
    }

    fn await_late_messages(&mut self, least_us: u64) -> Result<(), Violation> {
        self.pause(self.world.late_until_us.saturating_sub(self.world.now_us).max(least_us))
    }

    /// Starts all nodes, with clocks that are off by up to this much.
    fn start_with_skew(&mut self, skew_ms: u64) {
        for machine in 0..self.world.machines.len() {
            let drawn_ms = self.world.rng.between(0, 2 * skew_ms);
            self.world.jump_clock(machine, drawn_ms.cast_signed() - skew_ms.cast_signed());
            self.world.start(machine);
        }
    }

    fn run_fault_phase(&mut self) -> Result<(), Violation> {
        let owners =
            self.workload.history.test_keys.iter().map(|test_key| owners(&self.world, test_key)).collect();
        let Options { classes, setup, duration_us, often, .. } = &self.options;
        let scope = FaultScope {
            nodes: setup.nodes + setup.spares,
            zones: setup.zones,
            owners,
            duration_us: *duration_us,
            often: *often,
            stretch: setup.stretch(),
        };
        self.schedule = Schedule::draw(classes, &scope, &mut self.world.rng);
        self.aims = Aims::draw(&self.options.aims, &scope, &mut self.world.rng);
        for (number, scheduled) in self.schedule.scheduled.iter().enumerate() {
            self.world.alarm(scheduled.at_us, Alarm::Begin(number));
            self.world.alarm(scheduled.at_us + scheduled.for_us, Alarm::End(number));
        }
        for position in 0..self.world.machines.len() {
            self.world.start(position);
        }
        self.workload.wake_all(&mut self.world);
        let setup = &self.options.setup;
        let has_majorities = !setup.changes_replicas() || setup.has_majority_quorums();
        if self.options.is_thorough && has_majorities {
            self.commands.start(&mut self.world, if self.options.client_workload.races { 6 } else { 2 });
        }
        if self.options.is_thorough {
            self.scanner.wake_in(&mut self.world, 1);
        }
        if let Some(administrators) = &mut self.administrators {
            administrators.wake_all(&mut self.world);
        }
        let losses = [
            (self.options.admin_workload.is_some_and(|admin_workload| admin_workload.loses), Alarm::Loss),
            (self.options.classes.contains(&Class::ZoneLoss), Alarm::ZoneLoss),
            (self.options.classes.contains(&Class::Disaster), Alarm::Disaster),
        ];
        for (_, alarm) in losses.into_iter().filter(|(is_enabled, _)| *is_enabled) {
            let at_us = self.world.rng.between(500_000, self.options.duration_us * 7 / 10);
            self.world.alarm(at_us, alarm);
        }
        // Sync points stop advancing during ring changes, so some disasters strike a cluster that has had none.
        if self.options.classes.contains(&Class::Disaster) && self.world.rng.chance(250) {
            self.administrators.iter_mut().for_each(|administrators| administrators.is_idle = true);
        }
        self.schedule_bursts();
        self.schedule_typed_bursts();
        while self.world.now_us < self.options.duration_us && self.world.events < self.options.events_max {
            let before_us = self.world.now_us;
            self.step()?;
            self.aim_faults(&scope);
            if before_us / SAMPLE_US != self.world.now_us / SAMPLE_US {
                self.note_pairs();
            }
        }
        Ok(())
    }

    fn step(&mut self) -> Result<(), Violation> {
        match self.world.step() {
            None => return Err(self.violation(Check::Conduct, "nothing is arranged any more".to_owned())),
            Some(StepResult::Internal) => {}
            Some(StepResult::Replied(call, reply)) if self.awaits(call) => {
                self.awaited = Some((call, Some(*reply)));
            }
            Some(StepResult::Replied(call, reply)) => {
                let world = &mut self.world;
                if let Some(administrators) = &mut self.administrators {
                    administrators.on_reply(world, call, &reply);
                }
                self.scanner.on_reply(world, &mut self.workload.history, call, &reply);
                self.commands.on_reply(world, call, &reply);
                self.conditional.on_reply(world, call, &reply);
                self.typed.on_reply(world, call, &reply);
                self.gateways.on_reply(world, call, &reply);
                self.races.on_reply(world, call, &reply);
                self.workload.on_reply(world, call, *reply);
            }
            Some(StepResult::Alarm(alarm)) => self.alarm(alarm),
        }
        let hint_lost = self.world.hint_lost.take().map(|message| (Check::HintHome, message));
        let behind = self.world.behind.take().map(|message| (Check::CaughtUp, message));
        let pending_violations = std::mem::take(&mut self.world.pending_violations);
        for (check, message) in hint_lost.into_iter().chain(behind).chain(pending_violations) {
            if self.violations.iter().all(|before| before.check != check) {
                self.violations.push(self.violation(check, message));
            }
        }
        match self.world.contract_violation.take().or_else(|| self.storm()) {
            Some(message) => Err(self.violation(Check::Conduct, message)),
            None => Ok(()),
        }
    }

    /// Sends a request, and runs until the reply or the timeout.
    fn call(
        &mut self,
        machine: usize,
        timeout_us: u64,
        question: impl FnOnce(CallId) -> Input,
    ) -> Result<Option<Reply>, Violation> {
        self.awaited = Some((self.world.ask(machine, question), None));
        let until_us = self.world.now_us + timeout_us;
        self.world.alarm(timeout_us, Alarm::Pause);
        while self.world.now_us < until_us && matches!(self.awaited, Some((_, None))) {
            self.step()?;
        }
        Ok(self.awaited.take().and_then(|(_, reply)| reply))
    }

    fn awaits(&self, call: CallId) -> bool {
        self.awaited.as_ref().is_some_and(|(awaited, _)| *awaited == call)
    }

    /// Detects and describes a message storm.
    fn storm(&mut self) -> Option<String> {
        let now_us = self.world.now_us;
        let events = self.world.events;
        let (from_us, before) = self.counted_from;
        if now_us >= from_us + STORM_US {
            self.counted_from = (now_us, events);
            return None;
        }
        let is_storm = events > before + STORM_EVENTS;
        is_storm.then(|| format!("{} events within {} us", events - before, now_us - from_us))
    }

    fn alarm(&mut self, alarm: Alarm) {
        match (alarm, &mut self.administrators) {
            (Alarm::Administrator(number), Some(all)) => return all.act(&mut self.world, number),
            (Alarm::AdminTimeout(number, call), Some(all)) => {
                return all.on_timeout(&mut self.world, number, call);
            }
            _ => {}
        }
        match alarm {
            Alarm::Client(client) if !self.is_over => self.workload.act(&mut self.world, client),
            Alarm::Scanner(number) if !self.is_over => {
                self.scanner.act(&mut self.world, &mut self.workload.history, number);
            }
            Alarm::Command(alarm) => self.commands.alarm(&mut self.world, alarm, !self.is_over),
            Alarm::Conditional(alarm) => self.conditional.alarm(&mut self.world, alarm),
            Alarm::Burst(key) if !self.is_over => self.burst(key),
            Alarm::Typed(alarm) => self.typed.alarm(&mut self.world, alarm),
            Alarm::Race(alarm) => self.races.alarm(&mut self.world, alarm),
            Alarm::Gateway(number) => self.gateways.attempt(&mut self.world, number),
            Alarm::Symptoms => self.show_symptoms(),
            Alarm::TypedBurst if !self.is_over => self.typed_burst(),
            Alarm::Aim(partition) if !self.is_over => {
                self.aim_at(partition);
                self.aim_typed_burst(partition);
            }
            Alarm::Upgrade if !self.is_over => self.upgrade(),
            Alarm::Attempt(client, call) => self.workload.attempt_timed_out(&mut self.world, client, call),
            Alarm::Again(client, call) => self.workload.retry_now(&mut self.world, client, call),
            Alarm::Begin(number) if !self.is_over => self.begin_fault(number),
            Alarm::End(number) if !self.is_over => self.schedule.end(number, &mut self.world),
            Alarm::Loss if !self.is_over => self.lose_a_member(),
            Alarm::Disaster if !self.is_over => self.strike(),
            Alarm::ZoneLoss if !self.is_over => self.lose_a_zone(),
            Alarm::Restart(machine) => self.world.start(machine),
            Alarm::Client(_)
            | Alarm::Scanner(_)
            | Alarm::Burst(_)
            | Alarm::TypedBurst
            | Alarm::Aim(_)
            | Alarm::Upgrade
            | Alarm::Begin(_)
            | Alarm::End(_)
            | Alarm::Administrator(_)
            | Alarm::AdminTimeout(..)
            | Alarm::Loss
            | Alarm::Disaster
            | Alarm::ZoneLoss
            | Alarm::Pause => {}
        }
    }

    /// Waits for ring changes to finish, and revives lost machines that have been removed.
    fn await_stable_ring(&mut self) -> Result<(), Violation> {
        let Some(administrators) = &mut self.administrators else { return Ok(()) };
        administrators.start_cleanup();
        let began_us = self.world.now_us;
        while let Some((check, open)) = self.ring_instability() {
            if self.world.now_us > began_us + RING_CHANGE_TIMEOUT_US {
                return Err(self.violation(check, open));
            }
            self.pause(500_000)?;
        }
        Ok(())
    }

    /// The reason why the ring is not stable yet, if any.
    fn ring_instability(&mut self) -> Option<(Check, String)> {
        let world = &mut self.world;
        world.retire_suspended_nodes();
        let unstable = |message| Some((Check::RingRests, message));
        for lost in (0..world.machines.len()).filter(|&at| world.machine(at).is_destroyed).collect::<Vec<_>>()
        {
            let node = world.machine(lost).me.node;
            if world.current_state().members.contains_key(&node) {
                let name = &world.machine(lost).me.name;
                return Some((
                    Check::WayOut,
                    format!("{name} is lost and still a member; {}", describe_progress(world)),
                ));
            }
            if world.registry.former.contains(&node) && !world.registry.retired.contains(&lost) {
                world.revive(lost);
                return unstable("a lost machine came back".to_owned());
            }
        }
        if world.current_state().transition.is_some() {
            return unstable(describe_progress(world));
        }
        if let Some(message) = self.administrators.as_ref().and_then(|all| all.unfinished(world)) {
            return unstable(message.to_owned());
        }
        if let Some(message) = world.joiner_awaiting_readmission() {
            // An upgrade can finish without it, and it cannot return with the former release.
            if world.is_upgraded {
                world.upgrade_next();
            }
            return unstable(message);
        }
        let behind = world.member_with_stale_metadata().map(|message| (Check::OneRing, message));
        behind.or_else(|| world.former_member_that_serves().map(|message| (Check::StaysOut, message)))
    }

    fn violation(&self, check: Check, message: String) -> Violation {
        Violation { check, at_us: self.world.now_us, message }
    }

    fn pause(&mut self, for_us: u64) -> Result<(), Violation> {
        let until_us = self.world.now_us + for_us;
        self.world.alarm(for_us, Alarm::Pause);
        while self.world.now_us < until_us {
            self.step()?;
        }
        Ok(())
    }

    /// Runs a request on the first client until it succeeds or gives up.
    fn job(&mut self, job: Job) -> Result<(), Violation> {
        while !self.workload.is_idle(0) {
            self.step()?;
        }
        self.workload.begin(&mut self.world, 0, job);
        while !self.workload.is_idle(0) {
            self.step()?;
        }
        Ok(())
    }

    fn read(&mut self, test_key: usize) -> Result<(), Violation> {
        let n = self.world.scale().n();
        let action = ClientAction::Read { is_final: true };
        self.job(Job { test_key, action, strict: Some(true), quorum: Some(n), timeout_ms: 4_000 })
    }

    fn test_keys(&self) -> usize {
        self.workload.history.test_keys.len()
    }

    /// Checks that replicas converge in bounded time without read repair (V1).
    fn converge(&mut self) -> Result<(), Violation> {
        let mut last_difference = String::new();
        for _ in 0..ROUNDS_MAX {
            self.pause(500_000)?;
            match differences(&self.world) {
                None => return self.await_purges(),
                Some(difference) => last_difference = difference,
            }
        }
        self.violations.push(self.violation(Check::Convergence, last_difference));
        Ok(())
    }

    /// Checks that tombstones are purged in bounded time, and that the replicas stay equal.
    fn await_purges(&mut self) -> Result<(), Violation> {
        if self.options.setup.config.reap_after_ms > PURGE_AFTER_MAX_MS {
            return Ok(());
        }
        let mut left = String::new();
        for _ in 0..ROUNDS_MAX {
            match pending_purge(&self.world).or_else(|| differences(&self.world)) {
                None => return Ok(()),
                Some(waits) => left = waits,
            }
            self.pause(500_000)?;
        }
        self.violations.push(self.violation(Check::Convergence, left));
        Ok(())
    }

    /// Checks that every key is readable and writable. The survival check uses these final reads.
    fn check_final_reads(&mut self) -> Result<(), Violation> {
        for test_key in 0..self.test_keys() {
            let before = self.answered();
            self.read(test_key)?;
            if self.answered() == before {
                let violation =
                    self.violation(Check::Availability, format!("place {test_key} cannot be read"));
                self.violations.push(violation);
                continue;
            }
            // These clients leave their stamps to the coordinator. After the clocks stepped back, only a context makes their write win (rule P5).
            let is_lww = self
                .workload
                .history
                .test_keys
                .get(test_key)
                .is_some_and(|test_key| !test_key.keeps_siblings);
            let action = ClientAction::Write {
                context: if is_lww { self.workload.newest_context(0, test_key) } else { None },
                deletes: false,
                ttl_ms: None,
                durability: None,
                is_forged: false,
            };
            let n = self.world.scale().n();
            self.job(Job { test_key, action, strict: Some(true), quorum: Some(n), timeout_ms: 4_000 })?;
            if self.answered() == before + 1 {
                let violation =
                    self.violation(Check::Availability, format!("place {test_key} cannot be written"));
                self.violations.push(violation);
            } else if let Some(message) = self.omits(test_key)? {
                self.violations.push(self.violation(Check::Listing, message));
            }
        }
        Ok(())
    }

    fn answered(&self) -> usize {
        use crate::history::ClientEvent::{Acknowledged, ReadEnded};
        let events = &self.workload.history.events;
        events.iter().filter(|(_, event)| matches!(event, Acknowledged(_) | ReadEnded(_))).count()
    }
}

/// Describes the progress of the running operation.
fn describe_progress(world: &World) -> String {
    let state = world.current_state();
    let Some(transition) = &state.transition else { return "no operation is under way".to_owned() };
    format!("version {} stands: {:?}", state.version, transition.describe())
}

/// The machines that own a key.
fn owners(world: &World, test_key: &TestKey) -> Side {
    let state = world.current_state();
    let owners = state.ring.owners(state.partitions.of(Token::of(test_key.bucket, &test_key.key)));
    Side::of(owners.iter().filter_map(|&owner| world.position_of(owner)))
}
