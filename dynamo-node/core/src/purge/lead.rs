//! Leads one round of tombstone collection in one partition.
//!
//! 1. All members are at the same epoch.
//! 2. All owners hold identical copies of the records to purge, or of the pins to release.
//! 3. All members advance one epoch. The round aborts if any holds hints or an old copy of the partition.
//! 4. All members advance another epoch.
//! 5. The owners purge the records.
//!
//! Records read before step 3 are rejected after it, and those read later are at least as new as the agreed
//! ones. A store restored from before step 3 is two epochs behind before anything is purged. Aborting is safe
//! at any step.
//!
//! - Rounds slow down while a link is congested or many records are rejected, because each round invalidates the epoch of
//!   the records that are still queued.
//! - A purged tombstone may return from a slower owner. The next round removes it.
//! - A put rejected for its epoch is resent only if the local record still covers the write. After a quarantine, its
//!   outcome is unknown.
//! - Expired siblings of live values are purged the same way. Their dots stay in the clock so that they cannot return.
//!   Under last-writer-wins they are kept, since the clock would not exclude them.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Body, PurgeMessage};
use crate::interface::pending::{Pending, PurgeStep};
use crate::record::row::Row;
use crate::store::{Purgeable, Purged, StoreQuery};
use crate::time::Instant;
use crate::view::View;

/// How many times a request is sent before the round is aborted.
const ATTEMPTS_MAX: u32 = 5;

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
    Delete(u64),
    Done,
}

/// How a member blocks tombstone collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Obstacle {
    Unreachable,
    NoResponse,
    Restored,
    Leftovers,
}

impl Obstacle {
    pub(super) fn describe(self, view: View<'_>, node: NodeId) -> String {
        let what = match self {
            Self::Unreachable => "is unreachable",
            Self::NoResponse => "has not responded",
            Self::Restored => "was restored from an old copy and is being rebuilt",
            Self::Leftovers => "still holds hints or an old copy of a partition with tombstones",
        };
        format!("{} {what}", view.state().name_of(node))
    }
}

/// The purgeable rows of one page.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) purgeable: Vec<Purgeable>,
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
    rows: Vec<Purgeable>,
    /// Whether more garbage follows its last page.
    has_more: bool,
    /// The nodes that have yet to respond in this step.
    awaited: BTreeSet<NodeId>,
    /// The epochs that members have reported.
    member_epochs: BTreeMap<NodeId, u64>,
    sent_at: Instant,
    attempts: u32,
    obstacle: Option<(NodeId, Obstacle)>,
    /// Whether it has found no hints and no old copies.
    has_passed_fence: bool,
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
            member_epochs: BTreeMap::new(),
            sent_at: cx.now.monotonic,
            attempts: 0,
            obstacle: None,
            has_passed_fence: false,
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
    pub(super) fn read_page(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        after: Option<Row>,
        limit: usize,
    ) {
        let partition = self.partition;
        let limit = limit.min(cx.config.reap_rows.saturating_sub(self.rows.len()));
        let query =
            StoreQuery::Garbage { partition, arc: view.arc(partition), after, limit, wall: cx.now.wall };
        cx.query(query, Pending::Purge(PurgeStep::Garbage { partition, limit }));
        self.stage = LeadState::Find;
        self.attempts = 0;
        self.sent_at = cx.now.monotonic;
    }

    /// Adds a page to the batch. After the last page, starts the protocol, or ends if the batch is empty.
    pub(super) fn found(&mut self, cx: &mut Context<'_>, view: View<'_>, page: Page) {
        self.rows.extend(page.purgeable);
        self.has_more = page.has_more;
        if page.has_more && self.rows.len() < cx.config.reap_rows {
            self.stage = LeadState::Paused;
            return;
        }
        if self.rows.is_empty() {
            self.stage = LeadState::Done;
            return;
        }
        let first =
            if flaw!(cx.config, purges_on_a_timer) { LeadState::Delete(0) } else { LeadState::Gather(0) };
        self.enter(cx, view, first);
    }

    /// Whether `op` is the outstanding request.
    pub(super) fn awaits(&self, op: OpId) -> bool {
        self.op == op
    }

    /// Whether the round has completed or aborted.
    pub(super) fn is_done(&self) -> bool {
        self.stage == LeadState::Done
    }

    pub(super) fn has_passed_fence(&self) -> bool {
        self.has_passed_fence
    }

    pub(super) fn sent_at(&self) -> Instant {
        self.sent_at
    }

    /// The node and reason that aborted the round, if any.
    pub(super) fn obstacle(&self) -> Option<(NodeId, Obstacle)> {
        self.obstacle
    }

    /// Resends unanswered requests, and aborts after [`ATTEMPTS_MAX`] attempts.
    pub(super) fn tick(&mut self, cx: &mut Context<'_>, retry_after_ms: u64) {
        if self.is_done() || cx.now.monotonic < self.sent_at.plus_ms(retry_after_ms) {
            return;
        }
        self.attempts += 1;
        self.sent_at = cx.now.monotonic;
        match self.awaited.first() {
            Some(&silent) if self.attempts >= ATTEMPTS_MAX => self.abort(silent, Obstacle::NoResponse),
            None if self.attempts >= ATTEMPTS_MAX => self.stage = LeadState::Done,
            _ => self.send_requests(cx),
        }
    }

    /// Handles a member's response.
    pub(super) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        message: PurgeMessage,
    ) {
        if !self.awaited.contains(&from) {
            return;
        }
        match (self.stage, message) {
            (_, PurgeMessage::RaiseReply { behind, .. }) if !behind.is_empty() => {
                self.abort(from, Obstacle::Restored);
            }
            (LeadState::Gather(epoch), PurgeMessage::RaiseReply { epochs, .. }) => {
                for (_, reported) in epochs {
                    self.member_epochs.insert(from, reported.raised);
                }
                self.awaited.remove(&from);
                if self.awaited.is_empty() {
                    let newest = self.member_epochs.values().copied().max().unwrap_or_default();
                    let all_equal = self.member_epochs.values().all(|&reported| reported == newest);
                    let next = if all_equal {
                        LeadState::Agree(newest)
                    } else {
                        LeadState::Gather(newest.max(epoch))
                    };
                    self.enter(cx, view, next);
                }
            }
            (LeadState::Agree(agreed_in), PurgeMessage::Agreed { rows, epoch, .. }) => {
                if epoch.raised != agreed_in {
                    self.stage = LeadState::Done;
                    return;
                }
                let mut theirs: BTreeMap<Row, Purged> = rows.into_iter().collect();
                let ours = std::mem::take(&mut self.rows).into_iter();
                self.rows = ours
                    .filter_map(|ours| {
                        let what = ours.what.intersect(theirs.remove(&ours.row)?);
                        Some(Purgeable { what, ..ours })
                    })
                    .collect();
                if self.rows.is_empty() {
                    self.stage = LeadState::Done;
                } else {
                    self.answered(cx, view, from, LeadState::Raise(agreed_in + 1));
                }
            }
            (LeadState::Raise(to), PurgeMessage::RaiseReply { epochs, .. }) => match epochs.first() {
                Some((_, reported)) if reported.raised != to => self.stage = LeadState::Done,
                Some((_, reported)) if reported.had_leftovers && !flaw!(cx.config, purges_over_leftovers) => {
                    self.abort(from, Obstacle::Leftovers);
                }
                _ => self.answered(cx, view, from, LeadState::Confirm(to + 1)),
            },
            (LeadState::Confirm(to), PurgeMessage::RaiseReply { epochs, .. })
                if epochs.first().is_some_and(|(_, reported)| reported.raised >= to) =>
            {
                self.answered(cx, view, from, LeadState::Delete(to));
            }
            (LeadState::Delete(_), PurgeMessage::Deleted { .. }) => {
                self.has_passed_fence = true;
                self.answered(cx, view, from, LeadState::Done);
            }
            _ => {}
        }
    }

    fn answered(&mut self, cx: &mut Context<'_>, view: View<'_>, from: NodeId, next: LeadState) {
        self.awaited.remove(&from);
        if self.awaited.is_empty() {
            self.enter(cx, view, next);
        }
    }

    fn abort(&mut self, node: NodeId, obstacle: Obstacle) {
        self.obstacle = Some((node, obstacle));
        self.stage = LeadState::Done;
    }

    fn enter(&mut self, cx: &mut Context<'_>, view: View<'_>, next: LeadState) {
        let state = view.state();
        self.stage = next;
        self.member_epochs.clear();
        self.awaited = match next {
            LeadState::Paused | LeadState::Find | LeadState::Done => BTreeSet::new(),
            LeadState::Gather(_) | LeadState::Raise(_) | LeadState::Confirm(_) => {
                state.members.keys().copied().collect()
            }
            LeadState::Agree(_) | LeadState::Delete(_) => {
                state.placed(self.partition).readers().iter().copied().collect()
            }
        };
        if flaw!(cx.config, purges_per_site) {
            self.awaited.retain(|&node| !view.members.is_remote(node));
        }
        self.op = cx.ids.operation();
        self.attempts = 0;
        self.sent_at = cx.now.monotonic;
        self.send_requests(cx);
    }

    fn send_requests(&self, cx: &mut Context<'_>) {
        let op = self.op;
        let partition = self.partition;
        let request = match self.stage {
            LeadState::Paused | LeadState::Find | LeadState::Done => return,
            LeadState::Gather(epoch) | LeadState::Raise(epoch) | LeadState::Confirm(epoch) => {
                PurgeMessage::Raise { op, to: vec![(partition, epoch)] }
            }
            LeadState::Agree(_) => {
                let rows =
                    self.rows.iter().map(|purgeable| (purgeable.row.clone(), purgeable.hash)).collect();
                PurgeMessage::Agree { op, partition, placement: self.placement, rows }
            }
            LeadState::Delete(epoch) => {
                let part =
                    |purgeable: &Purgeable| (purgeable.row.clone(), purgeable.hash, purgeable.what.clone());
                PurgeMessage::Delete { op, partition, epoch, rows: self.rows.iter().map(part).collect() }
            }
        };
        for &node in &self.awaited {
            cx.send(node, Body::Purge(request.clone()));
        }
    }
}
