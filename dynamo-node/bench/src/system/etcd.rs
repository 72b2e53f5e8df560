//! A three-member etcd cluster, accessed like its official clients do: gRPC, with linearizable gets. Each client has
//! its own connections, and sends plain requests to one member.
//!
//! Unary gRPC needs only a five-byte prefix and a status trailer, so the few requests are encoded without
//! generated code. See <https://etcd.io/docs/v3.4/learning/api/>.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use bytes::{BufMut, Bytes, BytesMut};
use futures_util::future::try_join_all;
use h2::client::SendRequest;
use http::Request;
use tokio::net::TcpStream;

use super::protobuf::{bytes_at, integer_at, message, put_integer};
use super::servers::{self, POLL_INTERVAL, STARTUP_TIMEOUT, Servers};
use crate::BoxError;
use crate::workload::KeyUsage;

/// The flow control window of streams and connections.
const WINDOW_BYTES: u32 = 8 * 1024 * 1024;

/// The backend quota, far above what a benchmark writes.
const QUOTA_BYTES: &str = "8589934592";

/// `Compare.target` for the revision of a key's last change, which is 0 for a missing key.
const TARGET_MOD: u64 = 2;

/// The field of a `RangeRequest` that omits values.
const KEYS_ONLY: u64 = 8;

/// The leader's comes first, so that a single client has the shortest path.
pub(super) struct Connections(Vec<SocketAddr>);

/// One worker's connections, and the revisions that it has seen.
pub(crate) struct WorkerSession {
    members: Vec<SendRequest<Bytes>>,
    worker: usize,
    shared_swaps: usize,
    revisions: HashMap<String, u64>,
}

pub(super) async fn start(directory: &Path) -> Result<(Servers, super::Connections), BoxError> {
    let [one, two, three, peers @ ..] = servers::free_tcp::<6>()?;
    let clients = [one, two, three];
    let cluster = peers.map(|peer| format!("{}=http://{peer}", peer.port())).join(",");
    let mut children = Vec::new();
    for (client, peer) in clients.iter().zip(peers) {
        let name = peer.port().to_string();
        let home = directory.join(format!("etcd-{}", peer.port()));
        let client = format!("http://{client}");
        let peer = format!("http://{peer}");
        let mut command = Command::new("etcd");
        command.args(["--name", &name, "--data-dir", "data", "--quota-backend-bytes", QUOTA_BYTES]);
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        command.args(["--initial-cluster", &cluster]);
        children.push(servers::spawn(&mut command, &home)?);
    }
    let servers = Servers::new(children);
    let serving = async {
        let mut connections = Vec::new();
        for client in clients {
            loop {
                if let Ok(session) = Connections(vec![client]).session(0).await
                    && session.put("ready", &Bytes::from_static(b"yes")).await.is_ok()
                    && let Ok(is_leader) = session.is_leader().await
                {
                    connections.insert(if is_leader { 0 } else { connections.len() }, client);
                    break;
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        connections
    };
    let connections =
        tokio::time::timeout(STARTUP_TIMEOUT, serving).await.map_err(|_| "etcd does not serve")?;
    Ok((servers, super::Connections::Etcd(Connections(connections))))
}

async fn connect(member: SocketAddr) -> Result<SendRequest<Bytes>, BoxError> {
    let stream = TcpStream::connect(member).await?;
    stream.set_nodelay(true)?;
    let mut builder = h2::client::Builder::new();
    builder.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    let (sender, connection) = builder.handshake(stream).await?;
    tokio::spawn(connection);
    Ok(sender)
}

impl Connections {
    pub(super) fn leader(&self) -> Result<SocketAddr, BoxError> {
        Ok(*self.0.first().ok_or("etcd has no members")?)
    }

    pub(super) async fn session(&self, worker: usize) -> Result<WorkerSession, BoxError> {
        let members = try_join_all(self.0.iter().copied().map(connect)).await?;
        Ok(WorkerSession { members, worker, shared_swaps: 0, revisions: HashMap::new() })
    }
}

impl WorkerSession {
    /// One transaction of up to 128 distinct keys.
    pub(super) async fn put_all(&self, pairs: &[(String, Bytes)]) -> Result<(), BoxError> {
        let mut transaction = BytesMut::new();
        for (key, value) in pairs {
            let put = message(&[(2, &message(&[(1, key.as_bytes()), (2, value)]))]);
            transaction.put(message(&[(2, &put)]));
        }
        self.call(0, "/etcdserverpb.KV/Txn", &transaction).await.map(drop)
    }

    pub(super) async fn put(&self, key: &str, value: &Bytes) -> Result<(), BoxError> {
        let put = message(&[(1, key.as_bytes()), (2, value)]);
        self.call(self.worker, "/etcdserverpb.KV/Put", &put).await.map(|_| ())
    }

    /// A transaction that replaces the revision that it saw last. A conflict returns the current one.
    pub(super) async fn swap(&mut self, key: &str, value: &Bytes, usage: KeyUsage) -> Result<bool, BoxError> {
        let mut compare = message(&[(3, key.as_bytes())]);
        put_integer(&mut compare, 2, TARGET_MOD);
        put_integer(&mut compare, 6, self.revisions.get(key).copied().unwrap_or(0));
        let put = message(&[(2, &message(&[(1, key.as_bytes()), (2, value)]))]);
        let mut range = message(&[(1, key.as_bytes())]);
        put_integer(&mut range, KEYS_ONLY, 1);
        let mut member = self.worker;
        if usage == KeyUsage::Shared {
            // Round robin, so that no client has the advantage of always asking the leader.
            self.shared_swaps += 1;
            member += self.shared_swaps;
        }
        let transaction = message(&[(1, &compare), (2, &put), (3, &message(&[(1, &range)]))]);
        let answer = self.call(member, "/etcdserverpb.KV/Txn", &transaction).await?;
        let succeeded = integer_at(&answer, &[2]) == Some(1);
        if usage != KeyUsage::New {
            // header.revision, or responses.response_range.kvs.mod_revision
            let revision = integer_at(&answer, if succeeded { &[1, 3] } else { &[3, 1, 2, 3] });
            self.revisions.insert(key.to_owned(), revision.ok_or("etcd returned no revision")?);
        } else if !succeeded {
            return Err("a new key already exists".into());
        }
        Ok(succeeded)
    }

    async fn is_leader(&self) -> Result<bool, BoxError> {
        let status = self.call(self.worker, "/etcdserverpb.Maintenance/Status", &[]).await?;
        let member = integer_at(&status, &[1, 2]);
        let leader = integer_at(&status, &[4]);
        Ok(member.ok_or("etcd returned no member id")? == leader.ok_or("etcd has no leader")?)
    }

    /// The length of the key-value pair, or 0 if there is none.
    pub(super) async fn get(&self, key: &str) -> Result<usize, BoxError> {
        let answer =
            self.call(self.worker, "/etcdserverpb.KV/Range", &message(&[(1, key.as_bytes())])).await?;
        Ok(bytes_at(&answer, &[2]).map_or(0, <[u8]>::len))
    }

    async fn call(&self, member: usize, method: &str, message: &[u8]) -> Result<Bytes, BoxError> {
        let request = Request::post(format!("http://etcd{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let mut framed = BytesMut::with_capacity(5 + message.len());
        framed.put_u8(0);
        framed.put_u32(u32::try_from(message.len())?);
        framed.put_slice(message);
        let member = self.members.get(member % self.members.len().max(1)).ok_or("etcd has no members")?;
        let mut sender = member.clone().ready().await?;
        let (response, mut body) = sender.send_request(request, false)?;
        body.send_data(framed.freeze(), true)?;
        let mut response = response.await?;
        let mut answer = BytesMut::new();
        while let Some(part) = response.body_mut().data().await {
            let part = part?;
            response.body_mut().flow_control().release_capacity(part.len())?;
            answer.extend_from_slice(&part);
        }
        let trailers = response.body_mut().trailers().await?;
        // A response without a body carries its status in the headers.
        let metadata = trailers.as_ref().unwrap_or(response.headers());
        match metadata.get("grpc-status").map(http::HeaderValue::as_bytes) {
            Some(b"0") if answer.len() >= 5 => Ok(answer.freeze().slice(5..)),
            _ => Err(format!("etcd refuses: {:?}", metadata.get("grpc-message")).into()),
        }
    }
}
