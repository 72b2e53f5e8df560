//! The partitions with the most requests, and their hottest keys.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dynamo_types::token::{PartitionId, Partitions, Token};
use dynamo_types::wire::balance::LoadReport;
use dynamo_types::wire::cluster::RingView;

use crate::prelude::*;
use crate::units::percent;

const SECONDS: u32 = 60;

const SHOWN_MAX: usize = 3;

/// A key is named if it has this share of its partition's requests. The sample would otherwise name one by chance.
const HOT_KEY_PERCENT: u64 = 25;

const KEY_CHARS_MAX: usize = 40;

/// No lines if the cluster is idle.
pub(super) async fn fetch(members: &Members, ring: &RingView) -> Vec<String> {
    let reports = members.ask_responsive::<LoadReport>(&Query::Load { seconds: SECONDS }).await;
    let reports: Vec<_> = reports.into_iter().map(|(_, report)| report).collect();
    let partitions = u32::try_from(ring.partitions.len()).ok().and_then(|count| Partitions::new(count).ok());
    partitions.map_or_default(|partitions| lines(&reports, partitions))
}

fn lines(reports: &[LoadReport], partitions: Partitions) -> Vec<String> {
    let mut requests = BTreeMap::<PartitionId, u64>::new();
    for (partition, traffic) in reports.iter().flat_map(|report| &report.traffic) {
        *requests.entry(*partition).or_default() += u64::from(traffic.requests);
    }
    let mut keys = BTreeMap::<Token, (u64, &[u8])>::new();
    for key in reports.iter().flat_map(|report| &report.keys) {
        keys.entry(key.token).or_insert((0, &key.key)).0 += key.requests;
    }
    let all: u64 = requests.values().sum();
    let mut busiest = Vec::from_iter(requests.into_iter().filter(|(_, count)| *count > 0));
    busiest.sort_by_key(|(_, count)| Reverse(*count));
    let line = |&(partition, count): &(PartitionId, u64)| {
        let own = keys.iter().filter(|(token, _)| partitions.of(**token) == partition);
        let hottest =
            own.map(|(_, key)| *key).max().filter(|(requests, _)| requests * 100 >= count * HOT_KEY_PERCENT);
        let key = hottest.map_or_default(|(_, key)| format!(", hottest key {}", preview(key, KEY_CHARS_MAX)));
        format!("  partition {}: {} of requests{key}", partition.0, percent(count * 1000 / all))
    };
    let title = (all > 0).then(|| "busiest partitions:".to_owned());
    title.into_iter().chain(busiest.iter().take(SHOWN_MAX).map(line)).collect()
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::BucketId;
    use dynamo_types::wire::balance::{KeyTraffic, PartitionTraffic};

    use super::*;

    #[test]
    fn a_key_is_named_only_if_it_explains_the_load() {
        let partitions = Partitions::new(8).unwrap();
        let traffic = |number, requests| {
            (PartitionId(number), PartitionTraffic { requests, ..PartitionTraffic::default() })
        };
        let key = |number, key: &'static str, requests| KeyTraffic {
            bucket: BucketId(1),
            token: partitions.first_token(PartitionId(number)),
            key: key.into(),
            requests,
            clients: Vec::new(),
        };
        let report = LoadReport {
            traffic: vec![traffic(2, 100), traffic(5, 300)],
            keys: vec![key(2, "cart:7", 17), key(5, "promo", 280)],
            ..LoadReport::default()
        };
        assert_eq!(
            lines(&[report.clone(), report], partitions)[1..],
            ["  partition 5: 75.0% of requests, hottest key promo", "  partition 2: 25.0% of requests"]
        );
        assert_eq!(lines(&[LoadReport::default()], partitions), [""; 0]);
    }
}
