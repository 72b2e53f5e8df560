//! Tests of one node's peer table, using real connections to a second node.

use dynamo_core::ids::{OpId, ShardCount};
use dynamo_core::message::Body;
use dynamo_transport::{Authority, Clock, Credentials, Incoming, Settings, Subject, Window};
use shared::id::ClusterId;
use shared::wire::{self, Plane};
use tempfile::TempDir;

use super::*;
use crate::audit::Audit;
use crate::inbox::{self, Inbox, NodeEvent};
use crate::server::peer;

const LOWER: NodeId = NodeId(1);
const HIGHER: NodeId = NodeId(2);

/// A node with an outgoing connection to a peer.
struct Pair {
    authority: Authority,
    peers: Peers,
    inbox: Inbox,
    server: Arc<ServerContext>,
    there: Endpoint,
    /// The local and remote ends of the outgoing connection.
    ours: (Connection, Connection),
    _dir: TempDir,
}

fn window() -> Window {
    Window::days_from(Clock::system().now(), 1)
}

/// Binds an endpoint whose send queue holds two of the large test messages.
fn endpoint(authority: &Authority, node: NodeId) -> Endpoint {
    let subject = Subject::Node { node, name: format!("node-{}", node.0).parse().unwrap() };
    let issued = authority.issue(&subject, window()).unwrap();
    let (certificate, key) = (&issued.certificate_pem, &issued.key_pem);
    let credentials = Credentials::from_pem(authority.certificate_pem(), certificate, key, &Clock::system());
    let settings = Settings { queue_bytes_max: 250_000, ..Settings::default() };
    Endpoint::bind(([127, 0, 0, 1], 0).into(), &credentials.unwrap(), settings).unwrap()
}

fn ping(from: NodeId, to: NodeId) -> Envelope {
    Envelope { from, boot: Boot(1), to, edition: None, is_draining: false, body: Body::Ping }
}

impl Pair {
    async fn new(me: NodeId, other: NodeId) -> Self {
        let authority = Authority::create(ClusterId(1), window()).unwrap();
        let (here, there) = (endpoint(&authority, me), endpoint(&authority, other));
        let dir = tempfile::tempdir().unwrap();
        let auditor = Audit::open(dir.path(), "start").unwrap().auditor();
        let (dispatcher, inboxes) = inbox::dispatcher(ShardCount::ONE);
        let server = Arc::new(ServerContext::new(me, "here".parse().unwrap(), dispatcher, auditor));
        let (mut peers, mut inbox) =
            (Peers::new([here.local_addr(); 2], here, Arc::clone(&server), &[]), inboxes.node);
        peers.meet(other, there.local_addr());
        peers.heard(other, Boot(1));
        let accepted = there.accept().await.unwrap().connection;
        let Some(NodeEvent::Linked { connection, .. }) = inbox.first().await else { panic!("no link") };
        peers.linked(other, connection.clone());
        Self { authority, peers, inbox, server, there, ours: (connection, accepted), _dir: dir }
    }

    /// Connects from `endpoint` and sends a ping. Returns the dialling end.
    async fn is_called_from(&mut self, endpoint: &Endpoint) -> Connection {
        let here = &self.peers.endpoint;
        let (dialled, accepted) = tokio::join!(endpoint.dial(here.local_addr(), Plane::Peer), here.accept());
        let (dialled, accepted, server) = (dialled.unwrap(), accepted.unwrap(), Arc::clone(&self.server));
        dialled.try_tell(wire::encode(&ping(endpoint.identity().node.unwrap(), self.peers.me))).unwrap();
        tokio::spawn(async move { peer::serve(&accepted.connection, &server).await });
        loop {
            match self.inbox.first().await.unwrap() {
                NodeEvent::Speaks { node, connection } => self.peers.speaks(node, connection),
                NodeEvent::Said(_) => return dialled,
                _ => {}
            }
        }
    }

    /// Sends a message as a shard would, and returns whether it arrives on the connection that the peer
    /// dialled.
    async fn sends_on(&self, theirs: &Connection) -> bool {
        let (envelope, mut outbox) =
            (ping(self.peers.me, self.there.identity().node.unwrap()), Outbox::default());
        self.peers.gather(&envelope, &mut outbox);
        self.peers.flush(&mut outbox);
        tokio::select! {
            Some(Incoming::Tell(_)) = theirs.next_incoming() => true,
            Some(Incoming::Tell(_)) = self.ours.1.next_incoming() => false,
        }
    }
}

#[tokio::test]
async fn a_restart_ends_a_link_unless_it_was_made_since_the_node_was_last_heard() {
    let mut pair = Pair::new(LOWER, HIGHER).await;
    let _first = pair.is_called_from(&pair.there.clone()).await;
    pair.peers.heard(HIGHER, Boot(2));
    assert!(pair.ours.0.is_open());
    pair.peers.heard(HIGHER, Boot(3));
    assert!(pair.ours.0.is_open(), "the same process has raised its start number");
    let _second = pair.is_called_from(&pair.there.clone()).await;
    pair.peers.heard(HIGHER, Boot(4));
    assert!(!pair.ours.0.is_open());
}

#[tokio::test]
async fn both_send_on_what_the_lower_node_has_dialled_for_as_long_as_that_lasts() {
    let mut lower = Pair::new(LOWER, HIGHER).await;
    let theirs = lower.is_called_from(&lower.there.clone()).await;
    assert!(!lower.sends_on(&theirs).await);
    lower.ours.1.try_tell(wire::encode(&ping(HIGHER, LOWER))).unwrap();
    assert!(
        matches!(lower.inbox.first().await, Some(NodeEvent::Said(said)) if said == [ping(HIGHER, LOWER)])
    );

    let mut higher = Pair::new(HIGHER, LOWER).await;
    let theirs = higher.is_called_from(&higher.there.clone()).await;
    assert!(higher.sends_on(&theirs).await);
    theirs.close("it is done");
    higher.peers.theirs[&LOWER].closed().await;
    assert!(!higher.sends_on(&theirs).await);
}

#[tokio::test]
async fn a_clone_that_calls_from_elsewhere_is_sent_nothing() {
    let mut higher = Pair::new(HIGHER, LOWER).await;
    let clone = endpoint(&higher.authority, LOWER);
    let theirs = higher.is_called_from(&clone).await;
    assert!(!higher.sends_on(&theirs).await);
}

#[tokio::test]
async fn a_burst_of_long_messages_waits_for_the_queue() {
    let pair = Pair::new(LOWER, HIGHER).await;
    let body = Body::NotStored { op: OpId { life: 1, sequence: 1 }, reason: "x".repeat(100_000) };
    let envelope = Envelope { body, ..ping(LOWER, HIGHER) };
    for _ in 0..3 {
        pair.peers.send(&envelope);
        pair.peers.gather(&envelope, &mut Outbox::default());
    }
    assert_eq!(pair.peers.dropped(), 0);
    for _ in 0..6 {
        assert!(matches!(pair.ours.1.next_incoming().await, Some(Incoming::Tell(_))));
    }
}
