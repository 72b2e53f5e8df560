//! Moves replicas directly from members above quota to members below, largest imbalance first.
//!
//! Each move helps two members, which is optimal. `chain` handles what zone constraints forbid.

use std::collections::BTreeSet;

use super::layout::Layout;
use super::queue::Queue;
use super::quota::Quotas;
use super::table::scatter;

/// How many of the emptiest members are searched for one without an adjacent partition.
const LOOK_AHEAD: usize = 4;

/// How many candidate moves are compared. More would gain little, and be slow in large rings.
const OFFERS: usize = 32;

/// Makes direct moves until none is possible, or `moves_max` replicas have moved in total.
pub(super) fn shed(layout: &mut Layout<'_>, quotas: &Quotas, moves_max: usize) {
    let members = layout.members();
    let mut below = Queue::new(members.len(), members.by_zone().len());
    let mut open = Open::all(layout);
    let mut above = BTreeSet::new();
    for member in 0..members.len() {
        queue_below(&mut below, layout, quotas, member);
        if layout.load(member) > quotas.of(member) {
            above.insert((quotas.fullness(member, layout.load(member)), member));
        }
    }
    while let Some((_, giver)) = above.pop_last() {
        // A member without a direct move is left to `chain`.
        let Some(offer) = best_offer(layout, &below, &mut open, giver) else { continue };
        if layout.moved() + offer.moves > moves_max {
            continue;
        }
        open.hand_over(layout, offer.place, offer.taker);
        queue_below(&mut below, layout, quotas, offer.taker);
        if layout.load(giver) > quotas.of(giver) {
            above.insert((quotas.fullness(giver, layout.load(giver)), giver));
        }
    }
}

fn queue_below(below: &mut Queue, layout: &Layout<'_>, quotas: &Quotas, member: usize) {
    let (load, zone) = (layout.load(member), layout.members().zone(member));
    below.set(member, zone, (load < quotas.of(member)).then(|| quotas.fullness(member, load)));
    below.set_zone_by_first(zone);
}

/// A candidate move. Better ones sort first: an emptier receiver, no adjacent partition, a lower cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Offer {
    fullness: u64,
    is_near: bool,
    /// 0 if the slot is moving anyway, otherwise 1.
    moves: usize,
    place: usize,
    taker: usize,
}

/// The best of a few candidate moves from `giver`. The search starts at a pseudorandom slot, to spread moves
/// over the ring, and stops early at an optimal one.
fn best_offer(layout: &Layout<'_>, below: &Queue, open: &mut Open, giver: usize) -> Option<Offer> {
    let (emptiest, _) = below.zones().next()?;
    let held = layout.held(giver);
    let from = usize::try_from(scatter(giver, held.len()) % (held.len() as u64).max(1)).unwrap_or(0);
    let (mut best, mut offers, mut hopeless): (Option<Offer>, _, _) = (None, 0, Vec::new());
    for rank in open.ranks_from(giver, from) {
        let Some(offer) = held.get(rank).and_then(|&place| offer(layout, below, giver, place)) else {
            hopeless.push(rank);
            continue;
        };
        best = Some(best.map_or(offer, |best| best.min(offer)));
        offers += 1;
        if offers == OFFERS || offer.fullness == emptiest && !offer.is_near {
            break;
        }
    }
    open.close(giver, &hopeless);
    best
}

/// The move of a slot to the emptiest eligible member.
fn offer(layout: &Layout<'_>, below: &Queue, giver: usize, place: usize) -> Option<Offer> {
    let partition = layout.partition(place);
    let gap = layout.gap(partition, giver);
    let moves = usize::from(layout.is_original(partition, giver));
    below.zones().filter(|&(_, zone)| gap.takes_zone(zone)).find_map(|(_, zone)| {
        let line = below.of_zone(zone).filter(|&(_, member)| gap.lacks(member)).take(LOOK_AHEAD);
        line.map(|(fullness, taker)| {
            let is_near = layout.is_near(partition, taker);
            Offer { fullness, is_near, moves, place, taker }
        })
        .min_by_key(|offer| (offer.fullness, offer.is_near))
    })
}

/// For each member, the indices of its slots that may still be movable.
///
/// An unmovable slot stays so until its list changes, because the set of members below quota only shrinks. In
/// a large ring nearly all slots end up unmovable, and rescanning them for each move would dominate the run
/// time.
struct Open(Vec<BTreeSet<usize>>);

impl Open {
    fn all(layout: &Layout<'_>) -> Self {
        Self((0..layout.members().len()).map(|member| (0..layout.load(member)).collect()).collect())
    }

    /// Iterates from `from`, wrapping around.
    fn ranks_from(&self, member: usize, from: usize) -> impl Iterator<Item = usize> + '_ {
        let ranks = self.0.get(member).into_iter();
        ranks.flat_map(move |ranks| ranks.range(from..).chain(ranks.range(..from)).copied())
    }

    fn close(&mut self, member: usize, hopeless: &[usize]) {
        if let Some(ranks) = self.0.get_mut(member) {
            hopeless.iter().for_each(|rank| _ = ranks.remove(rank));
        }
    }

    /// Moves a slot, and reopens all slots of its list.
    fn hand_over(&mut self, layout: &mut Layout<'_>, place: usize, taker: usize) {
        let (giver, rank) = layout.standing(place);
        let last = layout.load(giver).saturating_sub(1);
        if let Some(ranks) = self.0.get_mut(giver) {
            // Mirror the layout's `swap_remove`.
            let is_last_open = ranks.remove(&last);
            ranks.remove(&rank);
            if is_last_open && rank != last {
                ranks.insert(rank);
            }
        }
        layout.put(place, taker);
        let first = layout.partition(place) * layout.n();
        for place in first..first + layout.n() {
            let (holder, rank) = layout.standing(place);
            if let Some(ranks) = self.0.get_mut(holder) {
                ranks.insert(rank);
            }
        }
    }
}
