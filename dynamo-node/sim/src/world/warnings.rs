//! Checks what plans say about losing writes, and what nodes report afterwards, against the disks.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::metadata::ClusterState;
use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::time::Timestamp;
use dynamo_core::version::Dot;
use dynamo_types::id::{NodeId, PlanId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::plan::Plan;

use super::World;
use super::exemptions::low_quorums;
use crate::check::Check;
use crate::machine::Machine;

/// An acknowledged write, and how many disks had synced it, whether as owners or as fallbacks.
#[derive(Debug, Clone)]
pub(super) struct DurableWrite {
    pub(super) row: Row,
    /// Any of them identifies it.
    pub(super) dots: Vec<Dot>,
    pub(super) replicas: u8,
    /// When its client got the acknowledgement.
    pub(super) at_us: u64,
}

#[derive(Debug, Default)]
pub(super) struct Warnings {
    /// The acknowledged writes, except those that a commit has given up.
    pub(super) writes: Vec<DurableWrite>,
    /// The last sync point of each machine that was checked.
    pub(super) sync_points: BTreeMap<usize, Timestamp>,
    /// The plans that said that writes may be lost.
    plans: BTreeSet<PlanId>,
    /// The partitions that have lost acknowledged writes along with every replica.
    lost: BTreeSet<PartitionId>,
    /// The partitions for which a node has raised `data-loss`.
    reported: BTreeSet<PartitionId>,
}

impl World {
    pub(crate) fn note_durable_write(&mut self, row: &Row, dots: &[Dot], replicas: u8) {
        self.warnings.writes.push(DurableWrite {
            row: row.clone(),
            dots: dots.to_vec(),
            replicas,
            at_us: self.now_us,
        });
    }

    /// Records what a plan has told the operator.
    pub(crate) fn note_plan(&mut self, plan: &Plan) {
        if plan.risk.is_some() {
            self.warnings.plans.insert(plan.id);
        }
    }

    pub(super) fn note_reported_loss(&mut self, partitions: &[PartitionId]) {
        self.warnings.reported.extend(partitions);
    }

    /// The partitions for which a node has raised `data-loss`.
    pub fn reported_losses(&self) -> Vec<PartitionId> {
        self.warnings.reported.iter().copied().collect()
    }

    /// Describes a partition that has lost every replica without a report, if there is one.
    pub(crate) fn unreported_loss(&self) -> Option<String> {
        let partition = self.warnings.lost.difference(&self.warnings.reported).next()?;
        Some(format!("partition {partition} lost every replica, and no node has reported it"))
    }

    /// Checks a new version that declares members lost. The operator could still bring any other member back.
    pub(super) fn check_loss_warning(&mut self, state: &ClusterState) {
        let Some(transition) = &state.transition else { return };
        let is_new = |node: &NodeId| state.is_lost(*node) && !self.registry.former.contains(node);
        let given_up: Vec<NodeId> = state.members.keys().copied().filter(is_new).collect();
        if given_up.is_empty() {
            return;
        }
        let has_warned = transition.accepts_loss && self.warnings.plans.contains(&transition.plan);
        let remains = |machine: &Machine| {
            !state.is_lost(machine.me.node) || state.dismissal_of(machine.me.node).is_some()
        };
        let is_on = |write: &DurableWrite, counts: &dyn Fn(&Machine) -> bool| {
            self.machines.iter().any(|machine| counts(machine) && holds(machine, write))
        };
        let is_gone = |write: &DurableWrite| {
            !self.is_truncated(&write.row)
                && !write.dots.iter().any(|&dot| self.registry.was_purged(&write.row, dot))
                && !is_on(write, &|machine| remains(machine) && !machine.is_destroyed)
        };
        let (gone, kept): (Vec<DurableWrite>, Vec<DurableWrite>) =
            self.warnings.writes.iter().cloned().partition(is_gone);
        let is_given_up = |write: &&DurableWrite| {
            !self.was_wiped_out(&write.row, write.replicas)
                && !low_quorums::is_below_every_setting(state, write.replicas)
                && !is_on(write, &remains)
                && is_on(write, &|machine| given_up.contains(&machine.me.node))
        };
        let caused: Vec<DurableWrite> = gone.iter().filter(is_given_up).cloned().collect();
        let accepted =
            state.accepted_risks.iter().find(|accepted| accepted.operation == transition.operation);
        let is_reported = has_warned && (accepted.is_some() || !state.keeps_sync_points());
        let has_lost_replica = |&owner: &NodeId| {
            self.position_of(owner)
                .map(|at| self.machine(at))
                .is_none_or(|owner| owner.was_lost || owner.was_wiped)
        };
        let partitions = gone.iter().map(|write| state.partitions.of(write.row.token()));
        let lost: BTreeSet<PartitionId> = partitions
            .filter(|&partition| state.ring.owners(partition).iter().all(has_lost_replica))
            .collect();
        if let Some(DurableWrite { row, dots, .. }) = caused.first()
            && !is_reported
        {
            let message = format!(
                "version {} gives up the last copy of {dots:?} of {row:?} without a warning",
                state.version
            );
            self.report_violation(Check::Warned, message);
        }
        if let Some(accepted) = accepted {
            self.check_loss_period(state, &accepted.risk, &gone);
        }
        self.coverage.add("partition lost every replica", lost.len() as u64);
        self.warnings.lost.extend(lost);
        if has_warned {
            self.coverage.count("commit warned of a loss");
            self.coverage.add("commit warned needlessly", gone.is_empty().into());
            self.warnings.writes = kept;
        }
    }
}

/// Whether a disk has a write, or one that replaced it, as an object or as a hint.
pub(super) fn holds(machine: &Machine, write: &DurableWrite) -> bool {
    let rows = &machine.disk.live;
    let covers = |record: &Record| write.dots.iter().any(|&dot| record.clock.contains(dot));
    rows.objects.get(&write.row).is_some_and(|record| covers(record))
        || rows.hints.keys().filter_map(|&owner| rows.hinted(owner, &write.row)).any(|hint| covers(&hint))
}
