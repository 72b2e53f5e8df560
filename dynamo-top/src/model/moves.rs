//! Ring changes: the staged plan, operations and partition transfers.

use dynamo_ops::findings::background::Activity;
use dynamo_types::wire::observed::background::JobKind;
use dynamo_types::wire::operation::{Operation, OperationState, Transfer, TransferStage};
use dynamo_types::wire::replication::ReplicasChange;
use serde::Serialize;

use crate::model::latency::share;
use crate::model::scene::Scene;
use crate::state::event_log::changes;

/// The data of the moves pane.
#[derive(Debug, Clone, PartialEq, Default, Serialize)]
pub struct Moves {
    /// Uncommitted changes, in order.
    pub staged: Vec<String>,
    /// Newest first.
    pub operations: Vec<OperationRow>,
    /// The inbound and outbound transfers that nodes listed at the displayed time.
    pub transfers: Vec<TransferRow>,
    /// The number of transfers, including unlisted ones.
    pub transfers_total: u64,
    /// The inbound transfer rate, summed over all nodes.
    pub bytes_per_s: Option<f64>,
    /// The inbound rate limit per node; `None` if unlimited.
    pub limit_bytes_per_s: Option<u64>,
    /// The minimum and maximum share of store time that receiving nodes allow for transfers, if known.
    pub background_percent: Option<(u8, u8)>,
    /// The limit on concurrently moving partitions; `None` if the metadata for this time is unknown.
    pub partitions_at_once: Option<u32>,
    /// Whether transfers are paused.
    pub is_paused: bool,
    /// Rebuilds, hinted handoff, transfers and repairs.
    pub background: Vec<Activity>,
}

/// A committed ring change.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct OperationRow {
    pub id: String,
    /// A description of the changes.
    pub what: String,
    /// The administrator who committed it.
    pub author: String,
    /// `running`, `cancelling`, `done`, `cancelled`.
    pub state: &'static str,
    /// Whether it is done or cancelled.
    pub is_over: bool,
    /// Unix time.
    pub started_ms: u64,
    /// Unix time.
    pub ended_ms: Option<u64>,
    /// The number of partitions to move.
    pub partitions: u32,
    /// Partitions being streamed to their new owners.
    pub joint: u32,
    /// Partitions served by their new owners.
    pub handed_over: u32,
    /// Partitions that have finished moving.
    pub settled: u32,
    /// Progress, from 0 to 1.
    pub done_share: f64,
    /// The estimated time remaining at the rate so far, if known.
    pub left_ms: Option<u64>,
    /// The reason, if it is stalled.
    pub stalled: Option<String>,
}

/// A transfer of one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TransferRow {
    pub partition: u32,
    /// The sending node.
    pub source: Option<String>,
    /// The receiving node.
    pub target: String,
    /// `queued`, `fencing`, `filling`...
    pub stage: &'static str,
    /// The reason, if it is stalled.
    pub reason: Option<String>,
    /// Records so far.
    pub records: u64,
    /// Bytes so far.
    pub bytes: u64,
    /// The estimated total.
    pub bytes_expected: u64,
    /// The time spent in the current stage.
    pub stage_ms: u64,
}

impl Moves {
    pub fn of(scene: &Scene<'_>) -> Self {
        let view = scene.cluster.as_deref();
        let mut transfers: Vec<TransferRow> = scene
            .states()
            .flat_map(|state| &state.transfers)
            .map(|transfer| TransferRow::of(scene, transfer))
            .collect();
        transfers.sort_by_key(|transfer| (transfer.stage == "queued", transfer.partition));
        let background = scene.background();
        let measured = background.iter().find(|activity| activity.work == JobKind::Transfer.code());
        let members = view.iter().flat_map(|view| &view.staged).map(|staged| staged.change.to_string());
        let replicas = scene.replication.as_ref().and_then(|report| {
            Some(describe_replicas_change(ReplicasChange::new(
                report.quorum.n(),
                report.staged.as_ref()?.replicas,
            )))
        });
        let reassignments = scene.replication.iter().flat_map(|report| &report.reassignments);
        Self {
            staged: members
                .chain(replicas)
                .chain(reassignments.map(|staged| staged.change.to_string()))
                .collect(),
            operations: view
                .iter()
                .flat_map(|view| &view.operations)
                .filter(|operation| operation.started_ms <= scene.at_ms.saturating_add(1_000))
                .map(|operation| OperationRow::of(scene, operation, measured))
                .collect(),
            transfers,
            transfers_total: scene.states().map(|state| u64::from(state.transfers_total)).sum(),
            bytes_per_s: scene.rate(|sample| sample.counters.transferred_bytes),
            limit_bytes_per_s: view.map(|view| view.limits.bytes_per_second).filter(|limit| *limit > 0),
            background_percent: background_percent(scene),
            partitions_at_once: view.map(|view| view.limits.partitions_at_once),
            is_paused: view.is_some_and(|view| view.limits.is_paused),
            background,
        }
    }

    /// The operation in progress.
    pub fn running(&self) -> Option<&OperationRow> {
        self.operations.iter().find(|operation| !operation.is_over)
    }
}

fn describe_replicas_change(change: ReplicasChange) -> String {
    format!("replication factor {} to {}", change.from, change.to)
}

/// Available only in the live view, because node status has no history.
fn background_percent(scene: &Scene<'_>) -> Option<(u8, u8)> {
    let statuses = scene.app.state.sources.keys().filter_map(|address| scene.status(*address));
    let is_receiving = |node| scene.moment.state_of(node).is_some_and(|state| !state.transfers.is_empty());
    let busy = statuses.filter(|status| is_receiving(status.whoami.node));
    let percents = busy.filter_map(|status| status.background_percent);
    percents.clone().min().zip(percents.max())
}

impl OperationRow {
    /// The operation's progress at the displayed time.
    fn of(scene: &Scene<'_>, operation: &Operation, measured: Option<&Activity>) -> Self {
        let elapsed_ms = scene.at_ms.saturating_sub(operation.started_ms);
        let done_share = share(operation.progress_permille().unwrap_or(0), 1000);
        let is_over = operation.state.is_over();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            clippy::cast_precision_loss,
            reason = "an estimate in milliseconds"
        )]
        let left_ms = (!is_over && operation.stalled.is_none() && done_share > 0.0)
            .then(|| (elapsed_ms as f64 * (1.0 - done_share) / done_share) as u64);
        Self {
            id: operation.id.to_string(),
            what: match scene.replicas_change(operation.id).map(describe_replicas_change) {
                Some(replicas) if operation.changes.is_empty() => replicas,
                Some(replicas) => format!("{replicas}, {}", changes(operation)),
                None if operation.changes.is_empty() && scene.replication.is_some() => "rebalance".to_owned(),
                None => changes(operation),
            },
            author: operation.author.name.clone(),
            state: match operation.state {
                OperationState::Running => "running",
                OperationState::Cancelling => "cancelling",
                OperationState::Done => "done",
                OperationState::Cancelled => "cancelled",
            },
            is_over,
            started_ms: operation.started_ms,
            ended_ms: operation.ended_ms,
            partitions: operation.partitions,
            joint: operation.joint,
            handed_over: operation.handed_over,
            settled: operation.settled,
            done_share: if is_over { 1.0 } else { done_share },
            left_ms: match measured {
                Some(activity) if !is_over => activity.time_left_ms,
                _ => left_ms,
            },
            stalled: operation.stalled.clone(),
        }
    }
}

impl TransferRow {
    /// The display label of its stage.
    pub fn stage_label(&self) -> &'static str {
        match self.stage {
            "filling" => "streaming",
            "filled" => "streamed",
            stage => stage,
        }
    }

    fn of(scene: &Scene<'_>, transfer: &Transfer) -> Self {
        let (stage, reason) = match &transfer.stage {
            TransferStage::Queued => ("queued", None),
            TransferStage::Fencing => ("fencing", None),
            TransferStage::Filling => ("filling", None),
            TransferStage::Paused => ("paused", None),
            TransferStage::Stalled { reason } => ("stalled", Some(reason.clone())),
            TransferStage::Filled => ("filled", None),
            TransferStage::Verifying => ("verifying", None),
            TransferStage::Dropping => ("dropping", None),
        };
        Self {
            partition: transfer.partition.0,
            source: transfer.source.map(|node| scene.name(node)),
            target: scene.name(transfer.target),
            stage,
            reason,
            records: transfer.records,
            bytes: transfer.bytes,
            bytes_expected: transfer.bytes_expected,
            stage_ms: transfer.stage_ms,
        }
    }
}
