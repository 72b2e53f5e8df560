//! Computes each member's distance from the members above quota: in replicas moved, then in hops.
//!
//! A hop is free if the slot is moving anyway or returns to a previous owner, and otherwise costs one move. A
//! hop that is both would save a move. It counts as free, because it only arises when zones change and does
//! not justify negative distances.

use super::layout::{Layout, Vacancy};
use super::members::NO_MEMBER;
use super::table::Table;

/// The members at one distance.
#[derive(Debug)]
struct Layer {
    /// Grouped by zone. Dead ends are removed.
    zones: Vec<(usize, Vec<usize>)>,
    /// The distance in moves.
    moves: usize,
}

/// Members by distance, up to the nearest ones below quota.
#[derive(Debug)]
pub(super) struct Layers {
    near_to_far: Vec<Layer>,
    /// Each member's layer, or [`NO_MEMBER`] if it is unreached or a dead end.
    rank: Table<usize>,
    /// The index of the first layer at each number of moves.
    first: Vec<usize>,
}

impl Layers {
    /// Searches from the members above quota to the nearest below quota. `None` if there is none within
    /// `moves_max` moves.
    pub(super) fn new(
        layout: &Layout<'_>,
        from: Vec<usize>,
        is_below_quota: impl Fn(usize) -> bool,
        moves_max: usize,
    ) -> Option<Self> {
        let mut search = Search::new(layout, &from);
        let mut layers = Self {
            near_to_far: Vec::new(),
            rank: Table::filled(NO_MEMBER, layout.members().len()),
            first: vec![0],
        };
        let mut newest = from;
        let mut moves = 0;
        // Members that are `moves` moves away, layer by layer.
        let mut equals: Vec<usize> = Vec::new();
        loop {
            let ends = newest.iter().any(|&member| is_below_quota(member));
            if ends {
                newest.retain(|&member| is_below_quota(member));
            }
            layers.push(layout, &newest, moves);
            if ends {
                return Some(layers);
            }
            let next = search.expand_free(layout, &newest);
            equals.append(&mut newest);
            newest = next;
            if newest.is_empty() && moves < moves_max {
                newest = search.expand_one_move(layout, &equals);
                equals.clear();
                moves += 1;
                layers.first.push(layers.near_to_far.len());
            }
            if newest.is_empty() {
                return None;
            }
        }
    }

    fn push(&mut self, layout: &Layout<'_>, members: &[usize], moves: usize) {
        let mut zones = vec![Vec::new(); layout.members().by_zone().len()];
        for &member in members {
            self.rank.set(member, self.near_to_far.len());
            if let Some(zone) = zones.get_mut(layout.members().zone(member)) {
                zone.push(member);
            }
        }
        let zones = zones.into_iter().enumerate().filter(|(_, members)| !members.is_empty());
        self.near_to_far.push(Layer { zones: zones.collect(), moves });
    }

    /// How many moves a chain costs.
    pub(super) fn moves(&self) -> usize {
        self.near_to_far.last().map_or(0, |layer| layer.moves)
    }

    /// Whether a member is in the last layer.
    pub(super) fn is_last(&self, member: usize) -> bool {
        self.rank.at(member) + 1 == self.near_to_far.len()
    }

    /// Finds a member of the next layer that may take this slot at that layer's cost.
    pub(super) fn receiver(&self, layout: &Layout<'_>, slot: usize, donor: usize) -> Option<usize> {
        let partition = layout.partition(slot);
        let rank = self.rank.at(donor);
        let moves = self.near_to_far.get(rank)?.moves;
        let vacancy = layout.vacancy(partition, donor);
        let equal = self.near_to_far.get(rank + 1).filter(|layer| layer.moves == moves);
        if !layout.is_original(partition, donor) {
            return equal.and_then(|layer| layer.receiver(&vacancy));
        }
        let may_return = |&member: &usize| self.rank.at(member) == rank + 1 && vacancy.takes(member);
        let back = if equal.is_some() { layout.displaced(partition).find(may_return) } else { None };
        let further = || self.first.get(moves + 1).and_then(|&rank| self.near_to_far.get(rank));
        back.or_else(|| further()?.receiver(&vacancy))
    }

    /// Removes a dead end.
    pub(super) fn drop_member(&mut self, member: usize, zone: usize) {
        let layer = self.near_to_far.get_mut(self.rank.at(member));
        let members = layer.and_then(|layer| layer.zones.iter_mut().find(|(other, _)| *other == zone));
        if let Some((_, members)) = members {
            members.retain(|&other| other != member);
        }
        self.rank.set(member, NO_MEMBER);
    }
}

impl Layer {
    fn receiver(&self, vacancy: &Vacancy<'_>) -> Option<usize> {
        let zones = self.zones.iter().filter(|(zone, _)| vacancy.takes_zone(*zone));
        zones.flat_map(|(_, members)| members).copied().find(|&member| vacancy.lacks(member))
    }
}

/// The state of the breadth-first search.
#[derive(Debug)]
struct Search {
    /// Grouped by zone and sorted. Empty zones are omitted.
    unreached: Vec<(usize, Vec<usize>)>,
}

impl Search {
    fn new(layout: &Layout<'_>, from: &[usize]) -> Self {
        let mut others = layout.members().by_zone().to_vec();
        others.iter_mut().for_each(|members| members.retain(|member| from.binary_search(member).is_err()));
        let unreached = others.into_iter().enumerate().filter(|(_, members)| !members.is_empty());
        Self { unreached: unreached.collect() }
    }

    /// Visits the members reachable at no cost: they take a slot that is moving anyway, or take back their
    /// own.
    fn expand_free(&mut self, layout: &Layout<'_>, donors: &[usize]) -> Vec<usize> {
        let mut reached = Vec::new();
        for &donor in donors {
            for &slot in layout.held(donor) {
                let partition = layout.partition(slot);
                let vacancy = layout.vacancy(partition, donor);
                if layout.is_original(partition, donor) {
                    let displaced = layout.displaced(partition);
                    displaced.for_each(|member| self.reach_one(layout, &vacancy, member, &mut reached));
                } else {
                    self.reach(&vacancy, &mut reached);
                }
            }
        }
        reached
    }

    /// Visits the members reachable with one move.
    fn expand_one_move(&mut self, layout: &Layout<'_>, donors: &[usize]) -> Vec<usize> {
        let mut reached = Vec::new();
        for &donor in donors {
            for &slot in layout.held(donor) {
                self.reach(&layout.vacancy(layout.partition(slot), donor), &mut reached);
            }
        }
        reached
    }

    fn reach(&mut self, vacancy: &Vacancy<'_>, reached: &mut Vec<usize>) {
        self.unreached.retain_mut(|(zone, members)| {
            if vacancy.takes_zone(*zone) {
                reached.extend(members.iter().filter(|&&member| vacancy.lacks(member)));
                members.retain(|&member| !vacancy.lacks(member));
            }
            !members.is_empty()
        });
    }

    fn reach_one(
        &mut self,
        layout: &Layout<'_>,
        vacancy: &Vacancy<'_>,
        member: usize,
        reached: &mut Vec<usize>,
    ) {
        let zone = layout.members().zone(member);
        let members = self.unreached.iter_mut().find(|(other, _)| *other == zone);
        let Some((_, members)) = members else { return };
        if vacancy.takes(member)
            && let Ok(at) = members.binary_search(&member)
        {
            members.remove(at);
            reached.push(member);
        }
    }
}
