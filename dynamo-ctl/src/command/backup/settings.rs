//! The settings of a bucket that is being restored.
//!
//! Lowering a limit or a quota does not remove data, so a backup can exceed those saved with it. The restore lifts them and
//! resets them at the end. A later run recognises the lifted values, and resets them after an interruption. Limits that differ
//! from the backup's were chosen for this bucket, and apply to the restore too.

use std::collections::BTreeMap;

use dynamo_client::Client;
use dynamo_client::conditional::{Expiry, Operation};
use shared::id::BucketId;
use shared::map::{Bucket, SIBLINGS_MAX_MOST};
use shared::wire::admin::{BucketExpects, BucketPatch, Done};
use shared::wire::options::{BucketOptions, BucketOptionsPatch, Quota};

use super::differences::{Guarantee, bucket_flags};
use super::folder::SavedBucket;
use super::value_limit::ValueLimit;
use crate::dump::sibling::Wanted;
use crate::members::{strange, until_known};
use crate::prelude::*;

/// A bucket's own limits on the size of a value and the number of siblings.
type Limits = (Option<u64>, Option<u32>);

fn limits_of(bucket: &Bucket) -> Limits {
    (bucket.value_bytes_max, bucket.siblings_max)
}

/// A quota that no bucket reaches. Having none would look like an operator's choice.
fn lifted_quota() -> Quota {
    let mut quota = Quota::default();
    quota.keys = Some(999_999_999_999_999);
    quota
}

fn quota_patch(quota: Quota) -> BucketOptionsPatch {
    let mut patch = BucketOptionsPatch::default();
    (patch.quota_bytes, patch.quota_keys) = (Some(quota.bytes), Some(quota.keys));
    patch
}

/// The size that nodes compare with the value limit.
fn request_bytes(version: &Wanted) -> u64 {
    match &version.collection {
        Some(collection) => Operation::Replace(collection.clone(), Expiry::Never).value_bytes() as u64,
        None => version.bytes(),
    }
}

/// The bucket to restore into.
pub(super) struct Destination<'a> {
    members: &'a Members,
    client: &'a Client,
    pub(super) saved: &'a SavedBucket,
    /// The backup's settings, clamped to this cluster's limits.
    wanted: Bucket,
    /// The bucket's last known options in the cluster.
    options: BucketOptions,
    cluster_value_bytes_max: u64,
    /// The limits before this run tried to lift them, and the value limit that it asked for.
    lift: Option<(Limits, u64)>,
    has_tried_to_lift_quota: bool,
}

impl<'a> Destination<'a> {
    pub(super) fn new(
        members: &'a Members,
        client: &'a Client,
        name: &Name,
        saved: &'a SavedBucket,
        cluster_value_bytes_max: u64,
    ) -> Self {
        let (settings, n) = (&saved.settings, client.map().quorum.n());
        let wanted = Bucket {
            name: name.clone(),
            r: settings.r.min(Some(n)),
            w: settings.w.min(Some(n)),
            value_bytes_max: settings.value_bytes_max.min(Some(cluster_value_bytes_max)),
            ..settings.clone()
        };
        let options = BucketOptions::default();
        Self {
            members,
            client,
            saved,
            wanted,
            options,
            cluster_value_bytes_max,
            lift: None,
            has_tried_to_lift_quota: false,
        }
    }

    pub(super) fn name(&self) -> &Name {
        &self.wanted.name
    }

    pub(super) fn id(&self) -> Option<BucketId> {
        self.client.map().bucket_named(self.name()).map(|(id, _)| id)
    }

    fn current(&self) -> Option<Bucket> {
        self.client.map().bucket_named(self.name()).map(|(_, bucket)| bucket.clone())
    }

    /// Picks this bucket's options from those of all buckets.
    pub(super) fn observe(&mut self, options: &BTreeMap<BucketId, BucketOptions>) {
        self.options = self.id().and_then(|id| options.get(&id).copied()).unwrap_or_default();
    }

    /// The bucket's current and saved guarantees; `None` if it does not exist.
    pub(super) fn guarantees(&self) -> Option<(Guarantee, Guarantee)> {
        Some((Guarantee::of(&self.current()?, self.options), Guarantee::of(&self.wanted, self.saved.options)))
    }

    pub(super) async fn create(&mut self, app: &mut App) -> Result<(), Stop> {
        let wanted = &self.wanted;
        let patch = BucketPatch {
            r: Some(wanted.r),
            w: Some(wanted.w),
            strict: Some(wanted.strict),
            durability: Some(wanted.durability),
            conflict_policy: Some(wanted.conflict_policy),
            value_bytes_max: Some(wanted.value_bytes_max),
            time_to_live_ms: Some(wanted.time_to_live_ms),
            siblings_max: Some(wanted.siblings_max),
        };
        let saved = self.saved.options;
        let has_quota = saved.quota.is_set() && self.members.supports_tuning();
        let mut options = if has_quota { quota_patch(saved.quota) } else { BucketOptionsPatch::default() };
        options.linearizable = saved.linearizable.then_some(true);
        if let Err(stop) = self.change(app, BucketExpects::Absent, patch, options).await {
            // An application's first write to a Redis database may have created it meanwhile.
            if self.client.refresh().await?.bucket_named(self.name()).is_none() {
                return Err(stop);
            }
            self.observe(&self.members.bucket_options().await?);
        }
        Ok(())
    }

    /// Reports the settings that differ from the backup's.
    pub(super) fn note_differences(&self, output: &mut Output) {
        let (Some(current), name) = (self.current(), self.name()) else { return };
        if let Some((current, saved)) = self.guarantees().filter(|(current, saved)| current != saved) {
            let (difference, command) = current.compare(saved, name);
            let advice = command.map(|command| format!("; to change that, run `{command}`"));
            output.note(&(difference + &advice.unwrap_or_default()));
        }
        let saved = Bucket { value_bytes_max: self.saved.settings.value_bytes_max, ..self.wanted.clone() };
        if let Some(flags) = bucket_flags((&current, self.options.quota), (&saved, self.saved.options.quota))
        {
            output.note(&format!(
                "the settings of bucket {name} differ from the backup's; to apply those, run `dynamo-ctl bucket set {name} {flags}`"
            ));
        }
    }

    /// Lifts the limits that would reject these siblings. If lifting fails, this key fails, but others can
    /// still be restored.
    pub(super) async fn admit(&mut self, app: &mut App, cluster: &mut ValueLimit<'_>, siblings: &[Wanted]) {
        for lifted in [self.lift_quota(app).await, self.lift_limits(app, cluster, siblings).await] {
            if let Err(Stop::Problem(problem)) = lifted {
                app.output.note(&format!(
                    "cannot lift the limits of bucket {}: {}",
                    self.name(),
                    problem.error
                ));
            }
        }
    }

    async fn lift_quota(&mut self, app: &mut App) -> Result<(), Stop> {
        let quota = self.options.quota;
        if self.has_tried_to_lift_quota || !quota.is_set() || quota != self.saved.options.quota {
            return Ok(());
        }
        self.has_tried_to_lift_quota = true;
        app.output.note(&format!("lifting the quota of bucket {} until it is restored", self.name()));
        self.set_quota(app, lifted_quota()).await
    }

    async fn lift_limits(
        &mut self,
        app: &mut App,
        cluster: &mut ValueLimit<'_>,
        siblings: &[Wanted],
    ) -> Result<(), Stop> {
        let Some(limits) = self.limits() else { return Ok(()) };
        let normal = if self.is_lifted() { self.normal_limits() } else { limits };
        let may_lift = normal == limits_of(&self.wanted) || normal == (None, None);
        let bytes = siblings.iter().map(request_bytes).max().unwrap_or(0);
        if may_lift || limits.0.is_none() {
            cluster.admit(app, bytes).await;
        }
        let ClusterMap { value_bytes_max, siblings_max, .. } = *self.client.map();
        let exceeds = limits.0.is_some_and(|max| bytes > max)
            || siblings.len() > limits.1.unwrap_or(siblings_max) as usize;
        if !exceeds || !may_lift || self.lift == Some((normal, value_bytes_max)) {
            return Ok(());
        }
        if self.lift.replace((normal, value_bytes_max)).is_none() {
            app.output.note(&format!(
                "the backup has keys beyond the limits of bucket {}: lifting --value-max and --siblings-max until it is restored",
                self.name()
            ));
        }
        self.set_limits(app, (Some(value_bytes_max), Some(SIBLINGS_MAX_MOST))).await
    }

    /// Resets what this run or an interrupted one lifted, unless an operator has changed it since.
    pub(super) async fn reset(&mut self, app: &mut App) -> Result<(), Stop> {
        if self.lift.is_some() {
            self.client.refresh().await?;
        }
        if self.is_lifted() {
            self.set_limits(app, self.normal_limits()).await?;
            app.output.note(&format!("the limits of bucket {} were reset", self.name()));
        }
        if self.has_tried_to_lift_quota {
            let was_lifted = self.options.quota == lifted_quota();
            self.observe(&self.members.bucket_options().await?);
            // The responding node may not have applied the change yet.
            if was_lifted && self.options.quota == self.saved.options.quota {
                self.options.quota = lifted_quota();
            }
        }
        if self.options.quota == lifted_quota() {
            self.set_quota(app, self.saved.options.quota).await?;
        }
        Ok(())
    }

    fn limits(&self) -> Option<Limits> {
        self.client.map().bucket_named(self.name()).map(|(_, bucket)| limits_of(bucket))
    }

    fn normal_limits(&self) -> Limits {
        self.lift.map_or_else(|| limits_of(&self.wanted), |(before, _)| before)
    }

    fn is_lifted(&self) -> bool {
        self.limits().is_some_and(|limits| {
            limits.0 >= Some(self.cluster_value_bytes_max)
                && limits.1 == Some(SIBLINGS_MAX_MOST)
                && limits != self.normal_limits()
        })
    }

    async fn set_limits(&mut self, app: &mut App, (bytes, siblings): Limits) -> Result<(), Stop> {
        let patch = BucketPatch {
            value_bytes_max: Some(bytes),
            siblings_max: Some(siblings),
            ..BucketPatch::default()
        };
        self.change(app, BucketExpects::Present, patch, BucketOptionsPatch::default()).await
    }

    async fn set_quota(&mut self, app: &mut App, quota: Quota) -> Result<(), Stop> {
        self.change(app, BucketExpects::Present, BucketPatch::default(), quota_patch(quota)).await
    }

    async fn change(
        &mut self,
        app: &mut App,
        expects: BucketExpects,
        patch: BucketPatch,
        options: BucketOptionsPatch,
    ) -> Result<(), Stop> {
        let done = self.members.set_bucket(app, self.name(), expects, patch, options).await?;
        let Done::BucketSet { version, .. } = done else {
            return Err(strange().into());
        };
        self.options = options.apply(self.options);
        until_known(app, self.members, version).await;
        self.client.refresh().await?;
        Ok(())
    }
}
