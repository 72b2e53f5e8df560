//! Shares outliers within a site.
//!
//! A node with little bandwidth looks healthy over an idle link. A peer that kept forwarding to it would wait for its
//! other links, and take partitions back from the owners that everyone else uses.

use dynamo_types::id::NodeId;

use super::{Responses, Subject};
use crate::interface::message::OutlierReport;
use crate::time::Instant;

/// A single reporter may be the impaired node itself.
const REPORTERS_MIN: usize = 2;

impl Responses {
    pub(in crate::peers) fn on_outlier_report(&mut self, from: NodeId, outlier: Option<OutlierReport>) {
        if let Some(record) = self.records.get_mut(&from) {
            record.reports = outlier;
        }
    }

    /// Only measured verdicts are passed on, so that reports cannot sustain each other.
    pub(super) fn update_reports(&mut self, me: NodeId, now: Instant, subjects: &[Subject<'_>]) {
        let near = subjects
            .iter()
            .filter(|subject| subject.node != me && subject.site.is_none())
            .filter_map(|subject| Some((subject, self.records.get(&subject.node)?)));
        // An outlier that is cut off is still reported. Otherwise the peers would return to it during every cut.
        let worst = near.clone().filter(|(_, record)| record.lateness.is_outlier()).max_by_key(
            |(subject, record)| {
                (subject.is_reachable, record.lateness.report(now).map(|outlier| outlier.late_ms))
            },
        );
        self.worst_outlier = worst.map(|(subject, record)| OutlierReport {
            node: subject.node,
            is_lagging: subject.is_reachable && record.lateness.is_lagging(),
        });

        let peers = near.filter(|(subject, _)| subject.is_reachable);
        let is_about_me = |report: OutlierReport| report.node == me;
        let critics = peers.clone().filter(|(_, record)| record.reports.is_some_and(is_about_me));
        self.is_avoided = critics.count() >= REPORTERS_MIN;
        let mut reports: Vec<_> = peers
            .clone()
            .filter_map(|(_, record)| record.reports)
            .filter(|report| report.node != me)
            .collect();
        // With two peers, only this node can confirm a report. Its weaker evidence moves partitions, but breaks no order.
        if worst.is_none_or(|(subject, _)| !subject.is_reachable) && peers.clone().count() == REPORTERS_MIN {
            let late = peers.filter(|(_, record)| record.lateness.was_late(now));
            reports.extend(late.map(|(subject, _)| OutlierReport { node: subject.node, is_lagging: false }));
        }
        // With the worst first, each report has the support of those before it.
        reports.sort_unstable_by_key(|report| (report.node, !report.is_lagging));
        let by_node = reports.chunk_by(|one, other| one.node == other.node);
        self.reported = by_node.filter_map(|reports| reports.get(REPORTERS_MIN - 1).copied()).collect();
    }
}
