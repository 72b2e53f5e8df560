//! Simulates one or two independent administrators who change the ring during faults.
//!
//! They stage and commit plans, and cancel, pause or throttle operations, through any member. After healing,
//! the first one replaces or removes lost nodes, resumes transfers and restores the replication factor.

mod cleanup;
pub(crate) mod rebalance;
mod replication;
mod sites;
mod tuning;

use std::collections::VecDeque;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, Name, OperationId, PlanId};
use dynamo_types::wire::admin::{BucketExpects, Commit};
use dynamo_types::wire::balance::Reassignment;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::plan::{Author, Change};
use dynamo_types::wire::protocol::Protocol;
use dynamo_types::wire::repair::Scope;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::settings::BucketConfigPatch;

use self::cleanup::remove_or_replace;
pub use self::tuning::Tuning;
use crate::event::Alarm;
use crate::fault::Class;
use crate::machine::name;
use crate::rng::Rng;
use crate::world::World;

/// Attempts per action before it is abandoned.
const ATTEMPTS_MAX: u32 = 4;

impl Chore {
    fn asked(self, world: &World) -> Command {
        let everything = Scope { bucket: None, partition: None, peer: None };
        let extra = name("extra");
        let bucket =
            world.current_state().buckets.iter().find(|(_, bucket)| bucket.name == extra).map(|(&id, _)| id);
        match self {
            Self::Compare => Command::Repair(everything),
            Self::ReadBack => Command::Verify(everything),
            Self::SendHints => Command::SendHints { owner: None },
            Self::MakeBucket => {
                let patch = Box::new(BucketConfigPatch::default());
                Command::ConfigureBucket { name: extra, expects: BucketExpects::Either, patch }
            }
            Self::DropBucket => Command::DeleteBucket { bucket: bucket.unwrap_or(BucketId(1)) },
            Self::FinishUpgrade => Command::FinishUpgrade(Protocol::NEWEST),
        }
    }
}

/// The parameters of a run's administrators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AdminWorkload {
    pub administrators: usize,
    /// Whether one member may be lost permanently, which counts as a lost disk.
    pub loses: bool,
    /// The longest pause between two actions of an administrator.
    pub think_ms: u64,
}

impl AdminWorkload {
    /// Draws parameters that suit these faults, so that no more disks are lost than W tolerates.
    pub fn of(classes: &[Class], rng: &mut Rng) -> Self {
        let losing = [Class::Wipe, Class::Restore, Class::Damage];
        let loses = rng.chance(600) && losing.iter().all(|class| !classes.contains(class));
        Self { administrators: rng.pick(&[1, 1, 2]), loses, think_ms: rng.pick(&[300, 800, 2_000]) }
    }
}

/// An administrator's next step.
#[derive(Debug, Clone, PartialEq, Eq)]
enum AdminAction {
    Stage(Vec<Change>),
    StageReplicas(Vec<Change>, u8),
    Rebalance(Reassignment),
    /// Waits for a point of the running operation, and cancels it there.
    Interrupt(replication::Point),
    Plan,
    Commit {
        insist: bool,
    },
    /// Gets the plan of a cluster that has lost its majority.
    PlanOverride {
        insist: bool,
    },
    Override {
        changes: Vec<Change>,
        insist: bool,
    },
    Configure(Name, Box<BucketConfigPatch>),
    Clear,
    Cancel(OperationId),
    Pause(bool),
    Limit(u64, u32),
    /// A background task that changes neither the ring nor the workload's data.
    Chore(Chore),
}

/// Admin requests other than ring changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Chore {
    Compare,
    ReadBack,
    SendHints,
    MakeBucket,
    DropBucket,
    FinishUpgrade,
}

#[derive(Debug, Default)]
struct Administrator {
    queue: VecDeque<AdminAction>,
    pending_call: Option<CallId>,
    plan: Option<PlanId>,
    tries: u32,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Administrators {
    admin_workload: AdminWorkload,
    all: Vec<Administrator>,
    /// Whether the cluster is healed, so that only cleanup remains.
    is_cleaning_up: bool,
    /// Whether they may still stop machines.
    has_faults: bool,
    /// Whether the final checks run on lists of mixed lengths, if a cancellation has left some.
    leaves_mixed: bool,
    /// Whether they leave the cluster alone until the cleanup.
    pub(crate) is_idle: bool,
}

impl Administrators {
    pub fn new(admin_workload: AdminWorkload) -> Self {
        let all = (0..admin_workload.administrators).map(|_| Administrator::default()).collect();
        Self {
            admin_workload,
            all,
            is_cleaning_up: false,
            has_faults: true,
            leaves_mixed: false,
            is_idle: false,
        }
    }

    /// Schedules each administrator's first action.
    pub fn wake_all(&mut self, world: &mut World) {
        self.leaves_mixed = world.setup.changes_replicas() && world.rng.chance(500);
        (0..self.all.len()).for_each(|number| self.think(world, number));
    }

    /// Forbids administrators to stop any more machines.
    pub fn end_faults(&mut self) {
        self.has_faults = false;
    }

    /// Drops the queued actions and switches to cleanup.
    pub fn start_cleanup(&mut self) {
        self.is_cleaning_up = true;
        self.all.iter_mut().for_each(|administrator| administrator.queue.clear());
    }

    /// Runs an administrator's next action.
    pub fn act(&mut self, world: &mut World, number: usize) {
        let is_cleaning_up = self.is_cleaning_up;
        let restores_replicas = self.restores_replicas(world);
        let Some(administrator) = self.all.get_mut(number) else { return };
        if administrator.pending_call.is_some() {
            return;
        }
        if administrator.queue.is_empty() {
            administrator.tries = 0;
            administrator.queue = match is_cleaning_up {
                true if number == 0 => cleanup::next_actions(world, restores_replicas),
                true => VecDeque::new(),
                false if self.is_idle => VecDeque::new(),
                false => choose_next(world),
            };
        }
        let Some(action) = administrator.queue.front().cloned() else { return self.think(world, number) };
        match action {
            AdminAction::Interrupt(point) => self.interrupt(world, number, point),
            action => self.ask(world, number, &action),
        }
    }

    /// Handles the timeout of an admin request.
    pub fn on_timeout(&mut self, world: &mut World, number: usize, call: CallId) {
        if self.is_waiting(number, call) {
            world.coverage.count("administrator not answered");
            self.retry(world, number);
        }
    }

    /// Handles a reply, if an administrator is waiting for it.
    pub fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let Some(number) = (0..self.all.len()).find(|&number| self.is_waiting(number, call)) else { return };
        world.trace.line(world.now_us, None, || format!("administrator {number} is told: {reply:?}"));
        let Some(administrator) = self.all.get_mut(number) else { return };
        match reply {
            Reply::Query(Ok(Report::Plan(plan))) => {
                administrator.plan = Some(plan.id);
                world.note_plan(plan);
                // The operator reads an override before confirming it.
                let is_expected = plan.changes.iter().all(|change| gone(world).contains(change.node()))
                    && plan.blockers.iter().all(|blocker| blocker.code != "replicas");
                if let Some(&AdminAction::PlanOverride { insist }) = administrator.queue.front()
                    && is_expected
                {
                    administrator
                        .queue
                        .push_back(AdminAction::Override { changes: plan.changes.clone(), insist });
                }
                let stays = plan.shares.iter().filter(|share| share.weight_after > 0);
                let is_lost = |node| world.position_of(node).is_none_or(|at| world.machine(at).is_destroyed);
                let healthy = stays.filter(|share| !is_lost(share.node)).count();
                self.done(world, number);
                let leaves_too_few = if self.is_cleaning_up {
                    // Advice is outdated if a cancellation has dismissed the joiners since.
                    plan.warnings.iter().any(|warning| warning.contains("under-replicated"))
                } else {
                    healthy < replication::planned_factor(world, plan)
                };
                if leaves_too_few {
                    self.start_over(number);
                }
            }
            Reply::Command(Ok(done)) => {
                world.check_acknowledged(done);
                match administrator.queue.front() {
                    Some(AdminAction::Chore(Chore::FinishUpgrade)) => {
                        world.coverage.count("upgrade finished");
                    }
                    Some(AdminAction::Override { .. }) => world.coverage.count("lost majority overridden"),
                    Some(AdminAction::Configure(..)) => world.coverage.count("bucket in use reconfigured"),
                    _ => {}
                }
                self.done(world, number);
            }
            Reply::Command(Err(failure)) | Reply::Query(Err(failure)) => match failure {
                Failure::Waiting { .. } | Failure::Left { .. } | Failure::Busy { .. } => {
                    self.retry(world, number);
                }
                Failure::NoMajority { .. } => {
                    world.coverage.count("no majority for a change");
                    self.retry(world, number);
                }
                failure => {
                    if failure.to_string().contains("upgrade the node first") && world.is_upgraded {
                        world.upgrade_next();
                    }
                    world.coverage.count(match failure {
                        Failure::Conflict { .. } | Failure::NotStaged { is_conflict: true, .. } => {
                            "change lost to another"
                        }
                        Failure::Blocked { .. } => "plan blocked",
                        _ => "change refused",
                    });
                    administrator.queue.clear();
                    self.done(world, number);
                }
            },
            Reply::Client(_) | Reply::Query(Ok(_)) => {}
        }
    }

    fn is_waiting(&self, number: usize, call: CallId) -> bool {
        self.all.get(number).is_some_and(|administrator| administrator.pending_call == Some(call))
    }

    fn ask(&mut self, world: &mut World, number: usize, action: &AdminAction) {
        let plan = self.all.get(number).and_then(|administrator| administrator.plan).unwrap_or(PlanId(0));
        let author = Author { name: format!("admin-{number}"), serial: format!("{number:02}") };
        let command = match action.clone() {
            AdminAction::Stage(changes) => Some(Command::stage(changes, None)),
            AdminAction::StageReplicas(changes, replicas) => Some(Command::stage(changes, Some(replicas))),
            AdminAction::Rebalance(change) => Some(Command::Stage(PlanQuery::reassigning(change))),
            AdminAction::Plan | AdminAction::PlanOverride { .. } | AdminAction::Interrupt(_) => None,
            AdminAction::Override { changes, insist } => {
                Some(Command::Commit(Commit { plan, insist, without_majority: Some(changes) }))
            }
            AdminAction::Configure(name, patch) => {
                Some(Command::ConfigureBucket { name, expects: BucketExpects::Present, patch })
            }
            AdminAction::Commit { insist } => {
                Some(Command::Commit(Commit { plan, insist, without_majority: None }))
            }
            AdminAction::Clear => Some(Command::Clear { numbers: Vec::new() }),
            AdminAction::Cancel(operation) => Some(Command::Cancel { operation }),
            AdminAction::Pause(pause) => Some(Command::Pause { pause }),
            AdminAction::Chore(chore) => Some(chore.asked(world)),
            AdminAction::Limit(bytes, partitions) => {
                Some(Command::Limit { bytes_per_second: Some(bytes), partitions_at_once: Some(partitions) })
            }
        };
        let at = pick_machine(world);
        let call = world.ask(at, |call| match command {
            Some(command) => Input::Command(call, author, command),
            None if matches!(action, AdminAction::PlanOverride { .. }) => {
                Input::Query(call, Query::Plan(PlanQuery::overriding()))
            }
            None => Input::Query(call, Query::Plan(PlanQuery::new(Vec::new(), None))),
        });
        world.trace.line(world.now_us, Some(at), || format!("administrator {number} {call:?} {action:?}"));
        let timeout_us = world.rng.between(500_000, 9_000_000);
        world.alarm(timeout_us, Alarm::AdminTimeout(number, call));
        if let Some(administrator) = self.all.get_mut(number) {
            administrator.pending_call = Some(call);
        }
    }

    /// Retries through a random member, up to `ATTEMPTS_MAX` attempts.
    fn retry(&mut self, world: &mut World, number: usize) {
        let Some(administrator) = self.all.get_mut(number) else { return };
        administrator.pending_call = None;
        administrator.tries += 1;
        if administrator.tries >= ATTEMPTS_MAX {
            administrator.queue.clear();
        }
        self.think(world, number);
    }

    fn done(&mut self, world: &mut World, number: usize) {
        let Some(administrator) = self.all.get_mut(number) else { return };
        administrator.pending_call = None;
        administrator.queue.pop_front();
        self.think(world, number);
    }

    fn start_over(&mut self, number: usize) {
        if let Some(administrator) = self.all.get_mut(number) {
            administrator.queue = [AdminAction::Clear].into();
        }
    }

    fn think(&mut self, world: &mut World, number: usize) {
        let most_ms = if self.is_cleaning_up { 300 } else { self.admin_workload.think_ms };
        let think_us = world.rng.between(1_000, most_ms * 1_000);
        world.alarm(think_us, Alarm::Administrator(number));
    }
}

/// Picks a machine, usually a running member.
fn pick_machine(world: &mut World) -> usize {
    let running = |at: &usize| world.machine(*at).is_running();
    let members: Vec<usize> = world.members().into_iter().filter(running).collect();
    if members.is_empty() || world.rng.chance(50) {
        return world.rng.index(world.machines.len());
    }
    world.rng.pick(&members)
}

/// The names of the machines that match a predicate.
fn names(world: &World, is: impl Fn(usize) -> bool) -> Vec<Name> {
    let positions = (0..world.machines.len()).filter(|&at| is(at));
    positions.map(|at| world.machine(at).me.name.clone()).collect()
}

fn is_member(world: &World, at: usize) -> bool {
    world.current_state().members.contains_key(&world.machine(at).me.node)
}

fn lost(world: &World) -> Vec<Name> {
    names(world, |at| is_member(world, at) && world.machine(at).is_destroyed)
}

/// Also the members that say that they have left, by a version that may have been destroyed.
fn gone(world: &World) -> Vec<Name> {
    let has_left = |at| world.machine(at).node.as_deref().is_some_and(dynamo_core::node::Node::has_left);
    names(world, |at| is_member(world, at) && (world.machine(at).is_destroyed || has_left(at)))
}

fn healthy(world: &World) -> Vec<Name> {
    names(world, |at| is_member(world, at) && !world.machine(at).is_destroyed)
}

fn waiting(world: &World) -> Vec<Name> {
    let state = world.current_state();
    names(world, |at| {
        let machine = world.machine(at);
        let is_new = !is_member(world, at) && !state.left.contains_key(&machine.me.node);
        is_new && !machine.was_lost && machine.is_running()
    })
}

fn has_staged(world: &World) -> bool {
    let state = world.current_state();
    !state.staged.is_empty() || state.replication.staged.is_some() || !state.reassignments.is_empty()
}

fn choose_next(world: &mut World) -> VecDeque<AdminAction> {
    if world.current_state().protocol < Protocol::NEWEST
        && world.rng.chance(800)
        && world.is_ready_to_finish_upgrade()
    {
        return [AdminAction::Chore(Chore::FinishUpgrade)].into();
    }
    if let Some(action) = tuning::choose_next(world) {
        return [action].into();
    }
    if let Some(deeds) = replication::choose_next(world).or_else(|| sites::choose_next(world)) {
        return deeds;
    }
    if world.rng.chance(200) {
        let chores =
            [Chore::Compare, Chore::ReadBack, Chore::SendHints, Chore::MakeBucket, Chore::DropBucket];
        return [AdminAction::Chore(world.rng.pick(&chores))].into();
    }
    let running = world.current_state().transition.as_ref().map(|transition| transition.operation);
    let has_staged = has_staged(world);
    let is_paused = world.current_state().limits.is_paused;
    let insist = world.rng.chance(300);
    let [plan, commit] = [AdminAction::Plan, AdminAction::Commit { insist }];
    let mut queue = VecDeque::new();
    if is_paused && world.rng.chance(600) {
        return [AdminAction::Pause(false)].into();
    }
    match (running, world.rng.below(20)) {
        (Some(_), 0..10) => {}
        (Some(operation), 10) => queue.push_back(AdminAction::Cancel(operation)),
        (_, 11) => queue.push_back(AdminAction::Pause(true)),
        (_, 12) => {
            let limit = AdminAction::Limit(world.rng.pick(&[0, 0, 200, 5_000]), world.rng.pick(&[1, 2, 64]));
            queue.push_back(limit);
        }
        (None, 13) if has_staged => queue.push_back(AdminAction::Clear),
        (None, 14..17) if has_staged => queue.extend([plan, commit]),
        // Commit without planning again, so the plan is usually stale.
        (_, 17) => queue.push_back(commit),
        (None, 0..3) => {
            queue.extend(rebalance::draw(world, &[]).map(AdminAction::Rebalance));
            queue.extend([plan, commit]);
        }
        _ => {
            let changes =
                if world.setup.has_local_quorums() { sites::changes(world) } else { changes(world) };
            if !changes.is_empty() {
                if world.rng.chance(400) {
                    return replication::interrupted(world, AdminAction::Stage(changes), [plan, commit]);
                }
                queue.push_back(AdminAction::Stage(changes));
            }
            queue.extend([plan, commit]);
        }
    }
    queue
}

/// Draws one or two changes that leave enough healthy replicas.
fn changes(world: &mut World) -> Vec<Change> {
    let lost = lost(world);
    let healthy = healthy(world);
    let waiting = waiting(world);
    let n = usize::from(world.current_state().quorum.n());
    let rng = &mut world.rng;
    if !lost.is_empty() && rng.chance(600) {
        return remove_or_replace(rng, &lost, &healthy, &waiting, n);
    }
    let join =
        |rng: &mut Rng| Change::Join { node: rng.pick(&waiting), weight: rng.pick(&[1, 2, 3]), zone: None };
    match rng.below(10) {
        0..4 if !waiting.is_empty() => vec![join(rng)],
        4..7 if healthy.len() > n => vec![Change::Leave { node: rng.pick(&healthy) }],
        4..7 if !waiting.is_empty() && healthy.len() >= n => {
            vec![join(rng), Change::Leave { node: rng.pick(&healthy) }]
        }
        7..9 => vec![Change::Weight { node: rng.pick(&healthy), weight: rng.pick(&[1, 2, 3, 4]) }],
        // Small joiners beside heavy nodes may get no partition at all.
        _ if waiting.len() > 1 && rng.chance(500) => {
            let joins = waiting.iter().map(|node| Change::Join { node: node.clone(), weight: 1, zone: None });
            joins
                .chain(healthy.iter().take(n).map(|node| Change::Weight { node: node.clone(), weight: 30 }))
                .collect()
        }
        _ => {
            let node = rng.pick(&healthy);
            let zone = format!("z{}", rng.between(1, 4));
            vec![Change::Zone { node, zone: name(&zone), is_new: rng.chance(500) }]
        }
    }
}

#[cfg(test)]
mod tests;
