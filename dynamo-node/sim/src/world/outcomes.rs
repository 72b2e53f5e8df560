//! Checks that every change of the metadata has one outcome, and that an override splits no survivors (rule P12).

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::{FinalOutcome, Reply, Service};
use dynamo_core::metadata::VersionId;
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::Done;

use super::World;
use crate::check::Check;
use crate::disk::Stop;

impl World {
    /// Checks that a committed version runs its operation.
    pub(crate) fn check_acknowledged(&mut self, done: &Done) {
        let &Done::Committed { version, operation } = done else { return };
        self.coverage.count("change committed");
        if !self.registry.has_run(version, operation) {
            let message =
                format!("{operation} was committed as version {version}, which does not carry it out");
            self.report_violation(Check::OneRing, message);
        }
    }

    /// Notes a command that a node has answered with an unknown outcome.
    pub(super) fn note_reply(&mut self, position: usize, call: CallId, reply: &Reply) {
        if matches!(reply, Reply::Command(Err(Failure::NoMajority { .. }))) {
            self.registry.unknown.insert(call, (position, self.machine(position).incarnation));
        }
    }

    /// Notes the outcome that a node has logged for such a command.
    pub(super) fn note_outcome(&mut self, call: CallId, outcome: &FinalOutcome) {
        self.registry.unknown.remove(&call);
        self.coverage.count("unknown outcome resolved");
        if let FinalOutcome::Applied(done) = outcome {
            self.check_acknowledged(done);
        }
    }

    /// Describes a command whose node is still a running member, and has not logged its outcome.
    pub(crate) fn command_without_outcome(&self) -> Option<String> {
        let is_running_member = |&(position, incarnation): &(usize, u64)| {
            self.machine(position).incarnation == incarnation && self.members().contains(&position)
        };
        let (call, &(position, _)) =
            self.registry.unknown.iter().find(|(_, node)| is_running_member(node))?;
        Some(format!("{} has not logged the outcome of {call:?}", self.machine(position).me.name))
    }

    /// The current version, if a running member has accepted a successor, and a quorum could decide it.
    pub(crate) fn undecided_version(&self) -> Option<VersionId> {
        let state = self.current_state();
        let running =
            self.members().into_iter().map(|at| self.machine(at)).filter(|machine| machine.is_running());
        let stored: Vec<_> =
            running.filter_map(|machine| Some((machine.me.node, machine.disk.persisted.as_ref()?))).collect();
        let has_votes = |voter: &NodeId| {
            stored.iter().any(|(node, stored)| {
                node == voter
                    && stored.eviction_notice.is_none()
                    && stored.storage_id.as_ref() == state.storage_ids.get(node)
            })
        };
        let mut votes = stored.iter().filter_map(|(_, stored)| stored.vote.as_ref());
        let has_accepted =
            votes.any(|vote| vote.base.version_id == state.version_id() && vote.accepted.is_some());
        (has_accepted && state.voters().filter(has_votes).count() >= state.majority())
            .then(|| state.version_id())
    }

    /// Checks a node's report of diverged metadata. Only a node that was declared lost can have versions of its own.
    pub(super) fn check_fork(&mut self, position: usize, peer: NodeId) {
        let is_former = |node| self.registry.former.contains(&node);
        if !is_former(self.machine(position).me.node) && !is_former(peer) {
            self.report_contract_violation(position, "has diverged from another member");
        }
    }

    /// Checks an eviction. A node with versions of its own must be suspended instead, for an operator to choose a side.
    pub(super) fn check_eviction(&mut self, position: usize) {
        let machine = self.machine(position);
        let is_forked = machine.version_id.is_some_and(|own| !self.current_state().is_related(own));
        let was_evicted =
            machine.disk.persisted.as_ref().is_none_or(|stored| stored.eviction_notice.is_some());
        if is_forked && !was_evicted && self.registry.former.contains(&machine.me.node) {
            let message = format!("{} is evicted, although its metadata has diverged", machine.me.name);
            self.report_violation(Check::OneRing, message);
        }
    }

    /// Does what `doctor` advises for diverged nodes that were declared lost: turns them off for good.
    pub(crate) fn retire_suspended_nodes(&mut self) {
        for position in 0..self.machines.len() {
            let machine = self.machine(position);
            let is_suspended = machine.node.as_ref().is_some_and(|node| node.service() == Service::Suspended);
            if is_suspended && self.registry.former.contains(&machine.me.node) {
                self.coverage.count("diverged node suspended");
                self.stop(position, Stop::Killed);
                self.machine_mut(position).is_destroyed = true;
                self.registry.retired.insert(position);
            }
        }
    }
}
