//! The settings of a bucket that is being restored.
//!
//! Lowering a limit does not remove data, so a backup can hold keys that exceed the limits saved with it. The restore then lifts
//! both limits to their maximum and resets them at the end. A later run recognises that pair, and resets it after an interruption.
//! A bucket can also be over its quota, so that is set only after the data.

use dynamo_client::Client;
use shared::map::{Bucket, SIBLINGS_MAX_MOST};
use shared::wire::admin::{BucketExpects, BucketPatch, Done};
use shared::wire::options::{BucketOptions, BucketOptionsPatch};

use super::folder::SavedBucket;
use crate::dump::sibling::Wanted;
use crate::members::{strange, until_known};
use crate::prelude::*;

/// A bucket's own limits on the size of a value and the number of siblings.
type Limits = (Option<u64>, Option<u32>);

fn limits_of(bucket: &Bucket) -> Limits {
    (bucket.value_bytes_max, bucket.siblings_max)
}

/// The bucket to restore into.
pub(super) struct Destination<'a> {
    members: &'a Members,
    client: &'a Client,
    /// The backup's settings, as far as this cluster allows them.
    saved: Bucket,
    options: BucketOptions,
    was_created: bool,
    lifted: Limits,
    has_tried_to_lift: bool,
}

impl<'a> Destination<'a> {
    pub(super) fn new(members: &'a Members, client: &'a Client, name: &Name, saved: &SavedBucket) -> Self {
        let (options, saved) = (saved.options, &saved.settings);
        let ClusterMap { quorum, value_bytes_max, .. } = *client.map();
        let saved = Bucket {
            name: name.clone(),
            r: saved.r.min(Some(quorum.n())),
            w: saved.w.min(Some(quorum.n())),
            value_bytes_max: saved.value_bytes_max.min(Some(value_bytes_max)),
            ..saved.clone()
        };
        let lifted = (Some(value_bytes_max), Some(SIBLINGS_MAX_MOST));
        Self { members, client, saved, options, was_created: false, lifted, has_tried_to_lift: false }
    }

    pub(super) fn name(&self) -> &Name {
        &self.saved.name
    }

    /// Its settings in the cluster, if it exists.
    pub(super) fn current(&self) -> Option<Bucket> {
        self.client.map().bucket_named(self.name()).map(|(_, bucket)| bucket.clone())
    }

    /// Creates it if it is missing and `may_create`. An existing bucket keeps its settings.
    pub(super) async fn prepare(&mut self, app: &mut App, may_create: bool) -> Result<(), Stop> {
        let saved = &self.saved;
        if may_create && self.current().is_none() {
            let patch = BucketPatch {
                r: Some(saved.r),
                w: Some(saved.w),
                strict: Some(saved.strict),
                durability: Some(saved.durability),
                conflict_policy: Some(saved.conflict_policy),
                value_bytes_max: Some(saved.value_bytes_max),
                time_to_live_ms: Some(saved.time_to_live_ms),
                siblings_max: Some(saved.siblings_max),
            };
            let mut options = BucketOptionsPatch::default();
            options.linearizable = self.options.linearizable.then_some(true);
            let created = self.change(app, BucketExpects::Absent, patch, options).await;
            self.was_created = created.is_ok();
            // An application's first write to a Redis database may have created it meanwhile.
            if let Err(stop) = created
                && self.client.refresh().await?.bucket_named(self.name()).is_none()
            {
                return Err(stop);
            }
        }
        if self.current().is_some_and(|current| current != *saved) && !self.is_lifted() {
            app.output.note(&format!(
                "the settings of bucket {} were not changed; the backup has {}",
                saved.name,
                serde_json::json!(saved)
            ));
        }
        Ok(())
    }

    /// Sets the quota of a bucket that this run created, and reports options that differ from the backup's.
    pub(super) async fn restore_options(&self, app: &mut App) -> Result<(), Stop> {
        let quota = self.options.quota;
        if self.was_created && quota.is_set() && self.members.supports_tuning() {
            let mut options = BucketOptionsPatch::default();
            (options.quota_bytes, options.quota_keys) = (Some(quota.bytes), Some(quota.keys));
            return self.change(app, BucketExpects::Present, BucketPatch::default(), options).await;
        }
        if self.options != BucketOptions::default()
            && let Some(id) = self.client.map().bucket_named(self.name()).map(|(id, _)| id)
            && self.members.bucket_options().await?.get(&id) != Some(&self.options)
        {
            app.output.note(&format!(
                "the options of bucket {} were not changed; the backup has {}",
                self.name(),
                serde_json::json!(self.options)
            ));
            // After a killed restore, the bucket looks like one whose quota was removed on purpose.
            if quota.is_set() {
                let [bytes, keys] = [quota.bytes, quota.keys]
                    .map(|max| max.map_or_else(|| "none".to_owned(), |max| max.to_string()));
                app.output.note(&format!("to apply its quota, run `dynamo-ctl bucket set {} --quota-bytes {bytes} --quota-keys {keys}`", self.name()));
            }
        }
        Ok(())
    }

    /// Lifts the limits if these siblings exceed them, unless the bucket has other limits than those of the backup.
    pub(super) async fn admit(&mut self, app: &mut App, siblings: &[Wanted]) {
        let (value_bytes_max, siblings_max) = limits_of(&self.saved);
        let exceeds = siblings.len()
            > siblings_max.unwrap_or_else(|| self.client.map().siblings_max) as usize
            || value_bytes_max.is_some_and(|max| siblings.iter().any(|sibling| sibling.bytes() > max));
        if !exceeds || self.has_tried_to_lift || !self.has_limits(limits_of(&self.saved)) {
            return;
        }
        self.has_tried_to_lift = true;
        app.output.note(&format!(
            "the backup has keys beyond the limits of bucket {}: lifting --value-max and --siblings-max until it is restored",
            self.name()
        ));
        // The other keys can still be restored, and these will be reported as failed.
        if let Err(Stop::Problem(problem)) = self.set_limits(app, self.lifted).await {
            app.output.note(&format!("cannot lift the limits: {}", problem.error));
        }
    }

    /// Resets the limits that this run or an interrupted one lifted.
    pub(super) async fn reset_limits(&self, app: &mut App) -> Result<(), Stop> {
        if !self.has_tried_to_lift && !self.is_lifted() {
            return Ok(());
        }
        let reset = async {
            self.client.refresh().await?;
            if self.is_lifted() {
                self.set_limits(app, limits_of(&self.saved)).await?;
                app.output
                    .note(&format!("the limits of bucket {} were reset to those of the backup", self.name()));
            }
            Ok(())
        };
        reset.await.map_err(|stop| match stop {
            Stop::Problem(problem) => {
                let hint = format!(
                    "the limits of bucket {} may still be lifted; run the same command again",
                    self.name()
                );
                problem.after_a_change().try_this(hint).into()
            }
            Stop::ClosedPipe => stop,
        })
    }

    fn is_lifted(&self) -> bool {
        self.has_limits(self.lifted) && limits_of(&self.saved) != self.lifted
    }

    fn has_limits(&self, limits: Limits) -> bool {
        self.current().is_some_and(|current| limits_of(&current) == limits)
    }

    async fn set_limits(&self, app: &mut App, (bytes, siblings): Limits) -> Result<(), Stop> {
        let patch = BucketPatch {
            value_bytes_max: Some(bytes),
            siblings_max: Some(siblings),
            ..BucketPatch::default()
        };
        self.change(app, BucketExpects::Present, patch, BucketOptionsPatch::default()).await
    }

    async fn change(
        &self,
        app: &mut App,
        expects: BucketExpects,
        patch: BucketPatch,
        options: BucketOptionsPatch,
    ) -> Result<(), Stop> {
        let done = self.members.set_bucket(app, self.name(), expects, patch, options).await?;
        let Done::BucketSet { version, .. } = done else {
            return Err(strange().into());
        };
        until_known(app, self.members, version).await;
        self.client.refresh().await?;
        Ok(())
    }
}
