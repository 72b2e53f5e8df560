//! Bootstraps a development cluster with the same requests as `dynamo-ctl`: waits for the nodes, creates the
//! cluster metadata, and waits until every replica has caught up.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::{Administrator, Answers, ClientError, Observer, Profile, Settings};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::key::VALUE_BYTES_MAX_DEFAULT;
use dynamo_types::level::Durability;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{Init, InitMember};
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::status::{Liveness, Whoami};
use tokio::time::{Instant, sleep};

use super::error::DevError;
use super::layout::NodeDir;
use super::manifest::Manifest;

/// The timeout of each step. It is generous, because a machine may run many clusters.
const STEP_TIMEOUT: Duration = Duration::from_mins(1);

/// The timeout of one request. Requests to a starting node are retried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Turns the running nodes into a cluster that is ready for requests.
pub(super) async fn bootstrap(
    manifest: &Manifest,
    nodes: &[NodeDir],
    profile: &Profile,
) -> Result<(), DevError> {
    wait_until_listening(nodes).await?;
    let addresses = manifest.addresses();
    let observer = connect(profile, &profile.addresses).await?;
    let members = wait_until_responding(&observer, &addresses).await?;
    if members.iter().all(|member| member.state_version.is_none()) {
        initialise(manifest, profile, members).await?;
    }
    wait_until_ready(&observer, nodes).await
}

/// Waits for the pid files. Connecting before a node listens would cost a handshake timeout.
pub(super) async fn wait_until_listening(nodes: &[NodeDir]) -> Result<(), DevError> {
    poll_until(async || match nodes.iter().find(|node| node.running_pid().is_none()) {
        Some(node) => Err(format!("{} is not listening yet", node.name())),
        None => Ok(()),
    })
    .await
}

/// Connects with a short backoff, since every node is about to come up.
async fn connect(profile: &Profile, addresses: &[String]) -> Result<Observer, DevError> {
    let mut settings = Settings::default();
    // Enough for a handshake at the highest latency between zones.
    settings.link.handshake_timeout = Duration::from_secs(2);
    settings.link.back_off_max = Duration::from_millis(200);
    let observer = Observer::connect_with(addresses, &profile.credentials(Plane::Status)?, &settings).await;
    Ok(observer.map_err(|error| not_initialised(&error))?.with_timeout(REQUEST_TIMEOUT))
}

async fn wait_until_responding(
    observer: &Observer,
    addresses: &[SocketAddr],
) -> Result<Vec<Whoami>, DevError> {
    poll_until(async || {
        let answers = observer.whoami_of_all(addresses).await;
        let silent = problems(&answers, |_| None);
        if silent.is_empty() {
            Ok(answers.into_iter().filter_map(|(_, answer)| answer.ok()).collect())
        } else {
            Err(silent)
        }
    })
    .await
}

async fn initialise(manifest: &Manifest, profile: &Profile, members: Vec<Whoami>) -> Result<(), DevError> {
    let administrator = Administrator::connect(profile)
        .await
        .map_err(|error| not_initialised(&error))?
        .with_timeout(STEP_TIMEOUT);
    let Some(first) = members.first().map(|member| member.address) else { return Ok(()) };
    let init = Init {
        name: manifest.profile.clone(),
        quorum: manifest.quorum()?,
        partitions: manifest.partitions()?,
        strict: false,
        durability: Durability::Synced,
        value_bytes_max: VALUE_BYTES_MAX_DEFAULT as u64,
        buckets: Vec::new(),
        members: members.into_iter().map(member).collect(),
    };
    let created = if manifest.local_quorums {
        administrator.init_local_quorums(first, init).await
    } else {
        administrator.init(first, init).await
    };
    created.map(drop).map_err(|error| not_initialised(&error))
}

fn member(whoami: Whoami) -> InitMember {
    let Whoami { node, name, address, zone, .. } = whoami;
    InitMember { node, name, address, zone, weight: 1 }
}

/// Waits until all members are ready. Ignores nodes that are waiting to join or have left.
async fn wait_until_ready(observer: &Observer, nodes: &[NodeDir]) -> Result<(), DevError> {
    let ours: BTreeSet<SocketAddr> = nodes.iter().filter_map(NodeDir::address).collect();
    poll_until(async || {
        let map = observer.find_map().await.map_err(|error| cause(&error))?;
        let members = map.members.values().map(|member| member.address);
        let members: Vec<_> = members.filter(|address| ours.contains(address)).collect();
        let answers = observer.fetch_all::<NodeReport>(&members, &Query::Status).await;
        let ours = answers.iter().filter_map(|(_, answer)| Some(answer.as_ref().ok()?.whoami.node)).collect();
        let missing = problems(&answers, |status| not_ready_reason(status, &ours));
        if missing.is_empty() { Ok(()) } else { Err(missing) }
    })
    .await
}

/// Waits for the node at `address` to respond, and returns whether it considers itself a member.
pub(super) async fn is_member(profile: &Profile, address: SocketAddr) -> Result<bool, DevError> {
    let observer = connect(profile, &[address.to_string()]).await?;
    let whoami = poll_until(async || observer.whoami(address).await.map_err(|error| cause(&error)));
    Ok(whoami.await?.state_version.is_some())
}

/// The status of every current and former member. Empty if the cluster is unreachable.
pub(super) async fn statuses(profile: &Profile, addresses: &[SocketAddr]) -> BTreeMap<Name, Status> {
    let Ok(observer) = connect(profile, &profile.addresses).await else { return BTreeMap::new() };
    let Ok((cluster, _)) = observer.newest_cluster(addresses).await else { return BTreeMap::new() };
    cluster.nodes.into_iter().map(|node| (node.name, node.status)).collect()
}

fn not_ready_reason(status: &NodeReport, ours: &BTreeSet<NodeId>) -> Option<String> {
    // Ring changes are refused until the members see each other as up.
    let is_not_up = |peer: &&PeerLink| ours.contains(&peer.node) && peer.liveness != Liveness::Up;
    let owned = status.partitions_owned;
    let compared = status.partitions_compared;
    match status.whoami.state_version {
        None => Some("has not received the cluster metadata yet".to_owned()),
        Some(_) if compared < owned => Some(format!("has caught up on {compared} of {owned} partitions")),
        Some(_) => {
            status.peers.iter().find(is_not_up).map(|peer| format!("does not see {} as up yet", peer.node))
        }
    }
}

/// Describes what is not ready. Empty if everything is.
fn problems<T>(answers: &Answers<T>, problem: impl Fn(&T) -> Option<String>) -> String {
    let descriptions: BTreeSet<String> = answers
        .iter()
        .filter_map(|(address, answer)| {
            let problem = match answer {
                Ok(answer) => problem(answer)?,
                Err(error) => cause(error),
            };
            Some(format!("{address} {problem}"))
        })
        .collect();
    descriptions.into_iter().collect::<Vec<_>>().join("; ")
}

/// Polls until the check succeeds or the step times out.
async fn poll_until<T>(check: impl AsyncFn() -> Result<T, String>) -> Result<T, DevError> {
    let end = Instant::now() + STEP_TIMEOUT;
    loop {
        match check().await {
            Ok(found) => return Ok(found),
            Err(waiting_for) if Instant::now() >= end => {
                return Err(DevError::NotReady { limit_s: STEP_TIMEOUT.as_secs(), waiting_for });
            }
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

fn cause(error: &ClientError) -> String {
    error.cause().unwrap_or_else(|| error.to_string())
}

fn not_initialised(error: &ClientError) -> DevError {
    let cause = error.cause().map_or_default(|cause| format!(" ({cause})"));
    DevError::NotInitialised(format!("{error}{cause}"))
}
