//! Renders reports as metrics.

use std::collections::BTreeMap;
use std::fmt::Display;

use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::observed::background::{BackgroundStatus, Job};
use dynamo_types::wire::usage::{BucketUsage, UsageReport};

use super::{backups, process};
use crate::observe::prometheus::{Page, seconds};

/// The fields that the telemetry samples lack.
pub(super) fn node(page: &mut Page, report: &NodeReport) {
    let mut gauge = |name, help, value: Option<u64>| {
        if let Some(value) = value {
            page.single(name, "gauge", help, &value);
        }
    };
    gauge("dynamo_uptime_seconds", "Time since the node started.", Some(report.uptime_ms / 1000));
    gauge("process_open_fds", "Open file descriptors.", report.descriptors_open);
    gauge("process_max_fds", "The open file limit.", report.descriptors_limit);
    gauge("dynamo_memory_limit_bytes", "Memory of the cgroup or machine.", report.memory_limit_bytes);
    let help = "Level 0 tables and sealed memtables.";
    gauge("dynamo_compaction_backlog_tables", help, Some(report.compaction_backlog));
    let help = "Changed settings that need a restart.";
    gauge("dynamo_config_pending_restart", help, Some(report.pending_restart.len() as u64));
    let help = "0 if the last reload rejected the configuration file.";
    gauge("dynamo_config_last_reload_successful", help, Some(report.reload_error.is_none().into()));
    let help = "1 if files of the open store were removed or replaced.";
    gauge("dynamo_store_files_missing", help, Some(report.integrity.missing_path.is_some().into()));
    let help = "1 until an unrecoverable loss is acknowledged.";
    gauge("dynamo_store_data_lost", help, Some(report.integrity.loss.is_some().into()));
    let totals = process::totals();
    if let Some(us) = totals.cpu_us {
        page.single("process_cpu_seconds_total", "counter", "User and system CPU time.", &seconds(us));
    }
    for (name, help, bytes) in [
        ("dynamo_disk_read_bytes_total", "Bytes read from storage.", totals.disk_read_bytes),
        ("dynamo_disk_written_bytes_total", "Bytes written to storage.", totals.disk_write_bytes),
    ] {
        bytes.inspect(|bytes| page.single(name, "counter", help, bytes));
    }
    let times = [false, true].map(|is_partial| {
        let last = report.backups.iter().rfind(|backup| backup.is_partial == is_partial);
        (backups::scope(is_partial), last.map(|last| last.at_ms / 1000))
    });
    let help = "When the last backup completed.";
    page.series("dynamo_backup_last_success_timestamp_seconds", help, "scope", times);
    sites(page, &report.peers);
    let mut peers = ByPeer(page, report.peers.iter().collect());
    peers.1.sort_by_key(|peer| &peer.name);
    peers.add("rtt_seconds", "Smoothed round-trip time.", |peer| peer.rtt_us.map(seconds));
    peers.add("base_rtt_seconds", "Round-trip time without queueing.", |peer| peer.base_rtt_us.map(seconds));
    peers.add("sent_bytes_total", "UDP payload sent.", |peer| Some(peer.sent_bytes));
    peers.add("queue_delay_seconds", "Longest recent wait of a request before it was sent.", |peer| {
        peer.queue.map(|queue| seconds(queue.delay_us))
    });
    peers.add("expired_messages_total", "Messages that expired before they were sent.", |peer| {
        peer.queue.map(|queue| queue.expired)
    });
    peers.add("mtu_bytes", "Largest UDP payload in use.", |peer| peer.mtu);
    peers.add("packets_sent_total", "Packets sent, outages excluded.", |peer| Some(peer.total.sent));
    peers.add("packets_lost_total", "Packets lost, outages excluded.", |peer| Some(peer.total.lost));
    peers.add("lossy", "1 during sustained packet loss.", |peer| Some(u8::from(peer.recent.is_lossy())));
    peers.add("mtu_black_hole", "1 if only small packets pass.", |peer| {
        Some(u8::from(peer.is_mtu_black_hole()))
    });
    peers.add("outages_total", "Outages that ended without a restart.", |peer| Some(peer.outages_total));
    peers.add("crashes_total", "Restarts without an orderly shutdown.", |peer| Some(peer.crashes_total));
}

/// How far each other site is behind this node. The label is `site`, because targets often have a `zone` of their own.
fn sites(page: &mut Page, peers: &[PeerLink]) {
    let mut sites = BTreeMap::<&str, (u64, u64)>::new();
    for peer in peers {
        if let Some(site) = &peer.remote_site {
            let (hints, age_ms) = sites.entry(site).or_default();
            *hints += peer.hints;
            *age_ms = peer.hinted_ms.max(*age_ms);
        }
    }
    if !sites.is_empty() {
        let hints = sites.iter().map(|(site, (hints, _))| (site, Some(hints)));
        page.series("dynamo_site_hints", "Hints awaiting handoff, by target site.", "site", hints);
        let ages = sites.iter().map(|(site, (_, ms))| (site, Some(seconds(ms.saturating_mul(1_000)))));
        let help = "The longest that a node of the site has had hints waiting without a break.";
        page.series("dynamo_site_hints_age_seconds", help, "site", ages);
    }
}

struct ByPeer<'a>(&'a mut Page, Vec<&'a PeerLink>);

impl ByPeer<'_> {
    fn add<T: Display>(&mut self, name: &str, help: &str, value: impl Fn(&PeerLink) -> Option<T>) {
        let values = self.1.iter().map(|peer| (peer.node, value(peer)));
        self.0.series(&format!("dynamo_peer_{name}"), help, "peer", values);
    }
}

/// The pacing and progress of background work. The label is `work`, because Prometheus reserves `job`.
pub(super) fn background(page: &mut Page, status: &BackgroundStatus) {
    let share = f64::from(status.percent) / 100.0;
    page.single("dynamo_background_share_ratio", "gauge", "Share of time for background work.", &share);
    let name = "dynamo_foreground_p99_seconds";
    page.family(name, "gauge", "The request latency that is compared with the pacing target.");
    status.p99_us.into_iter().for_each(|us| page.line(name, &[], &seconds(us)));
    let name = "dynamo_background_limit";
    page.family(name, "gauge", "What limits each kind of work here; `send` is data served to peers.");
    let limits = status.jobs.iter().map(|job| (job.kind.code(), &job.limit));
    for (work, limit) in limits.chain([("send", &status.limit)]) {
        page.line(name, &[("work", &work), ("limit", &limit.code())], &1);
    }
    let mut gauge = |name: &str, help: &str, read: fn(&Job) -> Option<u64>| {
        let values = status.jobs.iter().map(|job| (job.kind.code(), read(job)));
        page.series(&format!("dynamo_background_{name}"), help, "work", values);
    };
    gauge("remaining", "Partitions, hints or anti-entropy sessions left.", |job| Some(job.remaining));
    gauge("remaining_seconds", "Estimated time to completion.", |job| {
        Some(job.remaining_ms?.div_ceil(1_000))
    });
    gauge("records_per_second", "Recent rate in records.", |job| job.records_per_second);
    gauge("bytes_per_second", "Recent rate in bytes.", |job| job.bytes_per_second);
}

/// Every node reports the totals of the whole cluster, for at most 1,024 buckets.
pub(super) fn buckets(page: &mut Page, report: &UsageReport) {
    let mut gauge = |name: &str, help, value: fn(&BucketUsage) -> Option<u64>| {
        let values = report.buckets.iter().map(|bucket| (&bucket.name, value(bucket)));
        page.series(name, help, "bucket", values);
    };
    gauge("dynamo_bucket_keys", "Keys in the whole cluster.", |of| Some(of.usage.keys));
    let help = "Size of keys and values in the whole cluster, before replication.";
    gauge("dynamo_bucket_bytes", help, |of| Some(of.usage.bytes));
    gauge("dynamo_bucket_quota_keys", "Soft limit on keys.", |of| of.options.quota.keys);
    gauge("dynamo_bucket_quota_bytes", "Soft limit on bytes.", |of| of.options.quota.bytes);
    gauge("dynamo_bucket_over_quota", "Whether the quota is exceeded.", |of| Some(of.is_over_quota().into()));
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;

    #[test]
    fn a_remote_site_has_the_sum_of_its_hints_and_their_greatest_age() {
        let peers =
            [(None, 9, 9_000), (Some("b"), 2, 1_500), (Some("b"), 3, 200)].map(|(site, hints, ms)| {
                let mut peer = PeerLink::new(NodeId(hints), String::new());
                peer.remote_site = site.map(str::to_owned);
                peer.hints = hints;
                peer.hinted_ms = ms;
                peer
            });
        let mut page = Page::default();
        sites(&mut page, &peers);
        let values: Vec<_> = page.0.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(
            values,
            [r#"dynamo_site_hints{site="b"} 5"#, r#"dynamo_site_hints_age_seconds{site="b"} 1.5"#]
        );
    }
}
