//! Starts and stops serving clients, as this node's membership changes.

use dynamo_types::id::NodeId;

use super::{Effects, Node, Notice, Now, cx, metadata_view, view};
use crate::admin::required_upgrade;
use crate::interface::effect::Service;
use crate::interface::message::{Body, Envelope};
use crate::peers::MembershipCheck;

impl Node {
    /// Whether this member serves clients.
    pub fn service(&self) -> Service {
        self.members.service
    }

    /// Why this node serves nothing and what to do, if its metadata is too old.
    pub(super) fn upgrade_refusal(&self) -> Option<String> {
        let view = metadata_view!(self).filter(|view| view.state().requires_upgrade())?;
        Some(required_upgrade::explain(&self.me, view, self.proposals.blocker()))
    }

    /// The same text, but only if an operator has to act.
    pub fn upgrade_obstacle(&self) -> Option<String> {
        let view = metadata_view!(self)?;
        if self.members.service != Service::AwaitingUpgrade {
            return None;
        }
        let is_imminent = required_upgrade::is_possible(&self.me, view) && self.proposals.blocker().is_none();
        if is_imminent { None } else { self.upgrade_refusal() }
    }

    /// Whether a peer serves while this node awaits the upgrade. Its probes then go unanswered, so that its requests do
    /// not wait for this node.
    pub(super) fn is_serving_without_me(&self, peer: NodeId) -> bool {
        view!(self).is_none()
            && metadata_view!(self).is_some()
            && self.members.programs.get(&peer).is_some_and(required_upgrade::serves_old_metadata)
    }

    pub(super) fn is_checking_membership(&self) -> bool {
        self.members.service == Service::Checking && !self.has_left
    }

    pub(super) fn resume_held_requests(&mut self, now: Now, effects: &mut Effects) {
        if self.shards.iter().all(|shard| shard.held.is_empty()) {
            return;
        }
        for id in self.config.shards.ids() {
            self.in_shard(id, now, effects, |mut scope| scope.resume_held());
        }
    }

    pub(super) fn advance_departure(&mut self, now: Now, effects: &mut Effects) {
        let is_departing = self.metadata.as_ref().is_some_and(|own| own.state.is_departing(self.me.node));
        if let Some(stage) = self.members.departure.advance(&self.config, now.monotonic, is_departing) {
            cx!(self, now, effects).publish(Notice::Departure(stage));
        }
    }

    /// This node was paused for long enough to be declared lost, and to miss the writes of other sites.
    pub(super) fn on_long_pause(&mut self, now: Now) {
        self.begin_membership_check(now);
        if let Some(metadata) = &self.metadata {
            self.members.site_backlog.begin(&metadata.state, self.me.node);
        }
    }

    /// Serves no client until peers have shown that this node is still a member.
    pub(super) fn begin_membership_check(&mut self, now: Now) {
        self.membership_check = Some(MembershipCheck::begin(now.monotonic));
    }

    /// Counts a message towards the check. Its sender is not shunned.
    pub(super) fn check_membership_by(&mut self, envelope: &Envelope) {
        let (Some(check), Some(metadata)) = (&mut self.membership_check, &self.metadata) else { return };
        let state = &metadata.state;
        if state.members.contains_key(&envelope.from)
            && envelope.version_id.is_none_or(|id| state.includes(id))
        {
            let is_serving = matches!(&envelope.body, Body::ProbeReply(reply) if !reply.is_checking);
            check.on_response(envelope.from, is_serving && envelope.version_id.is_some());
        }
    }

    pub(super) fn update_service(&mut self, now: Now, effects: &mut Effects) {
        let Some(metadata) = &self.metadata else { return };
        let clocks = &self.members.clocks;
        self.membership_check
            .take_if(|check| check.is_over(&metadata.state, self.me.node, clocks, now.monotonic));
        let service = if self.members.rivals.have_removed_me() {
            Service::Suspended
        } else if self.membership_check.is_some() {
            Service::Checking
        } else if metadata.state.requires_upgrade() {
            Service::AwaitingUpgrade
        } else {
            Service::Serving
        };
        let before = std::mem::replace(&mut self.members.service, service);
        if service != before {
            cx!(self, now, effects).publish(Notice::Service { before, service });
        }
    }
}
