//! What this node tracks about the hints for one owner.

use dynamo_types::id::NodeId;

use super::discard::Discard;
use super::handoff::Handoff;
use crate::metadata::ClusterState;
use crate::time::{Instant, Now};
use crate::view::View;

/// A restarted site stops waiting for hints that this many passes have failed to deliver.
pub(super) const PASSES_MAX: u8 = 3;

/// The metadata that routing depends on while an owner is down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Routing {
    ring_version: u64,
    deleted_buckets: usize,
}

impl Routing {
    pub(super) fn of(state: &ClusterState) -> Self {
        Self { ring_version: state.ring_version, deleted_buckets: state.retired.len() }
    }
}

/// Since when an owner has continuously had hints here.
#[derive(Debug, Clone, Copy)]
pub(super) struct Age {
    pub(super) since: Instant,
    pub(super) predates_start: bool,
}

#[derive(Debug, Default)]
pub(super) struct OwnerHints {
    /// Whether the last count found hints, and no pass has delivered them since.
    pub(super) may_exist: bool,
    pub(super) age: Option<Age>,
    /// The running pass.
    pub(super) handoff: Option<Handoff>,
    /// The routing at the end of the last complete pass, unless that left stranded hints.
    pub(super) last_pass: Option<Routing>,
    /// On a leaving node, the hints that the last pass could not hand off.
    pub(super) undeliverable: u64,
    /// The hints that the last pass found stranded. Zero after a deletion or a metadata change, which may outdate it.
    pub(super) stranded: u64,
    /// The last finished `hint drop`.
    pub(super) finished_drop: Option<Discard>,
    /// Whether the owner is up again, and no pass has ended since.
    pub(super) has_returned: bool,
    /// Whether the owner is told the number of its hints until none remain.
    pub(super) wants_reports: bool,
    /// The passes since the owner's start that ended or got nowhere. A whole one counts as [`PASSES_MAX`].
    pub(super) passes: u8,
    /// When the writes that were in flight at the owner's restart will have become hints.
    pub(super) hinted_by: Option<Instant>,
}

impl OwnerHints {
    /// Records whether a count has found hints.
    pub(super) fn counted(&mut self, now: Instant, has_hints: bool, is_first_count: bool) {
        self.may_exist = has_hints;
        if has_hints {
            self.age.get_or_insert(Age { since: now, predates_start: is_first_count });
        } else {
            self.age = None;
        }
        // A restarted owner has all its hints by now, so its passes start over.
        if self.hinted_by.take_if(|hinted_by| now >= *hinted_by).is_some() {
            self.passes = 0;
            self.handoff.take_if(|handoff| handoff.discard().is_none());
        }
    }

    /// Ends the running pass. `reason` explains an early end.
    pub(super) fn end_pass(&mut self, now: Now, reason: Option<&str>) {
        self.has_returned = false;
        if let Some(discard) = self.handoff.take().and_then(|handoff| handoff.finish(now, reason)) {
            self.finished_drop = Some(discard);
        }
    }

    pub(super) fn count_passes(&mut self, count: u8) {
        self.passes = self.passes.saturating_add(count);
    }

    /// Whether a new pass could deliver or delete any hint: the owner is up or lost, this node is leaving, or the
    /// routing has changed since the last pass.
    pub(super) fn needs_pass(&self, view: View<'_>, owner: NodeId) -> bool {
        let state = view.state();
        self.may_exist
            && self.handoff.is_none()
            && (view.members.is_up(owner)
                || state.is_lost(owner)
                || state.is_leaving(view.members.me)
                || self.last_pass != Some(Routing::of(state)))
    }
}
