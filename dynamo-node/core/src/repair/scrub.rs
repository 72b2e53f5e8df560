//! Scrubs this node's data in throttled pages. Corrupt rows are repaired from the other owners, and wrong
//! Merkle leaves are recomputed.

use std::collections::BTreeSet;

use dynamo_types::error::Failure;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::repair::{Scope, Task, TaskKind};

use super::new_task;
use crate::context::Context;
use crate::interface::pending::{Pending, RepairStep};
use crate::record::row::Row;
use crate::store::{Found, Outcome, StoreFailure, StoreOp, StoreQuery};
use crate::time::Instant;
use crate::view::View;

/// The maximum and initial page size, in rows.
const ROWS_MAX: usize = 256;
const ROWS_FIRST: usize = 64;

/// The target page size, which bounds memory use.
const PAGE_BYTES: u64 = 4 * 1024 * 1024;

/// The minimum pause after a page. The pause also lasts at least as long as the read.
const PAUSE_MS: u64 = 1;

/// The poll interval and timeout for the repair of corrupt rows. A get waits up to a second for the last
/// owner.
const POLL_MS: u64 = 100;
const REPAIR_TIMEOUT_MS: u64 = 3_000;

/// The consecutive read failures after which a partition is skipped.
const FAILURES_MAX: u32 = 5;

/// A scrub task and its position.
#[derive(Debug)]
pub(super) struct Scrub {
    /// Tags store operations, so that completions for an earlier task are ignored.
    id: u64,
    task: Task,
    /// The remaining partitions, with the current one last.
    remaining: Vec<PartitionId>,
    /// The last row read from the current partition.
    after: Option<Row>,
    rows_max: usize,
    rows_since_pause: u64,
    /// Consecutive failed reads.
    failures: u32,
    stage: VerifyState,
    /// Corrupt rows whose repair has not started.
    damaged: Vec<Row>,
}

#[derive(Debug)]
enum VerifyState {
    Pause {
        until: Instant,
    },
    Reading {
        since: Instant,
    },
    /// Repairing the page's corrupt rows and wrong leaves.
    Repairing(Repairing),
    Done,
}

#[derive(Debug)]
struct Repairing {
    leaves: usize,
    rows: BTreeSet<Row>,
    poll_at: Instant,
    until: Instant,
    /// Whether the partition has more pages.
    more: bool,
    pause_ms: u64,
}

impl Scrub {
    /// Starts a scrub. Fails if the scope names a peer, or a partition that this node does not hold.
    pub(super) fn begin(cx: &Context<'_>, view: View<'_>, scope: Scope, id: u64) -> Result<Self, Failure> {
        if scope.peer.is_some() {
            let reason = "verification checks a node's own data and takes no peer".to_owned();
            return Err(Failure::Refused { reason });
        }
        let is_in_scope = |partition: &PartitionId| scope.partition.is_none_or(|only| only == *partition);
        let mut remaining: Vec<PartitionId> = view.state().held_by(cx.me.node).filter(is_in_scope).collect();
        if let Some(partition) = scope.partition
            && remaining.is_empty()
        {
            let reason = format!("{} does not hold partition {partition}", cx.me.name);
            return Err(Failure::Refused { reason });
        }
        remaining.reverse();
        Ok(Self {
            id,
            task: new_task(TaskKind::Verify, scope, cx.now.wall, remaining.len()),
            remaining,
            after: None,
            rows_max: ROWS_FIRST,
            rows_since_pause: 0,
            failures: 0,
            stage: VerifyState::Pause { until: cx.now.monotonic },
            damaged: Vec::new(),
        })
    }

    pub(super) fn task(&self) -> &Task {
        &self.task
    }

    pub(super) fn has_id(&self, id: u64) -> bool {
        self.id == id
    }

    /// Takes the corrupt rows to repair from the other owners.
    pub(super) fn take_corrupt(&mut self) -> Vec<Row> {
        std::mem::take(&mut self.damaged)
    }

    /// When it needs its next tick.
    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.stage {
            VerifyState::Pause { until } => Some(*until),
            VerifyState::Repairing(repairing) if !repairing.rows.is_empty() => Some(repairing.poll_at),
            _ => None,
        }
    }

    pub(super) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        match &mut self.stage {
            VerifyState::Pause { until } if now >= *until => {
                self.rows_since_pause = 0;
                self.read(cx, view);
            }
            VerifyState::Repairing(repairing) if now >= repairing.until.plus_ms(REPAIR_TIMEOUT_MS) => {
                // The polls have not completed, so stop waiting.
                repairing.rows.clear();
                self.advance(cx, view);
            }
            VerifyState::Repairing(repairing) if now >= repairing.poll_at && !repairing.rows.is_empty() => {
                repairing.poll_at = now.plus_ms(POLL_MS);
                if let Some(&partition) = self.remaining.last() {
                    let rows = repairing.rows.iter().cloned().collect();
                    let pending = Pending::Repair(RepairStep::CheckRepaired { task: self.id });
                    cx.query(StoreQuery::HeldMany { rows, partition, limit: usize::MAX }, pending);
                }
            }
            _ => {}
        }
    }

    /// Handles a completed store operation.
    pub(super) fn applied(&mut self, cx: &mut Context<'_>, view: View<'_>, outcome: Outcome) {
        match outcome {
            Outcome::Query(Found::Verified { records, bytes, damaged, leaves, next }) => {
                self.task.records += records;
                self.task.bytes += bytes;
                self.rows_since_pause += records;
                if let Some(each) = bytes.checked_div(records) {
                    let rows = PAGE_BYTES / each.max(1);
                    self.rows_max = usize::try_from(rows).unwrap_or(ROWS_MAX).clamp(1, ROWS_MAX);
                }
                self.start_repairs(cx, view, damaged, &leaves, next);
                self.advance(cx, view);
            }
            Outcome::Query(Found::HeldMany { records, .. }) => {
                if let VerifyState::Repairing(repairing) = &mut self.stage {
                    let refilled = records.iter().filter(|(row, _)| repairing.rows.remove(row)).count();
                    self.task.refilled += refilled as u64;
                    if cx.now.monotonic >= repairing.until {
                        repairing.rows.clear();
                    }
                }
                self.advance(cx, view);
            }
            Outcome::LeafRepaired(was_wrong) => self.task.leaves_mended += u64::from(was_wrong),
            _ => {}
        }
    }

    /// Counts a finished leaf repair, successful or not.
    pub(super) fn leaf_done(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if let VerifyState::Repairing(repairing) = &mut self.stage {
            repairing.leaves = repairing.leaves.saturating_sub(1);
        }
        self.advance(cx, view);
    }

    /// Retries a failed page after a delay, and skips the partition after repeated failures.
    pub(super) fn failed(&mut self, cx: &Context<'_>, failure: &StoreFailure) {
        if !matches!(self.stage, VerifyState::Reading { .. }) {
            return;
        }
        self.failures += 1;
        let partition = self.remaining.last().map_or_default(PartitionId::to_string);
        self.task.stalled = Some(format!(
            "cannot read all of partition {partition}: {failure}; check this node's log for disk errors"
        ));
        if self.failures >= FAILURES_MAX {
            self.failures = 0;
            self.after = None;
            self.remaining.pop();
        }
        self.stage = VerifyState::Pause { until: cx.now.monotonic.plus_ms(cx.config.retry_after_ms) };
    }

    fn read(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        let is_held = |partition: PartitionId| view.state().placed(partition).is_holder(me);
        while let Some(&partition) = self.remaining.last() {
            if is_held(partition) {
                self.stage = VerifyState::Reading { since: cx.now.monotonic };
                let arc = view.arc(partition);
                let after = self.after.clone();
                let limit = cx.page_records(self.rows_max);
                let pending = Pending::Repair(RepairStep::Page { task: self.id });
                return cx.query(StoreQuery::Verify { arc, after, limit }, pending);
            }
            // The partition has moved away.
            self.after = None;
            self.remaining.pop();
            self.task.total -= 1;
        }
        self.stage = VerifyState::Done;
        self.task.ended_ms = Some(cx.now.wall.0);
    }

    /// Starts repairing the problems found in a page.
    fn start_repairs(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        damaged: Vec<Row>,
        leaves: &[u32],
        next: Option<Row>,
    ) {
        let VerifyState::Reading { since } = self.stage else { return };
        let Some(&partition) = self.remaining.last() else { return };
        let now = cx.now.monotonic;
        cx.counters.damaged_records += damaged.len() as u64;
        self.task.damaged += damaged.len() as u64;
        if std::mem::take(&mut self.failures) > 0 {
            self.task.stalled = None;
        }
        for &leaf in leaves {
            cx.store(
                StoreOp::RepairLeaf { partition, leaf },
                Pending::Repair(RepairStep::Leaf { task: self.id }),
            );
        }
        let bucket = self.task.scope.bucket;
        let is_wanted = |row: &Row| bucket.is_none_or(|only| row.bucket() == only) && !view.is_retired(row);
        self.damaged = damaged.into_iter().filter(is_wanted).collect();
        self.stage = VerifyState::Repairing(Repairing {
            leaves: leaves.len(),
            rows: self.damaged.iter().cloned().collect(),
            poll_at: now.plus_ms(POLL_MS),
            until: now.plus_ms(REPAIR_TIMEOUT_MS),
            more: next.is_some(),
            pause_ms: now.since_ms(since).max(PAUSE_MS),
        });
        self.after = next;
    }

    /// Moves to the next page once this one's repairs have finished or timed out.
    fn advance(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let VerifyState::Repairing(repairing) = &self.stage else { return };
        if repairing.leaves > 0 || !repairing.rows.is_empty() {
            return;
        }
        let pause_ms = repairing.pause_ms;
        if !repairing.more {
            self.remaining.pop();
            self.task.done += 1;
        }
        if self.rows_since_pause >= self.rows_max as u64 {
            self.stage = VerifyState::Pause { until: cx.now.monotonic.plus_ms(pause_ms) };
        } else {
            self.read(cx, view);
        }
    }
}
