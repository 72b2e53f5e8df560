//! Assembles the node's report, and handles the requests about the process itself.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_core::effect::Reply;
use shared::error::Failure;
use shared::wire::admin::{Admin, Done};
use shared::wire::control::{AdminRequest, Command, Query, QueryResult, Received, Report};
use shared::wire::node::{NodeReport, PeerLink};

use super::Runtime;
use crate::audit::Asked;
use crate::inbox::{Ask, ReplyTo, answer};
use crate::info::process;
use crate::server::ServerContext;

impl Runtime {
    /// Handles a request about the process itself, or returns any other request unchanged.
    pub(super) fn serve_info(&self, ask: Ask, to: ReplyTo) -> Option<(Ask, ReplyTo)> {
        let info = &self.server.info;
        match (ask, to) {
            (Ask::Query(Query::Node), ReplyTo::Link(responder)) => {
                let mut report = self.node_report();
                tokio::task::spawn_blocking(move || {
                    process::measure(&mut report);
                    answer(responder, &QueryResult::Ok(Report::Node(report)));
                });
            }
            (Ask::Query(Query::Configuration), ReplyTo::Link(responder)) => {
                answer(
                    responder,
                    &QueryResult::Ok(Report::Configuration(info.configuration.borrow().clone())),
                );
            }
            // The connection's task has recorded it, since it knows the caller.
            (Ask::Query(Query::BackupCompleted(_)), ReplyTo::Link(responder)) => {
                answer(responder, &QueryResult::Ok(Report::Recorded));
            }
            (Ask::Admin(change), to) if matches!(change.1, Received::Extension(Command::Reload)) => {
                info.reloads.push(change.2, to);
            }
            (Ask::Admin(change), to)
                if matches!(change.1, Received::Extension(Command::AcknowledgeLoss(()))) =>
            {
                self.acknowledge_loss(change.2, to);
            }
            // A node responds once it has stored the change, so this one never would. `Busy` makes tools ask the next.
            (Ask::Admin(change), to)
                if !is_local(&change.1) && self.store.integrity().missing_path.is_some() =>
            {
                respond(
                    &self.server,
                    change.2,
                    to,
                    Err(Failure::Busy { node: self.server.name.to_string() }),
                );
            }
            other => return Some(other),
        }
        None
    }

    fn acknowledge_loss(&self, asked: Asked, to: ReplyTo) {
        let (acknowledge, server) = (self.store.acknowledge_loss(), Arc::clone(&self.server));
        tokio::task::spawn_blocking(move || {
            let node = server.name.to_string();
            respond(
                &server,
                asked,
                to,
                acknowledge().map_err(|reason| Failure::StoreFailed { node, reason }),
            );
        });
    }

    /// Everything except what [`process::measure`] adds.
    pub(super) fn node_report(&self) -> Box<NodeReport> {
        let (now, store, info) = (self.clocks.now(), self.store.status(), &self.server.info);
        let mut report = Box::<NodeReport>::default();
        (report.wall_ms, report.uptime_ms) = (now.wall.0, now.monotonic.0 / 1000);
        (report.disk_used_bytes, report.disk_free_bytes) = (store.disk_used_bytes, store.disk_free_bytes);
        (report.compaction, report.compaction_backlog) = (store.compaction, self.store.compaction_backlog());
        let members = self.node.declared().into_iter().flat_map(|declared| &declared.state.members);
        for (&node, member) in members.filter(|(node, _)| **node != self.server.node) {
            let mut link = PeerLink::new(node, member.name.to_string());
            self.peers.describe(&mut link);
            self.monitor.describe_outages(now, &mut link);
            report.peers.push(link);
        }
        report.peers.sort_by(|one, other| one.name.cmp(&other.name));
        report.integrity = self.store.integrity();
        report.backups = info.backups.records();
        let configuration = info.configuration.borrow();
        let pending = configuration.settings.iter().filter(|setting| setting.pending.is_some());
        report.pending_restart = pending.map(|setting| setting.name.clone()).collect();
        report.reload_error = configuration.reload.as_ref().and_then(|reload| reload.error.clone());
        report
    }
}

/// Whether a request leaves the cluster metadata unchanged.
fn is_local(request: &AdminRequest) -> bool {
    use Admin::{Drain, DropHints, DropQuarantined, Repair, SendHints, Verify};
    matches!(
        request,
        Received::Base(
            Repair(_)
                | Verify(_)
                | DropQuarantined { .. }
                | SendHints { .. }
                | DropHints { .. }
                | Drain { .. }
        )
    )
}

/// Audits the result of an admin request, then sends it.
fn respond(server: &ServerContext, asked: Asked, to: ReplyTo, result: Result<(), Failure>) {
    let version = server.state_version.load(Relaxed);
    let result = result.map(|()| Done::Set { version });
    let reply = Reply::Admin(result.clone());
    server.auditor.answered(asked, &result, version, move || to.send(reply));
}
