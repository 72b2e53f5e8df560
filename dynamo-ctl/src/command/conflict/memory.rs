//! Tracks conflicts between polls to detect new, changed and resolved ones.
//!
//! A conflict that is no longer reported is resolved only if a node that had it responded. Memory is bounded:
//! beyond the limit, the end of the token range is not watched.

use std::collections::BTreeSet;

use dynamo_client::KnownConflict;
use serde::Serialize;
use shared::id::{BucketId, NodeId};
use shared::key::Key;
use shared::token::Token;
use shared::wire::conflict::ConflictNote;

/// Approximate memory limit for tracked conflicts.
const BYTES_MAX: usize = 64 << 20;

/// Approximate size of a tracked conflict, excluding its key.
const ENTRY_BYTES: usize = 160;

/// How a conflict changed between polls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum TransitionKind {
    /// Present at the first poll.
    Existing,
    /// New since the previous poll.
    Arisen,
    /// The siblings differ from the previous poll.
    Changed,
    /// The key no longer has siblings.
    Resolved,
}

/// A change to one conflict. Reporting nodes are identified by their index in the latest poll's node list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Transition {
    pub(super) what: TransitionKind,
    pub(super) conflict: KnownConflict,
}

/// The conflicts of the latest poll, in token order.
#[derive(Debug, Default)]
pub(super) struct Memory {
    seen: Vec<Seen>,
    is_full: bool,
    /// Whether at least one poll has completed.
    has_begun: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Seen {
    token: Token,
    bucket: BucketId,
    key: Key,
    note: ConflictNote,
    by: Vec<NodeId>,
    /// Whether the conflict has matched the filters at some point, and so was reported.
    is_followed: bool,
}

impl Seen {
    fn order(&self) -> (Token, BucketId, &Key) {
        (self.token, self.bucket, &self.key)
    }

    fn bytes(&self) -> usize {
        self.key.as_bytes().len() + self.by.len() * size_of::<NodeId>() + ENTRY_BYTES
    }

    fn happened(&self, what: TransitionKind) -> Transition {
        let Self { token, bucket, key, note, .. } = self;
        let conflict = KnownConflict {
            token: *token,
            bucket: *bucket,
            key: key.clone(),
            note: *note,
            known: Vec::new(),
        };
        Transition { what, conflict }
    }
}

/// Orders conflict notes by how complete they are.
fn fullness(note: &ConflictNote) -> (u32, u64) {
    (note.siblings, note.newest_ms)
}

impl Memory {
    /// Whether the latest poll hit the memory limit.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }

    /// Starts a poll.
    pub(super) fn look(&mut self) -> Look<'_> {
        let before = std::mem::take(&mut self.seen);
        self.is_full = false;
        Look {
            memory: self,
            before: before.into_iter().peekable(),
            gone: Vec::new(),
            lessened: Vec::new(),
            happened: Vec::new(),
            bytes: 0,
        }
    }
}

/// A poll in progress. Conflicts must be fed to it in token order.
pub(super) struct Look<'a> {
    memory: &'a mut Memory,
    before: std::iter::Peekable<std::vec::IntoIter<Seen>>,
    /// Tracked conflicts that no node reported in this poll.
    gone: Vec<Seen>,
    /// Conflicts reported with fewer or older siblings: the index in the tracker, the old entry and the new
    /// report.
    lessened: Vec<(usize, Seen, KnownConflict)>,
    happened: Vec<Transition>,
    bytes: usize,
}

impl Look<'_> {
    /// Records the next conflict, given whether it matches the filters. Returns false at the memory limit.
    pub(super) fn see(&mut self, next: KnownConflict, nodes: &[NodeId], fits: bool) -> bool {
        let by = next.known.iter().filter_map(|(number, _)| nodes.get(*number).copied()).collect();
        let (token, bucket, key, note) = (next.token, next.bucket, next.key.clone(), next.note);
        let mut seen = Seen { token, bucket, key, note, by, is_followed: fits };
        self.bytes += seen.bytes();
        if self.bytes > BYTES_MAX {
            self.memory.is_full = true;
            return false;
        }
        while let Some(gone) = self.before.next_if(|old| old.order() < seen.order()) {
            self.gone.push(gone);
        }
        let before = self.before.next_if(|old| old.order() == seen.order());
        seen.is_followed |= before.as_ref().is_some_and(|old| old.is_followed);
        match before.filter(|old| old.is_followed) {
            None if !fits => {}
            None => {
                let what =
                    if self.memory.has_begun { TransitionKind::Arisen } else { TransitionKind::Existing };
                self.happened.push(Transition { what, conflict: next });
            }
            Some(old) if old.note == seen.note => {}
            Some(old) if fullness(&seen.note) < fullness(&old.note) => {
                self.lessened.push((self.memory.seen.len(), old, next));
            }
            Some(_) => self.happened.push(Transition { what: TransitionKind::Changed, conflict: next }),
        }
        self.memory.seen.push(seen);
        true
    }

    /// Returns the changes since the previous poll, given the nodes whose responses were missing or
    /// incomplete.
    pub(super) fn end(mut self, silent: &BTreeSet<NodeId>) -> Vec<Transition> {
        if !self.memory.is_full {
            self.gone.extend(self.before);
        }
        for (place, old, next) in self.lessened {
            // The missing siblings may be on a node that did not respond.
            let is_unsure = old.by.iter().any(|node| silent.contains(node));
            match self.memory.seen.get_mut(place) {
                Some(seen) if is_unsure => *seen = old,
                _ => self.happened.push(Transition { what: TransitionKind::Changed, conflict: next }),
            }
        }
        for old in self.gone {
            let heard = old.by.iter().any(|node| !silent.contains(node));
            if heard && old.is_followed {
                self.happened.push(old.happened(TransitionKind::Resolved));
            } else if !heard {
                self.memory.seen.push(old);
            }
        }
        self.memory.seen.sort_by(|one, other| one.order().cmp(&other.order()));
        self.memory.has_begun = true;
        self.happened
    }
}

#[cfg(test)]
mod tests {
    use shared::wire::conflict::Cause;

    use super::*;

    const NODES: [NodeId; 2] = [NodeId(1), NodeId(2)];

    /// A conflict reported by the nodes with these indexes.
    fn conflict(key: &str, siblings: u32, by: &[usize]) -> KnownConflict {
        let (bucket, key) = (BucketId(1), Key::new(key.to_owned()).unwrap());
        let cause = Cause::NoContext;
        let note = ConflictNote { siblings, tombstones: 0, bytes: 8, since_ms: 1, newest_ms: 2, cause };
        let known = by.iter().map(|number| (*number, note)).collect();
        KnownConflict { token: Token::of(bucket, &key), bucket, key, note, known }
    }

    /// Runs one poll with the given conflicts and unresponsive nodes, and returns its transitions.
    fn look(
        memory: &mut Memory,
        there: Vec<KnownConflict>,
        silent: &[NodeId],
    ) -> Vec<(TransitionKind, String)> {
        look_for(memory, there, silent, 2)
    }

    /// Runs one poll that filters by a minimum number of siblings.
    fn look_for(
        memory: &mut Memory,
        mut there: Vec<KnownConflict>,
        silent: &[NodeId],
        siblings_min: u32,
    ) -> Vec<(TransitionKind, String)> {
        there.sort_by_key(|conflict| conflict.token);
        let mut look = memory.look();
        for conflict in there {
            let fits = conflict.note.siblings >= siblings_min;
            assert!(look.see(conflict, &NODES, fits));
        }
        let happened = look.end(&silent.iter().copied().collect());
        let mut told: Vec<(TransitionKind, String)> =
            happened.into_iter().map(|happened| (happened.what, happened.conflict.key.to_string())).collect();
        told.sort_by(|one, other| one.1.cmp(&other.1));
        told
    }

    #[test]
    fn what_comes_changes_and_goes_is_told_once() {
        use TransitionKind::{Arisen, Changed, Existing, Resolved};
        let mut memory = Memory::default();
        let (a, b) = (conflict("a", 2, &[0, 1]), conflict("b", 2, &[0]));
        assert_eq!(look(&mut memory, vec![a.clone()], &[]), [(Existing, "a".into())]);
        assert_eq!(look(&mut memory, vec![a.clone()], &[]), []);
        assert_eq!(look(&mut memory, vec![a.clone(), b.clone()], &[]), [(Arisen, "b".into())]);
        let more = conflict("a", 3, &[0]);
        assert_eq!(look(&mut memory, vec![more, b.clone()], &[]), [(Changed, "a".into())]);
        assert_eq!(
            look(&mut memory, vec![a, b.clone()], &[]),
            [(Changed, "a".into())],
            "fewer is a change too"
        );
        assert_eq!(look(&mut memory, vec![b], &[]), [(Resolved, "a".into())]);
        assert_eq!(look(&mut memory, vec![], &[]), [(Resolved, "b".into())]);
        assert_eq!(look(&mut memory, vec![], &[]), []);
    }

    #[test]
    fn what_was_told_of_is_followed_until_it_is_resolved() {
        use TransitionKind::{Arisen, Changed, Resolved};
        let mut memory = Memory::default();
        let mut look = |there: &[u32]| {
            let there = there.iter().map(|siblings| conflict("a", *siblings, &[0])).collect();
            look_for(&mut memory, there, &[], 3).into_iter().map(|(what, _)| what).collect::<Vec<_>>()
        };
        assert_eq!(look(&[2]), [], "too few");
        assert_eq!(look(&[3]), [Arisen]);
        assert_eq!(look(&[2]), [Changed], "it is there still");
        assert_eq!(look(&[]), [Resolved]);
        assert_eq!(look(&[2]), []);
        assert_eq!(look(&[]), [], "nobody was told of it");
    }

    #[test]
    fn silence_is_not_taken_for_a_resolution() {
        use TransitionKind::{Existing, Resolved};
        let mut memory = Memory::default();
        let (a, b) = (conflict("a", 2, &[0]), conflict("b", 3, &[0, 1]));
        let both = [(Existing, "a".to_owned()), (Existing, "b".to_owned())];
        assert_eq!(look(&mut memory, vec![a.clone(), b.clone()], &[]), both);
        let less = conflict("b", 2, &[1]);
        assert_eq!(look(&mut memory, vec![less], &[NODES[0]]), [], "only the first knew of all of it");
        assert_eq!(look(&mut memory, vec![a, b], &[]), [], "and it is there again");
        let resolved = look(&mut memory, vec![], &[NODES[1]]);
        assert_eq!(
            resolved,
            [(Resolved, "a".into()), (Resolved, "b".into())],
            "the first tells of neither any more"
        );
    }

    #[test]
    fn what_has_no_room_is_not_watched() {
        let mut memory = Memory::default();
        let one = conflict(&"k".repeat(4096), 2, &[0]);
        let mut look = memory.look();
        let mut seen = 0;
        while look.see(one.clone(), &NODES, true) {
            seen += 1;
        }
        assert_eq!(look.end(&BTreeSet::new()).len(), seen);
        assert!(memory.is_full() && seen * 4096 <= BYTES_MAX);
    }
}
