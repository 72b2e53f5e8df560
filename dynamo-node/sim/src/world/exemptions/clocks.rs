//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Clocks":
//!
//! > A value expires early or late by as much as the clocks are wrong, and a delayed write can undo one that began that
//! > much later, or fail needlessly.
//!
//! A value is also rightly purged before its time if every owner's clock was ahead (rule P9).
//!
//! With several sites, a put from a slow clock can have the TTL of a change just before it, which its coordinator has
//! missed. That lasts until the put is acknowledged, or for good if it fails.

use std::collections::BTreeMap;

use dynamo_core::record::row::Row;

use crate::check::sequential::{Change, Observation, Stored};
use crate::world::World;

/// The history of the wall clocks, and of the purges that relied on them.
#[derive(Debug, Default)]
pub(crate) struct ClockErrors {
    /// When a node's time changed, or keys changed owners among clocks that disagree.
    pub(crate) changes_us: Vec<u64>,
    /// The offset of each node's cluster time from simulated time.
    offsets_ms: BTreeMap<usize, u64>,
    skew: Skew,
    /// For each machine, when its clock jumped, and how far it was ahead until then. Both are in microseconds.
    jumps: BTreeMap<usize, Vec<(u64, i64)>>,
    /// The time of each purge of a row, and its owners then.
    purges: BTreeMap<Row, Vec<(u64, Vec<usize>)>>,
}

/// A node adopts cluster time once its clock is this far off, and that estimate has an error of its own.
const CORRECTION_MS: u64 = 1_000;

/// No node takes two clocks to agree that are this far apart.
const ISOLATED_MS: u64 = 10_000;

/// The error of the clocks for which the rule on late writes allows (P22).
pub(crate) const CLOCK_ERROR_US: u64 = 100_000;

/// How far the clocks may disagree, as it grows with each jump.
#[derive(Debug, Default, Clone)]
pub struct Skew {
    /// When a clock jumped, and by how many milliseconds.
    jumps: Vec<(u64, u64)>,
}

impl Skew {
    /// The most by which a deadline can be misjudged until this time.
    pub(crate) fn ms_at(&self, at_us: u64) -> u64 {
        let jumps = self.jumps.iter().filter(|&&(jump_us, _)| jump_us <= at_us);
        let sum_ms: u64 = jumps.map(|&(_, by_ms)| by_ms).sum();
        if 2 * sum_ms < CORRECTION_MS { sum_ms } else { sum_ms + CORRECTION_MS }
    }

    /// Whether a value with this deadline had expired by every clock, for a request that ran in this period.
    pub(crate) fn has_expired(&self, expires_us: u64, began_us: u64, ended_us: u64) -> bool {
        expires_us.saturating_add(self.ms_at(ended_us) * 1_000) < began_us
    }

    /// When nodes may have begun to correct their clocks. Their time can then change at any moment.
    pub(crate) fn unbounded_from_us(&self) -> u64 {
        let mut times = self.jumps.iter().map(|&(at_us, _)| at_us);
        times.find(|&at_us| self.ms_at(at_us) >= CORRECTION_MS).unwrap_or(u64::MAX)
    }
}

impl World {
    pub fn skew(&self) -> &Skew {
        &self.clock_errors.skew
    }

    /// Whether every one of these machines takes a value with a TTL of under half an hour for expired.
    pub(crate) fn are_all_ahead(&self, mut machines: impl Iterator<Item = usize>) -> bool {
        machines.all(|machine| self.machine(machine).clock.wall_offset_ms > 30 * 60 * 1_000)
    }

    /// Whether the clocks differ so much that a late write can take an earlier one for a later one (rule P22).
    pub(crate) fn may_misdate_writes(&self) -> bool {
        let offsets_ms = || self.machines.iter().map(|machine| machine.clock.wall_offset_ms);
        let spread_ms = offsets_ms().max().unwrap_or(0) - offsets_ms().min().unwrap_or(0);
        spread_ms.unsigned_abs() * 1_000 > CLOCK_ERROR_US
    }

    /// Once a clock has jumped, a node's cluster time also changes when it hears from others.
    pub(in crate::world) fn note_time(&mut self, position: usize) {
        let machine = self.machine(position);
        let Some(node) = &machine.node else { return };
        if self.clock_errors.changes_us.is_empty() {
            return;
        }
        let offset_ms = node.cluster_time(machine.now(self.now_us)).0 - self.now_us / 1_000;
        if self
            .clock_errors
            .offsets_ms
            .insert(position, offset_ms)
            .is_some_and(|before_ms| before_ms < offset_ms)
        {
            self.clock_errors.changes_us.push(self.now_us);
        }
    }

    /// Moves a machine's wall clock.
    pub fn jump_clock(&mut self, position: usize, by_ms: i64) {
        self.clock_errors.skew.jumps.push((self.now_us, by_ms.unsigned_abs()));
        let jump = (self.now_us, self.machine(position).clock.wall_offset_ms * 1_000);
        self.clock_errors.jumps.entry(position).or_default().push(jump);
        self.machine_mut(position).clock.wall_offset_ms += by_ms;
    }

    /// Sets the clocks right if no two members agree, since no node may then expire a value (P5). Returns whether it has.
    pub(crate) fn correct_isolated_clocks(&mut self) -> bool {
        let members = self.members_in(0);
        let mut offsets_ms: Vec<i64> =
            members.iter().map(|&member| self.machine(member).clock.wall_offset_ms).collect();
        offsets_ms.sort_unstable();
        let have_agreed = |[one, next]: &[i64; 2]| one.abs_diff(*next) <= ISOLATED_MS;
        if offsets_ms.len() < 2 || offsets_ms.array_windows().any(have_agreed) {
            return false;
        }
        for member in members {
            self.jump_clock(member, -self.machine(member).clock.wall_offset_ms);
        }
        self.clock_errors.changes_us.push(self.now_us);
        true
    }

    /// The first purge of a row that may have removed a value with this lifetime, by the clocks of all owners.
    pub fn purged_as_expired_us(&self, row: &Row, written_us: u64, expires_us: u64) -> Option<u64> {
        let mut purges = self.clock_errors.purges.get(row)?.iter().filter(|(at_us, _)| *at_us >= written_us);
        let (at_us, _) = purges.find(|(at_us, owners)| {
            owners.iter().all(|&owner| self.has_shown(owner, expires_us, written_us, *at_us))
        })?;
        Some(*at_us)
    }

    /// Records a row's owners when a machine purges all or part of it.
    pub(in crate::world) fn note_owners_at_purge(&mut self, position: usize, row: &Row) {
        let metadata = self.machine(position).node.as_ref().and_then(|node| node.metadata());
        let state = metadata.map_or(self.current_state(), |metadata| &metadata.state);
        let owners = state.ring.owners(state.partitions.of(row.token()));
        let owners = owners.iter().filter_map(|&owner| self.position_of(owner)).collect();
        self.clock_errors.purges.entry(row.clone()).or_default().push((self.now_us, owners));
    }

    /// Whether a wall clock showed this time or a later one during a period. Owners agree to a purge at different times.
    fn has_shown(&self, position: usize, time_us: u64, from_us: u64, to_us: u64) -> bool {
        let present = (u64::MAX, self.machine(position).clock.wall_offset_ms * 1_000);
        let mut spans =
            self.clock_errors.jumps.get(&position).into_iter().flatten().copied().chain([present]);
        let mut since_us = 0;
        spans.any(|(until_us, ahead_us)| {
            let overlaps = std::mem::replace(&mut since_us, until_us) <= to_us && until_us >= from_us;
            overlaps && until_us.min(to_us).saturating_add_signed(ahead_us) >= time_us
        })
    }
}

/// With several sites, a TTL change may take effect after a put that overlaps it, without having read that put (rule P21).
/// So may it after a later put that never had its second round, since only the clocks order those two.
pub(crate) fn renewals_of_unseen_puts(changes: &BTreeMap<u64, Change>) -> impl Iterator<Item = Change> {
    changes.values().filter(|change| change.changes_ttl_only).flat_map(|renewal| {
        let is_concurrent = |put: &Change| put.overlaps(renewal) || put.acknowledged_us.is_none();
        let puts = changes.values().filter(move |put| !put.changes_ttl_only && is_concurrent(put));
        puts.filter_map(|put| {
            let result = Some(Stored { ttl: renewal.result?.ttl, ..put.result? });
            Some(Change { result, acknowledged_us: None, ..*renewal })
        })
    })
}

/// With several sites, a put from a slow clock has the TTL of an earlier change until its second round, if its coordinator
/// has missed that change. `put` was outranked in that way. The reads that show this are given its own TTL.
pub(crate) fn excuse_missed_ttl(put: &Change, changes: &[Change], reads: &mut [Observation]) {
    let Some(written) = put.result else { return };
    let is_earlier_ttl = |ttl| {
        let mut earlier =
            changes.iter().filter(|change| change.changes_ttl_only && change.began_us < put.began_us);
        earlier.any(|change| change.result.is_some_and(|stored| stored.ttl == ttl))
    };
    for read in reads {
        let is_in_progress = put.acknowledged_us.is_some_and(|at_us| read.began_us <= at_us);
        if is_in_progress
            && read.found.is_some_and(|found| found.value == written.value && is_earlier_ttl(found.ttl))
        {
            read.found = Some(written);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_earlier_ttl_is_excused_and_only_until_the_put_is_acknowledged() {
        let change = |value, ttl, began_us, changes_ttl_only| Change {
            began_us,
            acknowledged_us: Some(began_us + 10),
            result: Some(Stored { value, ttl }),
            changes_ttl_only,
        };
        let put = change(3, None, 40, false);
        let is_excused = |began_us, ttl| {
            let found = Some(Stored { value: 3, ttl: Some(ttl) });
            let mut reads = [Observation { began_us, ended_us: began_us + 1, found }];
            excuse_missed_ttl(&put, &[change(1, Some(2), 20, true), put], &mut reads);
            reads[0].found == put.result
        };
        assert!(is_excused(45, 2));
        assert!(!is_excused(51, 2));
        assert!(!is_excused(45, 7));
    }
}
