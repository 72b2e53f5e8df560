//! `conflict stats`: counts conflicts by category.

use std::collections::BTreeMap;

use dynamo_types::wire::conflict::Cause;

use super::filters::Filters;
use crate::cluster::conflicts::Surveyor;
use crate::prelude::*;
use crate::schema::conflict::ConflictForm;

/// Count conflicts by bucket, cause, age and number of siblings.
///
/// The cause is the first of these that applies to a sibling: its vector clock was truncated; it was written
/// while replicas were unreachable (a network partition or outage, shown as `a split`); it had no context;
/// clients wrote concurrently. The age is how long the key has had siblings.
#[derive(Debug, Args)]
pub(super) struct ConflictStats {
    /// Only this bucket [default: all].
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    #[command(flatten)]
    filters: Filters,
}

/// Totals for a group of conflicts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
struct Tally {
    keys: u64,
    siblings: u64,
    deletions: u64,
    value_bytes: u64,
}

impl Tally {
    fn add(&mut self, conflict: &ConflictForm) {
        self.keys += 1;
        self.siblings += u64::from(conflict.siblings);
        self.deletions += u64::from(conflict.deletions);
        self.value_bytes += conflict.value_bytes;
    }
}

/// Overall totals and their breakdowns. Rows are printed in the order of the map keys.
#[derive(Debug, Default)]
struct Count {
    total: Tally,
    by_bucket: BTreeMap<String, Tally>,
    by_cause: BTreeMap<Cause, Tally>,
    by_age: BTreeMap<(u64, &'static str), Tally>,
    by_siblings: BTreeMap<(u32, &'static str), Tally>,
    known_in_part: u64,
}

/// Age classes: the exclusive upper bound in milliseconds, and the label.
const AGES: [(u64, &str); 5] = [
    (60_000, "under 1m"),
    (3_600_000, "1m to 1h"),
    (86_400_000, "1h to 1d"),
    (604_800_000, "1d to 7d"),
    (u64::MAX, "7d and more"),
];

/// Sibling count classes: the inclusive upper bound, and the label.
const SIBLINGS: [(u32, &str); 6] =
    [(2, "2"), (3, "3"), (7, "4 to 7"), (15, "8 to 15"), (31, "16 to 31"), (u32::MAX, "32 and more")];

/// These names are values in the JSON output, so they must not change.
fn cause_name(cause: Cause) -> &'static str {
    match cause {
        Cause::TruncatedClock => "a truncated clock",
        Cause::Split => "a split",
        Cause::NoContext => "no context",
        Cause::ConcurrentClients => "concurrent clients",
    }
}

impl Count {
    fn take(&mut self, conflict: &ConflictForm) {
        // The last class has no bound.
        let [ages @ .., oldest] = AGES;
        let [counts @ .., largest] = SIBLINGS;
        let age = ages.into_iter().find(|(below, _)| conflict.age_ms < *below).unwrap_or(oldest);
        let siblings = counts.into_iter().find(|(most, _)| conflict.siblings <= *most).unwrap_or(largest);
        self.total.add(conflict);
        self.by_bucket.entry(conflict.bucket.clone()).or_default().add(conflict);
        self.by_cause.entry(conflict.cause).or_default().add(conflict);
        self.by_age.entry(age).or_default().add(conflict);
        self.by_siblings.entry(siblings).or_default().add(conflict);
        self.known_in_part += u64::from(conflict.nodes.len() < conflict.owners);
    }

    fn rows(&self) -> Vec<StatsRow> {
        let row = |by, name: &str, tally: &Tally| StatsRow { by, name: name.to_owned(), tally: *tally };
        let buckets = self.by_bucket.iter().map(|(bucket, tally)| row("bucket", bucket, tally));
        let causes = self.by_cause.iter().map(|(cause, tally)| row("cause", cause_name(*cause), tally));
        let by_age = self.by_age.iter().map(|((_, name), tally)| row("age", name, tally));
        let by_siblings = self.by_siblings.iter().map(|((_, name), tally)| row("siblings", name, tally));
        buckets.chain(causes).chain(by_age).chain(by_siblings).collect()
    }
}

/// One category of a breakdown.
#[derive(Debug, Serialize)]
struct StatsRow {
    by: &'static str,
    name: String,
    #[serde(flatten)]
    tally: Tally,
}

impl Item for StatsRow {
    const KIND: &str = "conflict-count";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("BY", |row| cell(row.by)),
        Column::new("", |row| cell(&row.name)),
        Column::new("KEYS", |row| cell(row.tally.keys)),
        Column::new("SIBLINGS", |row| cell(row.tally.siblings)),
        Column::new("BYTES", |row| cell(format_bytes(row.tally.value_bytes))),
        Column::wide("TOMBSTONES", |row| cell(row.tally.deletions)),
    ];

    fn name(&self) -> String {
        format!("{}/{}", self.by, self.name)
    }
}

#[derive(Debug, Serialize)]
struct StatsHead {
    #[serde(flatten)]
    total: Tally,
    /// Conflicts that only some of the key's owners report.
    known_in_part: u64,
    partitions_missing: u32,
    nodes_missing: Vec<String>,
}

impl Subcommand for ConflictStats {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict stats",
        "dynamo-ctl conflict stats --bucket carts --newer-than 1d",
        "dynamo-ctl conflict stats -o json | jq .keys",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let surveyor = Surveyor::new(app).await?;
        let bucket = self.bucket.as_ref().map(|name| surveyor.bucket(name)).transpose()?;
        let now_ms = now_ms();
        let mut survey = surveyor.survey(&self.filters.query(bucket, now_ms)?);
        let mut counted = Count::default();
        while let Some(next) = survey.next_row(self.filters.key_encoding, now_ms).await {
            counted.take(&next);
        }
        let coverage = survey.end();
        let head = StatsHead {
            total: counted.total,
            known_in_part: counted.known_in_part,
            partitions_missing: coverage.missing,
            nodes_missing: coverage.unreachable_names(),
        };
        let lines = lines(&counted, coverage.silent.is_empty());
        app.output.document(&Document { kind: "conflict-stats", head, lines, items: counted.rows() })?;
        coverage.report(&mut app.output)
    }
}

/// The summary lines. Partly reported conflicts are mentioned only if every node responded, since the count
/// is meaningless otherwise.
fn lines(counted: &Count, all_responded: bool) -> Vec<String> {
    let Count { total, known_in_part, .. } = counted;
    if total.keys == 0 {
        return vec!["no conflicts".to_owned()];
    }
    let mut lines = vec![format!(
        "{} with {}, {} of them tombstones, {}",
        count(total.keys, "key"),
        count(total.siblings, "sibling"),
        total.deletions,
        format_bytes(total.value_bytes)
    )];
    if *known_in_part > 0 && all_responded {
        lines.push(format!("{known_in_part} of these keys not yet reported by all replicas"));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::tests::siblings;

    #[test]
    fn every_key_is_in_one_class_of_each_kind() {
        let mut counted = Count::default();
        for (siblings, age_ms, cause) in [
            (2, 0, Cause::NoContext),
            (3, 59_999, Cause::Split),
            (7, 60_000, Cause::Split),
            (8, 604_800_000, Cause::ConcurrentClients),
            (1000, u64::MAX, Cause::TruncatedClock),
        ] {
            let bucket = if siblings < 8 { "carts" } else { "users" }.to_owned();
            counted.take(&ConflictForm { bucket, siblings, cause, age_ms, ..siblings::conflict() });
        }
        let rows = counted.rows();
        for by in ["bucket", "cause", "age", "siblings"] {
            let keys: u64 = rows.iter().filter(|row| row.by == by).map(|row| row.tally.keys).sum();
            assert_eq!(keys, 5, "{by}");
        }
        let (mut output, out, _) = captured(Some(Format::Table), false);
        let document = Document { kind: "stats", head: (), lines: lines(&counted, true), items: rows };
        output.document(&document).unwrap();
        insta::assert_snapshot!(out.text());
    }
}
