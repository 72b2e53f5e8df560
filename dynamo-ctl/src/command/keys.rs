//! `keys`: lists the keys of a bucket in token order.

use std::sync::Arc;

use dynamo_client::{KeyStream, ScanOptions};
use dynamo_types::error::Failure;
use serde::ser::{SerializeStruct, Serializer};

use crate::args::data_args::{KeyLines, Place, continuation_flags};
use crate::cluster::site_lag::SiteLag;
use crate::output::Format;
use crate::prelude::*;
use crate::text::KeyEncoding;

/// List keys, one per line.
///
/// Merges the keys from at least R replicas of each partition, so a stale replica cannot hide a key. Keys are
/// listed in token order unless --sort-by is given; --limit applies after sorting.
///
/// If some partitions have no quorum, lists the rest and exits 3. With --r 1 one replica is enough, but it
/// may lack recent writes. Also exits 3 if a key contains the separator (newline or NUL): that key is skipped
/// and reported on standard error.
///
/// With replicas per zone, it lists one site, and warns if writes from another may not have arrived.
#[derive(Debug, Args)]
pub(super) struct Keys {
    #[command(flatten)]
    place: Place,
    /// Only keys with this prefix.
    #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
    prefix: OsString,
    /// List at most this many keys.
    #[arg(long, value_name = "COUNT")]
    limit: Option<u64>,
    /// Continue an earlier list after this key.
    #[arg(long, value_name = "KEY", allow_hyphen_values = true)]
    after: Option<OsString>,
    /// Read quorum for each partition, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT")]
    r: Option<u8>,
    /// End each key with NUL instead of a newline.
    #[arg(short = '0', long)]
    null: bool,
}

/// One key. It is encoded only when printed, because a listing may hold millions.
#[derive(Debug)]
struct KeyRow {
    key: Key,
    encoding: KeyEncoding,
    is_csv: bool,
    /// Omitted where the header of the listing has it.
    bucket: Option<Arc<Name>>,
}

impl KeyRow {
    fn written(&self) -> Vec<u8> {
        self.encoding.encode(self.key.as_bytes())
    }
}

impl Serialize for KeyRow {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut row = serializer.serialize_struct("KeyRow", 2)?;
        if let Some(bucket) = &self.bucket {
            row.serialize_field("bucket", bucket)?;
        }
        // A CSV cell holds the key itself, unless it is not text.
        match self.is_csv.then(|| String::from_utf8(self.written())) {
            Some(Ok(text)) => row.serialize_field("key", &text)?,
            _ => row.serialize_field("key", &JsonBytes::from(self.key.as_bytes()))?,
        }
        row.end()
    }
}

impl Item for KeyRow {
    const KIND: &str = "key";
    const COLUMNS: &[Column<Self>] = &[Column::new("KEY", |row| cell(row.name()))];

    fn name(&self) -> String {
        String::from_utf8_lossy(&self.written()).into_owned()
    }
}

/// The header of a machine-readable listing.
#[derive(Debug, Serialize)]
struct Listing {
    bucket: String,
    partitions_missing: u64,
}

/// A listing in progress.
struct Lister<'a> {
    args: &'a Keys,
    bucket: Arc<Name>,
    stream: KeyStream,
    lines: KeyLines,
    missing: Missing,
}

impl Subcommand for Keys {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl keys",
        "dynamo-ctl keys --prefix cart: --limit 100",
        "dynamo-ctl keys --prefix cart: --limit 100 --after cart:42",
        "dynamo-ctl keys -0 | xargs -0r dynamo-ctl get -o json --",
        "dynamo-ctl keys --key-encoding hex | sort",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let prefix = self
            .place
            .key_encoding
            .decode(&self.prefix)
            .map_err(|cause| Problem::usage("invalid prefix").because(cause))?;
        let after = self.after.as_ref().map(|key| self.place.key(key)).transpose()?;
        let mut fields = vec!["key".to_owned()];
        // CSV with a bucket but no kind would be read as a report, which encodes keys differently.
        fields.extend((app.output.format() == Format::Jsonl).then(|| "bucket".to_owned()));
        app.output.shape.check(&KeyRow::headings(true), &fields, app.output.format())?;
        let client = app.client().await?;
        let mut options = ScanOptions::default();
        options.prefix = prefix;
        options.after = after;
        options.r = self.r;
        options.timeout = Some(app.timeout());
        let lag = SiteLag::check(app, &client).await;
        let stream = client.scan(&self.place.bucket, &options).await?;
        let lines = KeyLines::new(self.place.key_encoding, self.null);
        let bucket = Arc::new(self.place.bucket.clone());
        let mut lister = Lister { args: self, bucket, stream, lines, missing: Missing::default() };
        let output = &mut app.output;
        output.fields.push("bucket".to_owned());
        let is_sorted = output.shape.sort_by.is_some();
        match output.format() {
            Format::Jsonl => lister.print_streaming(output).await?,
            Format::Table | Format::Wide | Format::Name if !is_sorted => {
                lister.print_streaming(output).await?;
            }
            _ => lister.collect(output).await?,
        }
        lag.warn(output, "this list").await;
        lister.missing.into_problem(client.map().partitions.count()).map_or(Ok(()), Err)?;
        lister.lines.end()?;
        Ok(Exit::Ok)
    }
}

impl Lister<'_> {
    /// Prints keys as they arrive, and how to continue if --limit was reached.
    async fn print_streaming(&mut self, output: &mut Output) -> Result<(), Stop> {
        let limit = self.args.limit.unwrap_or(u64::MAX);
        let mut listed = 0;
        let mut last = None;
        while listed < limit
            && let Some(next) = self.next(output).await?
        {
            listed += 1;
            match output.format() {
                Format::Jsonl => output.json_line(KeyRow::KIND, &self.row(next.clone(), Format::Jsonl))?,
                _ => self.lines.print(output, &self.args.place.key_encoding.encode(next.as_bytes()))?,
            }
            last = Some(next);
        }
        output.flush()?;
        if listed == limit {
            self.note_continuation(output, last.as_ref());
        }
        Ok(())
    }

    /// Notes how to continue after the last key. It does not check for more keys, which could take a scan of
    /// the whole ring.
    fn note_continuation(&self, output: &mut Output, last: Option<&Key>) {
        if let Some(last) = last {
            let continuation = continuation_flags(&self.args.place.key_encoding.encode(last.as_bytes()));
            output.note(&format!("there may be more keys; continue with {continuation}"));
        }
    }

    /// Collects the keys, then prints them. --limit applies after sorting.
    async fn collect(&mut self, output: &mut Output) -> Result<(), Stop> {
        let limit = self.args.limit.unwrap_or(u64::MAX);
        let is_sorted = output.shape.sort_by.is_some();
        let mut items = Vec::new();
        while ((items.len() as u64) < limit || is_sorted)
            && let Some(key) = self.next(output).await?
        {
            items.push(self.row(key, output.format()));
        }
        let last = items.last().map(|listed| listed.key.clone());
        let is_limited = items.len() as u64 == limit;
        let mut items = output.sorted(items)?;
        items.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
        if !matches!(output.format(), Format::Json | Format::Csv) {
            for item in &items {
                self.lines.print(output, &item.written())?;
            }
            return Ok(output.flush()?);
        }
        let head =
            Listing { bucket: self.args.place.bucket.to_string(), partitions_missing: self.missing.count };
        output.list("keys", head, items)?;
        // --after can resume only a list in token order.
        if is_limited && !is_sorted {
            self.note_continuation(output, last.as_ref());
        }
        Ok(())
    }

    /// Returns the next key, recording failed partitions in `missing`. Flushes the output before blocking.
    async fn next(&mut self, output: &mut Output) -> Result<Option<Key>, Stop> {
        loop {
            let next = if let Some(next) = self.stream.next_if_there() {
                Some(next)
            } else {
                output.flush()?;
                self.stream.next().await
            };
            match next {
                None => return Ok(None),
                Some(Ok(key)) => return Ok(Some(key)),
                Some(Err(partition)) if partition.error.failure() == Some(&Failure::UnknownBucket) => {
                    let error = format!("bucket `{}` no longer exists", self.args.place.bucket);
                    return Err(Problem::new(Exit::NotFound, "unknown-bucket", error).into());
                }
                Some(Err(partition)) => self.missing.note(&partition),
            }
        }
    }

    fn row(&self, key: Key, format: Format) -> KeyRow {
        let bucket = (format != Format::Json).then(|| Arc::clone(&self.bucket));
        KeyRow { key, bucket, encoding: self.args.place.key_encoding, is_csv: format == Format::Csv }
    }
}

/// The number of partitions that could not be listed, and the first error.
#[derive(Debug, Default)]
struct Missing {
    count: u64,
    first: Option<String>,
}

impl Missing {
    fn note(&mut self, missing: &dynamo_client::PartitionMissing) {
        self.count += 1;
        self.first.get_or_insert_with(|| match missing.error.failure() {
            // This one already names the partition.
            Some(failure @ Failure::PartitionUnreachable { .. }) => failure.to_string(),
            _ => missing.to_string(),
        });
    }

    fn into_problem(self, partitions: u32) -> Option<Problem> {
        let first = self.first?;
        let error = format!("{} of {partitions} partitions are missing", self.count);
        let hint = "run `dynamo-ctl status` to see which nodes are down or catching up, or use --r 1 to \
                    read from one replica";
        Some(Problem::new(Exit::Partly, "partitions-missing", error).because(first).with_hint(hint))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_partitions_are_counted() {
        assert_eq!(Missing::default().into_problem(8), None);
        let problem = Missing { count: 2, first: Some("partition 5 …".into()) }.into_problem(8).unwrap();
        assert_eq!((problem.exit.code(), problem.error.as_str()), (3, "2 of 8 partitions are missing"));
    }
}
