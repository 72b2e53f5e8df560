//! Lifts the cluster's value size limit while a restore writes larger values.

use dynamo_client::Client;
use dynamo_types::key::{VALUE_BYTES_MAX, VALUE_BYTES_MAX_DEFAULT};

use super::differences::cluster_defaults;
use crate::prelude::*;

/// An odd size that no operator chooses, so that a later run recognises an interrupted restore.
const LIFTED: u64 = VALUE_BYTES_MAX as u64 - 1;

pub(super) struct ValueLimit<'a> {
    members: &'a Members,
    client: &'a Client,
    /// The limit after the restore.
    pub(super) normal: u64,
    /// The limit that this run or an interrupted one has set, or tried to.
    lifted: Option<u64>,
    /// False if the limit is below both the backup's and the default, which means that an operator chose it
    /// for this cluster.
    may_lift: bool,
}

impl<'a> ValueLimit<'a> {
    pub(super) fn new(members: &'a Members, client: &'a Client, saved: u64) -> Self {
        let map = client.map();
        let lifted = Some(map.value_bytes_max).filter(|&current| current == LIFTED);
        let of_buckets = map.buckets.values().filter_map(|bucket| bucket.value_bytes_max);
        let normal = match lifted {
            Some(_) => of_buckets.filter(|&own| own != LIFTED).fold(saved, u64::max),
            None => map.value_bytes_max,
        };
        Self {
            members,
            client,
            normal,
            lifted,
            may_lift: normal >= saved.min(VALUE_BYTES_MAX_DEFAULT as u64),
        }
    }

    /// Lifts the limit if a value of this size needs it. If lifting fails, writing that key fails.
    pub(super) async fn admit(&mut self, app: &mut App, bytes: u64) {
        let wanted = bytes.clamp(LIFTED, VALUE_BYTES_MAX as u64);
        if !self.may_lift || bytes <= self.normal || self.lifted >= Some(wanted) {
            return;
        }
        self.lifted = Some(wanted);
        app.output.note(&format!(
            "the backup has values over the cluster's --value-max of {}: lifting it during the restore",
            format_bytes(self.normal)
        ));
        if let Err(Stop::Problem(problem)) = self.set(app, wanted).await {
            app.output.note(&format!("cannot lift the limit: {}", problem.error));
        }
    }

    /// Buckets have to be reset first, because their limits cannot exceed the cluster's.
    pub(super) async fn reset(&self, app: &mut App) -> Result<(), Stop> {
        if self.lifted.is_some() && self.client.refresh().await?.value_bytes_max >= LIFTED {
            self.set(app, self.normal).await?;
            app.output.note(&format!("the cluster's --value-max was reset to {}", format_bytes(self.normal)));
        }
        Ok(())
    }

    async fn set(&self, app: &mut App, value_bytes_max: u64) -> Result<(), Stop> {
        let before = cluster_defaults(&*self.client.refresh().await?);
        let mut after = before.clone();
        after.value_bytes_max = value_bytes_max;
        let command = Command::SetCluster { before, version: None, after };
        self.members.apply(app, &command, &["cluster show"]).await?;
        self.client.refresh().await?;
        Ok(())
    }
}
