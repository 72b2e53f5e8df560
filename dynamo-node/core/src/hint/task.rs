//! Handles administrative requests about hints, and reports their status.

use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::hint::{HintsKept, HintsView};

use super::{Discard, Handoff, Hints};
use crate::context::Context;
use crate::time::Instant;
use crate::view::View;

impl Hints {
    /// Forces a new pass for one owner or all. Running handoffs are unaffected.
    pub(crate) fn send(&mut self, cx: &mut Context<'_>, owner: Option<NodeId>) {
        self.last_pass.retain(|of, _| owner.is_some_and(|owner| owner != *of));
        self.refresh_counts(cx);
    }

    pub(crate) fn drop_hints(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        owner: NodeId,
        accepts_loss: bool,
    ) -> Result<(), Failure> {
        let running = self.handoffs.get(&owner);
        if running.is_some_and(|handoff| handoff.discard().is_some()) {
            let name = view.state().name_of(owner);
            let reason = format!("the hints for {name} are already being dropped");
            return Err(Failure::Conflict { reason });
        }
        let discard = Discard::begin(cx, view, owner, accepts_loss)?;
        self.finished_drops.remove(&owner);
        let handoff = Handoff::new(owner, view, Some(discard), cx);
        self.handoffs.insert(owner, handoff);
        Ok(())
    }

    /// Builds the status from the store's counts. The daemon fills in the sizes.
    pub(crate) fn show(&self, now: Instant, owners: &[(NodeId, u64)]) -> HintsView {
        let kept = owners.iter().map(|&(owner, count)| {
            let (since, is_older) = self.kept_since.get(&owner).copied().unwrap_or((now, false));
            let delivering = self.handoffs.get(&owner).filter(|handoff| handoff.discard().is_none());
            HintsKept {
                owner,
                count,
                bytes: None,
                kept_ms: now.since_ms(since),
                is_older,
                delivered: delivering.map(|handoff| handoff.delivered),
            }
        });
        let running = self.handoffs.values().filter_map(Handoff::discard);
        let mut drops: Vec<_> =
            running.chain(self.finished_drops.values()).map(|drop| drop.status().clone()).collect();
        drops.sort_by_key(|drop| drop.owner);
        HintsView { kept: kept.collect(), drops }
    }

    /// How long there have been hints for an owner without a break.
    pub(crate) fn kept_ms(&self, now: Instant, owner: NodeId) -> u64 {
        self.kept_since.get(&owner).map_or(0, |&(since, _)| now.since_ms(since))
    }

    /// Updates the age of each owner's hints. Those in the first count predate this node's start.
    pub(super) fn update_ages(&mut self, now: Instant) {
        let is_first = !std::mem::replace(&mut self.has_counted, true);
        self.kept_since.retain(|owner, _| self.hinted_owners.contains(owner));
        for &owner in &self.hinted_owners {
            self.kept_since.entry(owner).or_insert_with(|| (now, is_first));
        }
    }
}
