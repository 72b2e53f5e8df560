//! Reads each node's audit log and verifies its hash chain.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::ClientError;
use dynamo_ops::{Observer, poll};
use dynamo_types::error::Failure;
use dynamo_types::wire::audit::{AuditEntry, AuditLine, Chain};
use dynamo_types::wire::status::Liveness;
use futures_util::future::join_all;
use serde_json::Value;

use crate::members::pages::Pages;
use crate::prelude::*;

/// Lines per request.
const PAGE_LINES: u32 = 1000;

/// One node's audit log, or the error from reading it.
pub(super) struct Audit {
    pub(super) node: String,
    pub(super) address: SocketAddr,
    pub(super) read: Result<AuditLog, Problem>,
}

/// A node's complete audit log and the state of its hash chain.
#[derive(Default)]
pub(super) struct AuditLog {
    /// Each raw line with its parsed entry, which is `None` if the line is corrupt.
    pub(super) lines: Vec<(AuditLine, Option<AuditEntry<Value>>)>,
    pub(super) chain: Chain,
    pub(super) breaks: Vec<String>,
}

/// Machine-readable summary of one node's log.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    node: String,
    address: String,
    lines: usize,
    first: Option<u64>,
    last: Option<u64>,
    /// Saving this hash elsewhere makes it possible to detect later truncation.
    last_hash: Option<String>,
    breaks: Vec<String>,
    error: Option<String>,
}

impl Audit {
    pub(super) fn summary(&self) -> Summary {
        let empty = AuditLog::default();
        let log = self.read.as_ref().unwrap_or(&empty);
        let first = log.lines.first().map(|(line, _)| line.sequence);
        Summary {
            node: self.node.clone(),
            address: self.address.to_string(),
            lines: log.lines.len(),
            first,
            last: first.map(|_| log.chain.sequence()),
            last_hash: first.map(|_| log.chain.hash().to_owned()),
            breaks: log.breaks.clone(),
            error: self.read.as_ref().err().map(|problem| problem.error.clone()),
        }
    }
}

/// Reads the logs of all members and of the profile's other nodes, sorted by node name. `only` selects one
/// node by name, id or address.
pub(super) async fn all(observer: &Observer, only: Option<&NodeRef>) -> Result<Vec<Audit>, Stop> {
    let mut nodes = nodes(observer).await?;
    if let Some(only) = only.map(ToString::to_string) {
        nodes.retain(|address, (name, id)| {
            only == *name || only == address.to_string() || id.is_some_and(|id| id.to_string() == only)
        });
    }
    let view = observer.newest_cluster(observer.addresses()).await.ok();
    let requests = nodes.into_iter().map(async |(address, (node, id))| {
        let liveness = view.as_ref().zip(id).and_then(|((view, _), id)| poll::liveness(view, id));
        let read = read_log(observer, address, liveness).await.map_err(|error| node_error(&node, error));
        Audit { node, address, read }
    });
    let mut audits = join_all(requests).await;
    audits.sort_by(|one, other| (&one.node, one.address).cmp(&(&other.node, other.address)));
    Ok(audits)
}

/// The nodes to query, with their names and ids. An unresponsive non-member is named by its address.
async fn nodes(observer: &Observer) -> Result<BTreeMap<SocketAddr, (String, Option<NodeId>)>, Stop> {
    let members = match observer.find_map().await {
        Ok(map) => map.members,
        Err(error) if matches!(error.failure(), Some(Failure::Waiting { .. })) => BTreeMap::new(),
        Err(error) => return Err(error.into()),
    };
    let named = members.iter().map(|(id, member)| (member.address, (member.name.to_string(), Some(*id))));
    let mut nodes: BTreeMap<SocketAddr, (String, Option<NodeId>)> = named.collect();
    let others: Vec<SocketAddr> =
        observer.addresses().iter().copied().filter(|address| !nodes.contains_key(address)).collect();
    let mut known: Vec<NodeId> = members.into_keys().collect();
    for (address, answer) in observer.whoami_of_all(&others).await {
        match answer {
            // The profile may name a node twice, or a member by another address.
            Ok(whoami) if known.contains(&whoami.node) => {}
            Ok(whoami) => {
                known.push(whoami.node);
                nodes.insert(address, (whoami.name.to_string(), Some(whoami.node)));
            }
            Err(_) => {
                nodes.insert(address, (address.to_string(), None));
            }
        }
    }
    Ok(nodes)
}

async fn read_log(
    observer: &Observer,
    address: SocketAddr,
    liveness: Option<Liveness>,
) -> Result<AuditLog, ClientError> {
    // A node that does respond gets the full timeout for its pages.
    observer.for_liveness(liveness).whoami(address).await?;
    let mut log = AuditLog::default();
    let mut pages = Pages::new(0);
    while let Some(after) = pages.cursor() {
        let page: Vec<AuditLine> =
            observer.fetch(address, &Query::Audit { after, limit: PAGE_LINES }).await?;
        let next = page.last().map(|last| last.sequence).filter(|last| *last > after);
        if next.is_some() {
            page.into_iter().for_each(|line| log.take(line));
        }
        pages.advance(next);
    }
    Ok(log)
}

impl AuditLog {
    pub(super) fn take(&mut self, line: AuditLine) {
        if let Err(broken) = self.chain.follow(line.text.as_bytes()) {
            self.breaks.push(broken.to_string());
        }
        let entry = serde_json::from_str(&line.text).ok();
        self.lines.push((line, entry));
    }
}
