//! `export`: every key of a bucket with all of its siblings, as JSON lines.

mod job;
mod partial;
mod resume;
mod sink;
mod source;

use std::sync::Arc;
use std::time::Instant;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::interval;

use self::job::{Job, Reader};
use self::resume::ExportCheckpoint;
use self::sink::{Counters, ExportOutcome, Sink};
use self::source::Source;
use crate::app::Origin;
use crate::args::data_args::{Place, ReadArgs};
use crate::bulk::checkpoint;
use crate::bulk::flow::ThroughputMeter;
use crate::bulk::pace;
use crate::bulk::window::Window;
use crate::cluster::bucket_list;
use crate::cluster::buckets::known;
use crate::cluster::site_lag::SiteLag;
use crate::dump::databases::RedisPort;
use crate::dump::line::Header;
use crate::output::{Format, Shape};
use crate::prelude::*;
use crate::progress::{Display, Mode};
use crate::random::random;
use crate::stdio;

/// Maximum pages queued for the sink.
const QUEUE_CAPACITY: usize = 2;

/// Interval between progress updates.
const TICK: Duration = Duration::from_millis(100);

/// Export keys with all their siblings as JSON lines.
///
/// Reads the keys in pages, each merged from a quorum of replicas as in `get`; --r sets the quorum. `import`
/// reads the result back. Contexts and vector clocks belong to the cluster and are not exported.
///
/// Each line holds a key with all its siblings, tombstones included: value, expiry, and when and where it was
/// written. Bytes are {"utf8": ...} or {"base64": ...}. The first line is a header. The last line lists
/// anything that could not be read; in that case the exit status is 3. It is also 3, and the export counts as
/// incomplete, if too few members respond to confirm the list of all buckets.
///
/// The first sibling of a conflict lists the common ancestors in its `conditions`, and `import` restores them.
///
/// A counter is exported as its number. A set has `members` and a map has `fields` instead of a value.
///
/// --format redis writes commands for `redis-cli --pipe` instead. Without --bucket it exports every database of
/// the Redis port. A key with siblings is left out, and the exit status is then 3. See dynamo-migration(7).
///
/// --from-node exports what one node stores, including its hints, without a quorum. It works on a node that was
/// removed from the cluster, and needs an admin certificate. The values may be outdated; `import` skips the keys that were deleted since.
///
/// --resume keeps a checkpoint, from which the same command continues. Once the export is complete, the
/// command starts a new one. A --to FILE is truncated to the checkpoint, so it gets every key once. After a
/// crash, standard output may repeat the keys of the last second; `import` recognises them.
///
/// Only its owner can read an export, even a file that standard output is redirected to.
///
/// A --to FILE is written as FILE.partial and renamed at the end, so with --force the old export stays until
/// the new one is complete. Two exports cannot write to the same file.
#[derive(Debug, Args)]
pub(super) struct Export {
    #[command(flatten)]
    place: Place,
    /// Export every bucket.
    #[arg(long)]
    all_buckets: bool,
    /// Read only the store of the node at this address, even if it was removed.
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["resume", "format", "r", "strict"])]
    from_node: Option<String>,
    /// Only keys with this prefix.
    #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
    prefix: OsString,
    /// Only this partition. May be given more than once.
    #[arg(long = "partition", value_name = "NUMBER")]
    partitions: Vec<u32>,
    /// The file to write; `-` for standard output.
    #[arg(long, value_name = "FILE", default_value = "-")]
    to: PathBuf,
    /// The format to write.
    #[arg(long, value_name = "FORMAT", default_value = "jsonl")]
    format: ExportFormat,
    /// Replace an existing file.
    #[arg(long)]
    force: bool,
    /// Keep a checkpoint in this file, and continue from it.
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    #[command(flatten)]
    read: ReadArgs,
    /// Maximum keys per second, such as 500/s.
    #[arg(long, value_name = "RATE", value_parser = pace::rate)]
    rate: Option<f64>,
    /// Maximum keys in flight [default: 128; up to 2048 across distant zones].
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=4096))]
    concurrency: Option<u16>,
    /// Progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum, Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
enum ExportFormat {
    /// JSON lines, for `import`.
    #[default]
    Jsonl,
    /// Commands for `redis-cli --pipe`.
    Redis,
}

impl Subcommand for Export {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Conflict, Exit::Quorum, Exit::Refused]];
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl export > backup.jsonl",
        "dynamo-ctl export --all-buckets --to backup.jsonl --resume backup.checkpoint --force",
        "dynamo-ctl export --bucket carts --prefix cart: | dynamo-ctl import --profile staging",
        "dynamo-ctl export --from-node 192.0.2.3:7400 --all-buckets --to node-3.jsonl",
        "dynamo-ctl export --format redis --to keys.resp",
        "dynamo-ctl export --partition 7 --rate 500/s | jq -r 'select(.siblings | length > 1) .key.utf8'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let is_explicit = app.origin("output") == Origin::Flag;
        if is_explicit && app.output.format != Some(Format::Jsonl) {
            return Err(Problem::usage("export supports only -o jsonl").into());
        }
        if app.output.filter.is_some() || app.output.shape != Shape::default() {
            let error = "export does not support --jq, --columns, --sort-by or --no-headers";
            return Err(Problem::usage(error)
                .with_hint("use `dynamo-ctl export | jq` to transform the output")
                .into());
        }
        if self.to == Path::new("-") {
            stdio::make_stdout_private()?;
        }
        let source = match &self.from_node {
            Some(address) => Source::node(app, address).await?,
            None => Source::Cluster(app.client().await?),
        };
        let port = match self.format {
            ExportFormat::Jsonl => None,
            ExportFormat::Redis => Some(RedisPort::find(&Members::find(app).await?).await?),
        };
        let mut unconfirmed = port.as_ref().and_then(|port| port.check_known().err());
        let databases = port.map(|port| port.buckets);
        let is_all =
            self.all_buckets || (databases.is_some() && app.subcommand_origin("bucket") != Origin::Flag);
        if let Some(client) = source.client()
            && (is_all || client.map().bucket_named(&self.place.bucket).is_none())
        {
            unconfirmed = bucket_list::confirm(client).await.err().or(unconfirmed);
        }
        let map = source.map();
        let buckets = self.buckets(app, &map, databases.as_deref());
        let buckets = buckets.map_err(|not_found| unconfirmed.take().unwrap_or(not_found))?;
        let fresh = self.begin(&map, buckets, source.purge_epochs(app).await)?;
        let unconfirmed = if is_all { unconfirmed } else { None };
        let state = self.resume_state(fresh, &mut app.output)?;
        let jobs = state.jobs(map.partitions.count());
        let counters = Arc::new(Counters::of(&state, &jobs));
        let mut sink = Sink::open(state, self.resume.clone(), app.output.is_terminal, Arc::clone(&counters))?;
        sink.may_lack_buckets = unconfirmed.is_some();
        let window = Window::new(self.concurrency, self.rate, source.farthest_rtt());
        let lag = match source.client() {
            Some(client) => Some(SiteLag::check(app, client).await),
            None => None,
        };
        let reader = Reader {
            source,
            map,
            databases,
            options: self.read.options(app),
            prefix: self.prefix()?,
            window,
            pace: self.rate.map(|rate| pace::RateLimiter::new(Some(rate)).into()),
            began: Instant::now(),
        };
        app.interrupt.handle();
        let result = self.copy(app, reader, jobs, sink, &counters).await?;
        if let Some(lag) = lag {
            lag.warn(&mut app.output, "this export").await;
        }
        self.exit_status(app, result, unconfirmed)
    }
}

impl Export {
    /// The decoded --prefix.
    fn prefix(&self) -> Result<bytes::Bytes, Problem> {
        let decoded = self.place.key_encoding.decode(&self.prefix);
        decoded.map_err(|cause| Problem::usage("invalid prefix").because(cause))
    }

    /// Loads the checkpoint to resume from. Starts a new one if there is none, or if its export is complete.
    fn resume_state(
        &self,
        fresh: ExportCheckpoint,
        output: &mut Output,
    ) -> Result<ExportCheckpoint, Problem> {
        let saved = match &self.resume {
            Some(path) => checkpoint::load::<ExportCheckpoint>(path)?,
            None => None,
        };
        if let Some(saved) = &saved {
            saved.check_matches(&fresh)?;
        }
        let is_over = saved.as_ref().is_some_and(|saved| saved.is_finished && saved.is_whole());
        let resumable = if is_over { None } else { saved };
        match resumable {
            Some(saved) => Ok(saved),
            None if fresh.file.as_ref().is_some_and(|file| file.exists()) && !self.force => {
                let file = self.to.display();
                Err(Problem::new(Exit::Refused, "file-exists", format!("{file} already exists")).with_hint(
                    if is_over {
                        "that export is complete; move the file, or use --force to start over and \
                         replace it"
                    } else {
                        "use --force to replace it, or --resume with its checkpoint to continue it"
                    },
                ))
            }
            None => {
                if is_over {
                    output.note("the checkpointed export is complete; starting a new one");
                }
                Ok(fresh)
            }
        }
    }

    /// The buckets to export. `databases` are those of the Redis port, if the export is for Redis.
    fn buckets(
        &self,
        app: &mut App,
        map: &ClusterMap,
        databases: Option<&[Name]>,
    ) -> Result<Vec<Name>, Problem> {
        let all = map.buckets.values().map(|bucket| bucket.name.clone());
        let is_named = !self.all_buckets && app.subcommand_origin("bucket") == Origin::Flag;
        match databases {
            Some(databases) if !is_named => {
                let served: Vec<Name> = all.filter(|name| databases.contains(name)).collect();
                if served.is_empty() {
                    return Err(Problem::new(
                        Exit::NotFound,
                        "not-found",
                        "no database of the Redis port has been written",
                    )
                    .with_hint("to export another bucket, name it with --bucket"));
                }
                Ok(served)
            }
            None if self.all_buckets => Ok(all.collect()),
            _ => {
                let name = known(map, &self.place.bucket)?.1.name.clone();
                if databases.is_some_and(|databases| !databases.contains(&name)) {
                    app.output.note(&format!(
                        "bucket {name} is not a Redis database; choose one with `redis-cli -n`"
                    ));
                }
                Ok(vec![name])
            }
        }
    }

    fn begin(
        &self,
        map: &ClusterMap,
        buckets: Vec<Name>,
        purge_epochs: Vec<u64>,
    ) -> Result<ExportCheckpoint, Problem> {
        let count = map.partitions.count();
        if let Some(index) = self.partitions.iter().find(|partition| **partition >= count) {
            return Err(Problem::usage(format!("partition {index} does not exist"))
                .because(format!("this cluster has {count}, numbered from 0")));
        }
        let bucket_ids = buckets.iter().map(|name| Ok(known(map, name)?.0.to_string()));
        let header = Header {
            bucket_ids: bucket_ids.collect::<Result<_, Problem>>()?,
            purge_epochs,
            export: format!("{:032x}", u128::from_be_bytes(random()?)),
            cluster: map.name.to_string(),
            buckets,
            prefix: self.prefix()?.as_ref().into(),
            partitions: (!self.partitions.is_empty()).then(|| self.partitions.clone()),
            began: format_timestamp(now_ms()),
        };
        let file = (self.to != Path::new("-")).then(|| self.to.clone());
        let mut state = ExportCheckpoint::new(map.cluster, header, file);
        state.format = self.format;
        Ok(state)
    }

    /// Runs the workers and the sink to completion.
    async fn copy(
        &self,
        app: &mut App,
        reader: Reader,
        jobs: Vec<Job>,
        sink: Sink,
        counters: &Counters,
    ) -> Result<ExportOutcome, Stop> {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let is_to_stdout = self.to == Path::new("-");
        let mut writing = tokio::task::spawn_blocking(move || sink.run(receiver));
        let mut workers = JoinSet::new();
        let queue = Arc::new(std::sync::Mutex::new(jobs.into_iter().collect()));
        let reader = Arc::new(reader);
        for _ in 0..reader.window.requests {
            workers.spawn(job::work(Arc::clone(&reader), Arc::clone(&queue), sender.clone()));
        }
        drop(sender);
        let began = Instant::now();
        let mut meter = ThroughputMeter::default();
        // A progress bar would garble records that are printed to the same terminal.
        let shares_terminal = is_to_stdout && app.output.is_terminal;
        let mode = if shares_terminal { Mode::None } else { self.progress.quiet_unless_terminal() };
        let mut display = Display::new(mode, &app.output);
        let mut tick = interval(TICK);
        let interrupt = app.interrupt.clone();
        let mut is_interrupted = false;
        let result = loop {
            tokio::select! {
                result = &mut writing => break result,
                () = interrupt.signalled(), if !is_interrupted => {
                    is_interrupted = true;
                    workers.abort_all();
                }
                () = stdio::stdout_closed(), if is_to_stdout => return Err(Stop::ClosedPipe),
                _ = tick.tick() => {
                    let flow = meter.read("export", began.elapsed(), counters.totals(), false);
                    display.show(&flow, &mut app.output)?;
                }
            }
        };
        let flow = meter.read("export", began.elapsed(), counters.totals(), true);
        display.show(&flow, &mut app.output)?;
        display.clear();
        let result = result.map_err(|error| {
            Problem::new(Exit::Other, "internal", "the export failed unexpectedly").because(error.to_string())
        })??;
        Ok(ExportOutcome { is_interrupted, ..result })
    }

    fn exit_status(
        &self,
        app: &mut App,
        result: ExportOutcome,
        unconfirmed: Option<Problem>,
    ) -> Result<Exit, Stop> {
        let resume_hint = match &self.resume {
            Some(path) => format!("run the same command with --resume {} to continue", path.display()),
            None if self.from_node.is_some() => "repeat the export to try the missing parts again".to_owned(),
            None => "use --resume FILE to make an export resumable".to_owned(),
        };
        if let Some(path) = &result.partial_path {
            let file = self.to.display();
            let path = path.display();
            app.output.note(&format!("{file} is unchanged; the partial export is in {path}"));
        }
        if result.is_interrupted {
            let records = result.end.records;
            app.output.interrupted(&format!("{records} keys were exported; {resume_hint}"));
            return Ok(Exit::Interrupted);
        }
        let Some(first) = result.first_missing else {
            if let Some(problem) = unconfirmed {
                let error = "the known buckets were exported, but others may be missing: their list was not confirmed";
                return Err(Problem {
                    exit: Exit::Partly,
                    code: "export-partial",
                    error: error.to_owned(),
                    ..problem
                }
                .into());
            }
            app.output.detail(&format!("{} keys were exported", result.end.records));
            return Ok(Exit::Ok);
        };
        let partitions = result.end.partitions_missing;
        let keys = result.end.keys_missing;
        let what = format!("{partitions} partitions and {keys} keys are missing");
        Err(Problem::new(Exit::Partly, "export-partial", what).because(first).with_hint(resume_hint).into())
    }
}
