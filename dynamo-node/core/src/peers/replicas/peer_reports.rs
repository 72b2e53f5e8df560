//! What each member has told this incarnation: whether it holds hints for it, and whether its store is an old copy.
//!
//! A node that starts can know neither by itself. One request, `AskHints`, settles both.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::interface::message::Body;
use crate::metadata::ClusterState;
use crate::time::Instant;

/// The hints that one member holds for this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum HintCount {
    #[default]
    Unasked,
    /// The lowest count that it has reported. Anti-entropy waits until `awaited_until` for the count to drop.
    Pending {
        count: u64,
        awaited_until: Instant,
    },
    Zero,
}

/// Whether a member has compared this incarnation with the last one that it knew.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Check {
    /// It has joined since the start.
    #[default]
    Unneeded,
    Due,
    /// It had this metadata version then.
    Done(u64),
}

#[derive(Debug, Clone, Copy, Default)]
struct Report {
    hints: HintCount,
    check: Check,
}

#[derive(Debug, Default)]
pub(crate) struct PeerReports {
    reports: BTreeMap<NodeId, Report>,
    requested_at: Option<Instant>,
}

impl PeerReports {
    /// Waits for a check by every other member.
    pub(super) fn awaiting_checks(state: &ClusterState, me: NodeId) -> Self {
        let others = state.members.keys().filter(|&&node| node != me);
        let reports = others.map(|&node| (node, Report { hints: HintCount::Unasked, check: Check::Due }));
        Self { reports: reports.collect(), requested_at: None }
    }

    fn of(&self, member: NodeId) -> Report {
        self.reports.get(&member).copied().unwrap_or_default()
    }

    /// Records a member's check. Returns whether it was due.
    pub(super) fn record_check(&mut self, member: NodeId, version: u64) -> bool {
        let report = self.reports.entry(member).or_default();
        let was_due = report.check == Check::Due;
        if was_due {
            report.check = Check::Done(version);
        }
        was_due
    }

    /// The members whose check is still due.
    pub(super) fn unchecked(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.reports.iter().filter(|(_, report)| report.check == Check::Due).map(|(&node, _)| node)
    }

    pub(super) fn is_checked_by(&self, state: &ClusterState, member: NodeId) -> bool {
        match self.of(member).check {
            Check::Unneeded => true,
            Check::Due => false,
            Check::Done(version) => version <= state.version,
        }
    }

    pub(super) fn record_hints(&mut self, cx: &Context<'_>, member: NodeId, count: u64) {
        // The member reports once per `retry_after_ms`.
        let awaited_until = cx.now.monotonic.plus_ms(2 * cx.config.retry_after_ms);
        let report = self.reports.entry(member).or_default();
        report.hints = match report.hints {
            _ if count == 0 => HintCount::Zero,
            HintCount::Unasked => HintCount::Pending { count, awaited_until },
            HintCount::Pending { count: lowest, .. } if count < lowest => {
                HintCount::Pending { count, awaited_until }
            }
            unchanged => unchanged,
        };
    }

    /// Asks those again that have reported zero, without waiting for the timer.
    pub(super) fn forget_hint_counts(&mut self) {
        self.requested_at = None;
        for report in self.reports.values_mut().filter(|report| report.hints == HintCount::Zero) {
            report.hints = HintCount::Unasked;
        }
    }

    pub(super) fn has_no_hints(&self, member: NodeId) -> bool {
        self.of(member).hints == HintCount::Zero
    }

    /// Whether a member's hint count has dropped recently.
    pub(super) fn is_delivering(&self, member: NodeId, now: Instant) -> bool {
        matches!(self.of(member).hints, HintCount::Pending { awaited_until, .. } if now < awaited_until)
    }

    /// Asks a member for its hint count, unless it has reported zero. Every member is asked after a start, even with
    /// nothing to catch up, because the response also reveals a restored store.
    pub(crate) fn request(&mut self, cx: &mut Context<'_>, member: NodeId) {
        if !self.has_no_hints(member) {
            // Assume that it has hints until it responds.
            self.record_hints(cx, member, u64::MAX);
            let incarnation = cx.ids.incarnation();
            cx.send(member, Body::AskHints { incarnation });
        }
    }

    /// Whether the requests are due to be resent. If so, restarts the timer.
    pub(crate) fn is_time_to_ask(&mut self, now: Instant, retry_after_ms: u64) -> bool {
        let is_time = self.next_request(retry_after_ms).is_none_or(|due| now >= due);
        if is_time {
            self.requested_at = Some(now);
        }
        is_time
    }

    pub(super) fn next_request(&self, retry_after_ms: u64) -> Option<Instant> {
        self.requested_at.map(|requested_at| requested_at.plus_ms(retry_after_ms))
    }
}
