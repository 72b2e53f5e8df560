//! `trace`: reads or writes a key, and shows each step of the request.

use dynamo_client::conditional::{Operation, Precondition};
use dynamo_client::{Client, ClientError, Failure, GetOptions, PutOptions};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use shared::level::Durability;
use shared::wire::control::{Query, Report};
use shared::wire::trace::Trace as PlainTrace;

use crate::command::place::{KeyLocation, Place, Strictness};
use crate::command::put::{condition, would_write};
use crate::form::trace::{EventForm, LEGEND, events, rounds};
use crate::form::verdict::Verdict;
use crate::prelude::*;
use crate::stdio;
use crate::text::preview;
use crate::units::{duration_or_none, micros_for_people};

/// Read or write a key, and show each replica's response and when the quorum was reached.
///
/// The request runs like any other. The trace is printed when the coordinator has finished, which with slow
/// nodes is later than a client would get its response. The value itself is not printed.
///
/// A conditional write, or a request in a linearizable bucket, shows the phases of its consensus rounds. With
/// --update or --context-in, only the last phase is shown.
///
/// A read that finds nothing exits 0. A failed request exits as get or put would.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("conditional").args(["if_absent", "if_match"]).requires("put")))]
pub(super) struct Trace {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    /// Write this value instead of reading: a literal, `-` for standard input, or @FILE for the contents of a
    /// file.
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    put: Option<OsString>,
    /// With --put: treat the value as a literal, even if it is `-` or starts with @.
    #[arg(long, requires = "put")]
    literal: bool,
    #[command(flatten)]
    place: Place,
    /// Read quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT", conflicts_with = "put")]
    r: Option<u8>,
    /// With --put: write quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT", requires = "put")]
    w: Option<u8>,
    #[command(flatten)]
    strictness: Strictness,
    /// With --put: write durability, synced or buffered [default: bucket setting].
    #[arg(long, value_name = "LEVEL", requires = "put")]
    durability: Option<Durability>,
    /// With --put: time to live, or `none` for no expiry [default: bucket setting].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none, requires = "put")]
    ttl: Option<Duration>,
    /// With --put: read the key first, and replace its current versions.
    #[arg(short, long, conflicts_with = "context_in", requires = "put")]
    update: bool,
    /// With --put: replace the versions covered by the context in this file; `-` for standard input.
    #[arg(long, value_name = "FILE", requires = "put")]
    context_in: Option<PathBuf>,
    #[command(flatten)]
    condition: condition::Condition,
    /// With --put: show where the value would be written, without writing it.
    #[arg(short = 'n', long, requires = "put")]
    dry_run: bool,
}

impl Verb for Trace {
    const EFFECT: Effect = Effect::changes::<EventForm>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl trace cart:42",
        "dynamo-ctl trace cart:42 --r 3 --strict",
        "dynamo-ctl trace cart:42 --put milk --update",
        "dynamo-ctl trace leader --put alice --if-absent --ttl 10s",
        "dynamo-ctl trace cart:42 -o jsonl | jq -c 'select(.counts == false) | {node, note}'",
    ];

    fn is_read_only(&self) -> bool {
        self.put.is_none()
    }

    fn shape(&self) -> Option<&'static str> {
        Some("trace --put")
    }

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let (client, trace) = match &self.put {
            None => {
                let client = app.client().await?;
                let trace = if self.is_linearizable(app, &client).await {
                    self.consensus(app, &client, &key, None, Operation::Get).await?
                } else {
                    self.plain(
                        &client,
                        client.trace_get(&self.place.bucket, &key, &self.get_options(app)).await?,
                    )
                };
                (client, trace)
            }
            Some(value) => match self.write(app, &key, value).await? {
                Some(traced) => traced,
                None => return Ok(Exit::Ok),
            },
        };
        let document = self.document(&client, &key, &trace)?;
        let after =
            if document.items.is_empty() { Vec::new() } else { vec![String::new(), LEGEND.to_owned()] };
        app.output.document_then(&document, &after)?;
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
    events: Vec<EventForm>,
    verdict: Verdict,
    result: Result<(), Problem>,
}

fn problem(failure: &Failure) -> Problem {
    let failed = Problem::new(Exit::of_failure(failure), failure.code(), failure.to_string());
    Problem { outcome: failure.outcome().into(), ..failed }
}

impl Trace {
    /// Asks the fastest member. False if it cannot tell, since a plain trace works in any bucket.
    async fn is_linearizable(&self, app: &mut App, client: &Client) -> bool {
        let map = client.map();
        let (Some((bucket, _)), Ok(observer)) = (map.bucket_named(&self.place.bucket), app.observer().await)
        else {
            return false;
        };
        let query = Query::BucketOptions;
        let mut answers: FuturesUnordered<_> =
            map.members.values().map(|member| observer.query(member.address, &query)).collect();
        loop {
            match answers.next().await {
                Some(Ok(Report::BucketOptions(all))) => {
                    return all.get(&bucket).is_some_and(|options| options.linearizable);
                }
                Some(Err(ClientError::NoNodeReachable { .. })) => {}
                _ => return false,
            }
        }
    }

    fn plain(&self, client: &Client, trace: PlainTrace) -> Traced {
        Traced {
            events: events(&trace, self.put.is_some(), &client.map()),
            verdict: Verdict::of(&trace),
            result: trace.result.as_ref().map(|_| ()).map_err(problem),
            coordinator: trace.coordinator,
            owners: trace.owners,
            needed: trace.needed,
            is_consensus: false,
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
        let (conditions, options) = (Vec::from_iter(precondition), condition::options(app));
        let trace =
            client.trace_apply(&self.place.bucket, key, conditions, vec![operation], &options).await?;
        Ok(Traced {
            events: rounds(&trace, &client.map()),
            verdict: Verdict::of_update(&trace),
            result: trace.result.as_ref().map_err(problem).and_then(|updated| condition::check(key, updated)),
            coordinator: trace.proposer,
            owners: trace.owners,
            needed: trace.needed,
            is_consensus: true,
        })
    }

    fn get_options(&self, app: &App) -> GetOptions {
        GetOptions { r: self.r, strict: self.strictness.wanted(), timeout: Some(app.timeout()) }
    }

    /// Writes, unless it is only to be said where.
    async fn write(
        &self,
        app: &mut App,
        key: &Key,
        value: &OsString,
    ) -> Result<Option<(Client, Traced)>, Stop> {
        if stdio::read_it_twice(value, self.literal, self.context_in.as_deref()) {
            return Err(Problem::usage("value and context cannot both come from standard input").into());
        }
        let value = stdio::value(value, self.literal).await?;
        let given = match &self.context_in {
            Some(path) => Some(stdio::context_in(path).await?),
            None => None,
        };
        let client = app.client_to_change(self.dry_run).await?;
        let bucket = &self.place.bucket;
        if self.dry_run {
            let whereabouts = KeyLocation::of(&client, bucket, key)?;
            would_write(&mut app.output, "put", whereabouts, value.len())?;
            return Ok(None);
        }
        let context = if self.update {
            Some(client.get(bucket, key, &self.get_options(app)).await?.context)
        } else {
            given
        };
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
            time_to_live: self.ttl,
            timeout: Some(app.timeout()),
        };
        let trace = self.plain(&client, client.trace_put(bucket, key, value, &options).await?);
        Ok(Some((client, trace)))
    }

    fn document(
        &self,
        client: &Client,
        key: &Key,
        trace: &Traced,
    ) -> Result<Document<TraceHead, EventForm>, Problem> {
        let (map, is_write) = (client.map(), self.put.is_some());
        let verdict = trace.verdict.clone();
        let whereabouts = KeyLocation::of(client, &self.place.bucket, key)?;
        // Each phase of a round has a quorum, and only the last one decides.
        let is_undecided = trace.is_consensus
            && trace.result.as_ref().is_err_and(|problem| problem.exit != Exit::ConditionFalse);
        let quorum = trace.events.iter().rfind(|event| event.step == "quorum");
        let quorum_us = quorum.filter(|_| !is_undecided).map(|event| event.at_us);
        let (request, letter) = if is_write { ("put", "W") } else { ("get", "R") };
        let size = if trace.is_consensus { "majority" } else { letter };
        let coordinator = map.name_of(trace.coordinator);
        let answered = quorum_us.map_or_else(
            || "quorum not reached".to_owned(),
            |us| format!("quorum reached in {}", micros_for_people(us)),
        );
        let lines = vec![
            format!(
                "{request} {}  {}  {size}={}  coordinator {coordinator}",
                preview(key.as_bytes(), 40),
                whereabouts.line(),
                trace.needed
            ),
            format!("{}; {answered}", verdict.line()),
        ];
        let head = TraceHead {
            request,
            whereabouts,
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

/// The request as a whole, for programs.
#[derive(Debug, Serialize)]
struct TraceHead {
    request: &'static str,
    #[serde(flatten)]
    whereabouts: KeyLocation,
    coordinator: String,
    /// The owners by the coordinator's own state.
    owners_asked: Vec<String>,
    /// R, W or the majority.
    needed: u8,
    /// Null: it never stood.
    quorum_us: Option<u64>,
    took_us: u64,
    verdict: Verdict,
}
