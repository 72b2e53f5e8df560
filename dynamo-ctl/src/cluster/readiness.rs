//! Whether a node that has started is ready.

use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::status::Liveness;

use crate::prelude::*;

/// How long after its start a node may wait for other sites before the next one is restarted.
const SITE_BACKLOG_WAIT_MS: u64 = 60_000;
use crate::cluster::survey::STATUS_TIMEOUT;

/// A member's status if it has caught up and is in contact with all others, or else what it lacks.
pub(crate) async fn readiness(members: &Members, node: NodeId) -> Result<NodeReport, String> {
    let statuses: Vec<NodeReport> = members
        .statuses_of(STATUS_TIMEOUT, |_| true)
        .await
        .into_iter()
        .filter_map(|(_, status)| status.ok())
        .collect();
    let own = statuses.iter().find(|status| status.whoami.node == node).ok_or("it does not respond")?;
    let is_cut = |status: &&NodeReport| {
        status
            .peers
            .iter()
            .any(|peer| peer.liveness != Liveness::Up && (peer.node == node || status.whoami.node == node))
    };
    if let Some(status) = statuses.iter().find(is_cut) {
        return Err(format!("{} does not see all members", status.whoami.name));
    }
    if let Some(reason) = &own.store.refuses_writes {
        return Err(format!("it rejects writes: {reason}"));
    }
    if own.partitions_compared < own.partitions_owned || !own.lacking.is_empty() {
        return Err(format!(
            "{} of its {} partitions have caught up",
            own.partitions_compared, own.partitions_owned
        ));
    }
    // Lag between sites must not stop a rolling restart.
    if let Some(hints) = own.awaited_hints
        && own.uptime_ms < SITE_BACKLOG_WAIT_MS
    {
        return Err(format!("other sites have yet to deliver {} to it", count(hints, "write")));
    }
    Ok(own.clone())
}
