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

/// How long a member tries the declared addresses alone before it turns to its seeds.
const MEMBER_DELAY: Duration = Duration::from_secs(3);

/// From finding a node to looking again, if it is not linked by then.
const AFTER_FOUND: Duration = Duration::from_secs(1);

/// How long looking up a host's name may take.
const LOOKUP_MAX: Duration = Duration::from_secs(5);

/// Whom this node reaches, as far as seeds care.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Reached {
    /// Whether this node has cluster metadata, and with it the addresses of others.
    pub(crate) is_member: bool,
    /// To whom links stand.
    pub(crate) linked: BTreeSet<NodeId>,
}

impl Reached {
    /// Whether a seed is worth dialling at which that node answered the last time.
    ///
    /// A node that waits makes itself known at every seed. So does a member, whomever else it reaches: they may be a
    /// group that has lost the rest, or have all left the cluster.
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
    /// Begins to look; `own` are the addresses of this node itself, which are passed over.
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

    /// All of what is reached.
    pub(crate) fn tell(&self, now: &Reached) {
        self.reached.send_if_modified(|reached| std::mem::replace(reached, now.clone()) != *now);
    }

    /// A link stands.
    pub(crate) fn linked(&self, node: NodeId) {
        self.reached.send_if_modified(|reached| reached.linked.insert(node));
    }

    /// It is lost.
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
    // Who answered the last time.
    found: Option<NodeId>,
    // The last failure that was logged: one line for each change, not for each dial.
    last_error: String,
}

/// Why a probe found no peer.
enum ProbeError {
    /// Its name means nothing at present.
    NoAddress(String),
    /// Nobody was reached, or nobody who will do.
    NoLink(LinkError),
    /// It is this node.
    Oneself,
}

impl Prober {
    /// Until nobody wants to know any more.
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

    /// Waits until the seed is worth dialling; `false`: it never will be.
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

    /// Who answers at the seed, and at which of its addresses.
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

    /// `false` once nobody listens.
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
