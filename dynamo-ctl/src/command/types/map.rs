//! `map set`, `get`, `remove`, `list`, `fields` and `count`.

use dynamo_client::DataType;
use dynamo_types::key::Value;
use dynamo_types::wire::update::Operation;

use super::input::Input;
use super::read::{Source, TypedRead};
use super::text::Text;
use super::write::Target;
use crate::data::read::print_value;
use crate::data::types::lines::Lines;
use crate::prelude::*;
use crate::text::KeyEncoding;

#[derive(Debug, Serialize)]
struct FieldRow {
    field: Text,
    value: Option<Text>,
}

impl Item for FieldRow {
    const KIND: &str = "map-field";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("FIELD", |row| row.field.cell()),
        Column::new("VALUE", |row| row.value.as_ref().map_or_else(|| cell(""), Text::cell)),
    ];
}

#[derive(Debug, Serialize)]
struct NameRow {
    field: Text,
}

impl Item for NameRow {
    const KIND: &str = "map-field-name";
    const COLUMNS: &[Column<Self>] = &[Column::new("FIELD", |row| row.field.cell())];
}

/// Set fields of a map.
///
/// Creates the map if the key is missing. All fields are set in one atomic update. Concurrent writes to
/// different fields merge; within one field, the later write wins. A map can grow to the bucket's limits, by
/// default 4,096 fields and 256KiB; beyond that, nothing is set and the exit status is 9.
///
/// Maps need a last-writer-wins bucket, where they merge and need no majority, or a linearizable one. Create
/// one with `dynamo-ctl bucket set shop --create --conflicts lww`.
#[derive(Debug, Args)]
pub(super) struct MapSet {
    #[command(flatten)]
    target: Target,
    /// Fields, each followed by its value: a literal, `-` for standard input, or @FILE. A single `-` reads lines
    /// of a field, a tab and a value from standard input. Put `--` before arguments that start with a hyphen.
    #[arg(value_name = "FIELD VALUE")]
    #[arg(required_unless_present = "from", conflicts_with = "from")]
    pairs: Vec<OsString>,
    #[command(flatten)]
    input: Input,
}

impl Subcommand for MapSet {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl map set -b shop user:7 name Ada city London",
        "dynamo-ctl map set -b shop avatars ada @photo.jpg",
        "dynamo-ctl map list -b shop user:7 | dynamo-ctl map set -b shop user:8 -",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.target.key()?;
        self.target.update(app, &key, Operation::SetFields(self.input.pairs(&self.pairs).await?)).await
    }
}

/// Print the value of one field of a map.
///
/// The value is printed byte for byte; on a terminal a newline follows it. Exits 4 if the key or the field does
/// not exist, and 5 if the key is not a map.
#[derive(Debug, Args)]
pub(super) struct MapGet {
    #[command(flatten)]
    source: Source,
    /// The field.
    #[arg(value_name = "FIELD", allow_negative_numbers = true)]
    field: OsString,
    /// Encoding of the field and of the printed value.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    encoding: KeyEncoding,
    /// Print only the value, unescaped even on a terminal.
    #[arg(long)]
    raw: bool,
}

#[derive(Debug, Serialize)]
struct FieldValue<'a> {
    #[serde(flatten)]
    found: &'a TypedRead,
    #[serde(flatten)]
    row: FieldRow,
}

impl Subcommand for MapGet {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl map get -b shop user:7 name", "dynamo-ctl map get -b shop avatars ada > ada.jpg"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let field =
            self.encoding.decode(&self.field).map_err(|why| Problem::usage("invalid field").because(why));
        let field = Value(field?);
        let found = self.source.read(app, DataType::Map).await?;
        found.must_exist()?;
        let Some((_, Some(value))) = found.entries().find(|(name, _)| **name == field) else {
            let key = preview(found.name.as_bytes(), 80);
            let field = preview(field.as_bytes(), 40);
            return Err(Problem::new(
                Exit::NotFound,
                "no-such-field",
                format!("map `{key}` has no field `{field}`"),
            )
            .with_hint("`dynamo-ctl map fields` lists its fields")
            .into());
        };
        if self.raw || app.output.format.is_none() {
            return print_value(&mut app.output, &self.encoding.encode(value.as_bytes()), self.raw);
        }
        let text = |bytes| Text::new(bytes, self.encoding, &app.output);
        let row = FieldRow { field: text(&field), value: Some(text(value)) };
        let text = text(value).cell().text;
        app.output.summary("map-field", FieldValue { found: &found, row }, vec![text.clone()], &text)?;
        Ok(Exit::Ok)
    }
}

/// Remove fields from a map.
///
/// A removed field stays removed, unless it is set again concurrently. Removing a field that the map does not
/// have succeeds. The key is deleted with its last field.
///
/// A removal covers only the writes that it has read, so it exits 6 if fewer than R replicas respond. With
/// --r 1 it works on any side of a network partition, but misses writes that have not reached that replica.
#[derive(Debug, Args)]
pub(super) struct MapRemove {
    #[command(flatten)]
    target: Target,
    /// The fields, or `-` to read one per line from standard input. Empty lines are skipped.
    #[arg(value_name = "FIELD")]
    #[arg(required_unless_present = "from", conflicts_with = "from")]
    fields: Vec<OsString>,
    #[command(flatten)]
    input: Input,
}

impl Subcommand for MapRemove {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl map remove -b shop user:7 city",
        "dynamo-ctl map fields -b shop user:7 | dynamo-ctl map remove -b shop user:8 -",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.target.key()?;
        self.target.update(app, &key, Operation::RemoveFields(self.input.names(&self.fields).await?)).await
    }
}

// Arguments shared by `list` and `fields`.
#[derive(Debug, Args)]
struct Listing {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    lines: Lines,
    /// Treat a missing key as an empty map.
    #[arg(long)]
    or_empty: bool,
}

impl Listing {
    async fn read(&self, app: &mut App) -> Result<TypedRead, Stop> {
        let found = self.source.read(app, DataType::Map).await?;
        found.must_exist_unless(self.or_empty)?;
        Ok(found)
    }
}

/// Print the fields of a map with their values.
///
/// Each line has a field, a tab and its value, in byte order of the fields. One that a line cannot represent is
/// skipped in a pipe, and the exit status is 3. Exits 4 if the key does not exist, and 5 if it is not a map.
#[derive(Debug, Args)]
pub(super) struct MapList {
    #[command(flatten)]
    listing: Listing,
}

impl Subcommand for MapList {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ, &[Exit::Partly]];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl map list -b shop user:7", "dynamo-ctl map list -b shop user:7 -o csv"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let found = self.listing.read(app).await?;
        let row = |field, value| FieldRow { field, value };
        found.list(&mut app.output, "map-fields", self.listing.lines, found.entries(), row)?;
        Ok(Exit::Ok)
    }
}

/// Print the fields of a map without their values, one per line.
///
/// A field that a line cannot represent is skipped in a pipe, and the exit status is 3. Exits 4 if the key does
/// not exist, and 5 if it is not a map.
#[derive(Debug, Args)]
pub(super) struct MapFields {
    #[command(flatten)]
    listing: Listing,
}

impl Subcommand for MapFields {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &["dynamo-ctl map fields -b shop user:7"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let found = self.listing.read(app).await?;
        let names = found.entries().map(|(field, _)| (field, None));
        let row = |field, _| NameRow { field };
        found.list(&mut app.output, "map-field-names", self.listing.lines, names, row)?;
        Ok(Exit::Ok)
    }
}

/// Print the number of fields of a map. A missing key has 0.
#[derive(Debug, Args)]
pub(super) struct MapCount {
    #[command(flatten)]
    source: Source,
}

impl Subcommand for MapCount {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::TYPED_READ];
    const EXAMPLES: &[&str] = &["dynamo-ctl map count -b shop user:7"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        self.source.read(app, DataType::Map).await?.print_count(&mut app.output)
    }
}
