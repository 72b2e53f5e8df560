//! Reports a bulk change to the audit log. Nodes cannot tell its writes from any others.

use std::collections::BTreeMap;

use dynamo_types::wire::Plane;
use dynamo_types::wire::audit::{BulkResolve, MassDeletion};

use crate::prelude::*;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Call this before the first delete. A failure only warns, because deleting has to work on full disks.
pub(crate) async fn record_deletion(app: &mut App, bucket: &Name, prefix: Option<&[u8]>, keys: u64) {
    let prefix = prefix.and_then(|prefix| Key::new(prefix.to_vec()).ok());
    let query = Query::DeletionStarting(MassDeletion::new(bucket.clone(), prefix, keys));
    if !matches!(send(app, [query]).await, Ok(true)) {
        app.output.note("this deletion is not audited: no node could record it");
    }
}

/// Like [`record_deletion`], with an entry for each bucket and its number of keys.
pub(crate) async fn record_resolve(app: &mut App, strategy: &'static str, buckets: &BTreeMap<Name, u64>) {
    let strategy: Name = strategy.parse().expect("the name of an option is valid");
    let queries = buckets.iter().map(|(bucket, &keys)| {
        Query::ResolveStarting(BulkResolve { bucket: bucket.clone(), strategy: strategy.clone(), keys })
    });
    if !matches!(send(app, queries).await, Ok(true)) {
        app.output.note("this resolve is not audited: no node could record it");
    }
}

/// Returns whether each was recorded by a node.
async fn send(app: &mut App, queries: impl IntoIterator<Item = Query>) -> Result<bool, Stop> {
    let members = Members::find(app).await?;
    let addresses: Vec<String> = members.order().iter().map(ToString::to_string).collect();
    // Use the client certificate, so that the entry names the identity that does the writes.
    let observer = app.observer_as(Plane::Client, &addresses).await?.with_timeout(TIMEOUT);
    let mut are_recorded = true;
    'queries: for query in queries {
        for &address in members.order() {
            if observer.query(address, &query).await.is_ok() {
                continue 'queries;
            }
        }
        are_recorded = false;
    }
    Ok(are_recorded)
}
