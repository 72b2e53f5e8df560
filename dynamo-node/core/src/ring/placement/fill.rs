//! Assigns empty slots to members below quota.
//!
//! A member that needs k slots aims for one in each k-th of the ring, with jitter. That spreads new members
//! over the ring and varies which members share partitions.

use super::layout::Layout;
use super::members::NO_MEMBER;
use super::queue::Queue;
use super::quota::Quotas;
use super::table::{Table, jitter_hash};

/// How many queued members are searched for one without an adjacent partition. It is never a whole zone: two
/// members that strictly alternate would always share lists with the same nodes of other zones.
const LOOK_AHEAD: usize = 6;

/// Fills every slot, within quotas where zone constraints allow a greedy choice. Later steps move any excess.
pub(super) fn fill(layout: &mut Layout<'_>, quotas: &Quotas) {
    let partitions = partitions_to_fill(layout);
    if partitions.is_empty() {
        return;
    }
    let mut deficits = Deficits::new(layout, quotas, partitions.len());
    for &partition in &partitions {
        for slot in empty_slots(layout, partition) {
            if let Some(member) = next(layout, &deficits.queue, partition) {
                layout.put(slot, member);
                deficits.grant(member, layout.members().zone(member));
            }
        }
    }
    fill_beyond_quotas(layout, quotas, &partitions);
}

/// Gives the remaining slots, which no member below quota may take, to the least full members.
fn fill_beyond_quotas(layout: &mut Layout<'_>, quotas: &Quotas, partitions: &[usize]) {
    let left: Vec<usize> = partitions.iter().flat_map(|&partition| empty_slots(layout, partition)).collect();
    if left.is_empty() {
        return;
    }
    let mut queue = Queue::new(layout.members().len(), layout.members().by_zone().len());
    let all: Vec<usize> = (0..layout.members().len()).collect();
    all.iter().for_each(|&member| by_fullness(&mut queue, layout, quotas, member));
    for slot in left {
        if let Some(member) = next(layout, &queue, layout.partition(slot)) {
            layout.put(slot, member);
            by_fullness(&mut queue, layout, quotas, member);
        }
    }
}

fn by_fullness(queue: &mut Queue, layout: &Layout<'_>, quotas: &Quotas, member: usize) {
    let zone = layout.members().zone(member);
    queue.set(member, zone, Some(quotas.fullness(member, layout.load(member))));
    queue.set_zone_by_first(zone);
}

fn partitions_to_fill(layout: &Layout<'_>) -> Vec<usize> {
    (0..layout.partitions()).filter(|&partition| layout.list(partition).contains(&NO_MEMBER)).collect()
}

fn empty_slots(layout: &Layout<'_>, partition: usize) -> Vec<usize> {
    let slots = (partition * layout.n())..;
    let empty = layout.list(partition).iter().zip(slots).filter(|(member, _)| **member == NO_MEMBER);
    empty.map(|(_, slot)| slot).collect()
}

/// Chooses the member for a list's next empty slot from the first eligible zone. Among its first few eligible
/// members, one without an adjacent partition is preferred.
fn next(layout: &Layout<'_>, queue: &Queue, partition: usize) -> Option<usize> {
    let vacancy = layout.vacancy(partition, NO_MEMBER);
    queue.zones().filter(|&(_, zone)| vacancy.takes_zone(zone)).find_map(|(_, zone)| {
        let line = || queue.of_zone(zone).map(|(_, member)| member).filter(|&member| vacancy.lacks(member));
        let look_ahead = LOOK_AHEAD.min(layout.members().in_zone(zone).saturating_sub(1));
        line()
            .take(look_ahead)
            .find(|&member| !layout.holds_adjacent(partition, member))
            .or_else(|| line().next())
    })
}

/// Schedules the members below quota over the empty slots.
#[derive(Debug)]
struct Deficits {
    queue: Queue,
    /// Each member's initial deficit, and how many replicas it has been given.
    short: Table<usize>,
    given: Table<usize>,
    zones_short: Table<usize>,
    zones_given: Table<usize>,
    /// The number of lists with empty slots.
    lists: usize,
}

impl Deficits {
    fn new(layout: &Layout<'_>, quotas: &Quotas, lists: usize) -> Self {
        let members = layout.members();
        let short = |member| quotas.of(member).saturating_sub(layout.load(member));
        let short: Table<usize> = (0..members.len()).map(short).collect();
        let zone_short = |zone: &Vec<usize>| zone.iter().map(|&member| short.at(member)).sum();
        let mut deficits = Self {
            queue: Queue::new(members.len(), members.by_zone().len()),
            zones_short: members.by_zone().iter().map(zone_short).collect(),
            zones_given: Table::filled(0, members.by_zone().len()),
            given: Table::filled(0, members.len()),
            short,
            lists,
        };
        for member in 0..members.len() {
            deficits.schedule_member(member, members.zone(member));
        }
        for zone in 0..members.by_zone().len() {
            deficits.schedule_zone(zone);
        }
        deficits
    }

    fn grant(&mut self, member: usize, zone: usize) {
        self.given.set(member, self.given.at(member) + 1);
        self.zones_given.set(zone, self.zones_given.at(zone) + 1);
        self.schedule_member(member, zone);
        self.schedule_zone(zone);
    }

    /// A member with deficit d gets its k-th slot at a pseudorandom point in the k-th of d equal intervals.
    fn schedule_member(&mut self, member: usize, zone: usize) {
        let given = self.given.at(member);
        let short = self.short.at(member);
        let jitter = jitter_hash(member, given) & 0xffff;
        let due = ((((given as u64) << 16) + jitter) << 20) / (short as u64).max(1);
        self.queue.set(member, zone, (given < short).then_some(due));
    }

    /// A zone's k-th slot is due after k + 1 intervals. The jitter shrinks as its deficit grows, so a zone
    /// that must be on every list misses none.
    fn schedule_zone(&mut self, zone: usize) {
        let given = self.zones_given.at(zone) as u64;
        let short = self.zones_short.at(zone) as u64;
        let lists = (self.lists as u64).max(1);
        let freedom = (lists.saturating_sub(short) << 15) / lists;
        let jitter = (freedom * (jitter_hash(zone, self.zones_given.at(zone)) & 0xffff)) >> 16;
        let due = ((((given + 1) << 16) + jitter) << 20) / short.max(1);
        self.queue.set_zone(zone, (given < short).then_some(due));
    }
}
