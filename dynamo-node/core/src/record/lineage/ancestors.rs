//! Finds the common ancestor of each pair of siblings among the versions that any sibling keeps.
//!
//! | Cause | Rule |
//! |---|---|
//! | The writers saw one write under two dots (P3). | Shared request ids count too. If one history may have dropped ids, a later resent write in the other rules the version out. |
//! | A Redis connection replaced its write by request id. | A write that left siblings always leaves its id. |
//! | Clock entries were retired (P6). | Records and contexts count retirements. If two counts differ, the ancestor can only be the one version that a writer read. |
//! | A clock was truncated (P6). | A context with over half of `clock_entries_max` entries gives no lineage. |
//!
//! A restored sibling does not descend from its context. It has no lineage, or one that only the other siblings of its
//! conflict share. An update keeps the value that it changes or names by version, but not one that it overwrites unread.

use dynamo_types::id::RequestId;
use dynamo_types::key::{VALUE_BYTES_MAX, Value};
use dynamo_types::wire::client::{self, Ancestor};

use super::kept::{Kept, Tree};
use super::{Lineage, SIBLINGS_MAX};
use crate::record::{Record, Sibling};
use crate::time::Timestamp;
use crate::version::{Actor, Dot};

/// The siblings and their ancestors have to fit in one response.
const RESPONSE_BYTES_MAX: usize = 3 * VALUE_BYTES_MAX;

/// A kept version that may be an ancestor, and the pairs for which it is.
struct Candidate<'a> {
    version: &'a Kept,
    tree: &'a Tree,
    position: usize,
    root: &'a Value,
    pairs: Vec<(usize, usize)>,
}

impl Record {
    /// The ancestors of those of these siblings that have not expired by `wall`. The pairs are indices into `shown`.
    pub(crate) fn ancestors(&self, shown: &[client::Sibling], wall: Timestamp) -> Vec<Ancestor> {
        if shown.len() < 2 || self.active_typed().is_some() {
            return Vec::new();
        }
        let stored = |(index, shown): (usize, &client::Sibling)| {
            let sibling =
                self.siblings.get(&Dot { actor: Actor(shown.dot.actor), counter: shown.dot.counter })?;
            (!sibling.is_expired(wall)).then_some((index, sibling, sibling.lineage.as_deref()?))
        };
        let live: Vec<(usize, &Sibling, &Lineage)> = shown.iter().enumerate().filter_map(stored).collect();
        if live.len() > SIBLINGS_MAX {
            return Vec::new();
        }
        let trees: Vec<(&Value, Tree)> = live
            .iter()
            .filter_map(|(_, sibling, _)| Some((sibling.content.value()?, sibling.tree()?)))
            .collect();
        let mut candidates = candidates(&trees);
        for (at, &(first, _, one)) in live.iter().enumerate() {
            let mut seen: Vec<_> =
                candidates.iter_mut().filter(|known| known.version.identity.is_in(&one.seen)).collect();
            for &(second, _, other) in live.iter().skip(at + 1) {
                if let Some(ancestor) = seen.iter_mut().find(|known| known.version.is_ancestor_of(one, other))
                {
                    ancestor.pairs.push((first, second));
                }
            }
        }
        let mut bytes = self.value_bytes();
        let mut ancestors = Vec::new();
        for Candidate { version, tree, position, root, pairs } in candidates {
            if !pairs.is_empty()
                && let Some(value) = tree.value(position, root)
            {
                bytes += value.len();
                if bytes > RESPONSE_BYTES_MAX {
                    break;
                }
                ancestors.push(Ancestor { value, wall_ms: version.wall.0, pairs });
            }
        }
        ancestors.sort_by_key(|ancestor| ancestor.wall_ms);
        ancestors
    }
}

/// The versions in these trees, without repetitions.
fn candidates<'a>(trees: &'a [(&Value, Tree)]) -> Vec<Candidate<'a>> {
    let mut candidates: Vec<Candidate<'a>> = Vec::new();
    for (root, tree) in trees {
        for (position, version) in tree.versions.iter().enumerate() {
            let is_same = |known: &Candidate<'_>| {
                known.version.identity == version.identity && known.version.seen == version.seen
            };
            if version.identity.is_known() && !candidates.iter().any(is_same) {
                candidates.push(Candidate { version, tree, position, root, pairs: Vec::new() });
            }
        }
    }
    candidates
}

impl Kept {
    /// Whether both writers had seen this version, and it had seen every other write that they both had.
    fn is_ancestor_of(&self, one: &Lineage, other: &Lineage) -> bool {
        let is_covered = |dot| self.seen.contains(dot);
        let is_parent_of =
            |lineage: &Lineage| lineage.details.has_one_parent && lineage.seen.dots().all(is_covered);
        self.identity.is_in(&one.seen)
            && self.identity.is_in(&other.seen)
            && one.seen.shared_dots(&other.seen).all(is_covered)
            && (is_parent_of(one) || is_parent_of(other) || !self.may_miss_write(one, other))
    }

    /// Whether the writers may share a later write that their clocks do not show: its entry was retired from one of them
    /// (rule P6), or they saw it under different dots (rule P3).
    fn may_miss_write(&self, one: &Lineage, other: &Lineage) -> bool {
        let is_later = |request: &RequestId| !self.seen.requests.contains(request);
        let may_have_dropped = |long: &Lineage, short: &Lineage| {
            long.details.has_dropped_ids && short.details.resent.iter().any(is_later)
        };
        one.details.retirements != other.details.retirements
            || one
                .seen
                .requests
                .iter()
                .any(|request| other.seen.requests.contains(request) && is_later(request))
            || may_have_dropped(one, other)
            || may_have_dropped(other, one)
    }
}
