//! Checks the nodes' sync points, and the periods that commits put at risk, against the disks (rule P24).

use dynamo_core::metadata::ClusterState;
use dynamo_types::wire::risk::LossRisk;

use super::World;
use super::exemptions::low_quorums;
use super::warnings::{DurableWrite, holds};
use crate::check::Check;
use crate::clock::EPOCH_MS;

impl World {
    /// A node with a new sync point must have every earlier write that another member has.
    pub(super) fn check_sync_point(&mut self, position: usize) {
        let machine = self.machine(position);
        let Some(node) = &machine.node else { return };
        let Some(point) = node.sync_point() else { return };
        let at = point.at;
        if self.warnings.sync_points.get(&position) == Some(&at) {
            return;
        }
        let is_from_disk =
            machine.disk.persisted.as_ref().and_then(|own| own.sync_point.as_deref()) == Some(point);
        let age_us = node.cluster_time(machine.now(self.now_us)).0.saturating_sub(at.0) * 1_000;
        // The monotonic clocks may run fast, but never slow.
        let at_us = self.now_us.saturating_sub(age_us);
        let state = self.current_state();
        let members = self.members();
        let is_missing = |write: &&DurableWrite| {
            write.at_us < at_us
                && point.partitions.contains(&state.partitions.of(write.row.token()))
                && !holds(machine, write)
                && members
                    .iter()
                    .any(|&other| !self.machine(other).was_lost && holds(self.machine(other), write))
                && !self.may_escape_sync(state, write)
        };
        let missing = if is_from_disk { None } else { self.warnings.writes.iter().find(is_missing).cloned() };
        let name = machine.me.name.clone();
        self.warnings.sync_points.insert(position, at);
        self.coverage.count("sync point proven");
        if let Some(DurableWrite { row, dots, at_us: written_us, .. }) = missing {
            let message = format!(
                "{name} is in sync up to {at_us} us, and lacks {dots:?} of {row:?} from {written_us} us"
            );
            self.report_violation(Check::Warned, message);
        }
    }

    /// Every write that a commit loses must lie in the period that it reports.
    pub(super) fn check_loss_period(&mut self, state: &ClusterState, risk: &LossRisk, gone: &[DurableWrite]) {
        let since_us = |since_ms: Option<u64>| since_ms.map_or(0, |ms| ms.saturating_sub(EPOCH_MS) * 1_000);
        // The times come from the nodes' clocks.
        let skew_us = self.skew().ms_at(self.now_us).saturating_mul(1_000);
        let is_its_loss =
            |write: &&DurableWrite| !self.may_escape_sync(state, write) && !self.was_corrupted(write);
        let lost: Vec<&DurableWrite> = gone.iter().filter(is_its_loss).collect();
        let is_outside = |write: &&&DurableWrite| {
            let period = risk.period_of(state.partitions.of(write.row.token()));
            period.is_none_or(|period| write.at_us.saturating_add(skew_us) < since_us(period.since_ms))
        };
        if let Some(DurableWrite { row, dots, at_us, .. }) = lost.iter().find(is_outside) {
            let message = format!(
                "version {} loses {dots:?} of {row:?} from {at_us} us, outside {risk:?}",
                state.version
            );
            self.report_violation(Check::Warned, message);
        }
        let is_inside = |write: &&DurableWrite| {
            let period = risk.period_of(state.partitions.of(write.row.token()));
            period.is_some_and(|period| write.at_us >= since_us(period.since_ms))
        };
        let at_risk = self.warnings.writes.iter().filter(is_inside).count();
        let is_bounded = risk.periods.iter().all(|period| period.since_ms.is_some());
        self.coverage.add("risk had a start in every partition", is_bounded.into());
        self.coverage.add("write preceded a forced commit", self.warnings.writes.len() as u64);
        self.coverage.add("write lay in a period at risk", at_risk as u64);
        self.coverage.add("write lost in a period at risk", lost.len() as u64);
    }

    /// Whether the surviving nodes have lost as many copies as had acknowledged a write. The commit is not to blame then.
    fn was_corrupted(&self, write: &DurableWrite) -> bool {
        let has_lost = |&at: &usize| !self.machine(at).was_lost && self.has_lost(at, &write.row);
        (0..self.machines.len()).filter(has_lost).count() >= write.replicas.into()
    }

    /// Whether a disk's lack of a write proves nothing, or the write had fewer copies than any setting gives.
    fn may_escape_sync(&self, state: &ClusterState, write: &DurableWrite) -> bool {
        self.is_truncated(&write.row)
            || state.retired.contains_key(&write.row.bucket())
            || write.dots.iter().any(|&dot| self.registry.was_purged(&write.row, dot))
            || self.was_wiped_out(&write.row, write.replicas)
            || low_quorums::is_below_every_setting(state, write.replicas)
    }
}
