//! `put`: writes a value, which replaces the versions in its context or becomes a sibling.

use dynamo_client::{GetOptions, PutOptions};

use crate::args::condition;
use crate::args::data_args::{KeyLocation, Place, WriteArgs};
use crate::args::replacement::{EmptyInput, Replacement};
use crate::data::write::{WriteReport, print_dry_run, write_if};
use crate::prelude::*;
use crate::stdio::{self, ContextFile};
use crate::units::duration_or_none;

/// Write a value.
///
/// In a bucket that keeps siblings, a plain put replaces nothing. If the key has a value, the new one becomes its sibling, and a note on
/// standard error says so.
///
/// In a last-writer-wins or linearizable bucket, a put replaces the value, even a counter, set or map.
///
/// `--update` reads the key first, and replaces the versions that it read. It keeps their latest expiry, unless you give --ttl.
/// In a linearizable bucket, it exits 5 if the key changes after that read.
///
/// `--context-in` replaces the versions that an earlier get returned, and never a later one. In a last-writer-wins or
/// linearizable bucket, it needs a majority of the key's replicas, and exits 5 if the key has changed since.
///
/// Empty standard input may come from a command that has failed. It does not replace several siblings: nothing is
/// written, and the exit status is 5. It replaces a single value with a warning. A literal '' is always written.
///
/// `--if-absent` and `--if-match` check and write atomically, and print the new version. They need a majority
/// of the key's replicas. Exit status 16 means that the condition was false. After status 7 the write may have
/// been applied, so read the key instead of repeating it.
#[derive(Debug, Args)]
pub(super) struct Put {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    /// The value: a literal, `-` for standard input, or @FILE for the contents of a file.
    #[arg(value_name = "VALUE")]
    value: OsString,
    /// Treat the value as a literal, even if it is `-` or starts with @.
    #[arg(long)]
    literal: bool,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    write: WriteArgs,
    /// Time to live, or `none` for no expiry [default: bucket setting; with --update, the current expiry].
    #[arg(long, value_name = "DURATION", value_parser = duration_or_none)]
    ttl: Option<Duration>,
    /// Read the key first, and replace its current versions.
    #[arg(short, long, conflicts_with = "context_in")]
    update: bool,
    /// Replace the versions covered by the context in this file; `-` for standard input.
    #[arg(long, value_name = "FILE")]
    context_in: Option<PathBuf>,
    #[command(flatten)]
    condition: condition::Condition,
    /// Write the new context to this file. Exits 5, with no context, if the key has other siblings.
    #[arg(long, value_name = "FILE")]
    context_out: Option<PathBuf>,
    /// Show where the value would be written, without writing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for Put {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::ConditionFalse]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl put cart:42 milk",
        "dynamo-ctl put cart:42 --update eggs",
        "dynamo-ctl put photo @photo.jpg --durability synced",
        "date | dynamo-ctl put now - --ttl 1h",
        "dynamo-ctl get cart:42 --context-out seen && dynamo-ctl put cart:42 eggs --context-in seen",
        "v=$(dynamo-ctl put lock $$ --if-absent --ttl 1m) && date && dynamo-ctl delete lock --if-match $v",
        "dynamo-ctl put hits 0 --if-absent",
        "n=$(dynamo-ctl get hits --version-out v) && dynamo-ctl put hits $((n + 1)) --if-match $(cat v)",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let key = self.place.key(&self.key)?;
        let (value, given) =
            stdio::value_and_context(&self.value, self.literal, self.context_in.as_deref()).await?;
        let client = app.client_for_writes(self.dry_run).await?;
        if self.dry_run {
            let location = KeyLocation::of(&client, &self.place.bucket, &key)?;
            return print_dry_run(&mut app.output, "put", location, value.len()).map_err(Stop::from);
        }
        let empty = EmptyInput::of(&self.value, self.literal, &value);
        let read =
            GetOptions { r: None, strict: self.write.strictness.wanted(), timeout: Some(app.timeout()) };
        let bucket = &self.place.bucket;
        let update = self.update;
        let condition = &self.condition;
        let replacement = Replacement { bucket, key: &key, given, update, ttl: self.ttl, condition, empty };
        let (context, time_to_live) = replacement.resolve(&client, &read, &mut app.output).await?;
        let context_file = self.context_out.as_deref().map(ContextFile::open).transpose()?;
        if let Some(precondition) = self.condition.precondition() {
            let put = condition::put(value, self.ttl);
            return write_if(app, &client, &self.place.bucket, &key, precondition, put, context_file).await;
        }
        let options = PutOptions {
            context,
            w: self.write.w,
            strict: self.write.strictness.wanted(),
            durability: self.write.durability,
            time_to_live,
            timeout: Some(app.timeout()),
        };
        let written = if update {
            client.overwrite(bucket, &key, Some(value), &options).await?
        } else {
            client.put(bucket, &key, value, &options).await?
        };
        let done = WriteReport::new("put", &self.place.bucket, &key, &written);
        done.report_and_save_context(&mut app.output, options.context.is_some(), context_file, &written)
    }
}
