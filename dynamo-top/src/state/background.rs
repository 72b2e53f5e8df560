//! Current and past background work reported by the nodes.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::findings::background::Activity;
use shared::wire::background::{BackgroundStatus, Limit};
use shared::wire::control::Report;
use shared::wire::look::Seen;

use crate::input::poller::Response;
use crate::state::timeline::Timeline;

/// The latest report of each node, and the history of their sum.
#[derive(Debug, Clone, Default)]
pub struct Background {
    latest: BTreeMap<SocketAddr, BackgroundStatus>,
    history: Timeline<Vec<Activity>>,
}

impl Background {
    /// Ingests a response. Drops the work of nodes that are unreachable or have left the polled set.
    pub fn ingest(&mut self, response: &Response, is_polled: impl Fn(&SocketAddr) -> bool) {
        if !response.reports.iter().any(|report| matches!(report, Report::Background(_)))
            && !matches!(response.answer, Some(Err(_) | Ok(Seen::Status(_) | Seen::Whoami(_))))
        {
            return;
        }
        self.latest.retain(|address, _| *address != response.from && is_polled(address));
        for report in &response.reports {
            // Idle nodes are left out, so that a large quiet cluster costs nothing here.
            if let Report::Background(status) = report
                && (!status.jobs.is_empty() || status.limit != Limit::Hardware)
            {
                self.latest.insert(response.from, status.clone());
            }
        }
        let statuses: Vec<_> = self.latest.values().cloned().collect();
        self.history.record(response.at_ms, &Activity::summarise(&statuses));
    }

    /// The activities that were running at a Unix time.
    pub fn at(&self, at_ms: u64) -> Vec<Activity> {
        self.history.at(at_ms).unwrap_or_default()
    }
}
