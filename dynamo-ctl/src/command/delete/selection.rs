//! The keys of a bulk delete. All are known before the first is deleted, so bad input changes nothing.

use dynamo_client::{Client, GetOptions, ScanOptions};

use super::list::{ListFormat, Parser};
use crate::command::place::{Place, unterminated};
use crate::prelude::*;
use crate::stdio;

const LIST_BYTES_MAX: usize = 1 << 30;

/// How many lines are looked up to check a guessed format.
const PROBES_MAX: usize = 256;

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
    let (mut stream, mut keys) = (client.scan(&place.bucket, &options).await?, Vec::new());
    while let Some(key) = stream.next().await {
        keys.push(key.map_err(|missing| missing.error)?);
    }
    Ok(keys)
}

pub(super) async fn listed(
    output: &mut Output,
    client: &Client,
    place: &Place,
    path: &Path,
    format: Option<ListFormat>,
) -> Result<Vec<Key>, Problem> {
    let invalid = |cause| {
        Problem::usage("cannot read the list of keys; nothing was deleted")
            .because(cause)
            .with_hint("correct the list, or name its format: --format lines takes each line byte for byte")
    };
    let input = stdio::bytes(path, LIST_BYTES_MAX).await?;
    let parser = Parser { bucket: &place.bucket, encoding: place.key_encoding };
    let (list, chosen) = parser.parse(&input, format).map_err(invalid)?;
    if let Some(last) = &list.unterminated {
        output.note(&unterminated(last, place.key_encoding));
    }
    let mut keys = list.keys;
    keys.sort_unstable();
    keys.dedup();
    if format.is_some() || chosen == ListFormat::Lines {
        return Ok(keys);
    }
    // A key may end with a carriage return or look like JSON. A wrong guess would then delete another key.
    let literal = parser.split(&input, b'\n').flatten().filter(|line| keys.binary_search(line).is_err());
    let probes: Vec<_> = literal.take(PROBES_MAX).map(|line| (place.bucket.clone(), line)).collect();
    for ((_, line), got) in probes.iter().zip(client.get_any_batch(&probes, &GetOptions::default()).await) {
        if got?.siblings.iter().any(|sibling| sibling.value.is_some()) {
            let (format, line) = (chosen.flag(), preview(line.as_bytes(), 80));
            return Err(invalid(format!("it looks like {format}, but its line `{line}` is itself a key")));
        }
    }
    Ok(keys)
}
