//! Where applications reach the Redis ports of this node and of its peers.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use dynamo_core::metadata::{Member, Status};
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::node::{ConfigurationReport, NodeReport};
use dynamo_types::wire::status::Liveness;
use futures_util::future::join_all;
use tokio::sync::Mutex;

use crate::context::ServerContext;
use crate::observe::lifecycle::site_members;

/// Below the second after which clients commonly give up on a Sentinel.
const PEER_TIMEOUT: Duration = Duration::from_millis(400);

/// How long one round of queries serves all clients.
const MAX_AGE: Duration = Duration::from_millis(500);

/// The Redis port of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Endpoint {
    pub(super) node: NodeId,
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) is_ready: bool,
}

/// The peers' endpoints. They are asked only when a client wants to know, or should move.
#[derive(Debug, Default)]
pub(super) struct Endpoints(Mutex<(Option<Instant>, BTreeMap<NodeId, Endpoint>)>);

impl Endpoints {
    /// `None` unless the node is a member.
    pub(super) fn own(server: &ServerContext) -> Option<Endpoint> {
        let address = server.metadata.borrow().as_ref()?.state.members.get(&server.node)?.address;
        let is_ready = !server.lifecycle.wants_relief() && server.lifecycle.unready().is_none();
        endpoint(server.node, address, &server.configuration.borrow(), is_ready)
    }

    /// The peers in this site that have a Redis port. One that does not respond keeps its last address, and is not ready.
    pub(super) async fn peers(&self, server: &ServerContext) -> Vec<Endpoint> {
        let (asked, known) = &mut *self.0.lock().await;
        if asked.is_none_or(|asked| asked.elapsed() >= MAX_AGE)
            && let Some((sources, metadata)) = server.usage.sources()
        {
            let timeout = PEER_TIMEOUT
                + 3 * Duration::from_millis(
                    server.farthest_rtt_ms.load(std::sync::atomic::Ordering::Relaxed),
                );
            let ask = async |node: NodeId, member: &Member| {
                let address = member.address;
                let status = sources.ask_peer::<NodeReport>(address, &Query::Status, timeout);
                let (configuration, status) =
                    tokio::join!(sources.ask_peer(address, &Query::Configuration, timeout), status);
                match configuration {
                    Some(configuration) => endpoint(
                        node,
                        address,
                        &configuration,
                        member.status != Status::Leaving
                            && status.is_some_and(|status| is_ready(server, &status)),
                    ),
                    None => known.get(&node).map(|last| Endpoint { is_ready: false, ..last.clone() }),
                }
            };
            let others = site_members(&metadata.state, server.node).filter(|(node, _)| **node != server.node);
            let found = join_all(others.map(|(&node, member)| ask(node, member))).await;
            *asked = Some(Instant::now());
            *known = found.into_iter().flatten().map(|peer| (peer.node, peer)).collect();
        }
        known.values().cloned().collect()
    }
}

fn is_ready(server: &ServerContext, status: &NodeReport) -> bool {
    let peers = || status.peers.iter().filter(|peer| peer.remote_site.is_none());
    let down = peers().filter(|peer| peer.liveness == Liveness::Down).count();
    // Nodes that have lost the same peers must not send their clients to each other.
    down * 2 <= peers().count()
        && !status.is_site_incomplete
        && server.lifecycle.cut_off_from().is_none_or(|own| down < own)
        && status.drain.is_none()
        && status.store.refuses_writes.is_none()
        && status.lacking.is_empty()
        && status.partitions_compared >= status.partitions_owned
}

/// The advertised host is preferred, since that is in the node's certificate.
fn endpoint(
    node: NodeId,
    address: SocketAddr,
    configuration: &ConfigurationReport,
    is_ready: bool,
) -> Option<Endpoint> {
    let setting = |name: &str| {
        configuration
            .settings
            .iter()
            .find(|setting| setting.name == name)
            .map(|setting| setting.value.as_str())
    };
    let listen: SocketAddr = setting("gateway.redis_listen")?.parse().ok()?;
    let name = setting("advertise")
        .filter(|host| !host.is_empty() && !host.starts_with('['))
        .and_then(|host| host.split(':').next());
    let host = if listen.ip().is_unspecified() || listen.ip() == address.ip() {
        name.map_or_else(|| address.ip().to_string(), str::to_owned)
    } else {
        listen.ip().to_string()
    };
    Some(Endpoint { node, host, port: listen.port(), is_ready })
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::node::Setting;

    use super::*;

    #[test]
    fn a_wildcard_port_is_announced_at_the_advertised_host() {
        let announced = |listen: &str, advertise: &str| {
            let mut configuration = ConfigurationReport::default();
            for (name, value) in [("gateway.redis_listen", listen), ("advertise", advertise)] {
                let mut setting = Setting::default();
                setting.name = name.into();
                setting.value = value.into();
                configuration.settings.push(setting);
            }
            endpoint(NodeId(1), "192.0.2.1:7400".parse().unwrap(), &configuration, true)
                .map(|own| format!("{}:{}", own.host, own.port))
        };
        assert_eq!(announced("0.0.0.0:6380", "").unwrap(), "192.0.2.1:6380");
        assert_eq!(announced("[::]:6380", "a.example:7400").unwrap(), "a.example:6380");
        assert_eq!(announced("198.51.100.1:6380", "a.example").unwrap(), "198.51.100.1:6380");
        assert_eq!(announced("", "a.example"), None);
    }
}
