//! Findings about data skew, hot spots, latency and disk space.

use std::collections::BTreeMap;

use shared::token::{Partitions, Token};
use shared::wire::cluster::Status;
use shared::wire::telemetry::{Histogram, HotKey, RANGES, Sample, range_of};
use shared::wire::vitals::{EpisodeKind, Machine};

use super::evidence::PRESENT_SECONDS;
use super::facts::{Facts, NodeFacts, SelfReport};
use super::{Check, Details, Diagnosis, Severity, Thresholds, few, ms, size, slow_replicas, time, typed};
use crate::shell::quoted;

/// A healthy store has one or two journals, and a few more while flushes are behind.
const JOURNALS_MAX: u32 = 7;

pub(super) fn look(facts: &Facts, details: &Details<'_>, findings: &mut Vec<Diagnosis>) {
    for (node, told) in facts.told() {
        findings.extend(disk(&facts.thresholds, node, told).or_else(|| journals(node, told)));
        findings.extend(slow_disk(facts, node, told));
    }
    skew(facts, findings);
    hot_range(facts, findings);
    hot_key(facts, findings);
    slow_replicas::look(facts, &details.topology, findings);
    service(facts, findings);
}

fn journals(node: &NodeFacts, told: &SelfReport) -> Option<Diagnosis> {
    let (name, store) = (&node.name, &told.store);
    (store.compaction.journals > JOURNALS_MAX).then(|| {
        let what = format!("{} journals have accumulated on {name}", store.compaction.journals);
        Diagnosis::new(Severity::Warning, Check::Disk, what, "node list -o wide")
            .of(name)
            .shown_by(format!(
                "the store uses {} for {} of records",
                size(store.disk_used_bytes),
                size(store.stored_bytes)
            ))
            .advise("look for failed flushes in its log; restarting the node frees the journals")
    })
}

fn disk(thresholds: &Thresholds, node: &NodeFacts, told: &SelfReport) -> Option<Diagnosis> {
    let (used, free) = (told.store.disk_used_bytes, told.store.disk_free_bytes);
    if used == 0 {
        return None;
    }
    let trend = told.recent.disk.filter(|trend| trend.over_ms >= thresholds.disk_trend_ms);
    let trend = trend.filter(|trend| trend.lost_bytes > 0);
    let runway_ms = trend.filter(|trend| trend.steady_bytes > 0).map(|trend| {
        let runway =
            u128::from(free) * u128::from(trend.over_ms) / u128::from(trend.steady_bytes.unsigned_abs());
        u64::try_from(runway).unwrap_or(u64::MAX)
    });
    let is_little =
        free.saturating_mul(1000) < used.saturating_add(free).saturating_mul(thresholds.disk_free_permille);
    let name = &node.name;
    let (severity, what) = match runway_ms {
        Some(left) if left < thresholds.disk_urgent_ms => {
            (Severity::Critical, format!("the disk of {name} will be full in {}", time(left)))
        }
        Some(left) if left < thresholds.disk_runway_ms => {
            (Severity::Warning, format!("the disk of {name} will be full in {}", time(left)))
        }
        _ if is_little => (Severity::Warning, format!("the disk of {name} has only {} free", size(free))),
        _ => return None,
    };
    // Rebalancing helps only if the store itself is growing.
    let is_own = trend.is_none_or(|trend| trend.own_bytes >= trend.lost_bytes / 2);
    let (command, advice) = if is_own {
        (
            "plan propose --objective bytes",
            "free disk space, add a node (`node join`), or lower this node's weight (`node weight`)",
        )
    } else {
        (
            "node list -o wide",
            "files outside the store are filling the disk: find what writes them, or give the store its own disk",
        )
    };
    let mut finding = Diagnosis::new(severity, Check::Disk, what, command)
        .of(name)
        .shown_by(format!("{} free, {} used by the store", size(free), size(used)))
        .advise(advice);
    if let Some(trend) = trend {
        let own = trend.own_bytes.clamp(0, trend.lost_bytes).unsigned_abs();
        let (lost, over) = (size(trend.lost_bytes.unsigned_abs()), time(trend.over_ms));
        finding =
            finding.shown_by(format!("usage grew by {lost} in {over}, {} of it by the store", size(own)));
    }
    Some(finding)
}

/// Reports the node that most exceeds its share of bytes. Its replica count shows whether the keys or the
/// placement are the cause.
fn skew(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    if facts.operation.as_ref().is_some_and(|operation| !operation.state.is_over()) {
        return;
    }
    let holders: Vec<(&NodeFacts, &SelfReport)> = facts
        .told()
        .filter(|(node, _)| node.status == Status::Active && node.ideal_millireplicas > 0)
        .collect();
    let all: u64 = holders.iter().map(|(_, told)| told.store.stored_bytes).sum();
    let ideal: u64 = holders.iter().map(|(node, _)| node.ideal_millireplicas).sum();
    if all < facts.thresholds.skew_least_bytes || ideal == 0 {
        return;
    }
    let permille = |(node, told): &(&NodeFacts, &SelfReport)| {
        let share = u128::from(all) * u128::from(node.ideal_millireplicas) / u128::from(ideal);
        let of_share = u128::from(told.store.stored_bytes) * 1000 / share.max(1);
        u64::try_from(of_share).unwrap_or(u64::MAX)
    };
    let Some(most) = holders.iter().max_by_key(|holder| permille(holder)) else { return };
    let (node, told) = *most;
    let permille = permille(most);
    if permille <= facts.thresholds.skew_permille {
        return;
    }
    let name = &node.name;
    let what = format!("{name} holds {}.{} times its share", permille / 1000, permille % 1000 / 100);
    findings.push(
        Diagnosis::new(Severity::Warning, Check::Skew, what, "plan propose --objective bytes")
            .of(name)
            .shown_by(format!("{} of {} in total", size(told.store.stored_bytes), size(all)))
            .shown_by(format!(
                "{} replicas; its weight implies {}",
                node.replicas,
                node.ideal_millireplicas / 1000
            )),
    );
}

/// Sums the operation counts of all nodes, grouped by `K`.
fn together<K: Ord>(facts: &Facts, of: impl Fn(&Sample) -> Vec<(K, u64)>) -> BTreeMap<K, u64> {
    let mut all = BTreeMap::new();
    for (_, told) in facts.told() {
        for (key, operations) in of(&told.recent.sum) {
            *all.entry(key).or_default() += operations;
        }
    }
    all
}

fn hot_range(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let seconds = facts.told().map(|(_, told)| u64::from(told.recent.sum.seconds)).max().unwrap_or(0);
    let ranges = together(facts, |sum| {
        sum.ranges.iter().map(|range| (range.range, range.gets + range.puts)).collect()
    });
    let Some((&range, &most)) = ranges.iter().max_by_key(|(_, operations)| **operations) else { return };
    let mut busy: Vec<u64> = ranges.values().copied().collect();
    busy.sort_unstable();
    let middle = busy.get(busy.len() / 2).copied().unwrap_or(0).max(1);
    let thresholds = &facts.thresholds;
    let is_fast = most.checked_div(seconds).is_some_and(|rate| rate >= thresholds.hot_rate);
    let is_far_from_the_middle =
        most.saturating_mul(1000) >= middle.saturating_mul(thresholds.hot_range_permille);
    // With few active ranges, the workload just uses few keys, and an imbalance is expected.
    if (ranges.len() as u64) < thresholds.hot_ranges_least || !is_fast || !is_far_from_the_middle {
        return;
    }
    let owners =
        Partitions::new(u32::try_from(facts.ring.len()).unwrap_or(u32::MAX)).ok().and_then(|partitions| {
            let first = Token(u128::from(range) << (u128::BITS - u8::BITS));
            facts.ring.get(partitions.of(first).0 as usize).map(|partition| partition.owners.clone())
        });
    let owners: Vec<String> =
        owners.unwrap_or_default().into_iter().map(|owner| facts.name_of(owner)).collect();
    let what = format!("1/{RANGES} of the ring receives {} times the median load", most / middle);
    findings.push(
        Diagnosis::new(Severity::Warning, Check::HotRange, what, "plan propose --objective load")
            .shown_by(format!("range {range}: {} ops/s", most / seconds))
            .shown_by(format!("replicas of its first partition: {}", few(&owners)))
            .advise("check for a hot key; otherwise move partitions off these nodes"),
    );
}

fn hot_key(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let sum = |told: &SelfReport| {
        (told.recent.sum.gets.count() + told.recent.sum.puts.count(), told.recent.sum.seconds)
    };
    let per_kilosecond: u64 = facts
        .told()
        .map(|(_, told)| sum(told))
        .map(|(operations, seconds)| (operations * 1000).checked_div(seconds.into()).unwrap_or(0))
        .sum();
    let mut keys: BTreeMap<Token, (u64, &HotKey)> = BTreeMap::new();
    for (_, told) in facts.told() {
        for hot in &told.recent.sum.hottest {
            keys.entry(hot.token).or_insert((0, hot)).0 += hot.per_kilosecond;
        }
    }
    let Some(&(average, hot)) = keys.values().max_by_key(|(rate, _)| *rate) else { return };
    // The rate of a key is an average that lags by many seconds. The count of its range is exact, and bounds it.
    let range = range_of(hot.token);
    let in_range = |told: &SelfReport| {
        let counted = told.recent.sum.ranges.iter().find(|counted| counted.range == range)?;
        ((counted.gets + counted.puts) * 1000).checked_div(told.recent.sum.seconds.into())
    };
    let neighbours =
        keys.values().filter(|(_, other)| other.token != hot.token && range_of(other.token) == range);
    let of_range: u64 = facts.told().filter_map(|(_, told)| in_range(told)).sum();
    let rate = of_range.saturating_sub(neighbours.map(|(rate, _)| rate).sum()).min(average.saturating_mul(3));
    let thresholds = &facts.thresholds;
    if rate < thresholds.hot_rate.saturating_mul(1000)
        || rate.saturating_mul(1000) < per_kilosecond.saturating_mul(thresholds.hot_key_permille)
    {
        return;
    }
    let Some(bucket) = facts.bucket(hot.bucket).map(|bucket| &bucket.name) else { return };
    let key = String::from_utf8_lossy(&hot.key);
    let percent = (rate * 100).checked_div(per_kilosecond).unwrap_or(100).min(100);
    let what = format!("`{key}` in {bucket} receives {percent}% of all operations ({}/s)", rate / 1000);
    let whole = typed(&hot.key).filter(|_| hot.key.len() == hot.key_bytes as usize);
    let command =
        whole.map_or_else(|| "ring show".to_owned(), |key| format!("ring owners {key} --bucket {bucket}"));
    findings.push(
        Diagnosis::new(Severity::Warning, Check::HotKey, what, command)
            .shown_by(format!("`{key}` in bucket {bucket}, in the last {PRESENT_SECONDS}s"))
            .advise("rebalancing cannot fix a hot key: shard or cache it"),
    );
}

/// Reports rejected requests and latency above the objective.
fn service(facts: &Facts, findings: &mut Vec<Diagnosis>) {
    let failing = facts.told().filter(|(_, told)| told.recent.failing_seconds >= PRESENT_SECONDS as usize);
    // Refused writes have a finding of their own, and stay in the counts for a moment.
    let failing = failing.filter(|(_, told)| {
        told.began_ms(EpisodeKind::RefusedWrites).is_none()
            && !told.has_just_had(EpisodeKind::RefusedWrites, facts.now_ms)
    });
    let names: Vec<_> = failing
        .filter(|(_, told)| told.recent.sum.counters.sibling_refusals == 0)
        .map(|(node, _)| &node.name)
        .collect();
    if !names.is_empty() {
        let what = format!("requests are being rejected by {}; clients retry on other nodes", few(&names));
        let finding = Diagnosis::new(Severity::Warning, Check::Failures, what, "latency");
        findings.push(finding.shown_by(format!("in each of the last {PRESENT_SECONDS} seconds")));
    }
    let objective_ms = facts.thresholds.objective_ms;
    let (mut reads, mut writes) = (Histogram::default(), Histogram::default());
    for (_, told) in facts.told() {
        reads.absorb(&told.recent.sum.gets.latencies);
        writes.absorb(&told.recent.sum.puts.latencies);
    }
    for (kind, all) in [("writes", writes), ("reads", reads)] {
        let p99_us = all.quantile_us(990_000).filter(|_| all.count() >= 100).unwrap_or(0);
        if u64::from(p99_us) > objective_ms.saturating_mul(1000) {
            let what = format!("{kind} p99 {}, objective {objective_ms}ms", ms(p99_us));
            let finding = Diagnosis::new(Severity::Warning, Check::Objective, what, "latency");
            findings
                .push(finding.shown_by(format!("{} requests in the last {PRESENT_SECONDS}s", all.count())));
        }
    }
}

fn slow_disk(facts: &Facts, node: &NodeFacts, told: &SelfReport) -> Option<Diagnosis> {
    let since_ms = Some(told.began_ms(EpisodeKind::SlowDisk)?);
    let sync_us = |told: &SelfReport| u32::try_from(told.vitals.as_ref()?.sync_us).ok().filter(|us| *us > 0);
    let (name, own_us) = (&node.name, sync_us(told)?);
    let what = format!("the disk of {name} is slow{}: a sync takes {}", facts.since(since_ms), ms(own_us));
    let finding = Diagnosis::new(Severity::Warning, Check::SlowReplica, what, "latency --by replica")
        .shown_by(format!("the fastest member takes {}", ms(facts.told().filter_map(|(_, told)| sync_us(told)).min()?)))
        .advise("clients are unaffected while the other replicas are healthy; check the device and what else writes to it");
    let look =
        |machine: &Machine| Some(format!("findmnt -T {}; cat /proc/pressure/io", quoted(&machine.data_dir)));
    Some(finding.of(name).since(since_ms).at_machine(facts, node, look))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use shared::id::{BucketId, NodeId};
    use shared::wire::telemetry::{AnswerSample, Histogram, PeerSample, RangeSample};

    use shared::wire::look::StoreStatus;
    use shared::wire::telemetry::StateSample;

    use super::super::facts::DiskTrend;
    use super::super::sample::{facts, gist, none, only, told};
    use super::*;

    #[test]
    fn journals_that_pile_up_are_reported() {
        let mut facts = facts();
        told(&mut facts, 2).store.compaction.journals = 3;
        assert!(none(&facts, "disk"));
        told(&mut facts, 2).store.compaction.journals = 9;
        assert_eq!(only(&facts, "disk").what, "9 journals have accumulated on node-2");
    }

    #[test]
    fn a_disk_is_said_by_how_long_it_lasts_or_how_little_is_left() {
        let mut facts = facts();
        let grown = |bytes: i64| {
            Some(DiskTrend { over_ms: 3_600_000, lost_bytes: bytes, steady_bytes: bytes, own_bytes: bytes })
        };
        told(&mut facts, 2).recent.disk = grown(1 << 30);
        let urgent = only(&facts, "disk");
        assert_eq!(
            (urgent.severity, urgent.what.as_str()),
            (Severity::Critical, "the disk of node-2 will be full in 9h0m")
        );
        assert_eq!(urgent.command, "plan propose --objective bytes");
        told(&mut facts, 2).recent.disk = grown(1 << 28);
        assert_eq!(only(&facts, "disk").severity, Severity::Warning);
        told(&mut facts, 2).recent.disk = grown(-5);
        assert!(none(&facts, "disk"));
        told(&mut facts, 2).store.disk_free_bytes = 10 << 20;
        assert_eq!(only(&facts, "disk").what, "the disk of node-2 has only 10.0MiB free");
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
    fn a_burst_is_no_trend_and_files_of_others_are_not_for_other_nodes_to_take() {
        let mut facts = facts();
        let mut with = |trend: Option<DiskTrend>| {
            told(&mut facts, 2).recent.disk = trend;
            facts.clone()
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
        assert_eq!(own.command, "plan propose --objective bytes");
        assert_eq!(filled(0, |_| (1, 1)), None, "one moment says nothing");
    }

    #[test]
    fn skew_is_measured_by_the_share_that_a_weight_gives() {
        let mut facts = facts();
        told(&mut facts, 3).store.stored_bytes = 300 << 20;
        let skew = only(&facts, "skew");
        assert_eq!(
            (skew.node.as_deref(), skew.what.as_str()),
            (Some("node-3"), "node-3 holds 2.0 times its share")
        );
        facts.nodes[2].ideal_millireplicas = 18_000;
        assert!(none(&facts, "skew"), "it is meant to hold three times as much");
    }

    #[test]
    fn a_hot_range_and_a_hot_key_are_told_from_an_even_load() {
        let mut facts = facts();
        let range =
            |range: u8, gets: u64| RangeSample { range, gets, puts: 0, read_bytes: 0, written_bytes: 0 };
        let sum = &mut told(&mut facts, 1).recent.sum;
        sum.seconds = 10;
        sum.ranges = (0..32).map(|number| range(number, 100)).collect();
        sum.gets.done = 3200;
        assert!(none(&facts, "hot-range"));
        told(&mut facts, 1).recent.sum.ranges[5].gets = 2000;
        let hot = only(&facts, "hot-range");
        assert!(hot.what.contains("20 times"), "{hot:?}");
        assert_eq!(hot.evidence[0], "range 5: 200 ops/s");
        told(&mut facts, 1).recent.sum.hottest = vec![HotKey {
            bucket: BucketId(1),
            token: Token(5 << 120),
            key: Bytes::from_static(b"cart:42"),
            key_bytes: 7,
            per_kilosecond: 160_000,
            puts_per_kilosecond: 0,
            bytes_per_second: 0,
        }];
        let key = only(&facts, "hot-key");
        assert_eq!(key.what, "`cart:42` in default receives 62% of all operations (200/s)");
        assert!(key.evidence[0].contains("`cart:42`"), "{key:?}");
    }

    #[test]
    fn a_replica_is_slow_against_the_others_only() {
        let mut facts = facts();
        let peer = |number: u64, us: u32| PeerSample {
            node: NodeId(number),
            gets: AnswerSample { latencies: Histogram::new(vec![(us, 500)]).unwrap(), decided: 0 },
            puts: AnswerSample::default(),
        };
        let peers = |slow_us| vec![peer(1, 2_000), peer(2, 2_100), peer(3, slow_us), peer(4, 1_900)];
        told(&mut facts, 1).recent.sum.peers = peers(4_000);
        assert!(none(&facts, "slow-replica"));
        told(&mut facts, 1).recent.sum.peers = peers(40_000);
        let (severity, node, command) = gist(&facts, "slow-replica");
        assert_eq!((severity, node.as_deref()), (Severity::Warning, Some("node-3")));
        assert_eq!(command, "latency --by replica");
        assert_eq!(
            only(&facts, "slow-replica").evidence,
            ["median 40.0ms, compared with 2.0ms on its peers"]
        );
    }
}
