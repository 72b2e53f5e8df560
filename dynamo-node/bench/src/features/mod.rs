//! `dynamo-bench features`: what each feature costs, relative to a plain get or put through the same interface.
//!
//! | module | purpose |
//! |---|---|
//! | `catalogue` | the features, as request templates |
//! | `inputs` | fills the templates from a seed |
//! | `subject` | the systems under test, and their data |
//! | `native`, `web`, `resp` | send a request through the Rust client, HTTP or the Redis protocol |
//! | `table` | compares, sorts and prints the costs |

mod catalogue;
mod inputs;
mod native;
mod resp;
mod subject;
mod table;
mod web;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;

use self::catalogue::{Feature, Shape};
use self::inputs::{Inputs, Size};
use self::subject::Subject;
use self::table::{Row, UnitCost};
use crate::BoxError;
use crate::cost::{Cost, reaped_cpu};
use crate::options::{Locations, turn};
use crate::report::{BEFORE, STORE, machine, print_error, print_line};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Measure only the features whose interface or request contains one of these texts.
    #[arg(value_name = "TEXT")]
    filters: Vec<String>,
    /// The seed of all keys and values [default: random].
    #[arg(long)]
    seed: Option<u64>,
    /// The keys in a small bucket. A large one has ten times as many.
    #[arg(long, value_name = "COUNT", default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(10..=1_000_000))]
    keys: u32,
    /// For how long each request is repeated.
    #[arg(long, value_name = "DURATION", default_value = "500ms", value_parser = turn)]
    duration: Duration,
    /// A directory with other programs to measure and compare with.
    #[arg(long, value_name = "DIR")]
    before: Option<PathBuf>,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let features = catalogue::select(&options.filters)?;
    let seed = options.seed.unwrap_or_else(|| fastrand::u64(..));
    let sizes = Size::both(options.keys);
    let scratch = options.locations.scratch()?;
    let directory = scratch.path();
    print_line(&format!("{}; seed {seed}; small: {}; large: {}", machine(), sizes[0], sizes[1]));

    let mut store = Subject::dynamo(&options.locations.programs()?, &directory.join("store")).await?;
    let mut before = match &options.before {
        Some(programs) => Some(Subject::dynamo(programs, &directory.join("before")).await?),
        None => None,
    };
    let mut rivals = Subject::rivals(directory).await?;
    for subject in rivals.iter_mut().chain(&mut before).chain([&mut store]) {
        for size in sizes {
            subject.load(&mut Inputs::new(seed, size)).await?;
        }
    }

    let mut rows = Vec::new();
    let mut failures = 0;
    for (number, &feature) in (1..).zip(&features) {
        print_error(&format!("{number}/{} {feature}", features.len()));
        for size in sizes {
            // One failure must not discard the other measurements.
            let cost_on = async |subject: &mut Subject, name: &str| {
                let cost = unit_cost(subject, feature, Inputs::new(seed, size), options.duration).await;
                cost.inspect_err(|error| print_error(&format!("{name}, {}: {error}", size.name))).ok()
            };
            let Some(cost) = cost_on(&mut store, STORE).await else {
                failures += 1;
                continue;
            };
            let mut row = Row { feature, size: size.name, cost, before: None, rival: None };
            if let Some(before) = &mut before {
                // An earlier build may lack the feature.
                row.before = cost_on(before, BEFORE).await;
            }
            if let Some(rival) = rivals.iter_mut().find(|rival| rival.has(feature)) {
                let name = rival.name();
                row.rival = cost_on(rival, name).await.map(|cost| (name, cost));
                failures += u32::from(row.rival.is_none());
            }
            rows.push(row);
        }
    }
    table::print(&rows);
    if failures > 0 {
        return Err(format!("{failures} measurements failed and are missing; their errors are above").into());
    }
    Ok(())
}

/// Repeats a request for a turn, one at a time. A request that uses up its data runs once.
async fn unit_cost(
    subject: &mut Subject,
    feature: Feature,
    inputs: Inputs,
    turn: Duration,
) -> Result<UnitCost, BoxError> {
    let mut inputs = inputs.for_feature(feature);
    subject.prepare(feature, &mut inputs).await?;
    let runs_once = feature.data.is_consumed();
    if !runs_once && feature.shape != Shape::Bucket {
        subject.run(feature, &mut inputs).await?;
    }
    let processes = subject.processes();
    let cost = || Cost::of(&processes);
    let before = Cost::when_idle(cost, turn).await;
    let tools_before = reaped_cpu();
    let began = Instant::now();
    let mut requests = 0;
    while requests == 0 || (!runs_once && began.elapsed() < turn) {
        subject.run(feature, &mut inputs).await?;
        requests += 1;
    }
    let took = began.elapsed();
    let used = Cost::when_idle(cost, turn).await.since(before);
    let cpu = used.cpu + reaped_cpu().saturating_sub(tools_before);
    Ok(UnitCost::new(took, cpu, used.written_bytes, requests * inputs.keys_per_request(feature)))
}
