//! A baseline node. It replicates requests to its peers, and responds once two of the three nodes have
//! finished.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use fjall::Keyspace;
use quinn::{Connection, Endpoint};
use shared::wire::frame::{Frame, Kind};

use super::disk::{self, Put};
use super::outbox::{self, Outbox};
use super::{CLIENT, GET, NODE, identity, parts};
use crate::BoxError;
use crate::options::BaselineNode;

/// The number of replicas that must finish before the client gets a response.
const QUORUM: u8 = 2;
const REPLICAS: u8 = 3;

struct Node {
    others: Vec<Arc<Outbox>>,
    pending: Arc<PendingRequests>,
    rows: Keyspace,
    disk: Sender<Put<Completion>>,
}

/// Client requests that are waiting for replicas.
#[derive(Default)]
struct PendingRequests(Mutex<Requests>);

#[derive(Default)]
struct Requests {
    last: u64,
    waiting: HashMap<u64, Request>,
}

struct Request {
    client: Arc<Outbox>,
    correlation: u64,
    answer: Bytes,
    confirmed: u8,
    asked: u8,
}

/// Where to report that a put is synced.
enum Completion {
    /// To the local coordinator, by request number.
    Local(u64),
    /// To the peer that sent it, by correlation id.
    Remote(Arc<Outbox>, u64),
}

/// Serves requests until the endpoint fails.
pub(super) async fn serve(options: &BaselineNode) -> Result<(), BoxError> {
    let (server, client) = identity::read(&options.identity)?;
    let mut endpoint = super::endpoint(options.listen, Some(server))?;
    endpoint.set_default_client_config(client);
    let pending = Arc::<PendingRequests>::default();
    let confirming = Arc::clone(&pending);
    let (rows, disk) = disk::start(&options.data, move |done| match done {
        Completion::Local(request) => confirming.confirm(request),
        Completion::Remote(outbox, correlation) => outbox.send(Kind::Answer, correlation, Bytes::new()),
    })?;
    let others = options.others.iter().map(|&other| connect_peer(&endpoint, other, &pending)).collect();
    let node = Arc::new(Node { others, pending, rows, disk });
    while let Some(incoming) = endpoint.accept().await {
        let node = Arc::clone(&node);
        tokio::spawn(async move { node.serve_connection(incoming.await?).await });
    }
    Ok(())
}

/// Dials a peer, and counts its responses as acknowledgements.
fn connect_peer(endpoint: &Endpoint, other: SocketAddr, pending: &Arc<PendingRequests>) -> Arc<Outbox> {
    let outbox = Arc::<Outbox>::default();
    let pending = Arc::clone(pending);
    let confirm = move |frame: Frame| pending.confirm(frame.correlation);
    tokio::spawn(outbox::dial(endpoint.clone(), other, NODE, Arc::clone(&outbox), confirm));
    outbox
}

impl Node {
    async fn serve_connection(&self, connection: Connection) -> Result<(), BoxError> {
        let (writing, mut reading) = connection.accept_bi().await?;
        let mut caller = [0];
        reading.read_exact(&mut caller).await?;
        let outbox = Arc::<Outbox>::default();
        let on_frame = |frame: Frame| match caller {
            [CLIENT] => self.coordinate(&outbox, frame),
            _ => self.replicate(&outbox, frame),
        };
        tokio::try_join!(outbox.write(writing), outbox::read(reading, on_frame))?;
        Ok(())
    }

    /// Coordinates a client's request.
    fn coordinate(&self, client: &Arc<Outbox>, Frame { correlation, payload, .. }: Frame) {
        let found = self.found(&payload);
        let is_get = found.is_some();
        let answer = found.unwrap_or_default();
        let asked = if is_get { QUORUM } else { REPLICAS };
        let request = Request { client: Arc::clone(client), correlation, answer, confirmed: 0, asked };
        let request = self.pending.begin(request);
        for other in self.others.iter().take(usize::from(asked - 1)) {
            other.send(Kind::Ask, request, payload.clone());
        }
        if is_get {
            self.pending.confirm(request);
        } else {
            // The channel closes only if the disk has failed.
            let _ = self.disk.send(Put { payload, done: Completion::Local(request) });
        }
    }

    /// Handles a peer's request. A get reads the value but does not send it, since the coordinator has its
    /// own copy.
    fn replicate(&self, node: &Arc<Outbox>, Frame { correlation, payload, .. }: Frame) {
        if self.found(&payload).is_some() {
            node.send(Kind::Answer, correlation, Bytes::new());
        } else {
            let _ = self.disk.send(Put { payload, done: Completion::Remote(Arc::clone(node), correlation) });
        }
    }

    /// Runs a get, and returns empty bytes for a missing key. `None` if the payload is not a get.
    fn found(&self, payload: &[u8]) -> Option<Bytes> {
        let (_, key, _) = parts(payload).filter(|(opcode, ..)| *opcode == GET)?;
        let row = self.rows.get(key).ok().flatten();
        Some(row.map_or_else(Bytes::new, |row| Bytes::copy_from_slice(&row)))
    }
}

impl PendingRequests {
    fn begin(&self, request: Request) -> u64 {
        let mut requests = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        requests.last += 1;
        let number = requests.last;
        requests.waiting.insert(number, request);
        number
    }

    /// Counts one replica's acknowledgement.
    fn confirm(&self, number: u64) {
        let mut requests = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(request) = requests.waiting.get_mut(&number) else { return };
        request.confirmed += 1;
        if request.confirmed == QUORUM {
            request.client.send(Kind::Answer, request.correlation, std::mem::take(&mut request.answer));
        }
        if request.confirmed == request.asked {
            requests.waiting.remove(&number);
        }
    }
}
