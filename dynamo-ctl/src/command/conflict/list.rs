//! `conflict list`: the keys that have siblings.

use dynamo_types::wire::conflict::ConflictsAsked;

use super::filters::Filters;
use crate::args::data_args::{KeyLines, continuation_flags};
use crate::cluster::conflicts::{Survey, Surveyor, other_buckets};
use crate::output::Format;
use crate::prelude::*;
use crate::schema::conflict::ConflictForm;

const BUCKETS_SHOWN_MAX: usize = 5;

/// List keys that have siblings.
///
/// Reads every node's conflict index, so the cost depends on the number of conflicts, not of keys. REPLICAS
/// shows how many replicas report a conflict; one is enough to list it.
///
/// Without --bucket, the table covers all buckets, like `conflict stats`. Other formats may feed commands that
/// change keys, so they cover only `default` unless --all-buckets is given. A note names
/// the other buckets with conflicts, and so does the JSON field `other_buckets`.
///
/// Keys are listed in token order unless --sort-by is given; --limit applies after sorting. If no replica of
/// a partition responds, lists the rest and exits 3.
#[derive(Debug, Args)]
pub(super) struct ConflictList {
    /// Only this bucket [default: all in a table, otherwise `default`].
    #[arg(short, long, value_name = "NAME", env = "DYNAMO_BUCKET")]
    bucket: Option<Name>,
    /// List all buckets; --bucket then only names the bucket of --after.
    #[arg(short = 'A', long)]
    all_buckets: bool,
    #[command(flatten)]
    filters: Filters,
    /// List at most this many keys.
    #[arg(long, value_name = "COUNT")]
    limit: Option<u64>,
    /// Continue an earlier list after this key.
    #[arg(long, value_name = "KEY", allow_hyphen_values = true)]
    after: Option<OsString>,
    /// With -o name: end each key with NUL instead of a newline.
    #[arg(short = '0', long)]
    null: bool,
}

#[derive(Debug, Serialize)]
struct ConflictsHead {
    /// Null for all buckets.
    bucket: Option<Name>,
    /// Whether --limit truncated the list.
    has_more: bool,
    partitions_missing: u32,
    nodes_missing: Vec<String>,
    /// The buckets with matching conflicts that are left out because no bucket was chosen.
    other_buckets: Vec<Name>,
}

impl Subcommand for ConflictList {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict list",
        "dynamo-ctl conflict list --all-buckets --older-than 1h",
        "dynamo-ctl conflict list --prefix cart: --siblings-min 3 -o wide",
        "dynamo-ctl conflict list -b default -o name -0 | xargs -0 -n1 dynamo-ctl conflict show -b default --",
        "dynamo-ctl conflict list --all-buckets --jq '.items | length'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.all_buckets && app.output.format() == Format::Name {
            let refused = Problem::usage("-o name is ambiguous with --all-buckets");
            return Err(refused
                .with_hint("use -o jsonl, which includes the bucket, or select one --bucket")
                .into());
        }
        let surveyor = Surveyor::new(app).await?;
        let bucket = self.scope(&app.output).map(|name| surveyor.bucket(&name)).transpose()?;
        let now_ms = now_ms();
        let after = self.after(&surveyor)?;
        let query = ConflictsAsked { after, ..self.filters.query(bucket, now_ms)? };
        let is_scope_implicit = self.bucket.is_none() && bucket.is_some() && self.after.is_none();
        let others = if is_scope_implicit { other_buckets(&surveyor, &query).await } else { Vec::new() };
        if !others.is_empty() {
            let (noun, verb) = if others.len() == 1 { ("bucket", "has") } else { ("buckets", "have") };
            app.output.note(&format!(
                "listing only bucket default, but {noun} {} {verb} conflicts; use --bucket or --all-buckets",
                join_truncated(&others, BUCKETS_SHOWN_MAX)
            ));
        }
        let mut survey = surveyor.survey(&query);
        let mut keys = KeyLines::new(self.filters.key_encoding, self.null);
        let format = app.output.format();
        let is_sorted = app.output.shape.sort_by.is_some();
        if format != Format::Jsonl && (format != Format::Name || is_sorted) {
            return self.collect(survey, &mut app.output, now_ms, keys, others).await;
        }
        self.print_streaming(&mut survey, &mut app.output, now_ms, &mut keys).await?;
        let exit = survey.end().report(&mut app.output)?;
        keys.end()?;
        Ok(exit)
    }
}

impl ConflictList {
    fn named_bucket(&self) -> Name {
        self.bucket.clone().unwrap_or_else(|| "default".parse().expect("a valid name"))
    }

    /// The bucket to list; `None` for all.
    fn scope(&self, output: &Output) -> Option<Name> {
        let is_overview = self.bucket.is_none() && self.after.is_none() && output.format().is_table();
        (!self.all_buckets && !is_overview).then(|| self.named_bucket())
    }

    /// The position given by --after.
    fn after(&self, surveyor: &Surveyor) -> Result<Option<(BucketId, Key)>, Problem> {
        let Some(key) = &self.after else { return Ok(None) };
        let key = self.filters.key_encoding.key(key);
        let key = key.map_err(|cause| Problem::usage("invalid key").because(cause))?;
        Ok(Some((surveyor.bucket(&self.named_bucket())?, key)))
    }

    /// Prints conflicts as they arrive.
    async fn print_streaming(
        &self,
        survey: &mut Survey<'_>,
        output: &mut Output,
        now_ms: u64,
        keys: &mut KeyLines,
    ) -> Result<(), Stop> {
        let mut left = self.limit.unwrap_or(u64::MAX);
        let mut last = None;
        while let Some(next) = survey.next_row(self.filters.key_encoding, now_ms).await {
            if left == 0 {
                output.flush()?;
                self.note_truncation(output, last.as_ref());
                return Ok(());
            }
            left -= 1;
            match output.format() {
                Format::Jsonl => output.json_line(ConflictForm::KIND, &next)?,
                _ => keys.print(output, &next.written)?,
            }
            last = Some(next);
        }
        Ok(output.flush()?)
    }

    /// Collects the conflicts, then prints them. --limit applies after sorting.
    async fn collect(
        &self,
        mut survey: Survey<'_>,
        output: &mut Output,
        now_ms: u64,
        mut keys: KeyLines,
        other_buckets: Vec<Name>,
    ) -> Result<Exit, Stop> {
        let limit = usize::try_from(self.limit.unwrap_or(u64::MAX)).unwrap_or(usize::MAX);
        let is_sorted = output.shape.sort_by.is_some();
        let mut items = Vec::new();
        while (items.len() <= limit || is_sorted)
            && let Some(next) = survey.next_row(self.filters.key_encoding, now_ms).await
        {
            items.push(next);
        }
        let has_more = items.len() > limit;
        let mut items = output.sorted(items)?;
        items.truncate(limit);
        let coverage = survey.end();
        let head = ConflictsHead {
            bucket: self.scope(output),
            has_more,
            partitions_missing: coverage.missing,
            nodes_missing: coverage.unreachable_names(),
            other_buckets,
        };
        // --after can resume only a list in token order.
        let last = if has_more && !is_sorted { items.last().cloned() } else { None };
        if output.format() == Format::Name {
            items.iter().try_for_each(|item| keys.print(output, &item.written))?;
            output.flush()?;
        } else {
            let scope = head.bucket.as_ref().map_or_default(|name| format!(" in bucket {name}"));
            let lines = vec![describe(items.len(), has_more) + &scope];
            output.document(&Document { kind: "conflicts", lines, head, items })?;
        }
        if has_more {
            self.note_truncation(output, last.as_ref());
        }
        let exit = coverage.report(output)?;
        keys.end()?;
        Ok(exit)
    }

    /// Notes that the list was truncated, and how to continue it.
    fn note_truncation(&self, output: &mut Output, last: Option<&ConflictForm>) {
        let limit = self.limit.unwrap_or_default();
        let continuation = last.map_or_else(String::new, |last| {
            let bucket = match self.scope(output) {
                Some(_) => String::new(),
                None if self.all_buckets => format!("--bucket {} ", last.bucket),
                None => format!("--all-buckets --bucket {} ", last.bucket),
            };
            format!("; continue with {bucket}{}", continuation_flags(&last.written))
        });
        output.note(&format!(
            "showing only the first {limit}; run `dynamo-ctl conflict stats` for totals{continuation}"
        ));
    }
}

/// Summarises how many keys are listed, and whether there are more.
fn describe(listed: usize, has_more: bool) -> String {
    let keys =
        format!("{} {} siblings", count(listed as u64, "key"), if listed == 1 { "has" } else { "have" });
    match listed {
        _ if has_more => format!("more than {keys}"),
        0 => "no conflicts".to_owned(),
        _ => keys,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_mentions_truncation() {
        assert_eq!(describe(0, false), "no conflicts");
        assert_eq!(describe(1, false), "1 key has siblings");
        assert_eq!(describe(4, false), "4 keys have siblings");
        assert_eq!(describe(4, true), "more than 4 keys have siblings");
    }
}
