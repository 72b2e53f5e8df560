//! The total number of hints on this node. A leaving node is released only by a count that nothing has outdated.

use dynamo_types::id::NodeId;

use crate::context::{Context, HintGeneration};
use crate::interface::message::HintSummary;
use crate::interface::pending::{HandoffStep, Pending};
use crate::store::StoreQuery;
use crate::time::Instant;

/// The query for the store's counts. Only one runs at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Query {
    #[default]
    Idle,
    Running,
    /// It started before the last metadata change.
    Outdated,
}

#[derive(Debug, Default)]
pub(super) struct HintCount {
    /// `None` until it is counted under the current metadata, and once hints may have been added.
    total: Option<u64>,
    /// The generation when the last query started.
    generation: HintGeneration,
    query: Query,
    /// `None` if the next tick has to count.
    requested_at: Option<Instant>,
    has_counted: bool,
    /// When the last query started.
    began: Instant,
    /// Its result, until it is taken.
    summary: Option<HintSummary>,
}

impl HintCount {
    /// Asks the store, unless a query is running.
    pub(super) fn refresh(&mut self, cx: &mut Context<'_>) {
        self.requested_at = Some(cx.now.monotonic);
        if self.query == Query::Idle {
            self.query = Query::Running;
            self.generation = cx.hint_generation();
            self.began = cx.now.monotonic;
            cx.query(StoreQuery::HintedOwners, Pending::Handoff(HandoffStep::Owners));
        }
    }

    /// Records the query's result. Returns whether it is the first since the start.
    pub(super) fn found(&mut self, counts: &[(NodeId, u64)]) -> bool {
        let total = counts.iter().map(|&(_, count)| count).sum();
        self.total = (self.query != Query::Outdated).then_some(total);
        let sole_owner = if let [(owner, _)] = *counts { Some(owner) } else { None };
        self.summary = self.total.map(|total| HintSummary { total, sole_owner, settled_at: None, age_ms: 0 });
        self.query = Query::Idle;
        !std::mem::replace(&mut self.has_counted, true)
    }

    pub(super) fn take_summary(&mut self) -> Option<(HintSummary, Instant)> {
        Some((self.summary.take()?, self.began))
    }

    pub(super) fn failed(&mut self) {
        self.query = Query::Idle;
    }

    /// `None` if the total is unknown, or was counted before the latest hint.
    pub(super) fn total(&self, generation: HintGeneration) -> Option<u64> {
        if self.generation == generation { self.total } else { None }
    }

    pub(super) fn invalidate(&mut self) {
        self.total = None;
    }

    /// Counts again, since new metadata may reroute hints.
    pub(super) fn metadata_changed(&mut self, cx: &mut Context<'_>) {
        self.total = None;
        if self.query == Query::Running {
            self.query = Query::Outdated;
        }
        self.refresh(cx);
    }

    pub(super) fn hurry(&mut self) {
        self.requested_at = None;
    }

    /// When the next query is due.
    pub(super) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.requested_at.map(|requested_at| requested_at.plus_ms(retry_after_ms))
    }
}
