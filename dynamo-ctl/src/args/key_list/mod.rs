//! The list of keys that `delete` and `conflict resolve` take with `--from`. It is read whole, so bad input changes nothing.

#[cfg(fuzzing)]
pub mod fuzz;
mod parse;

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_client::{Client, GetOptions};
use dynamo_types::wire::client::Sibling;

use self::parse::{List, Parser};
pub(crate) use self::parse::{ListFormat, Listed};
use crate::app::Origin;
use crate::args::data_args::Place;
use crate::prelude::*;
use crate::stdio;

const LIST_BYTES_MAX: usize = 1 << 30;

/// Far above the longest key, because compact JSON has the whole list in one line.
const LINE_BYTES_MAX: usize = 64 << 20;

/// How many lines are looked up to check a guessed format.
const PROBES_MAX: usize = 256;

/// How to interpret a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    As(ListFormat),
    /// Detect the format, and fail if it is ambiguous.
    Detect,
    /// Detect JSON or CSV that names its buckets, and take anything else for names.
    DetectOrNames,
    /// Keys that end with this byte. Lines may be in any text encoding.
    Names(u8),
    /// The JSON lines of any command.
    Report,
}

/// Reads a file, or standard input for `-`. A key without a source belongs to the bucket of `place`.
pub(crate) async fn read(
    app: &mut App,
    client: &Client,
    place: &Place,
    path: &Path,
    reading: Reading,
) -> Result<Vec<Listed>, Problem> {
    let input = stdio::lines(path, LIST_BYTES_MAX, LINE_BYTES_MAX).await?;
    let parser = Parser { encoding: place.key_encoding, skips_summaries: reading == Reading::Report };
    let reader = Reader { client, bucket: &place.bucket, parser, input: &input };
    let list = match reading {
        Reading::As(format) => reader.parse(format),
        Reading::Report => reader.parse(ListFormat::Json),
        Reading::Names(end) => reader.names(end),
        Reading::Detect => reader.detect(|sibling| sibling.value.is_some()).await?,
        Reading::DetectOrNames => reader.detect_or_names(&mut app.output).await?,
    };
    let mut list = list.map_err(|cause| {
        let hint = if reading == Reading::Detect {
            ": --format lines takes each line byte for byte"
        } else {
            " with --format"
        };
        Problem::usage("cannot read the list of keys; nothing was changed")
            .because(cause)
            .with_hint(format!("correct the list, or name its format{hint}"))
    })?;
    if let Some(last) = &list.unterminated {
        let last = preview(&place.key_encoding.encode(last.as_bytes()), usize::MAX);
        app.output.note(&format!(
            "the list has no final line terminator, so its last key `{last}` may be truncated"
        ));
    }
    override_bucket(app, &place.bucket, &mut list.keys)?;
    Ok(list.keys)
}

impl Listed {
    pub(crate) fn bucket_or<'a>(&'a self, default: &'a Name) -> &'a Name {
        self.source.as_ref().map_or(default, |source| &source.bucket)
    }
}

/// Applies `--bucket` to the output of `keys`, with which scripts select the same names in another bucket.
fn override_bucket(app: &mut App, bucket: &Name, keys: &mut [Listed]) -> Result<(), Problem> {
    let origin = app.subcommand_origin("bucket");
    if origin == Origin::Default {
        return Ok(());
    }
    let overridden = keys.iter_mut().filter_map(|listed| listed.source.take_if(|source| source.is_listing));
    for source in overridden.filter(|source| source.bucket != *bucket).collect::<BTreeSet<Arc<_>>>() {
        let listed = &source.bucket;
        if origin == Origin::Environment {
            let error =
                format!("the list is of bucket {listed}, but DYNAMO_BUCKET is {bucket}; nothing was changed");
            return Err(Problem::usage(error).with_hint("choose one with --bucket"));
        }
        app.output.note(&format!("the list is of bucket {listed}, and --bucket applies it to {bucket}"));
    }
    Ok(())
}

/// A list, or why the input is none.
type Parsed = Result<List, String>;

struct Reader<'a> {
    client: &'a Client,
    bucket: &'a Name,
    parser: Parser,
    input: &'a [u8],
}

impl Reader<'_> {
    fn parse(&self, format: ListFormat) -> Parsed {
        self.parser.parse(self.input, Some(format)).map(|(list, _)| list)
    }

    fn names(&self, end: u8) -> Parsed {
        if end == 0 || parse::is_binary(self.input) {
            return self.parser.separated(self.input, end);
        }
        self.parse(ListFormat::Text)
    }

    async fn detect_or_names(&self, output: &mut Output) -> Result<Parsed, Problem> {
        let guess = ListFormat::guess(self.input);
        // A tombstone counts, or a client could get another key resolved by writing one that looks like JSON, and deleting it.
        if matches!(guess, ListFormat::Json | ListFormat::Csv)
            && let Ok(list) = self.detect(|_| true).await?
            && list.keys.iter().all(|listed| listed.source.is_some())
        {
            return Ok(Ok(list));
        }
        if guess == ListFormat::Json {
            output.note("the input looks like JSON lines but is being read as key names; use --format jsonl");
        }
        Ok(self.names(b'\n'))
    }

    /// A key may end with a carriage return or look like JSON. A wrong guess would then select another key.
    async fn detect(&self, proves_key: fn(&Sibling) -> bool) -> Result<Parsed, Problem> {
        let (list, format) = match self.parser.parse(self.input, None) {
            Ok((list, format)) if format != ListFormat::Lines => (list, format),
            parsed => return Ok(parsed.map(|(list, _)| list)),
        };
        let keys: BTreeSet<&Key> = list.keys.iter().map(|listed| &listed.key).collect();
        let literal = self.parser.split(self.input, b'\n').flatten().filter(|line| !keys.contains(line));
        let probes: Vec<_> = literal.take(PROBES_MAX).map(|line| (self.bucket.clone(), line)).collect();
        // The list may name its own bucket, so `default` need not exist.
        if self.client.map().bucket_named(self.bucket).is_none() {
            return Ok(Ok(list));
        }
        for ((_, line), got) in
            probes.iter().zip(self.client.get_any_batch(&probes, &GetOptions::default()).await)
        {
            if got?.siblings.iter().any(proves_key) {
                let format = format.flag();
                let line = preview(line.as_bytes(), 80);
                return Ok(Err(format!("it looks like {format}, but its line `{line}` is itself a key")));
            }
        }
        Ok(Ok(list))
    }
}
