//! Handles administrative requests about hints, and reports their status.

use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::admin::{Admin, Done};
use shared::wire::hint::{HintsKept, HintsView};

use super::{Discard, Handoff, Hints};
use crate::context::Context;
use crate::effect::Reply;
use crate::ids::CallId;
use crate::time::Instant;
use crate::view::View;

impl Hints {
    /// Whether this module handles the request.
    pub(crate) fn is_asked_for(admin: &Admin) -> bool {
        matches!(admin, Admin::SendHints { .. } | Admin::DropHints { .. })
    }

    /// Handles a request to deliver or drop hints.
    pub(crate) fn ask(&mut self, cx: &mut Context<'_>, view: View<'_>, call: CallId, admin: &Admin) {
        let begun = match *admin {
            Admin::SendHints { owner } => {
                self.send(cx, owner);
                Ok(())
            }
            Admin::DropHints { owner, accepts_loss } => self.give_up(cx, view, owner, accepts_loss),
            _ => Err(Failure::Malformed {
                reason: "internal error: the request reached the wrong handler".to_owned(),
            }),
        };
        cx.reply(call, Reply::Admin(begun.map(|()| Done::Begun)));
    }

    /// Forces a new pass for one owner or all. Running handoffs are unaffected.
    fn send(&mut self, cx: &mut Context<'_>, owner: Option<NodeId>) {
        self.looked_through.retain(|of, _| owner.is_some_and(|owner| owner != *of));
        self.look(cx);
    }

    fn give_up(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        owner: NodeId,
        accepts_loss: bool,
    ) -> Result<(), Failure> {
        let under_way = self.handoffs.get(&owner);
        if under_way.is_some_and(|handoff| handoff.discard().is_some()) {
            let name = view.state().name_of(owner);
            let reason = format!("the hints for {name} are already being dropped");
            return Err(Failure::Conflict { reason });
        }
        let discard = Discard::begin(cx, view, owner, accepts_loss)?;
        self.given_up.remove(&owner);
        let handoff = Handoff::new(owner, view.state().partitions, Some(discard), cx);
        self.handoffs.insert(owner, handoff);
        Ok(())
    }

    /// Builds the status from the store's counts. The daemon fills in the sizes.
    pub(crate) fn show(&mut self, now: Instant, owners: &[(NodeId, u64)]) -> HintsView {
        let kept = owners.iter().map(|&(owner, count)| {
            let (since, is_older) = self.kept_since.get(&owner).copied().unwrap_or((now, false));
            let bringing_home = self.handoffs.get(&owner).filter(|handoff| handoff.discard().is_none());
            HintsKept {
                owner,
                count,
                bytes: None,
                kept_ms: now.since_ms(since),
                is_older,
                delivered: bringing_home.map(|handoff| handoff.delivered),
            }
        });
        let under_way = self.handoffs.values().filter_map(Handoff::discard);
        let mut drops: Vec<_> =
            under_way.chain(self.given_up.values()).map(|drop| drop.shown().clone()).collect();
        drops.sort_by_key(|drop| drop.owner);
        HintsView { kept: kept.collect(), drops }
    }

    /// Updates the age of each owner's hints. Those in the first count predate this node's start.
    pub(super) fn note_since(&mut self, now: Instant) {
        let is_first = !std::mem::replace(&mut self.has_looked, true);
        self.kept_since.retain(|owner, _| self.owed.contains(owner));
        for &owner in &self.owed {
            self.kept_since.entry(owner).or_insert_with(|| (now, is_first));
        }
    }
}
