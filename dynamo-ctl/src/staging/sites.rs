//! Names the buckets that a new site makes dependent on the link between sites.

use std::collections::BTreeSet;

use dynamo_types::wire::conditional::ConditionalReport;
use dynamo_types::wire::plan::{Plan, Share};

use crate::cluster::survey::STATUS_TIMEOUT;
use crate::prelude::*;

const BUCKETS_SHOWN: usize = 50;

/// For a cluster with local quorums. `None` unless the plan adds a site.
pub(crate) async fn affected_buckets(members: &Members, plan: &Plan) -> Result<Option<String>, Problem> {
    let is_old =
        |share: &Share| plan.shares.iter().any(|old| old.weight_before > 0 && old.zone == share.zone);
    if plan.shares.iter().all(is_old) {
        return Ok(None);
    }
    let addresses: Vec<_> = members.members().map(|node| node.address).collect();
    let observer = members.observer().clone().with_timeout(STATUS_TIMEOUT);
    let reports = observer.fetch_all::<ConditionalReport>(&addresses, &Query::Conditional).await;
    let silent = match reports.iter().filter(|(_, report)| report.is_err()).count() {
        0 => String::new(),
        nodes => format!(" ({} did not respond)", count(nodes as u64, "node")),
    };
    let used: BTreeSet<BucketId> =
        reports.into_iter().filter_map(|(_, report)| report.ok()).flat_map(|report| report.buckets).collect();
    let buckets = members.buckets().await?.into_iter();
    let mut names: Vec<Name> = buckets
        .filter(|(id, bucket)| bucket.linearizable || (used.contains(id) && !bucket.local_conditions))
        .map(|(_, bucket)| bucket.name)
        .collect();
    names.sort();
    let names = if names.is_empty() { "none".to_owned() } else { join_truncated(&names, BUCKETS_SHOWN) };
    Ok(Some(format!(
        "buckets that are linearizable or have had conditional operations since the nodes started: {names}{silent}"
    )))
}
