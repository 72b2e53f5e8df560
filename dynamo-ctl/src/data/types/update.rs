//! Prepares an update of a counter, set or map, and predicts its result for a dry run.

use dynamo_client::{Client, ConvergentOptions, DataType, OperationError};
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::update::{Contents, Expiry, Operation, TtlCondition};

use crate::args::data_args::{KeyLocation, WriteArgs};
use crate::cluster::buckets::{known, linearizable_buckets};
use crate::data::types::errors::of_operation;
use crate::dump::collection::noun;
use crate::prelude::*;

/// Whether an operation for this type can work on these contents.
pub(crate) fn check_type(contents: &Contents, wanted: DataType) -> Result<(), OperationError> {
    match (contents, contents.data_type()) {
        (_, Some(held)) if held != wanted => Err(OperationError::WrongType(held)),
        (Contents::Siblings(siblings), _) => Err(OperationError::Siblings(*siblings)),
        (Contents::Value(value, _), _) if !is_integer(value) => Err(OperationError::NotAnInteger),
        _ => Ok(()),
    }
}

/// Merged totals may exceed 64 bits.
fn is_integer(value: &Value) -> bool {
    let text = String::from_utf8_lossy(value.as_bytes());
    text.parse::<i128>().is_ok_and(|number| number.to_string() == text)
}

/// Machine-readable output of --dry-run.
#[derive(Debug, Serialize)]
struct WouldUpdate {
    verb: &'static str,
    #[serde(flatten)]
    location: KeyLocation,
}

pub(crate) fn options(app: &App, r: Option<u8>, write: &WriteArgs) -> ConvergentOptions {
    let mut options = ConvergentOptions::default().with_timeout(app.timeout());
    options.r = r;
    options.w = write.w;
    options.strict = write.strictness.wanted();
    options.durability = write.durability;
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

pub(crate) fn type_of(operation: &Operation) -> DataType {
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
