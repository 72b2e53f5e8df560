//! What a node reports about itself in `node show`: resources, links and backups.

use dynamo_types::wire::node::{NodeReport, OutageKind, PeerLink, Probe};

use crate::prelude::*;
use crate::units::format_micros;

#[derive(Debug, Serialize)]
pub(super) struct Detail {
    uptime_ms: u64,
    disk_used_bytes: u64,
    memory_bytes: Option<u64>,
    memory_limit_bytes: Option<u64>,
    descriptors_open: Option<u64>,
    descriptors_limit: Option<u64>,
    compactions_running: u32,
    compaction_backlog_tables: u64,
    last_backup_ms: Option<u64>,
    last_partial_backup_ms: Option<u64>,
    pending_restart: Vec<String>,
    reload_error: Option<String>,
    peers: Vec<PeerRow>,
}

impl Detail {
    pub(super) fn new(report: NodeReport) -> Self {
        let last =
            |is_partial| Some(report.backups.iter().rfind(|backup| backup.is_partial == is_partial)?.at_ms);
        Self {
            uptime_ms: report.uptime_ms,
            disk_used_bytes: report.disk_used_bytes,
            memory_bytes: report.memory_bytes,
            memory_limit_bytes: report.memory_limit_bytes,
            descriptors_open: report.descriptors_open,
            descriptors_limit: report.descriptors_limit,
            compactions_running: report.compaction.running,
            compaction_backlog_tables: report.compaction_backlog,
            last_backup_ms: last(false),
            last_partial_backup_ms: last(true),
            pending_restart: report.pending_restart,
            reload_error: report.reload_error,
            peers: report.peers.iter().map(PeerRow::new).collect(),
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let bytes = |bytes: Option<u64>| or_unknown(bytes.map(format_bytes)).text;
        let mut lines = vec![
            format!("uptime: {}", format_duration(self.uptime_ms)),
            format!("disk used: {}", format_bytes(self.disk_used_bytes)),
            format!("memory: {} of {}", bytes(self.memory_bytes), bytes(self.memory_limit_bytes)),
            format!(
                "file descriptors: {} of {}",
                or_unknown(self.descriptors_open).text,
                or_unknown(self.descriptors_limit).text
            ),
            format!(
                "compaction: {} running, backlog of {}",
                self.compactions_running,
                count(self.compaction_backlog_tables, "table")
            ),
            format!(
                "last backup: {}",
                self.last_backup_ms.map_or_else(|| "none recorded".to_owned(), format_timestamp)
            ),
        ];
        lines.extend(
            self.last_partial_backup_ms.map(|ms| format!("last partial backup: {}", format_timestamp(ms))),
        );
        if !self.pending_restart.is_empty() {
            lines.push(format!("restart required to apply: {}", self.pending_restart.join(", ")));
        }
        lines.extend(self.reload_error.iter().map(|error| format!("last reload failed: {error}")));
        if !self.peers.is_empty() {
            lines.push(String::new());
            lines.extend(crate::output::table_lines(&self.peers));
        }
        lines
    }
}

#[derive(Debug, Clone, Serialize)]
struct PeerRow {
    name: String,
    id: String,
    link: &'static str,
    rtt_us: Option<u64>,
    mtu: Option<u16>,
    /// In the last 30 seconds.
    packets_sent: u64,
    packets_lost: u64,
    /// In the last hour.
    outages: usize,
    crashes: usize,
    /// The longest that a request waited to be sent in the last five seconds.
    queue_us: Option<u64>,
}

impl PeerRow {
    fn new(peer: &PeerLink) -> Self {
        let link = match peer.probe {
            Some(Probe::SmallOnly) => "mtu-black-hole",
            _ if peer.rtt_us.is_none() || peer.outages.iter().any(|outage| outage.until_ms.is_none()) => {
                "down"
            }
            _ if peer.recent.is_lossy() => "lossy",
            _ => "ok",
        };
        Self {
            name: peer.name.clone(),
            id: peer.node.to_string(),
            link,
            rtt_us: peer.rtt_us,
            mtu: peer.mtu,
            packets_sent: peer.recent.sent,
            packets_lost: peer.recent.lost,
            outages: peer.outages_of(OutageKind::Unreachable).count(),
            crashes: peer.outages_of(OutageKind::Crash).count(),
            queue_us: peer.queue.map(|queue| queue.delay_us),
        }
    }
}

impl Item for PeerRow {
    const KIND: &str = "peer";
    const COLUMNS: &[Column<Self>] =
        &[
            Column::new("PEER", |row| cell(&row.name)),
            Column::new("LINK", |row| cell(row.link)),
            Column::new("RTT", |row| or_dash(row.rtt_us.map(format_micros))),
            Column::new("LOSS", |row| {
                let permille = (row.packets_lost * 1000).checked_div(row.packets_sent);
                or_dash(permille.map(|permille| {
                    format!("{} of {}", units::percent(permille.min(1000)), row.packets_sent)
                }))
            }),
            Column::new("MTU", |row| or_dash(row.mtu)),
            Column::new("OUTAGES", |row| cell(row.outages)),
            Column::new("CRASHES", |row| cell(row.crashes)),
            Column::new("QUEUE", |row| or_dash(row.queue_us.map(|us| format!("{}ms", us / 1_000)))),
        ];
}
