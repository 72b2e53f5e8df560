//! The scan for the largest keys. It reads the stores, so it runs only on request.

use std::net::SocketAddr;

use dynamo_ops::Observer;
use dynamo_types::id::BucketId;
use dynamo_types::wire::usage::KeySize;
use serde::{Deserialize, Serialize};

/// How many keys a scan returns.
const KEYS: u16 = 50;

/// What to scan.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// `None`: all buckets.
    pub bucket: Option<BucketId>,
}

/// A finished scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    /// What was scanned.
    pub scope: Scope,
    /// The keys, largest first, or the error.
    pub keys: Result<Vec<KeySize>, String>,
}

/// Scans the nodes that are up. A partial result is an error, because it may lack the largest key.
pub(super) async fn scan(
    observer: Observer,
    up: Vec<SocketAddr>,
    scope: Scope,
) -> Result<Vec<KeySize>, String> {
    let map = observer.map_of_any(&up).await.map_err(|error| error.to_string())?;
    let down =
        map.members.values().map(|member| member.address).filter(|address| !up.contains(address)).collect();
    let found = observer.largest_keys(&map, scope.bucket, KEYS, down, |_| {}).await;
    let read = found.partitions_read;
    let all = map.partitions.count();
    if read == all {
        return Ok(found.keys);
    }
    let cause = found.error.map_or("no replica is reachable".to_owned(), |error| {
        error.cause().unwrap_or_else(|| error.to_string())
    });
    Err(format!("only {read} of {all} partitions could be read: {cause}"))
}
