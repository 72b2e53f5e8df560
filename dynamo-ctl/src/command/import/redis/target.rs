//! Pairs each database of the source with its bucket, and creates the buckets that are missing.

use dynamo_client::Client;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::admin::BucketExpects;
use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};

use super::info::ServerInfo;
use crate::cluster::buckets::unknown_bucket;
use crate::dump::databases::RedisPort;
use crate::prelude::*;
use crate::settings::bucket::configure;

/// A database and its bucket.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) database: usize,
    /// Whether the source is read: the database has keys, or the URL names it.
    pub(super) is_read: bool,
    pub(super) has_field_ttls: bool,
    pub(super) bucket: BucketConfig,
    pub(super) exists: bool,
    pub(super) value_bytes_max: u64,
}

/// Every database that is read, and then those that only the cluster may have.
pub(super) fn choose(
    info: &ServerInfo,
    only: Option<usize>,
    bucket: Option<&Name>,
    port: &RedisPort,
    output: &mut Output,
) -> Result<Vec<Target>, Problem> {
    if bucket.is_some() && only.is_none() {
        return Err(Problem::usage("--bucket needs a URL that names one database; nothing was changed")
            .with_hint("use redis://HOST:PORT/DATABASE, or omit --bucket to import every database"));
    }
    if bucket.is_none() && !port.is_open {
        output
            .note("no node reports an open Redis port; database N goes to the bucket redis-N, as by default");
    }
    let target = |database, name: &Name, is_read| Target {
        database,
        is_read,
        has_field_ttls: info.has_field_ttls(database),
        bucket: BucketConfig::new(name.clone()),
        exists: false,
        value_bytes_max: 0,
    };
    let refuse = |error: String| {
        Problem::new(Exit::Refused, "redis-source", format!("{error}; nothing was changed"))
            .with_hint("change gateway.databases, or import one database at a time: redis://HOST:PORT/DATABASE --bucket NAME")
    };
    let mut read = only.map_or_else(|| info.databases().collect(), |only| vec![only]);
    read.sort_unstable();
    let mut targets: Vec<Target> = Vec::new();
    for database in read {
        let name = bucket.or(port.buckets.get(database));
        let name = name.ok_or_else(|| refuse(format!("the Redis port has no database {database}")))?;
        if let Some(other) = targets.iter().find(|other| other.bucket.name == *name) {
            return Err(refuse(format!(
                "databases {} and {database} would share the bucket {name}",
                other.database
            )));
        }
        targets.push(target(database, name, true));
    }
    if only.is_none() {
        for (database, name) in port.buckets.iter().enumerate() {
            if targets.iter().all(|other| other.bucket.name != *name) {
                targets.push(target(database, name, false));
            }
        }
    }
    Ok(targets)
}

/// Fills in the settings of each bucket. Only a default bucket may be missing, since a write to the Redis port would create it too.
pub(super) async fn describe(members: &Members, client: &Client, targets: &mut [Target]) -> Result<(), Stop> {
    let map = client.confirmed_map().await?;
    let buckets = members.buckets().await?;
    for target in targets {
        match map.bucket_named(&target.bucket.name).map(|(id, _)| buckets.get(&id)) {
            Some(Some(bucket)) => {
                target.bucket = bucket.clone();
                target.exists = true;
            }
            Some(None) => {
                let error =
                    format!("not every node knows bucket {} yet; nothing was changed", target.bucket.name);
                return Err(Problem::refused(error).with_hint("run the command again").into());
            }
            None if target.is_read
                && target.bucket.name != dynamo_types::redis::default_bucket(target.database) =>
            {
                return Err(unknown_bucket(&map, &target.bucket.name).into());
            }
            None => target.bucket.conflict_policy = ConflictPolicy::Lww,
        }
        target.value_bytes_max = target.bucket.value_bytes_max.unwrap_or(u64::MAX).min(map.value_bytes_max);
    }
    Ok(())
}

pub(super) async fn create_bucket(
    app: &mut App,
    members: &Members,
    client: &Client,
    name: &Name,
) -> Result<(), Stop> {
    let mut patch = BucketConfigPatch::default();
    patch.conflict_policy = Some(ConflictPolicy::Lww);
    configure(app, members, name, BucketExpects::Absent, patch).await?;
    client.confirmed_map().await?;
    Ok(())
}
