//! The faults, and their schedule for a seed.
//!
//! Each seed enables a subset of fault classes (swarm testing). All faults are healed before convergence is
//! checked.

use dynamo_core::input::Input;
use dynamo_core::message::Backlog;
use shared::wire::control::Command;
use shared::wire::plan::Author;

use crate::disk::Stop;
use crate::network::{NetworkFault, Rule, RuleId, Side};
use crate::rng::Rng;
use crate::world::World;

/// A kind of fault, which a run enables or disables as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Messages are lost.
    Loss,
    /// Messages arrive twice.
    Doubling,
    /// Messages are delayed.
    SlowNetwork,
    /// A few messages arrive very late, usually as duplicates.
    Stragglers,
    /// An asymmetric network partition.
    OneWay,
    /// A network partition into two sides.
    Split,
    /// Two machines cannot reach each other, but all others reach both.
    Rift,
    /// A key's owners are partitioned from the other nodes.
    OwnersAway,
    /// Messages from some machines are held and released out of order.
    Clog,
    /// A process crashes.
    Kill,
    /// A machine loses power.
    PowerCut,
    /// All machines lose power at once.
    Blackout,
    /// A disk is replaced by an empty one; once in a run.
    Wipe,
    /// A disk is rolled back to a backup; once in a run.
    Restore,
    SlowDisk,
    FullDisk,
    /// Some rows are temporarily unreadable.
    Damage,
    /// A process is paused and resumed.
    Freeze,
    /// A wall clock jumps, by up to a year.
    ClockJump,
    /// A node is drained as for a planned restart, and later undrained. This is not a fault, but overlaps
    /// with them. Enabled by seed number.
    Drain,
    /// One or all machines restart at new addresses. Enabled by seed number.
    Move,
    /// Some send queues are reported full, so writes avoid their links or are refused. Enabled by seed number.
    Congestion,
    /// A zone and its clients are cut off from the others.
    ZoneCut,
    /// A zone loses power.
    ZoneCrash,
    /// A zone loses all its disks, once in a run. Its time depends on the ring, so `run::zones` schedules it.
    ZoneLoss,
}

impl Class {
    /// The classes that each run enables at random.
    pub const ALL: [Self; 19] = [
        Self::Loss,
        Self::Doubling,
        Self::SlowNetwork,
        Self::Stragglers,
        Self::OneWay,
        Self::Split,
        Self::Rift,
        Self::OwnersAway,
        Self::Clog,
        Self::Kill,
        Self::PowerCut,
        Self::Blackout,
        Self::Wipe,
        Self::Restore,
        Self::SlowDisk,
        Self::FullDisk,
        Self::Damage,
        Self::Freeze,
        Self::ClockJump,
    ];
}

impl Class {
    /// Whether it takes acknowledged writes from a disk.
    pub(crate) fn loses_data(self) -> bool {
        matches!(self, Self::Wipe | Self::Restore | Self::Damage | Self::ZoneLoss)
    }

    /// The minimum duration. A shorter fault would have no effect.
    fn shortest_us(self) -> u64 {
        // Fallbacks coordinate only after the owners are marked down.
        if self == Self::OwnersAway { 2_000_000 } else { 100_000 }
    }

    /// The maximum duration, if each class occurs up to `often` times.
    fn longest_us(self, often: u64) -> u64 {
        let longest_us = 16_000_000 / often.max(2);
        // Long enough for the other nodes to proceed without the paused one.
        let longest_us = if self == Self::Freeze { longest_us * 2 } else { longest_us };
        longest_us.max(self.shortest_us() + 500_000)
    }
}

/// One injected fault. Machines and zones are given by index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// These network rules apply.
    Network(Class, Vec<Rule>),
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
}

/// A fault with its simulated start time and duration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scheduled {
    pub at_us: u64,
    pub for_us: u64,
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
}

/// A run's faults, and the network rules that they have added.
#[derive(Debug, Default)]
pub struct Schedule {
    /// In the order in which they were drawn.
    pub scheduled: Vec<Scheduled>,
    rules: Vec<(usize, RuleId)>,
}

impl Schedule {
    /// Draws random faults of these classes.
    pub fn draw(classes: &[Class], scope: &FaultScope, rng: &mut Rng) -> Self {
        let mut scheduled = Vec::new();
        for &class in classes {
            let is_loss = matches!(class, Class::Wipe | Class::Restore);
            let times = if is_loss { 1 } else { rng.between(1, scope.often) };
            for _ in 0..times {
                let at_us = rng.between(200_000, scope.duration_us.max(400_000) * 9 / 10);
                let for_us = rng.between(class.shortest_us(), class.longest_us(scope.often));
                let Some(what) = draw(class, scope, at_us, rng) else { break };
                let at_us = match what {
                    Fault::Restore(machine) => {
                        let backup_us = at_us / 2;
                        let what = Fault::BackUp(machine);
                        scheduled.push(Scheduled { at_us: backup_us, for_us: 1, what });
                        // Late enough for tombstones to have been purged since the backup.
                        backup_us + (scope.duration_us - backup_us) * rng.between(4, 9) / 10
                    }
                    _ => at_us,
                };
                scheduled.push(Scheduled { at_us, for_us, what });
            }
        }
        Self { scheduled, rules: Vec::new() }
    }

    /// Injects the fault with this index.
    pub fn begin(&mut self, number: usize, world: &mut World) {
        let Some(Scheduled { for_us, what, .. }) = self.scheduled.get(number).cloned() else { return };
        world.trace.line(world.now_us, None, || format!("begins: {what:?} for {} ms", for_us / 1_000));
        world.had_faults = true;
        match what {
            Fault::Move(machines) => {
                for machine in machines {
                    world.stop(machine, Stop::Killed);
                    world.relocate(machine);
                }
            }
            Fault::Network(_, rules) => {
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
            Fault::FullDisk(machine) => {
                let disk = &mut world.machine_mut(machine).disk;
                (disk.is_full, disk.was_full) = (true, true);
            }
            Fault::Damage(machine) => corrupt(world, machine),
            Fault::Freeze(machine) => world.freeze(machine, for_us),
            Fault::ClockJump(machine, by_ms) => {
                world.jump_clock(machine, by_ms);
                world.exemptions.clock_changes_us.push(world.now_us);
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
        match what {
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
            Fault::BackUp(_) | Fault::Freeze(_) | Fault::ClockJump(..) => {}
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
        machine.disk.live.damaged.clear();
        world.start(position);
    }
    world.update_links();
}

/// Healing does not undrain a node, since the cluster must also work if an administrator forgets to.
fn drain(world: &mut World, machine: usize, drain: bool) {
    let author = Author { name: "admin-of-restarts".to_owned(), serial: "99".to_owned() };
    world.ask(machine, |call| Input::Command(call, author, Command::Drain { drain }));
}

fn corrupt(world: &mut World, machine: usize) {
    world.was_corrupted = true;
    world.note_disruption();
    let World { machines, rng, .. } = world;
    let Some(machine) = machines.get_mut(machine) else { return };
    let rows: Vec<_> = machine.disk.live.objects.keys().cloned().collect();
    machine.disk.live.damaged.extend(rows.into_iter().filter(|_| rng.chance(500)));
    world.count_losses();
}

fn draw(class: Class, scope: &FaultScope, at_us: u64, rng: &mut Rng) -> Option<Fault> {
    let nodes = scope.nodes;
    let machine = rng.index(nodes);
    let one = Side::of([machine]);
    let some = Side::of((0..nodes).filter(|_| rng.chance(500)));
    let network = |rules| Fault::Network(class, rules);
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
            let (per_mille, max_us) = (rng.pick(&[5, 30, 100]), rng.pick(&[3_000_000, 6_000_000]));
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
        Class::ZoneLoss => return None,
    })
}
