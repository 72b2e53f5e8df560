//! The settings of a bucket that is being restored.
//!
//! Lowering a limit or a quota does not remove data, so a backup can exceed those saved with it. The restore lifts them and
//! resets them at the end. A later run recognises the lifted values, and resets them after an interruption. Limits that differ
//! from the backup's were chosen for this bucket, and apply to the restore too.

use std::collections::BTreeMap;

use dynamo_client::Client;
use dynamo_types::map::SIBLINGS_MAX_MOST;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::options::Quota;
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};
use dynamo_types::wire::update::{Expiry, Operation};

use super::differences::{Guarantee, bucket_flags};
use super::folder::SavedBucket;
use super::manifest_settings::bucket_config;
use super::value_limit::ValueLimit;
use crate::dump::sibling::ImportSibling;
use crate::prelude::*;
use crate::settings::bucket::configure;

/// A bucket's own limits on the size of a value and the number of siblings.
type Limits = (Option<u64>, Option<u32>);

fn limits_of(bucket: &BucketConfig) -> Limits {
    (bucket.value_bytes_max, bucket.siblings_max)
}

/// A quota that no bucket reaches. Having none would look like an operator's choice.
fn lifted_quota() -> Quota {
    let mut quota = Quota::default();
    quota.keys = Some(999_999_999_999_999);
    quota
}

fn quota_patch(quota: Quota) -> BucketConfigPatch {
    let mut patch = BucketConfigPatch::default();
    patch.quota_bytes = Some(quota.bytes);
    patch.quota_keys = Some(quota.keys);
    patch
}

/// The size that nodes compare with the value limit.
fn request_bytes(version: &ImportSibling) -> u64 {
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
    wanted: BucketConfig,
    /// The last known settings in the cluster, for those that the routing map lacks.
    observed: BucketConfig,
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
        let mut wanted = saved.settings.clone();
        let n = client.map().quorum.n();
        wanted.name = name.clone();
        wanted.r = wanted.r.min(Some(n));
        wanted.w = wanted.w.min(Some(n));
        wanted.value_bytes_max = wanted.value_bytes_max.min(Some(cluster_value_bytes_max));
        Self {
            members,
            client,
            saved,
            wanted,
            observed: BucketConfig::new(name.clone()),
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

    fn current(&self) -> Option<BucketConfig> {
        Some(bucket_config(self.client.map().bucket_named(self.name())?.1, Some(&self.observed)))
    }

    /// Picks this bucket's settings from those of all buckets.
    pub(super) fn observe(&mut self, buckets: &BTreeMap<BucketId, BucketConfig>) {
        let found = self.id().and_then(|id| buckets.get(&id).cloned());
        self.observed = found.unwrap_or_else(|| BucketConfig::new(self.name().clone()));
    }

    /// The bucket's current and saved guarantees; `None` if it does not exist.
    pub(super) fn guarantees(&self) -> Option<(Guarantee, Guarantee)> {
        Some((Guarantee::of(&self.current()?), Guarantee::of(&self.wanted)))
    }

    pub(super) async fn create(&mut self, app: &mut App) -> Result<(), Stop> {
        let wanted = &self.wanted;
        let mut patch =
            if wanted.quota.is_set() { quota_patch(wanted.quota) } else { BucketConfigPatch::default() };
        patch.r = Some(wanted.r);
        patch.w = Some(wanted.w);
        patch.strict = Some(wanted.strict);
        patch.durability = Some(wanted.durability);
        patch.conflict_policy = Some(wanted.conflict_policy);
        patch.value_bytes_max = Some(wanted.value_bytes_max);
        patch.time_to_live_ms = Some(wanted.time_to_live_ms);
        patch.siblings_max = Some(wanted.siblings_max);
        patch.collection_entries_max = wanted.collection_limits.entries.map(Some);
        patch.collection_bytes_max = wanted.collection_limits.bytes.map(Some);
        patch.local_conditions = wanted.local_conditions.then_some(true);
        patch.linearizable = wanted.linearizable.then_some(true);
        if let Err(stop) = self.change(app, BucketExpects::Absent, patch).await {
            // An application's first write to a Redis database may have created it meanwhile.
            if self.client.refresh().await?.bucket_named(self.name()).is_none() {
                return Err(stop);
            }
            self.observe(&self.members.buckets().await?);
        }
        Ok(())
    }

    /// Reports the settings that differ from the backup's.
    pub(super) fn note_differences(&self, output: &mut Output) {
        let Some(current) = self.current() else { return };
        let name = self.name();
        if let Some((current, saved)) = self.guarantees().filter(|(current, saved)| current != saved) {
            let (difference, command) = current.compare(saved, name);
            let advice = command.map(|command| format!("; to change that, run `{command}`"));
            output.note(&(difference + &advice.unwrap_or_default()));
        }
        let mut saved = self.wanted.clone();
        saved.value_bytes_max = self.saved.settings.value_bytes_max;
        if let Some(flags) = bucket_flags(&current, &saved) {
            output.note(&format!(
                "the settings of bucket {name} differ from the backup's; to apply those, run `dynamo-ctl bucket set {name} {flags}`"
            ));
        }
    }

    /// Lifts the limits that would reject these siblings. If lifting fails, this key fails, but others can
    /// still be restored.
    pub(super) async fn admit(
        &mut self,
        app: &mut App,
        cluster: &mut ValueLimit<'_>,
        siblings: &[ImportSibling],
    ) {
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
        let quota = self.observed.quota;
        if self.has_tried_to_lift_quota || !quota.is_set() || quota != self.wanted.quota {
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
        siblings: &[ImportSibling],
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
            let was_lifted = self.observed.quota == lifted_quota();
            self.observe(&self.members.buckets().await?);
            // The responding node may not have applied the change yet.
            if was_lifted && self.observed.quota == self.wanted.quota {
                self.observed.quota = lifted_quota();
            }
        }
        if self.observed.quota == lifted_quota() {
            self.set_quota(app, self.wanted.quota).await?;
        }
        Ok(())
    }

    fn limits(&self) -> Option<Limits> {
        self.client
            .map()
            .bucket_named(self.name())
            .map(|(_, bucket)| (bucket.value_bytes_max, bucket.siblings_max))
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
        let mut patch = BucketConfigPatch::default();
        patch.value_bytes_max = Some(bytes);
        patch.siblings_max = Some(siblings);
        self.change(app, BucketExpects::Present, patch).await
    }

    async fn set_quota(&mut self, app: &mut App, quota: Quota) -> Result<(), Stop> {
        self.change(app, BucketExpects::Present, quota_patch(quota)).await
    }

    async fn change(
        &mut self,
        app: &mut App,
        expects: BucketExpects,
        patch: BucketConfigPatch,
    ) -> Result<(), Stop> {
        configure(app, self.members, self.name(), expects, patch.clone()).await?;
        self.observed = patch.apply(&self.observed);
        self.client.refresh().await?;
        Ok(())
    }
}
