//! Maintains an outgoing connection to every known node. Failure detection is the core's job.
//!
//! Sending never blocks: without a connection, with a full queue or after its expiry, a message is dropped and counted. There
//! are two exceptions. A few messages are buffered until the first connection to a node, and large messages
//! wait a bounded time for queue space (`overflow`).
//!
//! Gets, puts and background data between two nodes share the connection opened by the node with the lower id, so that QUIC
//! acknowledgements piggyback on the reverse traffic.
//!
//! Members are dialled at their addresses in the cluster metadata, and other nodes at the address that they
//! announced or the seed where they were found.

mod backlog;
mod dialer;
mod distance;
mod outbox;
mod overflow;
mod quality;
pub(crate) mod seeds;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use dynamo_core::interface::message::{Backlog, Envelope};
use dynamo_transport::{Connection, Endpoint};
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::rpc::FAR_RTT_US;
use dynamo_types::wire::status::Liveness;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use self::seeds::{Connectivity, Seeds};
use crate::config::Seed;
use crate::context::ServerContext;
use backlog::BacklogMeter;
use dialer::Dialer;
use distance::Distance;
pub(crate) use outbox::Outbox;
use overflow::Overflow;
use quality::Quality;

/// The number of messages buffered for a peer before its first connection.
const BUFFERED_MAX: usize = 64;

/// The connection state of every known peer.
#[derive(Debug)]
pub(crate) struct Peers {
    me: NodeId,
    endpoint: Endpoint,
    server: Arc<ServerContext>,
    table: BTreeMap<NodeId, Peer>,
    /// Active incoming connections from nodes with lower ids. These nodes may not be in `table` yet.
    incoming: BTreeMap<NodeId, Connection>,
    dropped: AtomicU64,
    overflow: Overflow,
    pub(crate) seeds: Seeds,
}

#[derive(Debug)]
struct Peer {
    address: watch::Sender<SocketAddr>,
    /// What the core last said. `address` differs if the peer was found at a seed instead.
    announced: SocketAddr,
    redial: Arc<Notify>,
    dialer: AbortHandle,
    link: Link,
    is_member: bool,
    // The highest boot number seen. A higher one suggests that the connection is stale.
    boot: Boot,
    staleness: Staleness,
    quality: Quality,
    distance: Distance,
    backlog: BacklogMeter,
}

/// Evidence that a connection leads to the peer's previous process. Both signs are required, in either order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Staleness {
    /// The connection is newer than the peer's last message, so signs are ignored for now.
    Fresh,
    NoSign,
    /// The peer has sent a message on a new incoming connection.
    NewConnection,
    /// The peer's boot number has increased. A wiped node raises it without restarting (invariant M4).
    NewBoot,
}

#[derive(Debug)]
enum Link {
    /// Never connected yet. Holds the buffered messages.
    Connecting(Mutex<VecDeque<Envelope>>),
    Up(Connection),
    Lost,
}

impl Peer {
    fn suspect_link(&mut self, sign: Staleness) {
        match (self.staleness, &self.link) {
            (Staleness::Fresh, _) => {}
            (Staleness::NoSign, _) => self.staleness = sign,
            (seen, Link::Up(connection)) if seen != sign => connection.close("peer restart detected"),
            _ => {}
        }
    }

    fn dial_at(&self, address: SocketAddr) {
        self.address.send_if_modified(|known| std::mem::replace(known, address) != address);
    }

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
    /// Starts with no peers, and begins probing `seeds`. `own` holds this node's addresses.
    pub(crate) fn new(
        own: [SocketAddr; 2],
        endpoint: Endpoint,
        server: Arc<ServerContext>,
        seeds: &[Seed],
    ) -> Self {
        let me = server.node;
        let seeds = Seeds::start(seeds, me, own, &endpoint, &server.dispatcher.control);
        Self {
            me,
            endpoint,
            server,
            table: BTreeMap::new(),
            incoming: BTreeMap::new(),
            dropped: AtomicU64::new(0),
            overflow: Overflow::new(),
            seeds,
        }
    }

    /// Adds a peer, or updates its address.
    pub(crate) fn add_peer(&mut self, node: NodeId, address: SocketAddr) {
        if node == self.me {
            return;
        }
        if let Some(peer) = self.table.get_mut(&node) {
            // A peer whose DNS is behind keeps announcing its old address, which must not end a working connection.
            if std::mem::replace(&mut peer.announced, address) != address || !peer.is_up() {
                peer.dial_at(address);
            }
        } else {
            let peer = self.start(node, address);
            self.table.insert(node, peer);
        }
    }

    /// Handles a node discovered at a seed address. Ignored if the node is already connected.
    pub(crate) fn on_discovered(&mut self, node: NodeId, address: SocketAddr) {
        match self.table.get(&node) {
            Some(peer) if peer.is_up() => {}
            Some(peer) => peer.dial_at(address),
            None => self.add_peer(node, address),
        }
    }

    /// Replaces the set of members. Former members are dropped, and nodes waiting to join are kept while they
    /// are connected.
    pub(crate) fn set_members(&mut self, members: &BTreeMap<NodeId, SocketAddr>) {
        self.table.retain(|node, peer| members.contains_key(node) || (peer.is_up() && !peer.is_member));
        for (&node, &address) in members {
            self.add_peer(node, address);
        }
        for (node, peer) in &mut self.table {
            peer.is_member = members.contains_key(node);
        }
        self.seeds.update(&Connectivity { is_member: true, connected: self.connected_nodes().collect() });
    }

    /// Sends a message without blocking, or counts it as dropped.
    pub(crate) fn send(&self, envelope: &Envelope) {
        let is_queued = match self.table.get(&envelope.to).map(|peer| &peer.link) {
            Some(Link::Up(connection)) => self.send_on(connection, envelope),
            Some(Link::Connecting(buffered)) => {
                let mut buffered = buffered.lock().unwrap_or_else(PoisonError::into_inner);
                (buffered.len() < BUFFERED_MAX).then(|| buffered.push_back(envelope.clone())).is_some()
            }
            Some(Link::Lost) | None => false,
        };
        if !is_queued {
            self.dropped.fetch_add(1, Relaxed);
        }
    }

    fn is_far(&self, node: NodeId) -> bool {
        self.table.get(&node).is_some_and(|peer| peer.distance.base_us() >= Some(FAR_RTT_US))
    }

    fn connection(&self, node: NodeId) -> Option<&Connection> {
        match &self.table.get(&node)?.link {
            Link::Up(connection) => Some(connection),
            Link::Connecting(_) | Link::Lost => None,
        }
    }

    /// The connection for gets and puts. An incoming one is used only if its remote end matches the outgoing
    /// one's, since a clone of the peer may also have connected.
    fn shared_connection(&self, node: NodeId) -> Option<&Connection> {
        let outgoing = self.connection(node)?;
        let end = |connection: &Connection| (connection.remote_addr(), connection.protocol());
        let is_shared = |incoming: &&Connection| end(incoming) == end(outgoing) && incoming.is_open();
        Some(self.incoming.get(&node).filter(is_shared).unwrap_or(outgoing))
    }

    /// The peers with an established outgoing connection.
    pub(crate) fn connected_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.table.iter().filter(|(_, peer)| peer.is_up()).map(|(&node, _)| node)
    }

    /// Sends a message that is repeated on every new connection. A failure is not counted as a drop.
    pub(crate) fn send_optional(&self, envelope: &Envelope) {
        if let Some(connection) = self.connection(envelope.to) {
            self.send_on(connection, envelope);
        }
    }

    /// Measures the path to each member. Called once a second.
    pub(crate) fn measure(&mut self, members: &[PeerLink]) {
        for &PeerLink { node, liveness, .. } in members {
            let connections = self.connection(node).into_iter().chain(self.incoming.get(&node));
            let paths: Vec<_> = connections.map(Connection::path).collect();
            let Some(peer) = self.table.get_mut(&node) else { continue };
            let base_rtt = paths.iter().map(|path| path.base_rtt).min();
            // QUIC's round-trip estimates do not update during an outage.
            peer.distance.measure(if liveness == Liveness::Down { None } else { base_rtt });
            peer.distance.probe(&self.endpoint, *peer.address.borrow());
            peer.backlog.end_second(liveness == Liveness::Up);
            let has_loss = peer.quality.count(paths, liveness == Liveness::Down);
            let is_suspect = has_loss || liveness != Liveness::Up || !peer.is_up();
            peer.quality.probe(&self.endpoint, *peer.address.borrow(), is_suspect);
        }
    }

    /// The base round-trip times that have changed since the last call, in microseconds.
    pub(crate) fn take_round_trips(&mut self, is_in_zone: impl Fn(NodeId) -> bool) -> Vec<(NodeId, u64)> {
        self.table
            .iter_mut()
            .filter_map(|(&node, peer)| Some((node, peer.distance.take_new_us(|| is_in_zone(node))?)))
            .collect()
    }

    /// The send queues that have changed since the last call.
    pub(crate) fn take_backlogs(&mut self) -> Vec<(NodeId, Backlog)> {
        let delay_to = |&node: &NodeId| self.shared_connection(node).map_or_default(Connection::queue_delay);
        let delays: Vec<_> = self.table.keys().map(delay_to).collect();
        let changed = self.table.iter_mut().zip(delays).filter_map(|((&node, peer), delay)| {
            Some((node, peer.backlog.sample(delay, peer.distance.base_us().unwrap_or(0) / 1_000)?))
        });
        changed.collect()
    }

    /// Adds the measurements to a report.
    pub(crate) fn describe(&self, link: &mut PeerLink) {
        if let Some(connection) = self.connection(link.node) {
            link.rtt_us = connection.rtt().as_micros().try_into().ok();
            link.mtu = Some(connection.path().mtu);
        }
        if let Some(peer) = self.table.get(&link.node) {
            peer.quality.describe(link);
            link.queue = Some(peer.backlog.describe(peer.quality.expired));
            link.base_rtt_us = peer.distance.base_us();
        }
    }

    /// The number of messages dropped since startup.
    pub(crate) fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }

    /// Installs an outgoing connection, and sends the buffered messages. Returns `false` if the peer has been
    /// removed.
    pub(crate) fn on_connected(&mut self, node: NodeId, connection: &Connection) -> bool {
        let Some(peer) = self.table.get_mut(&node) else { return false };
        peer.staleness = Staleness::Fresh;
        if let Link::Connecting(buffered) = std::mem::replace(&mut peer.link, Link::Up(connection.clone())) {
            for envelope in buffered.into_inner().unwrap_or_else(PoisonError::into_inner) {
                self.dropped.fetch_add((!self.send_on(connection, &envelope)).into(), Relaxed);
            }
        }
        self.seeds.on_connected(node);
        true
    }

    /// Marks the outgoing connection as lost. Returns `false` if there was none.
    pub(crate) fn on_disconnected(&mut self, node: NodeId) -> bool {
        let Some(peer) = self.table.get_mut(&node) else { return false };
        let was_up = matches!(std::mem::replace(&mut peer.link, Link::Lost), Link::Up(_));
        self.seeds.on_disconnected(node);
        was_up
    }

    /// Handles an incoming connection. The peer is evidently reachable, so its dial backoff is cut short.
    pub(crate) fn on_incoming_opened(&self, node: NodeId) {
        if let Some(peer) = self.table.get(&node)
            && !peer.is_up()
        {
            peer.redial.notify_one();
        }
    }

    /// Handles the first message on an incoming connection.
    pub(crate) fn on_incoming_active(&mut self, node: NodeId, connection: Connection) {
        if let Some(peer) = self.table.get_mut(&node) {
            peer.suspect_link(Staleness::NewConnection);
        }
        self.incoming.retain(|_, incoming| incoming.is_open());
        if node < self.me {
            self.incoming.insert(node, connection);
        }
    }

    /// Checks a message's boot number for a restart, which leaves a dead connection that the transport would
    /// take seconds to notice. A fresh connection is kept: it was made during the peer's startup, and carries
    /// the responses to its first requests.
    pub(crate) fn on_message(&mut self, node: NodeId, boot: Boot) {
        let Some(peer) = self.table.get_mut(&node) else { return };
        if boot > peer.boot {
            let is_restart = std::mem::replace(&mut peer.boot, boot) != Boot::default();
            if !peer.is_up() {
                peer.redial.notify_one();
            } else if is_restart {
                peer.suspect_link(Staleness::NewBoot);
            }
        }
        if peer.staleness == Staleness::Fresh {
            peer.staleness = Staleness::NoSign;
        }
    }

    fn start(&self, node: NodeId, announced: SocketAddr) -> Peer {
        let (address, addresses) = watch::channel(announced);
        let redial = Arc::new(Notify::new());
        let dialer = Dialer {
            node,
            endpoint: self.endpoint.clone(),
            addresses,
            redial: Arc::clone(&redial),
            server: Arc::clone(&self.server),
            last_error: String::new(),
        };
        let dialer = tokio::spawn(dialer.run()).abort_handle();
        let link = Link::Connecting(Mutex::default());
        Peer {
            address,
            announced,
            redial,
            dialer,
            link,
            is_member: false,
            boot: Boot::default(),
            staleness: Staleness::NoSign,
            quality: Quality::default(),
            distance: Distance::default(),
            backlog: BacklogMeter::default(),
        }
    }
}

#[cfg(test)]
mod tests;
