//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Upgrades":
//!
//! > Until an upgrade is finished, the cluster has the guarantees of its former release.

use dynamo_core::metadata::ClusterState;
use dynamo_types::wire::Protocol;

use crate::setup::Setup;
use crate::typed::Entry;

/// Releases before consensus had no second rounds (rule P5).
pub(crate) fn orders_by_clocks_alone(setup: &Setup) -> bool {
    setup.predates_consensus()
}

/// Until release 0.6, an expiry in one site erased what another had renewed (rule P21).
pub(crate) fn may_lose_renewals(entries: &[Entry]) -> bool {
    entries.iter().any(|entry| entry.may_predate_failover) && entries.iter().any(|entry| entry.site > 0)
}

/// Until release 0.7, members did not know that a peer had lost its votes, and advised commands that need a majority.
pub(crate) fn advice_knows_wiped_voters(state: &ClusterState) -> bool {
    state.protocol >= Protocol::numbered(7)
}
