//! Adds what only the daemon knows to the core's reports, and feeds telemetry.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::plan::Plan;
use dynamo_types::wire::telemetry::StoredRange;

use super::Runtime;
use super::estimate::receive_ms;
use crate::observe::process;
use crate::observe::telemetry::Observed;
use crate::server;
use crate::store::RangeSize;

impl Runtime {
    pub(super) fn complete(&self, mut report: Report) -> Report {
        match &mut report {
            Report::Whoami(whoami) => whoami.serial = Some(self.endpoint.serial()),
            Report::Status(status) => {
                self.add_counters(status);
                self.add_measurements(status);
                status.vitals = Some(Box::new(self.monitor.vitals(self.clocks.now(), status)));
            }
            Report::Hints(view) => {
                let bytes = self.store.hint_bytes_by_owner();
                for kept in &mut view.kept {
                    kept.bytes = bytes.get(&kept.owner).copied();
                }
            }
            Report::Repair(status) => status.quarantined = self.store.status().quarantined,
            Report::Plan(plan) => self.estimate(plan),
            Report::Proposals(proposals) => proposals.iter_mut().for_each(|one| self.estimate(&mut one.plan)),
            _ => {}
        }
        report
    }

    fn estimate(&self, plan: &mut Plan) {
        let max_percent =
            self.node.metadata().map_or(100, |metadata| metadata.state.background().max_percent);
        let bytes = plan.shares.iter().map(|share| share.bytes_in).max().unwrap_or(0);
        plan.time_ms = plan.time_ms.max(Some(receive_ms(bytes, &self.store.status(), max_percent)));
    }

    fn add_counters(&self, status: &mut NodeReport) {
        status.whoami.serial = Some(self.endpoint.serial());
        let counters = self.endpoint.counters();
        status.counters.refused_connections = server::refused_connections(&counters);
        status.counters.malformed_frames = counters.malformed_frames;
        status.counters.refused_requests += self.server.refused_requests.load(Relaxed);
        let damaged = &mut status.counters.damaged_records;
        *damaged = self.store.damaged_records().max(*damaged);
        status.store = self.store.status();
    }

    /// Adds all measurements but those of `process::measure`, which can block.
    fn add_measurements(&self, report: &mut NodeReport) {
        let now = self.clocks.now();
        let store = self.store.status();
        report.wall_ms = now.wall.0;
        report.uptime_ms = now.monotonic.0 / 1000;
        report.disk_used_bytes = store.disk_used_bytes;
        report.disk_free_bytes = store.disk_free_bytes;
        report.compaction = store.compaction;
        report.compaction_backlog = self.store.compaction_backlog();
        for link in &mut report.peers {
            self.peers.describe(link);
            self.monitor.describe_outages(now, link);
        }
        report.integrity = self.store.integrity();
        report.failing = [self.store.failing(), self.server.failing.list()].concat();
        if let Some(metadata) = self.node.metadata() {
            report.large_collections = self.store.collections_near_limit(&metadata.state, now.wall.0);
        }
        report.services = self.server.services.get().cloned().unwrap_or_default();
        self.server.tls.describe(report);
        report.backups = self.server.backups.records();
        let configuration = self.server.configuration.borrow();
        let pending = configuration.settings.iter().filter(|setting| setting.pending.is_some());
        report.pending_restart = pending.map(|setting| setting.name.clone()).collect();
        report.reload_error = configuration.reload.as_ref().and_then(|reload| reload.error.clone());
    }

    /// A report without the core's status, which only members have.
    pub(super) fn measurements(&self) -> NodeReport {
        let mut report = NodeReport::default();
        let members = self.node.metadata().into_iter().flat_map(|metadata| &metadata.state.members);
        let peers = members.filter(|(node, _)| **node != self.server.node);
        report.peers = peers.map(|(&node, member)| PeerLink::new(node, member.name.to_string())).collect();
        report.peers.sort_by(|one, other| one.name.cmp(&other.name));
        self.add_measurements(&mut report);
        report
    }

    /// The record count and size of each non-empty token range.
    fn stored(&self) -> Vec<StoredRange> {
        let sizes = (0..=u8::MAX).zip(self.store.bytes_by_range());
        let held = sizes.filter(|(_, size)| size.records > 0);
        held.map(|(range, RangeSize { records, bytes })| StoredRange { range, records, bytes }).collect()
    }

    /// Adds the current state to the last second's sample. `status` is `None` unless the node is a member.
    pub(super) fn observe(&mut self, status: Option<NodeReport>) {
        let now = self.clocks.now();
        let Some(mut status) = status else {
            let report = self.measurements();
            return self.archiver.run(move |state| {
                process::sample();
                state.report = report;
                state.background = None;
                state.archive.complete(now.monotonic, None);
            });
        };
        let background = self.node.sample_background(now, &status);
        let usage = self.server.usage.latest();
        self.add_counters(&mut status);
        self.server.lifecycle.set_replica(&status);
        self.server.usage.observe(&status);
        self.peers.measure(&status.peers);
        let pending_ms = self.node.oldest_store_request().map_or(0, |since| now.monotonic.since_ms(since));
        self.monitor.machine.disk_free_bytes_min = self.store.disk_free_bytes_min();
        self.monitor.observe(now, &status, self.store.syncs(), pending_ms);
        self.broadcast_machine();
        self.add_measurements(&mut status);
        let mut observed = Observed {
            ring_version: self.node.metadata().map_or(0, |metadata| metadata.state.ring_version),
            status,
            transfers: std::mem::take(&mut self.transfers),
            calls_under_way: self.calls_under_way(),
            envelopes_dropped: self.peers.dropped(),
            stored: self.stored(),
        };
        let readings = Arc::clone(&self.server.readings);
        let syncs = self.store.syncs();
        self.archiver.run(move |state| {
            process::sample();
            observed.status.memory_bytes = process::resident_bytes();
            readings.observe(&observed.status, syncs, &state.clients);
            state.report = observed.status.clone();
            state.background = background;
            state.usage = usage;
            state.archive.complete(now.monotonic, Some(observed));
        });
    }
}
