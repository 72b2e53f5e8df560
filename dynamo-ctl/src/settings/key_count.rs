//! Finds out what the deletion of a bucket would destroy.

use dynamo_client::{Client, ScanOptions};
use dynamo_types::wire::status::Liveness;
use tokio::time::timeout;

use crate::cluster::site_lag::SiteLag;
use crate::cluster::survey::Survey;
use crate::prelude::*;
use crate::settings::convert::pending_writes;

const COUNT_TIMEOUT: Duration = Duration::from_secs(2);

/// Counting stops here, since a lower bound is warning enough.
const COUNT_LIMIT: u64 = 10_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct KeyCount {
    keys: u64,
    is_complete: bool,
}

impl KeyCount {
    /// A quick count, to show before a confirmation.
    pub(crate) async fn of(app: &mut App, members: &Members, bucket: &Name) -> Self {
        let mut counted = Self::default();
        let Ok(client) = app.client().await else { return counted };
        let lag = SiteLag::check(app, &client).await;
        _ = timeout(COUNT_TIMEOUT, counted.scan(&client, bucket, None, COUNT_LIMIT)).await;
        if let Some(cause) = lag.result().await.or_else(|| unreachable_quorum(members, &client.map(), bucket))
        {
            app.output.note(&format!("bucket {bucket} may have keys that were not counted: {cause}"));
            counted.is_complete = false;
        }
        counted
    }

    /// `None` if nothing is known.
    pub(crate) fn at_least(self) -> Option<u64> {
        (self.is_complete || self.keys > 0).then_some(self.keys)
    }

    /// Returns `None` after an error, and leaves the count incomplete.
    async fn scan(&mut self, client: &Client, bucket: &Name, r: Option<u8>, limit: u64) -> Option<()> {
        let mut options = ScanOptions::default();
        options.r = r;
        let mut stream = client.scan(bucket, &options).await.ok()?;
        let mut has_gaps = false;
        while self.keys < limit {
            match stream.next().await {
                Some(Ok(_)) => self.keys += 1,
                Some(Err(_)) => has_gaps = true,
                None => {
                    self.is_complete = !has_gaps;
                    break;
                }
            }
        }
        Some(())
    }
}

/// Any W nodes that are cut off together may have acknowledged writes.
fn unreachable_quorum(members: &Members, map: &ClusterMap, bucket: &Name) -> Option<String> {
    let w = map.bucket_named(bucket)?.1.w.unwrap_or(map.quorum.w());
    let is_silent = |node: &&NodeView| matches!(node.liveness, Some(Liveness::Suspect | Liveness::Down));
    let silent: Vec<_> = members.members().filter(is_silent).map(|node| &node.name).collect();
    (silent.len() >= w.into()).then(|| format!("{} cannot be reached", join_truncated(&silent, 5)))
}

/// Succeeds only if no replica and no hint can hold a key of the bucket. The error says why not.
pub(crate) async fn check_empty(app: &mut App, members: &Members, bucket: &Name) -> Result<(), String> {
    let unknown = || "its keys could not be listed".to_owned();
    if let Some(cause) = pending_writes(members, &Survey::take(app, members).await.map_err(|_| unknown())?) {
        return Err(format!("it may have keys, since {cause}"));
    }
    let mut counted = KeyCount::default();
    let client = app.client().await.map_err(|_| unknown())?;
    counted.scan(&client, bucket, Some(members.view.quorum.n()), 1).await;
    if counted.at_least().ok_or_else(unknown)? == 0 { Ok(()) } else { Err("it has keys".to_owned()) }
}

impl std::fmt::Display for KeyCount {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.keys, self.is_complete) {
            (0, false) => f.write_str("an unknown number of keys"),
            (0, true) => f.write_str("no keys"),
            (keys, true) => f.write_str(&count(keys, "key")),
            (keys, false) => write!(f, "at least {}", count(keys, "key")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn describes_exact_partial_and_unknown_counts() {
        let shown = |keys, is_complete| KeyCount { keys, is_complete }.to_string();
        assert_eq!(shown(0, true), "no keys");
        assert_eq!(shown(1, true), "1 key");
        assert_eq!(shown(10_000, false), "at least 10000 keys");
        assert_eq!(shown(0, false), "an unknown number of keys");
    }
}
