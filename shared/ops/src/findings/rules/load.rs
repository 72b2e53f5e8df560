//! Findings about data skew, hot spots, latency and disk space.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::shell::quoted;
use dynamo_types::token::Token;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::observed::vitals::{EpisodeKind, Machine};
use dynamo_types::wire::telemetry::{Histogram, HotKey, OperationSample, RANGES, range_of};

use super::{latency::outliers, latency::slow_replicas};
use crate::findings::snapshot::PRESENT_SECONDS;
use crate::findings::{Check, ClusterSnapshot, Criteria, Diagnosis, Member, Observed, Severity};
use crate::format::{abbreviate, key_argument, ms, size, time};

/// A disk that takes this long for a sync is reported as stalled.
const STALLED_SYNC_US: u32 = 5_000_000;

/// A healthy store has one or two journals, and a few more while flushes are behind.
const JOURNALS_MAX: u32 = 7;

/// Hot ranges are harmless until a node serves this many percent of its share.
const UNEVEN_PERCENT: u128 = 120;

/// A hot key is harmless until requests fail, or take this long.
const HARMFUL_US: u32 = 300_000;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    for (node, report) in snapshot.responding() {
        findings.extend(disk(&snapshot.criteria, node, report).or_else(|| journals(node, report)));
        findings.extend(slow_disk(snapshot, node, report));
    }
    skew(snapshot, findings);
    hot_key(snapshot, findings);
    hot_ranges(snapshot, findings);
    outliers::run_checks(snapshot, findings);
    slow_replicas::run_checks(snapshot, &snapshot.topology(), findings);
    service(snapshot, findings);
}

fn journals(node: &Member, report: &Observed) -> Option<Diagnosis> {
    let name = &node.name;
    let store = &report.store;
    (store.compaction.journals > JOURNALS_MAX).then(|| {
        let what = format!("{} journals have accumulated on {name}", store.compaction.journals);
        Diagnosis::new(Severity::Warning, Check::Disk, what, "node list -o wide")
            .of(name)
            .with_evidence(format!(
                "the store uses {} for {} of records",
                size(store.disk_used_bytes),
                size(store.stored_bytes)
            ))
            .advise("look for failed flushes in its log; restarting the node frees the journals")
    })
}

fn disk(criteria: &Criteria, node: &Member, report: &Observed) -> Option<Diagnosis> {
    let used = report.store.disk_used_bytes;
    let free = report.store.disk_free_bytes;
    if used == 0 {
        return None;
    }
    let trend = report.recent.disk.filter(|trend| trend.over_ms >= criteria.disk_trend_ms);
    let trend = trend.filter(|trend| trend.lost_bytes > 0);
    let runway_ms = trend.filter(|trend| trend.steady_bytes > 0).map(|trend| {
        let runway =
            u128::from(free) * u128::from(trend.over_ms) / u128::from(trend.steady_bytes.unsigned_abs());
        u64::try_from(runway).unwrap_or(u64::MAX)
    });
    let is_low =
        free.saturating_mul(1000) < used.saturating_add(free).saturating_mul(criteria.disk_free_permille);
    let name = &node.name;
    let (severity, what) = match runway_ms {
        Some(left) if left < criteria.disk_urgent_ms => {
            (Severity::Critical, format!("the disk of {name} will be full in {}", time(left)))
        }
        Some(left) if left < criteria.disk_runway_ms => {
            (Severity::Warning, format!("the disk of {name} will be full in {}", time(left)))
        }
        _ if is_low => (Severity::Warning, format!("the disk of {name} has only {} free", size(free))),
        _ => return None,
    };
    let advice = if trend.is_none_or(|trend| trend.own_bytes >= trend.lost_bytes / 2) {
        "the store is filling the disk: enlarge it, delete data, or add a node to this zone"
    } else {
        "files outside the store are filling the disk: find what writes them, or give the store its own disk"
    };
    let mut finding = Diagnosis::new(severity, Check::Disk, what, "node list -o wide")
        .of(name)
        .with_evidence(format!("{} free, {} used by the store", size(free), size(used)))
        .advise(advice);
    if let Some(trend) = trend {
        let own = trend.own_bytes.clamp(0, trend.lost_bytes).unsigned_abs();
        let lost = size(trend.lost_bytes.unsigned_abs());
        let over = time(trend.over_ms);
        finding = finding
            .with_evidence(format!("usage grew by {lost} in {over}, {} of it by the store", size(own)));
    }
    Some(finding)
}

/// Reports the node that most exceeds its share of bytes. Its replica count shows whether the keys or the
/// placement are the cause.
fn skew(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    if snapshot.operation.as_ref().is_some_and(|operation| !operation.state.is_over()) {
        return;
    }
    let holders: Vec<(&Member, &Observed)> = snapshot
        .responding()
        .filter(|(node, _)| node.status == Status::Active && node.ideal_millireplicas > 0)
        .collect();
    let all: u64 = holders.iter().map(|(_, report)| report.store.stored_bytes).sum();
    let ideal: u64 = holders.iter().map(|(node, _)| node.ideal_millireplicas).sum();
    if all < snapshot.criteria.skew_least_bytes || ideal == 0 {
        return;
    }
    let permille = |(node, report): &(&Member, &Observed)| {
        let share = u128::from(all) * u128::from(node.ideal_millireplicas) / u128::from(ideal);
        let of_share = u128::from(report.store.stored_bytes) * 1000 / share.max(1);
        u64::try_from(of_share).unwrap_or(u64::MAX)
    };
    let Some(most) = holders.iter().max_by_key(|holder| permille(holder)) else { return };
    let (node, report) = *most;
    let permille = permille(most);
    if permille <= snapshot.criteria.skew_permille {
        return;
    }
    let name = &node.name;
    let what = format!("{name} holds {}.{} times its share", permille / 1000, permille % 1000 / 100);
    findings.push(
        Diagnosis::new(Severity::Warning, Check::Skew, what, "rebalance")
            .of(name)
            .with_evidence(format!("{} of {} in total", size(report.store.stored_bytes), size(all)))
            .with_evidence(format!(
                "{} replicas; its weight implies {}",
                node.replicas,
                node.ideal_millireplicas / 1000
            )),
    );
}

/// Reports hot ranges while they overload a node. A rebalance spreads them, but leaves them hot.
fn hot_ranges(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let sums = || snapshot.responding().map(|(_, report)| &report.recent.sum);
    let seconds = sums().map(|sum| u64::from(sum.seconds)).max().unwrap_or(0).max(1);
    let mut ranges = BTreeMap::<u8, u64>::new();
    for range in sums().flat_map(|sum| &sum.ranges) {
        *ranges.entry(range.range).or_default() += range.gets + range.puts;
    }
    let criteria = &snapshot.criteria;
    // With few active ranges, the workload just uses few keys, and an imbalance is expected.
    if (ranges.len() as u64) < criteria.hot_ranges_least
        || findings.iter().any(|found| found.code == Check::HotKey)
    {
        return;
    }
    let mut hot = Vec::from_iter(ranges);
    hot.sort_by_key(|&(_, operations)| Reverse(operations));
    let median = hot.get(hot.len().saturating_sub(1) / 2).map_or(1, |&(_, operations)| operations.max(1));
    hot.retain(|(_, operations)| {
        operations.saturating_mul(1000) >= median.saturating_mul(criteria.hot_range_permille)
    });
    let rate = hot.iter().map(|(_, operations)| operations).sum::<u64>() / seconds;
    if rate < criteria.hot_rate {
        return;
    }
    let Some(&(_, most)) = hot.first() else { return };
    let Some((node, percent)) = busiest(snapshot).filter(|(_, percent)| *percent >= UNEVEN_PERCENT) else {
        return;
    };
    let what = format!(
        "{} serves {}.{} times its share of requests: {} of {RANGES} ranges {} hot",
        node.name,
        percent / 100,
        percent % 100 / 10,
        hot.len(),
        if hot.len() == 1 { "is" } else { "are" }
    );
    let each: Vec<String> =
        hot.iter().map(|(range, all)| format!("range {range}: {} ops/s", all / seconds)).collect();
    findings.push(
        Diagnosis::new(Severity::Warning, Check::HotRange, what, "rebalance")
            .with_evidence(abbreviate(&each))
            .with_evidence(format!("the hottest receives {} times the median load", most / median)),
    );
}

/// The member that serves most requests as a replica, in percent of its share. `None` while the load is not
/// typical, because a member is away or the ring is changing, and with sites, whose clients differ.
fn busiest(snapshot: &ClusterSnapshot) -> Option<(&Member, u128)> {
    let owners = || snapshot.nodes.iter().filter(|node| node.ideal_millireplicas > 0);
    let responding = snapshot.responding().filter(|(node, _)| node.ideal_millireplicas > 0).count();
    if responding < owners().count()
        || snapshot.sites().are_several()
        || snapshot.operation.as_ref().is_some_and(|running| !running.state.is_over())
    {
        return None;
    }
    let mut served = BTreeMap::<NodeId, u128>::new();
    for peer in snapshot.responding().flat_map(|(_, report)| &report.recent.sum.peers) {
        *served.entry(peer.node).or_default() +=
            u128::from(peer.gets.latencies.count() + peer.puts.latencies.count());
    }
    let all: u128 = served.values().sum();
    let shares: u128 = owners().map(|node| u128::from(node.ideal_millireplicas)).sum();
    let percent = |node: &Member| {
        (served.get(&node.node)? * shares * 100).checked_div(all * u128::from(node.ideal_millireplicas))
    };
    owners().filter_map(|node| Some((node, percent(node)?))).max_by_key(|(_, percent)| *percent)
}

fn hot_key(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let samples = snapshot.responding().map(|(_, report)| &report.recent.sum);
    let per_kilosecond: u64 = samples
        .filter_map(|sum| ((sum.gets.count() + sum.puts.count()) * 1000).checked_div(sum.seconds.into()))
        .sum();
    let mut keys: BTreeMap<Token, (u64, &HotKey)> = BTreeMap::new();
    for (_, report) in snapshot.responding() {
        for hot in &report.recent.sum.hottest {
            keys.entry(hot.token).or_insert((0, hot)).0 += hot.per_kilosecond;
        }
    }
    let Some(&(average, hot)) = keys.values().max_by_key(|(rate, _)| *rate) else { return };
    // The rate of a key is an average that lags by many seconds. The count of its range is exact, and bounds it.
    let range = range_of(hot.token);
    let in_range = |report: &Observed| {
        let counted = report.recent.sum.ranges.iter().find(|counted| counted.range == range)?;
        ((counted.gets + counted.puts) * 1000).checked_div(report.recent.sum.seconds.into())
    };
    let neighbours =
        keys.values().filter(|(_, other)| other.token != hot.token && range_of(other.token) == range);
    let of_range: u64 = snapshot.responding().filter_map(|(_, report)| in_range(report)).sum();
    let rate = of_range.saturating_sub(neighbours.map(|(rate, _)| rate).sum()).min(average.saturating_mul(3));
    let criteria = &snapshot.criteria;
    if rate < criteria.hot_rate.saturating_mul(1000)
        || rate.saturating_mul(1000) < per_kilosecond.saturating_mul(criteria.hot_key_permille)
    {
        return;
    }
    let Some(bucket) = snapshot.bucket(hot.bucket).map(|bucket| &bucket.name) else { return };
    let key = String::from_utf8_lossy(&hot.key);
    let percent = (rate * 100).checked_div(per_kilosecond).unwrap_or(100).min(100);
    let what = format!("`{key}` in {bucket} receives {percent}% of all operations ({}/s)", rate / 1000);
    let is_whole = hot.key.len() == hot.key_bytes as usize;
    let command = match key_argument(&hot.key) {
        Some(key) if is_whole => format!("ring owners {key} --bucket {bucket}"),
        _ => "ring show".to_owned(),
    };
    let suffers = |requests: &OperationSample| {
        requests.done < requests.count() || requests.latencies.quantile_us(990_000) > Some(HARMFUL_US)
    };
    let is_harmful = snapshot
        .responding()
        .any(|(_, report)| suffers(&report.recent.sum.gets) || suffers(&report.recent.sum.puts))
        || findings.iter().any(|found| found.code == Check::ClientErrors && found.severity != Severity::Note);
    findings.push(
        Diagnosis::new(
            if is_harmful { Severity::Warning } else { Severity::Note },
            Check::HotKey,
            what,
            command,
        )
        .with_evidence(format!("`{key}` in bucket {bucket}, in the last {PRESENT_SECONDS}s"))
        .advise("rebalancing cannot fix a hot key: shard or cache it"),
    );
}

/// Reports rejected requests and latency above the objective.
fn service(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    let failing =
        snapshot.responding().filter(|(_, report)| report.recent.failing_seconds >= PRESENT_SECONDS as usize);
    // Refused writes have a finding of their own, and stay in the counts for a moment.
    let failing = failing.filter(|(_, report)| {
        report.began_ms(EpisodeKind::RefusedWrites).is_none()
            && !report.ended_recently(EpisodeKind::RefusedWrites, snapshot.now_ms)
    });
    let names: Vec<_> = failing
        .filter(|(_, report)| report.recent.sum.counters.sibling_refusals == 0)
        .map(|(node, _)| &node.name)
        .collect();
    if !names.is_empty() {
        let what =
            format!("requests are being rejected by {}; clients retry on other nodes", abbreviate(&names));
        let finding = Diagnosis::new(Severity::Warning, Check::Failures, what, "latency");
        findings.push(finding.with_evidence(format!("in each of the last {PRESENT_SECONDS} seconds")));
    }
    let objective_ms = snapshot.criteria.objective_ms;
    let mut reads = Histogram::default();
    let mut writes = Histogram::default();
    for (_, report) in snapshot.responding() {
        reads.absorb(&report.recent.sum.gets.latencies);
        writes.absorb(&report.recent.sum.puts.latencies);
    }
    for (kind, all) in [("writes", writes), ("reads", reads)] {
        if all.count() < 100 {
            continue;
        }
        let p99_us = all.quantile_us(990_000).unwrap_or(0);
        if u64::from(p99_us) > objective_ms.saturating_mul(1000) {
            let what = format!("{kind} p99 {}, alert threshold {objective_ms}ms", ms(p99_us));
            let finding = Diagnosis::new(Severity::Warning, Check::Objective, what, "latency");
            findings.push(
                finding.with_evidence(format!("{} requests in the last {PRESENT_SECONDS}s", all.count())),
            );
        }
    }
}

fn slow_disk(snapshot: &ClusterSnapshot, node: &Member, report: &Observed) -> Option<Diagnosis> {
    let since_ms = Some(report.began_ms(EpisodeKind::SlowDisk)?);
    // A store without its files has stopped syncing, whatever the disk does.
    if node.measured().is_some_and(|report| report.integrity.missing_path.is_some()) {
        return None;
    }
    let sync_us = |report: &Observed| {
        Some(u32::try_from(report.vitals.as_ref()?.sync_us).unwrap_or(u32::MAX)).filter(|us| *us > 0)
    };
    let name = &node.name;
    let own_us = sync_us(report)?;
    let since = snapshot.since(since_ms);
    let what = if own_us >= STALLED_SYNC_US {
        format!(
            "the disk of {name} is stalled{since}: a sync has been waiting for {}s",
            report.vitals.as_ref()?.sync_us / 1_000_000
        )
    } else {
        format!("the disk of {name} is slow{since}: a sync takes {}", ms(own_us))
    };
    let finding = Diagnosis::new(Severity::Warning, Check::SlowReplica, what, "latency --by replica")
        .with_evidence(format!("the fastest member takes {}", ms(snapshot.responding().filter_map(|(_, report)| sync_us(report)).min()?)))
        .advise("check the device and what else writes to it; until then, requests that need this replica are slow or fail");
    let inspect =
        |machine: &Machine| Some(format!("findmnt -T {}; cat /proc/pressure/io", quoted(&machine.data_dir)));
    Some(finding.of(name).since(since_ms).with_host_command(snapshot, node, inspect))
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{BucketId, NodeId};
    use dynamo_types::wire::telemetry::{AnswerSample, Histogram, PeerSample, RangeSample};

    use dynamo_types::wire::status::StoreStatus;
    use dynamo_types::wire::telemetry::{Sample, StateSample};

    use super::*;
    use crate::findings::facts::DiskTrend;
    use crate::findings::sample::{healthy, none, only, report_mut, summary_of};

    #[test]
    fn journals_that_pile_up_are_reported() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 2).store.compaction.journals = 3;
        assert!(none(&snapshot, "disk"));
        report_mut(&mut snapshot, 2).store.compaction.journals = 9;
        assert_eq!(only(&snapshot, "disk").what, "9 journals have accumulated on node-2");
    }

    #[test]
    fn reports_disk_by_time_until_full_or_free_space() {
        let mut snapshot = healthy();
        let grown = |bytes: i64| {
            Some(DiskTrend { over_ms: 3_600_000, lost_bytes: bytes, steady_bytes: bytes, own_bytes: bytes })
        };
        report_mut(&mut snapshot, 2).recent.disk = grown(1 << 30);
        let urgent = only(&snapshot, "disk");
        assert_eq!(
            (urgent.severity, urgent.what.as_str()),
            (Severity::Critical, "the disk of node-2 will be full in 9h0m")
        );
        assert_eq!(urgent.command, "node list -o wide");
        report_mut(&mut snapshot, 2).recent.disk = grown(1 << 28);
        assert_eq!(only(&snapshot, "disk").severity, Severity::Warning);
        report_mut(&mut snapshot, 2).recent.disk = grown(-5);
        assert!(none(&snapshot, "disk"));
        report_mut(&mut snapshot, 2).store.disk_free_bytes = 10 << 20;
        assert_eq!(only(&snapshot, "disk").what, "the disk of node-2 has only 10.0MiB free");
    }

    /// A sample for every ten seconds, with what is free and what the store takes, in megabytes.
    fn filled(over_seconds: u64, of: impl Fn(u64) -> (u64, u64)) -> Option<DiskTrend> {
        let sample = |second: u64| {
            let (free, own) = of(second);
            let store = StoreStatus {
                disk_free_bytes: free << 20,
                disk_used_bytes: own << 20,
                ..StoreStatus::default()
            };
            let state = Some(StateSample { store, ..StateSample::default() });
            Sample { wall_ms: second * 1000, seconds: 10, state, ..Sample::default() }
        };
        DiskTrend::of(&(0..=over_seconds / 10).map(|ten| sample(ten * 10)).collect::<Vec<_>>())
    }

    #[test]
    fn disk_trend_ignores_bursts_and_separates_other_files() {
        let mut snapshot = healthy();
        let mut with = |trend: Option<DiskTrend>| {
            report_mut(&mut snapshot, 2).recent.disk = trend;
            snapshot.clone()
        };
        // 4 GiB came within a few minutes of 18.
        let burst = filled(1_080, |second| (74_000 - second.clamp(300, 540) * 17, 64));
        assert!(burst.is_some_and(|trend| trend.lost_bytes == 4_080 << 20));
        assert!(none(&with(burst), "disk"));

        let of_others = only(&with(filled(1_080, |second| (9_000 - second * 2, 64))), "disk");
        assert_eq!(of_others.command, "node list -o wide");
        assert!(
            of_others.evidence.iter().any(|line| line.ends_with("0B of it by the store")),
            "{of_others:?}"
        );
        let own = only(&with(filled(1_080, |second| (9_000 - second * 2, 64 + second * 2))), "disk");
        assert_ne!(own.advice, of_others.advice);
        assert_eq!(filled(0, |_| (1, 1)), None, "one moment says nothing");
    }

    #[test]
    fn skew_is_relative_to_weight() {
        let mut snapshot = healthy();
        report_mut(&mut snapshot, 3).store.stored_bytes = 300 << 20;
        let skew = only(&snapshot, "skew");
        assert_eq!(
            (skew.node.as_deref(), skew.what.as_str()),
            (Some("node-3"), "node-3 holds 2.0 times its share")
        );
        snapshot.nodes[2].ideal_millireplicas = 18_000;
        assert!(none(&snapshot, "skew"), "it is meant to hold three times as much");
    }

    #[test]
    fn detects_hot_range_and_hot_key() {
        let mut snapshot = healthy();
        let range =
            |range: u8, gets: u64| RangeSample { range, gets, puts: 0, read_bytes: 0, written_bytes: 0 };
        let sum = &mut report_mut(&mut snapshot, 1).recent.sum;
        sum.seconds = 10;
        sum.ranges = (0..32).map(|number| range(number, 100)).collect();
        sum.gets.done = 3200;
        assert!(none(&snapshot, "hot-range"));
        report_mut(&mut snapshot, 1).recent.sum.ranges[5].gets = 2000;
        report_mut(&mut snapshot, 1).recent.sum.ranges[9].gets = 1000;
        let served = |counts: [u64; 4]| {
            let peer = |(number, count)| {
                let gets =
                    AnswerSample { latencies: Histogram::new(vec![(900, count)]).unwrap(), decided: 0 };
                PeerSample { node: NodeId(number), gets, puts: AnswerSample::default() }
            };
            (1..).zip(counts).map(peer).collect()
        };
        report_mut(&mut snapshot, 1).recent.sum.peers = served([4_000; 4]);
        assert!(none(&snapshot, "hot-range"), "the hot ranges are spread evenly");
        report_mut(&mut snapshot, 1).recent.sum.peers = served([4_000, 5_200, 4_000, 2_800]);
        let hot = only(&snapshot, "hot-range");
        assert_eq!(hot.what, "node-2 serves 1.3 times its share of requests: 2 of 256 ranges are hot");
        assert_eq!(hot.evidence[0], "range 5: 200 ops/s, range 9: 100 ops/s");
        report_mut(&mut snapshot, 1).recent.sum.hottest = vec![HotKey {
            bucket: BucketId(1),
            token: Token(5 << 120),
            key: "cart:42".into(),
            key_bytes: 7,
            per_kilosecond: 160_000,
            puts_per_kilosecond: 0,
            bytes_per_second: 0,
        }];
        let key = only(&snapshot, "hot-key");
        assert_eq!(key.what, "`cart:42` in default receives 62% of all operations (200/s)");
        assert!(none(&snapshot, "hot-range"), "a rebalance would not help");
        assert!(key.evidence[0].contains("`cart:42`"), "{key:?}");
        assert_eq!(key.severity, Severity::Note);
        report_mut(&mut snapshot, 1).recent.sum.puts.failed = 5;
        assert_eq!(only(&snapshot, "hot-key").severity, Severity::Warning);
    }

    #[test]
    fn slow_replica_is_relative_to_peers() {
        let mut snapshot = healthy();
        let peer = |number: u64, us: u32| PeerSample {
            node: NodeId(number),
            gets: AnswerSample { latencies: Histogram::new(vec![(us, 500)]).unwrap(), decided: 0 },
            puts: AnswerSample::default(),
        };
        let peers = |slow_us| vec![peer(1, 2_000), peer(2, 2_100), peer(3, slow_us), peer(4, 1_900)];
        report_mut(&mut snapshot, 1).recent.sum.peers = peers(4_000);
        assert!(none(&snapshot, "slow-replica"));
        report_mut(&mut snapshot, 1).recent.sum.peers = peers(40_000);
        let (severity, node, command) = summary_of(&snapshot, "slow-replica");
        assert_eq!((severity, node.as_deref()), (Severity::Warning, Some("node-3")));
        assert_eq!(command, "latency --by replica");
        assert_eq!(
            only(&snapshot, "slow-replica").evidence,
            ["median 40.0ms, compared with 2.0ms on its peers"]
        );
    }
}
