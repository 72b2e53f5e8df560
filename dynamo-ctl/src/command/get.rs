//! `get`: the bytes of a key, or its siblings.

use dynamo_client::{Client, DataType, OperationError};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{ClockEntry, Got, Sibling};
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::Version;

use crate::args::data_args::{Place, ReadArgs};
use crate::cluster::buckets::{known, map_with};
use crate::data::read::{binary, chosen, not_found, print_value};
use crate::data::types::errors::of_operation;
use crate::data::types::lines::Lines;
use crate::data::types::totals::warn_of_read;
use crate::dump::ancestors::AncestorForm;
use crate::dump::collection::{self, FieldOut, noun};
use crate::output::Format;
use crate::prelude::*;
use crate::schema::clock::{ClockEntryForm, disambiguate_incarnations, format_clock};
use crate::stdio::ContextFile;
use crate::text::is_terminal_safe;
use crate::units::finite_expiry;

/// How many values are held in memory at a time.
const BATCH_KEYS: usize = 64;

/// Print the values of keys.
///
/// A single value is printed byte for byte; on a terminal a newline follows it.
///
/// Concurrent writes leave several values, called siblings. A terminal shows them as a table. A pipe gets nothing and the
/// exit status is 5, unless you give `-o json`, `--sibling` or `--all`. Siblings with the same bytes count as one value.
///
/// A counter is printed as its number. A set or a map is printed as by `set members` or `map list`; --raw, which
/// asks for a single value, then exits 5.
///
/// With `-o` the output is a document that describes every sibling, or the one that `--sibling` names. In JSON,
/// `ancestors` lists the common ancestors of a conflict, each with its pairs of siblings.
///
/// With several keys, a newline follows each value, and `-o json` prints one document for each key. A key that cannot be
/// printed, such as a missing one, is skipped and named on standard error. The first of those sets the exit status.
#[derive(Debug, Args)]
pub(super) struct Get {
    /// The keys.
    #[arg(value_name = "KEY", required = true)]
    keys: Vec<OsString>,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    read: ReadArgs,
    /// Write the causal context to this file, for a later `put --context-in`.
    #[arg(long, value_name = "FILE")]
    context_out: Option<PathBuf>,
    /// Write the key's version to this file, for a later `put --if-match`. A missing key has one too.
    #[arg(long, value_name = "FILE")]
    version_out: Option<PathBuf>,
    /// Print only this sibling (numbered from 1).
    #[arg(long, value_name = "NUMBER", conflicts_with = "all")]
    sibling: Option<usize>,
    /// Print only the value's bytes, unescaped even on a terminal.
    #[arg(long)]
    raw: bool,
    /// Print every sibling, each followed by a newline.
    #[arg(long)]
    all: bool,
    /// End each value with NUL.
    #[arg(short = '0', long)]
    null: bool,
}

impl Subcommand for Get {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Conflict, Exit::Quorum, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl get cart:42",
        "dynamo-ctl get cart:42 --context-out seen && dynamo-ctl put cart:42 eggs --context-in seen",
        "dynamo-ctl get cart:42 --version-out v && dynamo-ctl put cart:42 eggs --if-match $(cat v)",
        "dynamo-ctl get cart:42 -o json",
        "dynamo-ctl get cart:42 photo -o jsonl",
        "dynamo-ctl get cart:42 --sibling 2",
        "dynamo-ctl get photo --raw > photo.jpg",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let [key] = self.keys.as_slice() else { return self.run_several(app).await };
        let key = self.place.key(key)?;
        let client = app.client().await?;
        let options = self.read.options(app);
        let got = client.get_any(&self.place.bucket, &key, &options).await?;
        if let Some(path) = &self.context_out {
            ContextFile::open(path)?.write(&got.context)?;
        }
        if let Some(path) = &self.version_out {
            save_version(path, Version::of(&got))?;
        }
        self.print(&mut app.output, &client, &key, &got)
    }
}

impl Get {
    async fn run_several(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.context_out.is_some() || self.version_out.is_some() || self.sibling.is_some() {
            return Err(Problem::usage("--context-out, --version-out and --sibling take one key").into());
        }
        if matches!(app.output.format(), Format::Csv | Format::Name) && !self.raw {
            let problem =
                Problem::usage("this output format takes one key, because its rows do not name the key");
            return Err(problem.with_hint("use -o jsonl").into());
        }
        let bucket = &self.place.bucket;
        let keys = self.keys.iter().map(|key| Ok((bucket.clone(), self.place.key(key)?)));
        let keys = keys.collect::<Result<Vec<_>, Problem>>()?;
        let client = app.client().await?;
        known(&*map_with(&client, bucket).await?, bucket)?;
        let options = self.read.options(app);
        let mut skipped = Vec::new();
        for batch in keys.chunks(BATCH_KEYS) {
            for ((_, key), got) in batch.iter().zip(client.get_any_batch(batch, &options).await) {
                match got.map_err(Stop::from).and_then(|got| self.print(&mut app.output, &client, key, &got))
                {
                    Ok(_) => {}
                    Err(Stop::Problem(problem)) if concerns_one_key(&problem) => {
                        app.output.flush()?;
                        app.output.note(&format!(
                            "skipped `{}`: {}",
                            preview(key.as_bytes(), 80),
                            problem.error
                        ));
                        skipped.push(*problem);
                    }
                    Err(stop) => return Err(stop),
                }
            }
        }
        let error = format!("{} of {} keys skipped", skipped.len(), keys.len());
        skipped.into_iter().next().map_or(Ok(Exit::Ok), |first| Err(Problem { error, ..first }.into()))
    }

    fn print(&self, output: &mut Output, client: &Client, key: &Key, got: &Got) -> Result<Exit, Stop> {
        let bucket = &self.place.bucket;
        if got.siblings.iter().all(|sibling| sibling.value.is_none()) {
            return Err(not_found(key, bucket).into());
        }
        warn_of_read(output, bucket, key, got);
        if let Some(held) = DataType::of(got).filter(|held| self.raw && held.is_collection()) {
            return Err(of_operation(bucket, key, OperationError::WrongType(held)).into());
        }
        let name_of = |entry: &ClockEntry| entry.node.map(|node| client.map().name_of(node));
        self.show(output, got, GetOutput::new(bucket, key, got, &name_of))
    }

    fn show(&self, output: &mut Output, got: &Got, found: GetOutput) -> Result<Exit, Stop> {
        let chosen = self.sibling.map(|number| chosen(got, number)).transpose()?;
        if output.format.is_some() && !self.raw {
            return self.show_document(output, found);
        }
        if DataType::of(got).is_some_and(DataType::is_collection) {
            let collection = got.siblings.iter().find_map(Collection::of).ok_or_else(unexpected_response)?;
            Lines::new(self.null).print(output, collection.iter())?;
            return Ok(Exit::Ok);
        }
        match (chosen, got.siblings.as_slice()) {
            (Some(one), _) => self.show_one(output, one),
            (None, _) if self.all => self.show_all(output, got),
            (None, [first, others @ ..]) if others.iter().all(|other| is_same(first, other)) => {
                self.show_one(output, first)
            }
            (None, several) if self.raw || !output.is_terminal => Err(conflict(several.len()).into()),
            (None, _) => self.show_document(output, found),
        }
    }

    /// Prints every sibling, or only the one selected by --sibling.
    fn show_document(&self, output: &mut Output, found: GetOutput) -> Result<Exit, Stop> {
        let title = format!("key `{}`", found.shown_key);
        let mut document = found.document();
        if self.keys.len() > 1 {
            document.lines.insert(0, title);
        }
        let is_in_conflict = document.items.len() > 1;
        document.items.retain(|item| self.sibling.is_none_or(|number| number == item.sibling));
        output.document(&document)?;
        if is_in_conflict && output.format().is_table() {
            output.note(RESOLVE);
        }
        Ok(Exit::Ok)
    }

    fn show_one(&self, output: &mut Output, sibling: &Sibling) -> Result<Exit, Stop> {
        let Some(value) = &sibling.value else {
            return Err(Problem::new(
                Exit::NotFound,
                "deleted",
                "this sibling is a tombstone and has no value",
            )
            .into());
        };
        if self.null || self.keys.len() > 1 {
            return self.show_terminated(output, &[value.as_bytes()]);
        }
        print_value(output, value.as_bytes(), self.raw)
    }

    fn show_all(&self, output: &mut Output, got: &Got) -> Result<Exit, Stop> {
        let values: Vec<&[u8]> = got
            .siblings
            .iter()
            .filter_map(|s| s.value.as_ref().map(dynamo_types::key::Value::as_bytes))
            .collect();
        self.show_terminated(output, &values)
    }

    fn show_terminated(&self, output: &mut Output, values: &[&[u8]]) -> Result<Exit, Stop> {
        if output.is_terminal && !self.raw && !values.iter().all(|value| is_terminal_safe(value)) {
            return Err(binary().into());
        }
        for value in values {
            output.bytes(value)?;
            output.bytes(if self.null { b"\0" } else { b"\n" })?;
        }
        Ok(Exit::Ok)
    }
}

/// Whether the other keys can still be printed.
fn concerns_one_key(problem: &Problem) -> bool {
    matches!(problem.exit, Exit::NotFound | Exit::Conflict | Exit::Refused | Exit::Partly | Exit::Quorum)
}

#[expect(clippy::disallowed_methods, reason = "like a redirection: the path may be a pipe or a link")]
fn save_version(path: &Path, version: Version) -> Result<(), Problem> {
    if path == Path::new("-") {
        return Err(Problem::usage("cannot write the version to standard output")
            .with_hint("give a file name, or use -o json, which includes the version"));
    }
    std::fs::write(path, format!("{version}\n")).map_err(|error| Problem::file("write", path, &error))
}

/// Whether two siblings have identical values. Tombstones never match.
fn is_same(one: &Sibling, other: &Sibling) -> bool {
    one.value.is_some() && one.value == other.value
}

/// The hint for a key with siblings.
const RESOLVE: &str = "compare them with `dynamo-ctl conflict show`, or merge them with `conflict resolve`";

fn conflict(siblings: usize) -> Problem {
    Problem::new(Exit::Conflict, "siblings", format!("the key has {siblings} siblings"))
        .because("they were written concurrently and have not been resolved")
        .with_hint(format!("{RESOLVE}; -o json prints all of them, and --sibling NUMBER prints one"))
}

/// Machine-readable result of `get`.
#[derive(Debug, Serialize)]
struct GetOutput {
    bucket: Name,
    key: JsonBytes,
    context: String,
    version: String,
    replicas: u8,
    clock: Vec<ClockEntryForm>,
    #[serde(rename = "type")]
    data_type: &'static str,
    ancestors: Vec<AncestorForm>,
    #[serde(skip)]
    shown_key: String,
    #[serde(skip)]
    items: Vec<SiblingRow>,
}

#[derive(Debug, Serialize)]
struct SiblingRow {
    sibling: usize,
    /// Null for a tombstone, a set or a map.
    value: Option<JsonBytes>,
    deleted: bool,
    value_bytes: usize,
    /// Null for a typed key, whose value results from many writes.
    dot: Option<ClockEntryForm>,
    written: String,
    written_ms: u64,
    expires_ms: Option<u64>,
    policy: ConflictPolicy,
    #[serde(rename = "type")]
    data_type: &'static str,
    members: Option<Vec<JsonBytes>>,
    fields: Option<Vec<FieldOut>>,
    #[serde(skip)]
    preview: String,
}

impl GetOutput {
    fn new(bucket: &Name, key: &Key, got: &Got, name_of: &dyn Fn(&ClockEntry) -> Option<String>) -> Self {
        let shown = |(number, sibling): (usize, &Sibling)| {
            let data_type = DataType::of_sibling(sibling);
            let collection = Collection::of(sibling);
            let is_collection = data_type.is_some_and(DataType::is_collection);
            let value = if is_collection { None } else { sibling.value.as_ref() };
            let bytes = value.map(dynamo_types::key::Value::as_bytes);
            SiblingRow {
                sibling: number,
                value: bytes.map(JsonBytes::from),
                deleted: sibling.value.is_none(),
                value_bytes: bytes
                    .map_or_else(|| collection.as_ref().map_or(0, Collection::bytes), <[u8]>::len),
                dot: data_type.is_none().then(|| ClockEntryForm::new(&sibling.dot, name_of)),
                written: format_timestamp(sibling.wall_ms),
                written_ms: sibling.wall_ms,
                expires_ms: finite_expiry(sibling.expires_ms),
                policy: sibling.policy,
                data_type: data_type.unwrap_or(DataType::String).name(),
                members: collection.as_ref().and_then(collection::members),
                fields: collection.as_ref().and_then(collection::fields),
                preview: match (&collection, bytes) {
                    (Some(collection), _) => count(collection.len() as u64, noun(collection.data_type())),
                    (None, Some(bytes)) => preview(bytes, 40),
                    (None, None) => "(deleted)".to_owned(),
                },
            }
        };
        let mut items: Vec<SiblingRow> = (1..).zip(&got.siblings).map(shown).collect();
        let mut clock: Vec<ClockEntryForm> =
            got.clock.iter().map(|entry| ClockEntryForm::new(entry, name_of)).collect();
        disambiguate_incarnations(items.iter_mut().flat_map(|item| &mut item.dot).chain(&mut clock));
        Self {
            bucket: bucket.clone(),
            key: key.as_bytes().into(),
            context: got.context.to_string(),
            version: Version::of(got).to_string(),
            replicas: got.replicas,
            clock,
            data_type: DataType::of(got).unwrap_or(DataType::String).name(),
            ancestors: AncestorForm::all(&got.ancestors),
            shown_key: preview(key.as_bytes(), 80),
            items,
        }
    }

    fn document(mut self) -> Document<Self, SiblingRow> {
        let items = std::mem::take(&mut self.items);
        let clock = format_clock(&self.clock);
        let count = match items.len() {
            1 if self.data_type != DataType::String.name() => {
                format!("{}, version {}", self.data_type, self.version)
            }
            1 => format!("1 value, version {}", self.version),
            several => format!("{several} siblings (concurrent writes)"),
        };
        Document { kind: "siblings", lines: vec![count, format!("vector clock {clock}")], head: self, items }
    }
}

impl Item for SiblingRow {
    const KIND: &str = "sibling";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("#", |row| cell(row.sibling)),
        Column::new("WRITTEN", |row| cell(&row.written)),
        Column::new("BY", |row| or_dash(row.dot.as_ref().map(ClockEntryForm::notation))),
        Column::new("BYTES", |row| cell(format_bytes(row.value_bytes as u64))),
        Column::wide("ACTOR", |row| or_dash(row.dot.as_ref().map(|dot| &dot.actor))),
        Column::wide("EXPIRES", |row| {
            cell(row.expires_ms.map_or_else(|| "never".to_owned(), format_timestamp))
        }),
        Column::wide("POLICY", |row| cell(variant_name(&row.policy))),
        Column::new("VALUE", |row| cell(&row.preview)),
    ];
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use dynamo_types::context::Context;
    use dynamo_types::key::Value;

    use super::*;
    use crate::output::tests::captured;

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        get: Get,
    }

    fn sibling(value: Option<&[u8]>, counter: u64) -> Sibling {
        Sibling {
            value: value.map(|bytes| Value::from(bytes.to_vec())),
            dot: ClockEntry { actor: 0xa, node: None, counter, wall_ms: 1_700_000_000_000 },
            wall_ms: 1_700_000_000_000,
            expires_ms: None,
            policy: ConflictPolicy::Siblings,
            circumstances: dynamo_types::wire::conflict::Circumstances::default(),
        }
    }

    fn got(values: &[Option<&[u8]>]) -> Got {
        let siblings = (1..).zip(values).map(|(counter, value)| sibling(*value, counter)).collect();
        let clock = vec![ClockEntry { actor: 0xa, node: None, counter: values.len() as u64, wall_ms: 0 }];
        Got { context: Context::new("seen").unwrap(), siblings, clock, replicas: 2, ancestors: Vec::new() }
    }

    /// Returns the command's standard output and result.
    fn shown(
        arguments: &str,
        format: Option<Format>,
        is_terminal: bool,
        got: &Got,
    ) -> (String, Result<u8, Problem>) {
        let line =
            CommandLine::parse_from(["get", "cart:42"].into_iter().chain(arguments.split_whitespace()));
        let (mut output, out, _) = captured(format, is_terminal);
        let found = GetOutput::new(&"default".parse().unwrap(), &Key::new("cart:42").unwrap(), got, &|_| {
            Some("n1".into())
        });
        let result = match line.get.show(&mut output, got, found) {
            Ok(exit) => Ok(exit.code()),
            Err(Stop::Problem(problem)) => Err(*problem),
            Err(Stop::ClosedPipe) => panic!("nothing was closed"),
        };
        (out.text(), result)
    }

    #[test]
    fn one_value_is_its_bytes_and_on_a_terminal_a_newline() {
        let one = got(&[Some(b"milk")]);
        assert_eq!(shown("", None, false, &one), ("milk".into(), Ok(0)));
        assert_eq!(shown("", None, true, &one), ("milk\n".into(), Ok(0)));
        assert_eq!(shown("", None, true, &got(&[Some(b"milk\n")])), ("milk\n".into(), Ok(0)));
    }

    #[test]
    fn siblings_are_a_table_on_a_terminal_and_nothing_in_a_pipe() {
        let two = got(&[Some(b"milk"), Some(b"eggs")]);
        let (table, result) = shown("", None, true, &two);
        assert_eq!(result, Ok(0));
        assert_eq!(
            table,
            "2 siblings (concurrent writes)\n\
             vector clock [(n1, 2)]\n\
             #  WRITTEN               BY       BYTES  VALUE\n\
             1  2023-11-14T22:13:20Z  (n1, 1)  4B     milk\n\
             2  2023-11-14T22:13:20Z  (n1, 2)  4B     eggs\n"
        );
        let (nothing, result) = shown("", None, false, &two);
        assert_eq!((nothing.as_str(), result.unwrap_err().exit.code()), ("", 5));
        let (json, result) = shown("", Some(Format::Json), false, &two);
        assert_eq!(result, Ok(0));
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!((&json["schema"], &json["kind"]), (&1.into(), &"siblings".into()));
        assert_eq!(json["context"], "c2Vlbg");
        assert_eq!(json["items"][1]["value"]["utf8"], "eggs");
        assert_eq!(json["items"][1]["dot"]["actor"], "000000000000000a");
    }

    #[test]
    fn identical_siblings_count_as_one_value() {
        let alike = got(&[Some(b"milk"), Some(b"milk")]);
        assert_eq!(shown("", None, false, &alike), ("milk".into(), Ok(0)));
        assert_eq!(shown("--all", None, false, &alike), ("milk\nmilk\n".into(), Ok(0)));
        let deleted = got(&[Some(b"milk"), Some(b"milk"), None]);
        assert_eq!(shown("", None, false, &deleted).1.unwrap_err().exit.code(), 5);
    }

    #[test]
    fn a_sibling_is_chosen_by_its_number() {
        let three = got(&[Some(b"milk"), None, Some(b"eggs")]);
        assert_eq!(shown("--sibling 3", None, false, &three), ("eggs".into(), Ok(0)));
        for number in [0, 2, 4] {
            let (nothing, result) = shown(&format!("--sibling {number}"), None, false, &three);
            assert_eq!((nothing.as_str(), result.unwrap_err().exit.code()), ("", 4), "{number}");
        }
        assert_eq!(shown("--all", None, false, &three), ("milk\neggs\n".into(), Ok(0)));
        assert_eq!(shown("--all -0", None, false, &three), ("milk\0eggs\0".into(), Ok(0)));
    }

    #[test]
    fn an_explicit_format_applies_to_any_sibling_selection() {
        let three = got(&[Some(b"milk"), None, Some(b"eggs")]);
        for (arguments, numbers) in [("", vec![1, 2, 3]), ("--all", vec![1, 2, 3]), ("--sibling 3", vec![3])]
        {
            let (json, result) = shown(arguments, Some(Format::Json), false, &three);
            let json: serde_json::Value = serde_json::from_str(&json).unwrap();
            let items = json["items"].as_array().unwrap().iter();
            let shown: Vec<u64> = items.map(|item| item["sibling"].as_u64().unwrap()).collect();
            assert_eq!((shown, result), (numbers, Ok(0)), "{arguments}");
        }
        assert_eq!(shown("--sibling 4", Some(Format::Json), false, &three).1.unwrap_err().exit.code(), 4);
        assert_eq!(shown("--all --raw", Some(Format::Json), false, &three).0, "milk\neggs\n");
    }

    #[test]
    fn control_characters_are_not_printed_to_a_terminal() {
        let binary = got(&[Some(b"\x1b[2J")]);
        for arguments in ["", "--all", "--sibling 1"] {
            let (nothing, result) = shown(arguments, None, true, &binary);
            assert_eq!((nothing.as_str(), result.unwrap_err().exit.code()), ("", 9));
        }
        assert_eq!(shown("", None, false, &binary).0, "\u{1b}[2J");
        for is_terminal in [true, false] {
            let (bytes, result) = shown("--raw", Some(Format::Json), is_terminal, &binary);
            assert_eq!((bytes.as_str(), result), ("\u{1b}[2J", Ok(0)), "it was asked for");
        }
        let two = got(&[Some(b"milk"), Some(b"eggs")]);
        assert_eq!(shown("--raw", None, true, &two).1.unwrap_err().exit.code(), 5);
    }
}
