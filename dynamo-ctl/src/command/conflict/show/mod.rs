//! `conflict show`: what each sibling of a key changed, why they conflict, and how to merge them.

mod advice;
mod cause;
mod changes;
mod details;
mod head;

use dynamo_client::merge::Merge;
use dynamo_client::{Client, DataType};
use dynamo_types::shell::quoted;
use dynamo_types::wire::client::Got;

use self::changes::Changes;
use self::details::Details;
use self::head::{MergeForm, SiblingsHead};
use super::graph::Glyphs;
use super::prose::{self, fill};
use super::read::{self, TracedRead};
use super::view::ValueFormat;
use crate::args::data_args::{KeyLocation, Place, ReadArgs};
use crate::cluster::buckets::known;
use crate::output::{Format, terminal_columns};
use crate::prelude::*;
use crate::schema::sibling::SiblingForm;
use crate::text::KeyEncoding;

/// The output width without a terminal.
const WIDTH: usize = 80;

/// Longer lines of prose are hard to read.
const PROSE_WIDTH_MAX: usize = 100;

const VALUE_LINES_DEFAULT: usize = 200;

/// Show what each sibling of a key changed, and how to merge them.
///
/// The table has a row for each path that a sibling changed: its value in the common ancestor, each sibling's change,
/// and what `conflict resolve` would write. A dot, or `same`, means that the sibling left the path alone. Siblings are
/// numbered from the oldest, with the time of their write in UTC. Text is compared by line, and gzip values by
/// their contents, of up to 1 MiB. The cause of the conflict follows, and the command that merges it.
///
/// `-o wide` shows every row, and adds the details: the vector clock, a row for each sibling, a graph of their history,
/// and the values. So do `--as` and `--lines`. KEEP is the label for `conflict resolve --keep`, and changes whenever the
/// siblings do. In the graph, `[...]` names the versions known to be replaced, and `[]` marks writes without a context.
///
/// In JSON, `items` are the siblings, `ancestors` their common ancestors, and `paths` the rows of the table.
/// `merged` is the result, or null if `undecided` counts any paths or the merge deletes the key.
#[derive(Debug, Args)]
pub(super) struct ConflictShow {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
    /// Show the values, in this form [default: auto].
    #[arg(long = "as", value_name = "FORM")]
    form: Option<ValueFormat>,
    /// Show the values, up to this many lines of each [default: 200].
    #[arg(long, value_name = "COUNT")]
    lines: Option<usize>,
    #[command(flatten)]
    read: ReadArgs,
}

impl Subcommand for ConflictShow {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Quorum]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict show cart:42",
        "dynamo-ctl conflict show cart:42 -o wide",
        "dynamo-ctl conflict show cart:42 --as hex --lines 40",
        "dynamo-ctl conflict show cart:42 -o json | jq '.items[].value'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let client = app.client().await?;
        let options = self.read.options(app);
        let reading = read::traced(&client, &self.place.bucket, &key, &options, &mut app.output).await?;
        if reading.got.siblings.is_empty() {
            return Err(read::missing(app, &self.place.bucket, &key).await.into());
        }
        self.show(&mut app.output, &client, &key, &reading)?;
        Ok(Exit::Ok)
    }
}

impl ConflictShow {
    fn show(
        &self,
        output: &mut Output,
        client: &Client,
        key: &Key,
        reading: &TracedRead,
    ) -> Result<(), Stop> {
        let got = &reading.got;
        let map = client.map();
        let width = output.is_terminal.then(terminal_columns).flatten().unwrap_or(WIDTH);
        let paragraph = |text: &str| fill(text, 0, 0, width.min(PROSE_WIDTH_MAX));
        let location = KeyLocation::of(client, &self.place.bucket, key)?;
        let mut head = SiblingsHead::new(&map, reading, location);
        let lines = paragraph(&self.title(key, got));
        if DataType::of(got).is_some() {
            let head = head.without_replicas();
            let items = Vec::<SiblingForm>::new();
            return Ok(output.document(&Document { kind: "conflict", head, lines, items })?);
        }
        let mut forms = reading.forms(&map);
        head.locate_writes(&mut forms, got, &map, client.site().as_ref());
        if !output.format().is_table() {
            if output.format().is_json() {
                head.merge = MergeForm::new(got);
            }
            return Ok(output.document(&Document { kind: "conflict", head, lines, items: forms })?);
        }
        let details = Details {
            form: self.form.unwrap_or_default(),
            lines_max: self.lines.unwrap_or(VALUE_LINES_DEFAULT).max(1),
            width,
        };
        if !output.shape.columns.is_empty() || output.shape.no_headers {
            return Ok(details.print_siblings(output, got, head, forms)?);
        }
        output.lines(&lines)?;
        let remarks: Vec<String> = head.remarks().iter().flat_map(|remark| paragraph(remark)).collect();
        if got.siblings.len() == 1 {
            output.lines(&remarks)?;
            return Ok(details.print(output, got, head, forms)?);
        }

        let is_wide = output.format() == Format::Wide;
        let merge = Merge::of(got);
        let changes = Changes::new(got, &merge, self.form != Some(ValueFormat::Hex));
        changes.print(output, width, is_wide, Glyphs::of_process())?;
        let cause = output.aimed(&cause::describe(got, &forms));
        if is_wide || self.form.is_some() || self.lines.is_some() || output.shape.sort_by.is_some() {
            details.print(output, got, head, forms)?;
        }
        let (_, bucket) = known(&map, &self.place.bucket)?;
        let bytes_max = bucket.value_bytes_max.unwrap_or(u64::MAX).min(map.value_bytes_max);
        let advice = advice::of(&got.siblings, &merge, bytes_max);
        let command = self.resolve_command(output, key, advice.option);
        let ending = [
            vec![String::new()],
            paragraph(&cause),
            remarks,
            vec![String::new()],
            paragraph(&advice.text),
            prose::command(&command, 2, width),
        ];
        Ok(output.lines(&ending.concat())?)
    }

    fn title(&self, key: &Key, got: &Got) -> String {
        let mut name = preview(key.as_bytes(), 60);
        if self.place.bucket.as_str() != "default" {
            name = format!("{name} in {}", self.place.bucket);
        }
        if let Some(data_type) = DataType::of(got) {
            return format!(
                "{name} is a {data_type}; no conflict. It merges by itself, and `dynamo-ctl inspect` shows what \
                 each replica holds."
            );
        }
        match head::since_ms(got) {
            Some(since_ms) => format!(
                "{name} has {} siblings since {}, {} ago.",
                got.siblings.len(),
                format_timestamp(since_ms),
                format_duration(now_ms().saturating_sub(since_ms))
            ),
            None if got.siblings.iter().all(|only| only.value.is_none()) => {
                format!("{name} is deleted; no conflict.")
            }
            None => format!("{name} has one value; no conflict."),
        }
    }

    /// The parts of the suggested command, between which a line may break.
    fn resolve_command(&self, output: &Output, key: &Key, option: Option<&str>) -> Vec<String> {
        let mut parts = vec![format!("dynamo-ctl{}", output.cluster_options), "conflict resolve".to_owned()];
        let bytes = key.as_bytes();
        let text = preview(bytes, bytes.len());
        if text.as_bytes() == bytes && !text.starts_with('-') {
            parts.push(quoted(&text));
        } else {
            parts.push(String::from_utf8_lossy(&KeyEncoding::Hex.encode(bytes)).into_owned());
            parts.push("--key-encoding hex".to_owned());
        }
        let bucket = &self.place.bucket;
        if bucket.as_str() != "default" || std::env::var_os("DYNAMO_BUCKET").is_some() {
            parts.push(format!("-b {bucket}"));
        }
        parts.extend(option.map(str::to_owned));
        parts
    }
}

/// Names siblings, as in `#1, #2 and #4`.
fn list(numbers: impl IntoIterator<Item = usize>) -> String {
    let names: Vec<String> = numbers.into_iter().map(|number| format!("#{number}")).collect();
    match names.split_last() {
        Some((last, others)) if (1..5).contains(&others.len()) => format!("{} and {last}", others.join(", ")),
        _ => join_truncated(&names, 4),
    }
}
