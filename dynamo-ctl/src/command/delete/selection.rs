//! The keys of a bulk delete. All are known before the first is deleted, so bad input changes nothing.

use std::collections::BTreeSet;

use dynamo_client::{Client, ScanOptions};

use crate::app::Origin;
use crate::args::data_args::Place;
use crate::args::key_list::{self, ListFormat, Reading};
use crate::prelude::*;

/// The distinct keys of the command line.
pub(super) fn named(place: &Place, arguments: &[OsString]) -> Result<Vec<Key>, Problem> {
    let keys = arguments.iter().map(|argument| place.key(argument)).collect::<Result<BTreeSet<_>, _>>()?;
    Ok(keys.into_iter().collect())
}

pub(super) async fn with_prefix(
    app: &App,
    client: &Client,
    place: &Place,
    prefix: &OsString,
) -> Result<Vec<Key>, Problem> {
    let mut options = ScanOptions::default();
    options.timeout = Some(app.timeout());
    options.prefix =
        place.key_encoding.decode(prefix).map_err(|cause| Problem::usage("invalid prefix").because(cause))?;
    if options.prefix.is_empty() {
        let bucket = &place.bucket;
        return Err(Problem::usage("the prefix is empty; nothing was deleted").with_hint(format!(
            "to delete every key, run `dynamo-ctl keys -b {bucket} -o jsonl | dynamo-ctl delete -b {bucket} --from -`"
        )));
    }
    let mut stream = client.scan(&place.bucket, &options).await?;
    let mut keys = Vec::new();
    while let Some(key) = stream.next().await {
        keys.push(key.map_err(|missing| missing.error)?);
    }
    Ok(keys)
}

/// The bucket of a list, and its distinct keys.
pub(super) async fn listed(
    app: &mut App,
    client: &Client,
    place: &Place,
    path: &Path,
    format: Option<ListFormat>,
) -> Result<(Name, Vec<Key>), Problem> {
    let list = key_list::read(app, client, place, path, format.map_or(Reading::Detect, Reading::As)).await?;
    let named: BTreeSet<&Name> = list.iter().map(|listed| listed.bucket_or(&place.bucket)).collect();
    let is_free = app.subcommand_origin("bucket") == Origin::Default;
    let bucket = match named.first().copied() {
        Some(first) if is_free => first.clone(),
        _ => place.bucket.clone(),
    };
    if let Some(other) = named.into_iter().find(|named| **named != bucket) {
        return Err(Problem::usage(format!(
            "the list has keys outside bucket {bucket}; nothing was deleted"
        ))
        .because(format!("some are in bucket {other}"))
        .with_hint("list the keys of one bucket, and check --bucket"));
    }
    let mut keys: Vec<Key> = list.into_iter().map(|listed| listed.key).collect();
    keys.sort_unstable();
    keys.dedup();
    Ok((bucket, keys))
}
