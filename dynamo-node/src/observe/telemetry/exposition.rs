//! Renders the totals of the samples as metrics, in seconds and bytes. Nodes are labelled by id.

use std::fmt::Display;

use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::status::Liveness;

use super::totals::{Answers, BOUNDS_US, Latencies, Operations, Peer, Totals};
use crate::observe::prometheus::{Labels, Page, seconds};

/// Renders all metrics in `totals`.
pub(super) fn text(node: NodeId, boot: Boot, totals: &Totals) -> String {
    let mut page = Page::default();
    page.family("dynamo_node_info", "gauge", "Node id and boot number.");
    page.line("dynamo_node_info", &[("node", &node), ("boot", &boot.0)], &1);
    operations(&mut page, totals);
    peers(&mut page, totals);
    ranges(&mut page, totals);
    counters(&mut page, totals);
    state(&mut page, totals);
    maintenance(&mut page, totals);
    page.0
}

impl Page {
    pub(super) fn histogram(&mut self, name: &str, labels: &Labels<'_>, times: &Latencies) {
        let bucket = format!("{name}_bucket");
        let mut sum = 0_u64;
        let bounds = BOUNDS_US.iter().map(|&bound| seconds(bound.into())).chain(["+Inf".to_owned()]);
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

fn kinds(totals: &Totals) -> [(&'static str, &Operations); 2] {
    [("get", &totals.gets), ("put", &totals.puts)]
}

fn operations(page: &mut Page, totals: &Totals) {
    let name = "dynamo_operations_total";
    page.family(name, "counter", "Operations coordinated by this node, by outcome.");
    for (kind, of) in kinds(totals) {
        for (outcome, count) in [("done", of.done), ("failed", of.failed), ("unknown", of.unknown)] {
            page.line(name, &[("op", &kind), ("outcome", &outcome)], &count);
        }
    }
    let bytes = kinds(totals).map(|(kind, of)| (kind, Some(of.bytes)));
    page.series("dynamo_operation_bytes_total", "Value bytes read or written.", "op", bytes);
    let name = "dynamo_operation_duration_seconds";
    page.family(name, "histogram", "Latency of successful operations.");
    kinds(totals).iter().for_each(|(kind, of)| page.histogram(name, &[("op", kind)], &of.times));
    let name = "dynamo_acknowledgement_duration_seconds";
    page.family(name, "histogram", "Time from the start of an operation to the nth replica response.");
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
    page.family(name, "histogram", "Time from the start of an operation to each peer's response.");
    for (node, peer) in &totals.peers {
        of(peer)
            .iter()
            .for_each(|(kind, of)| page.histogram(name, &[("op", kind), ("peer", node)], &of.times));
    }
    let name = "dynamo_peer_decided_total";
    page.family(name, "counter", "Responses that completed a quorum, by peer.");
    for (node, peer) in &totals.peers {
        of(peer).iter().for_each(|(kind, of)| page.line(name, &[("op", kind), ("peer", node)], &of.decided));
    }
}

fn ranges(page: &mut Page, totals: &Totals) {
    let name = "dynamo_range_operations_total";
    page.family(name, "counter", "Operations by token range (1/256 of the ring).");
    for (range, (gets, puts)) in &totals.ranges {
        page.line(name, &[("op", &"get"), ("range", range)], gets);
        page.line(name, &[("op", &"put"), ("range", range)], puts);
    }
    let bytes = totals.stored.iter().map(|of| (of.range, Some(of.bytes)));
    page.series("dynamo_range_stored_bytes", "Bytes stored on this node, by token range.", "range", bytes);
}

fn counters(page: &mut Page, totals: &Totals) {
    let help = "Messages to peers dropped before sending.";
    page.single("dynamo_envelopes_dropped_total", "counter", help, &totals.envelopes_dropped);
    // Metric names come from the struct's field names, so they are defined only once.
    let Ok(serde_json::Value::Object(counters)) = serde_json::to_value(&totals.counters) else { return };
    for (counter, value) in counters {
        page.single(&format!("dynamo_{counter}_total"), "counter", counter_help(&counter), &value);
    }
}

fn counter_help(counter: &str) -> &str {
    match counter {
        "gets" => "Gets coordinated by this node.",
        "puts" => "Puts and deletes coordinated by this node.",
        "failures" => "Failed requests.",
        "refused_requests" => "Requests refused as invalid or unauthorised.",
        "refused_connections" => "Connections rejected, for example for an invalid certificate.",
        "malformed_frames" => "Streams closed because of a malformed frame.",
        "siblings_made" => "Puts that left a key with siblings.",
        "read_repairs" => "Read repairs sent to stale replicas.",
        "hints_kept" => "Hints stored for other nodes.",
        "hints_delivered" => "Hints delivered by hinted handoff.",
        "fallback_puts" => "Puts coordinated as a fallback because no replica was reachable.",
        "duplicate_requests" => "Retries deduplicated by request id.",
        "lww_losses" => "Values discarded by last-writer-wins.",
        "superseded_overflow" => "Request ids evicted early from a key's deduplication history.",
        "damaged_records" => "Corrupt records, blocks and files detected.",
        "uncompared_answers" => "Responses excluded from a quorum because the replica was catching up.",
        "misplaced_requests" => "Peer requests refused for using an outdated ring.",
        "transferred_records" => "Records received in partition transfers.",
        "transferred_bytes" => "Value bytes received in partition transfers.",
        "swept_records" => "Records removed after their partition moved away.",
        "hints_rerouted" => "Hints redirected because their target is no longer a replica.",
        "exchanges" => "Anti-entropy sessions started.",
        "repaired_records" => "Records received through anti-entropy repair.",
        "reaped_records" => "Tombstones and expired records purged.",
        "retired_entries" => "Obsolete vector clock entries pruned.",
        "truncated_entries" => "Entries truncated from oversized vector clocks.",
        "sibling_refusals" => "Writes refused at the sibling limit.",
        "outdated_records" => "Peer records refused because they predate a tombstone collection.",
        "quarantined_records" => "Records moved to quarantine.",
        "dropped_records" => "Records removed from deleted buckets.",
        other => other,
    }
}

fn state(page: &mut Page, totals: &Totals) {
    let Some(state) = &totals.state else { return };
    let mut gauge =
        |name: &str, help: &str, value: u64| page.single(&format!("dynamo_{name}"), "gauge", help, &value);
    gauge("state_version", "Current cluster metadata version.", state.state_version);
    gauge("ring_version", "Cluster metadata version of the last ring change.", state.ring_version);
    gauge("partitions_owned", "Partitions with a replica on this node.", state.partitions_owned.into());
    let help = "Owned partitions that have caught up and count fully towards read quorums.";
    gauge("partitions_compared", help, state.partitions_compared.into());
    gauge("draining", "1 if the node is draining.", state.is_draining.into());
    gauge("transfers", "Incoming and outgoing partition transfers.", state.transfers_total.into());
    gauge("calls_under_way", "Requests in flight.", state.calls_under_way.into());
    let store = &state.store;
    gauge("records", "Records stored as a replica, including tombstones.", store.records);
    gauge("stored_bytes", "Size of the records stored as a replica.", store.stored_bytes);
    gauge("conflicts", "Keys that have siblings.", store.conflicts);
    gauge("hints", "Hints awaiting handoff.", store.hints);
    gauge("quarantined", "Records in quarantine.", store.quarantined);
    gauge("disk_used_bytes", "Disk space used by the store.", store.disk_used_bytes);
    gauge("disk_free_bytes", "Free space on the data disk.", store.disk_free_bytes);
    let help = "1 if writes are refused: the disk is full, or files are missing.";
    gauge("writes_refused", help, store.refuses_writes.is_some().into());
    gauge("telemetry_bytes", "Memory used by telemetry.", state.telemetry_bytes);
    if let Some(bytes) = state.resident_bytes {
        gauge("resident_memory_bytes", "Resident memory of the process.", bytes);
    }
    let not_up = state.noted.iter().filter(|other| other.liveness != Liveness::Up).count();
    gauge("peers", "Other cluster members.", state.others.into());
    gauge("peers_not_up", "Peers that this node does not see as up.", not_up as u64);
    let hinted = || state.noted.iter().filter(|other| other.hints > 0);
    let hints = hinted().map(|other| (other.node, Some(other.hints)));
    page.series("dynamo_peer_hints", "Hints awaiting handoff, by target node.", "peer", hints);
    let ages = hinted().map(|other| (other.node, Some(seconds(other.hints_ms.saturating_mul(1_000)))));
    let help = "Time since the hint backlog was last empty, by target node.";
    page.series("dynamo_peer_hints_age_seconds", help, "peer", ages);
}

/// Renders the compaction and anti-entropy metrics.
fn maintenance(page: &mut Page, totals: &Totals) {
    let Some(state) = &totals.state else { return };
    let compaction = &state.store.compaction;
    let mut gauge =
        |name: &str, help: &str, value: u64| page.single(&format!("dynamo_{name}"), "gauge", help, &value);
    gauge("compactions_running", "Compactions in progress.", compaction.running.into());
    gauge("flushes_waiting", "Sealed memtables waiting to be flushed.", compaction.flushes_waiting.into());
    gauge("journals", "Journal files on disk.", compaction.journals.into());
    let comparisons = state.comparisons.len() as u64;
    gauge("comparisons", "Anti-entropy sessions in progress (reports at most 32).", comparisons);
    let oldest_ms = state.comparisons.iter().map(|comparison| comparison.age_ms).max().unwrap_or(0);
    let name = "dynamo_comparison_age_seconds";
    let help = "Age of the oldest anti-entropy session in progress.";
    page.single(name, "gauge", help, &seconds(oldest_ms.saturating_mul(1_000)));
    page.single("dynamo_compactions_total", "counter", "Compactions completed.", &compaction.ended);
    let name = "dynamo_compaction_seconds_total";
    let help = "Time spent in completed compactions.";
    page.single(name, "counter", help, &seconds(compaction.ended_ms.saturating_mul(1_000)));
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::repair::{Comparison, ComparisonPurpose};
    use dynamo_types::wire::status::{CompactionStatus, StoreStatus};
    use dynamo_types::wire::telemetry::{
        AnswerSample, Histogram, OtherSample, PeerSample, RangeSample, Sample, StateSample,
    };

    use super::*;

    #[test]
    fn metrics_are_cumulative_and_in_base_units() {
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
        let mut help = text.lines().filter(|line| line.starts_with("# HELP"));
        assert_eq!(help.find(|line| !line.ends_with('.')), None, "every metric has a description");
        let well_formed = |line: &str| {
            line.starts_with("# ")
                || line.rsplit_once(' ').is_some_and(|(_, value)| value.parse::<f64>().is_ok())
        };
        assert!(text.lines().all(well_formed), "{text}");
    }
}
