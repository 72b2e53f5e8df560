//! `conflict resolve`: replaces exactly the siblings that it read with one value.

mod bulk;
mod confirm;
mod draft;
mod groups;
mod json_type;
mod progress;
mod prompt;
mod report;
mod resolution;
mod resolver;
mod shell;
mod spool;
mod strategy;
mod targets;
mod three_way;
mod undo;
mod union;
pub(super) mod warning;
mod with;

use std::sync::Arc;

use clap::ArgGroup;
use clap::builder::NonEmptyStringValueParser;
use dynamo_client::{GetOptions, PutOptions};

use self::bulk::Bulk;
use self::prompt::{GroupAnswers, Reviewed};
use self::report::Report;
use self::resolution::Resolution;
use self::resolver::{Plan, Resolver};
use self::strategy::Strategy;
use self::targets::{ListFormat, Target, Targets};
use self::three_way::{Preference, PreferenceParser, ThreeWay};
use self::undo::UndoFile;
use self::union::{Prefer, Union};
use crate::app::consent::announce_key;
use crate::args::data_args::{Place, WriteArgs};
use crate::args::key_list::{self, Reading};
use crate::cluster::conflicts::not_found_hint;
use crate::output::Format;
use crate::prelude::*;
use crate::progress::Mode;
use crate::units::duration_or_none;

/// Merge the siblings of a key into one value.
///
/// By default it merges three ways, and takes what each sibling changed in their common ancestor, including removals. JSON is merged by
/// path, and other text by line. Array items are matched by `--by`, or by an evident identifier such as `id` or `sku`.
///
/// It never guesses. A path is undecided if siblings changed it differently, if several changed a number, or if one removed what
/// another changed. So is every difference without an ancestor. On a terminal, it asks about each. Otherwise, and with `--yes`, the
/// key is left as it is, and the exit status is 5. `--prefer newest` takes the newest change of each undecided path.
/// `--prefer newest:PATH` does so only at and below one path, such as `updated_at` or `items[*].qty`.
///
/// Only the siblings that were read are replaced. A concurrent write is kept as a sibling of the result, and the exit status is 5.
/// A key without a conflict is skipped without an error.
///
/// The siblings are first saved to a file, and the command that undoes the resolve is printed. That also works after an
/// interruption, and keeps later writes. The file is in `$XDG_STATE_HOME/dynamo/undo`, from which a resolve removes those older than 14 days.
/// `--save` names another file; if it exists, the exit status is 9.
///
/// `--edit` opens the merge, with markers around the undecided parts. A broken result is opened again. To give up, quit without saving.
///
/// `--keep` takes the label that `conflict show -o wide` prints under KEEP. If the siblings have changed since, the
/// label is invalid: nothing is written, and the exit status is 5.
///
/// `--union` merges JSON without the ancestor, so what one client removed comes back, and so does a deleted key. An array gets each
/// item as many times as the sibling that has it most often. An object gets the members of all siblings, merged recursively.
/// Different scalars at one path are an error, and so are different items that agree in the fields of `--by`, unless
/// `--prefer newest` keeps the newest sibling's scalar or whole item. Without `--by`, both items are kept, with a warning.
/// Numbers, strings and the order of fields stay as they were written; only whitespace is removed.
///
/// `--with` runs a shell command. It gets one JSON line for each sibling on standard input, with these fields and more:
///
/// `{"sibling":1, "value":{"utf8":"[7]"}, "json":[7], "deleted":false, "written_ms":1798920193000, "expires_ms":null}`
///
/// `value` is `{"utf8":"..."}` for text, `{"base64":"..."}` for other bytes, and null for a tombstone. `json` is the parsed
/// value. It is null for a tombstone too, but also for text, binary data, and JSON with a byte order mark, duplicate fields or
/// unpaired surrogates. `ancestor` has the `value`, `json` and `written_ms` of the ancestor of all siblings. If there is none,
/// it is null, and `ancestors` lists those that this sibling shares with some others, whose numbers are in `siblings`.
///
/// The command's standard output becomes the value, byte for byte. Nothing is changed if it prints nothing, or another type than the
/// siblings' JSON objects or arrays, or rounds a number, as jq 1.6 does with 64-bit ids. The same holds if any part of it fails, also within a pipeline, a loop or `$(...)`.
/// SIGPIPE, as before `head`, is no failure. A script that it calls must check its own pipelines.
///
/// The jq example is a sorted union of arrays, and fails on other values. It keeps both versions of a changed item.
///
/// `--all` resolves the conflicts of a bucket, and `--from` those of a list. If some keys cannot be resolved or do not exist, the
/// exit status is 3. The list may be UTF-8 or UTF-16, with Unix or Windows line endings. Use `-0` or
/// `--key-encoding` for keys with line breaks, or with leading or trailing whitespace. JSON and CSV name the
/// bucket of each key; --bucket overrides that only for the output of `keys`.
///
/// Their prompt groups the undecided paths, and one answer can serve a whole group. With another strategy, it shows the first
/// results beside their siblings, and then writes those unless their key has changed. The audit log records the resolve.
///
/// They report a line for each key; on a terminal, a long run lists only errors and warnings. A summary follows, also after Ctrl-C.
/// It counts the deletions that a value overrode, and the keys whose expiry now differs from that of a sibling by over a second.
/// With `-o jsonl`, `csv` or `name`, the summary goes to standard error.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("which").args(["key", "from", "all"]).required(true),
    group = ArgGroup::new("way").args(["keep", "newest", "union", "delete", "with", "edit"]),
)]
#[expect(clippy::struct_excessive_bools, reason = "they are switches of the command line")]
pub(super) struct ConflictResolve {
    /// The key.
    #[arg(value_name = "KEY")]
    key: Option<OsString>,
    /// Resolve every conflict in the bucket.
    #[arg(long)]
    all: bool,
    /// With --all: only keys with this prefix.
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["key", "from"])]
    prefix: Option<OsString>,
    /// Resolve the keys in this file, `-` for standard input.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// Format of the --from file [default: detected if it names its buckets, otherwise name].
    #[arg(long = "format", value_name = "FORMAT", requires = "from", conflicts_with = "all")]
    from_format: Option<ListFormat>,
    /// Keep the sibling with this label under KEEP in `conflict show -o wide`.
    #[arg(long, value_name = "SIBLING", conflicts_with_all = ["from", "all"])]
    keep: Option<String>,
    /// Keep the sibling with the newest timestamp, by the nodes' clocks.
    #[arg(long)]
    newest: bool,
    /// Keep all items and fields of JSON siblings, even removed ones.
    #[arg(long)]
    union: bool,
    /// Delete the key.
    #[arg(long)]
    delete: bool,
    /// Merge the siblings with this shell command.
    #[arg(long, value_name = "COMMAND")]
    with: Option<String>,
    /// Finish the merge in $VISUAL or $EDITOR.
    #[arg(long)]
    edit: bool,
    /// Array items that agree in these fields are versions of one item.
    #[arg(
        long,
        value_name = "FIELD,...",
        value_delimiter = ',',
        value_parser = NonEmptyStringValueParser::new(),
        conflicts_with_all = ["keep", "newest", "delete", "with"]
    )]
    by: Vec<String>,
    /// Decide by the newest sibling: `newest`, or `newest:PATH` for one path. Repeatable.
    #[arg(
        long,
        value_name = "WHICH",
        value_parser = PreferenceParser,
        hide_possible_values = true,
        conflicts_with_all = ["keep", "newest", "delete", "with"]
    )]
    prefer: Vec<Preference>,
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
    #[arg(short = '0', long, requires = "from", conflicts_with = "all")]
    null: bool,
    /// Save the siblings to this new file, instead of one in the state directory.
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Show the result without writing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// With --all or --from: progress display on standard error; `auto` shows progress only on a terminal.
    #[arg(long, value_name = "HOW", default_value = "auto")]
    progress: Mode,
    /// Ask nothing, and leave keys with undecided paths as they are.
    #[arg(short, long)]
    yes: bool,
}

impl Subcommand for ConflictResolve {
    const EFFECT: Effect = Effect::streams::<Resolution>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::Partly]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict resolve cart:42",
        "dynamo-ctl conflict resolve --all --prefix cart: --prefer newest:updated_at",
        "dynamo-ctl conflict resolve cart:42 --keep 5d3f0a",
        "dynamo-ctl conflict resolve cart:42 --union --dry-run",
        "dynamo-ctl conflict resolve cart:42 --with \"jq -cjs 'map(select(.value).json|group_by(.)[])|group_by(.[0])|map(max[])'\"",
        "dynamo-ctl conflict resolve cart:42 --edit",
        "dynamo-ctl conflict list -A --prefix cart: -o jsonl > keys.jsonl",
        "dynamo-ctl conflict resolve --from keys.jsonl --union --yes",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        if self.edit && self.from.as_deref() == Some(Path::new("-")) {
            let invalid = Problem::usage("cannot read keys from standard input with --edit");
            return Err(invalid.with_hint("use --from FILE").into());
        }
        let reading = targets::reading(self.from_format, self.null)?;
        let key = self.key.as_ref().map(|key| self.place.key(key)).transpose()?;
        let mut resolver = self.resolver(app).await?;
        let undo_hint = resolver.undo.as_ref().map(|file| file.hint(app)).transpose()?.unwrap_or_default();
        app.if_interrupted = Some("interrupted; nothing was written".to_owned());
        let result = match key {
            Some(key) => self.resolve_one(app, &resolver, key, &undo_hint).await,
            None => self.resolve_many(app, &mut resolver, reading, &undo_hint).await,
        };
        app.if_interrupted = None;
        if resolver.undo.and_then(|file| file.used_path()).is_some() {
            app.output.note(&undo_hint);
        }
        result
    }
}

impl ConflictResolve {
    async fn resolver(&self, app: &mut App) -> Result<Resolver, Stop> {
        let strategy = self.strategy()?;
        let strict = self.write.strictness.wanted();
        let timeout = Some(app.timeout());
        let get = GetOptions { r: self.r, strict, timeout };
        let WriteArgs { w, durability, .. } = self.write;
        let put = PutOptions { context: None, w, strict, durability, time_to_live: self.ttl, timeout };
        let client = app.client_for_writes(self.dry_run).await?;
        let undo = match &self.save {
            _ if self.dry_run => None,
            Some(path) => Some(UndoFile::named(path)?),
            None => Some(UndoFile::automatic()?),
        };
        Ok(Resolver::new(client, strategy, get, put, undo))
    }

    fn strategy(&self) -> Result<Strategy, Problem> {
        let by = self.by.clone();
        Ok(if let Some(name) = &self.keep {
            Strategy::Keep(name.clone())
        } else if let Some(command) = &self.with {
            Strategy::With(command.clone())
        } else if self.newest {
            Strategy::Newest
        } else if self.delete {
            Strategy::Delete
        } else if self.union {
            if self.prefer.iter().any(|preference| *preference != Preference::Newest) {
                return Err(Problem::usage("--union cannot limit --prefer to a path")
                    .with_hint("omit --union to merge three ways"));
            }
            let prefer = (!self.prefer.is_empty()).then_some(Prefer::Newest);
            Strategy::Union(Arc::new(Union { by, prefer }))
        } else {
            let three_way = Arc::new(ThreeWay { by, prefer: self.prefer.clone(), ..ThreeWay::default() });
            if self.edit { Strategy::Edit(three_way) } else { Strategy::ThreeWay(three_way) }
        })
    }

    async fn resolve_one(
        &self,
        app: &mut App,
        resolver: &Resolver,
        key: Key,
        undo_hint: &str,
    ) -> Result<Exit, Stop> {
        let Resolver { client, strategy, .. } = resolver;
        let target = Target { bucket: self.place.bucket.clone(), key };
        if !self.dry_run {
            announce_key(
                &mut app.output,
                &client.map().name,
                strategy.describe(),
                &target.bucket,
                &target.key,
            );
        }
        let mut plan = resolver.plan_one(&target).await;
        let may_ask = app.output.is_interactive && !self.yes && !self.dry_run;
        if may_ask && let (Strategy::ThreeWay(three_way), Plan::Undecided(got, _)) = (strategy, &plan) {
            let reviewed =
                prompt::review(&mut app.output, three_way, (&target, got), &client.map(), None).await?;
            if let Reviewed::Decided(choice) = reviewed {
                plan = resolver.plan_choice(&target, got.clone(), choice);
            }
        }
        let is_missing = matches!(plan, Plan::Skip(0));
        if !self.dry_run && matches!(plan, Plan::Replace(..)) {
            app.if_interrupted = Some(format!("the key may have been resolved; {undo_hint}"));
        }
        let outcome = resolver.apply_one(&target, plan).await?;
        let undo_file = resolver.undo.as_ref().and_then(UndoFile::used_path);
        let exit = resolution::print_one(&mut app.output, &target, strategy, outcome, undo_file)?;
        if is_missing && let Some(hint) = not_found_hint(app, &target.bucket, &target.key).await {
            app.output.note(&hint);
        }
        Ok(exit)
    }

    async fn resolve_many(
        &self,
        app: &mut App,
        resolver: &mut Resolver,
        reading: Reading,
        undo_hint: &str,
    ) -> Result<Exit, Stop> {
        let (targets, incomplete) = if let Some(path) = &self.from {
            let list = key_list::read(app, &resolver.client, &self.place, path, reading).await?;
            (Targets::listed(&list, &self.place.bucket)?, None)
        } else {
            let prefix = self.place.key_encoding.decode(self.prefix.as_deref().unwrap_or_default());
            let prefix = prefix.map_err(|cause| Problem::usage("invalid prefix").because(cause))?;
            Targets::surveyed(app, &self.place.bucket, prefix.to_vec()).await?
        };
        if targets.len() == 0 {
            app.output.note("no keys to resolve");
            return incomplete.map_or(Ok(Exit::Ok), Err);
        }
        let mode = self.progress.quiet_unless_terminal();
        let mut answers = GroupAnswers::default();
        if !self.dry_run {
            answers = confirm::confirm(app, resolver, &targets, self.yes, mode).await?;
            app.if_interrupted = Some(format!("some keys may have been resolved; {undo_hint}"));
        }
        // A bar would draw over an editor, or between streamed lines.
        let is_screen_used = self.edit || (app.output.is_terminal && app.output.format() == Format::Jsonl);
        let mode = if is_screen_used && mode == Mode::Auto { Mode::None } else { mode };
        let report = Report::new(&app.output, self.place.key_encoding, self.from.is_some(), self.dry_run);
        let bulk = Bulk { resolver, interrupt: app.interrupt.clone(), output: &mut app.output, report };
        match (bulk.run(&targets, &answers, mode).await, incomplete) {
            (Ok(Exit::Ok), Some(Stop::Problem(problem))) if !self.dry_run => {
                Err(problem.after_change().into())
            }
            (Ok(Exit::Ok), Some(stop)) => Err(stop),
            (ended, _) => ended,
        }
    }
}
