//! Discovers nodes at the configured seed addresses.
//!
//! A probe learns the node id from the certificate and disconnects; `peers` then connects as to any other
//! node. Seeds get no special trust: they need a node certificate of this cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::{Endpoint, LinkError};
use shared::id::NodeId;
use shared::wire::Plane;
use tokio::net::lookup_host;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use crate::config::Seed;
use crate::inbox::NodeEvent;

/// How long a member tries only the addresses in the cluster metadata before it probes its seeds.
const MEMBER_DELAY: Duration = Duration::from_secs(3);

/// The delay before probing again if a discovered node is still not connected.
const AFTER_FOUND: Duration = Duration::from_secs(1);

/// The DNS lookup timeout.
const LOOKUP_MAX: Duration = Duration::from_secs(5);

/// The connection state that decides whether seeds are probed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Reached {
    /// Whether this node has cluster metadata, and with it the addresses of others.
    pub(crate) is_member: bool,
    /// The connected peers.
    pub(crate) linked: BTreeSet<NodeId>,
}

impl Reached {
    /// Whether to probe a seed, given the node that was last `found` there.
    ///
    /// A node waiting to join announces itself at every seed. So does a member that reaches other peers,
    /// since those may be partitioned from the rest, or may all have left the cluster.
    fn wants(&self, found: Option<NodeId>) -> bool {
        found.is_none_or(|node| !self.linked.contains(&node))
    }
}

/// The probe tasks of all seeds. Dropping this stops them.
#[derive(Debug)]
pub(crate) struct Seeds {
    reached: watch::Sender<Reached>,
    probers: Vec<AbortHandle>,
}

impl Drop for Seeds {
    fn drop(&mut self) {
        self.probers.iter().for_each(AbortHandle::abort);
    }
}

impl Seeds {
    /// Starts a probe task per seed. This node's `own` addresses are skipped.
    pub(crate) fn seek(
        seeds: &[Seed],
        me: NodeId,
        own: [SocketAddr; 2],
        endpoint: &Endpoint,
        happened: &UnboundedSender<NodeEvent>,
    ) -> Self {
        let (reached, watched) = watch::channel(Reached::default());
        let prober = |seed: &Seed| Prober {
            seed: seed.clone(),
            me,
            own,
            endpoint: endpoint.clone(),
            reached: watched.clone(),
            happened: happened.clone(),
            found: None,
            last_error: String::new(),
        };
        let distinct: BTreeSet<&Seed> = seeds.iter().collect();
        let probers = distinct.into_iter().map(|seed| tokio::spawn(prober(seed).seek()).abort_handle());
        Self { probers: probers.collect(), reached }
    }

    /// Replaces the whole connection state.
    pub(crate) fn tell(&self, now: &Reached) {
        self.reached.send_if_modified(|reached| std::mem::replace(reached, now.clone()) != *now);
    }

    /// Records that a peer is connected.
    pub(crate) fn linked(&self, node: NodeId) {
        self.reached.send_if_modified(|reached| reached.linked.insert(node));
    }

    /// Records that a peer is disconnected.
    pub(crate) fn unlinked(&self, node: NodeId) {
        self.reached.send_if_modified(|reached| reached.linked.remove(&node));
    }
}

/// Probes one seed.
struct Prober {
    seed: Seed,
    me: NodeId,
    own: [SocketAddr; 2],
    endpoint: Endpoint,
    reached: watch::Receiver<Reached>,
    happened: UnboundedSender<NodeEvent>,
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
    Oneself,
}

impl Prober {
    /// Probes with backoff until the runtime exits.
    async fn seek(mut self) {
        let mut failures = 0;
        while self.is_worth_it().await {
            let pause = match self.look().await {
                Ok((node, address)) => {
                    failures = 0;
                    if !self.hand_in(node, address) {
                        return;
                    }
                    AFTER_FOUND
                }
                Err(failure) => {
                    self.log_failure(&failure);
                    let pause = self.pause(failures);
                    failures = failures.saturating_add(1);
                    pause
                }
            };
            sleep(pause).await;
        }
    }

    /// Waits until the seed needs probing. Returns `false` at shutdown.
    async fn is_worth_it(&mut self) -> bool {
        loop {
            let found = self.found;
            let wanted = self.reached.wait_for(|reached| reached.wants(found)).await;
            match wanted.map(|reached| reached.is_member) {
                Ok(true) => {}
                Ok(false) => return true,
                Err(_) => return false,
            }
            sleep(MEMBER_DELAY).await;
            if self.reached.borrow().wants(found) {
                return true;
            }
        }
    }

    /// Returns the node at the seed, and the address where it responded.
    async fn look(&self) -> Result<(NodeId, SocketAddr), ProbeError> {
        let mut failure = ProbeError::Oneself;
        for address in self.addresses().await?.into_iter().filter(|address| !self.own.contains(address)) {
            match self.ask(address).await {
                Ok(node) if node == self.me => failure = ProbeError::Oneself,
                Ok(node) => return Ok((node, address)),
                Err(error) => failure = ProbeError::NoLink(error),
            }
        }
        Err(failure)
    }

    async fn addresses(&self) -> Result<Vec<SocketAddr>, ProbeError> {
        let named = (self.seed.host(), self.seed.port());
        let found: Vec<_> = match timeout(LOOKUP_MAX, lookup_host(named)).await {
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

    async fn ask(&self, address: SocketAddr) -> Result<NodeId, LinkError> {
        let connection = self.endpoint.dial(address, Plane::Peer).await?;
        let found = connection.identity();
        let Some(node) = found.node else {
            let reason = format!("the certificate of {found} is not a node certificate");
            return Err(LinkError::WrongPeer { addr: address, reason });
        };
        connection.close("identity probe complete");
        Ok(node)
    }

    /// Reports a discovered node. Returns `false` if the runtime has exited.
    fn hand_in(&mut self, node: NodeId, address: SocketAddr) -> bool {
        if self.found != Some(node) || !self.last_error.is_empty() {
            tracing::info!(seed = %self.seed, peer = %node, "discovered a node at a seed address");
        }
        (self.found, self.last_error) = (Some(node), String::new());
        self.happened.send(NodeEvent::Found { node, address }).is_ok()
    }

    fn log_failure(&mut self, failure: &ProbeError) {
        let words = match failure {
            ProbeError::NoAddress(reason) => reason.clone(),
            ProbeError::NoLink(error) => error.to_string(),
            ProbeError::Oneself => "the seed is this node".into(),
        };
        if words == self.last_error {
            return;
        }
        match failure {
            ProbeError::Oneself => {
                tracing::debug!(seed = %self.seed, "skipping this node's own seed address");
            }
            ProbeError::NoLink(LinkError::Unreachable { .. } | LinkError::Closed { .. }) => {
                tracing::info!(seed = %self.seed, reason = words, "seed unreachable");
            }
            ProbeError::NoAddress(_) | ProbeError::NoLink(_) => {
                tracing::warn!(seed = %self.seed, reason = words, "cannot use seed");
            }
        }
        self.last_error = words;
    }

    fn pause(&self, failures: u32) -> Duration {
        let settings = self.endpoint.settings();
        settings.back_off_min.saturating_mul(1 << failures.min(16)).min(settings.back_off_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_wanted_until_whoever_answers_there_is_linked() {
        let (one, two) = (NodeId(1), NodeId(2));
        let waiting =
            |linked: &[NodeId]| Reached { is_member: false, linked: linked.iter().copied().collect() };
        assert!(waiting(&[]).wants(None));
        assert!(waiting(&[one]).wants(None));
        assert!(waiting(&[one]).wants(Some(two)));
        assert!(!waiting(&[one]).wants(Some(one)));
        let member =
            |linked: &[NodeId]| Reached { is_member: true, linked: linked.iter().copied().collect() };
        assert!(member(&[]).wants(None));
        assert!(member(&[]).wants(Some(one)));
        assert!(member(&[one]).wants(Some(two)));
        assert!(!member(&[one]).wants(Some(one)));
    }
}
