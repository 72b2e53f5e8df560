//! Runs and checks seeds, and prints how to reproduce a failure.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use dynamo_sim::coverage::{Coverage, REQUIRED_IN_RACES};
use dynamo_sim::mutant::{Mutant, PastBug};
use dynamo_sim::options::Options;
use dynamo_sim::run::{Report, run};
use dynamo_sim::trace::Trace;

/// Runs simulated clusters, each from one seed, and checks what their clients saw.
#[derive(Debug, Parser)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of its own on the command line")]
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
    /// Run each seed longer and with more faults.
    #[arg(long)]
    rough: bool,
    /// Focus each seed on conditional writes.
    #[arg(long)]
    conditional: bool,
    /// Focus each seed on counters, sets and maps.
    #[arg(long)]
    typed: bool,
    /// Put latency between the zones of each seed, and let whole zones fail.
    #[arg(long)]
    zones: bool,
    /// Change the replication factor in each seed.
    #[arg(long)]
    replicas: bool,
    /// Race all kinds of writes in each seed, on a healthy cluster under planned maintenance.
    #[arg(long, conflicts_with_all = ["conditional", "typed", "zones", "replicas", "events"])]
    races: bool,
    /// Overload a link or a disk in each seed, and check that service returns.
    #[arg(long, conflicts_with_all = ["conditional", "typed", "zones", "replicas", "events", "races"])]
    overload: bool,
    /// Impair one node in each seed, and check that 99.9% of requests take at most 300 ms.
    #[arg(long, conflicts_with_all = ["conditional", "typed", "zones", "replicas", "events", "races", "overload"])]
    gray: bool,
    /// Give each seed local quorums, with one to three sites.
    #[arg(long, conflicts_with_all = ["conditional", "typed", "zones", "replicas", "races", "overload", "gray"])]
    sites: bool,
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

impl Cli {
    fn needs_faults(&self) -> bool {
        self.conditional || self.typed || self.zones || self.replicas
    }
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
    let (mut events, mut violations, mut coverage) = (0, 0, Coverage::default());
    let (mut runs, began) = (0_u64, Instant::now());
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
    let mut missing = coverage.missing();
    missing.retain(|what| if REQUIRED_IN_RACES.contains(what) { !cli.needs_faults() } else { !cli.races });
    if is_batch && !cli.overload && !cli.gray && !cli.sites && cli.mutant.is_none() && !missing.is_empty() {
        writeln!(out, "never happened in this batch: {}", missing.join(", "))?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(if violations > 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn run_one(cli: &Cli, seed: u64) -> Report {
    let mut options = match cli.mutant {
        Some(mutant) => Options::for_mutant(seed, mutant),
        None if cli.sites => Options::with_sites(seed),
        None if cli.gray => Options::with_gray_failure(seed),
        None if cli.races => Options::with_races(seed),
        None if cli.overload => Options::with_overload(seed, None),
        None if cli.needs_faults() => Options::with_faults(seed),
        None => Options::of_seed(seed),
    };
    if cli.replicas {
        options = options.changing_replicas();
    }
    if cli.zones {
        options = options.across_zones();
    }
    if cli.rough {
        options = options.rougher();
    }
    if cli.conditional {
        options = options.focused_on_updates();
    }
    if cli.typed {
        options = options.focused_on_types();
    }
    cli.revert.iter().for_each(|bug| bug.enable(&mut options.setup.config.flaws));
    options.events_max = cli.events.unwrap_or(options.events_max);
    run(options, Trace::keeping(if cli.trace { usize::MAX } else { 0 }))
}
