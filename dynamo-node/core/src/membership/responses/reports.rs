//! Shares outliers within a site.
//!
//! A node with little bandwidth looks healthy over an idle link. A peer that kept forwarding to it would wait for its
//! other links, and take partitions back from the owners that everyone else uses.

use shared::id::NodeId;

use super::{Responses, Subject};
use crate::time::Instant;

/// A single reporter may be the impaired node itself.
const REPORTERS_MIN: usize = 2;

impl Responses {
    pub(in crate::membership) fn on_outlier_report(&mut self, from: NodeId, outlier: Option<NodeId>) {
        if let Some(record) = self.records.get_mut(&from) {
            record.reports = outlier;
        }
    }

    /// Only measured verdicts are passed on, so that reports cannot sustain each other.
    pub(super) fn update_reports(&mut self, me: NodeId, now: Instant, subjects: &[Subject<'_>]) {
        let peers = subjects
            .iter()
            .filter(|subject| subject.node != me && subject.site.is_none() && subject.is_reachable)
            .filter_map(|subject| Some((subject.node, self.records.get(&subject.node)?)));
        let outliers =
            peers.clone().filter_map(|(node, record)| Some((record.lateness.report(now)?.late_ms, node)));
        self.worst_outlier = outliers.max().map(|(_, node)| node);

        let mut reports: Vec<_> =
            peers.filter_map(|(_, record)| record.reports).filter(|&node| node != me).collect();
        reports.sort_unstable();
        let agreeing = reports.chunk_by(NodeId::eq).filter(|same| same.len() >= REPORTERS_MIN);
        self.reported = agreeing.filter_map(<[_]>::first).copied().collect();
    }
}
