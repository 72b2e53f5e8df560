//! Augmenting paths (*chains*): moves replicas through intermediaries where no direct move is allowed.
//!
//! Each round computes distances ([`Layers`]) and applies all shortest chains. The quotas are feasible, so a
//! chain exists while any member is above its quota.

use super::layers::Layers;
use super::layout::Layout;
use super::quota::Quotas;

/// Applies chains of at most `chain_max` moves, until none is left or `moves_max` replicas have moved in
/// total.
pub(super) fn apply_chains(layout: &mut Layout<'_>, quotas: &Quotas, moves_max: usize, chain_max: usize) {
    loop {
        let budget = moves_max.saturating_sub(layout.moved());
        let members = 0..layout.members().len();
        let above: Vec<usize> = members.filter(|&member| layout.load(member) > quotas.of(member)).collect();
        let is_below_quota = |member| layout.load(member) < quotas.of(member);
        let layers = Layers::new(layout, above.clone(), is_below_quota, budget.min(chain_max));
        let Some(layers) = layers else { return };
        let mut round = Round { layers, layout, quotas, left: Vec::new(), began: Vec::new() };
        if !round.apply(above, moves_max) {
            return;
        }
    }
}

/// Chains of one length.
struct Round<'r, 'a> {
    layers: Layers,
    layout: &'r mut Layout<'a>,
    quotas: &'r Quotas,
    /// Each member's untried slots. Filled on its first visit.
    left: Vec<Vec<usize>>,
    began: Vec<bool>,
}

impl Round<'_, '_> {
    /// Applies chains, starting from the fullest members. Returns whether there were any.
    fn apply(&mut self, mut above: Vec<usize>, moves_max: usize) -> bool {
        self.left = vec![Vec::new(); self.layout.members().len()];
        self.began = vec![false; self.layout.members().len()];
        above.sort_by_key(|&member| {
            (std::cmp::Reverse(self.quotas.fullness(member, self.layout.load(member))), member)
        });
        let mut any = false;
        for donor in above {
            while self.layout.load(donor) > self.quotas.of(donor)
                && self.layout.moved() + self.layers.moves() <= moves_max
                && self.give(donor)
            {
                any = true;
            }
        }
        any
    }

    /// Moves one slot to a member that is below quota, or that can pass on a slot itself. Returns whether it
    /// succeeded. Recurses once per layer.
    fn give(&mut self, donor: usize) -> bool {
        while let Some(slot) = self.next_slot(donor) {
            let Some(receiver) = self.receiver(slot, donor) else { continue };
            self.layout.put(slot, receiver);
            return true;
        }
        false
    }

    fn next_slot(&mut self, member: usize) -> Option<usize> {
        if let Some(began) = self.began.get_mut(member).filter(|began| !**began) {
            *began = true;
            if let Some(left) = self.left.get_mut(member) {
                left.extend_from_slice(self.layout.held(member));
            }
        }
        self.left.get_mut(member)?.pop()
    }

    /// Finds a member that can take a slot within its quota, if necessary by passing on another.
    fn receiver(&mut self, slot: usize, donor: usize) -> Option<usize> {
        loop {
            let receiver = self.layers.receiver(self.layout, slot, donor)?;
            let has_room = if self.layers.is_last(receiver) {
                self.layout.load(receiver) < self.quotas.of(receiver)
            } else {
                self.give(receiver)
            };
            // Chains of one round can conflict. The receiver then stays below quota until the next round.
            if has_room && self.layout.vacancy(self.layout.partition(slot), donor).takes(receiver) {
                return Some(receiver);
            }
            if !has_room {
                self.layers.drop_member(receiver, self.layout.members().zone(receiver));
            }
        }
    }
}
