//! Handles administrative requests about hints, and reports their status.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::hint::{HintsKept, HintsView};

use super::{Discard, Handoff, Hints};
use crate::context::Context;
use crate::time::Instant;
use crate::view::View;

impl Hints {
    /// Forces a new pass for one owner or all. Running handoffs are unaffected.
    pub(crate) fn send(&mut self, cx: &mut Context<'_>, owner: Option<NodeId>) {
        for (&of, hints) in &mut self.owners {
            if owner.is_none_or(|owner| owner == of) {
                hints.last_pass = None;
            }
        }
        self.refresh_counts(cx);
    }

    pub(crate) fn drop_hints(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        owner: NodeId,
        accepts_loss: bool,
    ) -> Result<(), Failure> {
        let running = self.owners.get(&owner).and_then(|hints| hints.handoff.as_ref());
        if running.is_some_and(|handoff| handoff.discard().is_some()) {
            let name = view.state().name_of(owner);
            let reason = format!("the hints for {name} are already being dropped");
            return Err(Failure::Conflict { reason });
        }
        let discard = Discard::begin(cx, view, owner, accepts_loss)?;
        let hints = self.of(owner);
        hints.finished_drop = None;
        hints.handoff = Some(Handoff::new(owner, view, Some(discard), cx));
        Ok(())
    }

    /// Builds the status from the store's counts. The daemon fills in the sizes.
    pub(crate) fn show(&self, now: Instant, owners: &[(NodeId, u64)]) -> HintsView {
        let kept = owners.iter().map(|&(owner, count)| {
            let hints = self.owners.get(&owner);
            let running = hints.and_then(|hints| hints.handoff.as_ref());
            let delivering = running.filter(|handoff| handoff.discard().is_none());
            HintsKept {
                owner,
                count,
                bytes: None,
                kept_ms: self.kept_ms(now, owner),
                is_older: hints.and_then(|hints| hints.age).is_some_and(|age| age.predates_start),
                delivered: delivering.map(|handoff| handoff.delivered),
            }
        });
        let drops = self.owners.values().filter_map(|hints| {
            let running = hints.handoff.as_ref().and_then(Handoff::discard);
            running.or(hints.finished_drop.as_ref())
        });
        HintsView { kept: kept.collect(), drops: drops.map(|drop| drop.status().clone()).collect() }
    }

    /// How long there have been hints for an owner without a break.
    pub(crate) fn kept_ms(&self, now: Instant, owner: NodeId) -> u64 {
        self.owners.get(&owner).and_then(|hints| hints.age).map_or(0, |age| now.since_ms(age.since))
    }
}
