//! Leads one round of tombstone collection in one partition.
//!
//! 1. All members are at the same epoch.
//! 2. All owners hold identical copies of the records to purge.
//! 3. All members advance one epoch. The round aborts if any holds hints or an old copy of the partition.
//! 4. All members advance another epoch.
//! 5. The owners purge the records.
//!
//! Records read before step 3 are rejected after it, and those read later are at least as new as the agreed
//! ones. A store restored from before step 3 is two epochs behind before anything is purged. Aborting is safe
//! at any step.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;

use crate::context::Context;
use crate::ids::OpId;
use crate::message::{Body, Reap};
use crate::pending::{Pending, ReapStep};
use crate::row::Row;
use crate::store::{Query, Reapable, Reaped};
use crate::time::Instant;
use crate::view::View;

/// How many times a request is sent before the round is aborted.
const ASKED_MAX: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeadState {
    /// Waiting to read a page of candidates.
    Paused,
    /// Reading that page.
    Find,
    /// Step 1: bringing all members to this epoch.
    Gather(u64),
    /// Step 2: the owners compare their records in this epoch.
    Agree(u64),
    /// Step 3: all members advance to this epoch, and report hints and old copies.
    Raise(u64),
    /// Step 4: all members advance to this epoch.
    Confirm(u64),
    /// Step 5: the owners purge in this epoch.
    Go(u64),
    Over,
}

/// The purgeable rows of one page.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) ripe: Vec<Reapable>,
    /// Whether the page was full, so that more may follow.
    pub(super) has_more: bool,
}

/// The leader's state for one round.
#[derive(Debug)]
pub(super) struct Lead {
    partition: PartitionId,
    stage: LeadState,
    op: OpId,
    /// The partition's placement version.
    placement: u64,
    rows: Vec<Reapable>,
    /// Whether more garbage follows its last page.
    has_more: bool,
    /// The nodes that have yet to respond in this step.
    awaited: BTreeSet<NodeId>,
    /// The epochs that members have reported.
    stands: BTreeMap<NodeId, u64>,
    asked_at: Instant,
    asked: u32,
    obstacle: Option<(NodeId, &'static str)>,
    met_leftovers: bool,
}

impl Lead {
    /// Creates a paused round.
    pub(super) fn new(cx: &mut Context<'_>, view: View<'_>, partition: PartitionId) -> Self {
        Self {
            partition,
            stage: LeadState::Paused,
            op: cx.ids.operation(),
            placement: view.state().placed(partition).epoch,
            rows: Vec::new(),
            has_more: false,
            awaited: BTreeSet::new(),
            stands: BTreeMap::new(),
            asked_at: cx.now.monotonic,
            asked: 0,
            obstacle: None,
            met_leftovers: false,
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.stage == LeadState::Paused
    }

    pub(super) fn is_reading(&self) -> bool {
        self.stage == LeadState::Find
    }

    /// Whether the partition has more garbage than this batch.
    pub(super) fn has_more(&self) -> bool {
        self.has_more
    }

    /// Reads up to `limit` candidates after the given row.
    pub(super) fn look(&mut self, cx: &mut Context<'_>, view: View<'_>, after: Option<Row>, limit: usize) {
        let partition = self.partition;
        let limit = limit.min(cx.config.reap_rows.saturating_sub(self.rows.len()));
        let query = Query::Garbage { arc: view.arc(partition), after, limit, wall: cx.now.wall };
        cx.query(query, Pending::Reap(ReapStep::Garbage { partition, limit }));
        (self.stage, self.asked, self.asked_at) = (LeadState::Find, 0, cx.now.monotonic);
    }

    /// Adds a page to the batch. After the last page, starts the protocol, or ends if the batch is empty.
    pub(super) fn found(&mut self, cx: &mut Context<'_>, view: View<'_>, page: Page) {
        self.rows.extend(page.ripe);
        self.has_more = page.has_more;
        if page.has_more && self.rows.len() < cx.config.reap_rows {
            self.stage = LeadState::Paused;
            return;
        }
        if self.rows.is_empty() {
            self.stage = LeadState::Over;
            return;
        }
        let first = if cx.config.flaws.reaps_on_a_timer { LeadState::Go(0) } else { LeadState::Gather(0) };
        self.go_to(cx, view, first);
    }

    /// Whether `op` is the outstanding request.
    pub(super) fn is_asking(&self, op: OpId) -> bool {
        self.op == op
    }

    /// Whether the round has completed or aborted.
    pub(super) fn is_over(&self) -> bool {
        self.stage == LeadState::Over
    }

    pub(super) fn asked_at(&self) -> Instant {
        self.asked_at
    }

    /// Whether a member held hints or an old copy of the partition.
    pub(super) fn met_leftovers(&self) -> bool {
        self.met_leftovers
    }

    /// The node and reason that aborted the round, if any.
    pub(super) fn into_obstacle(self, view: View<'_>) -> Option<(Option<NodeId>, String)> {
        let (node, what) = self.obstacle?;
        Some((Some(node), format!("{} {what}", view.state().name_of(node))))
    }

    /// Resends unanswered requests, and aborts after [`ASKED_MAX`] attempts.
    pub(super) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>, retry_after_ms: u64) {
        if self.is_over() || cx.now.monotonic < self.asked_at.plus_ms(retry_after_ms) {
            return;
        }
        self.asked += 1;
        self.asked_at = cx.now.monotonic;
        match self.awaited.first() {
            Some(&silent) if self.asked >= ASKED_MAX => self.give_up(silent, "has not responded"),
            None if self.asked >= ASKED_MAX => self.stage = LeadState::Over,
            _ => self.ask(cx, view),
        }
    }

    /// Handles a member's response.
    pub(super) fn hear(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, said: Reap) {
        if !self.awaited.contains(&from) {
            return;
        }
        match (self.stage, said) {
            (_, Reap::Stand { behind, .. }) if !behind.is_empty() => {
                self.give_up(from, "was restored from an old copy and is being rebuilt");
            }
            (LeadState::Gather(epoch), Reap::Stand { epochs, .. }) => {
                for (_, stands) in epochs {
                    self.stands.insert(from, stands.raised);
                }
                self.awaited.remove(&from);
                if self.awaited.is_empty() {
                    let newest = self.stands.values().copied().max().unwrap_or_default();
                    let is_one = self.stands.values().all(|&stands| stands == newest);
                    let next =
                        if is_one { LeadState::Agree(newest) } else { LeadState::Gather(newest.max(epoch)) };
                    self.go_to(cx, view, next);
                }
            }
            (LeadState::Agree(agreed_in), Reap::Agreed { rows, epoch, .. }) => {
                if epoch.raised != agreed_in {
                    self.stage = LeadState::Over;
                    return;
                }
                let mut theirs: BTreeMap<Row, Reaped> = rows.into_iter().collect();
                let ours = std::mem::take(&mut self.rows).into_iter();
                self.rows = ours
                    .filter_map(|ours| {
                        let what = ours.what.or_less(theirs.remove(&ours.row)?);
                        Some(Reapable { what, ..ours })
                    })
                    .collect();
                self.answered(cx, view, from, LeadState::Raise(agreed_in + 1));
                if self.rows.is_empty() {
                    self.stage = LeadState::Over;
                }
            }
            (LeadState::Raise(to), Reap::Stand { epochs, .. }) => match epochs.first() {
                Some((_, stands)) if stands.raised != to => self.stage = LeadState::Over,
                Some((_, stands)) if stands.had_leftovers && !cx.config.flaws.reaps_over_leftovers => {
                    self.met_leftovers = true;
                    self.give_up(from, "still holds hints or an old copy of a partition with tombstones");
                }
                _ => self.answered(cx, view, from, LeadState::Confirm(to + 1)),
            },
            (LeadState::Confirm(to), Reap::Stand { epochs, .. })
                if epochs.first().is_some_and(|(_, stands)| stands.raised >= to) =>
            {
                self.answered(cx, view, from, LeadState::Go(to));
            }
            (LeadState::Go(_), Reap::Gone { .. }) => self.answered(cx, view, from, LeadState::Over),
            _ => {}
        }
    }

    fn answered(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, next: LeadState) {
        self.awaited.remove(&from);
        if self.awaited.is_empty() {
            self.go_to(cx, view, next);
        }
    }

    fn give_up(&mut self, node: NodeId, what: &'static str) {
        self.obstacle = Some((node, what));
        self.stage = LeadState::Over;
    }

    fn go_to(&mut self, cx: &mut Context<'_>, view: View<'_>, next: LeadState) {
        let state = view.state();
        self.stage = next;
        self.stands.clear();
        self.awaited = match next {
            LeadState::Paused | LeadState::Find | LeadState::Over => BTreeSet::new(),
            LeadState::Gather(_) | LeadState::Raise(_) | LeadState::Confirm(_) => {
                state.members.keys().copied().collect()
            }
            LeadState::Agree(_) | LeadState::Go(_) => {
                state.placed(self.partition).readers().iter().copied().collect()
            }
        };
        self.op = cx.ids.operation();
        self.asked = 0;
        self.asked_at = cx.now.monotonic;
        self.ask(cx, view);
    }

    fn ask(&self, cx: &mut Context<'_>, _view: View<'_>) {
        let (op, partition) = (self.op, self.partition);
        let question = match self.stage {
            LeadState::Paused | LeadState::Find | LeadState::Over => return,
            LeadState::Gather(epoch) | LeadState::Raise(epoch) | LeadState::Confirm(epoch) => {
                Reap::Raise { op, to: vec![(partition, epoch)] }
            }
            LeadState::Agree(_) => {
                let rows = self.rows.iter().map(|reapable| (reapable.row.clone(), reapable.hash)).collect();
                Reap::Agree { op, partition, placement: self.placement, rows }
            }
            LeadState::Go(epoch) => {
                let part = |reapable: &Reapable| (reapable.row.clone(), reapable.hash, reapable.what.clone());
                Reap::Go { op, partition, epoch, rows: self.rows.iter().map(part).collect() }
            }
        };
        for &node in &self.awaited {
            cx.send(node, Body::Reap(question.clone()));
        }
    }
}
