//! Bootstraps a development cluster with the same requests as `dynamo-ctl`: waits for the nodes, creates the
//! cluster metadata, and waits until every replica has caught up.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::internal::Channel;
use dynamo_client::{ClientError, Profile, Settings};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::key::VALUE_BYTES_MAX_DEFAULT;
use dynamo_types::level::Durability;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{Init, InitMember};
use dynamo_types::wire::cluster::{ClusterView, Status};
use dynamo_types::wire::control::{Command, FromReport, Query};
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::status::{Liveness, Whoami};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::error::DevError;
use super::layout::NodeDir;
use super::manifest::Manifest;

/// The timeout of each step. It is generous, because a machine may run many clusters.
const STEP_TIMEOUT: Duration = Duration::from_mins(1);

/// The timeout of one request. Requests to a starting node are retried.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Each node's response, or why there is none.
type Answers<T> = Vec<(SocketAddr, Result<T, ClientError>)>;

/// Turns the running nodes into a cluster that is ready for requests.
pub(super) async fn bootstrap(
    manifest: &Manifest,
    nodes: &[NodeDir],
    profile: &Profile,
) -> Result<(), DevError> {
    wait_until_listening(nodes).await?;
    let addresses = manifest.addresses();
    let channel = connect(profile, &profile.addresses).await?;
    let members = wait_until_responding(&channel, &addresses).await?;
    if members.iter().all(|member| member.state_version.is_none()) {
        initialise(manifest, profile, members).await?;
    }
    wait_until_ready(&channel, nodes).await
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
async fn connect(profile: &Profile, addresses: &[String]) -> Result<Channel, DevError> {
    let mut settings = Settings::default();
    // Enough for a handshake at the highest latency between zones.
    settings.link.handshake_timeout = Duration::from_secs(2);
    settings.link.back_off_max = Duration::from_millis(200);
    settings.timeout = REQUEST_TIMEOUT;
    let channel =
        Channel::open(Plane::Status, addresses, &profile.credentials(Plane::Status)?, &settings).await;
    channel.map_err(|error| not_initialised(&error))
}

async fn ask_all<T: FromReport>(channel: &Channel, addresses: &[SocketAddr], query: &Query) -> Answers<T> {
    let ask = |&address| async move {
        (address, channel.query(address, query).await.map_err(|failed| failed.into_error(false)))
    };
    join_all(addresses.iter().map(ask)).await
}

async fn wait_until_responding(channel: &Channel, addresses: &[SocketAddr]) -> Result<Vec<Whoami>, DevError> {
    poll_until(async || {
        let answers = ask_all(channel, addresses, &Query::Whoami).await;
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
    let mut channel =
        Channel::to_profile(Plane::Admin, profile).await.map_err(|error| not_initialised(&error))?;
    channel.timeout = STEP_TIMEOUT;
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
    let command = if manifest.local_quorums { Command::InitLocalQuorums(init) } else { Command::Init(init) };
    channel
        .command(first, &command)
        .await
        .map(drop)
        .map_err(|failed| not_initialised(&failed.into_error(true)))
}

fn member(whoami: Whoami) -> InitMember {
    let Whoami { node, name, address, zone, .. } = whoami;
    InitMember { node, name, address, zone, weight: 1 }
}

/// Waits until all members are ready. Ignores nodes that are waiting to join or have left.
async fn wait_until_ready(channel: &Channel, nodes: &[NodeDir]) -> Result<(), DevError> {
    let ours: Vec<SocketAddr> = nodes.iter().filter_map(NodeDir::address).collect();
    poll_until(async || {
        let maps = ask_all::<ClusterMap>(channel, &ours, &Query::Map).await;
        let newest = maps.iter().flat_map(|(_, map)| map).max_by_key(|map| map.version);
        let map = newest.ok_or_else(|| problems(&maps, |_| None))?;
        let members = map.members.values().map(|member| member.address);
        let members: Vec<_> = members.filter(|address| ours.contains(address)).collect();
        let answers = ask_all::<NodeReport>(channel, &members, &Query::Status).await;
        let ours = answers.iter().filter_map(|(_, answer)| Some(answer.as_ref().ok()?.whoami.node)).collect();
        let missing = problems(&answers, |status| not_ready_reason(status, &ours));
        if missing.is_empty() { Ok(()) } else { Err(missing) }
    })
    .await
}

/// Waits for the node at `address` to respond, and returns whether it considers itself a member.
pub(super) async fn is_member(profile: &Profile, address: SocketAddr) -> Result<bool, DevError> {
    let channel = connect(profile, &[address.to_string()]).await?;
    let whoami = poll_until(async || {
        channel
            .query::<Whoami>(address, &Query::Whoami)
            .await
            .map_err(|failed| cause(&failed.into_error(false)))
    });
    Ok(whoami.await?.state_version.is_some())
}

/// The status of every current and former member. Empty if the cluster is unreachable.
pub(super) async fn statuses(profile: &Profile, addresses: &[SocketAddr]) -> BTreeMap<Name, Status> {
    let Ok(channel) = connect(profile, &profile.addresses).await else { return BTreeMap::new() };
    let answers = ask_all::<ClusterView>(&channel, addresses, &Query::Cluster).await;
    let mut views: Vec<_> = answers.into_iter().flat_map(|(_, view)| view).collect();
    // The newest view of a node wins, but at first only one member knows of a new node.
    views.sort_by_key(|view| view.version);
    views.into_iter().flat_map(|view| view.nodes).map(|node| (node.name, node.status)).collect()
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
