//! `bucket largest`: the largest keys, from one replica of each partition.

use std::time::Instant;

use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::usage::{KeySize, LARGEST_KEYS_MAX};

use crate::cluster::buckets::known;
use crate::prelude::*;
use crate::progress::{Display, Gauge, Mode, Progress};

/// Find the largest keys.
///
/// Nodes scan one replica of every partition, each using at most a fifth of one thread, and send no values. A
/// key's size is its length plus the values of all its siblings. Exits 3
/// if some partitions could not be read.
#[derive(Debug, Args)]
pub(super) struct BucketLargest {
    /// Only keys of this bucket.
    #[arg(value_name = "BUCKET")]
    bucket: Option<Name>,
    /// How many keys to list, up to 200.
    #[arg(long, value_name = "COUNT", default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..=i64::from(LARGEST_KEYS_MAX)))]
    limit: u16,
    /// Progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
}

#[derive(Debug, Serialize)]
struct KeyRow {
    key: JsonBytes,
    bucket: String,
    bytes: u64,
    siblings: u64,
}

impl Item for KeyRow {
    const KIND: &str = "largest-key";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("KEY", |row| cell(preview(&row.key.bytes().unwrap_or_default(), usize::MAX))),
        Column::new("BUCKET", |row| cell(&row.bucket)),
        Column::new("SIZE", |row| cell(format_bytes(row.bytes))),
        Column::new("SIBLINGS", |row| cell(row.siblings)),
    ];
}

#[derive(Debug, Serialize)]
struct Coverage {
    partitions: u32,
    partitions_read: u32,
}

impl Progress for Coverage {
    fn is_over(&self) -> bool {
        self.partitions_read == self.partitions
    }

    fn whole(&self) -> Gauge {
        let read = self.partitions_read;
        let all = self.partitions;
        Gauge {
            name: "scan".to_owned(),
            permille: Some((read * 1000 / all).into()),
            text: format!("{read} of {all} partitions"),
        }
    }
}

impl Subcommand for BucketLargest {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Quorum, Exit::Refused]];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl bucket largest", "dynamo-ctl bucket largest carts --limit 5 -o json"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = &Members::find(app).await?;
        let observer = app.key_observer().await?;
        let map = &members.map().await?;
        let bucket = self.bucket.as_ref().map(|name| known(map, name)).transpose()?.map(|(id, _)| id);
        let down = members.members().filter(|node| node.liveness == Some(Liveness::Down));
        let down = down.map(|node| node.address).collect();
        let mut coverage = Coverage { partitions: map.partitions.count(), partitions_read: 0 };
        let mut display = Display::new(self.progress.quiet_unless_terminal(), &app.output);
        let mut shown = Instant::now();
        let progress = |partitions_read| {
            coverage.partitions_read = partitions_read;
            if shown.elapsed() > Duration::from_millis(100) {
                shown = Instant::now();
                _ = display.show(&coverage, &mut app.output);
            }
        };
        let found = observer.largest_keys(map, bucket, self.limit, down, progress).await;
        display.clear();
        let failure = found.error.map(Problem::from);
        if coverage.partitions_read == 0
            && let Some(problem) = failure
        {
            return Err(problem.into());
        }
        let rows = found.keys.into_iter().filter_map(|KeySize { bucket, key, bytes, siblings, .. }| {
            Some(KeyRow {
                key: key.as_bytes().into(),
                bucket: map.buckets.get(&bucket)?.name.to_string(),
                bytes,
                // A typed key may have entries and no plain version.
                siblings: siblings.max(1),
            })
        });
        let partly = format!("only {} could be read", coverage.whole().text);
        app.output.list("largest-keys", coverage, rows.collect())?;
        let Some(cause) = failure else { return Ok(Exit::Ok) };
        let problem = Problem::new(Exit::Partly, "partitions-missing", partly).because(cause.error);
        Err(problem.with_hint("run `dynamo-ctl status` to see which nodes are down").into())
    }
}
