//! What holds for every metadata version, and from one version to any later one.

use dynamo_types::id::NodeId;

use super::{ClusterState, Status};

/// A statement, and whether it holds.
pub(crate) type Invariant = (&'static str, bool);

impl ClusterState {
    pub(crate) fn invariants(&self) -> [Invariant; 7] {
        let lists = || self.all_placed().flat_map(|(_, placed)| placed.lists());
        let is_distinct =
            |list: &[NodeId]| list.iter().all(|node| list.iter().filter(|other| *other == node).count() == 1);
        let are_active = self.members.values().all(|member| member.status == Status::Active);
        [
            ("a replica list has distinct nodes (M3)", lists().all(is_distinct)),
            ("every owner is a member (M3)", lists().flatten().all(|node| self.members.contains_key(node))),
            (
                "a removed node is no member (M5)",
                self.members.keys().all(|node| !self.left.contains_key(node)),
            ),
            ("members join and leave only during a ring change", are_active || self.transition.is_some()),
            ("some member votes (P12)", self.voters().next().is_some()),
            (
                "no placement is newer than its metadata (P14)",
                self.epochs.values().all(|&at| at <= self.version),
            ),
            (
                "a bucket id is never reused (P12)",
                self.buckets.keys().all(|id| !self.retired.contains_key(id)),
            ),
        ]
    }

    /// `before` must be of the same lineage: an override may undo what the lost majority decided.
    pub(crate) fn invariants_since(&self, before: &Self) -> [Invariant; 5] {
        let is_fenced = self.all_placed().zip(before.all_placed()).all(|((_, new), (_, old))| {
            let is_same = || {
                new.phase == old.phase
                    && new.current.len() == old.current.len()
                    && new.current.iter().all(|node| old.current.contains(node))
            };
            new.epoch > old.epoch || (new.epoch == old.epoch && is_same())
        });
        [
            ("metadata versions only grow (M1)", self.version > before.version),
            ("the protocol version never falls", self.protocol >= before.protocol),
            (
                "a removed node stays removed (M5)",
                before.left.keys().all(|node| self.left.contains_key(node)),
            ),
            ("a deleted bucket stays deleted (P12)", self.retired.len() >= before.retired.len()),
            ("new owners or a new phase need a new placement version (P14)", is_fenced),
        ]
    }
}
