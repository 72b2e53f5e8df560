//! `dynamo-bench wide-area`: six nodes in three zones with one replica in each, and all clients in the first zone.
//!
//! | module | purpose |
//! |---|---|
//! | `session` | one client's gets and puts over QUIC, HTTP or the Redis protocol |
//! | `requests` | latency, and how often a value crosses zones |
//! | `listings` | listings and backups |
//!
//! Any failed request or wrong answer ends the run.

mod listings;
mod requests;
mod session;

use crate::BoxError;
use crate::options::WideArea;
use crate::report::{machine, print_line};
use crate::system::dev::DevCluster;

/// The nodes of the clients' zone.
const LOCAL_NODES: [usize; 2] = [1, 4];

pub(crate) async fn measure(options: &WideArea) -> Result<(), BoxError> {
    let directory = options.locations.scratch()?;
    let programs = options.locations.programs()?;
    let partitions = options.partitions;
    let cluster =
        DevCluster::start_in_zones(&programs, directory.path(), options.latency, partitions).await?;
    print_line(&format!(
        "{}; 6 nodes in 3 zones, N=3, {partitions} partitions, {:?} round trip",
        machine(),
        options.latency * 2
    ));
    // First, so that the backup holds these keys only.
    listings::measure(&cluster, options.keys).await?;
    requests::measure(&cluster, options.requests, options.settle).await
}

/// An incompressible value.
fn random_value(bytes: usize) -> Result<bytes::Bytes, BoxError> {
    let mut value = vec![0; bytes];
    getrandom::fill(&mut value).map_err(|error| error.to_string())?;
    Ok(value.into())
}
