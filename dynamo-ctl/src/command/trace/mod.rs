//! `trace`: reads or writes a key, and shows each step of the request.

mod update;

use dynamo_client::{Client, Failure, GetOptions, Precondition, PutOptions};
use dynamo_ops::trace;
use dynamo_types::level::Durability;
use dynamo_types::wire::trace::Trace as PlainTrace;
use dynamo_types::wire::update::{Operation, TtlCondition};

use crate::args::condition;
use crate::args::data_args::{KeyLocation, Place, Strictness, WriteArgs};
use crate::args::replacement::{EmptyInput, Replacement};
use crate::cluster::buckets::linearizable_buckets;
use crate::data::types::errors;
use crate::data::types::update::{dry_run, expire, options};
use crate::data::write::print_dry_run;
use crate::prelude::*;
use crate::schema::trace::{EventForm, LEGEND, events, is_convergent, rounds};
use crate::schema::verdict::TraceOutcome;
use crate::stdio;
use crate::units::{duration_or_none, format_micros};

/// Read or write a key, and time each replica and the quorum.
///
/// The request runs like any other. The trace is printed when the coordinator has finished, which with slow
/// nodes is later than a client would get its response. The value itself is not printed.
///
/// A conditional write, or a request in a linearizable bucket, shows the phases of its consensus rounds. With
/// --update or --context-in, only the last phase is shown.
///
/// --increment and the options for members and fields update a counter, set or map. In a last-writer-wins
/// bucket that has two phases: the coordinator reads R replicas, then replicates the result to W.
///
/// A read that finds nothing exits 0. A failed request exits as the untraced command would.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("conditional").args(["if_absent", "if_match"]).requires("put")))]
#[command(group(clap::ArgGroup::new("write").args(update::FLAGS).arg("put").multiple(true)))]
pub(super) struct Trace {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    /// Write this value instead of reading: a literal, `-` for standard input, or @FILE for the contents of a
    /// file.
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true, conflicts_with_all = update::FLAGS)]
    put: Option<OsString>,
    /// With --put: treat the value as a literal, even if it is `-` or starts with @.
    #[arg(long, requires = "put")]
    literal: bool,
    #[command(flatten)]
    operations: update::UpdateArgs,
    #[command(flatten)]
    place: Place,
    /// Read quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT", conflicts_with = "put")]
    r: Option<u8>,
    /// With a write: write quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT", requires = "write")]
    w: Option<u8>,
    #[command(flatten)]
    strictness: Strictness,
    /// With a write: write durability, synced or buffered [default: bucket setting].
    #[arg(long, value_name = "LEVEL", requires = "write")]
    durability: Option<Durability>,
    /// With a write: time to live, or `none` for no expiry [default: bucket setting].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none, requires = "write")]
    ttl: Option<Duration>,
    /// With --put: read the key first, and replace its current versions.
    #[arg(short, long, conflicts_with = "context_in", requires = "put")]
    update: bool,
    /// With --put: replace the versions covered by the context in this file; `-` for standard input.
    #[arg(long, value_name = "FILE", requires = "put")]
    context_in: Option<PathBuf>,
    #[command(flatten)]
    condition: condition::Condition,
    /// With a write: show where it would go, without writing.
    #[arg(short = 'n', long, requires = "write")]
    dry_run: bool,
}

impl Subcommand for Trace {
    const EFFECT: Effect = Effect::changes::<EventForm>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::ConditionFalse]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl trace cart:42",
        "dynamo-ctl trace cart:42 --r 3 --strict",
        "dynamo-ctl trace cart:42 --put milk --update",
        "dynamo-ctl trace leader --put alice --if-absent --ttl 10s",
        "dynamo-ctl trace -b shop cart:7 --add-member bread",
        "dynamo-ctl trace cart:42 -o jsonl | jq -c 'select(.counts == false) | {node, note}'",
    ];

    fn is_read_only(&self) -> bool {
        self.put.is_none() && self.operations.is_empty()
    }

    fn shape(&self) -> Option<&'static str> {
        Some("trace --put")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let traced = match &self.put {
            Some(value) => self.write(app, &key, value).await?,
            None if self.operations.is_empty() => Some(self.read(app, &key).await?),
            None => self.update(app, &key).await?,
        };
        // A dry run has no trace.
        let Some((client, trace)) = traced else { return Ok(Exit::Ok) };
        let document = self.document(&client, &key, &trace)?;
        let after =
            if document.items.is_empty() { Vec::new() } else { vec![String::new(), LEGEND.to_owned()] };
        app.output.document_with_footer(&document, &after)?;
        trace.result?;
        Ok(Exit::Ok)
    }
}

/// A finished request, with or without consensus.
struct Traced {
    coordinator: NodeId,
    owners: Vec<NodeId>,
    needed: u8,
    is_consensus: bool,
    /// Whether it has several phases, each with a quorum.
    has_phases: bool,
    events: Vec<EventForm>,
    verdict: TraceOutcome,
    result: Result<(), Problem>,
}

fn problem(failure: &Failure) -> Problem {
    let failed = Problem::new(Exit::of_failure(failure), failure.code(), failure.to_string());
    Problem { outcome: failure.outcome().into(), ..failed }
}

impl Trace {
    async fn read(&self, app: &mut App, key: &Key) -> Result<(Client, Traced), Stop> {
        let client = app.client().await?;
        let trace = if self.is_linearizable(app, &client).await {
            self.consensus(app, &client, key, None, Operation::Get).await?
        } else {
            self.plain(&client, trace::get(&client, &self.place.bucket, key, &self.get_options(app)).await?)
        };
        Ok((client, trace))
    }

    /// Asks the fastest member. False if it cannot tell, since a plain trace works in any bucket.
    async fn is_linearizable(&self, app: &mut App, client: &Client) -> bool {
        let bucket = client.map().bucket_named(&self.place.bucket).map(|(id, _)| id);
        linearizable_buckets(app, client).await.zip(bucket).is_some_and(|(all, bucket)| all.contains(&bucket))
    }

    fn plain(&self, client: &Client, trace: PlainTrace) -> Traced {
        Traced {
            events: events(&trace, self.put.is_some(), &client.map()),
            verdict: TraceOutcome::of(&trace),
            result: trace.result.as_ref().map(|_| ()).map_err(problem),
            coordinator: trace.coordinator,
            owners: trace.owners,
            needed: trace.needed,
            is_consensus: false,
            has_phases: false,
        }
    }

    async fn consensus(
        &self,
        app: &App,
        client: &Client,
        key: &Key,
        precondition: Option<Precondition>,
        operation: Operation,
    ) -> Result<Traced, Problem> {
        let conditions = Vec::from_iter(precondition);
        let options = condition::options(app);
        let trace =
            trace::apply(client, &self.place.bucket, key, conditions, vec![operation], &options).await?;
        Ok(Traced {
            events: rounds(&trace, false, &client.map()),
            verdict: TraceOutcome::of_update(&trace),
            result: trace.result.as_ref().map_err(problem).and_then(|updated| condition::check(key, updated)),
            coordinator: trace.proposer,
            owners: trace.owners,
            needed: trace.needed,
            is_consensus: true,
            has_phases: true,
        })
    }

    /// Updates a counter, set or map, unless it is a dry run.
    async fn update(&self, app: &mut App, key: &Key) -> Result<Option<(Client, Traced)>, Stop> {
        let bucket = &self.place.bucket;
        let mut operations = self.operations.to_operations();
        let client = app.client_for_writes(self.dry_run).await?;
        let quorum =
            WriteArgs { w: self.w, strictness: self.strictness.clone(), durability: self.durability };
        let options = options(app, self.r, &quorum);
        if self.dry_run {
            dry_run(app, &client, bucket, key, &operations, &options).await?;
            return Ok(None);
        }
        operations.extend(expire(self.ttl, TtlCondition::Always));
        let advise = |problem| errors::with_advice(problem, &operations, self.r);
        let trace = trace::apply_convergent(&client, bucket, key, operations.clone(), &options).await;
        let trace = trace.map_err(|error| advise(error.into()))?;
        let result = trace.result.as_ref().map_err(|failure| advise(problem(failure)));
        let result = result.and_then(|updated| errors::check(bucket, key, updated));
        let traced = Traced {
            events: rounds(&trace, is_convergent(&trace), &client.map()),
            verdict: TraceOutcome::of_typed_update(&trace, result.as_ref().err()),
            result,
            coordinator: trace.proposer,
            is_consensus: !is_convergent(&trace),
            has_phases: true,
            owners: trace.owners,
            needed: trace.needed,
        };
        Ok(Some((client, traced)))
    }

    fn get_options(&self, app: &App) -> GetOptions {
        GetOptions { r: self.r, strict: self.strictness.wanted(), timeout: Some(app.timeout()) }
    }

    /// Runs a traced put. Returns `None` for a dry run.
    async fn write(
        &self,
        app: &mut App,
        key: &Key,
        argument: &OsString,
    ) -> Result<Option<(Client, Traced)>, Stop> {
        let (value, given) =
            stdio::value_and_context(argument, self.literal, self.context_in.as_deref()).await?;
        let client = app.client_for_writes(self.dry_run).await?;
        let bucket = &self.place.bucket;
        if self.dry_run {
            let location = KeyLocation::of(&client, bucket, key)?;
            print_dry_run(&mut app.output, "put", location, value.len())?;
            return Ok(None);
        }
        let empty = EmptyInput::of(argument, self.literal, &value);
        let replacement = Replacement {
            bucket,
            key,
            given,
            update: self.update,
            ttl: self.ttl,
            condition: &self.condition,
            empty,
        };
        let (context, time_to_live) =
            replacement.resolve(&client, &self.get_options(app), &mut app.output).await?;
        let precondition = self.condition.precondition();
        if precondition.is_some() || (context.is_none() && self.is_linearizable(app, &client).await) {
            let trace =
                self.consensus(app, &client, key, precondition, condition::put(value, self.ttl)).await?;
            return Ok(Some((client, trace)));
        }
        let options = PutOptions {
            context,
            w: self.w,
            strict: self.strictness.wanted(),
            durability: self.durability,
            time_to_live,
            timeout: Some(app.timeout()),
        };
        let trace = self.plain(&client, trace::put(&client, bucket, key, value, &options).await?);
        Ok(Some((client, trace)))
    }

    fn document(
        &self,
        client: &Client,
        key: &Key,
        trace: &Traced,
    ) -> Result<Document<TraceHead, EventForm>, Problem> {
        let map = client.map();
        let verdict = trace.verdict.clone();
        let location = KeyLocation::of(client, &self.place.bucket, key)?;
        // Each phase of a round has a quorum, and only the last one decides.
        let is_decided =
            |problem: &Problem| matches!(problem.exit, Exit::ConditionFalse | Exit::Conflict | Exit::Refused);
        let is_undecided =
            trace.has_phases && trace.result.as_ref().is_err_and(|problem| !is_decided(problem));
        let quorum = trace.events.iter().rfind(|event| event.step == "quorum");
        let quorum_us = if is_undecided { None } else { quorum.map(|event| event.at_us) };
        let (request, letter) = match &self.put {
            Some(_) => ("put", "W"),
            None if self.operations.is_empty() => ("get", "R"),
            None => ("update", "W"),
        };
        let size = if trace.is_consensus { "majority" } else { letter };
        let coordinator = map.name_of(trace.coordinator);
        let answered = quorum_us.map_or_else(
            || "quorum not reached".to_owned(),
            |us| format!("quorum reached in {}", format_micros(us)),
        );
        let lines = vec![
            format!(
                "{request} {}  {}  {size}={}  coordinator {coordinator}",
                preview(key.as_bytes(), 40),
                location.line(),
                trace.needed
            ),
            format!("{}; {answered}", verdict.line()),
        ];
        let head = TraceHead {
            request,
            location,
            coordinator,
            owners_asked: trace.owners.iter().map(|node| map.name_of(*node)).collect(),
            needed: trace.needed,
            quorum_us,
            took_us: trace.events.iter().map(|event| event.at_us).max().unwrap_or(0),
            verdict,
        };
        Ok(Document { kind: "trace", head, lines, items: trace.events.clone() })
    }
}

/// Machine-readable summary of the request.
#[derive(Debug, Serialize)]
struct TraceHead {
    request: &'static str,
    #[serde(flatten)]
    location: KeyLocation,
    coordinator: String,
    /// The owners according to the coordinator's metadata.
    owners_asked: Vec<String>,
    /// R, W or the majority.
    needed: u8,
    /// The time to reach the quorum; null if it was not reached.
    quorum_us: Option<u64>,
    took_us: u64,
    verdict: TraceOutcome,
}
