//! Tests of one node's peer table, using real connections to a second node.

use dynamo_core::ids::{OpId, ShardCount};
use dynamo_core::interface::message::Body;
use dynamo_transport::{Authority, Clock, Credentials, Incoming, Settings, Subject, Window};
use dynamo_types::id::ClusterId;
use dynamo_types::wire::{self, Plane};
use tempfile::TempDir;

use super::*;
use crate::audit::Audit;
use crate::context::inbox::{self, Inbox, NodeEvent};
use crate::server::peer;

const LOWER: NodeId = NodeId(1);
const HIGHER: NodeId = NodeId(2);

/// A node with an outgoing connection to a peer.
struct Pair {
    authority: Authority,
    peers: Peers,
    inbox: Inbox,
    server: Arc<ServerContext>,
    remote: Endpoint,
    /// The local and remote ends of the outgoing connection.
    outgoing: (Connection, Connection),
    _dir: TempDir,
}

fn window() -> Window {
    Window::days_from(Clock::system().now(), 1)
}

/// Binds an endpoint whose send queue holds two of the large test messages.
fn endpoint(authority: &Authority, node: NodeId) -> Endpoint {
    let subject = Subject::Node { node, name: format!("node-{}", node.0).parse().unwrap() };
    let issued = authority.issue(&subject, window()).unwrap();
    let certificate = &issued.certificate_pem;
    let key = &issued.key_pem;
    let credentials = Credentials::from_pem(authority.certificate_pem(), certificate, key, &Clock::system());
    let settings = Settings { queue_bytes_max: 250_000, ..Settings::default() };
    Endpoint::bind(([127, 0, 0, 1], 0).into(), &credentials.unwrap(), settings).unwrap()
}

fn pong(from: NodeId, to: NodeId) -> Envelope {
    Envelope { from, boot: Boot(1), to, version_id: None, is_draining: false, body: Body::Pong }
}

impl Pair {
    async fn new(me: NodeId, other: NodeId) -> Self {
        let authority = Authority::create(ClusterId(1), window()).unwrap();
        let local = endpoint(&authority, me);
        let remote = endpoint(&authority, other);
        let dir = tempfile::tempdir().unwrap();
        let auditor = Audit::open(dir.path(), Boot(1)).unwrap().auditor();
        let (dispatcher, inboxes) = inbox::dispatcher(ShardCount::ONE);
        let server = Arc::new(ServerContext::new(me, "here".parse().unwrap(), dispatcher, auditor));
        let mut peers = Peers::new([local.local_addr(); 2], local, Arc::clone(&server), &[]);
        let mut inbox = inboxes.node;
        peers.add_peer(other, remote.local_addr());
        peers.on_message(other, Boot(1));
        let accepted = remote.accept().await.unwrap().connection;
        let Some(NodeEvent::Connected { connection, .. }) = inbox.recv().await else { panic!("no link") };
        peers.on_connected(other, &connection);
        Self { authority, peers, inbox, server, remote, outgoing: (connection, accepted), _dir: dir }
    }

    /// Connects from `endpoint` and sends a pong. Returns the dialling end.
    async fn accept_from(&mut self, endpoint: &Endpoint) -> Connection {
        let local = &self.peers.endpoint;
        let (dialled, accepted) =
            tokio::join!(endpoint.dial(local.local_addr(), Plane::Peer), local.accept());
        let dialled = dialled.unwrap();
        let accepted = accepted.unwrap();
        let server = Arc::clone(&self.server);
        dialled.try_tell(wire::encode(&pong(endpoint.identity().node.unwrap(), self.peers.me))).unwrap();
        tokio::spawn(async move { peer::serve(&accepted.connection, &server).await });
        loop {
            match self.inbox.recv().await.unwrap() {
                NodeEvent::IncomingActive { node, connection } => {
                    self.peers.on_incoming_active(node, connection);
                }
                NodeEvent::Messages(_) => return dialled,
                _ => {}
            }
        }
    }

    /// Sends a message as a shard would, and returns whether it arrives on the connection that the peer
    /// dialled.
    async fn sends_on(&self, incoming: &Connection) -> bool {
        let envelope = pong(self.peers.me, self.remote.identity().node.unwrap());
        let mut outbox = Outbox::default();
        self.peers.enqueue(&envelope, &mut outbox);
        self.peers.flush(&mut outbox);
        tokio::select! {
            Some(Incoming::Tell(_)) = incoming.next_incoming() => true,
            Some(Incoming::Tell(_)) = self.outgoing.1.next_incoming() => false,
        }
    }
}

#[tokio::test]
async fn peer_restart_closes_only_stale_connections() {
    let mut pair = Pair::new(LOWER, HIGHER).await;
    let _first = pair.accept_from(&pair.remote.clone()).await;
    pair.peers.on_message(HIGHER, Boot(2));
    assert!(pair.outgoing.0.is_open());
    pair.peers.on_message(HIGHER, Boot(3));
    assert!(pair.outgoing.0.is_open(), "the same process has raised its start number");
    let _second = pair.accept_from(&pair.remote.clone()).await;
    pair.peers.on_message(HIGHER, Boot(4));
    assert!(!pair.outgoing.0.is_open());
}

#[tokio::test]
async fn peers_share_the_lower_ids_connection_while_open() {
    let mut lower = Pair::new(LOWER, HIGHER).await;
    let incoming = lower.accept_from(&lower.remote.clone()).await;
    assert!(!lower.sends_on(&incoming).await);
    lower.outgoing.1.try_tell(wire::encode(&pong(HIGHER, LOWER))).unwrap();
    assert!(
        matches!(lower.inbox.recv().await, Some(NodeEvent::Messages(messages)) if messages == [pong(HIGHER, LOWER)])
    );

    let mut higher = Pair::new(HIGHER, LOWER).await;
    let incoming = higher.accept_from(&higher.remote.clone()).await;
    assert!(higher.sends_on(&incoming).await);
    incoming.close("it is done");
    higher.peers.incoming[&LOWER].closed().await;
    assert!(!higher.sends_on(&incoming).await);
}

#[tokio::test]
async fn connection_from_a_clone_is_not_shared() {
    let mut higher = Pair::new(HIGHER, LOWER).await;
    let clone = endpoint(&higher.authority, LOWER);
    let incoming = higher.accept_from(&clone).await;
    assert!(!higher.sends_on(&incoming).await);
}

#[tokio::test]
async fn a_burst_of_long_messages_waits_for_the_queue() {
    let pair = Pair::new(LOWER, HIGHER).await;
    let body = Body::NotStored { op: OpId { incarnation: 1, sequence: 1 }, reason: "x".repeat(100_000) };
    let envelope = Envelope { body, ..pong(LOWER, HIGHER) };
    for _ in 0..3 {
        pair.peers.send(&envelope);
        pair.peers.enqueue(&envelope, &mut Outbox::default());
    }
    assert_eq!(pair.peers.dropped(), 0);
    for _ in 0..6 {
        assert!(matches!(pair.outgoing.1.next_incoming().await, Some(Incoming::Tell(_))));
    }
}
