//! Routes messages from peers, and from this node to itself.

use dynamo_types::id::{Boot, NodeId};
use dynamo_types::token::PartitionId;

use super::progress::{StoreWrites, progress};
use super::{
    Arc, Body, ClusterMetadata, Effects, GossipState, Node, Notice, Now, cx, known, metadata_view, view,
};
use crate::durable::{EvictionNotice, PersistentState};
use crate::interface::input::shard_of_body;
use crate::interface::message::{
    AntiEntropyMessage, BootstrapMessage, Delta, Digest, Envelope, Progress, PurgeMessage, Transfer,
};
use crate::interface::pending::{AfterSync, Origin};
use crate::metadata::consensus::Consensus;
use crate::metadata_sync::{acceptor, gossip, storage_id};
use crate::peers::Start;
use crate::view::View;

impl Node {
    pub(super) fn on_peer_message(&mut self, now: Now, envelope: Envelope, effects: &mut Effects) {
        if envelope.to != self.me.node || envelope.from == self.me.node {
            return;
        }
        if !self.is_shunned(now, &envelope, effects) {
            self.check_membership_by(&envelope);
            self.route_peer_message(now, envelope, effects);
        }
        self.update_service(now, effects);
    }

    fn route_peer_message(&mut self, now: Now, envelope: Envelope, effects: &mut Effects) {
        let Envelope { from, boot, version_id, is_draining, body, .. } = envelope;
        let has_new_version = self.members.liveness.version_id_of(from) != version_id;
        if (Boot(1)..boot).contains(&self.members.liveness.boot_of(from)) {
            self.members.on_restart(from);
        }
        // Messages on other streams may be older than the start of a drain, so they cannot end it.
        let is_probe = matches!(body, Body::Pong | Body::Probe(_) | Body::ProbeReply(_));
        if is_draining || is_probe || boot > self.members.liveness.boot_of(from) {
            self.members.liveness.set_draining(from, is_draining);
        }
        let mut cx = cx!(self, now, effects);
        let is_newly_up = self.members.liveness.on_message(from, boot, version_id, &mut cx);
        // Do not request a version that is already being written.
        let is_stored = |version_id| {
            self.metadata.is_some()
                && self
                    .durable_state
                    .submitted()
                    .is_some_and(|persisted| persisted.metadata.state.version_id() == version_id)
        };
        if let Some(version_id) = version_id.filter(|&version_id| !self.has_left && !is_stored(version_id)) {
            self.gossip.catch_up(&mut cx, known!(self), &self.members, from, version_id);
        }
        if has_new_version {
            self.advance_learning(now, effects);
        }
        if is_newly_up {
            self.on_peer_up(now, from, effects);
        }
        match body {
            Body::Probe(_) if self.is_serving_without_me(from) => {}
            Body::Ping | Body::Pong | Body::SlowDisk(_) | Body::Machine(_) => {}
            Body::Probe(sent_us) => {
                let disk_ms = self.disk_delay_ms(now);
                self.members.on_probe(&mut cx!(self, now, effects), from, sent_us, disk_ms);
            }
            Body::ProbeReply(reply) => {
                self.members.on_probe_reply(&cx!(self, now, effects), from, reply);
            }
            Body::Bootstrap(message) => self.on_bootstrap(now, from, message, effects),
            Body::Digest(digest) => self.on_digest(now, from, &digest, effects),
            Body::Delta(delta) => self.on_delta(now, from, delta, effects),
            Body::EvictionNotice { version, is_permanent } => {
                self.on_eviction_notice(now, (from, version_id), version, is_permanent, effects);
            }
            Body::AskHints { incarnation } => self.on_ask_hints(now, from, (boot, incarnation), effects),
            body @ Body::Forward { .. } => self.on_forward(now, (from, version_id), body, effects),
            body => self.route_member_message(now, from, body, effects),
        }
    }

    /// Delivers the messages that this node sent to itself, for example as both proposer and acceptor.
    pub(super) fn deliver_local_messages(&mut self, now: Now, effects: &mut Effects) {
        while let Some(body) = self.local_messages.pop_front() {
            self.route_member_message(now, self.me.node, body, effects);
        }
    }

    fn on_digest(&mut self, now: Now, from: NodeId, digest: &Digest, effects: &mut Effects) {
        if self.has_left {
            return;
        }
        let mut cx = cx!(self, now, effects);
        self.gossip.on_digest(&mut cx, from, digest, known!(self), &mut self.members);
        self.check_boot_number(now, digest.your_boot, effects);
    }

    /// Checks the boot number that a peer knows for this node. A higher one means that the store was wiped or
    /// restored, and may lack acknowledged writes (rule P7). The node then continues from that number
    /// (invariant M4).
    pub(super) fn check_boot_number(&mut self, now: Now, known_boot: Boot, effects: &mut Effects) {
        if known_boot <= self.boot {
            return;
        }
        self.boot = known_boot.next();
        let boot = self.boot;
        let lost_data = self.metadata.is_some();
        if let Some(metadata) = &self.metadata {
            self.members.enter(&metadata.state, Start::DataLoss);
        }
        let note = |persisted: &mut PersistentState| {
            persisted.boot = boot;
            persisted.lacks_data |= lost_data;
        };
        let mut cx = cx!(self, now, effects);
        storage_id::renew(&mut cx, &mut self.durable_state);
        self.durable_state.change(&mut cx, note, AfterSync::Nothing);
        if lost_data {
            let message = "peers have seen a later incarnation of this node: its store was restored from an old \
                 copy and will be rebuilt";
            cx.publish(Notice::Warning(message.to_owned()));
        }
    }

    fn on_delta(&mut self, now: Now, from: NodeId, delta: Delta, effects: &mut Effects) {
        for (node, of_node) in delta.actors {
            of_node.into_iter().for_each(|actor| self.actors.learn(node, actor));
        }
        if self.has_left || (self.metadata.is_none() && self.bootstrap.is_promised(now.monotonic)) {
            return;
        }
        if let Some(metadata) = delta.metadata
            && !self.durable_state.predates_dismissal(&metadata.state)
            && !self.discard_override(now, &metadata, effects)
        {
            self.learn(now, from, metadata, effects);
        }
    }

    /// Adopts a decided version if it is newer than the last submitted one. That keeps adoptions in order,
    /// and stops an older version from erasing a vote.
    fn learn(&mut self, now: Now, from: NodeId, metadata: Arc<ClusterMetadata>, effects: &mut Effects) {
        let submitted = self.durable_state.submitted().map(|persisted| &persisted.metadata);
        if let Some(newer) = gossip::accept_if_newer(&self.me, metadata, submitted) {
            if newer.state.is_expelled(self.me.node) {
                return self.evict(now, EvictionNotice::Left, effects);
            }
            let lacks_data = self.lacks_data_under(&newer);
            let mut cx = cx!(self, now, effects);
            if from != self.me.node {
                self.learning.received_from(from);
            }
            if let (Some(view), Some(ballot)) =
                (metadata_view!(self), acceptor::ballot_of(&self.durable_state, &newer.state))
            {
                self.witness.watch(&cx, view, ballot, &newer.state);
            }
            self.durable_state.adopt(&mut cx, newer, lacks_data, Origin::Decided);
        }
    }

    fn on_bootstrap(&mut self, now: Now, from: NodeId, message: BootstrapMessage, effects: &mut Effects) {
        let metadata = self.metadata.clone();
        let mut cx = cx!(self, now, effects);
        self.bootstrap.on_message(&mut cx, &mut self.durable_state, from, message, metadata.as_deref());
    }

    /// Handles a member's request for its hint count, and records its incarnation unless a later one is
    /// known.
    fn on_ask_hints(
        &mut self,
        now: Now,
        from: NodeId,
        (boot, incarnation): (Boot, u64),
        effects: &mut Effects,
    ) {
        if view!(self).is_none_or(|view| !view.state().members.contains_key(&from)) {
            return;
        }
        let is_new = self.members.incarnations.note(from, boot, incarnation);
        let mut cx = cx!(self, now, effects);
        if is_new {
            let incarnations = self.members.incarnations.all();
            self.durable_state.change(
                &mut cx,
                |persisted| persisted.incarnations.clone_from(incarnations),
                AfterSync::Nothing,
            );
            // It ignored any request from before it knew this node, and votes wait for its response.
            self.members.replicas.peers.request(&mut cx, from);
            if self.members.is_remote(from) {
                self.hints.restarted(&cx, from, self.members.measured_delay_ms([from]));
            }
        }
        self.hints.asked_by(&mut cx, from);
    }

    /// Routes the messages that only members exchange. They are dropped if either side is not a member.
    pub(super) fn route_member_message(&mut self, now: Now, from: NodeId, body: Body, effects: &mut Effects) {
        let is_member = |view: &View<'_>| view.state().members.contains_key(&from);
        if let Some(own) = self.metadata.as_ref()
            && view!(self).as_ref().is_some_and(is_member)
            && let Some(epochs) = self.members.on_epochs(&own.state, from, &body)
        {
            return self.follow_purge_epochs(now, epochs, effects);
        }
        let Some(view) = metadata_view!(self).filter(is_member) else { return };
        match body {
            Body::AskVersion(op) => {
                let known = acceptor::known_version(&self.durable_state, view.base);
                cx!(self, now, effects).send(from, Body::Version((op, known)));
            }
            Body::Consensus(message) => self.on_consensus(now, from, message, effects),
            body => self.route_data_message(now, from, body, effects),
        }
    }

    /// Routes a member's message about records, hints or partitions.
    fn route_data_message(&mut self, now: Now, from: NodeId, body: Body, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        match body {
            Body::Stored { op, durability, .. } if self.hints.stored(&mut cx, view, from, op, durability) => {
            }
            Body::Outdated { op, raised } if self.hints.outdated(&mut cx, view, from, op, raised) => {}
            Body::HintsHeld { count, your_incarnation, is_awaited } => {
                let version = view.version_of(from);
                if view.members.is_remote(from) {
                    self.members.site_backlog.on_report(&cx!(self, now, effects), from, count, is_awaited);
                }
                if let Some((boot, incarnation)) = your_incarnation {
                    let is_reused = boot == self.boot && incarnation != self.ids.incarnation();
                    self.check_boot_number(now, if is_reused { boot.next() } else { boot }, effects);
                }
                self.members.replicas.record_report(&cx!(self, now, effects), from, version, count);
                self.complete_catch_up(now, effects);
                self.advance_anti_entropy(now, effects);
            }
            Body::AntiEntropy(message) => {
                let transfers = &self.transfers;
                let me = self.me.node;
                let is_fill = matches!(message, AntiEntropyMessage::Roots { is_fill: true, .. });
                let has_complete_copy = |partition| {
                    // A new owner relies on its sources for votes too (rule P17).
                    let lacks_votes = view.members.replicas.state(partition).lacks_votes()
                        && (is_fill || view.state().placed(partition).is_filling(from));
                    !lacks_votes && transfers.has_complete_copy(view.state(), me, partition)
                };
                let equal = self.anti_entropy.on_message(&mut cx, view, from, message, has_complete_copy);
                self.on_exchanges_done(now, equal, effects);
            }
            Body::SyncPoint(Some(point)) => _ = self.members.sync.points.insert(from, point),
            Body::SyncPoint(None) => _ = self.members.sync.points.remove(&from),
            Body::AskClock(op) => {
                cx.send(from, Body::Clock((op, now.wall, self.members.clocks.compared_time(now))));
            }
            Body::Clock((op, wall, compared)) => {
                self.members.clocks.on_message(&cx, from, op, wall, compared);
            }
            Body::Transfer(message) => self.on_transfer(now, from, message, effects),
            Body::Purge(message) => {
                if let PurgeMessage::Delete { partition, .. } = message
                    && !flaw!(cx.config, repairs_during_purges)
                {
                    self.anti_entropy.purged(&cx, partition);
                }
                self.purger.on_message(&mut cx, view, from, message);
            }
            body => {
                if let Some(shard) = shard_of_body(&body, self.config.shards) {
                    self.in_shard(shard, now, effects, |mut scope| scope.on_message(from, body));
                }
            }
        }
    }

    /// Advances the local purge epochs to those that peers report.
    fn follow_purge_epochs(&mut self, now: Now, epochs: Vec<(PartitionId, u64)>, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        for (partition, peer_epoch) in epochs {
            cx.follow_epoch(view.raise(partition, peer_epoch));
        }
    }

    fn on_consensus(&mut self, now: Now, from: NodeId, message: Consensus, effects: &mut Effects) {
        let Some(view) = metadata_view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        let Consensus::Answer(answer) = message else {
            return acceptor::on_message(&mut cx, &mut self.durable_state, Some(view.base), from, message);
        };
        let decision = self.proposals.on_message(&mut cx, view, from, answer);
        // A node that the version removes keeps voting until a member has stored it, and sends an eviction notice.
        if let Some(metadata) = decision.filter(|metadata| !metadata.state.is_lost(self.me.node)) {
            self.learn(now, self.me.node, metadata, effects);
        }
        self.advance_proposals(now, effects);
    }

    fn on_transfer(&mut self, now: Now, from: NodeId, message: Transfer, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        match message {
            Transfer::Ask => {
                let storage_id = self.durable_state.submitted().and_then(|persisted| persisted.storage_id);
                let progress =
                    progress(&self.transfers, &self.hints, &self.shards, view, StoreWrites::of(&cx, view));
                let progress = Progress { storage_id, ..progress };
                cx.send(from, Body::Transfer(Transfer::Progress(progress)));
            }
            Transfer::Progress(progress) => self.rebalance.on_message(&cx, view, from, progress),
            Transfer::Verify { op, partition } => {
                self.transfers.verify_for(&cx, view, from, op, partition);
                self.advance_transfers(now, effects);
            }
            Transfer::Verified { op } => {
                self.transfers.verified(from, op);
                self.advance_transfers(now, effects);
            }
        }
    }
}
