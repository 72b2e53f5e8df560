//! Assembles the node's report, and handles the requests about the process itself.

use shared::wire::control::{Command, Query, QueryResult, Received, Report};
use shared::wire::node::{NodeReport, PeerLink};

use super::Runtime;
use crate::inbox::{Ask, ReplyTo, answer};
use crate::info::process;

impl Runtime {
    /// Returns the request if it is about something else.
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
            other => return Some(other),
        }
        None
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
        report.backups = info.backups.records();
        let configuration = info.configuration.borrow();
        let pending = configuration.settings.iter().filter(|setting| setting.pending.is_some());
        report.pending_restart = pending.map(|setting| setting.name.clone()).collect();
        report.reload_error = configuration.reload.as_ref().and_then(|reload| reload.error.clone());
        report
    }
}
