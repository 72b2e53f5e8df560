//! Handles startup, the adoption of a metadata version, and removal from the cluster.

use super::{
    AntiEntropy, Arc, CaughtUp, Coordinator, Declared, Effects, Hints, LivenessTable, Node, Notice, Now,
    Proposals, Reaper, Rebalance, Repairs, Retirement, Transfers, base_of, cx, view,
};
use crate::durable::{Farewell, Kept};
use crate::effect::Effect;
use crate::membership::{Addresses, Unheard};
use crate::message::{Body, Founding};
use crate::pending::{AfterSync, Origin, Pending, PendingTable};

impl Node {
    /// Resumes from the persisted node state.
    pub(super) fn start_with(&mut self, now: Now, kept: Kept, lost_now: bool, effects: &mut Effects) {
        if lost_now {
            // Record both in the very first write, because the store reports the loss only until the node
            // state is next written.
            let mut cx = cx!(self, now, effects);
            let memory = Some(cx.entropy.draw_u64());
            let lose = |kept: &mut Kept| (kept.lacks_data, kept.memory) = (true, memory);
            self.durable_state.change(&mut cx, lose, AfterSync::Nothing);
        }
        let lacks_data = kept.lacks_data || lost_now;
        let state = &kept.declared.state;
        self.members.caught_up.begin(state, self.me.node, lacks_data);
        if lacks_data || state.is_joining(self.me.node) {
            self.members.unheard.begin(state);
        }
        if self.has_left {
            self.declared = Some(kept.declared);
            return effects.push(Effect::Publish(Notice::Left));
        }
        self.enter(now, kept.declared, effects);
        let mut cx = cx!(self, now, effects);
        self.hints.look(&mut cx);
        if let Some(view) = view!(self) {
            self.transfers.search(&mut cx!(self, now, effects), view);
        }
        self.tick(now, effects);
    }

    /// Whether to record data loss along with `newer`: either it is already known, or `newer` assigns this
    /// node partitions that it never received, which reveals a wipe.
    pub(super) fn lacks_data_under(&self, newer: &Declared) -> bool {
        match self.durable_state.submitted() {
            None => newer.state.answered_by(self.me.node).next().is_some(),
            Some(kept) if self.declared.is_some() => {
                let (caught_up, is_filled) =
                    (&self.members.caught_up, |partition| self.transfers.is_whole(partition));
                caught_up.lacks_data()
                    || (kept.lacks_data && caught_up.voting.lacks_votes())
                    || (self.config.flaws.abstention_is_data_loss && caught_up.voting.lacks_votes())
                    || caught_up.is_wiped_under(&newer.state, self.me.node, kept.memory, is_filled)
            }
            Some(kept) => kept.lacks_data,
        }
    }

    /// Activates a metadata version once it is synced.
    pub(super) fn adopted(
        &mut self,
        now: Now,
        declared: Arc<Declared>,
        origin: Origin,
        effects: &mut Effects,
    ) {
        let (state, me) = (&declared.state, self.me.node);
        let is_first = self.declared.is_none();
        if is_first {
            let lacks_data = self.durable_state.submitted().is_some_and(|kept| kept.lacks_data);
            match origin {
                Origin::Decided if self.config.flaws.trusts_first_version => {
                    self.members.caught_up.begin(state, me, lacks_data);
                }
                Origin::Decided => {
                    self.members.caught_up.begin_empty(state, me, lacks_data);
                    self.members.unheard.begin(state);
                }
                _ => self.members.caught_up.begin_bootstrapped(state, me),
            }
        }
        self.enter(now, declared, effects);
        if is_first && let Some(view) = view!(self) {
            // A joiner that was dismissed earlier may have leftover data.
            self.transfers.search(&mut cx!(self, now, effects), view);
        }
        let mut cx = cx!(self, now, effects);
        match origin {
            Origin::Initiator => self.bootstrap.stored(&mut cx, &mut self.durable_state),
            Origin::Bootstrapped { initiator, op } => {
                cx.send(initiator, Body::Founding(Founding::Adopted { op }));
            }
            Origin::Decided => {}
        }
        self.tick(now, effects);
    }

    /// Makes a metadata version current, and notifies every module.
    fn enter(&mut self, now: Now, declared: Arc<Declared>, effects: &mut Effects) {
        let before = self.declared.take();
        let (state, me) = (&declared.state, self.me.node);
        let others = state.members.keys().copied().filter(|&node| node != me);
        self.members.liveness.watch(others, now.monotonic);
        self.members.find_farthest();
        let belongs = |node| state.members.contains_key(&node) || state.left.contains_key(&node);
        self.members.waiting.retain(|node| !belongs(node));
        self.members.loads.retain(|node, _| state.members.contains_key(node));
        self.members.clocks.retain(|node| state.members.contains_key(node));
        self.members.programs.retain(|node, _| state.members.contains_key(node));
        state.members.keys().chain(state.left.keys()).for_each(|&node| self.actors.meet(node));
        self.members.addresses.entered(state);
        if let Some(before) = &before {
            let transfers = &self.transfers;
            let memory = self.durable_state.submitted().and_then(|kept| kept.memory);
            let memory = memory.filter(|_| !self.config.flaws.trusts_first_version);
            self.members
                .caught_up
                .moved([&before.state, state], me, memory, |partition| transfers.is_whole(partition));
        }
        let edition = state.edition();
        let base = base_of(&declared);
        self.base = Some(base);
        self.declared = Some(declared);
        effects.push(Effect::Publish(Notice::Adopted { version: edition.version }));
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.transfers.moved(&cx, view, before.as_ref().map(|before| &before.state));
        self.reaper.moved(view, cx.me.node);
        self.retirement.moved(&mut cx, view);
        if before.is_some() {
            self.hints.moved(&mut cx);
            self.tell_coordinators(now, effects, &Coordinator::moved);
        }
        self.proposals.entered(&mut cx!(self, now, effects), base);
    }

    /// Persists this node's removal. A node that has left stops serving. A dismissed joiner resets its state
    /// and waits to be admitted again.
    pub(super) fn part(&mut self, now: Now, how: Farewell, effects: &mut Effects) {
        // Versions that are still being written must not take effect after the eviction.
        let adopts = |pending: &Pending| matches!(pending, Pending::Keep(step) if matches!(**step, AfterSync::Adopt { .. }));
        self.pending.retain(|pending| !adopts(pending));
        let mut cx = cx!(self, now, effects);
        self.durable_state.change(&mut cx, |kept| kept.farewell = Some(how), AfterSync::Nothing);
        self.tell_coordinators(now, effects, &|coordinator, cx, _| coordinator.abandon(cx));
        match how {
            Farewell::Left => {
                self.has_left = true;
                cx!(self, now, effects).publish(Notice::Left);
            }
            Farewell::Dismissed { .. } => {
                self.declared = None;
                self.base = None;
                self.members.caught_up = CaughtUp::default();
                self.members.unheard = Unheard::default();
                self.members.liveness = LivenessTable::default();
                self.members.addresses = Addresses::default();
                self.proposals = Proposals::default();
                self.rebalance = Rebalance::default();
                self.hints = Hints::default();
                self.anti_entropy = AntiEntropy::default();
                self.reaper = Reaper::default();
                self.retirement = Retirement::default();
                self.repairs = Repairs::default();
                self.transfers = Transfers::default();
                self.pending.retain(|pending| matches!(pending, Pending::Keep(_)));
                self.shards.iter_mut().for_each(|shard| shard.pending = PendingTable::default());
                cx!(self, now, effects).publish(Notice::Dismissed);
                // Announce that this node is waiting, since an administrator may stage its join on any
                // member.
                self.gossip.hurry();
                self.gossip_round(now, effects);
            }
        }
    }
}
