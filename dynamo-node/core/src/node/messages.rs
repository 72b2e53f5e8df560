//! Routes messages from peers, and from this node to itself.

use shared::id::{Boot, NodeId};
use shared::token::PartitionId;

use super::{Arc, Body, Declared, Effects, Known, Node, Notice, Now, cx, known, progress, view};
use crate::durable::{Farewell, Kept};
use crate::input::shard_of_body;
use crate::message::{Compare, Delta, Digest, Envelope, Founding, Progress, Transfer};
use crate::metadata::{acceptor, gossip, memory};
use crate::pending::{AfterSync, Origin};
use crate::state::consensus::Consensus;
use crate::view::View;

impl Node {
    pub(super) fn peer(&mut self, now: Now, envelope: Envelope, effects: &mut Effects) {
        let Envelope { from, boot, to, edition, is_draining, body } = envelope;
        if to != self.me.node || from == self.me.node {
            return;
        }
        let mut cx = cx!(self, now, effects);
        let is_back = self.members.liveness.heard(from, boot, edition, &mut cx);
        self.members.liveness.drains(from, is_draining);
        // Do not request a version that is already being written.
        let is_stored = |edition| {
            self.declared.is_some()
                && self.durable_state.submitted().is_some_and(|kept| kept.declared.state.edition() == edition)
        };
        if let Some(edition) = edition.filter(|&edition| !self.has_left && !is_stored(edition)) {
            self.gossip.catch_up(&mut cx, known!(self), &self.members, from, edition);
        }
        if is_back {
            self.returned(now, from, effects);
        }
        match body {
            Body::Ping => cx!(self, now, effects).send(from, Body::Pong),
            Body::Pong | Body::Machine(_) => {}
            Body::Founding(said) => self.hear_bootstrap(now, from, said, effects),
            Body::Digest(digest) => self.hear_digest(now, from, &digest, effects),
            Body::Delta(delta) => self.hear_delta(now, delta, effects),
            Body::Farewell { version, for_good } => self.hear_farewell(now, version, for_good, effects),
            Body::AskHints { life } => self.hear_hints_asked(now, from, (boot, life), effects),
            body => self.hear_as_member(now, from, body, effects),
        }
    }

    /// Delivers the messages that this node sent to itself, for example as both proposer and acceptor.
    pub(super) fn hear_oneself(&mut self, now: Now, effects: &mut Effects) {
        while let Some(body) = self.own.pop_front() {
            self.hear_as_member(now, self.me.node, body, effects);
        }
    }

    fn hear_digest(&mut self, now: Now, from: NodeId, digest: &Digest, effects: &mut Effects) {
        if self.has_left {
            return;
        }
        let mut cx = cx!(self, now, effects);
        self.gossip.hear_digest(&mut cx, from, digest, known!(self), &mut self.members);
        self.count_on_from(now, digest.your_boot, effects);
    }

    /// Checks the boot number that a peer knows for this node. A higher one means that the store was wiped or
    /// restored, and may lack acknowledged writes (rule P7). The node then continues from that number
    /// (invariant M4).
    fn count_on_from(&mut self, now: Now, heard_of: Boot, effects: &mut Effects) {
        if heard_of <= self.boot {
            return;
        }
        self.boot = heard_of.next();
        let boot = self.boot;
        let lost_data = self.declared.is_some();
        if let Some(declared) = &self.declared {
            self.members.caught_up.begin(&declared.state, self.me.node, true);
            self.members.unheard.begin(&declared.state);
        }
        let note = |kept: &mut Kept| {
            kept.boot = boot;
            kept.lacks_data |= lost_data;
        };
        let mut cx = cx!(self, now, effects);
        memory::renew(&mut cx, &mut self.durable_state);
        self.durable_state.change(&mut cx, note, AfterSync::Nothing);
        if lost_data {
            let what = "peers have seen a later incarnation of this node: its store was restored from an old \
                 copy and will be rebuilt";
            cx.publish(Notice::Warning(what.to_owned()));
        }
    }

    fn hear_delta(&mut self, now: Now, delta: Delta, effects: &mut Effects) {
        for (node, of_node) in delta.actors {
            of_node.into_iter().for_each(|actor| self.actors.learn(node, actor));
        }
        if self.has_left || (self.declared.is_none() && self.bootstrap.is_promised(now.monotonic)) {
            return;
        }
        let dismissed_at = self.durable_state.dismissed_at().unwrap_or(0);
        if let Some(declared) = delta.declared.filter(|declared| declared.state.version > dismissed_at) {
            self.learn(now, declared, effects);
        }
    }

    /// Adopts a decided version if it is newer than the last submitted one. That keeps adoptions in order,
    /// and stops an older version from erasing a vote.
    fn learn(&mut self, now: Now, declared: Arc<Declared>, effects: &mut Effects) {
        let submitted = self.durable_state.submitted().map(|kept| &kept.declared);
        if let Some(newer) = gossip::newer_in(&self.me, declared, submitted) {
            let lacks_data = self.lacks_data_under(&newer);
            let mut cx = cx!(self, now, effects);
            self.durable_state.adopt(&mut cx, newer, lacks_data, Origin::Decided);
        }
    }

    /// Handles an eviction notice, unless this node's metadata is at least as new.
    fn hear_farewell(&mut self, now: Now, version: u64, for_good: bool, effects: &mut Effects) {
        let how = if for_good { Farewell::Left } else { Farewell::Dismissed { version } };
        let known = self.declared.as_ref().map(|declared| declared.state.version);
        let is_later = known.is_none_or(|known| version > known);
        let says_something = known.is_some() || for_good;
        if is_later && says_something && !self.has_left {
            self.part(now, how, effects);
        }
    }

    fn hear_bootstrap(&mut self, now: Now, from: NodeId, said: Founding, effects: &mut Effects) {
        let declared = self.declared.clone();
        let mut cx = cx!(self, now, effects);
        self.bootstrap.hear(&mut cx, &mut self.durable_state, from, said, declared.as_deref());
    }

    /// Handles a member's request for its hint count, and records its incarnation unless a later one is
    /// known.
    fn hear_hints_asked(&mut self, now: Now, from: NodeId, (boot, life): (Boot, u64), effects: &mut Effects) {
        if view!(self).is_none_or(|view| !view.state().members.contains_key(&from)) {
            return;
        }
        let is_new = self.members.incarnations.note(from, boot, life);
        let mut cx = cx!(self, now, effects);
        if is_new {
            let lives = self.members.incarnations.all();
            self.durable_state.change(&mut cx, |kept| kept.lives.clone_from(lives), AfterSync::Nothing);
        }
        self.hints.asked_by(&mut cx, from);
    }

    /// Routes the messages that only members exchange. They are dropped if either side is not a member.
    fn hear_as_member(&mut self, now: Now, from: NodeId, body: Body, effects: &mut Effects) {
        let is_member = |view: &View<'_>| view.state().members.contains_key(&from);
        if let (Body::Compare(said), Some(_)) = (&body, view!(self).filter(is_member))
            && let Some(epochs) = self.members.unheard.hear(said)
        {
            return self.follow(now, epochs, effects);
        }
        let Some(view) = view!(self).filter(is_member) else { return };
        let mut cx = cx!(self, now, effects);
        match body {
            Body::Stored { op, durability, .. } if self.hints.stored(&mut cx, view, from, op, durability) => {
            }
            Body::Outdated { op, raised } if self.hints.outdated(&mut cx, view, op, raised) => {}
            Body::HintsHeld { count, your_start } => {
                let version = view.version_of(from);
                if let Some((boot, life)) = your_start {
                    let is_another = boot == self.boot && life != self.ids.life();
                    self.count_on_from(now, if is_another { boot.next() } else { boot }, effects);
                }
                self.members.caught_up.voting.checked_by(from, version);
                self.members.caught_up.hints_at(&cx!(self, now, effects), from, count);
                self.settle(now, effects);
                self.compare(now, effects);
            }
            Body::Compare(said) => {
                let (transfers, me) = (&self.transfers, self.me.node);
                let is_fill = matches!(said, Compare::Roots { is_fill: true, .. });
                let has_whole_copy = |partition| {
                    // A new owner relies on its sources for votes too (rule P17).
                    let lacks_votes = view.members.caught_up.voting.lacks_votes_in(partition)
                        && (is_fill || view.state().placed(partition).is_filling(from));
                    !lacks_votes && transfers.has_whole_copy(view.state(), me, partition)
                };
                let equal = self.anti_entropy.hear(&mut cx, view, from, said, has_whole_copy);
                self.compared(now, equal, effects);
            }
            Body::AskClock(op) => cx.send(from, Body::Clock((op, now.wall))),
            Body::Clock((op, wall)) => self.members.clocks.hear(&cx, from, op, wall),
            Body::AskVersion(op) => {
                cx.send(from, Body::Version((op, acceptor::known_version(&self.durable_state, view.base))));
            }
            Body::Consensus(said) => self.hear_vote(now, from, said, effects),
            Body::Transfer(said) => self.hear_transfer(now, from, said, effects),
            Body::Reap(said) => self.reaper.hear(&mut cx, view, from, said),
            body => {
                if let Some(shard) = shard_of_body(&body, self.config.shards) {
                    self.in_shard(shard, now, effects, |mut turn| turn.hear(from, body));
                }
            }
        }
    }

    /// Advances the local purge epochs to those that peers report.
    fn follow(&mut self, now: Now, epochs: Vec<(PartitionId, u64)>, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        for (partition, heard) in epochs {
            cx.follow_epoch(view.raise(partition, heard));
        }
    }

    fn hear_vote(&mut self, now: Now, from: NodeId, said: Consensus, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        let Consensus::Answer(answer) = said else {
            return acceptor::hear(&mut cx, &mut self.durable_state, Some(view.base), from, said);
        };
        let decision = self.proposals.hear(&mut cx, view, from, answer);
        if let Some(declared) = decision {
            if declared.state.members.contains_key(&self.me.node) {
                self.learn(now, declared, effects);
            } else {
                let (state, me) = (&declared.state, self.me.node);
                let dismissed = Farewell::Dismissed { version: state.version };
                let how = if state.left.contains_key(&me) { Farewell::Left } else { dismissed };
                self.part(now, how, effects);
            }
        }
        self.put_to_the_vote(now, effects);
    }

    fn hear_transfer(&mut self, now: Now, from: NodeId, said: Transfer, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        match said {
            Transfer::Ask => {
                let begun = cx.counters.hints_kept;
                let memory = self.durable_state.submitted().and_then(|kept| kept.memory);
                let progress = progress(&self.transfers, &self.hints, &self.shards, view, begun);
                let progress = Progress { memory, ..progress };
                cx.send(from, Body::Transfer(Transfer::Progress(progress)));
            }
            Transfer::Progress(progress) => self.rebalance.hear(&cx, view, from, progress),
            Transfer::Verify { op, partition } => {
                self.transfers.verify_for(&cx, view, from, op, partition);
                self.move_partitions(now, effects);
            }
            Transfer::Verified { op } => {
                self.transfers.verified(from, op);
                self.move_partitions(now, effects);
            }
        }
    }
}
