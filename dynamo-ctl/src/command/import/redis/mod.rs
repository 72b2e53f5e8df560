//! `import redis://`: copies the keys of a Redis server, or compares them with the cluster's.

mod fill;
mod filter;
mod fingerprint;
mod fit;
mod history;
mod info;
mod phases;
mod plan;
mod read;
mod session;
mod source;
mod target;
mod transfer;
mod writer;

use std::time::Instant;

use self::filter::Filter;
use self::history::History;
use self::info::ServerInfo;
use self::phases::Phases;
use self::source::Source;
use self::transfer::Transfer;
use super::Import;
use super::tally::Tally;
use crate::bulk::apply::ImportOptions;
use crate::bulk::policy::Policy;
use crate::cluster::site_lag::SiteLag;
use crate::dump::databases::RedisPort;
use crate::prelude::*;

/// Deadlines this close count as equal. Those computed from a remaining TTL vary with the latency.
const DEADLINE_TOLERANCE_MS: u64 = 2_000;

/// A put's TTL counts from the sender's clock, which also decides what has expired.
const SKEW_MAX_MS: u64 = 10_000;

/// The options for a Redis source.
#[derive(Debug, Default, PartialEq, Eq, Args)]
#[command(next_help_heading = "Redis source")]
pub(super) struct RedisArgs {
    /// Compare both sides without writing, and name every key that differs.
    #[arg(long, conflicts_with_all = ["dry_run", "delete"])]
    pub(super) verify: bool,
    /// Also delete the keys that the source does not have. To delete over nine tenths of a bucket, name its database in the URL.
    #[arg(long)]
    delete: bool,
    /// Do not ask before deleting keys, or before overwriting what applications have changed.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    filter: Filter,
    /// Read the password from this file [default: the variable `REDISCLI_AUTH`].
    #[arg(long, value_name = "FILE")]
    redis_password_file: Option<PathBuf>,
    /// The CA certificates of the source, in PEM [default: the system's].
    #[arg(long, value_name = "FILE")]
    redis_ca: Option<PathBuf>,
    /// A client certificate for the source, in PEM.
    #[arg(long, value_name = "FILE", requires = "redis_key")]
    redis_cert: Option<PathBuf>,
    /// The private key of that certificate, in PEM.
    #[arg(long, value_name = "FILE", requires = "redis_cert")]
    redis_key: Option<PathBuf>,
}

impl RedisArgs {
    pub(super) fn refuse_for_files(&self) -> Result<(), Problem> {
        if *self == Self::default() {
            return Ok(());
        }
        Err(Problem::usage(
            "--verify, --delete, --yes, --match, --exclude and the --redis options need a redis:// URL; nothing was changed",
        )
        .with_hint("to compare a file with the cluster, use --dry-run; to select keys, use `export --prefix`"))
    }
}

pub(super) async fn run(args: &Import, url: &str, app: &mut App) -> Result<Exit, Stop> {
    refuse_file_options(args)?;
    let began = Instant::now();
    let is_read_only = args.dry_run || args.redis.verify;
    let source = Source::new(url, &args.redis)?;
    let client = app.client_for_writes(is_read_only).await?;
    let members = Members::find(app).await?;
    let port = RedisPort::find(&members).await?;
    check_local_clock(port.clock_offset_ms)?;
    let mut connection = source.connect(source.database.unwrap_or(0)).await?;
    let info = ServerInfo::fetch(&mut connection).await?;
    info.check()?;
    let clock = info.clock(&mut connection, port.clock_offset_ms, &mut app.output).await;
    let commands = if args.dry_run {
        info::unsupported_commands(&mut connection, &mut app.output).await
    } else {
        Vec::new()
    };
    let mut tally = Tally::new(args.resume_state(&client)?, None, is_read_only, args.only_failures);
    tally.summary.verify = args.redis.verify;
    if args.bucket.is_none() {
        port.check_known().map_err(|problem| {
            problem.with_hint(
                "try again when it is up, or name the bucket: redis://HOST:PORT/DATABASE --bucket NAME",
            )
        })?;
    }
    let mut targets = target::choose(&info, source.database, args.bucket.as_ref(), &port, &mut app.output)?;
    target::describe(&members, &client, &mut targets).await?;
    SiteLag::check(app, &client).await.warn(&mut app.output, "the comparison with the source").await;
    let mut misfits = Vec::new();
    if args.dry_run {
        misfits.extend(fit::commands(&commands, &args.redis.filter, &mut app.output));
        misfits.extend(fit::eviction(&info, &targets, &mut app.output));
        tally.summary.unsupported_commands = commands;
    }
    if info.is_nearly_full() && info.eviction_policy().is_some() {
        app.output.note("the source is near its maxmemory, so reading it can evict keys; to avoid that, raise the limit or read a replica");
    }

    let options = ImportOptions {
        policy: Policy::Update,
        dry_run: is_read_only,
        deadline_tolerance_ms: Some(DEADLINE_TOLERANCE_MS),
        ..args.options(app, None)
    };
    let mut transfer = Transfer::new(args, client.clone(), options, tally, info.keys(&targets), &app.output);
    let history = History::new(&members, client.clone(), app.timeout(), port.clock_offset_ms);
    let phases = Phases {
        args,
        source: &source,
        info: &info,
        clock,
        members: &members,
        client,
        history,
        transfer: &mut transfer,
    };
    let result = Box::pin(phases.run(app, &targets)).await;
    misfits.extend(transfer.hyperloglogs.take().map(|(example, keys)| fit::hyperloglogs(&example, keys)));
    misfits.extend(targets.iter().filter_map(|target| transfer.nearly_full.misfit(target, !is_read_only)));
    let mut tally = transfer.finish(&mut app.output)?;
    tally.finish(began.elapsed(), result.is_ok())?;
    // After a refusal, "nothing to import" would mislead.
    if result.is_ok() || tally.summary.lines > 0 || !app.output.format().is_table() {
        tally.print(&mut app.output)?;
    }
    match result {
        Err(Stop::Problem(problem)) => Err(tally.summary.with_outcome(*problem).into()),
        result => result.and_then(|()| exit_status(&tally, misfits, &mut app.output)),
    }
}

fn refuse_file_options(args: &Import) -> Result<(), Problem> {
    let unsuitable = [
        ("--resume", args.resume.is_some()),
        ("--allow-partial", args.allow_partial),
        ("--deleted", args.deleted),
        ("--if-absent", args.policy.policy() == Policy::IfAbsent),
        ("--siblings", args.policy.policy() == Policy::Siblings),
        ("a format or column option", args.format.is_given()),
    ];
    unsuitable.into_iter().find(|(_, is_given)| *is_given).map_or(Ok(()), |(option, _)| {
        Err(Problem::usage(format!("{option} does not apply to a Redis source; nothing was changed"))
            .with_hint(
                "each run makes the cluster's keys equal to the source's, and writes only the differences",
            ))
    })
}

fn check_local_clock(offset_ms: i64) -> Result<(), Problem> {
    if offset_ms.unsigned_abs() <= SKEW_MAX_MS {
        return Ok(());
    }
    let skew = format_duration(offset_ms.unsigned_abs());
    Err(Problem::new(
        Exit::Refused,
        "refused",
        format!("this machine's clock differs from the cluster's by {skew}; nothing was changed"),
    )
    .because("keys would expire at the wrong time")
    .with_hint("synchronise the clocks, or run the import on a node"))
}

/// Misfits fail only a dry run.
fn exit_status(tally: &Tally, misfits: Vec<Problem>, output: &mut Output) -> Result<Exit, Stop> {
    let summary = &tally.summary;
    if summary.is_interrupted {
        output.interrupted("run the same command again; it writes only the differences");
        return Ok(Exit::Interrupted);
    }
    let mut misfits = misfits.into_iter();
    let is_check = summary.dry_run && !summary.verify;
    let fatal = if is_check && tally.first_failure.is_none() { misfits.next() } else { None };
    for misfit in misfits {
        output.note(&format!("{}; {}", misfit.error, misfit.hint.unwrap_or_default()));
    }
    let problem = match (&tally.first_failure, fatal) {
        (None, None) => return Ok(Exit::Ok),
        (None, Some(misfit)) => misfit,
        (Some(first), _) => {
            let outcome = match (summary.verify, summary.dry_run) {
                (true, _) => "differ",
                (_, true) => "would not be imported",
                _ => "were not imported",
            };
            let error = format!("{} of {} keys {outcome}", summary.failed, summary.lines);
            let hint = first.hint.as_deref().unwrap_or("run the same command again");
            Problem::new(Exit::Partly, "import-partial", error).because(first.describe()).with_hint(hint)
        }
    };
    Err(summary.with_outcome(problem).into())
}
