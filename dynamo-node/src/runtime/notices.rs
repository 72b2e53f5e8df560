//! Applies the core's notices to the node's readiness, and logs them.

use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::interface::effect::{Departure, Notice, Service};
use dynamo_types::wire::status::Liveness;

use super::Runtime;
use crate::diagnostics::warnings::HAS_FINDING;

/// The operation that an undecided change blocks, as `doctor` names it.
const CHANGE_METADATA: &str = "change the cluster metadata";

/// The operation that fails while the cluster metadata is too old.
const SERVE: &str = "serve requests";

impl Runtime {
    pub(super) fn publish(&mut self, notice: &Notice) {
        if matches!(notice, Notice::Adopted { .. }) {
            self.apply_metadata();
            self.server.failing.succeeded(CHANGE_METADATA);
        }
        match *notice {
            Notice::Unrecovered(ref partitions) => {
                self.store.record_loss(partitions, self.clocks.now().wall.0);
            }
            Notice::Adopted { .. } | Notice::Left | Notice::Dismissed | Notice::Service { .. } => {
                self.update_readiness();
                self.report_upgrade();
            }
            Notice::Outcome { call, ref outcome } => {
                if let Some(entry) = self.unknown_outcomes.remove(&call) {
                    self.server.auditor.log_outcome(entry, outcome, self.server.state_version.load(Relaxed));
                }
            }
            Notice::Settled(ref note) => self.server.auditor.note(note.clone()),
            Notice::Blocked(ref reason) => self.server.failing.failed(CHANGE_METADATA, reason),
            Notice::Liveness { node, liveness } => {
                let has_changed = self.server.lifecycle.set_peer_down(node, liveness == Liveness::Down);
                if has_changed {
                    self.update_readiness();
                }
            }
            Notice::Departure(stage) => self.server.lifecycle.set_departure(stage),
            Notice::Draining { is_draining } => self.server.lifecycle.set_draining(is_draining),
            _ => {}
        }
        self.log(notice);
    }

    /// Logs and reports that the node waits for an upgrade that needs an operator.
    pub(super) fn report_upgrade(&self) {
        match self.node.upgrade_obstacle() {
            Some(obstacle) => self.server.failing.failed(SERVE, &obstacle),
            None => self.server.failing.succeeded(SERVE),
        }
    }

    pub(crate) fn update_readiness(&self) {
        let cluster = self.node.metadata().map(|metadata| &metadata.state);
        self.server.lifecycle.set_cluster(
            self.server.node,
            cluster,
            self.node.has_left(),
            self.node.service(),
        );
    }

    pub(super) fn log(&self, notice: &Notice) {
        match notice {
            Notice::Adopted { version } => {
                let transition = self.node.metadata().and_then(|metadata| metadata.state.transition.as_ref());
                let operation = transition.map(|transition| tracing::field::display(transition.operation));
                tracing::info!(version, operation, "cluster metadata applied");
            }
            Notice::Forked { node } => {
                tracing::error!(peer = %self.name_of(*node), "peer's cluster metadata has diverged from this node's, so it counts as down; see `dynamo-ctl doctor`");
            }
            Notice::Liveness { node, liveness: Liveness::Down } if !self.monitor.has_stopped(*node) => {
                tracing::warn!(name: HAS_FINDING, peer = %self.name_of(*node), "peer is down");
            }
            Notice::Liveness { node, liveness } => {
                tracing::info!(peer = %self.name_of(*node), ?liveness, dropped = self.peers.dropped(), "peer liveness changed");
            }
            Notice::Settled(note) => tracing::info!("{note}"),
            Notice::Service { service: Service::Suspended, .. } => tracing::error!(
                name: HAS_FINDING,
                "nodes whose cluster metadata has diverged have declared this node lost, so it serves no requests; see `dynamo-ctl doctor`"
            ),
            Notice::Service { before: Service::Suspended, .. } => {
                tracing::info!(
                    "the nodes that declared this node lost no longer respond; serving requests again"
                );
            }
            // The audit log has the outcome, and a blocker is logged as a failing operation.
            Notice::Service { .. } | Notice::Outcome { .. } | Notice::Blocked(_) => {}
            Notice::Departure(stage) => {
                if *stage == Departure::Draining {
                    tracing::info!(
                        "draining: this node holds no more partitions, and is about to leave the cluster"
                    );
                }
            }
            Notice::CaughtUp => tracing::info!("all local partitions have caught up"),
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
            Notice::Warning(message) => tracing::warn!("{message}"),
            Notice::Bug(message) => tracing::error!("internal error, please report this bug: {message}"),
        }
    }
}
