//! Renders a node's report as metrics. Disk and memory are in the telemetry samples already.

use std::fmt::Display;

use shared::wire::node::{NodeReport, PeerLink};

use super::{backups, process};
use crate::telemetry::exposition::{Page, seconds};

pub(crate) fn text(report: &mut NodeReport) -> String {
    process::measure(report);
    let mut page = Page::default();
    for (name, help, value) in [
        ("dynamo_uptime_seconds", "Time since the node started.", Some(report.uptime_ms / 1000)),
        ("process_open_fds", "Open file descriptors.", report.descriptors_open),
        ("process_max_fds", "The open file limit.", report.descriptors_limit),
        ("dynamo_memory_limit_bytes", "Memory of the cgroup or machine.", report.memory_limit_bytes),
        (
            "dynamo_compaction_backlog_tables",
            "Level 0 tables and sealed memtables.",
            Some(report.compaction_backlog),
        ),
        (
            "dynamo_config_pending_restart",
            "Changed settings that need a restart.",
            Some(report.pending_restart.len() as u64),
        ),
        (
            "dynamo_config_last_reload_successful",
            "0 if the last reload rejected the configuration file.",
            Some(report.reload_error.is_none().into()),
        ),
        (
            "dynamo_store_files_missing",
            "1 if files of the open store were removed or replaced.",
            Some(report.integrity.missing_path.is_some().into()),
        ),
        (
            "dynamo_store_data_lost",
            "1 until an unrecoverable loss is acknowledged.",
            Some(report.integrity.loss.is_some().into()),
        ),
    ] {
        if let Some(value) = value {
            page.single(name, "gauge", help, &value);
        }
    }
    let name = "dynamo_backup_last_success_timestamp_seconds";
    page.family(name, "gauge", "When the last backup completed.");
    for is_partial in [false, true] {
        if let Some(last) = report.backups.iter().rfind(|backup| backup.is_partial == is_partial) {
            page.line(name, &[("scope", &backups::scope(is_partial))], &(last.at_ms / 1000));
        }
    }
    let mut peers = ByPeer(&mut page, &report.peers);
    peers.add("rtt_seconds", "Smoothed round-trip time.", |peer| peer.rtt_us.map(seconds));
    peers.add("base_rtt_seconds", "Round-trip time without queueing.", |peer| peer.base_rtt_us.map(seconds));
    peers.add("sent_bytes_total", "UDP payload sent.", |peer| Some(peer.sent_bytes));
    peers.add("mtu_bytes", "Largest UDP payload in use.", |peer| peer.mtu);
    peers.add("packets_sent_total", "Packets sent, outages excluded.", |peer| Some(peer.total.sent));
    peers.add("packets_lost_total", "Packets lost, outages excluded.", |peer| Some(peer.total.lost));
    peers.add("lossy", "1 during sustained packet loss.", |peer| Some(u8::from(peer.recent.is_lossy())));
    peers.add("mtu_black_hole", "1 if only small packets pass.", |peer| {
        Some(u8::from(peer.is_mtu_black_hole()))
    });
    peers.add("outages_total", "Outages that ended without a restart.", |peer| Some(peer.outages_total));
    peers.add("crashes_total", "Restarts without an orderly shutdown.", |peer| Some(peer.crashes_total));
    page.0
}

struct ByPeer<'a>(&'a mut Page, &'a [PeerLink]);

impl ByPeer<'_> {
    fn add<T: Display>(&mut self, name: &str, help: &str, value: impl Fn(&PeerLink) -> Option<T>) {
        let name = format!("dynamo_peer_{name}");
        self.0.family(&name, if name.ends_with("_total") { "counter" } else { "gauge" }, help);
        for peer in self.1 {
            if let Some(value) = value(peer) {
                self.0.line(&name, &[("peer", &peer.node)], &value);
            }
        }
    }
}
