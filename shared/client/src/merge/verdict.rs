//! The rule for one path, whatever the format: which sibling's version is the result.
//!
//! Of two siblings that differ, one *supersedes* the other if the other still has their ancestor's version. The winner
//! supersedes every sibling that differs from it.

use super::row::{Reason, Role};
use super::versions::{Lineage, Versions};

#[derive(Debug)]
pub(super) struct Verdict {
    pub(super) winner: Result<usize, Reason>,
    pub(super) roles: Vec<Role>,
}

/// Judges versions that are numbered by [`Versions::classes`].
///
/// `may_count` says whether a sibling's version could be the result of an addition. Equal changes of it are two changes.
pub(super) fn judge(
    lineage: &Lineage,
    classes: &Versions<usize>,
    may_count: impl Fn(usize) -> bool,
) -> Verdict {
    let holders = lineage.siblings().filter(|sibling| classes.get(*sibling).is_some()).collect();
    let path = Comparison { lineage, classes, siblings: lineage.siblings().collect(), holders };
    let mut roles: Vec<_> = lineage.siblings().map(|sibling| path.role(sibling)).collect();
    let reason = if path.differing_pairs().any(|(one, other)| lineage.ancestor(one, other).is_none()) {
        Some(Reason::NoAncestor)
    } else if path.holders.iter().any(|&sibling| path.repeats_a_change(sibling) && may_count(sibling)) {
        Some(Reason::Number)
    } else {
        None
    };
    if !roles.contains(&Role::Contender) {
        roles.iter_mut().filter(|role| **role == Role::Superseded).for_each(|role| *role = Role::Contender);
    }
    let winner = match reason {
        Some(reason) => Err(reason),
        None => lineage.siblings().find(|sibling| path.wins(*sibling)).ok_or_else(|| {
            let mut changes =
                roles.iter().zip(classes.siblings()).filter(|(role, _)| **role != Role::Unchanged);
            let is_removed = changes.any(|(_, class)| class.is_none());
            if is_removed { Reason::RemovedAndChanged } else { Reason::ChangedDifferently }
        }),
    };
    Verdict { winner, roles }
}

struct Comparison<'a> {
    lineage: &'a Lineage,
    classes: &'a Versions<usize>,
    siblings: Vec<usize>,
    /// The siblings that have the path.
    holders: Vec<usize>,
}

impl Comparison<'_> {
    fn differ(&self, one: usize, other: usize) -> bool {
        self.classes.get(one) != self.classes.get(other)
    }

    /// The siblings that differ from this one.
    fn rivals(&self, sibling: usize) -> impl Iterator<Item = usize> {
        // Comparing those that lack the path with each other would take quadratic time for a path that few have.
        let others = if self.classes.get(sibling).is_some() { &self.siblings } else { &self.holders };
        others.iter().copied().filter(move |other| self.differ(sibling, *other))
    }

    fn differing_pairs(&self) -> impl Iterator<Item = (usize, usize)> {
        self.holders.iter().copied().flat_map(|one| self.rivals(one).map(move |other| (one, other)))
    }

    fn supersedes(&self, one: usize, rival: usize) -> bool {
        self.lineage.ancestor(one, rival).is_some_and(|ancestor| !self.differ(rival, ancestor))
    }

    /// Whether another sibling made the same change by itself.
    fn repeats_a_change(&self, sibling: usize) -> bool {
        let equals = (0..sibling).filter(|other| !self.differ(sibling, *other));
        let mut ancestors = equals.filter_map(|other| self.lineage.ancestor(sibling, other));
        ancestors.any(|ancestor| self.differ(sibling, ancestor))
    }

    fn wins(&self, sibling: usize) -> bool {
        self.rivals(sibling).all(|rival| self.replaces(sibling, rival))
    }

    /// A rival can equal an old ancestor because it undid a change since, as when it removes an item that was added later.
    /// Only a sibling that descends from each of its changes may replace it.
    fn has_seen_changes_of(&self, sibling: usize, rival: usize) -> bool {
        let ancestor = |one, other| self.lineage.ancestor(one, other);
        !self.is_changed(rival)
            || self
                .rivals(rival)
                .filter(|third| self.supersedes(rival, *third))
                .all(|third| ancestor(sibling, third) == ancestor(rival, third))
    }

    fn is_changed(&self, sibling: usize) -> bool {
        self.lineage.ancestors_of(sibling).iter().any(|ancestor| self.differ(sibling, *ancestor))
    }

    fn role(&self, sibling: usize) -> Role {
        let is_unexplained =
            || self.rivals(sibling).any(|rival| self.lineage.ancestor(sibling, rival).is_none());
        if !self.is_changed(sibling) && !is_unexplained() {
            Role::Unchanged
        } else if self.rivals(sibling).any(|rival| self.replaces(rival, sibling)) {
            Role::Superseded
        } else {
            Role::Contender
        }
    }

    fn replaces(&self, one: usize, rival: usize) -> bool {
        self.supersedes(one, rival) && self.has_seen_changes_of(one, rival)
    }
}
