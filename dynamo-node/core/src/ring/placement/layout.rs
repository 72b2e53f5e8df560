//! The working assignment during placement, and which member may take which slot.
//!
//! Slots may be empty. A list never has a member twice, nor so many of one zone that it could not reach the
//! maximum zone spread, nor more than [`Members::zone_replicas_max`].

use dynamo_types::id::NodeId;

use super::super::Ring;
use super::members::{Members, NO_MEMBER};
use super::quota::Quotas;
use super::table::Table;

/// The replica lists as a flat array. Slot `partition * n + position` is one replica.
#[derive(Debug)]
pub(super) struct Layout<'a> {
    members: &'a Members,
    before: &'a [Vec<NodeId>],
    n: usize,
    /// How many slots of a list may repeat a zone.
    repeated_zones_max: usize,
    /// The maximum number of a list's slots in one zone.
    zone_max: usize,
    slots: Table<usize>,
    /// The slots that each member holds.
    held: Vec<Vec<usize>>,
    /// Each slot's index in its member's `held` list.
    rank: Table<usize>,
    /// The number of replicas assigned to a new node.
    moved: usize,
    /// For each partition, whether a member was displaced from it. Returning costs that member no move.
    has_displaced: Table<bool>,
}

impl<'a> Layout<'a> {
    /// Starts from the previous ring without its former members. A list that violates a constraint or is
    /// longer than N loses as few members as possible, fullest first.
    pub(super) fn from_previous(
        members: &'a Members,
        before: &'a Ring,
        n: usize,
        held: &Table<usize>,
        quotas: &Quotas,
    ) -> Self {
        let before = before.lists();
        let mut layout = Self {
            members,
            before,
            n,
            repeated_zones_max: n - n.min(members.by_zone().len()),
            zone_max: members.zone_replicas_max(n),
            slots: Table::filled(NO_MEMBER, before.len() * n),
            held: vec![Vec::new(); members.len()],
            rank: Table::filled(0, before.len() * n),
            moved: 0,
            has_displaced: Table::filled(false, before.len()),
        };
        let mut held = held.clone();
        for (partition, list) in before.iter().enumerate() {
            let kept = layout.keep(partition, list, &mut held, quotas);
            for (position, member) in kept.into_iter().enumerate() {
                layout.put(partition * n + position, member);
            }
        }
        layout
    }

    /// The valid part of a list as N slots, with [`NO_MEMBER`] in the empty ones.
    fn keep(
        &mut self,
        partition: usize,
        list: &[NodeId],
        held: &mut Table<usize>,
        quotas: &Quotas,
    ) -> Vec<usize> {
        let mut kept: Vec<usize> = Vec::with_capacity(list.len().max(self.n));
        for &node in list {
            let member = self.members.number(node);
            kept.push(if kept.contains(&member) { NO_MEMBER } else { member });
        }
        while let Some(position) = self.worst(&kept, held, quotas) {
            let Some(member) = kept.get_mut(position) else { break };
            held.set(*member, held.at(*member).saturating_sub(1));
            *member = NO_MEMBER;
            self.has_displaced.set(partition, true);
        }
        while kept.len() > self.n {
            let Some(empty) = kept.iter().rposition(|&member| member == NO_MEMBER) else { break };
            kept.remove(empty);
        }
        kept.resize(self.n, NO_MEMBER);
        kept
    }

    /// The position to vacate if a list violates a constraint: that of the offending member furthest above
    /// its quota.
    fn worst(&self, list: &[usize], held: &Table<usize>, quotas: &Quotas) -> Option<usize> {
        let too_many = list.iter().filter(|&&member| member != NO_MEMBER).count() > self.n;
        let of_zone = |member: usize| in_zone(self.members, list, NO_MEMBER, self.members.zone(member));
        // The offenders are the members of zones with more than this many slots.
        let zone_max = if present(list, NO_MEMBER).any(|member| of_zone(member) > self.zone_max) {
            self.zone_max
        } else if repeated_zones(self.members, list, NO_MEMBER) > self.repeated_zones_max {
            1
        } else if too_many {
            0
        } else {
            return None;
        };
        let present = list.iter().copied().enumerate().filter(|&(_, member)| member != NO_MEMBER);
        let breaking = present.filter(|&(_, member)| of_zone(member) > zone_max);
        breaking
            .max_by_key(|&(position, member)| (quotas.fullness(member, held.at(member)), position))
            .map(|(position, _)| position)
    }

    pub(super) fn members(&self) -> &'a Members {
        self.members
    }

    /// The replication factor.
    pub(super) fn n(&self) -> usize {
        self.n
    }

    /// The number of partitions.
    pub(super) fn partitions(&self) -> usize {
        self.before.len()
    }

    /// The number of replicas assigned to a new node.
    pub(super) fn moved(&self) -> usize {
        self.moved
    }

    /// A partition's list, with [`NO_MEMBER`] in empty slots.
    pub(super) fn list(&self, partition: usize) -> &[usize] {
        self.slots.run(partition * self.n, self.n)
    }

    pub(super) fn partition(&self, slot: usize) -> usize {
        slot / self.n.max(1)
    }

    /// The slots that a member holds.
    pub(super) fn held(&self, member: usize) -> &[usize] {
        self.held.get(member).map_or(&[], Vec::as_slice)
    }

    /// A slot's member, and its index in that member's `held` list.
    pub(super) fn locate(&self, slot: usize) -> (usize, usize) {
        (self.slots.at(slot), self.rank.at(slot))
    }

    /// How many replicas a member holds.
    pub(super) fn load(&self, member: usize) -> usize {
        self.held(member).len()
    }

    /// Whether a member held a partition before.
    pub(super) fn is_original(&self, partition: usize, member: usize) -> bool {
        let list = self.before.get(partition);
        list.zip(self.members.node(member)).is_some_and(|(list, node)| list.contains(&node))
    }

    /// Members that held a partition before and do not now.
    pub(super) fn displaced(&self, partition: usize) -> impl Iterator<Item = usize> + '_ {
        let before = if self.has_displaced.at(partition) { self.before.get(partition) } else { None };
        let numbers = before.into_iter().flatten().map(|&node| self.members.number(node));
        numbers.filter(move |member| *member != NO_MEMBER && !self.list(partition).contains(member))
    }

    /// Whether a member holds an adjacent partition, so that a clockwise walk would find it twice.
    pub(super) fn holds_adjacent(&self, partition: usize, member: usize) -> bool {
        let count = self.partitions();
        let neighbours = [(partition + 1) % count, (partition + count - 1) % count];
        neighbours.iter().any(|&neighbour| self.list(neighbour).contains(&member))
    }

    /// The vacancy that `leaving` would create in a list. With [`NO_MEMBER`], an existing empty slot.
    pub(super) fn vacancy(&self, partition: usize, leaving: usize) -> Vacancy<'_> {
        let list = self.list(partition);
        let may_repeat_zone = self.repeated_zones_max > 0
            && repeated_zones(self.members, list, leaving) < self.repeated_zones_max;
        Vacancy {
            members: self.members,
            list,
            leaving,
            zone_max: if may_repeat_zone { self.zone_max } else { 1 },
        }
    }

    /// Assigns a slot to a member, displacing its current holder.
    pub(super) fn put(&mut self, slot: usize, member: usize) {
        self.vacate(slot);
        let Some(held) = self.held.get_mut(member) else { return };
        self.rank.set(slot, held.len());
        held.push(slot);
        self.slots.set(slot, member);
        if !self.is_original(self.partition(slot), member) {
            self.moved += 1;
        }
    }

    /// Restores the original order of the members that stay on each list, since they may have swapped slots.
    pub(super) fn restore_orders(&mut self) {
        for partition in 0..self.partitions() {
            let restored = self.restored(partition);
            if restored != self.list(partition) {
                let slots = partition * self.n..;
                slots.clone().take(self.n).for_each(|slot| self.vacate(slot));
                slots.zip(restored).for_each(|(slot, member)| self.put(slot, member));
            }
        }
    }

    fn restored(&self, partition: usize) -> Vec<usize> {
        let mut list = self.list(partition).to_vec();
        let stays = |member: &usize| self.is_original(partition, *member);
        let slots = match self.before.get(partition) {
            Some(slots) if self.has_displaced.at(partition) => slots,
            _ => return list,
        };
        let mut in_order = Vec::with_capacity(self.n);
        for member in slots.iter().map(|&node| self.members.number(node)) {
            if list.contains(&member) && !in_order.contains(&member) {
                in_order.push(member);
            }
        }
        if !in_order.is_empty() {
            list.iter_mut()
                .filter(|member| stays(member))
                .zip(in_order)
                .for_each(|(slot, member)| *slot = member);
        }
        list
    }

    fn vacate(&mut self, slot: usize) {
        let member = self.slots.at(slot);
        let Some(held) = self.held.get_mut(member) else { return };
        let rank = self.rank.at(slot);
        if rank < held.len() {
            held.swap_remove(rank);
        }
        if let Some(&last) = held.get(rank) {
            self.rank.set(last, rank);
        }
        self.slots.set(slot, NO_MEMBER);
        if self.is_original(self.partition(slot), member) {
            self.has_displaced.set(self.partition(slot), true);
        } else {
            self.moved -= 1;
        }
    }
}

/// A free slot in a list, for checking which members may take it.
#[derive(Debug)]
pub(super) struct Vacancy<'a> {
    members: &'a Members,
    list: &'a [usize],
    leaving: usize,
    /// A zone is eligible if it has fewer slots than this.
    zone_max: usize,
}

impl Vacancy<'_> {
    /// Whether a member of this zone may take the slot.
    pub(super) fn takes_zone(&self, zone: usize) -> bool {
        in_zone(self.members, self.list, self.leaving, zone) < self.zone_max
    }

    /// Whether a member is not on the list yet.
    pub(super) fn lacks(&self, member: usize) -> bool {
        !self.list.contains(&member)
    }

    /// Whether a member may take the slot.
    pub(super) fn takes(&self, member: usize) -> bool {
        self.lacks(member) && self.takes_zone(self.members.zone(member))
    }
}

/// Counts the slots of a list that repeat an earlier slot's zone.
fn repeated_zones(members: &Members, list: &[usize], leaving: usize) -> usize {
    let is_repeat = |&(position, member): &(usize, usize)| {
        let zone = members.zone(member);
        let earlier = list.get(..position).unwrap_or_default();
        present(earlier, leaving).any(|other| members.zone(other) == zone)
    };
    let present =
        list.iter().copied().enumerate().filter(|&(_, member)| member != NO_MEMBER && member != leaving);
    present.filter(is_repeat).count()
}

/// Counts the slots of a list in one zone.
fn in_zone(members: &Members, list: &[usize], leaving: usize, zone: usize) -> usize {
    present(list, leaving).filter(|&member| members.zone(member) == zone).count()
}

/// The members of a list, except `leaving`.
fn present(list: &[usize], leaving: usize) -> impl Iterator<Item = usize> + '_ {
    list.iter().copied().filter(move |&member| member != NO_MEMBER && member != leaving)
}
