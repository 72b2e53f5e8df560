//! Warns of the consequences of a change of the cluster-wide defaults.

use dynamo_types::level::Durability;
use dynamo_types::wire::settings::ClusterConfig;

use crate::schema::cluster::overlap_warning;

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
