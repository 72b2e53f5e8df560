//! Reports a completed backup to the nodes, for their audit logs and for monitoring.

use dynamo_ops::poll::probe_timeout;
use dynamo_types::wire::Plane;
use dynamo_types::wire::node::BackupRecord;
use futures_util::future::join_all;

use super::folder::Manifest;
use crate::prelude::*;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Notifies every member, so that the record survives the loss of any one. Errors do not fail the backup.
pub(super) async fn announce(app: &mut App, members: &Members, manifest: &Manifest) {
    let mut record = BackupRecord::default();
    record.began_ms = manifest.began_ms;
    record.keys = manifest.slices().map(|slice| slice.keys).sum();
    record.bytes = manifest.layers().map(|layer| layer.bytes).sum();
    record.is_partial =
        manifest.is_unconfirmed || manifest.scope.node.is_some() || !manifest.scope.buckets.is_empty();
    // Only a certificate that can read the data may report a backup of it.
    let addresses: Vec<String> = members.order().iter().map(ToString::to_string).collect();
    let observer = app.observer_as(Plane::Client, &addresses).await;
    let notify = async |node: &NodeView| {
        let Ok(observer) = &observer else { return false };
        let observer = observer.clone().with_timeout(probe_timeout(node.liveness, TIMEOUT));
        observer.query(node.address, &Query::BackupCompleted(record)).await.is_ok()
    };
    let is_recorded = join_all(members.members().map(notify)).await.contains(&true);
    if !is_recorded {
        app.output
            .note("the backup is complete, but no node recorded it; monitoring may report it as missing");
    }
}
