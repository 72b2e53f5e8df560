//! Asks a node for its effective configuration.

use dynamo_ops::poll::probe_timeout;
use dynamo_types::wire::control::FromReport;

use crate::prelude::*;

/// Queries one node, and waits only briefly if it is known to be down.
pub(crate) async fn fetch<T: FromReport>(
    members: &Members,
    node: &NodeView,
    query: &Query,
    timeout: Duration,
) -> Result<T, Problem> {
    let observer = members.observer().clone().with_timeout(probe_timeout(node.liveness, timeout));
    observer.fetch(node.address, query).await.map_err(|error| node_error(&node.name, error))
}
