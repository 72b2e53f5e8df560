//! `dynamo-bench faults`: what clients see while one node is impaired, or a burst of writes fills a link.
//!
//! | module | purpose |
//! |---|---|
//! | `fault` | the faults, and a cluster whose first node can have them |
//! | `requests` | the mix of commands, through Redis ports and the Rust client |
//! | `bursts` | large writes between three sites |
//!
//! Each case has a new cluster and new clients, so that none remembers an earlier fault.

mod bursts;
mod fault;
mod requests;

use std::time::Duration;

use clap::{Args, ValueEnum};
use dynamo_types::quantity;
use futures_util::future::join_all;
use tokio::time::Instant;

use self::bursts::Burst;
use self::fault::{Fault, Lan};
use self::requests::{Class, Clients, STREAMS};
use super::open_loop::{self, slowest};
use crate::BoxError;
use crate::options::Locations;
use crate::report::{begin_table, machine, print_line, row};

const OBJECTIVE: Duration = Duration::from_millis(300);

/// The time between two requests of one row.
const INTERVAL: Duration = Duration::from_millis(25);

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The faults of one node [default: all, unless --burst is given].
    #[arg(long = "fault", value_name = "FAULT", value_delimiter = ',')]
    faults: Vec<Fault>,
    /// The bursts between three sites [default: all, unless --fault is given].
    #[arg(long = "burst", value_name = "BURST", value_delimiter = ',')]
    bursts: Vec<Burst>,
    /// Number of nodes, of which one has the fault.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=9))]
    nodes: u8,
    /// How long each fault lasts.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = length)]
    duration: Duration,
    /// How long the load runs before each fault or burst.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = length)]
    warm_up: Duration,
    #[command(flatten)]
    locations: Locations,
}

fn length(text: &str) -> Result<Duration, String> {
    let duration = quantity::duration(text).map_err(|error| error.to_string())?;
    let allowed = Duration::from_secs(1)..=Duration::from_mins(30);
    if allowed.contains(&duration) { Ok(duration) } else { Err("it must be from 1s to 30m".to_owned()) }
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let (faults, bursts) = match (options.faults.as_slice(), options.bursts.as_slice()) {
        ([], []) => (Fault::value_variants(), Burst::value_variants()),
        chosen => chosen,
    };
    print_line(&machine());
    if !faults.is_empty() {
        begin_table(
            &format!("One of {} nodes has a fault for {:?}", options.nodes, options.duration),
            &["fault", "client", "class", "requests", "unknown", "other errors", "over 300 ms", "slowest"],
        );
    }
    let mut notes = Vec::new();
    for &fault in faults {
        notes.extend(measure_fault(options, fault).await?);
    }
    if !bursts.is_empty() {
        begin_table(
            "SETs through one of three sites, with round trips of 40 ms",
            &["burst", "SETs", "links", "ok", "refused", "unknown", "slowest"],
        );
    }
    for &burst in bursts {
        let samples = burst.measure(&name(&burst), &options.locations, options.warm_up).await?;
        notes.extend(open_loop::lag_note(&name(&burst), &samples));
    }
    if !notes.is_empty() {
        print_line(&format!("\n- {}", notes.join("\n- ")));
    }
    Ok(())
}

/// Prints the rows of a fault, and returns notes on them.
async fn measure_fault(options: &Options, fault: Fault) -> Result<Vec<String>, BoxError> {
    let lan = Lan::start(&options.locations, options.nodes.into(), fault).await?;
    let clients = Clients::connect(&lan.rig.cluster, fault.keys()).await?;
    let began = Instant::now();
    let period = began + options.warm_up..began + options.warm_up + options.duration;
    let stagger = INTERVAL / u32::try_from(STREAMS.len())?;
    let streams = STREAMS.into_iter().zip(0..).map(async |((interface, class), position)| {
        let times = open_loop::every(INTERVAL, began + stagger * position..period.end);
        let mut samples = open_loop::send(times, |number| clients.send(interface, class, number)).await;
        samples.retain(|sample| sample.due >= period.start);
        samples
    });
    let (impaired, streams) = tokio::join!(lan.impair(fault, period.clone()), join_all(streams));
    impaired?;
    let mut notes = Vec::new();
    for ((interface, class), samples) in STREAMS.iter().zip(&streams) {
        let labels = [name(&fault), format!("{interface:?}"), class.name().to_owned()];
        let failed = samples.iter().filter(|sample| sample.error.is_some());
        let (unknown, others): (Vec<_>, Vec<_>) =
            failed.partition(|sample| sample.is_unknown && *class != Class::Get);
        for (kind, failed) in [("unknown outcome", &unknown), ("other error", &others)] {
            let error = failed.iter().find_map(|sample| sample.error.as_ref());
            notes.extend(error.map(|error| format!("{}: the first {kind} is: {error}", labels.join(", "))));
        }
        let late = samples.iter().filter(|sample| sample.latency > OBJECTIVE).count();
        let counts = [samples.len(), unknown.len(), others.len(), late].map(|count| count.to_string());
        row(&[labels.as_slice(), &counts, &[slowest(samples)]].concat());
    }
    notes.extend(open_loop::lag_note(&name(&fault), streams.iter().flatten()));
    Ok(notes)
}

fn name(case: &impl ValueEnum) -> String {
    case.to_possible_value().map_or_default(|value| value.get_name().to_owned())
}
