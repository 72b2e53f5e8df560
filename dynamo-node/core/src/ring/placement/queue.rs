//! A priority queue of members, grouped by zone so that excluded zones are cheap to skip.

use std::collections::BTreeSet;

use super::table::Table;

/// Zones, and the members within each zone, in ascending key order.
#[derive(Debug)]
pub(super) struct Queue {
    zones: BTreeSet<(u64, usize)>,
    zone_keys: Table<u64>,
    members: Vec<BTreeSet<(u64, usize)>>,
    member_keys: Table<u64>,
}

impl Queue {
    pub(super) fn new(members: usize, zones: usize) -> Self {
        Self {
            zones: BTreeSet::new(),
            zone_keys: Table::filled(0, zones),
            members: vec![BTreeSet::new(); zones],
            member_keys: Table::filled(0, members),
        }
    }

    /// Sets a member's key. `None` removes it.
    pub(super) fn set(&mut self, member: usize, zone: usize, key: Option<u64>) {
        let Some(members) = self.members.get_mut(zone) else { return };
        members.remove(&(self.member_keys.at(member), member));
        if let Some(key) = key {
            self.member_keys.set(member, key);
            members.insert((key, member));
        }
    }

    /// Sets a zone's key. `None` removes it.
    pub(super) fn set_zone(&mut self, zone: usize, key: Option<u64>) {
        self.zones.remove(&(self.zone_keys.at(zone), zone));
        if let Some(key) = key {
            self.zone_keys.set(zone, key);
            self.zones.insert((key, zone));
        }
    }

    /// Gives a zone the key of its first member, or removes it if it is empty.
    pub(super) fn set_zone_by_first(&mut self, zone: usize) {
        let first = self.of_zone(zone).next().map(|(key, _)| key);
        self.set_zone(zone, first);
    }

    /// The zones, each with its key.
    pub(super) fn zones(&self) -> impl Iterator<Item = (u64, usize)> + '_ {
        self.zones.iter().copied()
    }

    /// The members of a zone, each with its key.
    pub(super) fn of_zone(&self, zone: usize) -> impl Iterator<Item = (u64, usize)> + '_ {
        self.members.get(zone).into_iter().flatten().copied()
    }
}
