//! Tracks conflicts between polls to detect new, changed and resolved ones.
//!
//! A conflict that is no longer reported is resolved only if a node that had it responded. Memory is bounded:
//! beyond the limit, the end of the token range is not watched.

use std::collections::BTreeSet;

use dynamo_ops::KnownConflict;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::conflict::ConflictNote;
use serde::Serialize;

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
pub(super) struct ConflictTracker {
    seen: Vec<TrackedConflict>,
    is_full: bool,
    /// Whether at least one poll has completed.
    has_polled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct TrackedConflict {
    token: Token,
    bucket: BucketId,
    key: Key,
    note: ConflictNote,
    reporters: Vec<NodeId>,
    /// Whether the conflict has matched the filters at some point, and so was reported.
    is_followed: bool,
}

impl TrackedConflict {
    fn order(&self) -> (Token, BucketId, &Key) {
        (self.token, self.bucket, &self.key)
    }

    fn bytes(&self) -> usize {
        self.key.as_bytes().len() + self.reporters.len() * size_of::<NodeId>() + ENTRY_BYTES
    }

    fn into_resolved(self) -> Transition {
        let Self { token, bucket, key, note, .. } = self;
        let conflict = KnownConflict { token, bucket, key, note, known: Vec::new() };
        Transition { what: TransitionKind::Resolved, conflict }
    }
}

/// Orders conflict notes by how complete they are.
fn completeness(note: &ConflictNote) -> (u32, u64) {
    (note.siblings, note.newest_ms)
}

impl ConflictTracker {
    /// Whether the latest poll hit the memory limit.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }

    /// Starts a poll.
    pub(super) fn poll(&mut self) -> Poll<'_> {
        let before = std::mem::take(&mut self.seen);
        self.is_full = false;
        Poll {
            tracker: self,
            before: before.into_iter().peekable(),
            gone: Vec::new(),
            shrunk: Vec::new(),
            transitions: Vec::new(),
            bytes: 0,
        }
    }
}

/// A poll in progress. Conflicts must be fed to it in token order.
pub(super) struct Poll<'a> {
    tracker: &'a mut ConflictTracker,
    before: std::iter::Peekable<std::vec::IntoIter<TrackedConflict>>,
    /// Tracked conflicts that no node reported in this poll.
    gone: Vec<TrackedConflict>,
    /// Conflicts reported with fewer or older siblings: the index in the tracker, the old entry and the new
    /// report.
    shrunk: Vec<(usize, TrackedConflict, KnownConflict)>,
    transitions: Vec<Transition>,
    bytes: usize,
}

impl Poll<'_> {
    /// Records the next conflict, given whether it matches the filters. Returns false at the memory limit.
    pub(super) fn observe(&mut self, next: KnownConflict, nodes: &[NodeId], fits: bool) -> bool {
        let reporters = next.known.iter().filter_map(|(number, _)| nodes.get(*number).copied()).collect();
        let token = next.token;
        let bucket = next.bucket;
        let key = next.key.clone();
        let note = next.note;
        let mut seen = TrackedConflict { token, bucket, key, note, reporters, is_followed: fits };
        self.bytes += seen.bytes();
        if self.bytes > BYTES_MAX {
            self.tracker.is_full = true;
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
                    if self.tracker.has_polled { TransitionKind::Arisen } else { TransitionKind::Existing };
                self.transitions.push(Transition { what, conflict: next });
            }
            Some(old) if old.note == seen.note => {}
            Some(old) if completeness(&seen.note) < completeness(&old.note) => {
                self.shrunk.push((self.tracker.seen.len(), old, next));
            }
            Some(_) => self.transitions.push(Transition { what: TransitionKind::Changed, conflict: next }),
        }
        self.tracker.seen.push(seen);
        true
    }

    /// Returns the changes since the previous poll, given the nodes whose responses were missing or
    /// incomplete.
    pub(super) fn end(mut self, silent: &BTreeSet<NodeId>) -> Vec<Transition> {
        if !self.tracker.is_full {
            self.gone.extend(self.before);
        }
        for (place, old, next) in self.shrunk {
            // The missing siblings may be on a node that did not respond.
            let is_unsure = old.reporters.iter().any(|node| silent.contains(node));
            match self.tracker.seen.get_mut(place) {
                Some(seen) if is_unsure => *seen = old,
                _ => self.transitions.push(Transition { what: TransitionKind::Changed, conflict: next }),
            }
        }
        for old in self.gone {
            let has_response = old.reporters.iter().any(|node| !silent.contains(node));
            if has_response && old.is_followed {
                self.transitions.push(old.into_resolved());
            } else if !has_response {
                self.tracker.seen.push(old);
            }
        }
        self.tracker.seen.sort_by(|one, other| one.order().cmp(&other.order()));
        self.tracker.has_polled = true;
        self.transitions
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::conflict::Cause;

    use super::*;

    const NODES: [NodeId; 2] = [NodeId(1), NodeId(2)];

    /// A conflict reported by the nodes with these indexes.
    fn conflict(key: &str, siblings: u32, reporters: &[usize]) -> KnownConflict {
        let bucket = BucketId(1);
        let key = Key::new(key.to_owned()).unwrap();
        let cause = Cause::NoContext;
        let note = ConflictNote { siblings, tombstones: 0, bytes: 8, since_ms: 1, newest_ms: 2, cause };
        let known = reporters.iter().map(|number| (*number, note)).collect();
        KnownConflict { token: Token::of(bucket, &key), bucket, key, note, known }
    }

    /// Runs one poll with the given conflicts and unresponsive nodes, and returns its transitions.
    fn poll(
        tracker: &mut ConflictTracker,
        conflicts: Vec<KnownConflict>,
        silent: &[NodeId],
    ) -> Vec<(TransitionKind, String)> {
        poll_filtered(tracker, conflicts, silent, 2)
    }

    /// Runs one poll that filters by a minimum number of siblings.
    fn poll_filtered(
        tracker: &mut ConflictTracker,
        mut conflicts: Vec<KnownConflict>,
        silent: &[NodeId],
        siblings_min: u32,
    ) -> Vec<(TransitionKind, String)> {
        conflicts.sort_by_key(|conflict| conflict.token);
        let mut poll = tracker.poll();
        for conflict in conflicts {
            let fits = conflict.note.siblings >= siblings_min;
            assert!(poll.observe(conflict, &NODES, fits));
        }
        let transitions = poll.end(&silent.iter().copied().collect());
        let mut events: Vec<(TransitionKind, String)> =
            transitions.into_iter().map(|event| (event.what, event.conflict.key.to_string())).collect();
        events.sort_by(|one, other| one.1.cmp(&other.1));
        events
    }

    #[test]
    fn each_transition_is_reported_once() {
        use TransitionKind::{Arisen, Changed, Existing, Resolved};
        let mut tracker = ConflictTracker::default();
        let a = conflict("a", 2, &[0, 1]);
        let b = conflict("b", 2, &[0]);
        assert_eq!(poll(&mut tracker, vec![a.clone()], &[]), [(Existing, "a".into())]);
        assert_eq!(poll(&mut tracker, vec![a.clone()], &[]), []);
        assert_eq!(poll(&mut tracker, vec![a.clone(), b.clone()], &[]), [(Arisen, "b".into())]);
        let more = conflict("a", 3, &[0]);
        assert_eq!(poll(&mut tracker, vec![more, b.clone()], &[]), [(Changed, "a".into())]);
        assert_eq!(
            poll(&mut tracker, vec![a, b.clone()], &[]),
            [(Changed, "a".into())],
            "fewer is a change too"
        );
        assert_eq!(poll(&mut tracker, vec![b], &[]), [(Resolved, "a".into())]);
        assert_eq!(poll(&mut tracker, vec![], &[]), [(Resolved, "b".into())]);
        assert_eq!(poll(&mut tracker, vec![], &[]), []);
    }

    #[test]
    fn a_reported_conflict_is_tracked_until_resolved() {
        use TransitionKind::{Arisen, Changed, Resolved};
        let mut tracker = ConflictTracker::default();
        let mut poll = |conflicts: &[u32]| {
            let conflicts = conflicts.iter().map(|siblings| conflict("a", *siblings, &[0])).collect();
            poll_filtered(&mut tracker, conflicts, &[], 3)
                .into_iter()
                .map(|(what, _)| what)
                .collect::<Vec<_>>()
        };
        assert_eq!(poll(&[2]), [], "too few");
        assert_eq!(poll(&[3]), [Arisen]);
        assert_eq!(poll(&[2]), [Changed], "it is there still");
        assert_eq!(poll(&[]), [Resolved]);
        assert_eq!(poll(&[2]), []);
        assert_eq!(poll(&[]), [], "nobody was told of it");
    }

    #[test]
    fn an_unresponsive_node_does_not_resolve_conflicts() {
        use TransitionKind::{Existing, Resolved};
        let mut tracker = ConflictTracker::default();
        let a = conflict("a", 2, &[0]);
        let b = conflict("b", 3, &[0, 1]);
        let both = [(Existing, "a".to_owned()), (Existing, "b".to_owned())];
        assert_eq!(poll(&mut tracker, vec![a.clone(), b.clone()], &[]), both);
        let less = conflict("b", 2, &[1]);
        assert_eq!(poll(&mut tracker, vec![less], &[NODES[0]]), [], "only the first knew of all of it");
        assert_eq!(poll(&mut tracker, vec![a, b], &[]), [], "and it is there again");
        let resolved = poll(&mut tracker, vec![], &[NODES[1]]);
        assert_eq!(
            resolved,
            [(Resolved, "a".into()), (Resolved, "b".into())],
            "the first tells of neither any more"
        );
    }

    #[test]
    fn tracking_stops_at_the_memory_limit() {
        let mut tracker = ConflictTracker::default();
        let one = conflict(&"k".repeat(4096), 2, &[0]);
        let mut poll = tracker.poll();
        let mut seen = 0;
        while poll.observe(one.clone(), &NODES, true) {
            seen += 1;
        }
        assert_eq!(poll.end(&BTreeSet::new()).len(), seen);
        assert!(tracker.is_full() && seen * 4096 <= BYTES_MAX);
    }
}
