//! Computes the progress of each pair of nodes from successive reports.
//!
//! Nodes report the partitions that they are streaming; pending and finished ones are read from the ring. A
//! partition counts for the source and target in the plan, whichever replica it is streamed from.

use std::collections::BTreeMap;

use dynamo_types::id::{NodeId, OperationId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{ClusterView, PartitionView, Phase, RingView, Status};
use dynamo_types::wire::operation::{Operation, OperationState, Transfer, TransferStage};
use dynamo_types::wire::status::Liveness;

use crate::members::name_of;
use crate::progress::rate::Rate;
use crate::progress::report::{PROGRESS_SCALE, PairReport, Report};

/// The source of a transfer, if known, and its target.
type Pair = (Option<NodeId>, NodeId);

/// The accumulated observations of an operation.
#[derive(Debug, Default)]
pub struct Tracker {
    parts: BTreeMap<(PartitionId, NodeId), PartitionTransfer>,
    rates: BTreeMap<Pair, Rates>,
    whole: Rates,
    /// Whether a cancellation has been observed.
    is_cancelled: bool,
}

/// The transfer of one partition to one node.
#[derive(Debug, Clone, Default)]
struct PartitionTransfer {
    source: Option<NodeId>,
    bytes: u64,
    bytes_expected: u64,
    is_copied: bool,
    stalled: Option<String>,
}

#[derive(Debug, Default)]
struct Rates {
    bytes: Rate,
    copied: Rate,
}

/// Totals over several transfers.
#[derive(Debug, Default)]
struct Sum {
    partitions: u32,
    partitions_copied: u32,
    bytes: u64,
    /// Partitions copied, scaled by [`PROGRESS_SCALE`].
    copied: u64,
    stalled: Option<String>,
}

impl Tracker {
    /// Derives pending and finished transfers by comparing the ring with its state before the operation.
    /// After a cancellation, only partitions that must move back count.
    pub fn record_ring(&mut self, operation: &Operation, view: &ClusterView, ring: &RingView) {
        if is_cancelled(operation) && !self.is_cancelled {
            self.parts.clear();
            self.is_cancelled = true;
        }
        let in_history = view.history.iter().find(|change| change.operation == Some(operation.id));
        let change = if is_cancelled(operation) { None } else { in_history };
        let before: BTreeMap<PartitionId, &Vec<NodeId>> = change.map_or_default(|change| {
            change.before.iter().map(|(partition, list)| (*partition, list)).collect()
        });
        let is_up = |node: &NodeId| {
            let known = view.nodes.iter().find(|known| known.node == *node);
            known.is_some_and(|known| known.status != Status::Lost && known.liveness != Some(Liveness::Down))
        };
        for (partition, number) in ring.partitions.iter().zip(0..) {
            let id = PartitionId(number);
            let before = before.get(&id).map_or(&partition.owners, |list| *list);
            self.record_partition(id, before, partition, &is_up);
        }
    }

    fn record_partition(
        &mut self,
        id: PartitionId,
        before: &[NodeId],
        now: &PartitionView,
        is_up: &impl Fn(&NodeId) -> bool,
    ) {
        let after = now.next.as_ref().unwrap_or(&now.owners);
        let is_copied = now.next.is_none() || now.phase == Phase::Handover;
        let gone: Vec<NodeId> = before.iter().filter(|node| !after.contains(node)).copied().collect();
        let new = after.iter().filter(|node| !before.contains(node));
        for (place, target) in new.enumerate() {
            let part = self.parts.entry((id, *target)).or_default();
            let old_owner = gone.get(place).or(gone.last());
            // If the old owner is lost or down, another replica is the source.
            let source = old_owner.filter(|node| is_up(node)).or(before.iter().find(|node| is_up(node)));
            part.source = source.or(old_owner).copied();
        }
        // When the replication factor changes, owners that stay also catch up from the others.
        for target in after.iter().filter(|node| before.len() != after.len() && before.contains(node)) {
            let others = || gone.iter().chain(before).filter(|node| *node != target);
            if let Some(source) = others().find(|node| is_up(node)).or(others().next()) {
                self.parts.entry((id, *target)).or_default().source = Some(*source);
            }
        }
        let known = self.parts.range_mut((id, NodeId(u64::MIN))..=(id, NodeId(u64::MAX)));
        let mut reverted = Vec::new();
        for (key, part) in known {
            part.is_copied |= is_copied;
            if !after.contains(&key.1) {
                reverted.push(*key);
            }
        }
        for key in reverted {
            self.parts.remove(&key);
        }
    }

    /// Records the transfers that nodes currently report.
    pub fn record_transfers(&mut self, operation: OperationId, transfers: &[Transfer]) {
        self.parts.values_mut().for_each(|part| part.stalled = None);
        for transfer in transfers.iter().filter(|transfer| transfer.operation == operation) {
            if matches!(transfer.stage, TransferStage::Verifying | TransferStage::Dropping) {
                continue;
            }
            let part = self.parts.entry((transfer.partition, transfer.target)).or_default();
            part.source = part.source.or(transfer.source);
            part.bytes = part.bytes.max(transfer.bytes);
            part.bytes_expected = transfer.bytes_expected;
            part.is_copied |= transfer.stage == TransferStage::Filled;
            part.stalled = match &transfer.stage {
                TransferStage::Stalled { reason } => Some(reason.clone()),
                TransferStage::Paused => Some("transfers are paused".to_owned()),
                _ => None,
            };
        }
    }

    /// Computes the progress at `now_ms`.
    pub fn report(
        &mut self,
        now_ms: u64,
        operation: &Operation,
        view: &ClusterView,
        silent_ms: Option<u64>,
    ) -> Report {
        if operation.state == OperationState::Done {
            self.parts.values_mut().for_each(|part| part.is_copied = true);
        }
        let mut sums: BTreeMap<Pair, Sum> = BTreeMap::new();
        let mut whole = Sum::default();
        for ((_, target), part) in &self.parts {
            sums.entry((part.source, *target)).or_default().add(part);
            whole.add(part);
        }
        let pairs = sums.into_iter().map(|(pair, sum)| {
            let pace = self.rates.entry(pair).or_default();
            pace.note(now_ms, &sum);
            sum.into_report(pair, pace, view)
        });
        let pairs = pairs.collect();
        self.whole.note(now_ms, &whole);
        let moved = operation.partitions_done();
        let has_estimate = whole.partitions > 0 && !is_cancelled(operation);
        let stalled = stalled(operation, view);
        let time_left_ms = self.whole.copied.left_ms(u64::from(whole.partitions) * PROGRESS_SCALE);
        Report {
            operation: operation.id.to_string(),
            state: operation.state.clone(),
            is_over: operation.state.is_over(),
            partitions: operation.partitions,
            partitions_moved: moved,
            partitions_moving: operation.joint,
            bytes: whole.bytes,
            bytes_per_second: self.whole.bytes.per_second(),
            time_left_ms: if stalled.is_none() && has_estimate { time_left_ms } else { None },
            permille: if operation.state == OperationState::Done {
                1000
            } else {
                operation.progress_permille().unwrap_or(0)
            },
            stalled,
            dropping: operation.dropping.iter().map(|node| name_of(view, *node)).collect(),
            silent_ms,
            pairs,
        }
    }
}

fn is_cancelled(operation: &Operation) -> bool {
    matches!(operation.state, OperationState::Cancelling | OperationState::Cancelled)
}

fn stalled(operation: &Operation, view: &ClusterView) -> Option<String> {
    if view.limits.is_paused && !operation.state.is_over() {
        return Some("transfers are paused; run `dynamo-ctl transfer resume` to continue".to_owned());
    }
    operation.stalled.clone()
}

impl PartitionTransfer {
    /// The fraction copied, scaled by [`PROGRESS_SCALE`].
    fn copied(&self) -> u64 {
        if self.is_copied {
            return PROGRESS_SCALE;
        }
        // The expected size is an estimate, so exceeding it does not complete the transfer.
        let copied = u128::from(self.bytes) * u128::from(PROGRESS_SCALE);
        let copied = copied.checked_div(self.bytes_expected.into()).unwrap_or(0);
        u64::try_from(copied).unwrap_or(PROGRESS_SCALE).min(PROGRESS_SCALE - 1)
    }
}

impl Sum {
    fn add(&mut self, part: &PartitionTransfer) {
        self.partitions += 1;
        self.partitions_copied += u32::from(part.is_copied);
        self.bytes += part.bytes;
        self.copied += part.copied();
        if self.stalled.is_none() {
            self.stalled.clone_from(&part.stalled);
        }
    }

    fn permille(&self) -> u64 {
        self.copied / (PROGRESS_SCALE / 1000) / u64::from(self.partitions.max(1))
    }

    fn into_report(self, (source, target): Pair, pace: &Rates, view: &ClusterView) -> PairReport {
        PairReport {
            source: source.map_or_else(|| "?".to_owned(), |source| name_of(view, source)),
            target: name_of(view, target),
            partitions: self.partitions,
            partitions_copied: self.partitions_copied,
            bytes: self.bytes,
            bytes_per_second: pace.bytes.per_second(),
            time_left_ms: pace.copied.left_ms(u64::from(self.partitions) * PROGRESS_SCALE),
            permille: self.permille(),
            stalled: self.stalled,
        }
    }
}

impl Rates {
    fn note(&mut self, now_ms: u64, sum: &Sum) {
        self.bytes.note(now_ms, sum.bytes);
        self.copied.note(now_ms, sum.copied);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::progress::Progress;
    use crate::schema::sample::{self, OPERATION, operation, ring, transfer};

    /// A view in which all nodes are up.
    fn view() -> ClusterView {
        let mut view = sample::view();
        view.nodes[2].liveness = Some(Liveness::Up);
        view
    }

    fn pairs(report: &Report) -> Vec<(String, u32, u32, u64)> {
        let summarise =
            |pair: &PairReport| (pair.name(), pair.partitions_copied, pair.partitions, pair.permille);
        report.pairs.iter().map(summarise).collect()
    }

    #[test]
    fn finished_and_pending_transfers_come_from_the_ring() {
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation(), &view(), &ring());
        let report = tracker.report(0, &operation(), &view(), None);
        assert_eq!(pairs(&report), [("node-3 -> node-4".to_owned(), 1, 2, 500)]);
        assert_eq!((report.permille, report.partitions_moved), (500, 1));
    }

    #[test]
    fn a_smaller_replication_factor_counts_the_owners_that_stay() {
        let mut ring = ring();
        let mut view = view();
        view.history.clear();
        ring.partitions.truncate(1);
        ring.partitions[0].owners = [1, 2, 3].map(NodeId).into();
        ring.partitions[0].next = Some([1, 2].map(NodeId).into());
        ring.partitions[0].phase = Phase::Joint;
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation(), &view, &ring);
        assert_eq!(
            pairs(&tracker.report(0, &operation(), &view, None)),
            [("node-3 -> node-1".to_owned(), 0, 1, 0), ("node-3 -> node-2".to_owned(), 0, 1, 0)]
        );
    }

    #[test]
    fn down_node_is_not_a_source() {
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation(), &sample::view(), &ring());
        let report = tracker.report(0, &operation(), &view(), None);
        assert_eq!(pairs(&report), [("node-1 -> node-4".to_owned(), 1, 2, 500)]);
    }

    #[test]
    fn bytes_move_the_bar_and_their_pace_tells_the_time_left() {
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation(), &view(), &ring());
        tracker.record_transfers(OPERATION, &[transfer(200)]);
        tracker.report(0, &operation(), &view(), None);
        // The transfer counts for the planned pair, whichever replica it is streamed from.
        let from_another = Transfer { source: Some(NodeId(1)), ..transfer(600) };
        tracker.record_transfers(OPERATION, &[from_another]);
        let report = tracker.report(1000, &operation(), &view(), None);
        assert_eq!(pairs(&report), [("node-3 -> node-4".to_owned(), 1, 2, 800)]);
        assert_eq!(report.pairs[0].bytes_per_second, Some(400));
        assert_eq!(report.pairs[0].time_left_ms, Some(1000));
        insta::assert_snapshot!(report.lines().join("\n"));
    }

    #[test]
    fn exceeding_the_estimate_does_not_complete_a_transfer() {
        let mut tracker = Tracker::default();
        tracker.record_transfers(OPERATION, &[transfer(5000)]);
        let report = tracker.report(0, &operation(), &view(), None);
        assert_eq!(pairs(&report), [("node-3 -> node-4".to_owned(), 0, 1, 999)]);
        let filled = Transfer { stage: TransferStage::Filled, ..transfer(5000) };
        tracker.record_transfers(OPERATION, &[filled]);
        let report = tracker.report(0, &operation(), &view(), None);
        assert_eq!(report.pairs[0].permille, 1000);
        assert_eq!(Some(report.permille), operation().progress_permille(), "as in `op list`");
    }

    #[test]
    fn ignores_cleanup_and_other_operations() {
        let mut tracker = Tracker::default();
        let dropping = Transfer { stage: TransferStage::Dropping, ..transfer(10) };
        let other = Transfer { operation: OperationId(9), ..transfer(10) };
        tracker.record_transfers(OPERATION, &[dropping, other]);
        let report = tracker.report(0, &operation(), &view(), None);
        assert_eq!(report.pairs, []);
        assert_eq!(report.permille, 500, "then it is counted in partitions");
    }

    #[test]
    fn reverted_partitions_are_not_counted() {
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation(), &view(), &ring());
        let mut back = ring();
        back.partitions[1] = PartitionView { next: None, phase: Phase::Old, ..back.partitions[1].clone() };
        tracker.record_ring(&operation(), &view(), &back);
        let report = tracker.report(0, &operation(), &view(), None);
        assert_eq!(pairs(&report), [("node-3 -> node-4".to_owned(), 1, 1, 1000)]);
    }

    #[test]
    fn cancellation_counts_partitions_moving_back() {
        let mut operation = operation();
        operation.state = OperationState::Cancelling;
        operation.joint = 0;
        operation.settled = 1;
        let mut back = ring();
        back.partitions[0].next = Some([1, 2, 3].map(NodeId).into());
        back.partitions[1].next = None;
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation, &view(), &back);
        let report = tracker.report(0, &operation, &view(), None);
        assert_eq!(pairs(&report), [("node-4 -> node-3".to_owned(), 0, 1, 0)]);
        assert_eq!((report.partitions_moved, report.permille), (1, 500));
        back.partitions[0] = back.partitions[2].clone();
        tracker.record_ring(&operation, &view(), &back);
        let report = tracker.report(1000, &operation, &view(), None);
        assert_eq!(pairs(&report), [("node-4 -> node-3".to_owned(), 1, 1, 1000)]);
    }

    #[test]
    fn stall_is_reported_until_it_ends() {
        let mut tracker = Tracker::default();
        let reason = "node-3 does not answer".to_owned();
        let stalled = Transfer { stage: TransferStage::Stalled { reason }, ..transfer(10) };
        tracker.record_transfers(OPERATION, &[stalled]);
        let report = tracker.report(0, &operation(), &view(), Some(9000));
        assert_eq!(report.pairs[0].stalled.as_deref(), Some("node-3 does not answer"));
        assert!(report.text().ends_with("no response for 9s"), "{}", report.text());
        tracker.record_transfers(OPERATION, &[transfer(10)]);
        assert_eq!(tracker.report(0, &operation(), &view(), None).pairs[0].stalled, None);
        let mut paused = view();
        paused.limits.is_paused = true;
        let report = tracker.report(0, &operation(), &paused, None);
        assert!(report.stalled.unwrap().contains("transfer resume"));
    }
}
