//! `conflict resolve`: one value in place of the siblings that were read, and of nothing else.

mod draft;
mod from;
mod one;
mod report;
mod union;
mod way;
mod with;

use std::collections::VecDeque;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::{ArgGroup, Args};
use dynamo_client::{Client, GetOptions, PutOptions};
use tokio::task::JoinHandle;

use self::from::{ListFormat, Target};
use self::one::Ended;
use self::report::Report;
use self::way::{Prefer, Way};
use crate::app::App;
use crate::command::conflict::resolve::report::Resolution;
use crate::command::place::{Place, WriteArgs};
use crate::consent::agreed;
use crate::exit::Exit;
use crate::problem::{Problem, Stop};
use crate::text::{count, duration_or_none};
use crate::verb::{Effect, Verb};

/// How many keys are resolved at the same time.
const AT_ONCE: usize = 8;

/// Make one value of a key's siblings.
///
/// The key is read with all its siblings, and what is written replaces exactly what was read: a sibling that somebody writes
/// meanwhile is not lost, but stays beside the result, and the exit status is 5. A key that has no conflict any more is left
/// as it is, and that is fine.
///
/// `--keep` takes what `conflict show` has under KEEP. When another sibling has come since, or one has gone, that holds no more:
/// nothing is written, and the exit status is 5.
///
/// `--with` runs a command in the shell. It gets the siblings on its standard input, a JSON object a line with `sibling`,
/// `value` (null: a deletion), `json` (the value, where it is JSON), `written_ms`, `dot` and more; what it writes to its
/// standard output becomes the value, byte for byte. When it fails or writes nothing, nothing is changed.
///
/// `--union` merges JSON: an array has every element that one of the siblings has, as often as where it is most often; an
/// object has the members of all, merged in turn. A deletion adds nothing, so what it deleted comes back. Two different
/// scalars in the same place are refused, unless `--prefer newest` decides.
///
/// With `--from` many keys are resolved, each with a line in the report; where some could not be, the exit status is 3. A name that
/// no key has is one of those. The list may have been saved by any editor; keys with line breaks or blanks at their ends are safe with
/// `-0` or `--key-encoding`.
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
    /// How they are written there.
    #[arg(long, value_name = "FORMAT", default_value = "name", requires = "from")]
    from_format: ListFormat,
    /// Keep the sibling that `conflict show` calls so.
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
    /// After this time the value hides, `none`: never [default: when the last sibling would have that it is made of].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none)]
    ttl: Option<Duration>,
    /// With --from: the keys are separated by NUL instead of newlines.
    #[arg(short = '0', long, requires = "from")]
    null: bool,
    /// Only show what would be written.
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// With --from: consent beforehand.
    #[arg(short, long)]
    yes: bool,
}

/// How every key is resolved.
#[derive(Debug)]
struct How {
    way: Way,
    get: GetOptions,
    /// Its context is the one that is read.
    put: PutOptions,
    dry_run: bool,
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
                let client = if self.dry_run { app.client().await? } else { app.client_to_change().await? };
                let ended = one::resolve(&client, &target, &how).await?;
                report::tell_one(&mut app.output, &target, &how.way, ended)
            }
            (None, Some(path)) => self.many(app, path, how).await,
            (None, None) => Err(Problem::usage("which key?").into()),
        }
    }
}

impl ConflictResolve {
    fn how(&self, timeout: Duration) -> How {
        let (strict, timeout) = (self.write.strictness.wanted(), Some(timeout));
        How {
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

    fn way(&self) -> Way {
        if let Some(name) = &self.keep {
            Way::Keep(name.clone())
        } else if let Some(command) = &self.with {
            Way::With(command.clone())
        } else if self.newest {
            Way::Newest
        } else if self.union {
            Way::Union(self.prefer)
        } else if self.edit {
            Way::Edit
        } else {
            // Invariant: the command line has exactly one way.
            Way::Delete
        }
    }

    async fn many(&self, app: &mut App, path: &Path, how: Arc<How>) -> Result<Exit, Stop> {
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
        let client = if self.dry_run { app.client().await? } else { app.client_to_change().await? };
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

fn begin(client: Client, target: Target, how: Arc<How>) -> UnderWay {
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
