//! `conflict resolve`: one value in place of the siblings that were read, and of nothing else.

mod draft;
mod from;
mod one;
mod report;
mod strategy;
mod union;
mod with;

use std::collections::VecDeque;
use std::sync::Arc;

use clap::ArgGroup;
use dynamo_client::{Client, GetOptions, PutOptions};
use tokio::task::JoinHandle;

use self::from::{ListFormat, Target};
use self::one::Ended;
use self::report::Report;
use self::strategy::{Prefer, Strategy};
use crate::command::conflict::resolve::one::ResolveOptions;
use crate::command::conflict::resolve::report::Resolution;
use crate::command::place::{Place, WriteArgs};
use crate::consent::agreed;
use crate::prelude::*;
use crate::units::duration_or_none;

/// Replace the siblings of a key with one value.
///
/// This reads the key and replaces exactly the siblings that it read. A sibling written meanwhile stays beside the result,
/// and the exit status is 5. A key without a conflict is left alone, which is no error.
///
/// `--keep` takes the label that `conflict show` prints under KEEP. If a sibling has come or gone since, the label is
/// invalid: nothing is written, and the exit status is 5.
///
/// `--with` runs a shell command. It gets one JSON object a line for each sibling on standard input, with `sibling`, `value`
/// (null for a deletion), `json` (the value, if it is JSON), `written_ms`, `dot` and more. Its standard output becomes the
/// value, byte for byte. If it fails or prints nothing, nothing is changed.
///
/// `--union` merges JSON. An array gets each element as many times as the sibling that has it most often. An object gets the
/// members of all siblings, merged recursively. A deletion adds nothing, so the deleted data comes back. Different scalars
/// in the same place are refused, unless `--prefer newest` decides.
///
/// `--from` resolves many keys and reports a line for each. If some cannot be resolved or do not exist, the exit status is
/// 3. Any editor may have saved the list. Use `-0` or `--key-encoding` for keys with line breaks, or with blanks at their
/// ends.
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
    /// The format of that file.
    #[arg(long, value_name = "FORMAT", default_value = "name", requires = "from")]
    from_format: ListFormat,
    /// Keep the sibling with this label under KEEP in `conflict show`.
    #[arg(long, value_name = "SIBLING", conflicts_with = "from")]
    keep: Option<String>,
    /// Keep the sibling that was written last, by the clocks of the nodes.
    #[arg(long)]
    newest: bool,
    /// Merge JSON arrays and objects.
    #[arg(long)]
    union: bool,
    /// Delete the key.
    #[arg(long)]
    delete: bool,
    /// Have this command make the value.
    #[arg(long, value_name = "COMMAND")]
    with: Option<String>,
    /// Make the value in $VISUAL or $EDITOR.
    #[arg(long)]
    edit: bool,
    /// What --union takes where scalars differ [default: refuse].
    #[arg(long, value_name = "WHICH", conflicts_with_all = ["keep", "newest", "delete", "with", "edit"])]
    prefer: Option<Prefer>,
    #[command(flatten)]
    place: Place,
    /// Answers to wait for when reading, from 1 to N [default: the bucket's].
    #[arg(long, value_name = "COUNT")]
    r: Option<u8>,
    #[command(flatten)]
    write: WriteArgs,
    /// The value expires after this time; `none`: never [default: the latest expiry of the siblings it is made from].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none)]
    ttl: Option<Duration>,
    /// With --from: the keys are separated by NUL instead of newlines.
    #[arg(short = '0', long, requires = "from")]
    null: bool,
    /// Only show what would be written.
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// With --from: do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl Verb for ConflictResolve {
    const EFFECT: Effect = Effect::streams::<Resolution>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict resolve cart:42 --keep 5d3f0a",
        "dynamo-ctl conflict resolve cart:42 --union --dry-run",
        "dynamo-ctl conflict resolve cart:42 --with \"jq -cjs 'map(.json // []) | add | unique'\"",
        "dynamo-ctl conflict resolve cart:42 --edit",
        "dynamo-ctl conflict list --prefix cart: -o name -0 | dynamo-ctl conflict resolve --from - -0 --union --yes",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let how = Arc::new(self.how(app.timeout()));
        match (&self.key, &self.from) {
            (Some(key), _) => {
                let target = Target { bucket: self.place.bucket.clone(), key: self.place.key(key)? };
                let client = app.client_to_change(self.dry_run).await?;
                let ended = one::resolve(&client, &target, &how).await?;
                report::tell_one(&mut app.output, &target, &how.way, ended)
            }
            (None, Some(path)) => self.many(app, path, how).await,
            (None, None) => Err(Problem::usage("which key?").into()),
        }
    }
}

impl ConflictResolve {
    fn how(&self, timeout: Duration) -> ResolveOptions {
        let (strict, timeout) = (self.write.strictness.wanted(), Some(timeout));
        ResolveOptions {
            way: self.way(),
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
        }
    }

    fn way(&self) -> Strategy {
        if let Some(name) = &self.keep {
            Strategy::Keep(name.clone())
        } else if let Some(command) = &self.with {
            Strategy::With(command.clone())
        } else if self.newest {
            Strategy::Newest
        } else if self.union {
            Strategy::Union(self.prefer)
        } else if self.edit {
            Strategy::Edit
        } else {
            // Invariant: the command line has exactly one way.
            Strategy::Delete
        }
    }

    async fn many(&self, app: &mut App, path: &Path, how: Arc<ResolveOptions>) -> Result<Exit, Stop> {
        if self.edit && path == Path::new("-") {
            let wrong = Problem::usage("an editor wants the standard input that the keys come from");
            return Err(wrong.try_this("--from FILE").into());
        }
        if self.null && self.from_format == ListFormat::Jsonl {
            return Err(Problem::usage("JSON lines are separated by newlines, not by NUL").into());
        }
        let targets = from::read(path, &self.place, self.from_format, self.null).await?;
        if self.from_format == ListFormat::Name && targets.first().is_some_and(from::looks_like_json) {
            app.output
                .note("these are taken for names, and look like JSON lines: --from-format jsonl reads those");
        }
        if targets.is_empty() {
            app.output.note("there are no keys to resolve");
            return Ok(Exit::Ok);
        }
        if !self.dry_run {
            let question = format!("{} {}?", how.way.in_words(), count(targets.len() as u64, "key"));
            agreed(&mut app.output, self.yes, &question).await?;
        }
        let client = app.client_to_change(self.dry_run).await?;
        let mut report = Report::new(self.place.key_encoding);
        let (mut ahead, mut under_way) = (targets.into_iter(), VecDeque::new());
        loop {
            while under_way.len() < how.way.at_once()
                && let Some(target) = ahead.next()
            {
                under_way.push_back(begin(client.clone(), target, Arc::clone(&how)));
            }
            let Some(next) = under_way.pop_front() else { break };
            report.take(&mut app.output, finished(next).await?)?;
        }
        report.end(&mut app.output)
    }
}

type UnderWay = JoinHandle<(Target, Result<Ended, Problem>)>;

fn begin(client: Client, target: Target, how: Arc<ResolveOptions>) -> UnderWay {
    tokio::spawn(async move {
        let ended = one::resolve(&client, &target, &how).await;
        (target, ended)
    })
}

/// In the order in which they were begun.
async fn finished(next: UnderWay) -> Result<Resolution, Problem> {
    let joined = next.await;
    let (target, ended) = joined
        .map_err(|error| Problem::new(Exit::Other, "internal", "cut short").because(error.to_string()))?;
    let is_missing = matches!(ended, Ok(Ended::NoConflict { siblings: 0 }));
    let resolution = Resolution::new(&target, ended);
    Ok(if is_missing { resolution.of_no_key(&target) } else { resolution })
}
