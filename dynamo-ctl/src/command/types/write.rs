//! Runs one operation on a counter, set or map, and reports it.

use dynamo_client::Client;
use dynamo_client::conditional::{Expiry, TtlCondition};
use dynamo_client::types::{
    Contents, ConvergentOptions, DataType, Operation, OperationError, Output as Reply,
};
use shared::map::ConflictPolicy;

use super::errors::{check, of_operation, with_advice};
use super::read::check_type;
use crate::command::place::{KeyLocation, Place, WriteArgs, known, linearizable_buckets};
use crate::consent::announce_key;
use crate::dump::collection::noun;
use crate::prelude::*;
use crate::units::duration_or_none;

// The key to update, and how.
#[derive(Debug, Args)]
pub(super) struct Target {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
    /// Replicas to read first, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT")]
    r: Option<u8>,
    #[command(flatten)]
    write: WriteArgs,
    /// Set the whole key's time to live, or `none` for no expiry [default: unchanged; for a new key, the
    /// bucket setting].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none)]
    ttl: Option<Duration>,
    /// With --ttl: set it only if the key has none.
    #[arg(long, requires = "ttl")]
    keep_ttl: bool,
    /// Check the key's type and show where it would be updated, without writing.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

/// Machine-readable result of an update.
#[derive(Debug, Serialize)]
struct UpdateReport {
    bucket: Name,
    key: JsonBytes,
    #[serde(rename = "type")]
    data_type: &'static str,
    #[serde(flatten)]
    result: Outcome,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    /// The sum. It is a string, because JSON numbers lose precision beyond 53 bits.
    Value(String),
    /// How many members or fields were new.
    Added(i64),
    /// How many of the members or fields existed.
    Removed(i64),
}

/// Machine-readable output of --dry-run.
#[derive(Debug, Serialize)]
struct WouldUpdate {
    verb: &'static str,
    #[serde(flatten)]
    location: KeyLocation,
}

impl Target {
    /// Decodes the key. Callers do this first, so that an invalid key fails before any input is read.
    pub(super) fn key(&self) -> Result<Key, Problem> {
        self.place.key(&self.key)
    }

    pub(super) async fn update(&self, app: &mut App, key: &Key, operation: Operation) -> Result<Exit, Stop> {
        let (client, bucket) = (app.client_for_writes(self.dry_run).await?, &self.place.bucket);
        let options = options(app, self.r, &self.write);
        if self.dry_run {
            return dry_run(app, &client, bucket, key, &[operation], &options).await;
        }
        let (data_type, is_removal) = (type_of(&operation), operation.is_removal());
        if is_removal {
            announce_key(&mut app.output, &client.map().name, "remove entries of", bucket, key);
        }
        let condition = if self.keep_ttl { TtlCondition::HasNoTtl } else { TtlCondition::Always };
        let operations: Vec<_> = std::iter::once(operation).chain(expire(self.ttl, condition)).collect();
        let updated = client.apply_convergent(bucket, key, operations.clone(), &options).await;
        let updated = updated.map_err(|error| with_advice(error.into(), &operations, self.r))?;
        check(bucket, key, &updated)?;
        let Some(&Ok(Reply::Integer(number))) = updated.results.first() else {
            return Err(unexpected_response().after_change().into());
        };
        let (entries, name) = (count(number.unsigned_abs(), noun(data_type)), preview(key.as_bytes(), 80));
        let (result, line) = match data_type {
            DataType::Counter => (Outcome::Value(number.to_string()), number.to_string()),
            _ if is_removal => (Outcome::Removed(number), format!("removed {entries} from `{name}`")),
            _ => (Outcome::Added(number), format!("added {entries} to `{name}`")),
        };
        if app.output.format.is_some() || data_type == DataType::Counter {
            let done = UpdateReport {
                bucket: bucket.clone(),
                key: key.as_bytes().into(),
                data_type: data_type.name(),
                result,
            };
            app.output.summary("updated", done, vec![line], &number.to_string())?;
        } else if is_removal && number == 0 {
            app.output.note(&line);
        } else {
            app.output.detail(&line);
        }
        Ok(Exit::Ok)
    }
}

pub(in crate::command) fn options(app: &App, r: Option<u8>, write: &WriteArgs) -> ConvergentOptions {
    let mut options = ConvergentOptions::default().with_timeout(app.timeout());
    (options.r, options.w) = (r, write.w);
    (options.strict, options.durability) = (write.strictness.wanted(), write.durability);
    options
}

/// The operation for --ttl.
pub(crate) fn expire(ttl: Option<Duration>, condition: TtlCondition) -> Option<Operation> {
    ttl.map(|ttl| Operation::Expire(Expiry::from_time_to_live_ms(Some(in_ms(ttl))), condition))
}

/// Checks that the key's type and the bucket allow the update, and prints what it would do.
pub(crate) async fn dry_run(
    app: &mut App,
    client: &Client,
    bucket: &Name,
    key: &Key,
    operations: &[Operation],
    options: &ConvergentOptions,
) -> Result<Exit, Stop> {
    let get = dynamo_client::GetOptions { r: options.r, strict: options.strict, timeout: options.timeout };
    let contents = Contents::of(&client.get_any(bucket, key, &get).await?.siblings);
    let map = client.map();
    let (id, settings) = known(&map, bucket)?;
    for operation in operations {
        let data_type = type_of(operation);
        let wanted = if data_type.is_collection() { data_type } else { DataType::String };
        check_type(&contents, wanted).map_err(|error| of_operation(bucket, key, error))?;
        if data_type.is_collection()
            && operation.is_addition()
            && settings.conflict_policy != ConflictPolicy::Lww
            && linearizable_buckets(app, client).await.is_some_and(|buckets| !buckets.contains(&id))
        {
            return Err(of_operation(bucket, key, OperationError::BucketKeepsSiblings).into());
        }
    }
    let location = KeyLocation::of(client, bucket, key)?;
    let steps: Vec<String> = operations.iter().map(describe).collect();
    let lines = vec![format!("would {} in {}", steps.join(" and "), location.line())];
    app.output.document(&Document::plain("dry-run", WouldUpdate { verb: "update", location }, lines))?;
    Ok(Exit::Ok)
}

fn type_of(operation: &Operation) -> DataType {
    match operation {
        Operation::AddMembers(_) | Operation::RemoveMembers(_) => DataType::Set,
        Operation::SetFields(_) | Operation::RemoveFields(_) => DataType::Map,
        _ => DataType::Counter,
    }
}

fn describe(operation: &Operation) -> String {
    let (verb, number) = match operation {
        Operation::Increment(by) => return format!("add {by} to the counter"),
        Operation::AddMembers(members) => ("add", members.len()),
        Operation::SetFields(fields) => ("set", fields.len()),
        Operation::RemoveMembers(names) | Operation::RemoveFields(names) => ("remove", names.len()),
        _ => return "update the key".to_owned(),
    };
    format!("{verb} {}", count(number as u64, noun(type_of(operation))))
}
