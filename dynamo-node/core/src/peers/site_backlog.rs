//! The writes that other sites hold for this node's site as hints (rule P21).
//!
//! - It waits until each remote member has completed one pass over its hints for each node of the site, or three passes
//!   have failed. A hint that arrives behind a pass's cursor does not prolong that pass.
//! - A pass counts only once the writes that were in flight at the restart have become hints. A write whose coordinator
//!   crashed before storing its hint is not awaited.
//! - It stops waiting for a member that is down, but resumes if that member returns within a minute.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use super::Members;
use crate::context::Context;
use crate::metadata::ClusterState;
use crate::time::Instant;

/// From this many hints, their owner in another site is told to wait for them. A few that are stuck must not stop its
/// anti-entropy.
pub(crate) const BACKLOG_MIN: u64 = 8;

/// After a power failure, a site's link can return later than its nodes. Once the site has served by itself for this long,
/// it has writes that the others lack, and its clients are better off staying.
const LATE_LINK_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct SiteBacklog {
    /// The members that have yet to deliver what they held when this node started or resumed, with their hints for it.
    /// Later lag does not affect readiness.
    pub(super) awaited: BTreeMap<NodeId, u64>,
    /// Those that were down instead, and until when they are awaited again if they return.
    late: BTreeMap<NodeId, Instant>,
    reported_until: Instant,
}

impl SiteBacklog {
    pub(crate) fn begin(&mut self, state: &ClusterState, me: NodeId) {
        let remote = state.members.keys().filter(|&&node| state.site_of(node) != state.site_of(me));
        self.awaited = remote.map(|&node| (node, 0)).collect();
    }

    /// Records the report of a node in another site, which comes once per `retry_after_ms`.
    pub(crate) fn on_report(&mut self, cx: &Context<'_>, from: NodeId, count: u64, is_awaited: bool) {
        if count >= BACKLOG_MIN {
            self.reported_until = cx.now.monotonic.plus_ms(3 * cx.config.retry_after_ms);
        }
        let is_late = self.late.remove(&from).is_some_and(|until| cx.now.monotonic < until);
        if (self.awaited.remove(&from).is_some() || is_late) && is_awaited {
            self.awaited.insert(from, count);
        }
    }

    /// Stops waiting for the members that are gone.
    pub(super) fn give_up(&mut self, now: Instant, is_gone: impl Fn(NodeId) -> bool) {
        self.late.retain(|_, until| now < *until);
        for (node, _) in self.awaited.extract_if(.., |&node, _| is_gone(node)) {
            self.late.insert(node, now.plus_ms(LATE_LINK_MS));
        }
    }

    /// Whether any is known. Anti-entropy with other sites then waits, since it would send the same records.
    pub(crate) fn is_reported(&self, now: Instant) -> bool {
        now < self.reported_until
    }

    /// The hints that readiness waits for. `None` once it no longer waits.
    pub(crate) fn awaited_hints(&self) -> Option<u64> {
        self.awaited.values().copied().reduce(u64::saturating_add)
    }
}

impl Members {
    pub(crate) fn are_sites_in_sync(&self, now: Instant) -> bool {
        self.site_backlog.awaited.is_empty()
            && !self.site_backlog.is_reported(now)
            && self.remote.iter().all(|&node| self.is_responsive(node))
    }

    /// Whether this node can take the clients of a member in another site. Otherwise that one must not wait for it,
    /// or both sites would be unready. If both have restarted, the first by name is ready.
    pub(crate) fn can_stand_in_for(&self, state: &ClusterState, member: NodeId) -> bool {
        let local = || state.members.keys().filter(|&&node| !self.is_remote(node));
        !self.is_site_incomplete
            && !self.is_draining(self.me)
            && 2 * local().filter(|&&node| self.is_not_down(node)).count() > local().count()
            && (self.site_backlog.awaited.is_empty() || state.site_of(self.me) < state.site_of(member))
    }
}
