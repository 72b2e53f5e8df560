//! Scrubs this node's data in throttled pages. Corrupt rows are repaired from the other owners, and wrong
//! Merkle leaves are recomputed.

use std::collections::BTreeSet;

use shared::error::Failure;
use shared::token::PartitionId;
use shared::wire::repair::{Scope, Task, TaskKind};

use super::new_task;
use crate::context::Context;
use crate::pending::{Pending, RepairStep};
use crate::row::Row;
use crate::store::{Found, Outcome, Query, StoreFailure, StoreOp};
use crate::time::Instant;
use crate::view::View;

/// The maximum and initial page size, in rows.
const ROWS_MAX: usize = 256;
const ROWS_FIRST: usize = 64;

/// The target page size, which bounds memory use.
const PAGE_BYTES: u64 = 4 * 1024 * 1024;

/// The minimum pause after a page. The pause also lasts at least as long as the read.
const PAUSE_MS: u64 = 10;

/// The poll interval and timeout for the repair of corrupt rows. A get waits up to a second for the last
/// owner.
const LOOK_MS: u64 = 100;
const REFILLED_WITHIN_MS: u64 = 3_000;

/// The consecutive read failures after which a partition is skipped.
const FAILURES_MAX: u32 = 5;

/// A scrub task and its position.
#[derive(Debug)]
pub(super) struct Verifying {
    /// Tags store operations, so that completions for an earlier task are ignored.
    id: u64,
    task: Task,
    /// The remaining partitions, with the current one last.
    ahead: Vec<PartitionId>,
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
    Mending(Mending),
    Over,
}

#[derive(Debug)]
struct Mending {
    leaves: usize,
    rows: BTreeSet<Row>,
    look: Instant,
    until: Instant,
    /// Whether the partition has more pages.
    more: bool,
    pause_ms: u64,
}

impl Verifying {
    /// Starts a scrub. Fails if the scope names a peer, or a partition that this node does not hold.
    pub(super) fn begin(cx: &Context<'_>, view: View<'_>, scope: Scope, id: u64) -> Result<Self, Failure> {
        if scope.peer.is_some() {
            let reason = "verification checks a node's own data and takes no peer".to_owned();
            return Err(Failure::Refused { reason });
        }
        let is_meant = |partition: &PartitionId| scope.partition.is_none_or(|only| only == *partition);
        let mut ahead: Vec<PartitionId> = view.state().held_by(cx.me.node).filter(is_meant).collect();
        if let Some(partition) = scope.partition.filter(|_| ahead.is_empty()) {
            let reason = format!("{} does not hold partition {partition}", cx.me.name);
            return Err(Failure::Refused { reason });
        }
        ahead.reverse();
        Ok(Self {
            id,
            task: new_task(TaskKind::Verify, scope, cx.now.wall, ahead.len()),
            ahead,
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

    pub(super) fn is(&self, id: u64) -> bool {
        self.id == id
    }

    /// Takes the corrupt rows to repair from the other owners.
    pub(super) fn take_damaged(&mut self) -> Vec<Row> {
        std::mem::take(&mut self.damaged)
    }

    /// When it needs its next tick.
    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.stage {
            VerifyState::Pause { until } => Some(*until),
            VerifyState::Mending(mending) if !mending.rows.is_empty() => Some(mending.look),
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
            VerifyState::Mending(mending) if now >= mending.until.plus_ms(REFILLED_WITHIN_MS) => {
                // The polls have not completed, so stop waiting.
                mending.rows.clear();
                self.go_on(cx, view);
            }
            VerifyState::Mending(mending) if now >= mending.look && !mending.rows.is_empty() => {
                mending.look = now.plus_ms(LOOK_MS);
                if let Some(&partition) = self.ahead.last() {
                    let rows = mending.rows.iter().cloned().collect();
                    let pending = Pending::Repair(RepairStep::Refilled { task: self.id });
                    cx.query(Query::HeldMany { rows, partition, limit: usize::MAX }, pending);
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
                self.mend(cx, view, damaged, &leaves, next);
                self.go_on(cx, view);
            }
            Outcome::Query(Found::HeldMany { records, .. }) => {
                if let VerifyState::Mending(mending) = &mut self.stage {
                    let refilled = records.iter().filter(|(row, _)| mending.rows.remove(row)).count();
                    self.task.refilled += refilled as u64;
                    if cx.now.monotonic >= mending.until {
                        mending.rows.clear();
                    }
                }
                self.go_on(cx, view);
            }
            Outcome::Mended(is_mended) => self.task.leaves_mended += u64::from(is_mended),
            _ => {}
        }
    }

    /// Counts a finished leaf repair, successful or not.
    pub(super) fn leaf_done(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if let VerifyState::Mending(mending) = &mut self.stage {
            mending.leaves = mending.leaves.saturating_sub(1);
        }
        self.go_on(cx, view);
    }

    /// Retries a failed page after a delay, and skips the partition after repeated failures.
    pub(super) fn failed(&mut self, cx: &Context<'_>, failure: &StoreFailure) {
        if !matches!(self.stage, VerifyState::Reading { .. }) {
            return;
        }
        self.failures += 1;
        let partition = self.ahead.last().map(PartitionId::to_string).unwrap_or_default();
        self.task.stalled = Some(format!(
            "cannot read all of partition {partition}: {failure}; check this node's log for disk errors"
        ));
        if self.failures >= FAILURES_MAX {
            self.failures = 0;
            self.after = None;
            self.ahead.pop();
        }
        self.stage = VerifyState::Pause { until: cx.now.monotonic.plus_ms(cx.config.retry_after_ms) };
    }

    fn read(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        let is_held = |partition: PartitionId| view.state().placed(partition).is_holder(me);
        while let Some(&partition) = self.ahead.last() {
            if is_held(partition) {
                self.stage = VerifyState::Reading { since: cx.now.monotonic };
                let (arc, after, limit) =
                    (view.arc(partition), self.after.clone(), cx.page_records(self.rows_max));
                let pending = Pending::Repair(RepairStep::Page { task: self.id });
                return cx.query(Query::Verify { arc, after, limit }, pending);
            }
            // The partition has moved away.
            self.after = None;
            self.ahead.pop();
            self.task.total -= 1;
        }
        self.stage = VerifyState::Over;
        self.task.ended_ms = Some(cx.now.wall.0);
    }

    /// Starts repairing the problems found in a page.
    fn mend(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        damaged: Vec<Row>,
        leaves: &[u32],
        next: Option<Row>,
    ) {
        let VerifyState::Reading { since } = self.stage else { return };
        let Some(&partition) = self.ahead.last() else { return };
        let now = cx.now.monotonic;
        cx.counters.damaged_records += damaged.len() as u64;
        self.task.damaged += damaged.len() as u64;
        if std::mem::take(&mut self.failures) > 0 {
            self.task.stalled = None;
        }
        for &leaf in leaves {
            cx.store(
                StoreOp::MendLeaf { partition, leaf },
                Pending::Repair(RepairStep::Mend { task: self.id }),
            );
        }
        let bucket = self.task.scope.bucket;
        let is_wanted = |row: &Row| bucket.is_none_or(|only| row.bucket() == only) && !view.is_retired(row);
        self.damaged = damaged.into_iter().filter(is_wanted).collect();
        self.stage = VerifyState::Mending(Mending {
            leaves: leaves.len(),
            rows: self.damaged.iter().cloned().collect(),
            look: now.plus_ms(LOOK_MS),
            until: now.plus_ms(REFILLED_WITHIN_MS),
            more: next.is_some(),
            pause_ms: now.since_ms(since).max(PAUSE_MS),
        });
        self.after = next;
    }

    /// Moves to the next page once this one's repairs have finished or timed out.
    fn go_on(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let VerifyState::Mending(mending) = &self.stage else { return };
        if mending.leaves > 0 || !mending.rows.is_empty() {
            return;
        }
        let pause_ms = mending.pause_ms;
        if !mending.more {
            self.ahead.pop();
            self.task.done += 1;
        }
        if self.rows_since_pause >= self.rows_max as u64 {
            self.stage = VerifyState::Pause { until: cx.now.monotonic.plus_ms(pause_ms) };
        } else {
            self.read(cx, view);
        }
    }
}
