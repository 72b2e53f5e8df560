//! Removes the data of deleted buckets in the background.
//!
//! This needs no coordination: bucket ids are never reused, and the node rejects all reads and writes for a
//! deleted one. Each partition's pass starts with a barrier, so it sees writes that were already in flight.
//!
//! Progress is not persisted: if any bucket was ever deleted, each restart makes one pass. It includes old
//! copies of moved partitions, which may move back, but not the quarantine. `hint/handoff` drops the hints.

use dynamo_types::token::PartitionId;

use crate::context::Context;
use crate::interface::pending::{Pending, RetireStep};
use crate::record::row::Row;
use crate::store::{Found, OpKind, Outcome, StoreOp, StoreQuery, WriteResult};
use crate::time::Instant;
use crate::view::View;

/// The pause between two pages.
const PAUSE_MS: u64 = 20;

/// The minimum page size when throttled, since a pass must scan every row of the store.
const PAGE_ROWS_MIN: usize = 64;

/// The state of a pass over this node's partitions.
#[derive(Debug, Default)]
pub(crate) struct Retirement {
    /// The number of the current pass.
    pass: u64,
    /// The number of deleted buckets that the current or last pass covers. A further deletion starts a new
    /// pass.
    known: usize,
    /// A stack of the remaining partitions, with the current one on top.
    remaining: Vec<PartitionId>,
    stage: RetireState,
}

#[derive(Debug, Default)]
enum RetireState {
    #[default]
    Idle,
    /// Waiting for the store.
    AwaitingStore,
    /// Paused. Resumes after this row of the current partition, or at its start if `None`.
    Pause { until: Instant, after: Option<Row> },
    /// `left` deletions are in flight. Continues after `next`, or with the next partition if `None`.
    Dropping { left: usize, next: Option<Row> },
}

impl Retirement {
    /// Starts a pass if the new metadata version has deleted a bucket.
    pub(crate) fn metadata_changed(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let state = view.state();
        if state.retired.len() <= self.known {
            return;
        }
        self.known = state.retired.len();
        self.pass += 1;
        self.remaining = state.partitions.iter().collect();
        self.ask_roots(cx, view);
    }

    /// Resumes after a pause.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let RetireState::Pause { until, after } = &mut self.stage else { return };
        if cx.now.monotonic < *until {
            return;
        }
        match after.take() {
            Some(after) => self.read(cx, view, Some(after)),
            None => self.begin_partition(cx, view),
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        match self.stage {
            RetireState::Pause { until, .. } => Some(until),
            _ => None,
        }
    }

    /// Handles a completed read or an applied deletion.
    pub(crate) fn applied(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        step: RetireStep,
        outcome: Outcome,
    ) {
        match (step, outcome) {
            (RetireStep::Roots { pass }, Outcome::Query(Found::Roots(roots))) if pass == self.pass => {
                let me = cx.me.node;
                let roots = std::mem::take(&mut self.remaining).into_iter().zip(roots);
                let relevant = roots.filter(|&(partition, (root, _))| {
                    root != 0 || view.state().placed(partition).is_holder(me)
                });
                self.remaining = relevant.map(|(partition, _)| partition).rev().collect();
                self.begin_partition(cx, view);
            }
            (RetireStep::Page { pass }, Outcome::Query(Found::Hashes { rows, next }))
                if pass == self.pass =>
            {
                self.page(cx, view, rows.into_iter().map(|(row, _)| row), next);
            }
            (RetireStep::Drop { .. }, Outcome::Row(WriteResult { removed: true, .. })) => {
                cx.counters.dropped_records += 1;
            }
            _ => {}
        }
    }

    /// Handles a synced barrier or deletion.
    pub(crate) fn synced(&mut self, cx: &mut Context<'_>, view: View<'_>, step: RetireStep) {
        match step {
            RetireStep::Barrier { pass } if pass == self.pass => self.read(cx, view, None),
            RetireStep::Drop { pass } if pass == self.pass => self.dropped(cx),
            _ => {}
        }
    }

    /// Restarts the current partition after a delay.
    pub(crate) fn failed(&mut self, cx: &Context<'_>, step: RetireStep) {
        let (RetireStep::Roots { pass }
        | RetireStep::Barrier { pass }
        | RetireStep::Page { pass }
        | RetireStep::Drop { pass }) = step;
        if pass == self.pass {
            let until = cx.now.monotonic.plus_ms(cx.config.retry_after_ms);
            // Ignore the remaining completions of this attempt.
            self.pass += 1;
            self.stage = RetireState::Pause { until, after: None };
        }
    }

    fn ask_roots(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let arcs = self.remaining.iter().map(|&partition| (partition, view.arc(partition))).collect();
        self.stage = RetireState::AwaitingStore;
        cx.query(
            StoreQuery::Roots { partitions: arcs },
            Pending::Retire(RetireStep::Roots { pass: self.pass }),
        );
    }

    fn begin_partition(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let Some(&partition) = self.remaining.last() else {
            self.stage = RetireState::Idle;
            return;
        };
        self.stage = RetireState::AwaitingStore;
        let barrier = StoreOp::Barrier { partition, first: view.arc(partition).first };
        cx.store(barrier, Pending::Retire(RetireStep::Barrier { pass: self.pass }));
    }

    fn read(&mut self, cx: &mut Context<'_>, view: View<'_>, after: Option<Row>) {
        let Some(&partition) = self.remaining.last() else { return };
        self.stage = RetireState::AwaitingStore;
        let most = cx.config.sweep_rows;
        let limit = cx.page_records(most).max(PAGE_ROWS_MIN).min(most);
        let query = StoreQuery::Hashes { arc: view.arc(partition), after, limit };
        cx.query(query, Pending::Retire(RetireStep::Page { pass: self.pass }));
    }

    /// Deletes a page's rows that belong to deleted buckets.
    fn page(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        rows: impl Iterator<Item = Row>,
        next: Option<Row>,
    ) {
        let retired: Vec<Row> = rows.filter(|row| view.is_retired(row)).collect();
        if retired.is_empty() {
            return self.page_done(cx, view, next);
        }
        cx.charge(retired.len());
        self.stage = RetireState::Dropping { left: retired.len(), next };
        for row in retired {
            cx.update_row(
                view.synced(row, OpKind::Drop),
                Pending::Retire(RetireStep::Drop { pass: self.pass }),
            );
        }
    }

    /// Counts a synced deletion, and pauses after the last of the page.
    fn dropped(&mut self, cx: &Context<'_>) {
        let RetireState::Dropping { left, next } = &mut self.stage else { return };
        *left = left.saturating_sub(1);
        if *left == 0 {
            let after = next.take();
            self.pause(cx, after);
        }
    }

    /// Continues after a page with nothing to delete. A partition's last page is cheap, so no pause follows
    /// it.
    fn page_done(&mut self, cx: &mut Context<'_>, view: View<'_>, next: Option<Row>) {
        if next.is_some() {
            return self.pause(cx, next);
        }
        self.remaining.pop();
        self.begin_partition(cx, view);
    }

    fn pause(&mut self, cx: &Context<'_>, after: Option<Row>) {
        if after.is_none() {
            self.remaining.pop();
        }
        self.stage = RetireState::Pause { until: cx.now.monotonic.plus_ms(PAUSE_MS), after };
    }
}
