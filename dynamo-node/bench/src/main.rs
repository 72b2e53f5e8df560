//! dynamo-bench: what a put and a get cost on this machine, beside the least that the same work can cost, beside etcd and Redis,
//! and beside another build of this store.
//!
//! ```console
//! $ cargo build --release -p dynamo-node -p dynamo-bench && target/release/dynamo-bench
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `options` | what is measured: systems, workloads, rounds |
//! | `workload` | which key each operation touches |
//! | `system/` | one cluster of three under load, and how it is spoken to |
//! | `baseline/` | three nodes that do nothing but the work |
//! | `load` | a closed loop or a fixed rate, and how long each operation took |
//! | `cost` | what processes have used: CPU, memory, disk |
//! | `report` | the table |
//! | `wide_area/` | a separate run on three distant zones |
//!
//! Rounds are interleaved: each system gets its turn in each round, so that a machine which slows down slows all of them down.
//! Only what was measured in one run is comparable.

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

// The baseline's nodes use what the store uses.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// What went wrong, in words.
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
            // Whatever runs is stopped, and its directory removed, when the measurement is dropped.
            _ = tokio::signal::ctrl_c() => Err("interrupted; all servers are stopped".into()),
        }
    })
}
