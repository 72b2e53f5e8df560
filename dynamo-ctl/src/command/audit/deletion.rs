//! Reports a mass deletion to the audit log. Nodes cannot tell its deletes from any others.

use shared::wire::Plane;
use shared::wire::audit::MassDeletion;

use crate::prelude::*;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Call this before the first delete. A failure only warns, because deleting has to work on full disks.
pub(in crate::command) async fn record_deletion(
    app: &mut App,
    bucket: &Name,
    prefix: Option<&[u8]>,
    keys: u64,
) {
    let prefix = prefix.and_then(|prefix| Key::new(prefix.to_vec()).ok());
    let query = Query::DeletionStarting(MassDeletion::new(bucket.clone(), prefix, keys));
    if !matches!(send(app, &query).await, Ok(true)) {
        app.output.note("this deletion is not audited: no node of release 0.4 or later could record it");
    }
}

/// Returns whether a node has recorded it.
async fn send(app: &mut App, query: &Query) -> Result<bool, Stop> {
    let members = Members::find(app).await?;
    let addresses: Vec<String> = members.order().iter().map(ToString::to_string).collect();
    // Use the client certificate, so that the entry names the identity that does the deletes.
    let observer = app.observer_as(Plane::Client, &addresses).await?.with_timeout(TIMEOUT);
    for &address in members.order() {
        if observer.query(address, query).await.is_ok() {
            return Ok(true);
        }
    }
    Ok(false)
}
