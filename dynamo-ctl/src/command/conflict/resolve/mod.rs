//! `conflict resolve`: replaces exactly the siblings that it read with one value.

mod bulk;
mod draft;
mod from;
mod one;
mod progress;
mod report;
mod save;
mod shell;
pub(super) mod strategy;
pub(super) mod union;
pub(super) mod warning;
mod with;

use clap::ArgGroup;
use clap::builder::NonEmptyStringValueParser;
use dynamo_client::{GetOptions, PutOptions};

use self::from::{ListFormat, Target};
use self::one::Resolver;
use self::report::{Report, Resolution};
use self::save::SaveFile;
use self::strategy::{Prefer, Strategy};
use self::union::Union;
use crate::app::consent::announce_key;
use crate::args::data_args::{Place, WriteArgs};
use crate::args::key_list::{self, Reading};
use crate::output::Format;
use crate::prelude::*;
use crate::progress::Mode;
use crate::units::duration_or_none;

/// Replace the siblings of a key with one value.
///
/// Reads the key and replaces exactly the siblings that it read. A concurrent write is kept as a sibling of
/// the result, and the exit status is 5. A key without a conflict is skipped without an error.
///
/// `--keep` takes the label that `conflict show` prints under KEEP. If the siblings have changed since, the
/// label is invalid: nothing is written, and the exit status is 5.
///
/// `--union` merges JSON. An array gets each item as many times as the sibling that has it most often. An
/// object gets the members of all siblings, merged recursively. What one client removed comes back, and so does a
/// deleted key. Different scalars at the same path are an error, unless `--prefer newest` is given.
/// Numbers, strings and the order of fields stay as they were written; only whitespace is removed.
///
/// With `--by sku`, array items with the same `sku` are versions of one item. Different versions are an error, unless
/// `--prefer newest` keeps the whole item of the newest sibling. That can undo a quantity that an older sibling changed,
/// so a note names each discarded version. Without `--by`, both versions are kept, with a warning.
///
/// `--with` runs a shell command. It gets one JSON line for each sibling on standard input, with these fields and more:
///
/// `{"sibling":1, "value":{"utf8":"[7]"}, "json":[7], "deleted":false, "written_ms":1798920193000, "expires_ms":null}`
///
/// `value` is `{"utf8":"..."}` for text, `{"base64":"..."}` for other bytes, and null for a tombstone. `json` is the parsed
/// value. It is null for a tombstone too, but also for text, binary data, and JSON with a byte order mark, duplicate fields or
/// unpaired surrogates.
///
/// The command's standard output becomes the value, byte for byte. Nothing is changed if it prints nothing, or rounds a
/// number, as jq 1.6 does with 64-bit ids. The same holds if any part of it fails, also within a pipeline, a loop or `$(...)`.
/// SIGPIPE, as before `head`, is no failure. A script that it calls must check its own pipelines.
///
/// The jq example merges arrays and sorts them, and fails on other values. It keeps repeated items. Like `--union`, it
/// brings back removed items. It keeps both versions of an item whose quantity changed, without a warning.
///
/// `--from` resolves many keys and reports a line for each. If some cannot be resolved or do not exist, the
/// exit status is 3. The list may be UTF-8 or UTF-16, with Unix or Windows line endings. Use `-0` or
/// `--key-encoding` for keys with line breaks, or with leading or trailing whitespace. JSON and CSV name the
/// bucket of each key; --bucket overrides that only for the output of `keys`.
///
/// Its prompt shows the first results beside their siblings. Those results are then written, so the merge command
/// runs once for each key. A key that changed during the prompt is left alone. The audit log records the resolve.
///
/// It ends with a summary, also after Ctrl-C. That counts the deletions that a value overrode, and the keys whose expiry now
/// differs from that of a sibling by over a second. The prompt and `--dry-run` give the same counts beforehand.
/// With `-o jsonl`, `csv` or `name`, the summary goes to standard error.
///
/// With `--save`, a key is replaced only after its siblings are on disk. `dynamo-ctl import FILE` brings them back,
/// also after an interruption, and keeps later writes. If the file exists, the exit status is 9.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("which").args(["key", "from"]).required(true),
    group = ArgGroup::new("way").args(["keep", "newest", "union", "delete", "with", "edit"]).required(true),
)]
#[expect(clippy::struct_excessive_bools, reason = "they are switches of the command line")]
pub(super) struct ConflictResolve {
    /// The key.
    #[arg(value_name = "KEY")]
    key: Option<OsString>,
    /// Resolve the keys in this file, `-` for standard input.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// Format of the --from file [default: detected if it names its buckets, otherwise name].
    #[arg(long = "format", value_name = "FORMAT", requires = "from")]
    from_format: Option<ListFormat>,
    /// Keep the sibling with this label under KEEP in `conflict show`.
    #[arg(long, value_name = "SIBLING", conflicts_with = "from")]
    keep: Option<String>,
    /// Keep the sibling with the newest timestamp, by the nodes' clocks.
    #[arg(long)]
    newest: bool,
    /// Merge JSON arrays and objects.
    #[arg(long)]
    union: bool,
    /// Delete the key.
    #[arg(long)]
    delete: bool,
    /// Merge the siblings with this shell command.
    #[arg(long, value_name = "COMMAND")]
    with: Option<String>,
    /// Merge the siblings in $VISUAL or $EDITOR.
    #[arg(long)]
    edit: bool,
    /// With --union: array items that agree in these fields are versions of one item.
    #[arg(
        long,
        value_name = "FIELD,...",
        value_delimiter = ',',
        value_parser = NonEmptyStringValueParser::new(),
        conflicts_with_all = ["keep", "newest", "delete", "with", "edit"]
    )]
    by: Vec<String>,
    /// Which version of a scalar or an item --union keeps [default: fail].
    #[arg(long, value_name = "WHICH", conflicts_with_all = ["keep", "newest", "delete", "with", "edit"])]
    prefer: Option<Prefer>,
    #[command(flatten)]
    place: Place,
    /// Read quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT")]
    r: Option<u8>,
    #[command(flatten)]
    write: WriteArgs,
    /// Time to live, or `none` for no expiry [default: the latest expiry of the siblings used].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none)]
    ttl: Option<Duration>,
    /// With --from: the keys are separated by NUL instead of newlines.
    #[arg(short = '0', long, requires = "from")]
    null: bool,
    /// Save the siblings to this new file before replacing them, so that `import` can undo the resolve.
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Show the result without writing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// With --from: progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
    /// With --from: do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl Subcommand for ConflictResolve {
    const EFFECT: Effect = Effect::streams::<Resolution>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict resolve cart:42 --keep 5d3f0a",
        "dynamo-ctl conflict resolve cart:42 --union --dry-run",
        "dynamo-ctl conflict resolve cart:42 --union --by sku --prefer newest",
        "dynamo-ctl conflict resolve cart:42 --with \"jq -cjs 'map(select(.value).json|group_by(.)[])|group_by(.[0])|map(max[])'\"",
        "dynamo-ctl conflict resolve cart:42 --edit",
        "dynamo-ctl conflict list -A --prefix cart: -o jsonl > keys.jsonl",
        "dynamo-ctl conflict resolve --from keys.jsonl --union --save undo.jsonl --yes",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.edit && self.from.as_deref() == Some(Path::new("-")) {
            let invalid = Problem::usage("cannot read keys from standard input with --edit");
            return Err(invalid.with_hint("use --from FILE").into());
        }
        let reading = from::reading(self.from_format, self.null)?;
        let key = self.key.as_ref().map(|key| self.place.key(key)).transpose()?;
        let resolver = self.resolver(app).await?;
        let result = match (key, &self.from) {
            (Some(key), _) => self.resolve_one(&mut app.output, &resolver, key).await,
            (None, Some(path)) => self.resolve_many(app, &resolver, path, reading).await,
            (None, None) => Err(Problem::usage("a key or --from is required").into()),
        };
        if let Some(file) = resolver.save.filter(|file| !file.is_empty()) {
            app.output.note(&file.undo_hint());
        }
        result
    }
}

impl ConflictResolve {
    async fn resolver(&self, app: &mut App) -> Result<Resolver, Stop> {
        let strict = self.write.strictness.wanted();
        let timeout = Some(app.timeout());
        Ok(Resolver {
            client: app.client_for_writes(self.dry_run).await?,
            strategy: self.strategy(),
            get: GetOptions { r: self.r, strict, timeout },
            put: PutOptions {
                context: None,
                w: self.write.w,
                strict,
                durability: self.write.durability,
                time_to_live: self.ttl,
                timeout,
            },
            dry_run: self.dry_run,
            save: if self.dry_run { None } else { self.save.as_deref().map(SaveFile::create).transpose()? },
        })
    }

    fn strategy(&self) -> Strategy {
        if let Some(name) = &self.keep {
            Strategy::Keep(name.clone())
        } else if let Some(command) = &self.with {
            Strategy::With(command.clone())
        } else if self.newest {
            Strategy::Newest
        } else if self.union {
            Strategy::Union(Union { by: self.by.clone(), prefer: self.prefer })
        } else if self.edit {
            Strategy::Edit
        } else {
            // Invariant: clap requires exactly one strategy flag.
            Strategy::Delete
        }
    }

    async fn resolve_one(&self, output: &mut Output, resolver: &Resolver, key: Key) -> Result<Exit, Stop> {
        let Resolver { client, strategy, .. } = resolver;
        let target = Target { bucket: self.place.bucket.clone(), key };
        if !self.dry_run {
            announce_key(output, &client.map().name, strategy.describe(), &target.bucket, &target.key);
        }
        let plan = resolver.plan(&target, None).await?;
        report::print_one(output, &target, strategy, resolver.apply(&target, plan).await?)
    }

    async fn resolve_many(
        &self,
        app: &mut App,
        resolver: &Resolver,
        path: &Path,
        reading: Reading,
    ) -> Result<Exit, Stop> {
        let list = key_list::read(app, &resolver.client, &self.place, path, reading).await?;
        let targets = from::targets(list, &self.place.bucket);
        if targets.is_empty() {
            app.output.note("no keys to resolve");
            return Ok(Exit::Ok);
        }
        let mode = self.progress.quiet_unless_terminal();
        let mut shown = bulk::Shown::new();
        if !self.dry_run {
            shown = bulk::confirm(app, resolver, &targets, self.yes, mode).await?;
            let undo = resolver.save.as_ref().map(|file| format!("; {}", file.undo_hint()));
            app.if_interrupted =
                Some(format!("some keys may have been resolved{}", undo.unwrap_or_default()));
        }
        // A bar would draw over an editor, or between streamed lines.
        let is_screen_used = self.edit || (app.output.is_terminal && app.output.format() == Format::Jsonl);
        let mode = if is_screen_used && mode == Mode::Auto { Mode::None } else { mode };
        let report = Report::new(self.place.key_encoding, self.dry_run);
        bulk::resolve(app, resolver, &targets, shown, report, mode).await
    }
}
