//! Checks a change of the cluster-wide defaults, and warns of its consequences.

use dynamo_types::level::Durability;
use dynamo_types::wire::settings::ClusterConfig;

use crate::prelude::*;
use crate::schema::cluster::overlap_warning;

pub(crate) fn require_local_quorums(members: &Members) -> Result<(), Problem> {
    let error = "replicas per zone need a finished upgrade to release 0.5; nothing was changed";
    members.require(Feature::LocalQuorums, error)
}

/// The consequences of a change that are easy to overlook.
pub(crate) fn cluster_warnings(n: u8, before: &ClusterConfig, after: &ClusterConfig) -> Vec<String> {
    let mut warnings = Vec::from_iter(overlap_warning(n, after.r, after.w));
    if after.w > before.w || after.r < before.r {
        warnings.push(
            "earlier writes may be on too few replicas for the new quorums; run `dynamo-ctl repair start`"
                .into(),
        );
    }
    if after.durability == Durability::Buffered && before.durability != Durability::Buffered {
        warnings
            .push("with buffered durability, a power failure can lose recently acknowledged writes".into());
    }
    warnings
}
