//! Runs and checks seeds, and prints how to reproduce a failure.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use dynamo_sim::coverage::Coverage;
use dynamo_sim::mutant::{Mutant, PastBug};
use dynamo_sim::options::{Options, Presets};
use dynamo_sim::run::{Report, run};
use dynamo_sim::trace::Trace;

/// Runs simulated clusters, each from one seed, and checks what their clients saw.
#[derive(Debug, Parser)]
#[command(version, about)]
struct Cli {
    /// Run this seed only.
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Number of seeds to run.
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// First seed.
    #[arg(long, default_value_t = 0)]
    start: u64,
    /// Print a trace of every run.
    #[arg(long)]
    trace: bool,
    #[command(flatten)]
    presets: Presets,
    /// Inject this bug, which a check should catch.
    #[arg(long, value_parser = mutant)]
    mutant: Option<Mutant>,
    /// Bring these fixed bugs back, to measure how soon ordinary seeds find them.
    #[arg(long, value_delimiter = ',')]
    revert: Vec<PastBug>,
    /// Stop injecting faults after this many events.
    #[arg(long)]
    events: Option<u64>,
    /// Continue after a violation.
    #[arg(long)]
    keep_going: bool,
    /// Print only violations and totals.
    #[arg(long, short)]
    quiet: bool,
}

fn mutant(name: &str) -> Result<Mutant, String> {
    let known: Vec<&str> = Mutant::ALL.iter().map(|(_, name, _)| *name).collect();
    Mutant::named(name).ok_or_else(|| format!("unknown mutant; expected one of {}", known.join(", ")))
}

/// The status that a shell reports for a process that SIGPIPE ended. An interrupted batch has not passed.
const BROKEN_PIPE: u8 = 141;

fn main() -> ExitCode {
    match run_all(&Cli::parse(), &mut io::stdout().lock()) {
        Ok(code) => code,
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::from(BROKEN_PIPE),
        Err(error) => {
            _ = writeln!(io::stderr(), "cannot write the report: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run_all(cli: &Cli, out: &mut impl Write) -> io::Result<ExitCode> {
    let seeds = cli.seed.map_or(cli.start..cli.start + cli.seeds, |seed| seed..seed + 1);
    let is_batch = seeds.end - seeds.start > 1;
    let mut events = 0;
    let mut violations = 0;
    let mut coverage = Coverage::default();
    let mut runs = 0_u64;
    let began = Instant::now();
    for seed in seeds {
        let report = run_one(cli, seed);
        if !report.violations.is_empty() || !cli.quiet {
            writeln!(out, "{}{report}", report.trace)?;
        }
        runs += 1;
        events += report.events;
        coverage.merge(&report.coverage);
        violations += u64::from(!report.violations.is_empty());
        if violations > 0 && !cli.keep_going {
            return Ok(ExitCode::FAILURE);
        }
    }
    let ms = began.elapsed().as_millis().max(1);
    writeln!(
        out,
        "{runs} seeds, {events} events, {} events per second\n{coverage}",
        u128::from(events) * 1_000 / ms
    )?;
    if is_batch {
        writeln!(out, "operations checked in runs with faults: {}%", coverage.checked_percent())?;
        writeln!(
            out,
            "commits that warned of a loss: {}, of which {} lost no write",
            coverage.times("commit warned of a loss"),
            coverage.times("commit warned needlessly")
        )?;
        writeln!(
            out,
            "writes before those commits: {}, of which {} were said to be at risk, and {} were lost",
            coverage.times("write preceded a forced commit"),
            coverage.times("write lay in a period at risk"),
            coverage.times("write lost in a period at risk")
        )?;
        writeln!(
            out,
            "outages of one node: {}, in which {} of {} updates through other nodes had an unknown outcome",
            coverage.times("raced through an outage"),
            coverage.times("update beside an outage had an unknown outcome"),
            coverage.times("update sent beside an outage")
        )?;
        writeln!(out, "{}", coverage.latencies)?;
        write!(out, "{}", coverage.pairs)?;
        if coverage.latencies.miss_objective() {
            writeln!(out, "VIOLATION: fewer than 99.9% of those took at most 300 ms")?;
            violations += 1;
        }
    }
    let missing = coverage.missing();
    if is_batch && cli.presets.are_open() && cli.mutant.is_none() && !missing.is_empty() {
        writeln!(out, "never happened in this batch: {}", missing.join(", "))?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(if violations > 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn run_one(cli: &Cli, seed: u64) -> Report {
    let mut options = match cli.mutant {
        Some(mutant) => Options::for_mutant(seed, mutant),
        None => Options::draw(seed, cli.presets),
    };
    cli.revert.iter().for_each(|bug| bug.enable(&mut options.setup.config.flaws));
    options.events_max = cli.events.unwrap_or(options.events_max);
    run(options, Trace::keeping(if cli.trace { usize::MAX } else { 0 }))
}
