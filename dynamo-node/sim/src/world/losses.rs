//! Records which rows each disk has lost, and until when. The checks excuse only those rows, and only for that time.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::record::Record;
use dynamo_core::row::Row;
use dynamo_core::store::MemoryStore;
use dynamo_core::version::Dot;
use shared::token::PartitionId;

use super::World;
use crate::machine::Machine;

/// How often lost rows are compared with their replicas.
const INTERVAL_US: u64 = 10_000;

/// One copy of a row was wiped, rolled back, quarantined, unreadable or destroyed.
#[derive(Debug, Clone, Copy)]
struct Loss {
    machine: usize,
    from_us: u64,
    /// When all holders were equal again. `u64::MAX` until then.
    until_us: u64,
}

/// The losses of one row, in order.
#[derive(Debug, Default, Clone)]
pub(crate) struct RowLosses(Vec<Loss>);

impl RowLosses {
    fn within(&self, from_us: u64, until_us: u64) -> impl Iterator<Item = &Loss> {
        self.0.iter().filter(move |loss| loss.from_us <= until_us && from_us <= loss.until_us)
    }

    /// Whether a copy was missing at some time in this period.
    pub(crate) fn overlap(&self, from_us: u64, until_us: u64) -> bool {
        self.within(from_us, until_us).next().is_some()
    }

    /// The machines whose copy has been missing since then.
    pub(crate) fn machines_since(&self, from_us: u64) -> impl Iterator<Item = usize> {
        self.within(from_us, u64::MAX).map(|loss| loss.machine)
    }

    /// The most copies that were missing together in this period.
    pub(crate) fn copies(&self, from_us: u64, until_us: u64) -> u8 {
        let together = |loss: &Loss| {
            self.within(loss.from_us, loss.from_us).map(|loss| loss.machine).collect::<BTreeSet<_>>().len()
        };
        u8::try_from(self.within(from_us, until_us).map(together).max().unwrap_or(0)).unwrap_or(u8::MAX)
    }

    /// When the first loss began that lasted until `from_us` or later.
    pub(crate) fn first_since(&self, from_us: u64) -> u64 {
        self.within(from_us, u64::MAX).next().map_or(u64::MAX, |loss| loss.from_us)
    }
}

#[derive(Debug, Default)]
pub(super) struct Losses {
    rows: BTreeMap<Row, RowLosses>,
    none: RowLosses,
    unrepaired: BTreeSet<Row>,
    next_comparison_us: u64,
}

impl World {
    /// The partitions for which some node has raised `data-loss`.
    pub fn reported_losses(&self) -> Vec<PartitionId> {
        self.registry.reported_losses.iter().copied().collect()
    }

    pub(crate) fn losses_of(&self, row: &Row) -> &RowLosses {
        self.losses.rows.get(row).unwrap_or(&self.losses.none)
    }

    /// Whether a machine has ever lost its copy of a row. An acknowledgement from before can arrive at any time.
    pub(super) fn has_lost(&self, machine: usize, row: &Row) -> bool {
        self.losses_of(row).machines_since(0).any(|at| at == machine)
    }

    /// When a row lost as many copies at once as a quorum writes. No repair brings such a write back.
    pub(crate) fn beyond_repair_us(&self, row: &Row) -> u64 {
        let (losses, n) = (self.losses_of(row), self.setup.smallest_factor());
        let quorum = self.scale().w().min(self.setup.quorum.w()).min(n / 2 + 1);
        let mut times = losses.0.iter().map(|loss| loss.from_us);
        times.find(|&at_us| losses.copies(at_us, at_us) >= quorum).unwrap_or(u64::MAX)
    }

    pub(crate) fn note_lost(&mut self, machine: usize, rows: impl IntoIterator<Item = Row>) {
        for row in rows {
            let loss = Loss { machine, from_us: self.now_us, until_us: u64::MAX };
            self.losses.rows.entry(row.clone()).or_default().0.push(loss);
            self.losses.unrepaired.insert(row);
        }
    }

    /// Records the rows in which a disk differs from other contents.
    pub(super) fn note_differences(&mut self, machine: usize, other: &MemoryStore) {
        let (own, mut rows) = (&self.machine(machine).disk.live, BTreeSet::new());
        for (one, other) in [(own, other), (other, own)] {
            let objects = one.objects.iter().filter(|(row, record)| other.objects.get(row) != Some(record));
            rows.extend(objects.map(|(row, _)| row.clone()));
            for (&owner, hints) in &one.hints {
                rows.extend(
                    hints.keys().filter(|row| one.hinted(owner, row) != other.hinted(owner, row)).cloned(),
                );
            }
        }
        self.note_lost(machine, rows);
    }

    pub(super) fn note_repairs(&mut self) {
        if self.losses.unrepaired.is_empty() || self.now_us < self.losses.next_comparison_us {
            return;
        }
        self.losses.next_comparison_us = self.now_us + INTERVAL_US;
        let repaired: Vec<Row> =
            self.losses.unrepaired.iter().filter(|row| self.is_repaired(row)).cloned().collect();
        for row in repaired {
            self.losses.unrepaired.remove(&row);
            for loss in &mut self.losses.rows.entry(row).or_default().0 {
                loss.until_us = loss.until_us.min(self.now_us);
            }
        }
    }

    /// Whether all holders have synced the same record, and no other disk has more.
    fn is_repaired(&self, row: &Row) -> bool {
        let state = self.current_state();
        let placed = state.placed(state.partitions.of(row.token()));
        let survivors = || self.machines.iter().filter(|machine| !machine.is_destroyed);
        let holders = || survivors().filter(|machine| placed.is_holder(machine.me.node));
        let Some(record) = holders().next().map(|first| first.disk.durable.objects.get(row)) else {
            return false;
        };
        let is_covered =
            |hint: &Record| record.is_some_and(|own| self.registry.descends(row, &own.clock, &hint.clock));
        holders().all(|Machine { disk, .. }| {
            [&disk.live, &disk.durable].iter().all(|rows| rows.objects.get(row) == record)
        }) && survivors().all(|Machine { disk, .. }| {
            let mut hints = disk.live.hints.keys().filter_map(|&owner| disk.live.hinted(owner, row));
            !disk.live.damaged.contains(row) && hints.all(|hint| is_covered(&hint))
        })
    }

    /// Records what the members hold after a disaster. None of it may be lost.
    pub fn note_survivors(&mut self) {
        // The acknowledgement that deletes such a hint may be in flight (invariant H1).
        let is_delivered = |owner, row: &Row, hint: &Record| {
            self.position_of(owner)
                .is_some_and(|at| self.machine(at).is_destroyed && self.has_synced(at, row, hint))
        };
        let mut surviving = Vec::new();
        for at in self.members().into_iter().filter(|&at| !self.machine(at).is_destroyed) {
            let rows = &self.machine(at).disk.durable;
            let hints = rows.hints.iter().flat_map(|(&owner, hints)| {
                let hints = hints.keys().filter_map(move |row| Some((row.clone(), rows.hinted(owner, row)?)));
                hints.filter(move |(row, hint)| !is_delivered(owner, row, hint))
            });
            surviving.extend(
                rows.objects
                    .clone()
                    .into_iter()
                    .chain(hints)
                    .map(|(row, record)| (at, row, record.clock.clone())),
            );
        }
        // An old copy may already be being deleted, if all owners had its contents.
        let state = self.current_state();
        surviving.retain(|(at, row, clock)| {
            let holders = state.placed(state.partitions.of(row.token())).holders();
            let had = |other| {
                self.machine(other)
                    .disk
                    .durable
                    .objects
                    .get(row)
                    .is_some_and(|held| self.registry.descends(row, &held.clock, clock))
            };
            !holders
                .into_iter()
                .filter_map(|node| self.position_of(node))
                .all(|other| other != *at && had(other))
        });
        self.registry.surviving = surviving;
    }

    /// Whether a survivor had one of these dots. A joiner may be dismissed while it is unreachable (rule P14).
    pub fn has_survived(&self, row: &Row, dots: &[Dot]) -> bool {
        self.registry.surviving.iter().filter(|(_, held, _)| held == row).any(|(at, _, clock)| {
            let is_certain = *at < self.setup.nodes
                || !self.registry.marked_down_us.contains_key(&self.machine(*at).me.node);
            is_certain && !self.has_lost(*at, row) && dots.iter().any(|&dot| clock.contains(dot))
        })
    }

    /// Whether every other disk has recovered its rows and its votes from any earlier loss.
    pub(crate) fn can_spare_disk(&self, victim: usize) -> bool {
        let is_recovered = |member: usize| {
            let Machine { me, disk, was_wiped, .. } = self.machine(member);
            let registered = self.current_state().storage_ids.get(&me.node);
            let is_rebuilt = disk
                .persisted
                .as_ref()
                .is_some_and(|own| !own.lacks_data && own.storage_id.as_ref() == registered);
            !was_wiped || (is_rebuilt && !disk.is_known_copy && self.unaware_of_rollback() != Some(member))
        };
        let mut lacking =
            self.losses.unrepaired.iter().flat_map(|row| self.losses_of(row).machines_since(self.now_us));
        lacking.all(|machine| machine == victim)
            && self.members().into_iter().all(|at| at == victim || is_recovered(at))
    }
}
