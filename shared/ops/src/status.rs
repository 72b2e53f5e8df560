//! Read-only status queries. A query about one node is sent once. A query about the cluster fails over to the
//! next member.

use std::cmp::Reverse;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::internal::{Channel, ChannelError, deadline_after};
use dynamo_client::{ClientError, Profile, Settings};
use dynamo_transport::{Credentials, Identity};
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::Plane;
use dynamo_types::wire::cluster::{ClusterView, NodeView, RingView, Status};
use dynamo_types::wire::control::{FromReport, Query, Report};
use dynamo_types::wire::operation::Transfer;
use dynamo_types::wire::plan::{Objective, Proposal};
use dynamo_types::wire::repair::{QuarantinePage, RepairStatus};
use dynamo_types::wire::status::{Liveness, Whoami};
use dynamo_types::wire::telemetry::{Page, Since};
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{timeout, timeout_at};

/// How long to wait after the first response, in case a slower node has newer metadata.
const GRACE: Duration = Duration::from_millis(250);

/// How long to wait for a node before also querying the next. The first request stays open.
const FAILOVER_DELAY: Duration = Duration::from_secs(1);

/// A read-only client for node and cluster status. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Observer {
    channel: Channel,
}

/// The result from each of several nodes, in input order.
pub type Answers<T> = Vec<(SocketAddr, Result<T, ClientError>)>;

impl Observer {
    /// Uses a profile and the default [`Settings`].
    pub async fn connect(profile: &Profile) -> Result<Self, ClientError> {
        Ok(Self { channel: Channel::to_profile(Plane::Status, profile).await? })
    }

    /// Uses these seed addresses (`host:port`). Connections are opened on demand.
    pub async fn connect_with(
        addresses: &[String],
        credentials: &Credentials,
        settings: &Settings,
    ) -> Result<Self, ClientError> {
        Ok(Self { channel: Channel::open(Plane::Status, addresses, credentials, settings).await? })
    }

    /// Sets the timeout of each request.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.channel.timeout = timeout;
        self
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.channel.timeout
    }

    /// The seed addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        self.channel.addresses()
    }

    /// Like [`Self::addresses`], but repeated calls follow changes in DNS.
    pub fn current_addresses(&self) -> Vec<SocketAddr> {
        self.channel.current_addresses()
    }

    /// Closes all connections, with a time limit for notifying the nodes.
    pub async fn close(&self, limit: Duration) {
        self.channel.close(limit).await;
    }

    /// A node's identity. Works before the node has joined a cluster.
    pub async fn whoami(&self, address: SocketAddr) -> Result<Whoami, ClientError> {
        self.fetch(address, &Query::Whoami).await
    }

    /// A node's copy of the cluster metadata.
    pub async fn map(&self, address: SocketAddr) -> Result<ClusterMap, ClientError> {
        self.fetch(address, &Query::Map).await
    }

    /// A page of a node's per-second metrics, with a cursor for the next.
    pub async fn telemetry(&self, address: SocketAddr, since: Since) -> Result<Page, ClientError> {
        self.fetch(address, &Query::Telemetry(since)).await
    }

    /// The identity in a node's certificate. Connects if necessary.
    pub async fn identity(&self, address: SocketAddr) -> Option<Identity> {
        Some(self.channel.connection(address).await?.identity().clone())
    }

    /// The host names and IP addresses in a node's certificate. Connects if necessary.
    pub async fn certificate_names(&self, address: SocketAddr) -> Option<Vec<String>> {
        Some(self.channel.connection(address).await?.certificate_names())
    }

    /// Sends a [`Query`] to one node. Fails without sending it if the node's release has no such query.
    pub async fn query(&self, address: SocketAddr, query: &Query) -> Result<Report, ClientError> {
        self.fetch(address, query).await
    }

    /// The identities of these nodes, queried in parallel.
    pub async fn whoami_of_all(&self, addresses: &[SocketAddr]) -> Answers<Whoami> {
        self.fetch_all(addresses, &Query::Whoami).await
    }

    /// The cluster metadata from the first seed to return it. Seeds are queried in parallel.
    ///
    /// If none has any, fails with [`dynamo_types::error::Failure::Waiting`] if a reachable seed has not joined a
    /// cluster.
    pub async fn find_map(&self) -> Result<ClusterMap, ClientError> {
        let query = Query::Map;
        let mut requests: FuturesUnordered<_> =
            self.addresses().iter().map(|&address| self.channel.query(address, &query)).collect();
        let mut failures = Vec::new();
        while let Some(response) = requests.next().await {
            match response {
                Ok(map) => return Ok(map),
                Err(failed) => failures.push(failed),
            }
        }
        Err(ChannelError::all_into_error(failures))
    }

    /// The newest cluster metadata among these nodes, and the nodes that responded, most up to date first.
    /// Does not wait for nodes that are much slower than the first, or that a node of the majority reports down.
    ///
    /// If none has any, fails with [`dynamo_types::error::Failure::Waiting`] if a reachable node has not joined a
    /// cluster.
    pub async fn newest_cluster(
        &self,
        addresses: &[SocketAddr],
    ) -> Result<(ClusterView, Vec<SocketAddr>), ClientError> {
        let request = |address| async move {
            (address, self.channel.query::<ClusterView>(address, &Query::Cluster).await)
        };
        let mut requests: FuturesUnordered<_> = addresses.iter().copied().map(request).collect();
        let mut views = Vec::new();
        let mut failures = Vec::new();
        let mut silent = addresses.to_vec();
        // Each request has its own timeout, so there is no deadline until the first view arrives.
        let mut until = deadline_after(Duration::MAX);
        while let Ok(Some((address, response))) = timeout_at(until, requests.next()).await {
            silent.retain(|silent| *silent != address);
            match response {
                Ok(view) => {
                    views.push((address, view));
                    until = until.min(deadline_after(GRACE));
                }
                Err(failed) => failures.push(failed),
            }
            if silent.iter().all(|&silent| views.iter().any(|(_, view)| sees_down(view, silent))) {
                break;
            }
        }
        // Only a member that has heard of a waiting node can admit it.
        views.sort_by_key(|(_, view)| Reverse((view.version, view.nodes.len())));
        let answered = views.iter().map(|(address, _)| *address).collect();
        let mut views = views.into_iter().map(|(_, view)| view);
        let newest = views.next().map(|newest| views.fold(newest, with_pending_nodes));
        newest.map(|view| (view, answered)).ok_or_else(|| ChannelError::all_into_error(failures))
    }

    /// The cluster metadata, from the first of these nodes that responds.
    pub async fn map_of_any(&self, addresses: &[SocketAddr]) -> Result<ClusterMap, ClientError> {
        self.fetch_any(addresses, &Query::Map).await
    }

    /// The ring, from the first of these nodes that responds.
    pub async fn ring_of_any(&self, addresses: &[SocketAddr]) -> Result<RingView, ClientError> {
        self.fetch_any(addresses, &Query::Ring).await
    }

    /// Rebalancing proposals that move at most `moves_max` replicas, from the first node that responds.
    pub async fn proposals_of_any(
        &self,
        addresses: &[SocketAddr],
        objective: Objective,
        moves_max: Option<u32>,
    ) -> Result<Vec<Proposal>, ClientError> {
        self.fetch_any(addresses, &Query::Propose { objective, moves_max }).await
    }

    /// The partition transfers of these nodes, queried in parallel.
    pub async fn transfers_of_all(&self, addresses: &[SocketAddr]) -> Answers<Vec<Transfer>> {
        self.fetch_all(addresses, &Query::Transfers).await
    }

    /// The repair status of these nodes, queried in parallel.
    pub async fn repair_of_all(&self, addresses: &[SocketAddr]) -> Answers<RepairStatus> {
        self.fetch_all(addresses, &Query::Repair).await
    }

    /// A page of a node's quarantined records.
    pub async fn quarantine(
        &self,
        address: SocketAddr,
        after: Option<(BucketId, Key)>,
        limit: u32,
    ) -> Result<QuarantinePage, ClientError> {
        self.fetch(address, &Query::Quarantine { after, limit }).await
    }
}

/// Queries that return the contents of the expected [`Report`].
impl Observer {
    /// Queries one node.
    pub async fn fetch<T: FromReport>(&self, address: SocketAddr, query: &Query) -> Result<T, ClientError> {
        self.channel.query(address, query).await.map_err(|failed| failed.into_error(false))
    }

    /// Queries the nodes in parallel.
    pub async fn fetch_all<T: FromReport>(&self, addresses: &[SocketAddr], query: &Query) -> Answers<T> {
        join_all(addresses.iter().map(|&address| async move { (address, self.fetch(address, query).await) }))
            .await
    }

    /// Queries the nodes in parallel, each with its own timeout.
    pub async fn fetch_each<T: FromReport>(
        &self,
        targets: &[(SocketAddr, Duration)],
        query: &Query,
    ) -> Answers<T> {
        let fetch = |&(address, timeout)| async move {
            (address, self.clone().with_timeout(timeout).fetch(address, query).await)
        };
        join_all(targets.iter().map(fetch)).await
    }

    /// Queries the nodes in order, moving on when one fails or is slow. Returns the first success or permanent
    /// error.
    pub async fn fetch_any<T: FromReport>(
        &self,
        addresses: &[SocketAddr],
        query: &Query,
    ) -> Result<T, ClientError> {
        let mut requests = FuturesUnordered::new();
        let mut failures = Vec::new();
        let mut untried = addresses.iter();
        loop {
            if let Some(&address) = untried.next() {
                requests.push(self.channel.query(address, query));
            } else if requests.is_empty() {
                return Err(ChannelError::all_into_error(failures));
            }
            match timeout(FAILOVER_DELAY, requests.next()).await {
                Ok(Some(Ok(report))) => return Ok(report),
                Ok(Some(Err(failed))) if is_final(&failed) => return Err(failed.into_error(false)),
                Ok(Some(Err(failed))) => failures.push(failed),
                Ok(None) | Err(_) => {}
            }
        }
    }
}

/// Adds the pending nodes of `other` to `view`, because at first only one member knows of a new node.
fn with_pending_nodes(mut view: ClusterView, other: ClusterView) -> ClusterView {
    let is_new = |node: &NodeView| {
        node.status == Status::Waiting && view.nodes.iter().all(|known| known.node != node.node)
    };
    let pending: Vec<NodeView> = other.nodes.into_iter().filter(is_new).collect();
    view.nodes.extend(pending);
    view
}

/// A node that sees half or more of the nodes as down may be the one that is cut off, so its view does not count.
fn sees_down(view: &ClusterView, address: SocketAddr) -> bool {
    let down = || view.nodes.iter().filter(|node| node.liveness == Some(Liveness::Down));
    down().any(|node| node.address == address) && 2 * down().count() < view.nodes.len()
}

/// Whether a node returned an error that any other node would return too.
fn is_final(failed: &ChannelError) -> bool {
    failed.failure().is_some_and(|failure| !failure.is_worth_retrying())
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use dynamo_types::error::Failure;
    use dynamo_types::id::{Boot, NodeId};
    use dynamo_types::wire::Protocol;

    use super::*;
    use crate::fixture::{CLUSTER, Fixture};

    fn view(version: u64) -> ClusterView {
        ClusterView {
            cluster: CLUSTER,
            name: "prod".parse().unwrap(),
            lineage: "00".into(),
            version,
            ring_version: 1,
            quorum: dynamo_types::quorum::Quorum::DEFAULT,
            partitions: 8,
            nodes: Vec::new(),
            staged: Vec::new(),
            operations: Vec::new(),
            limits: dynamo_types::wire::cluster::TransferLimits {
                bytes_per_second: 0,
                partitions_at_once: 1,
                is_paused: false,
            },
            revoked: Vec::new(),
            protocol: Protocol::NEWEST,
            stalled_on: Vec::new(),
            accepted_risks: Vec::new(),
            recovery: None,
            history: Vec::new(),
        }
    }

    #[tokio::test]
    async fn queries_of_several_nodes_can_be_spawned() {
        let fixture = Fixture::of(2);
        fixture.on_query(|_, _| Some(Err(Failure::Waiting { node: "n1".into() })));
        let observer = fixture.observer().await;
        let errors = tokio::spawn(async move {
            let nodes = observer.addresses();
            [
                observer.find_map().await.err(),
                observer.newest_cluster(nodes).await.err(),
                observer.ring_of_any(nodes).await.err(),
                observer.whoami_of_all(nodes).await.remove(0).1.err(),
            ]
        });
        assert_eq!(errors.await.unwrap().map(|error| error.unwrap().code()), ["waiting"; 4]);
    }

    #[tokio::test]
    async fn returns_newest_view_without_waiting_for_unresponsive_nodes() {
        let fixture = Fixture::of(3);
        fixture.on_query(|number, _| match number {
            0 => Some(Ok(Report::Cluster(Box::new(view(4))))),
            1 => Some(Ok(Report::Cluster(Box::new(view(5))))),
            _ => None,
        });
        let observer = fixture.observer().await;
        let (newest, answered) = observer.newest_cluster(observer.addresses()).await.unwrap();
        assert_eq!(newest.version, 5);
        assert_eq!(answered, [observer.addresses()[1], observer.addresses()[0]]);

        fixture.on_query(|number, _| Some(Err(Failure::Waiting { node: format!("n{number}") })));
        let error = observer.newest_cluster(observer.addresses()).await.unwrap_err();
        assert!(matches!(error.failure(), Some(Failure::Waiting { .. })), "{error}");
    }

    #[tokio::test]
    async fn fails_over_on_transient_errors_but_not_rejections() {
        let fixture = Fixture::of(3);
        let asked: Arc<Mutex<Vec<usize>>> = Arc::default();
        let received = Arc::clone(&asked);
        fixture.on_query(move |number, _| {
            received.lock().unwrap().push(number);
            match number {
                0 => Some(Err(Failure::Waiting { node: "n1".into() })),
                1 => None,
                _ => Some(Err(Failure::Refused { reason: "no such zone".into() })),
            }
        });
        let observer = fixture.observer().await;
        let error = observer.ring_of_any(observer.addresses()).await.unwrap_err();
        assert_eq!(error.to_string(), "no such zone");
        assert_eq!(*asked.lock().unwrap(), [0, 1, 2]);
        let first = &observer.addresses()[2..];
        assert_eq!(observer.ring_of_any(first).await.unwrap_err().to_string(), "no such zone");
        assert_eq!(asked.lock().unwrap().len(), 4);
    }

    fn whoami(number: usize) -> Whoami {
        Whoami {
            cluster: CLUSTER,
            node: NodeId(number as u64 + 1),
            name: format!("n{}", number + 1).parse().unwrap(),
            address: ([127, 0, 0, 1], 1).into(),
            zone: "z".parse().unwrap(),
            boot: Boot(1),
            state_version: None,
            program: "0".into(),
            serial: None,
            speaks: Protocol::NEWEST,
        }
    }

    #[tokio::test]
    async fn observer_returns_responses_and_timeouts_in_order() {
        let fixture = Fixture::of(3);
        fixture.on_query(|number, query| match query {
            Query::Whoami if number == 1 => None,
            Query::Whoami => Some(Ok(Report::Whoami(whoami(number)))),
            _ => Some(Err(Failure::Waiting { node: format!("n{}", number + 1) })),
        });
        let observer = fixture.observer().await;
        let error = observer.find_map().await.unwrap_err();
        assert_eq!(error.code(), "waiting");
        // Open all connections first, so that only the unresponsive node hits the short timeout.
        assert_eq!(observer.repair_of_all(observer.addresses()).await.len(), 3);
        let observer = observer.with_timeout(Duration::from_secs(1));
        let answers = observer.whoami_of_all(observer.addresses()).await;
        let names: Vec<Option<String>> = answers
            .iter()
            .map(|(_, answer)| answer.as_ref().ok().map(|whoami| whoami.name.to_string()))
            .collect();
        assert_eq!(names, [Some("n1".into()), None, Some("n3".into())]);
    }
}
