//! Quarantines the partitions in which this node's store turns out to be an old copy.

use std::collections::BTreeMap;

use dynamo_types::token::PartitionId;

use crate::context::Context;
use crate::interface::effect::Notice;
use crate::interface::pending::{Pending, PurgeStep};
use crate::record::row::Row;
use crate::store::{Quarantine, QuarantineProgress, StoreOp, StoreQuery};
use crate::view::View;

/// Rows per step: few enough not to delay client writes.
const ROWS_MAX: usize = 512;

/// The partitions to quarantine, each with the peers' epoch and whether it has started.
#[derive(Debug, Default)]
pub(super) struct Quarantining {
    partitions: BTreeMap<PartitionId, (u64, bool)>,
}

impl Quarantining {
    /// Schedules a partition. Returns false if it already was.
    pub(super) fn note(&mut self, partition: PartitionId, heard: u64) -> bool {
        let is_new = !self.partitions.contains_key(&partition);
        let (known, _) = self.partitions.entry(partition).or_insert((heard, false));
        *known = heard.max(*known);
        is_new
    }

    pub(super) fn contains(&self, partition: PartitionId) -> bool {
        self.partitions.contains_key(&partition)
    }

    /// Starts the scheduled quarantines.
    pub(super) fn begin(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let noted = self.partitions.iter_mut().filter(|(_, (_, has_begun))| !*has_begun);
        let mut begun = Vec::new();
        for (&partition, (_, has_begun)) in noted {
            *has_begun = true;
            begun.push(partition);
        }
        for partition in begun {
            let what = "was restored from an old copy: its records are quarantined and it will be rebuilt";
            cx.publish(Notice::Warning(format!("this node's replica of partition {partition} {what}")));
            self.step(cx, view, partition);
        }
    }

    /// Continues after a completed step.
    pub(super) fn put(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        partition: PartitionId,
        put: QuarantineProgress,
    ) {
        if put.more {
            self.step(cx, view, partition);
        } else {
            self.partitions.remove(&partition);
        }
    }

    /// Abandons a quarantine after a store failure. Later messages from peers trigger it again.
    pub(super) fn failed(&mut self, partition: PartitionId) {
        self.partitions.remove(&partition);
    }

    fn step(&self, cx: &mut Context<'_>, view: View<'_>, partition: PartitionId) {
        let Some(&(to, _)) = self.partitions.get(&partition) else { return };
        let arc = view.arc(partition);
        let step = Quarantine { partition, arc, to, rows_max: ROWS_MAX, at: cx.now.wall };
        cx.store(StoreOp::Quarantine(step), Pending::Purge(PurgeStep::Quarantine { partition }));
    }
}

/// Finds a page of quarantined records that the rebuilt partition already covers.
pub(super) fn prune(cx: &mut Context<'_>, view: View<'_>, partition: PartitionId, after: Option<Row>) {
    let query = StoreQuery::KnownQuarantined { arc: view.arc(partition), after, limit: ROWS_MAX };
    cx.query(query, Pending::Purge(PurgeStep::PruneQuarantine { partition }));
}
