//! Peers: one outgoing connection to every other node, kept up for as long as the node is known.
//!
//! The runtime owns the table and sends through it; a dialer for each node dials, notices the end, and dials again.
//! An envelope that finds no link, or a full queue, is dropped and counted: losing is allowed, waiting is not. Only
//! before the first link of a node a few are kept, so that an introduction is not followed by silence.
//!
//! Members are dialled by the addresses of the declared state; whoever is no member by the address that it told, or by
//! the seed at which it was found.
//!
//! Deliberately absent: whether a node is alive. A link says that bytes can leave; the core judges by what it hears.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use dynamo_core::message::Envelope;
use dynamo_transport::{Connection, Endpoint, LinkError};
use shared::id::{Boot, NodeId};
use shared::order::InsertAll;
use shared::wire::Plane;
use shared::wire::protocol::encode_for;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use crate::bundle::Bundles;
use crate::config::Seed;
use crate::inbox::Happened;
use crate::seeds::{Reached, Seeds};

/// Envelopes that are kept for a node before its first link.
const EARLY_MAX: usize = 64;

/// Longest pause between two dials of one node. Shorter than the transport's own: a member that comes back is wanted.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A dial that is younger than this is not begun anew when the other end calls.
const FRESH: Duration = Duration::from_millis(250);

/// Every other node that can be reached, or is being tried.
#[derive(Debug)]
pub(crate) struct Peers {
    me: NodeId,
    endpoint: Endpoint,
    happened: UnboundedSender<Happened>,
    table: BTreeMap<NodeId, Peer>,
    dropped: AtomicU64,
    seeds: Seeds,
}

/// What one turn says to other nodes, gathered for each of them.
#[derive(Debug, Default)]
pub(crate) struct Outbox(Vec<(NodeId, Bundles)>);

#[derive(Debug)]
struct Peer {
    address: watch::Sender<SocketAddr>,
    nudge: Arc<Notify>,
    dialer: AbortHandle,
    link: Link,
    is_member: bool,
    // The newest start that was heard of; a newer one makes the link worthless.
    boot: Boot,
    // Whether the link was made after the node was last heard.
    is_link_fresh: bool,
}

#[derive(Debug)]
enum Link {
    /// None has stood yet.
    Early(Mutex<VecDeque<Envelope>>),
    Up(Connection),
    Lost,
}

impl Peer {
    fn is_up(&self) -> bool {
        matches!(self.link, Link::Up(_))
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        self.dialer.abort();
    }
}

impl Peers {
    /// Nobody is known yet but by `seeds`; `own` is where this node itself is reached.
    pub(crate) fn new(
        me: NodeId,
        own: [SocketAddr; 2],
        endpoint: Endpoint,
        happened: UnboundedSender<Happened>,
        seeds: &[Seed],
    ) -> Self {
        let seeds = Seeds::seek(seeds, me, own, &endpoint, &happened);
        Self { me, endpoint, happened, table: BTreeMap::new(), dropped: AtomicU64::new(0), seeds }
    }

    /// Learns where a node can be reached.
    pub(crate) fn meet(&mut self, node: NodeId, address: SocketAddr) {
        if node == self.me {
            return;
        }
        if let Some(peer) = self.table.get(&node) {
            peer.address.send_if_modified(|known| std::mem::replace(known, address) != address);
        } else {
            let peer = self.start(node, address);
            self.table.insert(node, peer);
        }
    }

    /// A node answers at a seed's address. Where it is linked already, that is no news.
    pub(crate) fn found(&mut self, node: NodeId, address: SocketAddr) {
        if !self.table.get(&node).is_some_and(Peer::is_up) {
            self.meet(node, address);
        }
    }

    /// From now on these are the members. Whoever was one and is not is forgotten; whoever waits to become one is kept
    /// for as long as it is linked.
    pub(crate) fn set_members(&mut self, members: &BTreeMap<NodeId, SocketAddr>) {
        self.table.retain(|node, peer| members.contains_key(node) || (peer.is_up() && !peer.is_member));
        for (&node, &address) in members {
            self.meet(node, address);
        }
        for (node, peer) in &mut self.table {
            peer.is_member = members.contains_key(node);
        }
        let linked = self.table.iter().filter(|(_, peer)| peer.is_up()).map(|(&node, _)| node);
        self.seeds.tell(&Reached { is_member: true, linked: linked.insert_all() });
    }

    /// Sends if it can.
    pub(crate) fn send(&self, envelope: &Envelope) {
        let taken = match self.table.get(&envelope.to).map(|peer| &peer.link) {
            Some(Link::Up(connection)) => tell(connection, envelope),
            Some(Link::Early(kept)) => {
                let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
                (kept.len() < EARLY_MAX).then(|| kept.push_back(envelope.clone())).is_some()
            }
            Some(Link::Lost) | None => false,
        };
        if !taken {
            self.dropped.fetch_add(1, Relaxed);
        }
    }

    /// The same, together with the rest of a turn: at [`Self::flush`] at the latest.
    pub(crate) fn gather(&self, envelope: &Envelope, outbox: &mut Outbox) {
        let Some(connection) = self.connection(envelope.to) else { return self.send(envelope) };
        let bundles = outbox.of(envelope.to);
        let is_taken = match bundles.add(connection.protocol(), envelope) {
            Ok(Some(long)) => connection.try_tell(long).is_ok(),
            added => added.is_ok(),
        };
        if !is_taken {
            self.dropped.fetch_add(1, Relaxed);
        }
        if bundles.tells.is_full() {
            self.flush(outbox);
        }
    }

    /// Sends what was gathered.
    pub(crate) fn flush(&self, outbox: &mut Outbox) {
        for (node, Bundles { tells, .. }) in
            outbox.0.iter_mut().take_while(|(_, bundles)| !bundles.is_empty())
        {
            if self.connection(*node).is_none_or(|connection| connection.try_tell_all(tells).is_err()) {
                self.dropped.fetch_add(tells.count(), Relaxed);
            }
            tells.clear();
        }
    }

    fn connection(&self, node: NodeId) -> Option<&Connection> {
        match &self.table.get(&node)?.link {
            Link::Up(connection) => Some(connection),
            Link::Early(_) | Link::Lost => None,
        }
    }

    /// The nodes to which a link stands.
    pub(crate) fn linked_nodes(&self) -> Vec<NodeId> {
        self.table.iter().filter(|(_, peer)| peer.is_up()).map(|(&node, _)| node).collect()
    }

    /// Sends what nobody misses if it does not go: an older release does not take it.
    pub(crate) fn offer(&self, envelope: &Envelope) {
        if let Some(connection) = self.connection(envelope.to) {
            tell(connection, envelope);
        }
    }

    /// How many envelopes were not sent.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }

    /// A dial has succeeded. `false` if nobody wants the link any more.
    pub(crate) fn linked(&mut self, node: NodeId, connection: Connection) -> bool {
        let Some(peer) = self.table.get_mut(&node) else { return false };
        if let Link::Early(kept) = &mut peer.link {
            for envelope in kept.get_mut().unwrap_or_else(PoisonError::into_inner).drain(..) {
                *self.dropped.get_mut() += u64::from(!tell(&connection, &envelope));
            }
        }
        (peer.link, peer.is_link_fresh) = (Link::Up(connection), true);
        self.seeds.linked(node);
        true
    }

    /// The link is lost. `false` if there was none.
    pub(crate) fn unlinked(&mut self, node: NodeId) -> bool {
        let Some(peer) = self.table.get_mut(&node) else { return false };
        let was_up = matches!(std::mem::replace(&mut peer.link, Link::Lost), Link::Up(_));
        self.seeds.unlinked(node);
        was_up
    }

    /// A node has called: it can be reached, so there is no point in waiting longer before dialling it.
    pub(crate) fn called(&self, node: NodeId) {
        if let Some(peer) = self.table.get(&node)
            && !peer.is_up()
        {
            peer.nudge.notify_one();
        }
    }

    /// A node has spoken. After a restart of it an old link leads to nobody; the network alone would take
    /// seconds to notice. A fresh one was made while it started, and carries the answers to its first requests.
    pub(crate) fn heard(&mut self, node: NodeId, boot: Boot) {
        let Some(peer) = self.table.get_mut(&node) else { return };
        let is_link_fresh = std::mem::take(&mut peer.is_link_fresh);
        if boot <= peer.boot {
            return;
        }
        let is_restart = peer.boot != Boot::default();
        peer.boot = boot;
        match &peer.link {
            Link::Up(connection) if is_restart && !is_link_fresh => connection.close("you have restarted"),
            Link::Up(_) => {}
            Link::Early(_) | Link::Lost => peer.nudge.notify_one(),
        }
    }

    fn start(&self, node: NodeId, address: SocketAddr) -> Peer {
        let (address, addresses) = watch::channel(address);
        let nudge = Arc::new(Notify::new());
        let dialer = Dialer {
            node,
            endpoint: self.endpoint.clone(),
            addresses,
            nudge: Arc::clone(&nudge),
            happened: self.happened.clone(),
            complained: String::new(),
        };
        let dialer = tokio::spawn(dialer.keep()).abort_handle();
        let link = Link::Early(Mutex::default());
        Peer { address, nudge, dialer, link, is_member: false, boot: Boot::default(), is_link_fresh: false }
    }
}

impl Outbox {
    /// Those in use come first. The room of the others is taken for any node, so that there are no more than one turn needs.
    fn of(&mut self, to: NodeId) -> &mut Bundles {
        let place = self.0.iter().position(|(node, bundles)| *node == to || bundles.is_empty());
        let place = place.unwrap_or_else(|| {
            self.0.push((to, Bundles::default()));
            self.0.len() - 1
        });
        let (node, bundles) = self.0.get_mut(place).expect("it was found or put there");
        *node = to;
        bundles
    }
}

/// What dials one node.
struct Dialer {
    node: NodeId,
    endpoint: Endpoint,
    addresses: watch::Receiver<SocketAddr>,
    nudge: Arc<Notify>,
    happened: UnboundedSender<Happened>,
    // The last failure that was logged: one line for each new kind of failure, not for each dial.
    complained: String,
}

impl Dialer {
    /// Until the node is forgotten, or the runtime is gone.
    async fn keep(mut self) {
        let mut failures = 0;
        loop {
            let address = *self.addresses.borrow_and_update();
            let Some(dialled) = self.dial(address).await else { continue };
            match dialled {
                Ok(connection) => {
                    (failures, self.complained) = (0, String::new());
                    if !self.tend(connection).await {
                        return;
                    }
                }
                Err(error) => {
                    self.complain(&error);
                    let pause = self.pause(failures);
                    failures = failures.saturating_add(1);
                    tokio::select! {
                        () = tokio::time::sleep(pause) => {}
                        () = self.nudge.notified() => {}
                        _ = self.addresses.changed() => {}
                    }
                }
            }
        }
    }

    /// One dial; `None` if there is reason to begin anew.
    async fn dial(&mut self, address: SocketAddr) -> Option<Result<Connection, LinkError>> {
        let begun = Instant::now();
        let endpoint = self.endpoint.clone();
        let dialled = dial(&endpoint, self.node, address);
        tokio::pin!(dialled);
        loop {
            tokio::select! {
                dialled = &mut dialled => return Some(dialled),
                // A dial that began before the other end was there pauses ever longer between its packets.
                () = self.nudge.notified() => if begun.elapsed() > FRESH { return None },
                _ = self.addresses.changed() => return None,
            }
        }
    }

    /// Until the link is lost; `false` once nobody listens.
    async fn tend(&mut self, connection: Connection) -> bool {
        let linked = Happened::Linked { node: self.node, connection: connection.clone() };
        if self.happened.send(linked).is_err() {
            return false;
        }
        tokio::select! {
            end = connection.closed() => tracing::info!(peer = %self.node, %end, "link lost"),
            _ = self.addresses.changed() => connection.close("its address has changed"),
        }
        self.happened.send(Happened::Unlinked(self.node)).is_ok()
    }

    fn complain(&mut self, error: &LinkError) {
        let words = error.to_string();
        if words == self.complained {
            return;
        }
        match error {
            LinkError::Unreachable { .. } | LinkError::Closed { .. } => {
                tracing::info!(peer = %self.node, %error, "cannot reach a node");
            }
            _ => tracing::warn!(peer = %self.node, %error, "no link to a node"),
        }
        self.complained = words;
    }

    fn pause(&self, failures: u32) -> Duration {
        let settings = self.endpoint.settings();
        settings.back_off_min.saturating_mul(1 << failures.min(16)).min(settings.back_off_max).min(PAUSE_MAX)
    }
}

/// Sends over a link, in the protocol of the other end; `false` if it did not go.
fn tell(connection: &Connection, envelope: &Envelope) -> bool {
    match encode_for(connection.protocol(), envelope) {
        Ok(payload) => connection.try_tell(payload).is_ok(),
        Err(too_old) => {
            tracing::debug!(peer = %envelope.to, %too_old, "a message is not sent");
            false
        }
    }
}

/// A connection to the node that is meant, and to no other that answers at its address.
async fn dial(endpoint: &Endpoint, node: NodeId, address: SocketAddr) -> Result<Connection, LinkError> {
    let connection = endpoint.dial(address, Plane::Peer).await?;
    let found = connection.identity();
    if found.node == Some(node) {
        return Ok(connection);
    }
    let reason = format!("{found} answers there, the node {node} is meant");
    connection.close("another node is meant");
    Err(LinkError::WrongPeer { addr: address, reason })
}

#[cfg(test)]
mod tests {
    use dynamo_transport::{Authority, Clock, Credentials, Settings, Subject, Window};
    use shared::id::ClusterId;

    use super::*;

    #[tokio::test]
    async fn a_restart_ends_a_link_unless_it_was_made_since_the_node_was_last_heard() {
        let window = Window::days_from(Clock::system().now(), 1);
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let [here, there] = [1, 2].map(|number| {
            let subject =
                Subject::Node { node: NodeId(number), name: format!("node-{number}").parse().unwrap() };
            let issued = authority.issue(&subject, window).unwrap();
            let (certificate, key) = (&issued.certificate_pem, &issued.key_pem);
            let credentials =
                Credentials::from_pem(authority.certificate_pem(), certificate, key, &Clock::system());
            Endpoint::bind(([127, 0, 0, 1], 0).into(), &credentials.unwrap(), Settings::default()).unwrap()
        });
        let (other, (tell, mut happened)) = (NodeId(2), tokio::sync::mpsc::unbounded_channel());
        let mut peers = Peers::new(NodeId(1), [here.local_addr(); 2], here, tell, &[]);
        peers.meet(other, there.local_addr());
        peers.heard(other, Boot(1));
        let _accepted = there.accept().await;
        let Some(Happened::Linked { connection, .. }) = happened.recv().await else { panic!("no link") };
        peers.linked(other, connection.clone());

        peers.heard(other, Boot(2));
        assert!(connection.is_open());
        peers.heard(other, Boot(3));
        assert!(!connection.is_open());
    }
}
