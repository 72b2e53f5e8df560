//! `dynamo-bench sites`: what the clients of one site see with local quorums, while a second site comes and goes.

mod requests;

use std::cell::Cell;
use std::time::Duration;

use clap::Args;
use dynamo_types::quantity;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use self::requests::{CLASSES, Clients, INTERFACES};
use super::{open_loop, poll, start_extra_node};
use crate::BoxError;
use crate::options::{Locations, turn};
use crate::report::{begin_table, machine, percentiles, print_line, row};
use crate::system::dev::{DevCluster, JOB_TIMEOUT};
use crate::system::process::Process;

/// Zone a has the odd nodes up to 7. Zone b has the even ones, and later the added ones.
const CLIENT_NODES: [usize; 3] = [1, 3, 5];
const RETIRED_NODES: [usize; 3] = [2, 4, 6];
const ADDED_NODES: [usize; 3] = [8, 9, 10];
const FAILING_NODES: [usize; 2] = [7, 10];

/// The load is scheduled this far ahead, since the length of a phase is unknown.
const SLICE: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// One-way delay between the sites.
    #[arg(long, value_name = "DURATION", default_value = "40ms", value_parser = quantity::duration)]
    latency: Duration,
    /// Number of ring partitions.
    #[arg(long, value_name = "COUNT", default_value_t = 64)]
    partitions: u32,
    /// The length of each phase without a ring change.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = turn)]
    duration: Duration,
    /// Gets, puts and typed updates per second, of each kind through each interface.
    #[arg(long, value_name = "COUNT", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rate: u32,
    #[command(flatten)]
    locations: Locations,
}

#[derive(Clone, Copy)]
struct Load<'a> {
    clients: &'a Clients,
    /// The time between two requests of one interface and class.
    interval: Duration,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let directory = options.locations.scratch()?;
    let line = format!(
        "--nodes 7 --zones 2 --replicas-per-zone 3 --latency {}us --partitions {}",
        options.latency.as_micros(),
        options.partitions
    );
    let arguments: Vec<&str> = line.split(' ').collect();
    let mut cluster = DevCluster::start(&options.locations.programs()?, directory.path(), &arguments).await?;
    await_health(&cluster).await?;
    let clients = Clients::connect(&cluster, &CLIENT_NODES).await?;
    print_line(&machine());
    begin_table(
        &format!("Sites of four and three nodes, {:?} apart; p50 / p99 in ms", options.latency * 2),
        &["phase", "client", "requests", "errors", "get", "put", "typed update"],
    );
    let steady = async || {
        sleep(options.duration).await;
        Ok(())
    };
    let load = Load { clients: &clients, interval: SLICE / options.rate };
    let mut notes = phase("two sites", load, steady()).await?;
    notes.extend(phase("retiring a site", load, change(&cluster, "leave", RETIRED_NODES)).await?);
    await_health(&cluster).await?;
    notes.extend(phase("one site", load, steady()).await?);
    let _added = start_site(&cluster).await?;
    notes.extend(phase("adding a site", load, change(&cluster, "join", ADDED_NODES)).await?);
    await_health(&cluster).await?;
    cluster.dev("cut b").await?;
    FAILING_NODES.into_iter().try_for_each(|node| cluster.kill_node(node))?;
    notes.extend(phase("cut, one node down in each site", load, steady()).await?);

    cluster.dev("heal").await?;
    let healed = Instant::now();
    let [_, redis] = cluster.gateways(ADDED_NODES[0])?;
    poll("zone b to have every increment", async || clients.are_counted_at(redis).await).await?;
    notes.push(format!("Zone b had every acknowledged increment {:.1?} after healing.", healed.elapsed()));
    print_line(&format!("\n- {}", notes.join("\n- ")));
    Ok(())
}

async fn await_health(cluster: &DevCluster) -> Result<(), BoxError> {
    cluster.await_status(Duration::from_millis(500), r#".health == "healthy""#).await
}

async fn start_site(cluster: &DevCluster) -> Result<Vec<Process>, BoxError> {
    let mut nodes = Vec::new();
    for number in ADDED_NODES {
        nodes.push(start_extra_node(cluster, number, &["--new", "--zone", "b"]).await?);
    }
    Ok(nodes)
}

async fn change(cluster: &DevCluster, verb: &str, nodes: [usize; 3]) -> Result<(), BoxError> {
    for node in nodes {
        cluster.ctl(&format!("node {verb} node-{node}")).await?;
    }
    cluster.ctl(&format!("plan commit --yes --wait --timeout {JOB_TIMEOUT:?}")).await.map(drop)
}

/// Sends requests until the job ends. Prints their rows, and returns notes on them.
async fn phase(
    name: &str,
    Load { clients, interval }: Load<'_>,
    job: impl Future<Output = Result<(), BoxError>>,
) -> Result<Vec<String>, BoxError> {
    let began = Instant::now();
    let has_ended = Cell::new(false);
    let job = async {
        let result = job.await;
        has_ended.set(true);
        result
    };
    let streams = INTERFACES.into_iter().flat_map(|interface| CLASSES.map(|class| (interface, class)));
    let stagger = interval / u32::try_from(streams.clone().count())?;
    let has_ended = &has_ended;
    let load = streams.zip(0..).map(async |((interface, class), position)| {
        let mut samples = Vec::new();
        let mut from = began + stagger * position;
        while !has_ended.get() {
            let times = open_loop::every(interval, from..from + SLICE - interval / 2);
            samples.extend(open_loop::send(times, |_| clients.send(interface, class)).await);
            from += SLICE;
        }
        samples
    });
    let (result, streams) = tokio::join!(job, join_all(load));
    result?;
    let mut notes = Vec::new();
    for (interface, classes) in INTERFACES.iter().zip(streams.chunks(CLASSES.len())) {
        let samples = || classes.iter().flatten();
        let errors: Vec<&String> = samples().filter_map(|sample| sample.error.as_ref()).collect();
        notes.extend(
            errors.first().map(|error| format!("{name}, {interface:?}: the first error is: {error}")),
        );
        let mut cells = vec![name.to_owned(), format!("{interface:?}")];
        cells.extend([samples().count(), errors.len()].map(|count| count.to_string()));
        for samples in classes {
            cells.push(percentiles(samples.iter().map(|sample| sample.latency).collect(), 99));
        }
        row(&cells);
    }
    notes.extend(open_loop::lag_note(name, streams.iter().flatten()));
    Ok(notes)
}
