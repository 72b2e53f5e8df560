//! Bootstraps a cluster from waiting nodes.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_client::ClientError;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::Init;

use crate::prelude::*;
use crate::problem::StateAfter;

/// Checks that nodes in these zones can hold `n` replicas per zone.
pub(crate) fn check_sites(n: u8, zones: impl Iterator<Item = Name>) -> Result<(), String> {
    let mut sizes = BTreeMap::<Name, u64>::new();
    zones.for_each(|zone| *sizes.entry(zone).or_default() += 1);
    if let Some((zone, &size)) = sizes.iter().find(|(_, size)| **size < n.into()) {
        return Err(format!("zone {zone} has {}, too few for {n} replicas per zone", count(size, "node")));
    }
    if sizes.len() * usize::from(n) > Quorum::N_MAX.into() {
        return Err(format!("{} zones of {n} exceed the limit of {} replicas", sizes.len(), Quorum::N_MAX));
    }
    Ok(())
}

/// Asks a node to create the cluster, and returns the first version.
pub(crate) async fn create(
    app: &mut App,
    through: SocketAddr,
    init: Init,
    local_quorums: bool,
) -> Result<u64, Stop> {
    let administrator = app.administrator_at(&[through.to_string()]).await?;
    let created = if local_quorums {
        administrator.init_local_quorums(through, init).await
    } else {
        administrator.init(through, init).await
    };
    Ok(created.map_err(init_error)?)
}

/// Rewords an unknown outcome: the usual advice to read the key does not apply to bootstrap.
fn init_error(error: ClientError) -> Problem {
    let mut problem = Problem::from(error);
    if problem.outcome == StateAfter::Unknown {
        "outcome unknown: the cluster may or may not have been created".clone_into(&mut problem.error);
        problem.hint = Some(
            "run `dynamo-ctl status`; if there is no cluster, check connectivity between the nodes and retry in 20s".to_owned(),
        );
    }
    problem
}
