//! Maintains an outgoing connection to every known node. Failure detection is the core's job.
//!
//! Sending never blocks: without a connection, or with a full queue, a message is dropped and counted. There
//! are two exceptions. A few messages are buffered until the first connection to a node, and large messages
//! wait a bounded time for queue space (`overflow`).
//!
//! Gets and puts between two nodes share the connection opened by the node with the lower id, so that QUIC
//! acknowledgements piggyback on the reverse traffic.
//!
//! Members are dialled at their addresses in the cluster metadata, and other nodes at the address that they
//! announced or the seed where they were found.

mod dialer;
mod distance;
mod overflow;
mod quality;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use dynamo_core::message::Envelope;
use dynamo_transport::{Connection, Endpoint};
use shared::id::{Boot, NodeId};
use shared::wire::Protocol;
use shared::wire::look::{Liveness, PeerStatus};
use shared::wire::node::PeerLink;
use shared::wire::protocol::encode_for;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use crate::bundle::Bundles;
use crate::config::Seed;
use crate::seeds::{Reached, Seeds};
use crate::server::ServerContext;
use dialer::Dialer;
use distance::Distance;
use overflow::Overflow;
use quality::Quality;

/// Envelopes that are kept for a node before its first link.
const EARLY_MAX: usize = 64;

/// Every other node that can be reached, or is being tried.
#[derive(Debug)]
pub(crate) struct Peers {
    me: NodeId,
    endpoint: Endpoint,
    server: Arc<ServerContext>,
    table: BTreeMap<NodeId, Peer>,
    /// What nodes with lower ids have dialled and speak on. They may do so before they are known.
    theirs: BTreeMap<NodeId, Connection>,
    dropped: AtomicU64,
    overflow: Overflow,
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
    staleness: Staleness,
    quality: Quality,
    distance: Distance,
}

/// The signs that a link leads to an earlier process. It takes both, and they may be seen in either order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Staleness {
    /// The link was made after the node was last heard, so no sign counts yet.
    Fresh,
    NoSign,
    /// The node has spoken on a new connection.
    NewConnection,
    /// Its start number has risen. A wiped node raises it without restarting (invariant M4).
    NewBoot,
}

#[derive(Debug)]
enum Link {
    /// None has stood yet.
    Early(Mutex<VecDeque<Envelope>>),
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
        own: [SocketAddr; 2],
        endpoint: Endpoint,
        server: Arc<ServerContext>,
        seeds: &[Seed],
    ) -> Self {
        let me = server.node;
        let seeds = Seeds::seek(seeds, me, own, &endpoint, &server.dispatcher.done);
        Self {
            me,
            endpoint,
            server,
            table: BTreeMap::new(),
            theirs: BTreeMap::new(),
            dropped: AtomicU64::new(0),
            overflow: Overflow::new(),
            seeds,
        }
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
        self.seeds.tell(&Reached { is_member: true, linked: linked.collect() });
    }

    /// Sends if it can.
    pub(crate) fn send(&self, envelope: &Envelope) {
        let taken = match self.table.get(&envelope.to).map(|peer| &peer.link) {
            Some(Link::Up(connection)) => tell(&self.overflow, connection, envelope),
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
            Ok(Some(long)) => self.overflow.tell(connection, long),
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
            if self.shared_connection(*node).is_none_or(|connection| connection.try_tell_all(tells).is_err())
            {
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

    /// The connection for gets and puts. Theirs has to lead where ours does: a clone of the node may have called, too.
    fn shared_connection(&self, node: NodeId) -> Option<&Connection> {
        let ours = self.connection(node)?;
        let end = |connection: &Connection| (connection.remote_addr(), connection.protocol());
        Some(
            self.theirs
                .get(&node)
                .filter(|theirs| end(theirs) == end(ours) && theirs.is_open())
                .unwrap_or(ours),
        )
    }

    /// The nodes to which a link stands.
    pub(crate) fn linked_nodes(&self) -> Vec<NodeId> {
        self.table.iter().filter(|(_, peer)| peer.is_up()).map(|(&node, _)| node).collect()
    }

    /// Sends what nobody misses if it does not go: an older release does not take it.
    pub(crate) fn offer(&self, envelope: &Envelope) {
        if let Some(connection) = self.connection(envelope.to) {
            tell(&self.overflow, connection, envelope);
        }
    }

    /// Measures the path to each member. Called once a second.
    pub(crate) fn measure(&mut self, members: &[PeerStatus]) {
        for &PeerStatus { node, liveness, .. } in members {
            let connections = self.connection(node).into_iter().chain(self.theirs.get(&node));
            let paths: Vec<_> = connections.map(Connection::path).collect();
            let Some(peer) = self.table.get_mut(&node) else { continue };
            let (minimum, smoothed) =
                (paths.iter().map(|path| path.min_rtt), paths.iter().map(|path| path.rtt));
            // During an outage, QUIC's times stand still.
            peer.distance.measure(minimum.min().zip(smoothed.min()).filter(|_| liveness != Liveness::Down));
            peer.distance.probe(&self.endpoint, *peer.address.borrow());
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

    /// Adds the measurements to a report.
    pub(crate) fn describe(&self, link: &mut PeerLink) {
        if let Some(connection) = self.connection(link.node) {
            (link.rtt_us, link.mtu) =
                (connection.rtt().as_micros().try_into().ok(), Some(connection.path().mtu));
        }
        if let Some(peer) = self.table.get(&link.node) {
            peer.quality.describe(link);
            link.base_rtt_us = peer.distance.base_us();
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
                *self.dropped.get_mut() += u64::from(!tell(&self.overflow, &connection, &envelope));
            }
        }
        (peer.link, peer.staleness) = (Link::Up(connection), Staleness::Fresh);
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

    /// A node speaks on a connection that it has dialled. Release 0.1 does not listen there.
    pub(crate) fn speaks(&mut self, node: NodeId, connection: Connection) {
        if let Some(peer) = self.table.get_mut(&node) {
            peer.suspect_link(Staleness::NewConnection);
        }
        self.theirs.retain(|_, theirs| theirs.is_open());
        if node < self.me && connection.protocol() > Protocol::FIRST {
            self.theirs.insert(node, connection);
        }
    }

    /// A node has spoken. After a restart of it an old link leads to nobody; the network alone would take
    /// seconds to notice. A fresh one was made while it started, and carries the answers to its first requests.
    pub(crate) fn heard(&mut self, node: NodeId, boot: Boot) {
        let Some(peer) = self.table.get_mut(&node) else { return };
        if boot > peer.boot {
            let is_restart = std::mem::replace(&mut peer.boot, boot) != Boot::default();
            if !peer.is_up() {
                peer.nudge.notify_one();
            } else if is_restart {
                peer.suspect_link(Staleness::NewBoot);
            }
        }
        if peer.staleness == Staleness::Fresh {
            peer.staleness = Staleness::NoSign;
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
            server: Arc::clone(&self.server),
            complained: String::new(),
        };
        let dialer = tokio::spawn(dialer.keep()).abort_handle();
        let link = Link::Early(Mutex::default());
        Peer {
            address,
            nudge,
            dialer,
            link,
            is_member: false,
            boot: Boot::default(),
            staleness: Staleness::NoSign,
            quality: Quality::default(),
            distance: Distance::default(),
        }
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

/// Sends over a link, in the protocol of the other end; `false` if it did not go.
fn tell(overflow: &Overflow, connection: &Connection, envelope: &Envelope) -> bool {
    match encode_for(connection.protocol(), envelope) {
        Ok(payload) => overflow.tell(connection, payload),
        Err(too_old) => {
            tracing::debug!(peer = %envelope.to, %too_old, "message not sent: the peer's protocol is too old");
            false
        }
    }
}

#[cfg(test)]
mod tests;
