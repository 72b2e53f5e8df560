//! Runs one operation on a counter, set or map, and reports it.

use dynamo_client::DataType;
use dynamo_types::wire::update::{Operation, Output as Reply, TtlCondition};

use crate::app::consent::announce_key;
use crate::args::data_args::{Place, WriteArgs};
use crate::data::types::errors::{check, with_advice};
use crate::data::types::update::{dry_run, expire, options, type_of};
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

impl Target {
    /// Decodes the key. Callers do this first, so that an invalid key fails before any input is read.
    pub(super) fn key(&self) -> Result<Key, Problem> {
        self.place.key(&self.key)
    }

    pub(super) async fn update(&self, app: &mut App, key: &Key, operation: Operation) -> Result<Exit, Stop> {
        let client = app.client_for_writes(self.dry_run).await?;
        let bucket = &self.place.bucket;
        let options = options(app, self.r, &self.write);
        if self.dry_run {
            return dry_run(app, &client, bucket, key, &[operation], &options).await;
        }
        let data_type = type_of(&operation);
        let is_removal = operation.is_removal();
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
        let entries = count(number.unsigned_abs(), noun(data_type));
        let name = preview(key.as_bytes(), 80);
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
