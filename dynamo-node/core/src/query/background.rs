//! Reads how much background work is left on this node, and what limits its rate.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::background::{BackgroundStatus, Job, JobKind, Limit};
use dynamo_types::wire::operation::TransferStage;
use dynamo_types::wire::repair::{Task, TaskKind};

use super::cluster::bytes_per_partition;
use super::meter::Reading;
use crate::context::pacing::{self, Throttle};
use crate::time::Instant;
use crate::transfer::Transfers;
use crate::view::View;

/// Progress counts in these fractions of a partition, because a large one takes minutes.
const PARTS: u64 = 10_000;

pub(crate) fn status(
    view: View<'_>,
    name: &Name,
    throttle: Throttle,
    mut jobs: Vec<Job>,
) -> BackgroundStatus {
    let settings = view.state().background();
    let mut status = BackgroundStatus::new(view.members.me, name.clone());
    status.percent = throttle.percent;
    status.p99_us = throttle.p99_us;
    status.limit = match throttle.limit {
        pacing::Limit::None => Limit::Hardware,
        pacing::Limit::Maximum => Limit::Maximum { percent: throttle.percent },
        pacing::Limit::Objective => Limit::Objective {
            p99_us: throttle.p99_us,
            objective_ms: settings.latency_objective_ms,
            node: name.to_string(),
        },
    };
    let bytes_per_second = view.state().limits.bytes_per_second;
    for job in jobs.iter_mut().filter(|job| job.limit == Limit::Hardware) {
        // The token bucket is not empty at every instant of a limited transfer.
        let is_near_limit = bytes_per_second > 0 && job.bytes_per_second >= Some(bytes_per_second / 5 * 4);
        job.limit = match job.kind {
            JobKind::Transfer | JobKind::Rebuild if is_near_limit => Limit::TransferRate { bytes_per_second },
            _ => status.limit.clone(),
        };
    }
    status.jobs = jobs;
    status
}

pub(crate) fn rebuild(view: View<'_>, status: &NodeReport) -> Option<(Job, Reading)> {
    let rebuild = view.members.replicas.rebuild()?;
    let done = u64::from(rebuild.partitions_done);
    let total = u64::from(rebuild.partitions_total);
    let mut job = Job::new(JobKind::Rebuild, total.saturating_sub(done));
    job.senders = other_owners(view, &status.lacking);
    if status.comparisons.is_empty() {
        job.limit = unreachable(view, &job.senders);
    }
    let received = parts(rebuild.bytes, bytes_per_partition(view)).max(done * PARTS);
    let left = (total * PARTS).saturating_sub(received);
    (job.remaining > 0)
        .then_some((job, Reading { records: rebuild.records, bytes: Some(rebuild.bytes), left }))
}

/// While any hints can be delivered, those for unreachable nodes do not count.
pub(crate) fn handoff(view: View<'_>, status: &NodeReport) -> Option<(Job, Reading)> {
    let hinted = || status.peers.iter().filter(|peer| peer.hints > 0);
    let deliverable = hinted().filter(|peer| view.members.is_up(peer.node)).map(|peer| peer.hints).sum();
    let mut job = Job::new(JobKind::Handoff, deliverable);
    if deliverable == 0 {
        job.remaining = hinted().map(|peer| peer.hints).sum();
        job.limit = unreachable(view, &[hinted().max_by_key(|peer| peer.hints)?.node]);
    }
    Some((job, Reading { records: status.counters.hints_delivered, bytes: None, left: deliverable }))
}

pub(crate) fn transfer(
    view: View<'_>,
    status: &NodeReport,
    transfers: &Transfers,
    is_rate_limited: bool,
    now: Instant,
) -> Option<(Job, Reading)> {
    let state = view.state();
    let me = view.members.me;
    let moves = state.transition.as_ref()?.moves.iter();
    let incoming: Vec<PartitionId> = moves
        .filter(|(_, moving)| moving.phase != Phase::Handover && moving.next.contains(&me))
        .map(|(&partition, _)| partition)
        .filter(|&partition| !state.ring.owners(partition).contains(&me))
        .collect();
    if incoming.is_empty() {
        return None;
    }
    let mut job = Job::new(JobKind::Transfer, incoming.len() as u64);
    job.senders = other_owners(view, &incoming);
    let mut received = 0;
    let mut is_filling = false;
    let mut is_blocked = false;
    for transfer in transfers.show(view, me, now, bytes_per_partition(view)) {
        is_filling |= transfer.stage == TransferStage::Filling;
        is_blocked |= matches!(transfer.stage, TransferStage::Stalled { .. });
        received += match transfer.stage {
            TransferStage::Verifying | TransferStage::Dropping => 0,
            TransferStage::Filled => PARTS,
            _ => parts(transfer.bytes, transfer.bytes_expected),
        };
    }
    if state.limits.is_paused {
        job.limit = Limit::Paused;
    } else if is_rate_limited {
        job.limit = Limit::TransferRate { bytes_per_second: state.limits.bytes_per_second };
    } else if is_blocked && !is_filling {
        job.limit = unreachable(view, &job.senders);
    }
    let counters = &status.counters;
    let left = (job.remaining * PARTS).saturating_sub(received);
    Some((
        job,
        Reading { records: counters.transferred_records, bytes: Some(counters.transferred_bytes), left },
    ))
}

pub(crate) fn repair(view: View<'_>, status: &NodeReport, tasks: &[Task]) -> Option<(Job, Reading)> {
    let task = tasks.iter().find(|task| task.kind == TaskKind::Repair && task.ended_ms.is_none())?;
    let left = task.total.saturating_sub(task.done).into();
    let mut job = Job::new(JobKind::Repair, left);
    job.senders = status.comparisons.iter().map(|comparison| comparison.peer).collect();
    if task.stalled.is_some() && job.senders.is_empty() {
        job.limit = unreachable(view, &status.peers.iter().map(|peer| peer.node).collect::<Vec<_>>());
    }
    Some((job, Reading { records: task.records, bytes: Some(task.bytes), left }))
}

fn parts(bytes: u64, partition_bytes: u64) -> u64 {
    bytes.saturating_mul(PARTS).checked_div(partition_bytes).unwrap_or(0)
}

fn other_owners(view: View<'_>, partitions: &[PartitionId]) -> Vec<NodeId> {
    let mut owners = BTreeSet::<NodeId>::new();
    owners.extend(partitions.iter().flat_map(|&partition| view.state().ring.owners(partition)));
    owners.into_iter().filter(|&owner| owner != view.members.me).collect()
}

/// Names the first of these peers that does not answer, if any.
fn unreachable(view: View<'_>, peers: &[NodeId]) -> Limit {
    let silent = peers.iter().find(|&&peer| !view.members.is_up(peer));
    silent.map_or(Limit::Hardware, |&peer| Limit::Unreachable { node: view.state().name_of(peer) })
}
