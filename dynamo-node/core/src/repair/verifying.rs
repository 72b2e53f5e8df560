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

/// How many rows a page has at most, and how many the first has.
const ROWS_MAX: usize = 256;
const ROWS_FIRST: usize = 64;

/// How many bytes a page should have at most: few enough to be in memory at once.
const PAGE_BYTES: u64 = 4 * 1024 * 1024;

/// How long the store is left alone after a page of rows, in milliseconds, and at least as long as that took.
const PAUSE_MS: u64 = 10;

/// How often it is looked whether damaged rows are refilled, and how long that is awaited, in milliseconds. A get waits a second
/// for the last owner.
const LOOK_MS: u64 = 100;
const REFILLED_WITHIN_MS: u64 = 3_000;

/// How often in a row a page may fail.
const FAILURES_MAX: u32 = 5;

/// The task, and where it is.
#[derive(Debug)]
pub(super) struct Verifying {
    /// Completions of an earlier task are not counted for this one.
    id: u64,
    task: Task,
    /// Partitions to read, the present one last.
    ahead: Vec<PartitionId>,
    /// The last row of it that was read.
    after: Option<Row>,
    rows_max: usize,
    /// Rows that were read without a pause.
    rows_since_pause: u64,
    /// How often in a row the store could not read a page.
    failures: u32,
    stage: VerifyState,
    /// Damaged rows that nobody has been asked for yet.
    damaged: Vec<Row>,
}

#[derive(Debug)]
enum VerifyState {
    /// The store is left alone until then.
    Pause {
        until: Instant,
    },
    /// A page is being read since then.
    Reading {
        since: Instant,
    },
    /// What was wrong with a page is being set right.
    Mending(Mending),
    Over,
}

#[derive(Debug)]
struct Mending {
    leaves: usize,
    rows: BTreeSet<Row>,
    look: Instant,
    until: Instant,
    /// Whether the partition goes on after this page.
    more: bool,
    pause_ms: u64,
}

impl Verifying {
    /// Begins, if this node holds anything in that scope.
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

    /// The task as it stands.
    pub(super) fn task(&self) -> &Task {
        &self.task
    }

    /// Whether a completion belongs to it.
    pub(super) fn is(&self, id: u64) -> bool {
        self.id == id
    }

    /// Damaged rows that are to be read from the other owners.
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

    /// Time has passed.
    pub(super) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let now = cx.now.monotonic;
        match &mut self.stage {
            VerifyState::Pause { until } if now >= *until => {
                self.rows_since_pause = 0;
                self.read(cx, view);
            }
            VerifyState::Mending(mending) if now >= mending.until.plus_ms(REFILLED_WITHIN_MS) => {
                // The store does not even say.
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

    /// The store has read or applied.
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

    /// A leaf is as it should be, or could not be mended.
    pub(super) fn leaf_done(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        if let VerifyState::Mending(mending) = &mut self.stage {
            mending.leaves = mending.leaves.saturating_sub(1);
        }
        self.go_on(cx, view);
    }

    /// The store could not read a page: it is asked again after a while, and left alone with this partition after many times.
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
            // Given up meanwhile.
            self.after = None;
            self.ahead.pop();
            self.task.total -= 1;
        }
        self.stage = VerifyState::Over;
        self.task.ended_ms = Some(cx.now.wall.0);
    }

    /// Sets right what a page showed.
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

    /// Goes on with the next page when this one is as it should be, or as it can be.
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
