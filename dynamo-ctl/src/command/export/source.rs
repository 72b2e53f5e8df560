//! Where an export reads its records: from quorums of the cluster, or from the store of one node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use dynamo_client::internal::RecordCursor;
use dynamo_client::{Client, ClientError, GetOptions};
use dynamo_ops::Observer;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::map::ClusterMap;
use dynamo_types::token::Token;
use dynamo_types::wire::Plane;
use dynamo_types::wire::client::Got;
use dynamo_types::wire::control::Query;
use dynamo_types::wire::scan::{RecordPage, RecordScan};

use crate::app::App;
use crate::cluster::purge_epochs;
use crate::members::{node_error, unexpected_response};
use crate::problem::Stop;

pub(super) enum Source {
    Cluster(Client),
    Node(Node),
}

/// One node, which need not be a member.
pub(super) struct Node {
    observer: Observer,
    address: SocketAddr,
    /// The last that the node has stored.
    map: Arc<ClusterMap>,
}

/// A key, with its siblings or the reason why they cannot be read.
pub(super) type Record = (BucketId, Key, Result<Got, String>);

/// A position in a scan.
pub(super) enum Cursor<'a> {
    Cluster(Box<RecordCursor>),
    Node { node: &'a Node, scan: RecordScan, next: Option<Token> },
}

impl Source {
    pub(super) async fn node(app: &mut App, address: &str) -> Result<Self, Stop> {
        let observer = app.observer_as(Plane::Admin, &[address.to_owned()]).await?;
        let resolved = observer.addresses().first().copied().ok_or_else(unexpected_response)?;
        let map =
            observer.fetch(resolved, &Query::StoredMap).await.map_err(|error| node_error(address, error))?;
        Ok(Self::Node(Node { observer, address: resolved, map: Arc::new(map) }))
    }

    pub(super) fn map(&self) -> Arc<ClusterMap> {
        match self {
            Self::Cluster(client) => client.map(),
            Self::Node(node) => Arc::clone(&node.map),
        }
    }

    pub(super) fn client(&self) -> Option<&Client> {
        match self {
            Self::Cluster(client) => Some(client),
            Self::Node(_) => None,
        }
    }

    /// An unknown epoch is 0, with which an import assumes that every purge came later.
    pub(super) async fn purge_epochs(&self, app: &mut App) -> Vec<u64> {
        match self {
            Self::Node(node) => {
                node.observer.fetch(node.address, &Query::PurgeEpochs(())).await.unwrap_or_default()
            }
            Self::Cluster(client) => {
                let Ok(observer) = app.observer().await else { return Vec::new() };
                let epochs = purge_epochs::current(&observer, &client.map()).await;
                epochs.into_iter().map(Option::unwrap_or_default).collect()
            }
        }
    }

    pub(super) fn farthest_rtt(&self) -> Duration {
        self.client().map_or(Duration::ZERO, Client::farthest_rtt)
    }

    pub(super) fn cursor(&self, scan: RecordScan, options: &GetOptions) -> Cursor<'_> {
        match self {
            Self::Cluster(client) => Cursor::Cluster(Box::new(client.records(scan, options))),
            Self::Node(node) => Cursor::Node { node, next: Some(scan.first), scan },
        }
    }
}

impl Cursor<'_> {
    /// The first token that was not returned yet; `None` at the end.
    pub(super) fn position(&self) -> Option<Token> {
        match self {
            Self::Cluster(cursor) => cursor.position(),
            Self::Node { next, .. } => *next,
        }
    }

    pub(super) async fn next_page(&mut self) -> Result<Vec<Record>, ClientError> {
        match self {
            Self::Cluster(cursor) => {
                let records = cursor.next_page().await?.into_iter();
                Ok(records
                    .map(|one| (one.bucket, one.key, one.got.map_err(|error| error.to_string())))
                    .collect())
            }
            Self::Node { node, scan, next } => {
                let Some(first) = *next else { return Ok(Vec::new()) };
                scan.first = first;
                let page: RecordPage =
                    node.observer.fetch(node.address, &Query::StoredRecords(scan.clone())).await?;
                *next = page.next;
                let corrupt = || "the node's copy is corrupt".to_owned();
                Ok(page
                    .records
                    .into_iter()
                    .map(|one| (one.bucket, one.key, one.got.ok_or_else(corrupt)))
                    .collect())
            }
        }
    }
}
