//! Checks and counts the changes of the replication factor when their operations end.

use dynamo_core::metadata::ClusterState;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::plan::Change;

use super::World;
use crate::check::Check;

impl World {
    /// Checks an operation that ended in `state`. [`Self::current_state`] still returns the previous version.
    pub(super) fn note_replicas(&mut self, state: &ClusterState, ended: &Operation) {
        if !self.setup.changes_replicas() {
            return;
        }
        let from = self.current_state().quorum;
        let to = state.quorum;
        let is_mixed = |state: &ClusterState| {
            let mut lists = state.partitions.iter().flat_map(|partition| state.placed(partition).lists());
            lists.any(|list| list.len() != usize::from(state.quorum.n()))
        };
        let is_done = ended.state == OperationState::Done;
        let expected = if is_done { from.resized(to.n()).ok() } else { Some(from) };
        if expected != Some(to) || (is_done && is_mixed(state)) {
            let message = format!(
                "operation {} is {:?} and leads from {from} to {to}, with the lists {:?}",
                ended.id,
                ended.state,
                state.ring.lists()
            );
            self.report_violation(Check::Distinct, message);
        }
        let states = || self.registry.states.iter().rev().skip(1).map(|metadata| &metadata.state);
        let was_mixed = states().find(|state| state.transition.is_none()).is_some_and(is_mixed);
        let has_resized = states().take_while(|state| state.transition.is_some()).any(is_mixed);
        let has = |is: fn(&Change) -> bool| from != to && ended.changes.iter().any(is);
        let cases = [
            ("N changed", from != to),
            ("N changed from 1 to 3", (from.n(), to.n()) == (1, 3)),
            ("N changed from 3 to 5", (from.n(), to.n()) == (3, 5)),
            ("N changed from 5 to 3", (from.n(), to.n()) == (5, 3)),
            ("N changed with a join", has(|change| matches!(change, Change::Join { .. }))),
            ("N changed with a leave", has(|change| matches!(change, Change::Leave { .. }))),
            ("change of N cancelled and undone", !is_done && has_resized && !is_mixed(state)),
            ("change of N cancelled, leaving mixed lists", !is_done && is_mixed(state)),
            ("mixed lists made equal", is_done && was_mixed),
        ];
        for (case, applies) in cases {
            self.coverage.add(case, applies.into());
        }
    }
}
