//! The faults, and their schedule for a seed.
//!
//! Each seed enables a subset of fault classes (swarm testing). Some begin at random times, and others at
//! protocol events.

mod aim;
mod class;
mod stall;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::Backlog;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;

pub(crate) use self::aim::Aims;
pub use self::aim::Moment;
pub use self::class::Class;
pub use self::stall::Protocols;
use crate::disk::{Lag, Stop};
use crate::event::Alarm;
use crate::network::{NetworkFault, Rule, RuleId, Side};
use crate::rng::Rng;
use crate::world::World;

/// One injected fault. Machines and zones are given by index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// These network rules apply.
    Network(Vec<Rule>),
    /// A node stops and is started again.
    Stop(Vec<usize>, Stop),
    /// A zone and its clients are cut off.
    ZoneCut(usize),
    /// A zone loses power.
    ZoneCrash(usize),
    /// Nodes stop and are started again under other addresses.
    Move(Vec<usize>),
    /// A node stops and is started again with an empty disk.
    Wipe(usize),
    /// A disk's synced contents are backed up.
    BackUp(usize),
    /// A node restarts from its backup.
    Restore(usize),
    /// A disk slows down by this factor.
    SlowDisk(usize, u64),
    FullDisk(usize),
    /// Some rows cannot be read.
    Damage(usize),
    /// A process is paused and resumed.
    Freeze(usize),
    /// A wall clock jumps by this many milliseconds.
    ClockJump(usize, i64),
    /// A node is drained, then undrained.
    Drain(usize),
    /// The queues from some machines to others have this backlog.
    Congestion(Side, Side, Backlog),
    Gray(crate::gray::Profile),
    /// The run's gateway clients send a burst to this machine.
    Burst(usize),
}

/// A fault with its simulated start time and duration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scheduled {
    pub at_us: u64,
    pub for_us: u64,
    pub class: Class,
    pub what: Fault,
}

/// The cluster and period for which faults are drawn.
#[derive(Debug, Clone)]
pub struct FaultScope {
    pub nodes: usize,
    pub zones: usize,
    /// The owners of each key that is used.
    pub owners: Vec<Side>,
    /// The length of the fault phase.
    pub duration_us: u64,
    /// The maximum number of faults per class.
    pub often: u64,
    /// Multiplies durations, so that faults outlast longer timeouts too.
    pub stretch: u64,
}

/// A run's faults, and the network rules that they have added.
#[derive(Debug, Default)]
pub struct Schedule {
    /// In the order in which they were drawn.
    pub scheduled: Vec<Scheduled>,
    rules: Vec<(usize, RuleId)>,
    active: BTreeSet<usize>,
}

impl Schedule {
    /// Draws random faults of these classes.
    pub fn draw(classes: &[Class], scope: &FaultScope, rng: &mut Rng) -> Self {
        let mut scheduled = Vec::new();
        for &class in classes {
            let is_single = matches!(class, Class::Wipe | Class::Restore | Class::Gray);
            let times = if is_single { 1 } else { rng.between(1, scope.often) };
            for _ in 0..times {
                let at_us = rng.between(200_000, scope.duration_us.max(400_000) * 9 / 10);
                let for_us = rng.between(class.shortest_us(), scope.stretch * class.longest_us(scope.often));
                let Some(what) = draw(class, scope, rng.index(scope.nodes), at_us..at_us + for_us, rng)
                else {
                    break;
                };
                let at_us = match what {
                    Fault::Restore(machine) => {
                        let backup_us = at_us / 2;
                        let what = Fault::BackUp(machine);
                        scheduled.push(Scheduled { at_us: backup_us, for_us: 1, class, what });
                        // Late enough for tombstones to have been purged since the backup.
                        backup_us + (scope.duration_us - backup_us) * rng.between(4, 9) / 10
                    }
                    _ => at_us,
                };
                scheduled.push(Scheduled { at_us, for_us, class, what });
            }
        }
        Self { scheduled, ..Self::default() }
    }

    /// Adds a fault during the run.
    pub(crate) fn add(&mut self, fault: Scheduled, world: &mut World) {
        let number = self.scheduled.len();
        let in_us = fault.at_us - world.now_us;
        world.alarm(in_us, Alarm::Begin(number));
        world.alarm(in_us + fault.for_us, Alarm::End(number));
        self.scheduled.push(fault);
    }

    /// The faults that have begun and not ended.
    pub(crate) fn active(&self) -> impl Iterator<Item = &Scheduled> {
        self.active.iter().filter_map(|&number| self.scheduled.get(number))
    }

    /// Injects the fault with this index.
    pub fn begin(&mut self, number: usize, world: &mut World) {
        let Some(Scheduled { for_us, what, .. }) = self.scheduled.get(number).cloned() else { return };
        world.trace.line(world.now_us, None, || format!("begins: {what:?} for {} ms", for_us / 1_000));
        world.had_faults = true;
        self.active.extend((!matches!(what, Fault::BackUp(_))).then_some(number));
        match what {
            Fault::Gray(profile) => {
                for at_us in profile.periods().flat_map(|period| [period.start, period.end]) {
                    world.alarm(at_us - world.now_us, Alarm::Symptoms);
                }
            }
            Fault::Burst(_) => {}
            Fault::Move(machines) => {
                for machine in machines {
                    world.stop(machine, Stop::Killed);
                    world.relocate(machine);
                }
            }
            Fault::Network(rules) => {
                for rule in rules {
                    self.rules.push((number, world.network.add(rule)));
                }
                world.update_links();
            }
            Fault::ZoneCut(zone) => self.rules.extend(world.cut_off(zone).map(|rule| (number, rule))),
            Fault::ZoneCrash(zone) => {
                world.coverage.count("zone crashed");
                world.setup.machines_in(zone).into_iter().for_each(|at| world.stop(at, Stop::PowerLost));
            }
            Fault::Stop(machines, how) => machines.iter().for_each(|&machine| world.stop(machine, how)),
            Fault::Wipe(machine) => {
                world.stop(machine, Stop::PowerLost);
                world.wipe(machine);
            }
            Fault::BackUp(machine) => world.back_up(machine),
            Fault::Restore(machine) => {
                world.stop(machine, Stop::PowerLost);
                world.restore(machine);
            }
            Fault::SlowDisk(machine, times) => world.machine_mut(machine).disk.slowness = times,
            Fault::FullDisk(machine) => world.machine_mut(machine).disk.fill(),
            Fault::Damage(machine) => corrupt(world, machine),
            Fault::Freeze(machine) => world.freeze(machine, for_us),
            Fault::ClockJump(machine, by_ms) => {
                world.jump_clock(machine, by_ms);
                world.clock_errors.changes_us.push(world.now_us);
                world.coverage.count("clock jumped");
            }
            Fault::Drain(machine) => drain(world, machine, true),
            Fault::Congestion(from, to, backlog) => world.lanes.congested.push((from, to, backlog)),
        }
    }

    /// Ends the fault with this index.
    pub fn end(&mut self, number: usize, world: &mut World) {
        let Some(Scheduled { what, .. }) = self.scheduled.get(number).cloned() else { return };
        world.trace.line(world.now_us, None, || format!("ends: {what:?}"));
        self.active.remove(&number);
        match what {
            Fault::Gray(_) => world.impair(BTreeMap::new()),
            Fault::ZoneCrash(zone) => {
                world.setup.machines_in(zone).into_iter().for_each(|at| world.start(at));
            }
            Fault::Network(..) | Fault::ZoneCut(_) => {
                self.rules
                    .iter()
                    .filter(|(of, _)| *of == number)
                    .for_each(|(_, id)| world.network.remove(*id));
                world.update_links();
            }
            Fault::Stop(machines, _) | Fault::Move(machines) => {
                machines.iter().for_each(|&machine| world.start(machine));
            }
            Fault::Wipe(machine) | Fault::Restore(machine) => world.start(machine),
            Fault::SlowDisk(machine, _) => {
                world.machine_mut(machine).disk.slowness = world.setup.disk_slowness;
            }
            Fault::FullDisk(machine) => world.machine_mut(machine).disk.is_full = false,
            Fault::Damage(machine) => world.machine_mut(machine).disk.live.damaged.clear(),
            Fault::Drain(machine) => drain(world, machine, false),
            Fault::Congestion(from, to, backlog) => {
                world.lanes.congested.retain(|one| *one != (from, to, backlog));
            }
            Fault::BackUp(_) | Fault::Freeze(_) | Fault::ClockJump(..) | Fault::Burst(_) => {}
        }
    }
}

/// Ends all faults: restores the network and disks, and starts every machine.
pub fn heal(world: &mut World) {
    world.network.heal();
    world.lanes.congested.clear();
    for position in 0..world.machines.len() {
        let machine = world.machine_mut(position);
        machine.disk.slowness = 1;
        machine.disk.is_full = false;
        [machine.disk.read_lag, machine.disk.merge_lag, machine.disk.sync_lag] = [Lag::default(); 3];
        machine.disk.live.damaged.clear();
        world.start(position);
    }
    world.impair(BTreeMap::new());
}

/// Healing does not undrain a node, since the cluster must also work if an administrator forgets to.
fn drain(world: &mut World, machine: usize, drain: bool) {
    let author = Author { name: "admin-of-restarts".to_owned(), serial: "99".to_owned() };
    world.ask(machine, |call| Input::Command(call, author, Command::Drain { drain }));
}

/// Makes half of the rows unreadable that a machine has or owns.
pub(crate) fn corrupt(world: &mut World, machine: usize) {
    world.note_disruption();
    // The lookup of a row that it has yet to receive can fail too.
    let state = world.current_state();
    let own = world.machine(machine);
    let all = world.machines.iter().flat_map(|machine| machine.disk.live.objects.keys());
    let owned = all.filter(|row| state.placed(state.partitions.of(row.token())).is_holder(own.me.node));
    let mut rows: BTreeSet<_> = owned.chain(own.disk.live.objects.keys()).cloned().collect();
    rows.retain(|_| world.rng.chance(500));
    world.machine_mut(machine).disk.live.damaged.extend(rows.iter().cloned());
    world.note_lost(machine, rows);
    world.count_losses();
}

fn draw(
    class: Class,
    scope: &FaultScope,
    machine: usize,
    period: Range<u64>,
    rng: &mut Rng,
) -> Option<Fault> {
    let nodes = scope.nodes;
    let at_us = period.start;
    let one = Side::of([machine]);
    let some = Side::of((0..nodes).filter(|_| rng.chance(500)));
    let network = Fault::Network;
    let rule = |from, to, what| Rule { from, to, what };
    Some(match class {
        Class::Loss => {
            let per_mille = rng.pick(&[20, 100, 400]);
            network(vec![rule(some, Side::ALL, NetworkFault::Lose { per_mille })])
        }
        Class::Doubling => network(vec![rule(
            Side::ALL,
            Side::ALL,
            NetworkFault::Double { per_mille: rng.pick(&[50, 300]) },
        )]),
        Class::SlowNetwork => {
            let max_us = rng.pick(&[20_000, 150_000, 900_000]);
            network(vec![rule(Side::ALL, some, NetworkFault::Delay { min_us: 0, max_us })])
        }
        Class::Stragglers => {
            let per_mille = rng.pick(&[5, 30, 100]);
            let max_us = rng.pick(&[3_000_000, 6_000_000]);
            network(vec![rule(Side::ALL, Side::ALL, NetworkFault::Straggle { per_mille, max_us })])
        }
        Class::OneWay => {
            let (from, to) = if rng.chance(500) { (one, one.others()) } else { (one.others(), one) };
            network(vec![rule(from, to, NetworkFault::Cut)])
        }
        Class::Split => network(vec![
            rule(some, some.others(), NetworkFault::Cut),
            rule(some.others(), some, NetworkFault::Cut),
        ]),
        Class::Rift => {
            let other = Side::of([(machine + 1 + rng.index(nodes - 1)) % nodes]);
            network(vec![rule(one, other, NetworkFault::Cut), rule(other, one, NetworkFault::Cut)])
        }
        Class::OwnersAway => {
            let owners = rng.pick(&scope.owners);
            network(vec![
                rule(owners, owners.others(), NetworkFault::Cut),
                rule(owners.others(), owners, NetworkFault::Cut),
            ])
        }
        Class::Clog => {
            let until = |rng: &mut Rng| at_us + rng.between(50_000, 2_000_000);
            let machines = (0..nodes).filter(|&machine| machine == 0 || machine % 2 == 1);
            let clogs = machines.map(|machine| {
                rule(Side::of([machine]), Side::ALL, NetworkFault::Clog { until_us: until(rng) })
            });
            network(clogs.collect())
        }
        Class::Stall => {
            let (from, to) = rng.pick(&[
                (one, Side::ALL),
                (Side::ALL, one),
                (Side::ALL, one),
                (Side::ALL, Side::ALL),
                (Side::ALL, some),
                (some, one),
            ]);
            network(vec![rule(
                from,
                to,
                NetworkFault::Stall { protocols: Protocols::draw(rng), until_us: period.end },
            )])
        }
        Class::Kill => Fault::Stop(vec![machine], Stop::Killed),
        Class::PowerCut => Fault::Stop(vec![machine], Stop::PowerLost),
        Class::Blackout => Fault::Stop((0..nodes).collect(), Stop::PowerLost),
        Class::Wipe => Fault::Wipe(machine),
        Class::Restore => Fault::Restore(machine),
        Class::SlowDisk => Fault::SlowDisk(machine, rng.pick(&[5, 50, 300])),
        Class::FullDisk => Fault::FullDisk(machine),
        Class::Damage => Fault::Damage(machine),
        Class::Freeze => Fault::Freeze(machine),
        Class::ClockJump => {
            let day_ms = 24 * 60 * 60 * 1_000;
            let by_ms = rng.pick(&[200, 60_000, 3_600_000, day_ms, 365 * day_ms]);
            Fault::ClockJump(machine, if rng.chance(500) { by_ms } else { -by_ms })
        }
        Class::Move => Fault::Move(if rng.chance(300) { (0..nodes).collect() } else { vec![machine] }),
        Class::Drain => Fault::Drain(machine),
        Class::Congestion => {
            let backlog = Backlog { control_ms: rng.pick(&[0, 1_600]), values_ms: 1_600, bulk_ms: 0 };
            Fault::Congestion(rng.pick(&[one, Side::ALL]), some, backlog)
        }
        Class::ZoneCut => Fault::ZoneCut(rng.index(scope.zones)),
        Class::ZoneCrash => Fault::ZoneCrash(rng.index(scope.zones)),
        Class::Gray => Fault::Gray(crate::gray::Profile::during(period, machine, nodes, rng)),
        Class::Burst => Fault::Burst(machine),
        Class::ZoneLoss | Class::Disaster => return None,
    })
}
