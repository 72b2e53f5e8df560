//! Cluster-wide keys and bytes per bucket, and the soft quotas on them.
//!
//! Every node keeps its own copy of the totals. It checks quotas where a client's request enters, so
//! replication, hints and repair are never refused.

mod gather;
mod local;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use dynamo_core::metadata::{ClusterMetadata, ClusterState};
use dynamo_transport::{Endpoint, Pool};
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::rpc::{Request, Stamping, Verb};
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::trace::Traced;
use dynamo_types::wire::update::Operation;
use dynamo_types::wire::usage::UsageReport;
use tokio::sync::{Mutex, watch};

use crate::store::UsageReader;

/// How often the totals are refreshed if a bucket has a quota, and otherwise.
const QUOTA_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct UsageService {
    sources: OnceLock<Sources>,
    latest: watch::Sender<Arc<UsageReport>>,
    /// When the latest refresh began. Locked during one, so that callers share the next.
    refreshed: Mutex<Option<Instant>>,
}

#[derive(Debug)]
pub(crate) struct Sources {
    me: NodeId,
    store: UsageReader,
    peers: Pool,
    metadata: watch::Receiver<Option<Arc<ClusterMetadata>>>,
    health: watch::Sender<Health>,
    /// When the next page of a search for the largest keys may be read.
    scan_at: Mutex<Instant>,
}

/// Which replicas can be trusted to be complete.
#[derive(Debug, Default)]
struct Health {
    down: BTreeSet<NodeId>,
    /// Local partitions that have lost data.
    lacking: BTreeSet<PartitionId>,
    /// How many local partitions have caught up.
    caught_up: u32,
}

/// Connects the service to the store and the peers. The future refreshes the totals until it is dropped.
pub(crate) fn start(
    service: Arc<UsageService>,
    me: NodeId,
    mut metadata: watch::Receiver<Option<Arc<ClusterMetadata>>>,
    store: UsageReader,
    endpoint: Endpoint,
) -> impl Future<Output = ()> {
    service.sources.get_or_init(|| Sources {
        me,
        store,
        peers: Pool::new(endpoint),
        metadata: metadata.clone(),
        health: watch::Sender::default(),
        scan_at: Mutex::new(Instant::now()),
    });
    async move {
        // Counting and quotas begin with the first report, so it is made as soon as the ring is known.
        _ = metadata.wait_for(Option::is_some).await;
        loop {
            let has_quota = service.report().await.buckets.iter().any(|bucket| bucket.options.quota.is_set());
            tokio::time::sleep(QUOTA_INTERVAL).await;
            if !has_quota {
                _ = tokio::time::timeout(IDLE_INTERVAL.saturating_sub(QUOTA_INTERVAL), metadata.changed())
                    .await;
            }
        }
    }
}

impl UsageService {
    /// The totals, up to a few seconds old.
    pub(crate) fn latest(&self) -> Arc<UsageReport> {
        self.latest.borrow().clone()
    }

    /// The current totals. Empty until the node has joined a cluster.
    pub(crate) async fn report(&self) -> Arc<UsageReport> {
        let requested_at = Instant::now();
        let mut refreshed = self.refreshed.lock().await;
        let began = Instant::now();
        if let Some((sources, metadata)) = self.sources()
            && *refreshed < Some(requested_at)
        {
            self.latest.send_replace(Arc::new(sources.gather(&metadata.state).await));
            *refreshed = Some(began);
        }
        self.latest()
    }

    pub(crate) fn observe(&self, status: &NodeReport) {
        let Some(sources) = self.sources.get() else { return };
        let down = status.peers.iter().filter(|peer| peer.liveness == Liveness::Down);
        sources.health.send_replace(Health {
            down: down.map(|peer| peer.node).collect(),
            lacking: status.lacking.iter().copied().collect(),
            caught_up: status.partitions_compared,
        });
    }

    /// The error for a request that would store a value in a bucket over its quota.
    pub(crate) fn refusal(&self, state: &ClusterState, request: &Request) -> Option<Failure> {
        let id = growing_bucket(request)?;
        let quota = Some(state.options_of(id).quota).filter(|quota| quota.is_set())?;
        let name = &state.buckets.get(&id)?.name;
        let latest = self.latest.borrow();
        let index = latest.buckets.binary_search_by(|bucket| bucket.name.cmp(name)).ok()?;
        quota.check(name, latest.buckets.get(index).filter(|bucket| bucket.id == id)?.usage).err()
    }

    /// `None` until the node has joined a cluster.
    pub(crate) fn sources(&self) -> Option<(&Sources, Arc<ClusterMetadata>)> {
        let sources = self.sources.get()?;
        Some((sources, sources.metadata.borrow().clone()?))
    }
}

fn growing_bucket(request: &Request) -> Option<BucketId> {
    match &request.verb {
        // The first round of this put has already written.
        Verb::Put(_) if matches!(request.options.stamping, Stamping::Above(_)) => None,
        Verb::Put(put) | Verb::Trace(Traced::Put(put)) => put.value.is_some().then_some(put.bucket),
        Verb::Update(update) | Verb::TraceUpdate(update) => {
            update.operations.iter().any(Operation::may_grow).then_some(update.bucket)
        }
        _ => None,
    }
}
