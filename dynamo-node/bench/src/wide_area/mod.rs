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

use crate::Problem;
use crate::options::WideArea;
use crate::report::{machine, say};
use crate::system::dev::DevCluster;
use crate::system::own_directory;

/// The nodes of the clients' zone.
const LOCAL_NODES: [usize; 2] = [1, 4];

pub(crate) async fn measure(options: &WideArea) -> Result<(), Problem> {
    let directory = options.dir.clone().unwrap_or_else(std::env::temp_dir);
    let directory = tempfile::Builder::new().prefix("dynamo-bench-").tempdir_in(directory)?;
    let programs = options.programs.clone().map_or_else(own_directory, Ok)?;
    let (latency, partitions) =
        (format!("{}us", options.latency.as_micros()), options.partitions.to_string());
    let arguments = ["--nodes", "6", "--zones", "3", "--latency", &latency, "--partitions", &partitions];
    // Dropped before its directory.
    let cluster = DevCluster::start(&programs, directory.path(), &arguments).await?;
    say(&format!(
        "{}; 6 nodes in 3 zones, N=3, {partitions} partitions, {:?} round trip",
        machine(),
        options.latency * 2
    ));
    // First, so that the backup holds these keys only.
    listings::measure(&cluster, options.keys).await?;
    requests::measure(&cluster, options.requests, options.settle).await
}

/// Prints a title and the head of a Markdown table. Rows follow as they are measured.
fn begin_table(title: &str, headings: &[&str]) {
    say(&format!("\n**{title}**\n"));
    row(headings);
    say(&format!("|{}", "---|".repeat(headings.len())));
}

fn row(cells: &[impl AsRef<str>]) {
    let cells: Vec<&str> = cells.iter().map(AsRef::as_ref).collect();
    say(&format!("| {} |", cells.join(" | ")));
}

/// An incompressible value.
fn random_value(bytes: usize) -> Result<bytes::Bytes, Problem> {
    let mut value = vec![0; bytes];
    getrandom::fill(&mut value).map_err(|error| error.to_string())?;
    Ok(value.into())
}
