//! Checks what the node's modules must agree on. A violation is a [`Notice::Bug`]: it fails a simulation, while the
//! daemon logs it and keeps serving.

use super::{Effects, Node, Notice, metadata_view};
use crate::interface::effect::Effect;
use crate::metadata::ClusterState;
use crate::metadata::invariants::Invariant;

impl Node {
    /// Runs when a metadata version has become current. It visits every partition.
    pub(super) fn check_metadata(&mut self, before: Option<&ClusterState>, effects: &mut Effects) {
        let Some(metadata) = self.metadata.clone() else { return };
        let state = &metadata.state;
        self.report(state.invariants(), effects);
        self.report(self.members.replicas.invariants(state), effects);
        if let Some(before) = before.filter(|before| before.lineage == state.lineage) {
            self.report(state.invariants_since(before), effects);
        }
    }

    /// Runs after every tick, and checks that a restart would forget nothing that safety needs.
    pub(super) fn check_durable_state(&mut self, effects: &mut Effects) {
        let (Some(view), Some(persisted)) = (metadata_view!(self), self.durable_state.submitted()) else {
            return;
        };
        let active = view.state();
        let stored = &persisted.metadata.state;
        let keeps_promise = persisted
            .vote
            .as_ref()
            .is_none_or(|vote| vote.accepted.as_ref().is_none_or(|(ballot, _)| *ballot <= vote.promised));
        let invariants = [
            (
                "a metadata version is stored before it is used (P12)",
                active.lineage != stored.lineage || active.version <= stored.version,
            ),
            ("an accepted ballot has been promised (P12)", keeps_promise),
            (
                "a data loss stays recorded until it is repaired (P7)",
                persisted.lacks_data || !view.members.replicas.lacks_data(),
            ),
        ];
        self.report(invariants, effects);
    }

    /// Reports each violation once in an incarnation, since most would last.
    fn report(&mut self, invariants: impl IntoIterator<Item = Invariant>, effects: &mut Effects) {
        for (statement, holds) in invariants {
            if !holds && self.violated.insert(statement) {
                effects.push(Effect::Publish(Notice::violated(statement)));
            }
        }
    }
}
