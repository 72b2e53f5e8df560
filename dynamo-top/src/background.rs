//! The background work that nodes report, now and earlier.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::findings::background::Activity;
use shared::wire::background::{BackgroundStatus, Limit};
use shared::wire::control::Report;
use shared::wire::look::Seen;

use crate::feed::Heard;
use crate::past::Past;

/// The latest report of each node, and the history of their sum.
#[derive(Debug, Clone, Default)]
pub struct Background {
    latest: BTreeMap<SocketAddr, BackgroundStatus>,
    history: Past<Vec<Activity>>,
}

impl Background {
    /// Takes in an answer. A node that is silent, or no longer polled, has no work.
    pub fn hear(&mut self, heard: &Heard, is_polled: impl Fn(&SocketAddr) -> bool) {
        if heard.reports.is_empty() && !matches!(heard.answer, Err(_) | Ok(Seen::Status(_) | Seen::Whoami(_)))
        {
            return;
        }
        self.latest.retain(|address, _| *address != heard.from && is_polled(address));
        for report in &heard.reports {
            // Idle nodes are left out, so that a large quiet cluster costs nothing here.
            if let Report::Background(status) = report
                && (!status.jobs.is_empty() || status.limit != Limit::Hardware)
            {
                self.latest.insert(heard.from, status.clone());
            }
        }
        let statuses: Vec<_> = self.latest.values().cloned().collect();
        self.history.tell(heard.at_ms, &Activity::summarise(&statuses));
    }

    /// What was running at a moment, in milliseconds since 1970.
    pub fn at(&self, at_ms: u64) -> Vec<Activity> {
        self.history.at(at_ms).unwrap_or_default()
    }
}
