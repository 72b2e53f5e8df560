//! Streams a partition to its new owner until that has every acknowledged write (rule P14).
//!
//! New writes arrive directly. Earlier ones are pulled from the old owners, once enough of those are fenced,
//! that is, reject requests of the old phase. Only fenced sources count, because any other could still accept
//! a write that bypasses the new owner. When the replication factor changes, owners that stay do the same.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::operation::TransferStage;

use super::space;
use crate::interface::exchange::{ExchangeProgress, ExchangeRequest, Purpose};
use crate::ring::phase::{Placed, majority_of};
use crate::time::Instant;
use crate::view::View;

/// The minimum interval between exchanges with one source.
const RETRY_MS: u64 = 500;

/// The incoming transfer of one partition.
#[derive(Debug)]
pub(super) struct Fill {
    pub(super) epoch: u64,
    /// Old owners with which an exchange has completed since the fence.
    compared: BTreeSet<NodeId>,
    /// Old owners that were themselves fenced when their latest exchange began.
    fenced: BTreeSet<NodeId>,
    tried: BTreeMap<NodeId, Instant>,
    /// Old owners that listed records but did not send them, with the count from the last attempt.
    unreadable: BTreeMap<NodeId, u64>,
    /// Whether the last exchange met a local row that cannot be read.
    has_unreadable_row: bool,
    pub(super) is_whole: bool,
    pub(super) source: Option<NodeId>,
    pub(super) received: ExchangeProgress,
    pub(super) stage: TransferStage,
    /// The old owners that a stalled stage waits for.
    pub(super) stalled_on: Vec<NodeId>,
    pub(super) since: Instant,
}

/// The inputs of a step, besides the cluster view.
#[derive(Debug, Clone, Copy)]
pub(super) struct FillOptions {
    pub(super) now: Instant,
    pub(super) is_paused: bool,
    pub(super) lacks_space: bool,
    #[cfg(feature = "flaws")]
    pub(super) flaws: crate::flaws::Flaws,
}

impl Fill {
    pub(super) fn new(epoch: u64, now: Instant) -> Self {
        Self {
            epoch,
            compared: BTreeSet::new(),
            fenced: BTreeSet::new(),
            tried: BTreeMap::new(),
            unreadable: BTreeMap::new(),
            has_unreadable_row: false,
            is_whole: false,
            source: None,
            received: ExchangeProgress::default(),
            stage: TransferStage::Queued,
            stalled_on: Vec::new(),
            since: now,
        }
    }

    /// Records a completed exchange that began after the fence.
    pub(super) fn compared_with(&mut self, peer: NodeId) {
        self.compared.insert(peer);
        self.unreadable.remove(&peer);
        self.has_unreadable_row = false;
    }

    /// Records the progress of an exchange.
    pub(super) fn record_progress(&mut self, peer: NodeId, progress: ExchangeProgress) {
        if progress.missing > 0 {
            self.unreadable.insert(peer, progress.missing);
        }
        self.has_unreadable_row |= progress.is_unmerged;
        self.received.records += progress.records;
        self.received.bytes += progress.bytes;
    }

    /// Marks the transfer as waiting for a slot.
    pub(super) fn queue(&mut self, now: Instant) {
        self.set_stage(TransferStage::Queued, now);
    }

    /// Updates the stage, and returns the next exchange to start, if any.
    pub(super) fn advance(
        &mut self,
        view: View<'_>,
        partition: PartitionId,
        placed: &Placed<'_>,
        options: FillOptions,
        is_running: impl Fn(ExchangeRequest) -> bool,
    ) -> Option<ExchangeRequest> {
        let state = view.state();
        let now = options.now;
        if options.is_paused {
            self.set_stage(TransferStage::Paused, now);
            return None;
        }
        if !state.is_fenced(placed, |node| view.version_of(node)) && !flaw!(options, fences_a_majority) {
            self.set_stage(TransferStage::Fencing, now);
            return None;
        }
        let me = view.members.me;
        if view.members.unknown_epochs.awaits_witness(state, &view.members.liveness, me, partition) {
            self.set_stage(TransferStage::Filling, now);
            return None;
        }
        let is_source =
            |node: &&NodeId| **node != me && !state.is_lost(**node) && view.members.is_not_down(**node);
        let mut sources: Vec<NodeId> = placed.current.iter().filter(is_source).copied().collect();
        // The first source sends nearly everything, so rotate that role among the near ones.
        sources.sort();
        let first = (partition.0 as usize).checked_rem(sources.len()).unwrap_or(0);
        sources.rotate_left(first);
        sources.sort_by_key(|&source| view.members.is_far(source));
        let is_fenced = |source: NodeId| view.version_of(source) >= placed.epoch;
        let is_lacking = |source: &NodeId| {
            !self.compared.contains(source) || (is_fenced(*source) && !self.fenced.contains(source))
        };
        let lacking: Vec<NodeId> = sources.iter().copied().filter(is_lacking).collect();
        // An owner that stays is a fenced source itself, unless it has lost data or votes.
        let stays = placed.current.contains(&me);
        let is_intact = !view.members.replicas.state(partition).lacks_votes();
        let counts = |node| {
            (node == me && is_intact) || (self.compared.contains(&node) && self.fenced.contains(&node))
        };
        let is_enough = if flaw!(options, fences_a_majority) {
            placed.current.iter().filter(|&&node| counts(node)).count() >= majority_of(placed.current.len())
        } else {
            state.has_sources(placed.current, counts)
        };
        if (lacking.is_empty() && is_enough)
            || flaw!(options, fills_nothing)
            || (stays && flaw!(options, stayers_skip_filling))
        {
            self.is_whole = true;
            self.source = None;
            self.set_stage(TransferStage::Filled, now);
            return None;
        }
        if lacking.is_empty() {
            let missing = placed.current.iter().filter(|&&node| !counts(node) && !state.is_lost(node));
            self.stalled_on = missing.copied().collect();
            let names: Vec<String> = self.stalled_on.iter().map(|&node| state.name_of(node)).collect();
            let reason = format!(
                "too few source replicas are reachable, intact and have stored the new ring; it waits for {}",
                names.join(", ")
            );
            self.set_stage(TransferStage::Stalled { reason }, now);
            return None;
        }
        if options.lacks_space {
            self.stalled_on.clear();
            self.set_stage(TransferStage::Stalled { reason: space::stall_reason(view) }, now);
            return None;
        }
        let stage = self.filling_from(view, &lacking);
        self.stalled_on =
            lacking.iter().copied().filter(|source| self.unreadable.contains_key(source)).collect();
        let epoch = placed.epoch;
        let request =
            |peer| ExchangeRequest { peer, partition, purpose: Purpose::Fill, epoch, wants_hints: false };
        if let Some(source) = lacking.iter().copied().find(|&source| is_running(request(source))) {
            self.source = Some(source);
            self.set_stage(stage, now);
            return None;
        }
        let may_be_tried =
            |source: &NodeId| self.tried.get(source).is_none_or(|tried| now >= tried.plus_ms(RETRY_MS));
        let next = lacking.into_iter().find(may_be_tried)?;
        self.tried.insert(next, now);
        self.compared.remove(&next);
        if is_fenced(next) {
            self.fenced.insert(next);
        } else {
            self.fenced.remove(&next);
        }
        self.source = Some(next);
        self.set_stage(stage, now);
        Some(request(next))
    }

    /// The stage while these sources remain: stalled if each of them has unreadable records.
    fn filling_from(&self, view: View<'_>, lacking: &[NodeId]) -> TransferStage {
        let unreadable = |source: &NodeId| Some((*source, *self.unreadable.get(source)?));
        let all: Option<Vec<(NodeId, u64)>> = lacking.iter().map(unreadable).collect();
        match all.as_deref() {
            Some(&[(source, records), ..]) => {
                let name = view.state().name_of(source);
                let reason = format!(
                    "{name} cannot read {records} of its records; they will be repaired once enough \
                     other replicas are reachable, as `dynamo-ctl repair status` shows"
                );
                TransferStage::Stalled { reason }
            }
            _ if self.has_unreadable_row => TransferStage::Stalled {
                reason: "it cannot read one of its own records; that will be repaired once all other replicas are \
                         reachable, as `dynamo-ctl repair status` shows".to_owned(),
            },
            _ => TransferStage::Filling,
        }
    }

    fn set_stage(&mut self, stage: TransferStage, now: Instant) {
        if self.stage != stage {
            self.stage = stage;
            self.since = now;
        }
    }
}
