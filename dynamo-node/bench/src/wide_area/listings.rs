//! The time to list, export and back up a bucket through each interface.

use std::time::Instant;

use dynamo_client::{Client, PutOptions, ScanOptions};
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use futures_util::future::try_join_all;

use super::{LOCAL_NODES, random_value};
use crate::BoxError;
use crate::report::{begin_table, rounded, row};
use crate::system::dev::DevCluster;
use crate::system::http;
use crate::system::redis;

/// Redis clients reach the bucket as this database.
const DATABASE: u8 = 2;
const PREFIX: &str = "listed:";
const WRITERS: u32 = 64;

pub(super) async fn measure(cluster: &DevCluster, keys: u32) -> Result<(), BoxError> {
    let bucket: Name = format!("redis-{DATABASE}").parse()?;
    cluster.ctl(&format!("bucket set {bucket} --create --conflicts lww")).await?;
    let client = Client::connect(&cluster.profile).await?;
    fill(&client, &bucket, keys).await?;
    let [address, redis] = cluster.gateways(LOCAL_NODES[0])?;
    let mut redis = redis::WorkerSession::connect(redis).await?;
    redis.call(&format!("SELECT {DATABASE}")).await?;

    begin_table(&format!("Listing and backup of {keys} keys of 1 KiB"), &["operation", "seconds"]);
    let expected = usize::try_from(keys)?;
    timed("Rust client `keys`", expected, list(&client, &bucket)).await?;
    for query in ["", "?values=true"] {
        timed(&format!("HTTP `GET /keys{query}`"), expected, async {
            let (_, body) =
                http::send(address, &format!("GET /v1/buckets/{bucket}/keys{query}"), "", &[]).await?;
            Ok(lines_with_keys(&String::from_utf8(body)?))
        })
        .await?;
    }
    timed("Redis `KEYS *`", expected, async { Ok(redis.call("KEYS *").await?.len()) }).await?;
    timed("Redis `DBSIZE`", expected, async { Ok(redis.call("DBSIZE").await?.concat().parse()?) }).await?;
    timed("Redis `SCAN`, default `COUNT`", expected, scan(&mut redis)).await?;
    for command in ["keys", "export"] {
        let lines =
            async { Ok(lines_with_keys(&cluster.ctl(&format!("{command} --bucket {bucket}")).await?)) };
        timed(&format!("`dynamo-ctl {command}`"), expected, lines).await?;
    }
    for kind in ["full", "incremental, no changes"] {
        let began = Instant::now();
        cluster.ctl("backup create backups").await?;
        let seconds = began.elapsed().as_secs_f64();
        check("the backup", expected, lines_with_keys(&cluster.ctl("backup cat backups").await?))?;
        row(&[format!("`dynamo-ctl backup create`, {kind}"), rounded(seconds)]);
    }
    Ok(())
}

async fn fill(client: &Client, bucket: &Name, keys: u32) -> Result<(), BoxError> {
    let writers = (0..WRITERS).map(async |first| {
        for number in (first..keys).step_by(WRITERS as usize) {
            let key = Key::new(format!("{PREFIX}{number}"))?;
            let value = Value(random_value(1024)?);
            client.put(bucket, &key, value, &PutOptions::default()).await?;
        }
        Ok::<_, BoxError>(())
    });
    try_join_all(writers).await.map(drop)
}

/// Times a listing that returns how many keys it found.
async fn timed(
    name: &str,
    expected: usize,
    listing: impl Future<Output = Result<usize, BoxError>>,
) -> Result<(), BoxError> {
    let began = Instant::now();
    check(name, expected, listing.await?)?;
    row(&[name, &rounded(began.elapsed().as_secs_f64())]);
    Ok(())
}

fn check(name: &str, expected: usize, found: usize) -> Result<(), BoxError> {
    if found == expected { Ok(()) } else { Err(format!("{name} has {found} keys, not {expected}").into()) }
}

fn lines_with_keys(text: &str) -> usize {
    text.lines().filter(|line| line.contains(PREFIX)).count()
}

async fn list(client: &Client, bucket: &Name) -> Result<usize, BoxError> {
    let mut keys = client.scan(bucket, &ScanOptions::default()).await?;
    let mut count = 0;
    while let Some(key) = keys.next().await {
        key.map_err(|missing| format!("{missing:?}"))?;
        count += 1;
    }
    Ok(count)
}

async fn scan(redis: &mut redis::WorkerSession) -> Result<usize, BoxError> {
    let mut cursor = "0".to_owned();
    let mut count = 0;
    loop {
        let mut reply = redis.call(&format!("SCAN {cursor}")).await?.into_iter();
        cursor = reply.next().ok_or("SCAN returned no cursor")?;
        count += reply.len();
        if cursor == "0" {
            return Ok(count);
        }
    }
}
