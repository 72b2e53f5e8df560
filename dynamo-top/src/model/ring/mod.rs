//! The token space as 256 equal ranges, each with its load, replicas and status.

mod noise;
mod ranking;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use dynamo_ops::findings::Criteria;
use dynamo_ops::health::Quorums;
use dynamo_types::id::NodeId;
use dynamo_types::map::{Bucket, ClusterMap};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{Phase, Status};
use dynamo_types::wire::telemetry::{self, range_of};
use serde::Serialize;

use self::window::{Load, Window};
use crate::model::scene::{Scene, per_second};
use crate::text;

/// The number of hot keys shown.
const KEYS_MAX: usize = 20;

/// The number of ranges that are ranked.
const BUSIEST_MAX: usize = 32;

/// A range with this multiple of the mean load stands out.
const SPIKE_FACTOR: f64 = 3.0;

/// The data of the ring pane.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Ring {
    /// All ranges in token order. Their load is unknown until a node responds.
    pub ranges: Vec<RangeCell>,
    /// The mean request rate per range.
    pub mean_per_s: Option<f64>,
    /// The ranges with far more load than the others, hottest first.
    pub hot: Vec<HotRange>,
    /// The range under the cursor.
    #[serde(skip)]
    pub cursor: u8,
    /// The first of `hot`.
    pub hottest: Option<HotRange>,
    /// The most requested keys, hottest first.
    pub keys: Vec<HotKey>,
    /// How many partitions have fewer live owners than a quorum needs.
    pub partitions_without_quorum: usize,
    /// How many partitions have lost an owner and have exactly a quorum left.
    pub partitions_short_of_owners: usize,
    /// Whether ownership at the displayed time is known. If not, current owners are shown.
    pub is_known: bool,
    /// The ranges with the most requests, busiest first.
    pub busiest: Vec<BusyRange>,
    /// Whether every range with siblings has its mark. If not, their number is a lower bound.
    pub knows_all_siblings: bool,
}

/// One of the ranges with the most requests.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BusyRange {
    pub range: u8,
    /// Of all requests.
    pub share: f64,
    pub ops_per_s: f64,
    /// Whether it has several times the mean load, beyond what chance explains.
    pub is_spike: bool,
    /// `BUCKET/KEY`, if any node reports a key of this range among its hottest.
    pub hottest_key: Option<String>,
    /// That key's share of the range's requests.
    pub hottest_key_share: Option<f64>,
    /// In preference order.
    pub owners: Vec<String>,
}

/// One token range. If it spans several partitions, owners and status are those of the least healthy,
/// or else of the one with the hottest key.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RangeCell {
    /// Requests across all coordinators; `None` if unknown.
    pub ops_per_s: Option<f64>,
    /// Puts and deletes.
    pub puts_per_s: Option<f64>,
    /// Value bytes read and written.
    pub bytes_per_s: Option<f64>,
    /// The size on one replica, if known.
    pub stored_bytes: Option<u64>,
    /// The request rate in the baseline.
    pub baseline_per_s: Option<f64>,
    /// In preference order. Interactive mode fills this only for the range under the cursor.
    pub owners: Vec<String>,
    pub mark: Option<Mark>,
    /// The load to draw, without sampling noise: requests per second, or bytes if the user asks for them.
    #[serde(skip)]
    pub drawn_per_s: f64,
    /// Whether that load stands out.
    #[serde(skip)]
    pub is_spike: bool,
    /// Whether the selected node has a replica in it.
    #[serde(skip)]
    pub is_on_selected_node: bool,
}

/// The status marker of a range, most severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mark {
    /// Fewer owners are live than a quorum needs.
    NoQuorum,
    /// An owner is down and exactly a quorum remains. After another failure, requests fail or use fallbacks.
    ShortQuorum,
    /// It is moving to other owners.
    Transfer,
    /// Keys in it have siblings.
    Siblings,
}

impl Mark {
    pub fn label(self) -> &'static str {
        match self {
            Self::NoQuorum => "no quorum",
            Self::ShortQuorum => "no spare replica",
            Self::Transfer => "moving",
            Self::Siblings => "siblings",
        }
    }
}

/// A range with far more load than the others.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct HotRange {
    pub range: u8,
    /// Its load as a multiple of the median of non-idle ranges.
    pub times_median: f64,
    pub ops_per_s: f64,
    /// In preference order.
    pub owners: Vec<String>,
}

/// A frequently requested key.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct HotKey {
    /// The name of its bucket, or its id.
    pub bucket: String,
    /// A prefix of the key, with unprintable characters escaped.
    pub key: String,
    pub range: u8,
    /// `None` until the cluster metadata is known.
    pub partition: Option<u32>,
    pub ops_per_s: f64,
    /// Puts and deletes.
    pub puts_per_s: f64,
    /// Value bytes read and written.
    pub bytes_per_s: f64,
    /// In preference order.
    pub owners: Vec<String>,
    /// The `dynamo-ctl` arguments that show details. Safe to paste into a shell for any key.
    pub command: String,
}

impl Ring {
    pub fn of(scene: &Scene<'_>) -> Self {
        let Window { loads, seconds } = Window::of(scene);
        let has_samples = scene.live().next().is_some();
        let baseline = scene.app.baseline.as_ref();
        let overlapping =
            |range| scene.app.state.latest.map.iter().flat_map(move |map| partitions(map, range));
        let copies =
            |range| overlapping(range).next().map_or(1, |first| scene.owners(first).len().max(1) as u64);
        let marks = marks(scene);
        let count = |wanted| marks.iter().filter(|mark| **mark == Some(wanted)).count();
        let all_keys = merged_keys(scene);
        let hottest_key =
            |range| all_keys.iter().find(|key| range_of(key.token) == range).map(|key| shown(scene, key));
        let owners = |range| {
            let worst = worst(scene, &marks, range);
            let shown = worst
                .filter(|&worst| mark_of(&marks, worst).is_some())
                .or_else(|| hottest_key(range)?.partition.map(PartitionId))
                .or(worst);
            shown.map_or_default(|shown| scene.names(scene.owners(shown)))
        };
        let hot = hot_ranges(&loads, &scene.app.settings.thresholds, owners);
        let rates: Vec<f64> = loads.iter().map(Load::ops_per_s).collect();
        let smoothed = noise::smooth(&rates, seconds.into());
        // Scripts get the exact order.
        let before = if scene.is_complete() { &[] } else { scene.app.ranking.as_slice() };
        let ranked = ranking::rank(&rates, seconds.into(), before);
        let busiest = busiest(ranked, &rates, &smoothed, hottest_key, owners);
        let selected = scene.app.ui.range.and_then(|range| u8::try_from(range).ok());
        let cursor = selected.or(busiest.first().map(|busy| busy.range)).unwrap_or(0);
        let drawn = if scene.app.ui.by_bytes { as_bytes(&smoothed, &loads) } else { smoothed };
        let spike_per_s = spike_per_s(&drawn);
        let selected_node = selected_node(scene);
        let cell = |range: u8, load: &Load, drawn_per_s: f64| RangeCell {
            ops_per_s: has_samples.then_some(load.ops_per_s()),
            puts_per_s: has_samples.then_some(load.puts_per_s),
            bytes_per_s: has_samples.then_some(load.bytes_per_s),
            stored_bytes: (load.stored_bytes > 0).then(|| load.stored_bytes / copies(range)),
            baseline_per_s: baseline.and_then(|baseline| baseline.range_per_s(range)),
            owners: if scene.is_complete() || range == cursor { owners(range) } else { Vec::new() },
            mark: worst(scene, &marks, range)
                .and_then(|worst| mark_of(&marks, worst))
                .or_else(|| scene.siblings.contains(&range).then_some(Mark::Siblings)),
            drawn_per_s,
            is_spike: drawn_per_s > spike_per_s,
            is_on_selected_node: selected_node.is_some_and(|node| {
                overlapping(range).any(|partition| scene.owners(partition).contains(&node))
            }),
        };
        let ranges =
            (0..=u8::MAX).zip(&loads).zip(drawn).map(|((range, load), drawn)| cell(range, load, drawn));
        Self {
            hottest: hot.first().cloned(),
            hot,
            cursor,
            ranges: ranges.collect(),
            mean_per_s: has_samples.then(|| noise::mean(rates.iter().copied())),
            keys: all_keys.iter().take(KEYS_MAX).map(|key| shown(scene, key)).collect(),
            partitions_without_quorum: count(Mark::NoQuorum),
            partitions_short_of_owners: count(Mark::ShortQuorum),
            is_known: scene.is_ring_known(),
            busiest,
            knows_all_siblings: scene.knows_all_siblings(),
        }
    }

    /// The number of ranges with this mark.
    pub fn count(&self, mark: Mark) -> usize {
        self.ranges.iter().filter(|range| range.mark == Some(mark)).count()
    }
}

fn selected_node(scene: &Scene<'_>) -> Option<NodeId> {
    let selected: SocketAddr = scene.app.ui.node.as_ref()?.parse().ok()?;
    scene.nodes.iter().find(|(address, _)| *address == selected)?.1.node
}

/// The load above which a range stands out.
fn spike_per_s(smoothed: &[f64]) -> f64 {
    SPIKE_FACTOR * noise::mean(smoothed.iter().copied())
}

/// Multiplies request rates by the size of each range's requests, or of all requests if it had none.
fn as_bytes(rates: &[f64], loads: &[Load]) -> Vec<f64> {
    let size = |bytes: f64, requests: f64| (requests > 0.0).then(|| bytes / requests);
    let usual =
        size(loads.iter().map(|load| load.bytes_per_s).sum(), loads.iter().map(Load::ops_per_s).sum());
    let sizes = loads.iter().map(|load| size(load.bytes_per_s, load.ops_per_s()).or(usual).unwrap_or(0.0));
    rates.iter().zip(sizes).map(|(rate, size)| rate * size).collect()
}

fn busiest(
    ranked: Vec<(u8, f64)>,
    rates: &[f64],
    smoothed: &[f64],
    hottest_key: impl Fn(u8) -> Option<HotKey>,
    owners: impl Fn(u8) -> Vec<String>,
) -> Vec<BusyRange> {
    let total: f64 = rates.iter().sum();
    let spike_per_s = spike_per_s(smoothed);
    let busy = |(range, ops_per_s): (u8, f64)| {
        let key = hottest_key(range);
        BusyRange {
            range,
            share: ops_per_s / total,
            ops_per_s,
            is_spike: smoothed.get(usize::from(range)).is_some_and(|rate| *rate > spike_per_s),
            // A key's rate is a moving average, which lags behind that of its range.
            hottest_key_share: key.as_ref().map(|key| (key.ops_per_s / ops_per_s).min(1.0)),
            hottest_key: key.map(|key| format!("{}/{}", key.bucket, key.key)),
            owners: owners(range),
        }
    };
    ranked.into_iter().take(BUSIEST_MAX).map(busy).collect()
}

/// The partitions that overlap a range.
pub(super) fn partitions(map: &ClusterMap, range: u8) -> impl Iterator<Item = PartitionId> {
    let count = map.partitions.count();
    let range = u32::from(range);
    let first = range * count / 256;
    let end = ((range + 1) * count / 256).max(first + 1);
    (first..end).map(PartitionId)
}

/// The partition in a range with the most severe mark.
fn worst(scene: &Scene<'_>, marks: &[Option<Mark>], range: u8) -> Option<PartitionId> {
    let mark = |partition: &PartitionId| mark_of(marks, *partition);
    let map = scene.app.state.latest.map.as_ref()?;
    partitions(map, range).min_by_key(|partition| (mark(partition).is_none(), mark(partition)))
}

pub(super) fn mark_of(marks: &[Option<Mark>], partition: PartitionId) -> Option<Mark> {
    marks.get(partition.0 as usize).copied().flatten()
}

/// The mark of each partition. Empty if ownership is unknown or no node has responded.
pub(super) fn marks(scene: &Scene<'_>) -> Vec<Option<Mark>> {
    let is_known = scene.is_ring_known() && !scene.moment.ages_ms.is_empty();
    if !is_known {
        return Vec::new();
    }
    let Some(map) = scene.app.state.latest.map.as_ref() else { return Vec::new() };
    let joining =
        scene.cluster.iter().flat_map(|view| &view.nodes).filter(|node| node.status == Status::Joining);
    let quorums = Quorums::new(map.quorum, map.members.len().saturating_sub(joining.count()));
    let serving: BTreeSet<NodeId> = scene.members().filter(|node| scene.serves(*node)).collect();
    let sites = scene.sites();
    let up: BTreeSet<_> = serving.iter().map(|&node| sites.of(node)).collect();
    let count_live = |owners: &[NodeId]| owners.iter().filter(|node| serving.contains(node)).count();
    // A site that is entirely down has no clients whose requests could fail.
    let is_down = |owners: &[NodeId]| !owners.iter().any(|&node| up.contains(&sites.of(node)));
    let mark = |partition| {
        let local = sites.split(scene.owners(partition));
        let owners = local.min_by_key(|owners| (is_down(owners), count_live(owners))).unwrap_or_default();
        let live = count_live(owners);
        let quorum = quorums.of(owners);
        let needed = usize::from(quorum.r().max(quorum.w()));
        if live < needed {
            Some(Mark::NoQuorum)
        } else if live == needed && live < owners.len() {
            Some(Mark::ShortQuorum)
        } else {
            is_moving(scene, partition).then_some(Mark::Transfer)
        }
    };
    (0..map.partitions.count()).map(PartitionId).map(mark).collect()
}

fn is_moving(scene: &Scene<'_>, partition: PartitionId) -> bool {
    let view = scene.ring.as_ref().and_then(|ring| ring.partitions.get(partition.0 as usize));
    view.is_some_and(|view| view.phase != Phase::Old)
}

/// The hot ranges, by the same thresholds as `dynamo-ctl doctor`.
#[expect(clippy::cast_precision_loss, reason = "thresholds are small numbers")]
fn hot_ranges(loads: &[Load], thresholds: &Criteria, owners: impl Fn(u8) -> Vec<String>) -> Vec<HotRange> {
    let rates = loads.iter().map(Load::ops_per_s);
    let busy = (0_u8..=255).zip(rates.clone()).filter(|(_, rate)| *rate > 0.0);
    // With few active ranges the workload has few keys, so an outlier is not meaningful.
    if (busy.clone().count() as u64) < thresholds.hot_ranges_least {
        return Vec::new();
    }
    let median = median(rates);
    let least = median * thresholds.hot_range_permille as f64 / 1_000.0;
    let mut hot: Vec<_> = busy
        .filter(|(_, rate)| *rate >= least)
        .map(|(range, ops_per_s)| HotRange {
            range,
            times_median: ops_per_s / median,
            ops_per_s,
            owners: owners(range),
        })
        .collect();
    if hot.iter().map(|hot| hot.ops_per_s).sum::<f64>() < thresholds.hot_rate as f64 {
        hot.clear();
    }
    hot.sort_by(|a, b| b.ops_per_s.total_cmp(&a.ops_per_s));
    hot
}

/// The median of the non-zero loads, or zero if there are none.
fn median(loads: impl Iterator<Item = f64>) -> f64 {
    let mut loads: Vec<f64> = loads.filter(|load| *load > 0.0).collect();
    loads.sort_by(f64::total_cmp);
    loads.get(loads.len() / 2).copied().unwrap_or(0.0)
}

/// The hottest keys of one range.
pub(super) fn keys(scene: &Scene<'_>, range: u8) -> Vec<HotKey> {
    let all = merged_keys(scene);
    let of_range = all.iter().filter(|key| range_of(key.token) == range);
    of_range.take(KEYS_MAX).map(|key| shown(scene, key)).collect()
}

/// The hot keys of all coordinators, hottest first.
fn merged_keys(scene: &Scene<'_>) -> Vec<telemetry::HotKey> {
    let mut keys: BTreeMap<_, telemetry::HotKey> = BTreeMap::new();
    for key in scene.live().flat_map(|sample| &sample.hottest) {
        keys.entry((key.bucket, key.token))
            .and_modify(|sum| {
                sum.per_kilosecond = sum.per_kilosecond.saturating_add(key.per_kilosecond);
                sum.puts_per_kilosecond = sum.puts_per_kilosecond.saturating_add(key.puts_per_kilosecond);
                sum.bytes_per_second = sum.bytes_per_second.saturating_add(key.bytes_per_second);
            })
            .or_insert_with(|| key.clone());
    }
    let mut keys: Vec<telemetry::HotKey> = keys.into_values().collect();
    keys.sort_by_key(|key| std::cmp::Reverse(key.per_kilosecond));
    keys
}

fn shown(scene: &Scene<'_>, key: &telemetry::HotKey) -> HotKey {
    let map = scene.app.state.latest.map.as_ref();
    let bucket = map.and_then(|map| map.buckets.get(&key.bucket));
    let partition = map.map(|map| map.partitions.of(key.token));
    let nodes: &[NodeId] = partition.map_or(&[], |partition| scene.owners(partition));
    HotKey {
        bucket: bucket.map_or_else(|| key.bucket.to_string(), |bucket| bucket.name.to_string()),
        key: String::from_utf8_lossy(&key.key).escape_debug().collect(),
        range: range_of(key.token),
        partition: partition.map(|partition| partition.0),
        ops_per_s: per_second(key.per_kilosecond, 1_000),
        puts_per_s: per_second(key.puts_per_kilosecond, 1_000),
        bytes_per_s: per_second(key.bytes_per_second, 1),
        owners: scene.names(nodes),
        command: command(bucket, key),
    }
}

fn command(bucket: Option<&Bucket>, key: &telemetry::HotKey) -> String {
    // Telemetry truncates long keys.
    let is_complete = u32::try_from(key.key.len()).is_ok_and(|bytes| bytes == key.key_bytes);
    match bucket {
        Some(bucket) if is_complete => {
            format!("ring owners {}", text::key_arguments(bucket.name.as_str(), &key.key))
        }
        _ => "ring show".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::BucketId;
    use dynamo_types::token::Token;

    use super::*;

    #[test]
    fn key_commands_are_shell_safe() {
        let bucket = Bucket::plain("carts".parse().unwrap());
        let command = |bytes: &'static [u8], key_bytes| {
            let key = telemetry::HotKey {
                bucket: BucketId(1),
                token: Token(0),
                key: bytes.into(),
                key_bytes,
                per_kilosecond: 1,
                puts_per_kilosecond: 0,
                bytes_per_second: 0,
            };
            command(Some(&bucket), &key)
        };
        assert_eq!(command(b"cart:42", 7), "ring owners --bucket carts cart:42");
        assert_eq!(command(b"x';y", 4), "ring owners --bucket carts --key-encoding hex 78273b79");
        assert_eq!(command(b"-f", 2), "ring owners --bucket carts --key-encoding hex 2d66");
        assert_eq!(command(b"cart:42", 300), "ring show", "it is another key");
    }
}
