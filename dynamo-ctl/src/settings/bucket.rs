//! Changes a bucket's settings, and warns of the consequences.

use dynamo_types::map::ConflictPolicy;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};

use crate::prelude::*;
use crate::schema::cluster::overlap_warning;

/// Creates or changes a bucket, and waits for the change to propagate. Returns the metadata version, the bucket's
/// id, and whether it is new.
pub(crate) async fn configure(
    app: &mut App,
    members: &Members,
    name: &Name,
    expects: BucketExpects,
    patch: BucketConfigPatch,
) -> Result<(u64, BucketId, bool), Stop> {
    let command = Command::ConfigureBucket { name: name.clone(), expects, patch: Box::new(patch) };
    let Done::BucketSet { version, id, is_new } = members.command(app, &command, &["bucket list"]).await?
    else {
        return Err(unexpected_response().into());
    };
    members.await_propagation(app, version).await;
    Ok((version, id, is_new))
}

/// The consequences of a change that are easy to overlook. `old` is `None` for a new bucket.
pub(crate) fn bucket_warnings(
    old: Option<&BucketConfig>,
    new: &BucketConfig,
    cluster: Quorum,
) -> Vec<String> {
    let overlap = overlap_warning(cluster.n(), new.r.unwrap_or(cluster.r()), new.w.unwrap_or(cluster.w()));
    let mut warnings = if new.linearizable { Vec::new() } else { Vec::from_iter(overlap) };
    let is_lww = |bucket: &BucketConfig| bucket.conflict_policy == ConflictPolicy::Lww;
    if is_lww(new) && !old.is_some_and(is_lww) {
        warnings.push(
            "lww keeps only the newest of concurrent writes, by the nodes' clocks; the others are lost"
                .into(),
        );
    }
    if new.local_conditions && !old.is_some_and(|old| old.local_conditions) {
        warnings.push("with local conditions, each site can grant the same lock, and of two sites' concurrent changes to one value only the later is kept".into());
    }
    let for_writes =
        |bucket: &BucketConfig| (bucket.conflict_policy, bucket.time_to_live_ms, bucket.value_bytes_max);
    if old.is_some_and(|old| for_writes(old) != for_writes(new)) {
        warnings.push("the change applies to new writes only; existing values are not affected".into());
    }
    warnings
}
