//! A connection to one database that outlasts the source's idle timeout, but not its restart.

use redis::{FromRedisValue, Pipeline};

use super::info::ServerInfo;
use super::source::{Connection, Source, failure};
use crate::prelude::*;

#[derive(Clone)]
pub(super) struct Session {
    source: Source,
    database: usize,
    /// Identifies the server process that the import began with.
    run_id: Option<String>,
    connection: Connection,
}

impl Session {
    pub(super) async fn open(
        source: &Source,
        database: usize,
        run_id: Option<&str>,
    ) -> Result<Self, Problem> {
        let mut connection = source.connect(database).await?;
        let info = ServerInfo::fetch(&mut connection).await?;
        // After a restart, cursors are invalid and a missing key may have been lost.
        let restart =
            ("was restarted or replaced", "check that it still has its data, and run the command again");
        if let Some((what, hint)) = (info.run_id() != run_id).then_some(restart).or_else(|| info.defect()) {
            let error = format!("the import stopped, because the source {what}");
            return Err(Problem::new(Exit::Other, "redis-source", error).with_hint(hint));
        }
        // Keeps the order of eviction. It is new in Redis 7.2, and an ACL may forbid it.
        _ = redis::cmd("CLIENT").arg("NO-TOUCH").arg("ON").exec_async(&mut connection).await;
        Ok(Self { source: source.clone(), database, run_id: run_id.map(str::to_owned), connection })
    }

    /// The commands may be sent twice.
    pub(super) async fn query<T: FromRedisValue>(&mut self, pipeline: &Pipeline) -> Result<T, Problem> {
        match pipeline.query_async(&mut self.connection).await {
            Err(error) if error.is_connection_dropped() && self.run_id.is_some() => {}
            result => return result.map_err(failure),
        }
        *self = Self::open(&self.source, self.database, self.run_id.as_deref()).await?;
        pipeline.query_async(&mut self.connection).await.map_err(failure)
    }
}
