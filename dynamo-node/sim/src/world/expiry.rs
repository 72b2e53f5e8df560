//! Finds the values that were rightly purged before their time, because every owner's clock was ahead (rule P9).

use std::collections::BTreeMap;

use dynamo_core::row::Row;

use super::World;

/// The history of the wall clocks, and of the purges that relied on them.
#[derive(Debug, Default)]
pub(super) struct Expiries {
    /// For each machine, when its clock jumped, and how far it was ahead until then. Both are in microseconds.
    jumps: BTreeMap<usize, Vec<(u64, i64)>>,
    /// The time of each purge of a row, and its owners then.
    purges: BTreeMap<Row, Vec<(u64, Vec<usize>)>>,
}

impl World {
    /// Moves a machine's wall clock.
    pub fn jump_clock(&mut self, position: usize, by_ms: i64) {
        let jump = (self.now_us, self.machine(position).clock.wall_offset_ms * 1_000);
        self.expiries.jumps.entry(position).or_default().push(jump);
        self.machine_mut(position).clock.wall_offset_ms += by_ms;
    }

    /// The first purge of a row that may have removed a value with this lifetime, by the clocks of all owners.
    pub fn purged_as_expired_us(&self, row: &Row, written_us: u64, expires_us: u64) -> Option<u64> {
        let mut purges = self.expiries.purges.get(row)?.iter().filter(|(at_us, _)| *at_us >= written_us);
        let (at_us, _) = purges.find(|(at_us, owners)| {
            owners.iter().all(|&owner| self.has_shown(owner, expires_us, written_us, *at_us))
        })?;
        Some(*at_us)
    }

    /// Records a row's owners when a machine purges all or part of it.
    pub(super) fn note_owners_at_purge(&mut self, position: usize, row: &Row) {
        let metadata = self.machine(position).node.as_ref().and_then(|node| node.metadata());
        let state = metadata.map_or(self.current_state(), |metadata| &metadata.state);
        let owners = state.ring.owners(state.partitions.of(row.token()));
        let owners = owners.iter().filter_map(|&owner| self.position_of(owner)).collect();
        self.expiries.purges.entry(row.clone()).or_default().push((self.now_us, owners));
    }

    /// Whether a wall clock showed this time or a later one during a period. Owners agree to a purge at different times.
    fn has_shown(&self, position: usize, time_us: u64, from_us: u64, to_us: u64) -> bool {
        let present = (u64::MAX, self.machine(position).clock.wall_offset_ms * 1_000);
        let mut spans = self.expiries.jumps.get(&position).into_iter().flatten().copied().chain([present]);
        let mut since_us = 0;
        spans.any(|(until_us, ahead_us)| {
            let overlaps = std::mem::replace(&mut since_us, until_us) <= to_us && until_us >= from_us;
            overlaps && until_us.min(to_us).saturating_add_signed(ahead_us) >= time_us
        })
    }
}
