//! Decides whether a file's cluster exists, and creates it if not.

use std::net::SocketAddr;

use dynamo_client::internal::resolve;
use dynamo_types::key::VALUE_BYTES_MAX_DEFAULT;
use dynamo_types::level::Durability;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{Init, InitMember};
use dynamo_types::wire::status::Whoami;
use futures_util::future::join_all;

use crate::cluster::bootstrap::create;
use crate::cluster::readiness::readiness;
use crate::cluster::survey::STATUS_TIMEOUT;
use crate::cluster_file::ClusterFile;
use crate::poll::Poller;
use crate::prelude::*;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The request that creates a cluster, and the node to send it to.
pub(super) struct Bootstrap {
    through: SocketAddr,
    init: Init,
    local_quorums: bool,
}

impl Bootstrap {
    /// `None` if the cluster exists. A node that does not respond may hold it, so every node must say that it has none.
    pub(super) async fn find(app: &mut App, file: &ClusterFile) -> Result<Option<Self>, Stop> {
        let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
        // An invalid profile is reported as such, not as silent nodes.
        app.profile()?.1.credentials(Plane::Status)?;
        loop {
            if Members::find_within(app, STATUS_TIMEOUT).await.is_ok() {
                return Ok(None);
            }
            let answers = identify(app, file).await?;
            if answers.iter().flatten().any(|(_, who)| who.state_version.is_some()) {
                return Ok(None);
            }
            match answers.into_iter().collect::<Result<Vec<_>, _>>() {
                Ok(found) => return Ok(Some(Self::new(file, found)?)),
                Err(problem) if !poller.again().await => return Err(problem.into()),
                Err(_) => {}
            }
        }
    }

    fn new(file: &ClusterFile, found: Vec<(SocketAddr, Whoami)>) -> Result<Self, Problem> {
        let through = found.first().ok_or_else(unexpected_response)?.0;
        let mut members = Vec::new();
        for ((name, node), (_, who)) in file.nodes.iter().zip(found) {
            if who.name != *name {
                let error =
                    format!("the node at this address is {}; install the bundle of {name} there", who.name);
                return Err(file.error(&["node", name.as_str(), "address"], error));
            }
            members.push(InitMember {
                node: who.node,
                name: who.name,
                address: who.address,
                zone: node.zone(),
                weight: node.weight(),
            });
        }
        let init = Init {
            name: file.name.clone(),
            quorum: file.quorum,
            partitions: file.partitions,
            strict: file.strict.unwrap_or(false),
            durability: file.durability.unwrap_or(Durability::Synced),
            value_bytes_max: VALUE_BYTES_MAX_DEFAULT as u64,
            // A bucket is created later, with its settings, since some cannot be added afterwards.
            buckets: Vec::new(),
            members,
        };
        Ok(Self { through, init, local_quorums: file.replicas_per_zone.is_some() })
    }

    /// Creates the cluster, and waits up to the timeout until it serves requests.
    pub(super) async fn run(self, app: &mut App) -> Result<(), Stop> {
        let nodes: Vec<NodeId> = self.init.members.iter().map(|member| member.node).collect();
        create(app, self.through, self.init, self.local_quorums).await?;
        let members = Members::find(app).await?;
        let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
        for node in nodes {
            while readiness(&members, node).await.is_err() && poller.again().await {}
        }
        Ok(())
    }
}

/// Who responds at each node's address.
async fn identify(
    app: &mut App,
    file: &ClusterFile,
) -> Result<Vec<Result<(SocketAddr, Whoami), Problem>>, Stop> {
    let observer = app.observer().await?.with_timeout(STATUS_TIMEOUT);
    let ask = async |name: &Name, address: &String| {
        let error = format!(
            "{name} does not respond at {address}, and no other node has a cluster; nothing was changed"
        );
        let silent = |cause: Problem| {
            let exit = if cause.exit == Exit::NotAuthorised { cause.exit } else { Exit::Unavailable };
            Problem::new(exit, "node-unreachable", &error)
                .because(cause.why())
                .with_hint("install its bundle with `dynamo-node install`, and open its UDP port")
        };
        let addresses = resolve(std::slice::from_ref(address)).await.map_err(|error| silent(error.into()))?;
        let answers = observer
            .whoami_of_all(&addresses)
            .await
            .into_iter()
            .map(|(address, who)| who.map(|who| (address, who)));
        answers.reduce(Result::or).ok_or_else(unexpected_response)?.map_err(|error| silent(error.into()))
    };
    Ok(join_all(file.nodes.iter().map(|(name, node)| ask(name, &node.address))).await)
}
