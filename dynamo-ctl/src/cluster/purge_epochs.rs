//! The purge epochs of the partitions. While one stays the same, no tombstone of its partition has been purged (rule P9).

use dynamo_ops::Observer;
use dynamo_types::token::PartitionId;

use crate::prelude::*;

/// A member that is down must not delay every batch of an import for long.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The highest epoch of each partition; `None` if none of its owners responds.
pub(crate) async fn current(observer: &Observer, map: &ClusterMap) -> Vec<Option<u64>> {
    let addresses: Vec<_> = map.members.values().map(|member| member.address).collect();
    let observer = observer.clone().with_timeout(TIMEOUT);
    let responses = observer.fetch_all::<Vec<u64>>(&addresses, &Query::PurgeEpochs(())).await;
    let members = map.members.keys().zip(responses);
    let responses: Vec<_> = members.filter_map(|(node, (_, epochs))| Some((node, epochs.ok()?))).collect();
    let highest = |partition: PartitionId| {
        let has_owner = responses.iter().any(|(node, _)| map.owners(partition).contains(node));
        let epochs = responses.iter().filter_map(|(_, epochs)| epochs.get(partition.0 as usize));
        epochs.max().copied().filter(|_| has_owner)
    };
    map.partitions.iter().map(highest).collect()
}
