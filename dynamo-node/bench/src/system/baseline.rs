//! Three nodes of the baseline, and their client.

use std::collections::HashMap;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use shared::wire::frame::{Frame, Kind};
use tokio::sync::oneshot;

use super::servers::{self, Servers};
use crate::BoxError;
use crate::baseline::outbox::{self, Outbox};
use crate::baseline::{CLIENT, GET, PUT, endpoint, identity, payload};

/// An outbox for each node.
pub(super) struct Connections(Vec<Arc<Node>>);

/// One worker's connection.
pub(crate) struct WorkerSession(Arc<Node>);

#[derive(Default)]
struct Node {
    outbox: Arc<Outbox>,
    next_correlation: AtomicU64,
    waiting: Arc<Mutex<HashMap<u64, oneshot::Sender<Bytes>>>>,
}

pub(super) fn start(directory: &Path) -> Result<(Servers, super::Connections), BoxError> {
    let certificate = directory.join("baseline");
    identity::write(&certificate)?;
    let addresses = servers::free_udp::<3>()?;
    let program = std::env::current_exe()?;
    let mut nodes = Vec::new();
    for address in addresses {
        // In ring order, which spreads gets evenly.
        let others = addresses.iter().cycle().skip_while(|other| **other != address).skip(1).take(2);
        let others: Vec<String> = others.map(ToString::to_string).collect();
        let home = directory.join(format!("baseline-{}", address.port()));
        let mut command = Command::new(&program);
        command.arg("baseline-node").args(["--listen", &address.to_string(), "--others", &others.join(",")]);
        command.arg("--data").arg(home.join("data")).arg("--identity").arg(&certificate);
        nodes.push(servers::spawn(command.stdin(Stdio::piped()), &home)?);
    }
    let (_, client) = identity::read(&certificate)?;
    let mut endpoint = endpoint(([127, 0, 0, 1], 0).into(), None)?;
    endpoint.set_default_client_config(client);
    let connections = addresses.map(|address| {
        let node = Arc::<Node>::default();
        let waiting = Arc::clone(&node.waiting);
        let take = move |frame: Frame| {
            let caller = waiting.lock().unwrap_or_else(PoisonError::into_inner).remove(&frame.correlation);
            // The caller may have timed out.
            let _ = caller.map(|caller| caller.send(frame.payload));
        };
        tokio::spawn(outbox::dial(endpoint.clone(), address, CLIENT, Arc::clone(&node.outbox), take));
        node
    });
    Ok((Servers::new(nodes), super::Connections::Baseline(Connections(connections.into()))))
}

impl Connections {
    pub(super) fn session(&self, worker: usize) -> Result<WorkerSession, BoxError> {
        let node = self.0.get(worker % self.0.len().max(1)).ok_or("the baseline has no nodes")?;
        Ok(WorkerSession(Arc::clone(node)))
    }
}

impl WorkerSession {
    pub(super) async fn put(&self, key: &str, value: &Bytes) -> Result<(), BoxError> {
        self.0.ask(payload(PUT, key.as_bytes(), value)).await.map(|_| ())
    }

    pub(super) async fn get(&self, key: &str) -> Result<usize, BoxError> {
        Ok(self.0.ask(payload(GET, key.as_bytes(), &[])).await?.len())
    }
}

impl Node {
    async fn ask(&self, payload: Bytes) -> Result<Bytes, BoxError> {
        let correlation = self.next_correlation.fetch_add(1, Relaxed);
        let (sender, answer) = oneshot::channel();
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).insert(correlation, sender);
        self.outbox.send(Kind::Ask, correlation, payload);
        Ok(answer.await?)
    }
}
