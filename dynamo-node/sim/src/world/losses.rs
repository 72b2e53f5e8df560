//! Records which rows each disk has lost, and until when. `exemptions` excuses only those rows, and only for that time.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::MemoryStore;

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

    /// When each loss began.
    pub(super) fn times(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|loss| loss.from_us)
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
    pub(super) unrepaired: BTreeSet<Row>,
    next_comparison_us: u64,
}

impl World {
    pub(crate) fn losses_of(&self, row: &Row) -> &RowLosses {
        self.losses.rows.get(row).unwrap_or(&self.losses.none)
    }

    pub(crate) fn note_lost(&mut self, machine: usize, rows: impl IntoIterator<Item = Row>) {
        for row in rows {
            // The survivors may have become equal, but a destroyed holder's copy is missing until it is replaced.
            let state = self.current_state();
            let placed = state.placed(state.partitions.of(row.token()));
            let is_missing = |&at: &usize| {
                let other = self.machine(at);
                at == machine || (other.is_destroyed && placed.is_holder(other.me.node))
            };
            let missing = (0..self.machines.len()).filter(is_missing);
            let losses: Vec<Loss> =
                missing.map(|machine| Loss { machine, from_us: self.now_us, until_us: u64::MAX }).collect();
            self.losses.rows.entry(row.clone()).or_default().0.extend(losses);
            self.losses.unrepaired.insert(row);
        }
    }

    /// Records the rows in which a disk differs from other contents.
    pub(super) fn note_differences(&mut self, machine: usize, other: &MemoryStore) {
        let own = &self.machine(machine).disk.live;
        let mut rows = BTreeSet::new();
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
}
