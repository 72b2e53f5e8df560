//! Runs planned maintenance as the manual describes it, or outages, while clients race, and checks the order of their writes.

use dynamo_core::durable::NodeIdentity;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::plan::{Author, Change};
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::status::Liveness;

use super::Run;
use super::conditional::make_linearizable;
use crate::administrators::rebalance;
use crate::check::typed::check_races;
use crate::check::{Check, Violation};
use crate::races::{Clients, Maintenance, Profile};
use crate::setup::LWW;

/// How long one step of an operation may take, in microseconds.
const TIMEOUT_US: u64 = 30_000_000;

const POLL_US: u64 = 10_000;

fn author() -> Author {
    Author { name: "admin".to_owned(), serial: "01".to_owned() }
}

impl Run {
    pub(super) fn play_races(&mut self, profile: &Profile) -> Result<(), Violation> {
        self.start_with_skew(profile.skew_ms);
        self.pause(3_000_000)?;
        self.races = Clients::new(&mut self.world, profile);
        if profile.outages == 0 {
            self.race_for(300_000)?;
        }
        for &operation in &profile.maintenance {
            self.world.trace.line(self.world.now_us, None, || format!("begins: {operation:?}"));
            self.maintain(operation)?;
            self.race_for(150_000)?;
        }
        self.races.pause();
        let outages =
            (0..profile.outages).map(|_| self.race_through_outage()).collect::<Result<Vec<_>, _>>()?;
        self.await_that("the races end", |run| Ok(run.races.is_idle()))?;
        self.converge()?;
        self.races.read_all(&mut self.world);
        self.await_that("all keys are read", |run| Ok(run.races.is_idle()))?;
        for key in &self.races.keys {
            if let Some(violation) = check_races(key, profile.skew_ms, &mut self.world)
                && self.violations.iter().all(|before| before.check != violation.check)
            {
                self.violations.push(violation);
            }
        }
        if let Some(last) = self.violations.last_mut() {
            outages.iter().for_each(|line| last.message.extend(["\n", line]));
        }
        Ok(())
    }

    fn race_for(&mut self, longest_us: u64) -> Result<(), Violation> {
        self.races.resume(&mut self.world);
        let for_us = self.world.rng.between(longest_us / 5, longest_us);
        self.pause(for_us)
    }

    fn maintain(&mut self, operation: Maintenance) -> Result<(), Violation> {
        let target = self.target();
        let world = &self.world;
        let state = world.current_state();
        let nodes = world.machines.iter().map(|machine| &machine.me);
        let spares =
            nodes.filter(|me| !state.members.contains_key(&me.node) && !state.left.contains_key(&me.node));
        let join = |spare: &NodeIdentity| Change::Join { node: spare.name.clone(), weight: 2, zone: None };
        let done = match (operation, spares.clone().next()) {
            (Maintenance::Drain, _) => {
                self.administer(target, Command::Drain { drain: true })?;
                let longest_us = self.world.rng.pick(&[5_000, 300_000]);
                self.race_for(longest_us)?;
                self.administer(target, Command::Drain { drain: false })?;
                "raced through a drain"
            }
            (Maintenance::Restart, _) => {
                self.restart_gracefully(target)?;
                "raced through a restart"
            }
            (Maintenance::Join, Some(spare)) => {
                self.change_ring(&PlanQuery::new(vec![join(spare)], None))?;
                "raced through a join"
            }
            (Maintenance::Renewal, Some(_)) => {
                let leaves = world
                    .members_in(0)
                    .into_iter()
                    .map(|at| Change::Leave { node: world.machine(at).me.name.clone() });
                let changes = spares.map(join).zip(leaves).flat_map(<[Change; 2]>::from).collect();
                self.change_ring(&PlanQuery::new(changes, None))?;
                "raced through a renewal"
            }
            (Maintenance::Decommission, _) if world.members_in(0).len() > usize::from(state.quorum.n()) => {
                let leave = Change::Leave { node: world.machine(target).me.name.clone() };
                self.change_ring(&PlanQuery::new(vec![leave], None))?;
                "raced through a decommission"
            }
            (Maintenance::Rebalance, _) => {
                let change =
                    rebalance::draw(&mut self.world, &self.races.partitions()).expect("a valid ring");
                self.change_ring(&PlanQuery::reassigning(change))?;
                "raced through a rebalance"
            }
            (Maintenance::Convert, _) if !state.is_linearizable(LWW) => {
                self.await_members(target)?;
                self.administer(target, make_linearizable("lww"))?;
                "raced through a conversion"
            }
            _ => {
                self.races.pause();
                let config = &self.options.setup.config;
                let pause_ms = config.reap_after_ms + self.world.rng.below(3 * config.reap_interval_ms);
                return self.pause(pause_ms * 1_000);
            }
        };
        self.world.coverage.count(done);
        Ok(())
    }

    /// An owner of a raced key, usually the first.
    fn target(&mut self) -> usize {
        let world = &mut self.world;
        let partition = world.rng.pick(&self.races.partitions());
        let rank = world.rng.pick(&[0, 0, 0, 0, 1, 2]);
        let owner = world.current_state().ring.owners(partition).get(rank);
        owner.and_then(|&owner| world.position_of(owner)).expect("three owners")
    }

    fn restart_gracefully(&mut self, machine: usize) -> Result<(), Violation> {
        self.administer(machine, Command::Drain { drain: true })?;
        self.races.closed = Some(machine);
        self.await_status("the drain ends", machine, |status| {
            status.drain.is_some_and(|drain| drain.is_drained())
        })?;
        // Requests that were forwarded before the drain may still arrive. The daemon finishes them before it stops.
        self.race_for(20 * self.options.setup.delay_max_us + 20_000)?;
        self.await_that("the drained node is idle", |run| {
            let has_turns = run.world.machine(machine).node.as_ref().is_some_and(|node| node.has_turns());
            Ok(!has_turns && !run.races.uses(machine))
        })?;
        self.world.shut_down(machine);
        self.race_for(100_000)?;
        // Its peers may or may not have declared it down by the time it returns.
        self.races.pause();
        let away_us = self.world.rng.pick(&[1, 1_500_000, 6_000_000]);
        self.pause(away_us)?;
        self.race_for(50_000)?;
        self.world.start(machine);
        self.await_ready(machine)?;
        self.races.closed = None;
        // A real drain takes seconds, so the next node cannot stop before this one has connected to it.
        self.await_members(machine)
    }

    fn change_ring(&mut self, change: &PlanQuery) -> Result<(), Violation> {
        let member = self.target();
        if matches!(change.changes.as_slice(), [.., Change::Leave { .. }]) {
            self.await_members(member)?;
        }
        // A member that has just restarted learns of waiting nodes by gossip.
        self.await_that("the change is staged", |run| {
            let stage = Command::Stage(change.clone());
            match run.call(member, TIMEOUT_US, |call| Input::Command(call, author(), stage))? {
                Some(Reply::Command(Ok(_))) => Ok(true),
                Some(Reply::Command(Err(Failure::NotStaged { is_conflict: true, .. })))
                    if matches!(change.changes.as_slice(), [Change::Join { .. }, ..]) =>
                {
                    Ok(false)
                }
                other => Err(run.violation(Check::Service, format!("staging got {other:?}"))),
            }
        })?;
        let plan = match self.call(member, TIMEOUT_US, |call| {
            Input::Query(call, Query::Plan(PlanQuery::new(Vec::new(), None)))
        })? {
            Some(Reply::Query(Ok(Report::Plan(plan)))) => plan.id,
            other => return Err(self.violation(Check::Service, format!("no plan: {other:?}"))),
        };
        self.administer(member, Command::Commit(Commit { plan, insist: true, without_majority: None }))?;
        self.await_that("the ring change ends", |run| {
            Ok(run.world.current_state().transition.is_none()
                && run.world.member_with_stale_metadata().is_none())
        })
    }

    fn administer(&mut self, machine: usize, command: Command) -> Result<(), Violation> {
        match self.call(machine, TIMEOUT_US, |call| Input::Command(call, author(), command))? {
            Some(Reply::Command(Ok(_))) => Ok(()),
            other => Err(self.violation(Check::Service, format!("an admin request got {other:?}"))),
        }
    }

    pub(super) fn await_ready(&mut self, machine: usize) -> Result<(), Violation> {
        self.await_status("the restarted node is ready", machine, |status| {
            status.partitions_compared == status.partitions_owned
        })
    }

    /// Waits until this node sees all others up. A restarted one can be ready before every peer has heard from it.
    pub(super) fn await_members(&mut self, machine: usize) -> Result<(), Violation> {
        self.await_status("all members are up", machine, |status| {
            status.peers.iter().all(|peer| peer.liveness == Liveness::Up)
        })
    }

    fn await_status(
        &mut self,
        message: &str,
        machine: usize,
        holds: fn(&NodeReport) -> bool,
    ) -> Result<(), Violation> {
        self.await_that(message, |run| {
            let reply = run.call(machine, TIMEOUT_US, |call| Input::Query(call, Query::Status))?;
            Ok(matches!(reply, Some(Reply::Query(Ok(Report::Status(status)))) if holds(&status)))
        })
    }

    pub(super) fn await_that(
        &mut self,
        message: &str,
        holds: impl Fn(&mut Self) -> Result<bool, Violation>,
    ) -> Result<(), Violation> {
        let until_us = self.world.now_us + TIMEOUT_US;
        while !holds(self)? {
            if self.world.now_us > until_us {
                return Err(self.violation(Check::Service, format!("timed out waiting until {message}")));
            }
            self.pause(POLL_US)?;
        }
        Ok(())
    }
}
