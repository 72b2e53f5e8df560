//! Looks up buckets and their settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dynamo_client::Client;
use dynamo_client::ClientError;
use dynamo_types::map::Bucket;
use dynamo_types::wire::settings::BucketConfig;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::prelude::*;

/// The error for an unknown bucket, with similar names as suggestions.
pub(crate) fn unknown_bucket(map: &ClusterMap, bucket: &Name) -> Problem {
    let near = dynamo_types::suggest::near(bucket.as_str(), map.buckets.values().map(|bucket| &bucket.name));
    let known = map.buckets.values().map(|bucket| bucket.name.clone()).collect();
    ClientError::UnknownBucket { name: bucket.clone(), near, known }.into()
}

/// Looks up a bucket and its id by name.
pub(crate) fn known<'a>(map: &'a ClusterMap, name: &Name) -> Result<(BucketId, &'a Bucket), Problem> {
    map.bucket_named(name).ok_or_else(|| unknown_bucket(map, name))
}

/// The client's map. If it lacks the bucket, it is confirmed first, because it may come from a stale node.
pub(crate) async fn map_with(client: &Client, bucket: &Name) -> Result<Arc<ClusterMap>, Problem> {
    let map = client.map();
    Ok(if map.bucket_named(bucket).is_some() { map } else { client.confirmed_map().await? })
}

/// Asks the fastest member which buckets are linearizable. `None` if it cannot tell.
pub(crate) async fn linearizable_buckets(app: &mut App, client: &Client) -> Option<BTreeSet<BucketId>> {
    bucket_configs(app, client).await.as_ref().map(linearizable_of)
}

pub(crate) fn linearizable_of(buckets: &BTreeMap<BucketId, BucketConfig>) -> BTreeSet<BucketId> {
    buckets.iter().filter_map(|(id, bucket)| bucket.linearizable.then_some(*id)).collect()
}

/// Asks the fastest member for the settings of all buckets.
pub(crate) async fn bucket_configs(
    app: &mut App,
    client: &Client,
) -> Option<BTreeMap<BucketId, BucketConfig>> {
    let map = client.map();
    let observer = app.observer().await.ok()?;
    let query = Query::Buckets;
    let fetch = |address| observer.fetch::<BTreeMap<BucketId, BucketConfig>>(address, &query);
    let mut answers: FuturesUnordered<_> = map.members.values().map(|member| fetch(member.address)).collect();
    loop {
        match answers.next().await? {
            Ok(all) => return Some(all),
            Err(ClientError::NoNodeReachable { .. }) => {}
            _ => return None,
        }
    }
}
