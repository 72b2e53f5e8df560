//! `dynamo-bench compare`: the ratio of two builds' CPU per operation.
//!
//! Memory layout moves a result by several percent. So each run has its own copies of the programs and its own
//! processes, including the load generator, and the builds take turns to start first.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::BoxError;
use crate::options::Locations;
use crate::report::{cpu_ratio, print_line};
use crate::system::process::Process;
use crate::workload::Workload;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The directory with the dynamo-node to compare with.
    #[arg(long, value_name = "DIR")]
    before: PathBuf,
    /// The workload to run, which must consist of plain puts and gets.
    #[arg(long)]
    workload: Workload,
    /// Number of runs, each of eight rounds of 300 ms.
    #[arg(long, value_name = "COUNT", default_value_t = 10, value_parser = clap::value_parser!(u32).range(2..))]
    runs: u32,
    #[command(flatten)]
    locations: Locations,
}

pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    if options.workload.is_conditional() || options.workload.is_typed() {
        return Err("the cas, counter and set workloads do not run on the --before build".into());
    }
    let new = &options.locations.programs()?;
    let old = &options.before;
    let mut ratios = Vec::new();
    for number in 0..options.runs {
        ratios.push(if number % 2 == 0 {
            run(options, old, new).await?.recip()
        } else {
            run(options, new, old).await?
        });
    }
    print_line(&summary(&ratios));
    Ok(())
}

/// The CPU per operation of `first` divided by that of `second`.
async fn run(options: &Options, first: &Path, second: &Path) -> Result<f64, BoxError> {
    let scratch = options.locations.scratch()?;
    let directory = scratch.path();
    for (from, to) in [(first, "first"), (second, "second")] {
        let from = from.join("dynamo-node");
        let to = directory.join(to);
        fs::create_dir(&to)?;
        fs::copy(&from, to.join("dynamo-node"))
            .map_err(|error| format!("cannot copy {}: {error}", from.display()))?;
    }
    let program = directory.join("first/dynamo-bench");
    fs::copy(std::env::current_exe()?, &program)?;
    rustix::fs::sync();

    let workload = options.workload.to_possible_value().ok_or("the workload has no name")?;
    let mut command = Command::new(program);
    command.args([
        "--system",
        "dynamo",
        "--workload",
        workload.get_name(),
        "--rounds",
        "8",
        "--duration",
        "300ms",
    ]);
    command.arg("--before").arg(directory.join("second")).arg("--dir").arg(directory);
    let mut process = Process::spawn_with_stderr(&mut command, &directory.join("report"))?;
    while process.is_running()? {
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let report = process.log()?;
    cpu_ratio(&report).ok_or_else(|| format!("a run measured no CPU ratio:\n{report}").into())
}

/// The geometric mean, and the standard error of the logarithms.
#[expect(clippy::cast_precision_loss, reason = "there are few runs")]
fn summary(ratios: &[f64]) -> String {
    let runs = ratios.len() as f64;
    let logarithms = ratios.iter().map(|ratio| ratio.ln());
    let mean = logarithms.clone().sum::<f64>() / runs;
    let variance = logarithms.map(|logarithm| (logarithm - mean).powi(2)).sum::<f64>() / (runs - 1.0);
    format!("{:.3}, give or take {:.3}, from {runs} runs", mean.exp(), (variance / runs).sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reciprocal_ratios_cancel() {
        assert_eq!(summary(&[2.0, 0.5]), "1.000, give or take 0.693, from 2 runs");
    }
}
