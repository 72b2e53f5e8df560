//! Handles startup, the adoption of a metadata version, and removal from the cluster.

use dynamo_types::error::Failure;

use super::{
    AntiEntropy, Arc, ClusterMetadata, Coordinator, Effects, Hints, Learning, Node, Notice, Now, Proposals,
    Purger, Rebalance, Repairs, Retirement, Transfers, base_of, cx, metadata_view, view,
};
use crate::durable::{EvictionNotice, PersistentState};
use crate::interface::effect::{Departure, Effect};
use crate::interface::message::{Body, BootstrapMessage};
use crate::interface::pending::{AfterSync, Origin, Pending, PendingTable};
use crate::peers::Start;

impl Node {
    /// Resumes from the persisted node state.
    pub(super) fn resume(
        &mut self,
        now: Now,
        persisted: PersistentState,
        lost_now: bool,
        effects: &mut Effects,
    ) {
        if lost_now {
            // Record both in the very first write, because the store reports the loss only until the node
            // state is next written.
            let mut cx = cx!(self, now, effects);
            let storage_id = Some(cx.entropy.draw_u64());
            let mark_lost = |persisted: &mut PersistentState| {
                persisted.lacks_data = true;
                persisted.storage_id = storage_id;
            };
            self.durable_state.change(&mut cx, mark_lost, AfterSync::Nothing);
        }
        let lacks_data = persisted.lacks_data || lost_now;
        let state = &persisted.metadata.state;
        self.members.enter(state, if lacks_data { Start::DataLoss } else { Start::Restart });
        if let Some(point) = persisted.sync_point
            && !lacks_data
        {
            self.members.sync.points.insert(self.me.node, point);
        }
        if self.has_left {
            self.base = Some(base_of(&persisted.metadata));
            self.metadata = Some(persisted.metadata);
            return effects.push(Effect::Publish(Notice::Left));
        }
        self.activate_metadata(now, persisted.metadata, effects);
        self.begin_membership_check(now);
        self.resume_data(now, effects);
        self.tick(now, effects);
    }

    /// Looks for the hints and old copies that an earlier incarnation has left.
    fn resume_data(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.hints.refresh_counts(&mut cx);
        self.transfers.search(&mut cx, view);
    }

    /// Whether to record data loss along with `newer`: either it is already known, or `newer` assigns this
    /// node partitions that it never received, which reveals a wipe.
    pub(super) fn lacks_data_under(&self, newer: &ClusterMetadata) -> bool {
        let serves = |metadata: &ClusterMetadata| metadata.state.served_by(self.me.node).next().is_some();
        match self.durable_state.submitted() {
            None => serves(newer),
            Some(persisted) if self.metadata.is_some() => {
                let replicas = &self.members.replicas;
                let is_filled = |partition| self.transfers.is_whole(partition);
                replicas.lacks_data()
                    || (persisted.lacks_data && replicas.lacks_votes())
                    || (flaw!(self.config, abstention_is_data_loss) && replicas.lacks_votes())
                    || replicas.lacks_data_under(&newer.state, persisted.storage_id, is_filled)
            }
            Some(persisted) if flaw!(self.config, trusts_first_version) => persisted.lacks_data,
            // The first version is still being written, so nothing has been received under it.
            Some(persisted) => persisted.lacks_data || (serves(newer) && !serves(&persisted.metadata)),
        }
    }

    /// Activates a metadata version once it is synced.
    pub(super) fn on_metadata_synced(
        &mut self,
        now: Now,
        metadata: Arc<ClusterMetadata>,
        origin: Origin,
        effects: &mut Effects,
    ) {
        let is_first = self.metadata.is_none();
        let awaited_upgrade = !is_first && view!(self).is_none();
        if is_first {
            let has_lost_data = self.durable_state.submitted().is_some_and(|persisted| persisted.lacks_data);
            let start = match origin {
                Origin::Decided if flaw!(self.config, trusts_first_version) && !has_lost_data => {
                    Start::Restart
                }
                Origin::Decided => Start::Empty { has_lost_data },
                _ => Start::Bootstrap,
            };
            self.members.enter(&metadata.state, start);
        }
        self.activate_metadata(now, metadata, effects);
        if origin == Origin::Restored {
            self.on_override_discarded(now, effects);
        }
        if is_first && let Some(view) = view!(self) {
            // A joiner that was dismissed earlier may have leftover data.
            self.transfers.search(&mut cx!(self, now, effects), view);
        }
        if awaited_upgrade {
            self.resume_data(now, effects);
            for node in self.members.liveness.up().collect::<Vec<_>>() {
                self.on_peer_up(now, node, effects);
            }
        }
        let mut cx = cx!(self, now, effects);
        match origin {
            Origin::Initiator => self.bootstrap.stored(&mut cx, &mut self.durable_state),
            Origin::Bootstrapped { initiator, op } => {
                cx.send(initiator, Body::Bootstrap(BootstrapMessage::Adopted { op }));
            }
            Origin::Decided | Origin::Restored => {}
        }
        self.resume_early_requests(now, effects);
        self.tick(now, effects);
    }

    /// Makes a metadata version current, and notifies every module.
    fn activate_metadata(&mut self, now: Now, metadata: Arc<ClusterMetadata>, effects: &mut Effects) {
        let before = self.metadata.take();
        let state = &metadata.state;
        let me = self.me.node;
        let others = state.members.keys().copied().filter(|&node| node != me);
        self.members.liveness.watch(others, now.monotonic);
        self.members.on_members_changed(&metadata.state);
        #[cfg(feature = "flaws")]
        self.members.replicas.flaws.clone_from(&self.config.flaws);
        let belongs = |node| state.members.contains_key(&node) || state.left.contains_key(&node);
        self.members.waiting.retain(|node| !belongs(node));
        self.members.loads.retain(|node, _| state.members.contains_key(node));
        self.members.clocks.retain(|node| state.members.contains_key(node));
        self.members.programs.retain(|node, _| state.members.contains_key(node));
        state.members.keys().chain(state.left.keys()).for_each(|&node| self.actors.add_node(node));
        self.members.addresses.metadata_changed(state);
        if let Some(before) = &before {
            self.members.rivals.metadata_changed(&before.state, state);
            let transfers = &self.transfers;
            let storage_id = self.durable_state.submitted().and_then(|persisted| persisted.storage_id);
            let storage_id = if flaw!(self.config, trusts_first_version) { None } else { storage_id };
            self.members.replicas.metadata_changed([&before.state, state], storage_id, |partition| {
                transfers.is_whole(partition)
            });
        }
        let version_id = state.version_id();
        let base = base_of(&metadata);
        self.base = Some(base);
        self.metadata = Some(metadata);
        effects.push(Effect::Publish(Notice::Adopted { version: version_id.version }));
        self.check_metadata(before.as_ref().map(|before| &before.state), effects);
        let before = before.as_ref().map(|before| &before.state);
        if let Some(view) = view!(self) {
            let mut cx = cx!(self, now, effects);
            self.transfers.metadata_changed(&cx, view, before);
            self.purger.metadata_changed(view, cx.me.node);
            self.retirement.metadata_changed(&mut cx, view);
        }
        let Some(view) = metadata_view!(self) else { return };
        self.proposals.metadata_changed(view);
        let Some(before) = before else { return };
        self.learning.metadata_changed(&mut cx!(self, now, effects), view, before);
        if let Some(view) = view!(self) {
            self.hints.metadata_changed(&mut cx!(self, now, effects), view);
            self.for_each_coordinator(now, effects, &Coordinator::metadata_changed);
        }
    }

    /// Persists this node's removal. A node that has left stops serving. A dismissed joiner resets its state
    /// and waits to be admitted again.
    pub(super) fn evict(&mut self, now: Now, notice: EvictionNotice, effects: &mut Effects) {
        // Versions that are still being written must not take effect after the eviction.
        let adopts = |pending: &Pending| matches!(pending, Pending::Keep(step) if matches!(**step, AfterSync::Adopt { .. }));
        self.pending.retain(|pending| !adopts(pending));
        let mut cx = cx!(self, now, effects);
        if let Some(view) = metadata_view!(self) {
            let node = cx.name();
            let refusal = if notice == EvictionNotice::Left {
                Failure::Left { node }
            } else {
                Failure::Waiting { node }
            };
            self.proposals.evicted(&mut cx, view, &refusal);
        }
        self.durable_state.change(
            &mut cx,
            |persisted| persisted.eviction_notice = Some(notice),
            AfterSync::Nothing,
        );
        self.for_each_coordinator(now, effects, &|coordinator, cx, _| coordinator.abandon(cx));
        match notice {
            EvictionNotice::Left => {
                self.has_left = true;
                self.responds_until = now.monotonic.plus_ms(self.config.down_after_ms);
                cx!(self, now, effects).publish(Notice::Left);
            }
            EvictionNotice::Dismissed { .. } => {
                self.metadata = None;
                self.base = None;
                self.members.leave();
                self.proposals = Proposals::default();
                self.learning = Learning::default();
                self.membership_check = None;
                self.rebalance = Rebalance::default();
                self.hints = Hints::default();
                self.anti_entropy = AntiEntropy::default();
                self.purger = Purger::default();
                self.retirement = Retirement::default();
                self.repairs = Repairs::default();
                self.transfers = Transfers::default();
                self.pending.retain(|pending| matches!(pending, Pending::Keep(_)));
                self.shards.iter_mut().for_each(|shard| shard.pending = PendingTable::default());
                cx!(self, now, effects).publish(Notice::Dismissed);
                cx!(self, now, effects).publish(Notice::Departure(Departure::Staying));
                // Announce that this node is waiting, since an administrator may stage its join on any
                // member.
                self.gossip.hurry();
                self.gossip_round(now, effects);
            }
        }
    }
}
