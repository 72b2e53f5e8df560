//! A node's status before protocol 4, which lacks the measurements of a [`NodeReport`].

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{NodeReport, PeerLink, PurgeBlocker};
use dynamo_types::wire::observed::vitals::Vitals;
use dynamo_types::wire::protocol::InfoSince;
use dynamo_types::wire::repair::{Comparison, Reaping};
use dynamo_types::wire::status::{Counters, DrainStatus, Liveness, StoreStatus, Whoami};
use serde::Deserialize;

use crate::input::poller::Response;

/// Older measurements are not added to a status.
const VALID_MS: u64 = 60_000;

#[derive(Debug, Deserialize)]
pub(super) struct NodeStatus {
    whoami: Whoami,
    uptime_ms: u64,
    peers: Vec<PeerStatus>,
    partitions_owned: u32,
    partitions_compared: u32,
    reaping: Reaping,
    store: StoreStatus,
    counters: Counters,
    drain: Option<DrainStatus>,
    comparisons: Vec<Comparison>,
    lacking: Vec<PartitionId>,
    #[serde(with = "InfoSince::<2>")]
    background_percent: Option<u8>,
    #[serde(with = "InfoSince::<2>")]
    vitals: Option<Box<Vitals>>,
}

#[derive(Debug, Deserialize)]
struct PeerStatus {
    node: NodeId,
    liveness: Liveness,
    since_ms: u64,
    hints: u64,
    state_version: Option<u64>,
    #[serde(with = "InfoSince::<2>")]
    machines: Option<[SocketAddr; 2]>,
}

impl NodeStatus {
    pub(super) fn into_report(self) -> NodeReport {
        let mut report = NodeReport::default();
        report.peers = self.peers.iter().map(|peer| peer.to_link(&self.reaping)).collect();
        report.whoami = self.whoami;
        report.uptime_ms = self.uptime_ms;
        report.partitions_owned = self.partitions_owned;
        report.partitions_compared = self.partitions_compared;
        report.reaping = self.reaping;
        report.store = self.store;
        report.counters = self.counters;
        report.drain = self.drain;
        report.comparisons = self.comparisons;
        report.lacking = self.lacking;
        report.background_percent = self.background_percent;
        report.vitals = self.vitals;
        report
    }
}

impl PeerStatus {
    fn to_link(&self, reaping: &Reaping) -> PeerLink {
        let mut link = PeerLink::new(self.node, self.node.to_string());
        link.liveness = self.liveness;
        link.since_ms = self.since_ms;
        link.hints = self.hints;
        link.state_version = self.state_version;
        link.machines = self.machines;
        // These releases give the cause only as text.
        let mut held_up = reaping.held_up.iter().filter(|held| held.node == Some(self.node));
        link.purge_blocker = held_up.find_map(|held| match &held.reason {
            reason if reason.ends_with("is unreachable") => Some(PurgeBlocker::Unreachable),
            reason => reason.ends_with("has not responded").then_some(PurgeBlocker::NoResponse),
        });
        link
    }
}

/// The latest measurements from each address, and when they arrived.
#[derive(Debug, Default)]
pub(in crate::input) struct Measurements(BTreeMap<SocketAddr, (u64, NodeReport)>);

impl Measurements {
    /// Remembers a response's measurements, and adds the latest to a status that has none.
    pub(in crate::input) fn complete(&mut self, response: &mut Response) {
        let at_ms = response.at_ms;
        for report in response.answer.iter_mut().flatten() {
            match report {
                Report::Node(measured) => {
                    self.0.insert(response.from, (at_ms, NodeReport::clone(measured)));
                }
                Report::Status(status)
                    if !status.is_measured()
                        && let Some((measured_ms, measured)) = self.0.get(&response.from)
                        && at_ms.saturating_sub(*measured_ms) <= VALID_MS =>
                {
                    add_measurements(status, measured.clone());
                    status.wall_ms = at_ms;
                }
                _ => {}
            }
        }
    }
}

fn add_measurements(status: &mut NodeReport, measured: NodeReport) {
    status.disk_used_bytes = measured.disk_used_bytes;
    status.disk_free_bytes = measured.disk_free_bytes;
    status.memory_bytes = measured.memory_bytes;
    status.memory_limit_bytes = measured.memory_limit_bytes;
    status.descriptors_open = measured.descriptors_open;
    status.descriptors_limit = measured.descriptors_limit;
    status.compaction = measured.compaction;
    status.compaction_backlog = measured.compaction_backlog;
    status.backups = measured.backups;
    status.pending_restart = measured.pending_restart;
    status.reload_error = measured.reload_error;
    for mut link in measured.peers {
        let Some(peer) = status.peers.iter_mut().find(|peer| peer.node == link.node) else { continue };
        link.liveness = peer.liveness;
        link.since_ms = peer.since_ms;
        link.hints = peer.hints;
        link.state_version = peer.state_version;
        link.machines = peer.machines;
        link.purge_blocker = peer.purge_blocker;
        *peer = link;
    }
}
