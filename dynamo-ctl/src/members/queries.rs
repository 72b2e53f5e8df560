//! Queries about the whole cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use dynamo_ops::findings::background::Activity;
use dynamo_ops::health::sites::Sites;
use dynamo_types::id::BucketId;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::control::{FromReport, Query};
use dynamo_types::wire::observed::background::JobKind;
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use dynamo_types::wire::status::Liveness;
use futures_util::future::join_all;

use super::Members;
use crate::problem::Problem;

/// Progress is optional, so a dead node may delay a command only briefly.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(700);

impl Members {
    /// The report of the first member that responds.
    pub async fn fetch<T: FromReport>(&self, query: &Query) -> Result<T, Problem> {
        Ok(self.observer.fetch_any(&self.order, query).await?)
    }

    /// The cluster-wide settings.
    pub async fn settings(&self) -> Result<ClusterConfig, Problem> {
        self.fetch(&Query::Settings).await
    }

    /// The settings of all buckets.
    pub async fn buckets(&self) -> Result<BTreeMap<BucketId, BucketConfig>, Problem> {
        self.fetch(&Query::Buckets).await
    }

    /// The replication factor and its changes.
    pub async fn replication(&self) -> Result<ReplicationReport, Problem> {
        self.fetch(&Query::Replication).await
    }

    /// The sites in which the quorums apply.
    pub async fn sites(&self) -> Result<Sites, Problem> {
        if !self.replication().await?.local_quorums {
            return Ok(Sites::default());
        }
        Ok(Sites::of_map(true, &self.map().await?))
    }

    /// The background work of the members that report it.
    pub async fn activities(&self) -> Vec<Activity> {
        let answers = self.ask_responsive(&Query::Background).await;
        Activity::summarise(&answers.into_iter().map(|(_, status)| status).collect::<Vec<_>>())
    }

    /// The reports of the members that respond promptly, for details that a command can do without.
    pub async fn ask_responsive<T: FromReport>(&self, query: &Query) -> Vec<(&NodeView, T)> {
        let observer = &self.observer.clone().with_timeout(PROGRESS_TIMEOUT);
        let up = self.members().filter(|node| node.liveness != Some(Liveness::Down));
        let asked =
            up.map(|node| async move { Some((node, observer.fetch(node.address, query).await.ok()?)) });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// The background work of one kind.
    pub async fn activity(&self, kind: JobKind) -> Option<Activity> {
        self.activities().await.into_iter().find(|activity| activity.work == kind.code())
    }
}
