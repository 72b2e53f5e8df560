//! Moves replicas directly from members above quota to members below, largest imbalance first.
//!
//! Each move helps two members, which is optimal. `chain` handles what zone constraints forbid.

use std::collections::BTreeSet;

use super::layout::Layout;
use super::queue::Queue;
use super::quota::Quotas;
use super::table::scatter;

/// How many of the emptiest are looked at for one that does not hold a neighbouring partition.
const LOOK_AHEAD: usize = 4;

/// How many places that somebody could take are compared. More would find little better, and take long in large rings.
const OFFERS: usize = 32;

/// Hands over until nothing more can be or so many replicas have moved in all.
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
        // A giver that finds nobody does not come back: the chains look after it.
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

/// A place that may pass to a taker. Ordered by what is better: an emptier taker, no neighbours, fewer moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Offer {
    fullness: u64,
    is_near: bool,
    /// 0 or 1: a place that is moving anyway costs nothing.
    moves: usize,
    place: usize,
    taker: usize,
}

/// The best of a few offers of a giver. Looks at its places from somewhere in the middle, so that what is given comes from
/// all over the ring, and stops at one that is as good as can be.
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

/// The best taker of a place: the emptiest one who may.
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

/// The places that somebody may take, by holder and by where they stand among what it holds.
///
/// A place that nobody could take stays so until its list changes: who is below its quota only ever becomes fewer. In a large ring
/// nearly all places are such ones in the end, and looking at them for each hand-over would take longer than all the rest.
struct Open(Vec<BTreeSet<usize>>);

impl Open {
    fn all(layout: &Layout<'_>) -> Self {
        Self((0..layout.members().len()).map(|member| (0..layout.load(member)).collect()).collect())
    }

    /// Once round, beginning there.
    fn ranks_from(&self, member: usize, from: usize) -> impl Iterator<Item = usize> + '_ {
        let ranks = self.0.get(member).into_iter();
        ranks.flat_map(move |ranks| ranks.range(from..).chain(ranks.range(..from)).copied())
    }

    fn close(&mut self, member: usize, hopeless: &[usize]) {
        if let Some(ranks) = self.0.get_mut(member) {
            hopeless.iter().for_each(|rank| _ = ranks.remove(rank));
        }
    }

    /// Gives a place to a member, and opens the others of its list.
    fn hand_over(&mut self, layout: &mut Layout<'_>, place: usize, taker: usize) {
        let (giver, rank) = layout.standing(place);
        let last = layout.load(giver).saturating_sub(1);
        if let Some(ranks) = self.0.get_mut(giver) {
            // The last of them moves up.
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
