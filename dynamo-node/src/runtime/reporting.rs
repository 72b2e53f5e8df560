//! Reports the node's state: status responses, telemetry samples, readiness and log lines.

use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::effect::Notice;
use dynamo_core::time::Now;
use dynamo_transport::Responder;
use shared::error::Failure;
use shared::wire::Protocol;
use shared::wire::control::{Query, QueryResult, Report};
use shared::wire::look::{Liveness, LookResult, NodeStatus, Seen};
use shared::wire::plan::Plan;
use shared::wire::telemetry::StoredRange;

use super::Runtime;
use super::estimate::receive_ms;
use crate::inbox::answer;
use crate::server;
use crate::store::RangeSize;
use crate::telemetry::Observed;

impl Runtime {
    /// Adds the fields that only the daemon knows to a status response, and sends it.
    pub(super) fn show(&self, mut result: LookResult, responder: Responder) {
        match &mut result {
            Ok(Seen::Whoami(whoami)) => {
                whoami.serial = Some(self.endpoint.serial());
            }
            Ok(Seen::Status(status)) => {
                self.fill_in(status);
                status.vitals = Some(Box::new(self.monitor.vitals(self.clocks.now(), status)));
            }
            Ok(Seen::Hints(view)) => {
                let bytes = self.store.hint_bytes_by_owner();
                for kept in &mut view.kept {
                    kept.bytes = bytes.get(&kept.owner).copied();
                }
            }
            Ok(Seen::Repair(status)) => status.quarantined = self.store.status().quarantined,
            Ok(Seen::Plan(plan)) => self.estimate(plan),
            Ok(Seen::Proposals(proposals)) => {
                proposals.iter_mut().for_each(|one| self.estimate(&mut one.plan));
            }
            Ok(_) | Err(_) => {}
        }
        answer(responder, &result);
    }

    pub(super) fn report(&self, now: Now, query: &Query, reader: Protocol) -> QueryResult {
        let report = match query {
            Query::Tuning => self.node.declared().map(|declared| Report::Tuning(declared.state.tuning)),
            Query::TokenOptions => self.node.declared().map(|declared| {
                let mut all = declared.state.token_options.clone();
                // Otherwise `token list` of release 0.3 would fail.
                for options in all.values_mut() {
                    options.denies_flush &= reader.number() >= 4;
                }
                Report::TokenOptions(all)
            }),
            Query::Conditional => Some(Report::Conditional(self.conditional.report.clone())),
            Query::Background => self.background.clone().map(Report::Background),
            Query::Replication => {
                self.node.declared().map(|declared| Report::Replication(declared.state.replication_report()))
            }
            Query::Plan(query) => self.node.plan(now, query).transpose()?.map(|mut plan| {
                self.estimate(&mut plan);
                Report::Plan(Box::new(plan))
            }),
            _ if self.node.has_left() => None,
            _ => return Err(Failure::Malformed { reason: "unsupported query".to_owned() }),
        };
        let node = self.server.name.to_string();
        if self.node.has_left() {
            Err(Failure::Left { node })
        } else {
            report.ok_or(Failure::Waiting { node })
        }
    }

    fn estimate(&self, plan: &mut Plan) {
        let max_percent =
            self.node.declared().map_or(100, |declared| declared.state.tuning.background.max_percent);
        let bytes = plan.shares.iter().map(|share| share.bytes_in).max().unwrap_or(0);
        plan.time_ms = plan.time_ms.max(Some(receive_ms(bytes, &self.store.status(), max_percent)));
    }

    fn fill_in(&self, status: &mut NodeStatus) {
        status.whoami.serial = Some(self.endpoint.serial());
        let seen = self.endpoint.counters();
        status.counters.refused_connections = server::refused_connections(&seen);
        status.counters.malformed_frames = seen.malformed_frames;
        status.counters.refused_requests += self.server.refused_requests.load(Relaxed);
        let damaged = &mut status.counters.damaged_records;
        *damaged = self.store.damaged_records().max(*damaged);
        status.store = self.store.status();
    }

    /// The record count and size of each non-empty token range.
    fn stored(&self) -> Vec<StoredRange> {
        let sizes = (0..=u8::MAX).zip(self.store.bytes_by_range());
        let held = sizes.filter(|(_, size)| size.records > 0);
        held.map(|(range, RangeSize { records, bytes })| StoredRange { range, records, bytes }).collect()
    }

    /// Adds the current state to the last second's sample. `status` is `None` before the node has a cluster.
    pub(super) fn observe(&mut self, status: Option<NodeStatus>) {
        self.background =
            status.as_ref().and_then(|status| self.node.sample_background(self.clocks.now(), status));
        self.archiver.set_background(self.background.clone());
        let observed = status.map(|mut status| {
            self.fill_in(&mut status);
            self.server.lifecycle.set_replica(&status);
            self.server.usage.observe(&status);
            self.archiver.set_usage(self.server.usage.latest());
            self.peers.measure(&status.peers);
            self.monitor.observe(self.clocks.now(), &status, self.store.syncs());
            self.describe();
            Observed {
                ring_version: self.node.declared().map_or(0, |declared| declared.state.ring_version),
                status,
                transfers: std::mem::take(&mut self.transfers),
                calls_under_way: self.calls_under_way(),
                envelopes_dropped: self.peers.dropped(),
                resident_bytes: None,
                stored: self.stored(),
            }
        });
        self.archiver.set_node(self.node_report());
        self.archiver.complete(self.clocks.now().monotonic, observed);
    }

    pub(super) fn publish(&mut self, notice: &Notice) {
        if matches!(notice, Notice::Adopted { .. }) {
            self.adopt();
        }
        match *notice {
            Notice::Unrecovered(ref partitions) => {
                self.store.record_loss(partitions, self.clocks.now().wall.0);
            }
            Notice::Adopted { .. } | Notice::Left | Notice::Dismissed => self.update_readiness(),
            Notice::Liveness { node, liveness } => {
                let has_changed = self.server.lifecycle.set_peer_down(node, liveness == Liveness::Down);
                if has_changed {
                    self.update_readiness();
                }
            }
            Notice::Draining { is_draining } => self.server.lifecycle.set_draining(is_draining),
            _ => {}
        }
        self.log(notice);
    }

    pub(crate) fn update_readiness(&self) {
        let cluster = self.node.declared().map(|declared| &declared.state);
        self.server.lifecycle.set_cluster(cluster, self.node.has_left());
    }

    pub(super) fn log(&self, notice: &Notice) {
        match notice {
            Notice::Adopted { version } => {
                let transition = self.node.declared().and_then(|declared| declared.state.transition.as_ref());
                let operation = transition.map(|transition| tracing::field::display(transition.operation));
                tracing::info!(version, operation, "cluster metadata applied");
            }
            Notice::Forked { node } => {
                tracing::error!(peer = %self.name_of(*node), "peer's cluster metadata has diverged from this node's");
            }
            Notice::Liveness { node, liveness } => {
                tracing::info!(peer = %self.name_of(*node), ?liveness, dropped = self.peers.dropped(), "peer liveness changed");
            }
            Notice::Compared => tracing::info!("all local partitions have caught up"),
            Notice::Unrecovered(partitions) => tracing::error!(
                partitions = partitions.len(),
                "data may be permanently lost: no intact replica was left to rebuild from; run `dynamo-ctl doctor`"
            ),
            Notice::HandoffDone { node } => {
                tracing::info!(peer = %self.name_of(*node), "hinted handoff complete");
            }
            Notice::Left => {
                tracing::warn!("this node is no longer a cluster member and serves no requests; stop it");
            }
            Notice::Dismissed => {
                tracing::info!("join cancelled; this node is waiting to join again");
            }
            Notice::Draining { is_draining: true } => {
                tracing::info!(
                    "draining: other nodes take over requests until the drain is cancelled or this node \
                     restarts"
                );
            }
            Notice::Draining { is_draining: false } => {
                tracing::info!("drain cancelled; serving requests again");
            }
            Notice::Warning(words) => tracing::warn!("{words}"),
            Notice::Defect(words) => tracing::error!("internal error, please report this bug: {words}"),
        }
    }
}
