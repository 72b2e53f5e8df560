//! Exposition: the totals in the text format of Prometheus (version 0.0.4).
//!
//! Base units, as is the custom there: seconds and bytes. Nodes are called by their ids: names are the declared state's.

use std::fmt::{Display, Write};

use shared::id::{Boot, NodeId};
use shared::wire::background::{BackgroundStatus, Job};
use shared::wire::look::Liveness;

use super::totals::{Answers, Operations, Peer, STEPS_US, Times, Totals};

/// Everything, as text.
pub(super) fn text(node: NodeId, boot: Boot, totals: &Totals) -> String {
    let mut page = Page::default();
    page.family("dynamo_node_info", "gauge", "Which node this is, and which start of it.");
    page.line("dynamo_node_info", &[("node", &node), ("boot", &boot.0)], &1);
    operations(&mut page, totals);
    peers(&mut page, totals);
    ranges(&mut page, totals);
    counters(&mut page, totals);
    state(&mut page, totals);
    behind(&mut page, totals);
    page.0
}

#[derive(Default)]
struct Page(String);

type Labels<'a> = [(&'a str, &'a dyn Display)];

impl Page {
    fn family(&mut self, name: &str, kind: &str, help: &str) {
        // Writing to a text does not fail.
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    fn line(&mut self, name: &str, labels: &Labels<'_>, value: &dyn Display) {
        self.0.push_str(name);
        for (place, (label, of)) in labels.iter().enumerate() {
            let _ = write!(self.0, "{}{label}=\"{of}\"", if place == 0 { '{' } else { ',' });
        }
        let close = if labels.is_empty() { "" } else { "}" };
        let _ = writeln!(self.0, "{close} {value}");
    }

    fn single(&mut self, name: &str, kind: &str, help: &str, value: &dyn Display) {
        self.family(name, kind, help);
        self.line(name, &[], value);
    }

    fn histogram(&mut self, name: &str, labels: &Labels<'_>, times: &Times) {
        let bucket = format!("{name}_bucket");
        let mut sum = 0_u64;
        let bounds = STEPS_US.iter().map(|&bound| seconds(bound.into())).chain(["+Inf".to_owned()]);
        for (bound, count) in bounds.zip(times.counts) {
            sum = sum.saturating_add(count);
            let labels: Vec<(&str, &dyn Display)> =
                labels.iter().copied().chain([("le", &bound as &dyn Display)]).collect();
            self.line(&bucket, &labels, &sum);
        }
        self.line(&format!("{name}_sum"), labels, &seconds(times.sum_us));
        self.line(&format!("{name}_count"), labels, &sum);
    }
}

fn seconds(us: u64) -> String {
    let text = format!("{}.{:06}", us / 1_000_000, us % 1_000_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn kinds(totals: &Totals) -> [(&'static str, &Operations); 2] {
    [("get", &totals.gets), ("put", &totals.puts)]
}

fn operations(page: &mut Page, totals: &Totals) {
    let name = "dynamo_operations_total";
    page.family(name, "counter", "Operations that this node coordinated, by how they ended.");
    for (kind, of) in kinds(totals) {
        for (outcome, count) in [("done", of.done), ("failed", of.failed), ("unknown", of.unknown)] {
            page.line(name, &[("op", &kind), ("outcome", &outcome)], &count);
        }
    }
    let name = "dynamo_operation_bytes_total";
    page.family(name, "counter", "Bytes of values that were read or written.");
    kinds(totals).iter().for_each(|(kind, of)| page.line(name, &[("op", kind)], &of.bytes));
    let name = "dynamo_operation_duration_seconds";
    page.family(name, "histogram", "How long operations took that were done.");
    kinds(totals).iter().for_each(|(kind, of)| page.histogram(name, &[("op", kind)], &of.times));
    let name = "dynamo_acknowledgement_duration_seconds";
    page.family(name, "histogram", "How long after the beginning the first, second, ... replica answered.");
    for (kind, of) in kinds(totals) {
        for (rank, times) in (1..).zip(&of.ranks) {
            page.histogram(name, &[("op", &kind), ("rank", &rank)], times);
        }
    }
}

fn of(peer: &Peer) -> [(&'static str, &Answers); 2] {
    [("get", &peer.gets), ("put", &peer.puts)]
}

fn peers(page: &mut Page, totals: &Totals) {
    let name = "dynamo_peer_answer_duration_seconds";
    page.family(name, "histogram", "How long after the beginning of an operation a replica answered.");
    for (node, peer) in &totals.peers {
        of(peer)
            .iter()
            .for_each(|(kind, of)| page.histogram(name, &[("op", kind), ("peer", node)], &of.times));
    }
    let name = "dynamo_peer_decided_total";
    page.family(name, "counter", "How often a replica's answer was the one that made the quorum.");
    for (node, peer) in &totals.peers {
        of(peer).iter().for_each(|(kind, of)| page.line(name, &[("op", kind), ("peer", node)], &of.decided));
    }
}

fn ranges(page: &mut Page, totals: &Totals) {
    let name = "dynamo_range_operations_total";
    page.family(name, "counter", "Operations by range, of 256 equal ones that the ring is cut into.");
    for (range, (gets, puts)) in &totals.ranges {
        page.line(name, &[("op", &"get"), ("range", range)], gets);
        page.line(name, &[("op", &"put"), ("range", range)], puts);
    }
    let name = "dynamo_range_stored_bytes";
    page.family(name, "gauge", "Bytes of records stored here, by range of the ring.");
    totals.stored.iter().for_each(|of| page.line(name, &[("range", &of.range)], &of.bytes));
}

fn counters(page: &mut Page, totals: &Totals) {
    let dropped = &totals.envelopes_dropped;
    page.single(
        "dynamo_envelopes_dropped_total",
        "counter",
        "Messages to other nodes that were not sent.",
        dropped,
    );
    // The counters are named once, where they are declared.
    let Ok(serde_json::Value::Object(counters)) = serde_json::to_value(&totals.counters) else { return };
    for (counter, value) in counters {
        let (name, help) = (format!("dynamo_{counter}_total"), counter.replace('_', " "));
        page.single(&name, "counter", &format!("Since the node started: {help}."), &value);
    }
}

fn state(page: &mut Page, totals: &Totals) {
    let Some(state) = &totals.state else { return };
    let mut gauge =
        |name: &str, help: &str, value: u64| page.single(&format!("dynamo_{name}"), "gauge", help, &value);
    gauge("state_version", "The version of the declared state in force.", state.state_version);
    gauge("ring_version", "The version in which the replica lists last changed.", state.ring_version);
    gauge("partitions_owned", "Partitions that it holds a replica of.", state.partitions_owned.into());
    gauge(
        "partitions_compared",
        "Of those: in which its not-found counts.",
        state.partitions_compared.into(),
    );
    gauge("draining", "Whether it leaves its work to others.", state.is_draining.into());
    gauge("transfers", "Partitions that it takes in or gives up.", state.transfers_total.into());
    gauge("calls_under_way", "Requests that callers wait for.", state.calls_under_way.into());
    let store = &state.store;
    gauge("records", "Records held as an owner, deletions included.", store.records);
    gauge("stored_bytes", "Bytes of these records.", store.stored_bytes);
    gauge("conflicts", "Keys that have siblings.", store.conflicts);
    gauge("hints", "Hints kept for others.", store.hints);
    gauge("quarantined", "Records that were set aside.", store.quarantined);
    gauge("disk_used_bytes", "Bytes that the store takes on the disk.", store.disk_used_bytes);
    gauge("disk_free_bytes", "Bytes that are free on that disk.", store.disk_free_bytes);
    gauge(
        "writes_refused",
        "Whether writes are refused for want of room.",
        store.refuses_writes.is_some().into(),
    );
    gauge("telemetry_bytes", "Memory that telemetry takes.", state.telemetry_bytes);
    if let Some(bytes) = state.resident_bytes {
        gauge("resident_memory_bytes", "Memory that the process takes.", bytes);
    }
    let not_up = state.noted.iter().filter(|other| other.liveness != Liveness::Up).count();
    gauge("peers", "Other members.", state.others.into());
    gauge("peers_not_up", "Other members that do not answer, as this node sees them.", not_up as u64);
    let name = "dynamo_peer_hints";
    page.family(name, "gauge", "Hints kept here, by owner.");
    let hinted = || state.noted.iter().filter(|other| other.hints > 0);
    hinted().for_each(|other| page.line(name, &[("peer", &other.node)], &other.hints));
    let name = "dynamo_peer_hints_age_seconds";
    page.family(name, "gauge", "For how long hints have been kept without a break, by owner.");
    hinted().for_each(|other| {
        page.line(name, &[("peer", &other.node)], &seconds(other.hints_ms.saturating_mul(1_000)));
    });
}

/// What goes on behind the requests: compactions and comparisons.
fn behind(page: &mut Page, totals: &Totals) {
    let Some(state) = &totals.state else { return };
    let compaction = &state.store.compaction;
    let mut gauge =
        |name: &str, help: &str, value: u64| page.single(&format!("dynamo_{name}"), "gauge", help, &value);
    gauge("compactions_running", "Compactions that the storage engine runs now.", compaction.running.into());
    gauge("flushes_waiting", "Sealed memtables that wait to be written.", compaction.flushes_waiting.into());
    gauge("journals", "Journals on the disk.", compaction.journals.into());
    let comparisons = state.comparisons.len() as u64;
    gauge("comparisons", "Comparisons with other nodes under way, 32 at most.", comparisons);
    let oldest_ms = state.comparisons.iter().map(|comparison| comparison.age_ms).max().unwrap_or(0);
    let (name, help) =
        ("dynamo_comparison_age_seconds", "For how long the oldest of them has been under way.");
    page.single(name, "gauge", help, &seconds(oldest_ms.saturating_mul(1_000)));
    let (name, help) = ("dynamo_compactions_total", "Compactions that have ended since the node started.");
    page.single(name, "counter", help, &compaction.ended);
    let (name, help) = ("dynamo_compaction_seconds_total", "How long these took together.");
    page.single(name, "counter", help, &seconds(compaction.ended_ms.saturating_mul(1_000)));
}

/// The pacing and progress of background work. The label is `work`, because Prometheus reserves `job`.
pub(super) fn background(status: &BackgroundStatus) -> String {
    let mut page = Page::default();
    let share = f64::from(status.percent) / 100.0;
    page.single("dynamo_background_share_ratio", "gauge", "Share of time for background work.", &share);
    let name = "dynamo_foreground_p99_seconds";
    page.family(name, "gauge", "The request latency that is compared with the latency objective.");
    status.p99_us.into_iter().for_each(|us| page.line(name, &[], &seconds(us)));
    let name = "dynamo_background_limit";
    page.family(name, "gauge", "What limits each kind of work here; `send` is data served to peers.");
    let limits = status.jobs.iter().map(|job| (job.kind.code(), &job.limit));
    for (work, limit) in limits.chain([("send", &status.limit)]) {
        page.line(name, &[("work", &work), ("limit", &limit.code())], &1);
    }
    let mut gauge = |name: &str, help: &str, read: fn(&Job) -> Option<u64>| {
        let name = format!("dynamo_background_{name}");
        page.family(&name, "gauge", help);
        for job in &status.jobs {
            if let Some(value) = read(job) {
                page.line(&name, &[("work", &job.kind.code())], &value);
            }
        }
    };
    gauge("remaining", "Partitions, hints or comparisons left.", |job| Some(job.remaining));
    gauge("remaining_seconds", "Estimated time to completion.", |job| {
        Some(job.remaining_ms?.div_ceil(1_000))
    });
    gauge("records_per_second", "Recent rate in records.", |job| job.records_per_second);
    gauge("bytes_per_second", "Recent rate in bytes.", |job| job.bytes_per_second);
    page.0
}

#[cfg(test)]
mod tests {
    use shared::wire::look::{CompactionStatus, StoreStatus};
    use shared::wire::repair::{Comparison, ComparisonPurpose};
    use shared::wire::telemetry::{
        AnswerSample, Histogram, OtherSample, PeerSample, RangeSample, Sample, StateSample,
    };

    use super::*;

    #[test]
    fn what_was_measured_is_told_in_sums_and_in_base_units() {
        let times = |buckets: &[(u32, u64)]| Histogram::new(buckets.to_vec()).unwrap();
        let mut sample = Sample::default();
        sample.puts.done = 3;
        sample.puts.latencies = times(&[(900, 2), (20_000_000, 1)]);
        sample.puts.ranks = vec![times(&[(400, 3)])];
        let puts = AnswerSample { latencies: times(&[(1_000, 1)]), decided: 1 };
        sample.peers = vec![PeerSample { node: NodeId(7), gets: AnswerSample::default(), puts }];
        sample.ranges = vec![RangeSample { range: 255, gets: 0, puts: 3, read_bytes: 0, written_bytes: 9 }];
        sample.counters.read_repairs = 2;
        let other = OtherSample {
            node: NodeId(8),
            liveness: Liveness::Down,
            since_ms: 1,
            hints: 5,
            hints_ms: 61_500,
            state_version: None,
        };
        let compaction = CompactionStatus { running: 1, ended_ms: 2_500, ..CompactionStatus::default() };
        let comparison = Comparison {
            peer: NodeId(8),
            purpose: ComparisonPurpose::Scheduled,
            partitions: 2,
            age_ms: 4_000,
        };
        sample.state = Some(StateSample {
            others: 2,
            noted: vec![other],
            comparisons: vec![comparison],
            store: StoreStatus { compaction, ..StoreStatus::default() },
            ..StateSample::default()
        });
        let mut totals = Totals::default();
        totals.add(&sample);
        totals.add(&sample);
        let text = text(NodeId(1), Boot(2), &totals);
        for line in [
            "# TYPE dynamo_operation_duration_seconds histogram",
            "dynamo_node_info{node=\"0000000000000001\",boot=\"2\"} 1",
            "dynamo_operations_total{op=\"put\",outcome=\"done\"} 6",
            "dynamo_operation_duration_seconds_bucket{op=\"put\",le=\"0.0005\"} 0",
            "dynamo_operation_duration_seconds_bucket{op=\"put\",le=\"0.001\"} 4",
            "dynamo_operation_duration_seconds_bucket{op=\"put\",le=\"10\"} 4",
            "dynamo_operation_duration_seconds_bucket{op=\"put\",le=\"+Inf\"} 6",
            "dynamo_operation_duration_seconds_sum{op=\"put\"} 40.0036",
            "dynamo_operation_duration_seconds_count{op=\"put\"} 6",
            "dynamo_acknowledgement_duration_seconds_count{op=\"put\",rank=\"1\"} 6",
            "dynamo_peer_decided_total{op=\"put\",peer=\"0000000000000007\"} 2",
            "dynamo_range_operations_total{op=\"put\",range=\"255\"} 6",
            "dynamo_read_repairs_total 4",
            "dynamo_compactions_running 1",
            "dynamo_compaction_seconds_total 2.5",
            "dynamo_comparison_age_seconds 4",
            "dynamo_peers_not_up 1",
            "dynamo_peer_hints{peer=\"0000000000000008\"} 5",
            "dynamo_peer_hints_age_seconds{peer=\"0000000000000008\"} 61.5",
        ] {
            assert!(text.lines().any(|known| known == line), "{line} is not in\n{text}");
        }
        let well_formed = |line: &str| {
            line.starts_with("# ")
                || line.rsplit_once(' ').is_some_and(|(_, value)| value.parse::<f64>().is_ok())
        };
        assert!(text.lines().all(well_formed), "{text}");
    }
}
