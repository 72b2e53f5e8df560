//! Sums the counters of exactly one replica of each partition, preferring the local one.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_core::metadata::ClusterState;
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::Plane;
use dynamo_types::wire::control::{FromReport, Query, QueryResult};
use dynamo_types::wire::envelope::encode_query;
use dynamo_types::wire::protocol::decode_from;
use dynamo_types::wire::usage::{BucketUsage, PartitionUsage, Usage, UsageReport};
use futures_util::future::join_all;
use tokio::time::Instant;

use super::Sources;

const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// The quality of a node's answers, best first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Quality {
    #[default]
    Exact,
    Estimate,
    Unavailable,
}

impl Sources {
    pub(super) async fn gather(&self, state: &ClusterState) -> UsageReport {
        let mut qualities: BTreeMap<_, _> =
            self.health.borrow().down.iter().map(|&node| (node, Quality::Unavailable)).collect();
        // Qualities only get worse, so the loop terminates.
        loop {
            let shares = self.assign(state, &qualities);
            let requests: Vec<_> =
                shares.iter().map(|(&node, share)| self.fetch_usage(state, node, share.clone())).collect();
            let answers = join_all(requests).await;
            let mut is_final = true;
            for (&node, answer) in shares.keys().zip(&answers) {
                let quality = match answer {
                    None => Quality::Unavailable,
                    Some(usage) if usage.is_estimate => Quality::Estimate,
                    Some(_) => Quality::Exact,
                };
                let known = qualities.entry(node).or_default();
                is_final &= quality <= *known;
                *known = quality.max(*known);
            }
            if is_final {
                let covered = shares.values().map(|share| share.len() as u64).sum();
                return total(state, &answers.into_iter().flatten().collect::<Vec<_>>(), covered);
            }
        }
    }

    /// Only replicas that serve reads are chosen, so the extra copies of a move do not count.
    fn assign(
        &self,
        state: &ClusterState,
        qualities: &BTreeMap<NodeId, Quality>,
    ) -> BTreeMap<NodeId, Vec<PartitionId>> {
        let rank =
            |&node: &NodeId| (qualities.get(&node).copied().unwrap_or_default(), node != self.me, node);
        let mut shares = BTreeMap::<_, Vec<_>>::new();
        for partition in state.partitions.iter() {
            // Another site may lag, so it counts only for the partitions that this one lacks.
            let all = state.placed(partition).readers();
            let local = state.in_site_of(self.me, all);
            let owners = if local.is_empty() { all } else { local };
            let best = owners.iter().map(rank).min();
            if let Some((Quality::Exact | Quality::Estimate, _, node)) = best {
                shares.entry(node).or_default().push(partition);
            }
        }
        shares
    }

    async fn fetch_usage(
        &self,
        state: &ClusterState,
        node: NodeId,
        share: Vec<PartitionId>,
    ) -> Option<PartitionUsage> {
        if node == self.me {
            return self.sum(state, share).await.ok();
        }
        self.ask_peer(state.members.get(&node)?.address, &Query::PartitionUsage(share), PEER_TIMEOUT).await
    }

    /// Sends a status query to another node.
    pub(crate) async fn ask_peer<T: FromReport>(
        &self,
        address: SocketAddr,
        query: &Query,
        timeout: Duration,
    ) -> Option<T> {
        let deadline = Instant::now() + timeout;
        let connection = self.peers.connection(address, Plane::Status, deadline).await.ok()?;
        let query = encode_query(connection.protocol(), query).ok()?;
        // The peer may have restarted, and the next attempt should not wait for the idle timeout.
        let answer =
            connection.ask(query, deadline).await.inspect_err(|_| connection.close("no response")).ok()?;
        T::from_report(decode_from::<QueryResult>(connection.protocol(), "report", &answer).ok()?.ok()?)
    }
}

/// Keys are spread evenly, so missing partitions are extrapolated from the `covered` ones.
fn total(state: &ClusterState, parts: &[PartitionUsage], covered: u64) -> UsageReport {
    let all = u64::from(state.partitions.count());
    let scale = |sum: u64| {
        u64::try_from(u128::from(sum) * u128::from(all) / u128::from(covered.max(1))).unwrap_or(u64::MAX)
    };
    let mut report = UsageReport::default();
    report.is_estimate = covered < all || parts.iter().any(|part| part.is_estimate);
    for (&id, bucket) in &state.buckets {
        let mut sum = Usage::default();
        parts.iter().filter_map(|part| part.buckets.get(&id)).for_each(|&usage| sum += usage);
        let usage = Usage::new(scale(sum.keys), scale(sum.bytes), scale(sum.expiring));
        report.buckets.push(BucketUsage::new(id, bucket.name.clone(), usage, state.options_of(id)));
    }
    report.buckets.sort_by(|left, right| left.name.cmp(&right.name));
    report
}
