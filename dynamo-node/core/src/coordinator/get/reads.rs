//! Sends a get's reads: first to the local store, then to the other replicas, and again to those that stay silent.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;

use super::super::refusal::Refusal;
use super::super::resend::ResendTimer;
use super::hedge_targets::hedge_after_ms;
use super::{Get, Phase, Targets};
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::Body;
use crate::interface::pending::Pending;
use crate::ring::preference::{PreferenceList, Target};
use crate::store::StoreQuery;
use crate::tally::Verdict;
use crate::time::Instant;
use crate::view::View;

impl Get {
    /// Chooses the replicas and queries them, starting with the local one.
    pub(super) fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> Result<(), Refusal> {
        let me = cx.me.node;
        let asked = read_targets(view, &self.list, self.settings.strict);
        asked.iter().for_each(|target| self.attempt.tally.await_node(target.node));
        self.log.absent(cx.now, view, &self.list.readers);
        if self.attempt.tally.verdict() == Verdict::Lost {
            let needed = self.attempt.tally.needed();
            let failure = Failure::QuorumNotMet { needed, reached: 0, uncompared: 0 };
            return Err(Refusal { failure, is_final: self.is_hopeless(view) });
        }
        let own = asked.iter().copied().find(|target| target.node == me);
        self.attempt.others = asked;
        self.hedge.targets.clear();
        self.attempt.others.retain(|target| target.node != me);
        let resend_after_ms = cx.config.forward_after_ms + self.measured_delay_ms(view);
        if let Phase::Collecting(collection) = &mut self.phase {
            collection.resend = ResendTimer::new(cx.now.monotonic, resend_after_ms);
        }
        self.attempt.remote_reads_at = Some(cx.now.monotonic.plus_ms(hedge_after_ms(cx, view)));
        if let Some(own) = own {
            self.log.asked(cx.now, me, own.fallback_for);
            let query = StoreQuery::Held { row: self.row.clone(), partition: view.partition_of(&self.row) };
            cx.query(query, Pending::Coordinator(op));
        } else {
            self.read_remote(cx, view, op);
        }
        Ok(())
    }

    /// Sends the local record's hash to the other replicas, which return their record only if it differs
    /// (rule P10).
    pub(super) fn read_remote(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        if self.attempt.remote_reads_at.take().is_some() {
            self.choose_source(cx, view);
            self.send_reads(cx, view, op, |_| true);
        }
    }

    /// Resends the read to the replicas that have not responded.
    fn resend_if_due(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let Phase::Collecting(collection) = &mut self.phase else { return };
        if cx.now.monotonic < collection.resend.at {
            return;
        }
        collection.resend = collection.resend.doubled(cx.now.monotonic);
        self.attempt.digests.give_up_on_source();
        let awaited: Vec<NodeId> = self
            .attempt
            .others
            .iter()
            .map(|target| target.node)
            .filter(|node| self.attempt.tally.awaits(*node))
            .collect();
        collection.resent.clone_from(&awaited);
        self.offer_known_hash(cx.me.node);
        self.send_reads(cx, view, op, |node| awaited.contains(&node));
    }

    /// Fires all expired timers. After a pause, several may be due together.
    pub(super) fn on_timer(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let now = cx.now.monotonic;
        if self.attempt.remote_reads_at.is_some_and(|at| now >= at) {
            self.read_remote(cx, view, op);
        }
        if self.attempt.retry_at.is_some_and(|retry_at| now >= retry_at) {
            self.attempt.retry_at = None;
            self.offer_known_hash(cx.me.node);
            let misplaced = std::mem::take(&mut self.attempt.misplaced);
            self.send_reads(cx, view, op, |node| misplaced.contains(&node));
        }
        self.resend_if_due(cx, view, op);
    }

    /// The extra timeout for far replicas.
    pub(super) fn allowance_ms(&self, view: View<'_>) -> u64 {
        view.members.allowance_ms(self.attempt.others.iter().map(|target| target.node))
    }

    pub(super) fn measured_delay_ms(&self, view: View<'_>) -> u64 {
        view.members.measured_delay_ms(self.attempt.others.iter().map(|target| target.node))
    }

    /// The earliest timer.
    pub(super) fn next_wake(&self) -> Instant {
        let soonest = match &self.phase {
            Phase::Collecting(collection) => collection.resend.at.min(collection.deadline),
            Phase::Repairing { until } => return *until,
        };
        let hedge_targets_at = (!self.hedge.targets.is_empty()).then_some(self.hedge.at);
        [
            self.attempt.retry_at,
            self.attempt.remote_reads_at,
            hedge_targets_at,
            self.attempt.digests.fetch_at(),
        ]
        .into_iter()
        .flatten()
        .fold(soonest, Instant::min)
    }

    pub(super) fn send_reads(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        wanted: impl Fn(NodeId) -> bool,
    ) {
        for target in self.attempt.others.iter().filter(|target| wanted(target.node)) {
            let row = self.row.clone();
            let epoch = self.list.epoch;
            self.log.asked(cx.now, target.node, target.fallback_for);
            let known = self.attempt.known;
            let is_poll = self.is_poll;
            let wants_digest = self.wants_digest(view, target.node);
            // Only a hedged read saves the replica its disk read. The others also find corrupt copies.
            let known_leaf =
                if self.hedge.is_planned && known.is_some() { self.attempt.known_leaf } else { None };
            let fence = if target.fallback_for.is_none() { self.fence } else { None };
            cx.send(
                target.node,
                Body::Read { op, row, epoch, known, is_poll, wants_digest, known_leaf, fence },
            );
        }
    }
}

/// The owners that are not down and, unless the request is strict, fallbacks for those that are not up.
fn read_targets(view: View<'_>, list: &PreferenceList, strict: bool) -> Targets {
    let may_answer = |node: &NodeId| view.members.is_not_down(*node);
    let owners = list.readers.iter().copied().filter(may_answer);
    let mut asked: Targets = owners.map(|node| Target { node, fallback_for: None }).collect();
    if !strict && !list.readers.iter().all(|&owner| view.members.is_up(owner)) {
        let ring = &view.state().ring;
        let is_up = |node| {
            view.members.is_up(node) && (!view.members.is_remote(node) || list.readers.contains(&node))
        };
        let rank = |owner, node| view.fallback_rank(owner, node);
        let targets = list.sloppy_targets(&list.readers, ring, is_up, rank);
        asked.extend(targets.into_iter().filter(|target| target.fallback_for.is_some()));
    }
    asked
}
