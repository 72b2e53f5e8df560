//! Finds the keys that no placement can balance.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dynamo_types::balance::Measure;
use dynamo_types::wire::balance::KeyTraffic;
use dynamo_types::wire::observed::clients::ClientId;

use crate::prelude::*;
use crate::staging::by_load::Rebalancing;

/// A key's share is estimated from a sample, so one just below a node's share counts too.
const OF_NODE_PERCENT: u64 = 85;

#[derive(Debug, Serialize)]
pub(super) struct HotKey {
    bucket: String,
    /// The first 128 bytes.
    key: JsonBytes,
    partition: u32,
    /// Its part of all requests.
    requests_permille: u64,
    top_client: String,
    #[serde(skip)]
    shown: String,
}

impl HotKey {
    pub(super) fn lines(&self) -> [String; 3] {
        let Self { shown, bucket, top_client, requests_permille, .. } = self;
        [
            format!("! key `{shown}` in bucket {bucket} is too hot to balance"),
            format!("  about {}% of all requests; top client: {top_client}", requests_permille / 10),
            "  cache or shard the key, or limit that client's rate".to_owned(),
        ]
    }
}

/// The keys that alone get a whole node's share of the requests, if these stay uneven. The hottest comes first.
pub(super) fn find(rebalancing: &Rebalancing) -> Vec<HotKey> {
    let Rebalancing { measurements, outcome, base, nodes, .. } = rebalancing;
    if outcome.uneven.iter().all(|&measure| measure == Measure::Stored) {
        return Vec::new();
    }
    let mut keys = BTreeMap::<_, (&KeyTraffic, u64, BTreeMap<&ClientId, u64>)>::new();
    for report in measurements.reports.values() {
        for key in &report.keys {
            let (_, requests, clients) = keys.entry(key.token).or_insert((key, 0, BTreeMap::new()));
            *requests += measurements.scaled(report, key.requests);
            for (client, requests) in &key.clients {
                *clients.entry(client).or_default() += measurements.scaled(report, *requests);
            }
        }
    }
    let all = outcome.before.iter().map(|node| node.amount(Measure::Coordinated)).sum::<u64>().max(1);
    let hot = keys
        .into_values()
        .filter(|(_, requests, _)| requests * nodes.len() as u64 * 100 >= all * OF_NODE_PERCENT);
    let hot = hot.filter_map(|(key, requests, clients)| {
        Some(HotKey {
            bucket: base.map.buckets.get(&key.bucket)?.name.to_string(),
            key: key.key.as_ref().into(),
            partition: base.map.partitions.of(key.token).0,
            requests_permille: (requests * 1_000 / all).min(1_000),
            top_client: clients.into_iter().max_by_key(|(_, requests)| *requests)?.0.to_string(),
            shown: preview(&key.key, usize::MAX),
        })
    });
    let mut hot: Vec<HotKey> = hot.collect();
    hot.sort_by_key(|key| Reverse(key.requests_permille));
    hot
}
