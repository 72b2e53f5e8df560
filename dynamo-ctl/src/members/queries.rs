//! Queries that only nodes of release 0.3 or later answer.

use std::time::Duration;

use dynamo_client::findings::background::Activity;
use futures_util::future::join_all;
use shared::wire::background::JobKind;
use shared::wire::control::{Query, Report, Tuning};
use shared::wire::look::Liveness;
use shared::wire::operation::Operation;
use shared::wire::replication::ReplicationReport;

use super::{Members, strange};
use crate::form::operation::OperationForm;
use crate::problem::Problem;

/// Progress is optional, so a dead node may delay a command only briefly.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(700);

impl Members {
    /// The report of the first member that answers.
    pub async fn query_any(&self, query: &Query) -> Result<Report, Problem> {
        let mut problem = strange();
        for &address in &self.order {
            match self.observer.query(address, query).await {
                Ok(report) => return Ok(report),
                Err(error) => problem = error.into(),
            }
        }
        Err(problem)
    }

    /// The replication factor and its changes. It cannot change before protocol 3, so older nodes are not asked.
    pub async fn replication(&self) -> Result<ReplicationReport, Problem> {
        if !self.supports_replica_changes() {
            return Ok(ReplicationReport::unchanged(self.view.quorum, self.view.partitions));
        }
        Ok(self.observer.replication_of_any(&self.order).await?)
    }

    /// Whether the cluster's protocol allows the replication factor to change.
    pub fn supports_replica_changes(&self) -> bool {
        self.view.protocol.number() >= 3
    }

    /// An operation with all its changes.
    pub async fn operation_form(&self, operation: &Operation) -> Result<OperationForm, Problem> {
        Ok(OperationForm::new(operation, &self.view).with_replication(&self.replication().await?))
    }

    /// The settings, from the first member that answers.
    pub async fn tuning(&self) -> Result<Tuning, Problem> {
        match self.query_any(&Query::Tuning).await? {
            Report::Tuning(tuning) => Ok(tuning),
            _ => Err(strange()),
        }
    }

    /// Like [`Self::tuning`], for display. `None` until the upgrade to protocol 3 is finished.
    pub async fn tuning_if_supported(&self) -> Option<Tuning> {
        if self.supports_tuning() { self.tuning().await.ok() } else { None }
    }

    /// Whether the cluster metadata can hold [`Tuning`].
    pub fn supports_tuning(&self) -> bool {
        self.view.protocol.number() >= 3
    }

    /// The background work of the members that report it.
    pub async fn activities(&self) -> Vec<Activity> {
        let observer = self.observer.clone().with_timeout(PROGRESS_TIMEOUT);
        let up = self.members().filter(|node| node.liveness != Some(Liveness::Down));
        let answers = join_all(up.map(|node| observer.query(node.address, &Query::Background))).await;
        let statuses = answers.into_iter().filter_map(|answer| match answer {
            Ok(Report::Background(status)) => Some(status),
            _ => None,
        });
        Activity::summarise(&statuses.collect::<Vec<_>>())
    }

    /// The background work of one kind.
    pub async fn activity(&self, kind: JobKind) -> Option<Activity> {
        self.activities().await.into_iter().find(|activity| activity.work == kind.code())
    }
}
