//! Moves replicas directly from members above quota to members below, largest imbalance first.
//!
//! Each move helps two members, which is optimal. `chain` handles what zone constraints forbid.

use std::collections::BTreeSet;

use super::layout::Layout;
use super::queue::Queue;
use super::quota::Quotas;
use super::table::jitter_hash;

/// How many of the emptiest members are searched for one without an adjacent partition.
const LOOK_AHEAD: usize = 4;

/// How many candidate moves are compared. More would gain little, and be slow in large rings.
const OFFERS: usize = 32;

/// Makes direct moves until none is possible, or `moves_max` replicas have moved in total.
pub(super) fn shed(layout: &mut Layout<'_>, quotas: &Quotas, moves_max: usize) {
    let members = layout.members();
    let mut below = Queue::new(members.len(), members.by_zone().len());
    let mut open = MovableSlots::all(layout);
    let mut above = BTreeSet::new();
    for member in 0..members.len() {
        queue_below(&mut below, layout, quotas, member);
        if layout.load(member) > quotas.of(member) {
            above.insert((quotas.fullness(member, layout.load(member)), member));
        }
    }
    while let Some((_, donor)) = above.pop_last() {
        // A member without a direct move is left to `chain`.
        let Some(offer) = best_offer(layout, &below, &mut open, donor) else { continue };
        if layout.moved() + offer.moves > moves_max {
            continue;
        }
        open.hand_over(layout, offer.slot, offer.receiver);
        queue_below(&mut below, layout, quotas, offer.receiver);
        if layout.load(donor) > quotas.of(donor) {
            above.insert((quotas.fullness(donor, layout.load(donor)), donor));
        }
    }
}

fn queue_below(below: &mut Queue, layout: &Layout<'_>, quotas: &Quotas, member: usize) {
    let load = layout.load(member);
    let zone = layout.members().zone(member);
    below.set(member, zone, (load < quotas.of(member)).then(|| quotas.fullness(member, load)));
    below.set_zone_by_first(zone);
}

/// A candidate move. Better ones sort first: an emptier receiver, no adjacent partition, a lower cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Offer {
    fullness: u64,
    holds_adjacent: bool,
    /// 0 if the slot is moving anyway, otherwise 1.
    moves: usize,
    slot: usize,
    receiver: usize,
}

/// The best of a few candidate moves from `donor`. The search starts at a pseudorandom slot, to spread moves
/// over the ring, and stops early at an optimal one.
fn best_offer(layout: &Layout<'_>, below: &Queue, open: &mut MovableSlots, donor: usize) -> Option<Offer> {
    let (emptiest, _) = below.zones().next()?;
    let held = layout.held(donor);
    let from = usize::try_from(jitter_hash(donor, held.len()) % (held.len() as u64).max(1)).unwrap_or(0);
    let mut best: Option<Offer> = None;
    let mut offers = 0;
    let mut unmovable = Vec::new();
    for rank in open.ranks_from(donor, from) {
        let Some(offer) = held.get(rank).and_then(|&slot| offer(layout, below, donor, slot)) else {
            unmovable.push(rank);
            continue;
        };
        best = Some(best.map_or(offer, |best| best.min(offer)));
        offers += 1;
        if offers == OFFERS || offer.fullness == emptiest && !offer.holds_adjacent {
            break;
        }
    }
    open.close(donor, &unmovable);
    best
}

/// The move of a slot to the emptiest eligible member.
fn offer(layout: &Layout<'_>, below: &Queue, donor: usize, slot: usize) -> Option<Offer> {
    let partition = layout.partition(slot);
    let vacancy = layout.vacancy(partition, donor);
    let moves = usize::from(layout.is_original(partition, donor));
    below.zones().filter(|&(_, zone)| vacancy.takes_zone(zone)).find_map(|(_, zone)| {
        let line = below.of_zone(zone).filter(|&(_, member)| vacancy.lacks(member)).take(LOOK_AHEAD);
        line.map(|(fullness, receiver)| {
            let holds_adjacent = layout.holds_adjacent(partition, receiver);
            Offer { fullness, holds_adjacent, moves, slot, receiver }
        })
        .min_by_key(|offer| (offer.fullness, offer.holds_adjacent))
    })
}

/// For each member, the indices of its slots that may still be movable.
///
/// An unmovable slot stays so until its list changes, because the set of members below quota only shrinks. In
/// a large ring nearly all slots end up unmovable, and rescanning them for each move would dominate the run
/// time.
struct MovableSlots(Vec<BTreeSet<usize>>);

impl MovableSlots {
    fn all(layout: &Layout<'_>) -> Self {
        Self((0..layout.members().len()).map(|member| (0..layout.load(member)).collect()).collect())
    }

    /// Iterates from `from`, wrapping around.
    fn ranks_from(&self, member: usize, from: usize) -> impl Iterator<Item = usize> + '_ {
        let ranks = self.0.get(member).into_iter();
        ranks.flat_map(move |ranks| ranks.range(from..).chain(ranks.range(..from)).copied())
    }

    fn close(&mut self, member: usize, unmovable: &[usize]) {
        if let Some(ranks) = self.0.get_mut(member) {
            unmovable.iter().for_each(|rank| _ = ranks.remove(rank));
        }
    }

    /// Moves a slot, and reopens all slots of its list.
    fn hand_over(&mut self, layout: &mut Layout<'_>, slot: usize, receiver: usize) {
        let (donor, rank) = layout.locate(slot);
        let last = layout.load(donor).saturating_sub(1);
        if let Some(ranks) = self.0.get_mut(donor) {
            // Mirror the layout's `swap_remove`.
            let is_last_open = ranks.remove(&last);
            ranks.remove(&rank);
            if is_last_open && rank != last {
                ranks.insert(rank);
            }
        }
        layout.put(slot, receiver);
        let first = layout.partition(slot) * layout.n();
        for slot in first..first + layout.n() {
            let (holder, rank) = layout.locate(slot);
            if let Some(ranks) = self.0.get_mut(holder) {
                ranks.insert(rank);
            }
        }
    }
}
