//! Orders the members of a merged array or object. A member is a number below `count`, and a version is a list of them.

use super::versions::{Lineage, Versions};

#[derive(Debug)]
pub(super) struct Order {
    pub(super) members: Vec<usize>,
    /// Whether some sibling changed the order.
    pub(super) is_changed: bool,
    /// Whether it agrees with every sibling that did, or may have.
    pub(super) is_agreed: bool,
}

/// Orders the members that are kept. A sibling that moved some has its way, and each other member follows its predecessor.
pub(super) fn merge(lineage: &Lineage, lists: &Versions<&[usize]>, is_kept: &[bool]) -> Order {
    let count = is_kept.len();
    let list = |version: usize| lists.get(version).unwrap_or_default();
    let mut has_moved = vec![false; lineage.siblings().len()];
    for ancestor in lineage.siblings().end..lists.all.len() {
        let positions = positions(list(ancestor), count);
        for (sibling, has_moved) in has_moved.iter_mut().enumerate() {
            *has_moved |=
                lineage.ancestors_of(sibling).contains(&ancestor) && !follows(list(sibling), &positions);
        }
    }
    let (movers, others): (Vec<_>, Vec<_>) = lineage
        .siblings()
        .partition(|sibling| has_moved.get(*sibling) == Some(&true) || lineage.lacks_ancestor(*sibling));

    // A linked list, whose head is at `count`.
    let mut next = vec![None; count + 1];
    let mut is_pending = is_kept.to_vec();
    for sibling in movers.iter().chain(&others) {
        let mut previous = count;
        for &member in list(*sibling).iter().filter(|member| is_kept.get(**member) == Some(&true)) {
            if is_pending.get_mut(member).is_some_and(std::mem::take) {
                let following = next.get_mut(previous).and_then(|link| link.replace(member));
                if let Some(link) = next.get_mut(member) {
                    *link = following;
                }
            }
            previous = member;
        }
    }
    let after = |member: &usize| next.get(*member).copied().flatten();
    let members: Vec<_> = std::iter::successors(after(&count), after).collect();
    let positions = positions(&members, count);
    let is_agreed = movers.iter().all(|sibling| follows(list(*sibling), &positions));
    Order { members, is_changed: has_moved.contains(&true), is_agreed }
}

fn positions(list: &[usize], count: usize) -> Vec<Option<usize>> {
    let mut positions = vec![None; count];
    for (position, member) in list.iter().enumerate() {
        if let Some(slot) = positions.get_mut(*member) {
            *slot = Some(position);
        }
    }
    positions
}

/// Whether the members that have a position are in that order.
fn follows(list: &[usize], positions: &[Option<usize>]) -> bool {
    list.iter().filter_map(|member| positions.get(*member).copied().flatten()).is_sorted()
}
