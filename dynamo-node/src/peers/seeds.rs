//! Discovers nodes at the configured seed addresses.
//!
//! A probe learns the node id from the certificate and disconnects; `peers` then connects as to any other
//! node. Seeds get no special trust: they need a node certificate of this cluster.

use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use dynamo_transport::{Endpoint, LinkError};
use dynamo_types::id::NodeId;
use dynamo_types::wire::Plane;
use tokio::net::lookup_host;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::config::Seed;
use crate::context::inbox::NodeEvent;

/// How long a member tries only the addresses in the cluster metadata before it probes its seeds.
const MEMBER_DELAY: Duration = Duration::from_secs(3);

/// The delay before probing again if a discovered node is still not connected.
const REPROBE_DELAY: Duration = Duration::from_secs(1);

/// The DNS lookup timeout.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The connection state that decides whether seeds are probed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Connectivity {
    /// Whether this node has cluster metadata, and with it the addresses of others.
    pub(crate) is_member: bool,
    /// The connected peers.
    pub(crate) connected: BTreeSet<NodeId>,
}

impl Connectivity {
    /// Whether to probe a seed, given the node that was last `found` there.
    ///
    /// A node waiting to join announces itself at every seed. So does a member that reaches other peers,
    /// since those may be partitioned from the rest, or may all have left the cluster.
    fn should_probe(&self, found: Option<NodeId>) -> bool {
        found.is_none_or(|node| !self.connected.contains(&node))
    }
}

/// The probe tasks of all seeds. Dropping this stops them.
#[derive(Debug)]
pub(crate) struct Seeds {
    connectivity: watch::Sender<Connectivity>,
    advertised: watch::Sender<SocketAddr>,
    /// Dropping it stops the tasks.
    _probers: JoinSet<()>,
}

impl Seeds {
    /// Starts a probe task per seed. This node's own addresses are skipped.
    pub(crate) fn start(
        seeds: &[Seed],
        me: NodeId,
        [advertised, listen]: [SocketAddr; 2],
        endpoint: &Endpoint,
        events: &UnboundedSender<NodeEvent>,
    ) -> Self {
        let (connectivity, watched) = watch::channel(Connectivity::default());
        let advertised = watch::Sender::new(advertised);
        let prober = |seed: &Seed| Prober {
            seed: seed.clone(),
            me,
            advertised: advertised.subscribe(),
            listen,
            endpoint: endpoint.clone(),
            connectivity: watched.clone(),
            events: events.clone(),
            found: None,
            last_error: String::new(),
        };
        let distinct: BTreeSet<&Seed> = seeds.iter().collect();
        Self {
            _probers: distinct.into_iter().map(|seed| prober(seed).run()).collect(),
            connectivity,
            advertised,
        }
    }

    pub(crate) fn set_advertised(&self, address: SocketAddr) {
        self.advertised.send_replace(address);
    }

    /// Replaces the whole connection state.
    pub(crate) fn update(&self, now: &Connectivity) {
        self.connectivity
            .send_if_modified(|connectivity| std::mem::replace(connectivity, now.clone()) != *now);
    }

    /// Records that a peer is connected.
    pub(crate) fn on_connected(&self, node: NodeId) {
        self.connectivity.send_if_modified(|connectivity| connectivity.connected.insert(node));
    }

    /// Records that a peer is disconnected.
    pub(crate) fn on_disconnected(&self, node: NodeId) {
        self.connectivity.send_if_modified(|connectivity| connectivity.connected.remove(&node));
    }
}

/// Probes one seed.
struct Prober {
    seed: Seed,
    me: NodeId,
    advertised: watch::Receiver<SocketAddr>,
    listen: SocketAddr,
    endpoint: Endpoint,
    connectivity: watch::Receiver<Connectivity>,
    events: UnboundedSender<NodeEvent>,
    // The node that responded to the last successful probe.
    found: Option<NodeId>,
    // The last error logged, so that repeated failures produce only one line.
    last_error: String,
}

/// Why a probe found no peer.
enum ProbeError {
    /// The host name does not resolve.
    NoAddress(String),
    /// The connection failed, or the certificate was rejected.
    NoLink(LinkError),
    /// The seed is this node.
    OwnAddress,
}

impl Prober {
    /// Probes with backoff until the runtime exits.
    async fn run(mut self) {
        let mut failures = 0;
        while self.wait_until_needed().await {
            let backoff = match self.probe().await {
                Ok((node, address)) => {
                    failures = 0;
                    if !self.report_discovery(node, address) {
                        return;
                    }
                    REPROBE_DELAY
                }
                Err(failure) => {
                    self.log_failure(&failure);
                    let backoff = backoff(&self.endpoint, failures);
                    failures = failures.saturating_add(1);
                    backoff
                }
            };
            sleep(backoff).await;
        }
    }

    /// Waits until the seed needs probing. Returns `false` at shutdown.
    async fn wait_until_needed(&mut self) -> bool {
        loop {
            let found = self.found;
            let wanted = self.connectivity.wait_for(|connectivity| connectivity.should_probe(found)).await;
            match wanted.map(|connectivity| connectivity.is_member) {
                Ok(true) => {}
                Ok(false) => return true,
                Err(_) => return false,
            }
            sleep(MEMBER_DELAY).await;
            if self.connectivity.borrow().should_probe(found) {
                return true;
            }
        }
    }

    /// Returns the node at the seed, and the address where it responded.
    async fn probe(&self) -> Result<(NodeId, SocketAddr), ProbeError> {
        let mut failure = ProbeError::OwnAddress;
        for address in self.addresses().await?.into_iter().filter(|address| !self.is_own(*address)) {
            match identify(&self.endpoint, address).await {
                Ok(node) if node == self.me => failure = ProbeError::OwnAddress,
                Ok(node) => return Ok((node, address)),
                Err(error) => failure = ProbeError::NoLink(error),
            }
        }
        Err(failure)
    }

    fn is_own(&self, address: SocketAddr) -> bool {
        [self.listen, *self.advertised.borrow()].contains(&address)
            || (self.listen.ip().is_unspecified()
                && self.listen.port() == address.port()
                && is_local(address))
    }

    async fn addresses(&self) -> Result<Vec<SocketAddr>, ProbeError> {
        let named = (self.seed.host(), self.seed.port());
        let found: Vec<_> = match timeout(LOOKUP_TIMEOUT, lookup_host(named)).await {
            Ok(Ok(found)) => found.collect(),
            Ok(Err(error)) => return Err(ProbeError::NoAddress(error.to_string())),
            Err(_) => return Err(ProbeError::NoAddress("DNS lookup timed out".into())),
        };
        if found.is_empty() {
            Err(ProbeError::NoAddress("DNS lookup returned no addresses".into()))
        } else {
            Ok(found)
        }
    }

    /// Reports a discovered node. Returns `false` if the runtime has exited.
    fn report_discovery(&mut self, node: NodeId, address: SocketAddr) -> bool {
        if self.found != Some(node) || !self.last_error.is_empty() {
            tracing::info!(seed = %self.seed, peer = %node, "discovered a node at a seed address");
        }
        self.found = Some(node);
        self.last_error = String::new();
        self.events.send(NodeEvent::SeedDiscovered { node, address }).is_ok()
    }

    fn log_failure(&mut self, failure: &ProbeError) {
        let message = match failure {
            ProbeError::NoAddress(reason) => reason.clone(),
            ProbeError::NoLink(error) => error.to_string(),
            ProbeError::OwnAddress => "the seed is this node".into(),
        };
        if message == self.last_error {
            return;
        }
        match failure {
            ProbeError::OwnAddress => {
                tracing::debug!(seed = %self.seed, "skipping this node's own seed address");
            }
            ProbeError::NoLink(LinkError::Unreachable { .. } | LinkError::Closed { .. }) => {
                tracing::info!(seed = %self.seed, reason = message, "seed unreachable");
            }
            ProbeError::NoAddress(_) | ProbeError::NoLink(_) => {
                tracing::warn!(seed = %self.seed, reason = message, "cannot use seed");
            }
        }
        self.last_error = message;
    }
}

/// Whether this machine has the IP address. The route to its own address starts there, and finding it sends nothing.
pub(crate) fn is_local(address: SocketAddr) -> bool {
    let socket = UdpSocket::bind(if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" });
    let source = socket.and_then(|socket| socket.connect(address).and_then(|()| socket.local_addr()));
    address.ip().is_loopback() || source.is_ok_and(|source| source.ip() == address.ip())
}

pub(crate) async fn identify(endpoint: &Endpoint, address: SocketAddr) -> Result<NodeId, LinkError> {
    let connection = endpoint.dial(address, Plane::Peer).await?;
    let found = connection.identity();
    let Some(node) = found.node else {
        let reason = format!("the certificate of {found} is not a node certificate");
        return Err(LinkError::WrongPeer { addr: address, reason });
    };
    connection.close("identity probe complete");
    Ok(node)
}

pub(crate) fn backoff(endpoint: &Endpoint, failures: u32) -> Duration {
    let settings = endpoint.settings();
    settings.back_off_min.saturating_mul(1 << failures.min(16)).min(settings.back_off_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_is_probed_until_its_node_is_connected() {
        let one = NodeId(1);
        let two = NodeId(2);
        let waiting = |connected: &[NodeId]| Connectivity {
            is_member: false,
            connected: connected.iter().copied().collect(),
        };
        assert!(waiting(&[]).should_probe(None));
        assert!(waiting(&[one]).should_probe(None));
        assert!(waiting(&[one]).should_probe(Some(two)));
        assert!(!waiting(&[one]).should_probe(Some(one)));
        let member = |connected: &[NodeId]| Connectivity {
            is_member: true,
            connected: connected.iter().copied().collect(),
        };
        assert!(member(&[]).should_probe(None));
        assert!(member(&[]).should_probe(Some(one)));
        assert!(member(&[one]).should_probe(Some(two)));
        assert!(!member(&[one]).should_probe(Some(one)));
    }
}
