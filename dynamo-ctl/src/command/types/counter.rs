//! `counter add`, `get` and `compact`.

use dynamo_client::{Client, DataType, GetOptions, Precondition};
use dynamo_ops::trace::inspect;
use dynamo_types::key::Value;
use dynamo_types::wire::inspect::{Element, Inspection};
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::update::{Contents, Operation};

use super::read::{Source, TypedRead};
use super::write::Target;
use crate::args::condition;
use crate::args::data_args::Place;
use crate::data::read::not_found;
use crate::data::types::errors::{check, of_operation};
use crate::data::types::update::check_type;
use crate::prelude::*;
use crate::stdio;

/// Room for a number and the white space around it.
const AMOUNT_BYTES_MAX: usize = 1024;

/// Add to a counter, and print the sum.
///
/// A missing key counts from 0, and a key that holds a decimal integer counts from that. An acknowledged
/// increment counts exactly once. After exit status 7 it counts once or not at all, so do not repeat it.
///
/// In a last-writer-wins bucket, increments merge and need no majority. During a failover or a network
/// partition, two clients may therefore see the same sum. In other buckets they need a majority; use a
/// linearizable one for identifiers and stock.
#[derive(Debug, Args)]
pub(super) struct CounterAdd {
    #[command(flatten)]
    target: Target,
    /// The amount, which may be negative; `-` for standard input.
    #[arg(value_name = "AMOUNT", default_value = "1", allow_negative_numbers = true)]
    amount: String,
}

impl Subcommand for CounterAdd {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl counter add -b shop visits",
        "dynamo-ctl counter add -b shop visits -5",
        "dynamo-ctl keys | wc -l | dynamo-ctl counter add -b shop scanned -",
        "test $(dynamo-ctl counter add -b shop logins:ada --ttl 1m --keep-ttl) -le 10",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.target.key()?;
        let text = match self.amount.as_str() {
            "-" => stdio::text(Path::new("-"), AMOUNT_BYTES_MAX).await?,
            amount => amount.to_owned(),
        };
        let amount = text.trim().parse().map_err(|_| {
            Problem::usage(format!("invalid amount `{}`", preview(text.trim().as_bytes(), 40)))
                .because("expected a whole number that fits into 64 bits")
        })?;
        self.target.update(app, &key, Operation::Increment(amount)).await
    }
}

/// Print the value of a counter.
///
/// Exits 4 if the key does not exist, and 5 if it does not hold an integer.
#[derive(Debug, Args)]
pub(super) struct CounterGet {
    #[command(flatten)]
    source: Source,
    /// Print 0 if the key does not exist.
    #[arg(long)]
    or_zero: bool,
}

#[derive(Debug, Serialize)]
struct CounterValue<'a> {
    #[serde(flatten)]
    found: &'a TypedRead,
    /// A string, because JSON numbers lose precision beyond 53 bits.
    value: &'a str,
}

impl Subcommand for CounterGet {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl counter get -b shop visits", "dynamo-ctl counter get -b shop refunds --or-zero"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let found = self.source.read(app, DataType::String).await?;
        if !self.or_zero {
            found
                .must_exist()
                .map_err(|problem| problem.with_hint("--or-zero prints 0 for a missing key"))?;
        }
        let value = digits(&found.contents);
        app.output.summary(
            "counter",
            CounterValue { found: &found, value: &value },
            vec![value.clone()],
            &value,
        )?;
        Ok(Exit::Ok)
    }
}

fn digits(contents: &Contents) -> String {
    match contents {
        Contents::Value(value, _) => String::from_utf8_lossy(value.as_bytes()).into_owned(),
        _ => "0".to_owned(),
    }
}

/// Fold a counter's per-node totals into one value.
///
/// A counter keeps one total for each start of each node that has incremented it, so a long-lived one grows
/// with restarts. Compacting keeps the value and the expiry, and needs a majority of the key's replicas.
///
/// It resets the key as a put does, which drops any increment that this majority has not received. The command
/// therefore repairs the key first, and refuses while a node is unreachable or holds a hint for the key.
#[derive(Debug, Args)]
pub(super) struct CounterCompact {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
    /// Compact even if increments on other nodes may be lost.
    #[arg(long)]
    force: bool,
    /// Count the totals and run the checks, without compacting.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Debug, Serialize)]
struct Compacted {
    bucket: Name,
    key: JsonBytes,
    /// The value before it was compacted.
    value: String,
    totals: u64,
    dry_run: bool,
}

impl Subcommand for CounterCompact {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] =
        &["dynamo-ctl counter compact -b shop visits --dry-run", "dynamo-ctl counter compact -b shop visits"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let bucket = &self.place.bucket;
        let key = self.place.key(&self.key)?;
        let client = app.client_for_writes(self.dry_run).await?;
        let inspection = inspect(&client, bucket, &key, Some(app.timeout())).await?;
        if !self.force {
            check_nothing_is_pending(app, &client.map(), &inspection).await?;
        }
        let merged = &inspection.merged;
        if merged.contents == Contents::Absent {
            return Err(not_found(&key, bucket).into());
        }
        check_type(&merged.contents, DataType::String).map_err(|error| of_operation(bucket, &key, error))?;
        let totals = merged.entries.iter().filter(|entry| matches!(entry.element, Element::Total(_)));
        let totals = totals.count() as u64;
        let value = digits(&merged.contents);
        if totals > 0 && !self.dry_run {
            self.compact(app, &client, &key).await?;
        }
        let name = preview(key.as_bytes(), 80);
        let line = match (totals, self.dry_run) {
            (0, _) => format!("`{name}` is {value}, and has no totals to fold"),
            (_, true) => format!("would fold {} of `{name}` into {value}", count(totals, "total")),
            (_, false) => format!("folded {} of `{name}` into {value}", count(totals, "total")),
        };
        let head = Compacted {
            bucket: bucket.clone(),
            key: key.as_bytes().into(),
            value,
            totals,
            dry_run: self.dry_run,
        };
        app.output.document(&Document::plain("compacted", head, vec![line]))?;
        Ok(Exit::Ok)
    }
}

impl CounterCompact {
    async fn compact(&self, app: &App, client: &Client, key: &Key) -> Result<(), Problem> {
        let bucket = &self.place.bucket;
        if !self.force {
            // Read repair spreads increments that only one owner has.
            let r = Some(client.map().quorum.n());
            let timeout = Some(app.timeout());
            client.get_any(bucket, key, &GetOptions { r, strict: Some(true), timeout }).await?;
        }
        // Any rewrite makes the sum a plain value. The condition keeps a deleted key from being created.
        let rewrite = vec![Operation::Append(Value::from(""))];
        let updated =
            client.apply(bucket, key, vec![Precondition::Present], rewrite, &condition::options(app)).await;
        let updated = updated.map_err(|error| match Problem::from(error) {
            problem if problem.exit == Exit::Unknown => problem.with_hint("it is safe to compact again"),
            problem => problem,
        })?;
        if updated.is_applied { check(bucket, key, &updated) } else { Err(not_found(key, bucket)) }
    }
}

/// Fails if a node may hold increments that the owners lack.
async fn check_nothing_is_pending(
    app: &mut App,
    map: &ClusterMap,
    inspection: &Inspection,
) -> Result<(), Problem> {
    let mut cause = inspection.replicas.iter().find_map(|replica| match &replica.stored {
        Err(why) => Some(format!("{} did not respond: {why}", map.name_of(replica.node))),
        Ok(_) if replica.is_owner => None,
        Ok(_) => Some(format!("{} holds a hint or an old copy of the key", map.name_of(replica.node))),
    });
    // A read of "all N" would cover only some owners of a longer list.
    let n = map.quorum.n();
    let owners = inspection.replicas.iter().filter(|replica| replica.is_owner).count();
    if u8::try_from(owners).is_ok_and(|owners| map.quorum.scale(n, owners) < owners) {
        let has_sites = app.client().await.is_ok_and(|client| client.site().is_some());
        let why = if has_sites {
            "a read cannot collect the increments of other sites, so this always needs --force"
        } else {
            "the replication factor of the key is changing; see `dynamo-ctl cluster show`"
        };
        cause = Some(why.to_owned());
    }
    // Any member may be a fallback on the other side of a partition. A client certificate cannot see which are down.
    if cause.is_none()
        && app.check_may_monitor().is_ok()
        && let Ok(members) = Members::find(app).await
    {
        let down = members.members().find(|node| node.liveness == Some(Liveness::Down));
        cause = down.map(|node| format!("{} is down", node.name));
    }
    cause.map_or(Ok(()), |cause| {
        Err(Problem::new(Exit::Refused, "increments-pending", "compacting now could lose increments")
            .because(cause)
            .with_hint("wait until all nodes are up and `dynamo-ctl hint list` is empty, or pass --force"))
    })
}
