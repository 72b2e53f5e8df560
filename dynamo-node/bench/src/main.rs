//! Measures the cost of puts and gets, and compares it with a minimal baseline, etcd, Redis or another build.
//!
//! ```console
//! $ cargo build --release -p dynamo-node -p dynamo-bench && target/release/dynamo-bench
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `options` | the command line |
//! | `workload` | generates operations and their keys |
//! | `system/` | the three-node clusters under test, and their clients |
//! | `baseline/` | a minimal replicated store |
//! | `load` | closed-loop or fixed-rate load, and its latencies |
//! | `cost` | CPU, memory and disk usage |
//! | `report` | the result tables |
//! | `wide_area/` | a separate run on three distant zones |
//!
//! Each system takes one *turn* per round, so a slowdown of the machine affects all of them. Only figures
//! from the same run are comparable.

mod baseline;
mod cost;
mod load;
mod options;
mod report;
mod system;
mod wide_area;
mod workload;

use std::process::ExitCode;

use clap::Parser;

use crate::options::{Cli, Verb};

// Baseline nodes use the same allocator as the store.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub(crate) type Problem = Box<dyn std::error::Error + Send + Sync>;

fn main() -> ExitCode {
    let cli = Cli::parse();
    let ended = match cli.verb {
        Some(Verb::BaselineNode(node)) => baseline::run(&node),
        Some(Verb::WideArea(options)) => run(wide_area::measure(&options)),
        None => run(load::measure(&cli.options)),
    };
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            report::complain(&format!("dynamo-bench: {problem}"));
            ExitCode::FAILURE
        }
    }
}

fn run(measurement: impl Future<Output = Result<(), Problem>>) -> Result<(), Problem> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        tokio::select! {
            ended = measurement => ended,
            // Dropping the measurement stops its servers and removes their directory.
            _ = tokio::signal::ctrl_c() => Err("interrupted; all servers are stopped".into()),
        }
    })
}
