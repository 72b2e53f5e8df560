//! Hands a partition from one coordinator to the next, by Ricart-Agrawala mutual exclusion with retained grants.
//!
//! Of any two members, at most one has the other's grant. A coordinator needs those of all responsive members, and keeps
//! them until one claims the partition back. So a stable cluster sends no messages, and order does not depend on routing.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::POLL_MS;
use super::candidates::is_active;
use crate::context::Context;
use crate::interface::message::{Body, Turn};
use crate::time::Instant;
use crate::view::View;

/// This node's right to coordinate one partition.
#[derive(Debug)]
pub(super) struct Grants {
    partition: PartitionId,
    /// The expiry of each received grant. Only those assumed after a timeout expire.
    received: BTreeMap<NodeId, Instant>,
    /// The tickets of other nodes' unanswered claims.
    deferred: BTreeMap<NodeId, u64>,
    own: Option<Claim>,
    highest_ticket: u64,
}

#[derive(Debug, Clone, Copy)]
struct Claim {
    ticket: u64,
    began: Instant,
    resend_at: Instant,
    /// The newest cluster metadata that a granting node had. Its writes may depend on that.
    version: u64,
}

impl Grants {
    pub(super) fn new(partition: PartitionId) -> Self {
        Self { partition, received: BTreeMap::new(), deferred: BTreeMap::new(), own: None, highest_ticket: 0 }
    }

    /// Whether no claim is open.
    pub(super) fn is_settled(&self) -> bool {
        self.own.is_none() && self.deferred.is_empty()
    }

    /// Whether writes may start.
    pub(super) fn is_held(&self, cx: &Context<'_>, view: View<'_>) -> bool {
        self.is_settled() && self.missing(cx, view).next().is_none()
    }

    /// Opens a claim, unless one is open.
    pub(super) fn claim(&mut self, cx: &Context<'_>) {
        if self.own.is_none() {
            // The time keeps the tickets of different incarnations apart.
            self.highest_ticket = self.highest_ticket.saturating_add(1).max(cx.cluster_time.0);
            let now = cx.now.monotonic;
            self.own = Some(Claim { ticket: self.highest_ticket, began: now, resend_at: now, version: 0 });
        }
    }

    pub(super) fn claimed_by(&mut self, node: NodeId, ticket: u64) {
        self.highest_ticket = self.highest_ticket.max(ticket);
        let latest = self.deferred.entry(node).or_default();
        *latest = ticket.max(*latest);
    }

    pub(super) fn granted_by(&mut self, view: View<'_>, node: NodeId, ticket: u64) {
        if let Some(own) = self.own.as_mut().filter(|own| own.ticket == ticket) {
            own.version = own.version.max(view.version_of(node));
            self.received.insert(node, Instant(u64::MAX));
        }
    }

    /// Whether this node's own claim has timed out.
    pub(super) fn is_overdue(&self, cx: &Context<'_>) -> bool {
        self.own.is_some_and(|own| cx.now.monotonic.since_ms(own.began) >= cx.config.retry_after_ms)
    }

    /// When the open claim began, if it waits for a node that is lagging.
    pub(super) fn held_up_since(&self, cx: &Context<'_>, view: View<'_>) -> Option<Instant> {
        let began = self.own?.began;
        self.missing(cx, view).any(|node| view.members.responses.is_lagging(node)).then_some(began)
    }

    /// Whether another node's claim precedes this node's own.
    pub(super) fn is_wanted(&self, me: NodeId) -> bool {
        self.deferred.iter().any(|(&node, &ticket)| precedes((ticket, node), self.own, me))
    }

    /// Grants the claims that precede this node's own. No write may be running.
    pub(super) fn grant(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let own = self.own;
        let me = cx.me.node;
        let token = view.arc(self.partition).first;
        for (node, ticket) in self.deferred.extract_if(.., |&node, ticket| precedes((*ticket, node), own, me))
        {
            self.received.remove(&node);
            cx.send(node, Body::Turn(Turn::Grant { token, ticket }));
            if let Some(own) = &mut self.own {
                own.resend_at = cx.now.monotonic;
            }
        }
    }

    /// Asks for the grants that the open claim lacks. Returns whether it has just succeeded.
    pub(super) fn pursue(&mut self, cx: &mut Context<'_>, view: View<'_>) -> bool {
        let Some(own) = self.own else { return false };
        if self.is_wanted(cx.me.node) {
            return false;
        }
        let now = cx.now.monotonic;
        let missing = self.missing(cx, view).collect::<Vec<_>>();
        let waited_ms = now.since_ms(own.began);
        let is_impaired = !missing.is_empty()
            && waited_ms >= handover_ms(view)
            && missing.iter().all(|&node| has_lasting_fault(cx, view, node));
        if (missing.is_empty() && view.state().version >= own.version) || self.is_overdue(cx) || is_impaired {
            // A member that answers probes but no claims must not delay every write.
            self.received
                .extend(missing.into_iter().map(|node| (node, now.plus_ms(cx.config.down_after_ms))));
            self.own = None;
            return true;
        }
        if now >= own.resend_at {
            let claim = Turn::Claim { token: view.arc(self.partition).first, ticket: own.ticket };
            missing.into_iter().for_each(|node| cx.send(node, Body::Turn(claim.clone())));
            self.own = Some(Claim { resend_at: now.plus_ms(POLL_MS + waited_ms / 2), ..own });
        }
        false
    }

    /// The members whose grant is missing. Former owners and fallbacks coordinate too, so all members of this
    /// site count.
    fn missing(&self, cx: &Context<'_>, view: View<'_>) -> impl Iterator<Item = NodeId> {
        view.state().members.keys().copied().filter(move |&node| {
            node != cx.me.node
                && self.received.get(&node).is_none_or(|&until| until <= cx.now.monotonic)
                && !view.members.is_far(node)
                && is_active(cx, view, self.partition, node)
        })
    }
}

/// How long a healthy node takes to finish its writes and grant a claim.
pub(super) fn handover_ms(view: View<'_>) -> u64 {
    POLL_MS + view.members.responses.write_jitter_ms()
}

/// Updates keep their order through a brief stall.
fn has_lasting_fault(cx: &Context<'_>, view: View<'_>, node: NodeId) -> bool {
    let responses = &view.members.responses;
    responses.is_lagging(node)
        && responses
            .outlier(node, cx.now.monotonic)
            .is_some_and(|outlier| outlier.since_ms >= cx.config.suspect_after_ms)
}

fn precedes(other: (u64, NodeId), own: Option<Claim>, me: NodeId) -> bool {
    own.is_none_or(|own| other < (own.ticket, me))
}
