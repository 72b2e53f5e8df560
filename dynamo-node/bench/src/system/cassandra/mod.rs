//! A Cassandra 5 cluster with three replicas, accessed at quorum through a token-aware driver.

mod server;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures_util::future::try_join_all;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::host_filter::AllowListHostFilter;
use scylla::statement::Consistency;
use scylla::statement::prepared::PreparedStatement;

use super::CommitLog;
use super::servers::{POLL_INTERVAL, STARTUP_TIMEOUT, Servers};
use crate::BoxError;

/// The values are incompressible, so compression would only slow reads down.
const SCHEMA: [&str; 2] = [
    "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TABLE bench.pairs (key text PRIMARY KEY, value blob) WITH compression = {'enabled': false}",
];

/// All workers share one driver, as its documentation recommends.
#[derive(Clone)]
pub(crate) struct Driver(Arc<Prepared>);

struct Prepared {
    addresses: Vec<SocketAddr>,
    session: Session,
    select: PreparedStatement,
    insert: PreparedStatement,
}

pub(super) async fn start(
    jars: &Path,
    commit_log: CommitLog,
    directory: &Path,
) -> Result<(Servers, super::Connections), BoxError> {
    let (servers, addresses) = server::start(jars, commit_log, directory).await?;
    let session = connect(&addresses).await?;
    for statement in SCHEMA {
        session.query_unpaged(statement, ()).await?;
    }
    Ok((servers, super::Connections::Cassandra(Driver::new(addresses).await?)))
}

/// Connects to these nodes only, once the driver knows them all.
async fn connect(addresses: &[SocketAddr]) -> Result<Session, BoxError> {
    let allowed = Arc::new(AllowListHostFilter::new(addresses)?);
    let session = SessionBuilder::new().known_nodes_addr(addresses).host_filter(allowed).build().await?;
    let began = Instant::now();
    loop {
        let state = session.get_cluster_state();
        if state.get_nodes_info().iter().filter(|node| node.is_connected()).count() == addresses.len() {
            return Ok(session);
        }
        if began.elapsed() > STARTUP_TIMEOUT {
            return Err("Cassandra's nodes have not formed a cluster".into());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        session.refresh_metadata().await?;
    }
}

impl Driver {
    async fn new(addresses: Vec<SocketAddr>) -> Result<Self, BoxError> {
        let session = connect(&addresses).await?;
        let mut select = session.prepare("SELECT value FROM bench.pairs WHERE key = ?").await?;
        let mut insert = session.prepare("INSERT INTO bench.pairs (key, value) VALUES (?, ?)").await?;
        for statement in [&mut select, &mut insert] {
            statement.set_consistency(Consistency::Quorum);
            statement.set_is_idempotent(true);
        }
        Ok(Self(Arc::new(Prepared { addresses, session, select, insert })))
    }

    /// Another driver, which sends no request to the last node.
    pub(super) async fn without_last_node(&self) -> Result<Self, BoxError> {
        let mut addresses = self.0.addresses.clone();
        addresses.pop();
        Self::new(addresses).await
    }

    pub(super) async fn put(&self, key: &str, value: &Bytes) -> Result<(), BoxError> {
        self.0.session.execute_unpaged(&self.0.insert, (key, &value[..])).await?;
        Ok(())
    }

    /// Sends separate writes at once. A batch of several partitions would be slower.
    pub(super) async fn put_all(&self, pairs: &[(String, Bytes)]) -> Result<(), BoxError> {
        try_join_all(pairs.iter().map(|(key, value)| self.put(key, value))).await.map(drop)
    }

    pub(super) async fn get(&self, key: &str) -> Result<usize, BoxError> {
        let rows = self.0.session.execute_unpaged(&self.0.select, (key,)).await?.into_rows_result()?;
        Ok(rows.maybe_first_row::<(&[u8],)>()?.map_or(0, |(value,)| value.len()))
    }
}
