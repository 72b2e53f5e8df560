//! Read-only status queries. A query about one node is sent once. A query about the cluster fails over to the
//! next member.

use std::cmp::Reverse;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::{Credentials, Identity};
use futures_util::future::join_all;
use shared::id::BucketId;
use shared::key::Key;
use shared::map::ClusterMap;
use shared::wire::Plane;
use shared::wire::cluster::{ClusterView, NodeView, RingView, Status};
use shared::wire::control::{Extension, Query, Report};
use shared::wire::look::{Liveness, Look, NodeStatus, Seen, Whoami};
use shared::wire::operation::Transfer;
use shared::wire::plan::{Change, Objective, Plan, Proposal};
use shared::wire::repair::{QuarantinePage, RepairStatus};
use shared::wire::replication::{PlanQuery, ReplicationReport};
use shared::wire::telemetry::{Page, Since};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use crate::channel::{Channel, ChannelError};
use crate::error::{Attempt, ClientError, Trouble};
use crate::profile::Profile;
use crate::settings::Settings;

/// How long to wait after the first response, in case a slower node has newer metadata.
const GRACE: Duration = Duration::from_millis(250);

/// How long to wait for a node before also querying the next. The first request stays open.
const FAILOVER_DELAY: Duration = Duration::from_secs(1);

/// The name of [`Observer`] in release 0.1.
#[deprecated(note = "renamed to `Observer`")]
pub type Looker = Observer;

/// A read-only client for node and cluster status. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Observer {
    channel: Channel,
}

/// Extracts the expected variant from a response.
type Read<T> = fn((SocketAddr, Result<Seen, ChannelError>)) -> Result<T, ChannelError>;

/// The result from each of several nodes, in input order.
pub type Answers<T> = Vec<(SocketAddr, Result<T, ClientError>)>;

impl Observer {
    /// Uses a profile and the default [`Settings`].
    pub async fn connect(profile: &Profile) -> Result<Self, ClientError> {
        Ok(Self { channel: Channel::to_profile(Plane::Look, profile).await? })
    }

    /// Uses these seed addresses (`host:port`). Connections are opened on demand.
    pub async fn connect_with(
        addresses: &[String],
        credentials: &Credentials,
        settings: &Settings,
    ) -> Result<Self, ClientError> {
        Ok(Self { channel: Channel::open(Plane::Look, addresses, credentials, settings).await? })
    }

    /// Sets the timeout of each request.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.channel.timeout = timeout;
        self
    }

    /// The seed addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.channel.seeds
    }

    /// Closes all connections, with a time limit for notifying the nodes.
    pub async fn close(&self, limit: Duration) {
        self.channel.close(limit).await;
    }

    /// A node's identity. Works before the node has joined a cluster.
    pub async fn whoami(&self, address: SocketAddr) -> Result<Whoami, ClientError> {
        whoami(self.look(address, Look::Whoami).await).map_err(|failed| failed.into_error(false))
    }

    /// A node's copy of the cluster metadata.
    pub async fn map(&self, address: SocketAddr) -> Result<ClusterMap, ClientError> {
        map(self.look(address, Look::Map).await).map_err(|failed| failed.into_error(false))
    }

    /// A node's view of itself and of the others.
    pub async fn status(&self, address: SocketAddr) -> Result<NodeStatus, ClientError> {
        status(self.look(address, Look::Status).await).map_err(|failed| failed.into_error(false))
    }

    /// A page of a node's per-second metrics, with a cursor for the next.
    pub async fn telemetry(&self, address: SocketAddr, since: Since) -> Result<Page, ClientError> {
        telemetry(self.look(address, Look::Telemetry(since)).await).map_err(|failed| failed.into_error(false))
    }

    /// The expiry of a node's certificate, in Unix seconds. Connects if necessary.
    pub async fn certificate_until(&self, address: SocketAddr) -> Option<u64> {
        self.identity(address).await.map(|identity| identity.not_after)
    }

    /// The identity in a node's certificate. Connects if necessary.
    pub async fn identity(&self, address: SocketAddr) -> Option<Identity> {
        self.channel.identity(address).await
    }

    /// Sends a status request to one node.
    pub async fn ask(&self, address: SocketAddr, look: Look) -> Result<Seen, ClientError> {
        self.look(address, look).await.1.map_err(|failed| failed.into_error(false))
    }

    /// Sends a [`Query`] to one node. Fails without sending it if the node is older than release 0.3.
    pub async fn query(&self, address: SocketAddr, query: &Query) -> Result<Report, ClientError> {
        let answer = self.channel.ask(address, &Extension::new(query), self.channel.timeout).await;
        answer.map_err(|failed| failed.into_error(false))
    }

    /// Sends a status request to these nodes in parallel.
    pub async fn ask_all(&self, addresses: &[SocketAddr], look: &Look) -> Answers<Seen> {
        into_client_errors(self.query_all(addresses, look, |(_, seen)| seen).await)
    }

    /// The identities of these nodes, queried in parallel.
    pub async fn whoami_of_all(&self, addresses: &[SocketAddr]) -> Answers<Whoami> {
        into_client_errors(self.query_all(addresses, &Look::Whoami, whoami).await)
    }

    /// The status of these nodes, queried in parallel.
    pub async fn status_of_all(&self, addresses: &[SocketAddr]) -> Answers<NodeStatus> {
        into_client_errors(self.query_all(addresses, &Look::Status, status).await)
    }

    /// The cluster metadata of these nodes, queried in parallel.
    pub async fn map_of_all(&self, addresses: &[SocketAddr]) -> Answers<ClusterMap> {
        into_client_errors(self.query_all(addresses, &Look::Map, map).await)
    }

    /// The cluster metadata from the first seed to return it. Seeds are queried in parallel.
    ///
    /// If none has any, fails with [`shared::error::Failure::Waiting`] if a reachable seed has not joined a
    /// cluster.
    pub async fn find_map(&self) -> Result<ClusterMap, ClientError> {
        let mut asked = JoinSet::new();
        for address in self.channel.seeds.clone() {
            let observer = self.clone();
            asked.spawn(async move { map(observer.look(address, Look::Map).await) });
        }
        let mut failures = Vec::new();
        while let Some(answer) = asked.join_next().await {
            match answer {
                Ok(Ok(map)) => return Ok(map),
                Ok(Err(failed)) => failures.push(failed),
                Err(error) => tracing::debug!(%error, "request task failed"),
            }
        }
        Err(ChannelError::all_into_error(failures))
    }

    /// The newest cluster metadata among these nodes, and the nodes that responded, most up to date first.
    /// Does not wait for nodes that are much slower than the first, or that it reports down.
    ///
    /// If none has any, fails with [`shared::error::Failure::Waiting`] if a reachable node has not joined a
    /// cluster.
    pub async fn newest_cluster(
        &self,
        addresses: &[SocketAddr],
    ) -> Result<(ClusterView, Vec<SocketAddr>), ClientError> {
        let mut asked = JoinSet::new();
        for address in addresses.iter().copied() {
            let observer = self.clone();
            asked.spawn(async move { (address, cluster(observer.look(address, Look::Cluster).await)) });
        }
        let (mut views, mut failures) = (Vec::new(), Vec::new());
        let mut silent: Vec<SocketAddr> = addresses.to_vec();
        let mut until: Option<Instant> = None;
        loop {
            let next = match until {
                None => asked.join_next().await,
                Some(until) => timeout_at(until, asked.join_next()).await.unwrap_or(None),
            };
            match next {
                None => break,
                Some(Ok((address, answer))) => {
                    silent.retain(|silent| *silent != address);
                    match answer {
                        Ok(view) => views.push((address, view)),
                        Err(failed) => failures.push(failed),
                    }
                    let is_down =
                        |silent: &SocketAddr| views.iter().any(|(_, view)| sees_down(view, *silent));
                    if !views.is_empty() && silent.iter().all(is_down) {
                        break;
                    }
                    if !views.is_empty() {
                        until.get_or_insert_with(|| Instant::now() + GRACE);
                    }
                }
                Some(Err(error)) => tracing::debug!(%error, "request task failed"),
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
        self.first_of(addresses, &Look::Map, map).await
    }

    /// The ring, from the first of these nodes that responds.
    pub async fn ring_of_any(&self, addresses: &[SocketAddr]) -> Result<RingView, ClientError> {
        self.first_of(addresses, &Look::Ring, ring).await
    }

    /// Previews a plan of the staged changes plus these, on the first node that responds. A rejection is
    /// final.
    pub async fn plan_of_any(
        &self,
        addresses: &[SocketAddr],
        changes: Vec<Change>,
    ) -> Result<Plan, ClientError> {
        self.first_of(addresses, &Look::Plan { changes }, plan).await
    }

    /// Like [`Self::plan_of_any`], but can override the staged replication factor, which requires protocol 3.
    pub async fn preview_of_any(
        &self,
        addresses: &[SocketAddr],
        query: PlanQuery,
    ) -> Result<Plan, ClientError> {
        if query.replicas.is_none() {
            return self.plan_of_any(addresses, query.changes).await;
        }
        let read = |report| if let Report::Plan(plan) = report { Some(*plan) } else { None };
        self.first_report(addresses, &Query::Plan(query), read).await
    }

    /// The replication factor and its changes, from the first node that responds. Needs release 0.3 or later.
    pub async fn replication_of_any(
        &self,
        addresses: &[SocketAddr],
    ) -> Result<ReplicationReport, ClientError> {
        let read = |report| if let Report::Replication(report) = report { Some(report) } else { None };
        self.first_report(addresses, &Query::Replication, read).await
    }

    /// Rebalancing proposals that move at most `moves_max` replicas, from the first node that responds.
    pub async fn proposals_of_any(
        &self,
        addresses: &[SocketAddr],
        objective: Objective,
        moves_max: Option<u32>,
    ) -> Result<Vec<Proposal>, ClientError> {
        self.first_of(addresses, &Look::Propose { objective, moves_max }, proposals).await
    }

    /// The partition transfers of these nodes, queried in parallel.
    pub async fn transfers_of_all(&self, addresses: &[SocketAddr]) -> Answers<Vec<Transfer>> {
        into_client_errors(self.query_all(addresses, &Look::Transfers, transfers).await)
    }

    /// The repair status of these nodes, queried in parallel.
    pub async fn repair_of_all(&self, addresses: &[SocketAddr]) -> Answers<RepairStatus> {
        into_client_errors(self.query_all(addresses, &Look::Repair, repair).await)
    }

    /// A page of a node's quarantined records.
    pub async fn quarantine(
        &self,
        address: SocketAddr,
        after: Option<(BucketId, Key)>,
        limit: u32,
    ) -> Result<QuarantinePage, ClientError> {
        let answer = self.look(address, Look::Quarantine { after, limit }).await;
        quarantine(answer).map_err(|failed| failed.into_error(false))
    }

    async fn first_of<T: Send + 'static>(
        &self,
        addresses: &[SocketAddr],
        look: &Look,
        read: Read<T>,
    ) -> Result<T, ClientError> {
        first_answer(addresses, |address| {
            let (observer, look) = (self.clone(), look.clone());
            async move { read(observer.look(address, look).await) }
        })
        .await
    }

    async fn first_report<T: Send + 'static>(
        &self,
        addresses: &[SocketAddr],
        query: &Query,
        read: fn(Report) -> Option<T>,
    ) -> Result<T, ClientError> {
        first_answer(addresses, |address| {
            let (channel, query) = (self.channel.clone(), query.clone());
            async move {
                let report = channel.ask(address, &Extension::new(&query), channel.timeout).await?;
                read(report).ok_or_else(|| mismatched_response(address))
            }
        })
        .await
    }

    async fn look(&self, address: SocketAddr, look: Look) -> (SocketAddr, Result<Seen, ChannelError>) {
        (address, self.channel.ask(address, &look, self.channel.timeout).await)
    }

    async fn query_all<T: Send + 'static>(
        &self,
        addresses: &[SocketAddr],
        look: &Look,
        read: Read<T>,
    ) -> Vec<(SocketAddr, Result<T, ChannelError>)> {
        join_all(
            addresses
                .iter()
                .map(|&address| async move { (address, read(self.look(address, look.clone()).await)) }),
        )
        .await
    }
}

/// Queries the nodes in order, moving on when one fails or is slow. Returns the first success or permanent
/// error.
async fn first_answer<T, F>(addresses: &[SocketAddr], ask: impl Fn(SocketAddr) -> F) -> Result<T, ClientError>
where
    T: Send + 'static,
    F: Future<Output = Result<T, ChannelError>> + Send + 'static,
{
    let (mut asked, mut left, mut failures) = (JoinSet::new(), addresses.iter().copied(), Vec::new());
    loop {
        if let Some(address) = left.next() {
            asked.spawn(ask(address));
        } else if asked.is_empty() {
            return Err(ChannelError::all_into_error(failures));
        }
        match timeout(FAILOVER_DELAY, asked.join_next()).await {
            Ok(Some(Ok(Ok(answer)))) => return Ok(answer),
            Ok(Some(Ok(Err(failed)))) if is_final(&failed) => return Err(failed.into_error(false)),
            Ok(Some(Ok(Err(failed)))) => failures.push(failed),
            Ok(Some(Err(error))) => tracing::debug!(%error, "request task failed"),
            Ok(None) | Err(_) => {}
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

fn sees_down(view: &ClusterView, address: SocketAddr) -> bool {
    let at = view.nodes.iter().find(|node| node.address == address);
    at.is_some_and(|node| node.liveness == Some(Liveness::Down))
}

fn into_client_errors<T>(answers: Vec<(SocketAddr, Result<T, ChannelError>)>) -> Answers<T> {
    answers
        .into_iter()
        .map(|(address, answer)| (address, answer.map_err(|failed| failed.into_error(false))))
        .collect()
}

fn whoami((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<Whoami, ChannelError> {
    match seen? {
        Seen::Whoami(whoami) => Ok(whoami),
        _ => Err(mismatched_response(address)),
    }
}

fn map((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<ClusterMap, ChannelError> {
    match seen? {
        Seen::Map(map) => Ok(*map),
        _ => Err(mismatched_response(address)),
    }
}

fn status((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<NodeStatus, ChannelError> {
    match seen? {
        Seen::Status(status) => Ok(*status),
        _ => Err(mismatched_response(address)),
    }
}

fn telemetry((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<Page, ChannelError> {
    match seen? {
        Seen::Telemetry(page) => Ok(*page),
        _ => Err(mismatched_response(address)),
    }
}

fn cluster((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<ClusterView, ChannelError> {
    match seen? {
        Seen::Cluster(cluster) => Ok(*cluster),
        _ => Err(mismatched_response(address)),
    }
}

fn ring((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<RingView, ChannelError> {
    match seen? {
        Seen::Ring(ring) => Ok(*ring),
        _ => Err(mismatched_response(address)),
    }
}

fn plan((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<Plan, ChannelError> {
    match seen? {
        Seen::Plan(plan) => Ok(*plan),
        _ => Err(mismatched_response(address)),
    }
}

fn proposals(
    (address, seen): (SocketAddr, Result<Seen, ChannelError>),
) -> Result<Vec<Proposal>, ChannelError> {
    match seen? {
        Seen::Proposals(proposals) => Ok(proposals),
        _ => Err(mismatched_response(address)),
    }
}

fn transfers(
    (address, seen): (SocketAddr, Result<Seen, ChannelError>),
) -> Result<Vec<Transfer>, ChannelError> {
    match seen? {
        Seen::Transfers(transfers) => Ok(transfers),
        _ => Err(mismatched_response(address)),
    }
}

fn repair((address, seen): (SocketAddr, Result<Seen, ChannelError>)) -> Result<RepairStatus, ChannelError> {
    match seen? {
        Seen::Repair(repair) => Ok(*repair),
        _ => Err(mismatched_response(address)),
    }
}

fn quarantine(
    (address, seen): (SocketAddr, Result<Seen, ChannelError>),
) -> Result<QuarantinePage, ChannelError> {
    match seen? {
        Seen::Quarantine(page) => Ok(*page),
        _ => Err(mismatched_response(address)),
    }
}

/// Whether a node returned an error that any other node would return too.
fn is_final(failed: &ChannelError) -> bool {
    failed.failure().is_some_and(|failure| !failure.is_worth_retrying())
}

fn mismatched_response(address: SocketAddr) -> ChannelError {
    let trouble = Trouble::Strange("the response does not match the request".to_owned());
    ChannelError::unexpected_response(Attempt { node: address.to_string(), trouble })
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use dynamo_transport::Subject;
    use shared::error::Failure;

    use super::*;
    use crate::fixture::{Fixture, test_settings};
    use crate::sample;

    async fn observer(fixture: &Fixture) -> Observer {
        let operator = fixture.credentials(&Subject::Operator("observer".parse().unwrap()));
        Observer::connect_with(&fixture.addresses(), &operator, &test_settings()).await.unwrap()
    }

    fn view(version: u64) -> ClusterView {
        ClusterView {
            cluster: sample::CLUSTER,
            name: "prod".parse().unwrap(),
            lineage: "00".into(),
            version,
            ring_version: 1,
            quorum: shared::quorum::Quorum::DEFAULT,
            partitions: 8,
            nodes: Vec::new(),
            staged: Vec::new(),
            operations: Vec::new(),
            limits: shared::wire::cluster::TransferLimits {
                bytes_per_second: 0,
                partitions_at_once: 1,
                is_paused: false,
            },
            revoked: Vec::new(),
            protocol: shared::wire::Protocol::NEWEST,
            history: Vec::new(),
        }
    }

    #[tokio::test]
    async fn returns_newest_view_without_waiting_for_unresponsive_nodes() {
        let fixture = Fixture::of(3);
        *fixture.shared.look.lock().unwrap() = Box::new(|number, _| match number {
            0 => Some(Ok(Seen::Cluster(Box::new(view(4))))),
            1 => Some(Ok(Seen::Cluster(Box::new(view(5))))),
            _ => None,
        });
        let observer = observer(&fixture).await;
        let (newest, answered) = observer.newest_cluster(observer.addresses()).await.unwrap();
        assert_eq!(newest.version, 5);
        assert_eq!(answered, [observer.addresses()[1], observer.addresses()[0]]);

        *fixture.shared.look.lock().unwrap() =
            Box::new(|number, _| Some(Err(Failure::Waiting { node: format!("n{number}") })));
        let error = observer.newest_cluster(observer.addresses()).await.unwrap_err();
        assert!(matches!(error.failure(), Some(Failure::Waiting { .. })), "{error}");
    }

    #[tokio::test]
    async fn fails_over_on_transient_errors_but_not_rejections() {
        let fixture = Fixture::of(3);
        let asked: Arc<Mutex<Vec<usize>>> = Arc::default();
        let received = Arc::clone(&asked);
        *fixture.shared.look.lock().unwrap() = Box::new(move |number, _| {
            received.lock().unwrap().push(number);
            match number {
                0 => Some(Err(Failure::Waiting { node: "n1".into() })),
                1 => None,
                _ => Some(Err(Failure::Refused { reason: "no such zone".into() })),
            }
        });
        let observer = observer(&fixture).await;
        let error = observer.plan_of_any(observer.addresses(), Vec::new()).await.unwrap_err();
        assert_eq!(error.to_string(), "no such zone");
        assert_eq!(*asked.lock().unwrap(), [0, 1, 2]);
        let first = &observer.addresses()[2..];
        assert_eq!(observer.plan_of_any(first, Vec::new()).await.unwrap_err().to_string(), "no such zone");
        assert_eq!(asked.lock().unwrap().len(), 4);
    }
}
