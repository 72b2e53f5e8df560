//! `delete`: replaces the versions that were read with a tombstone.

mod bulk;
mod selection;

use dynamo_client::{Client, ConflictPolicy, DeleteOptions, GetOptions, PutOptions, Version};
use dynamo_types::wire::update::Operation;

use crate::app::consent::announce_key;
use crate::args::condition;
use crate::args::data_args::{KeyLocation, Place, WriteArgs};
use crate::args::key_list::ListFormat;
use crate::bulk::throttle::Limits;
use crate::cluster::buckets::known;
use crate::data::read::not_found;
use crate::data::write::{WriteReport, print_dry_run, write_if};
use crate::prelude::*;
use crate::stdio::{self, ContextFile};

/// Delete keys by name, prefix or list.
///
/// Reads the key and deletes the versions that it read. Exits 4 if the key does not exist, unless `--if-exists` is given. In a
/// bucket that keeps siblings, a concurrent write survives, and is reported on standard error. In a linearizable bucket, it makes
/// the command exit 5. In a last-writer-wins bucket, a named or listed key gets a tombstone even if it is not found, which removes
/// a value that exists only across a network partition.
///
/// `--context-in` deletes the versions that an earlier get returned, and never a later one. In a last-writer-wins or
/// linearizable bucket, it needs a majority of the key's replicas, and exits 5 if the key has changed since.
///
/// `--if-match` checks and deletes atomically, and needs a majority of the key's replicas.
///
/// Several keys can be named, as `xargs` does. They need no confirmation, and are reported like a list. If some do not exist,
/// the others are deleted, and it exits 4 unless `--if-exists` is given.
///
/// With --prefix or --from, all keys are selected first, and then confirmed, read and deleted in batches. A
/// value that replaces the one that was read survives, even under last-writer-wins. Missing keys are counted;
/// a list exits 4 only if all are missing. Exits 3 if some keys failed; run the command again to retry them.
/// With replicas per zone, it also exits 3 if writes from another site may not have arrived.
///
/// --from reads the output of `keys`, and the JSON and CSV of `bucket largest` and `slowlog`. CSV needs its
/// header. Input that could also be a list of literal keys, such as `["user","42"]`, needs --format. If the last
/// line has no newline, its key is named in a warning, because it may be truncated. A list may have 1GiB, and a line 64MiB.
///
/// JSON and CSV name their bucket, and the keys are deleted there. --bucket overrides that for the output of `keys`.
/// Any other list is refused if it names another bucket than --bucket, or several.
#[derive(Debug, Args)]
pub(super) struct Delete {
    /// The keys.
    #[arg(value_name = "KEY", required_unless_present_any = ["prefix", "from"])]
    #[arg(conflicts_with_all = ["prefix", "from", "format", "Limits"])]
    keys: Vec<OsString>,
    /// Delete all keys with this prefix, which must not be empty.
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["from", "format", "context_in", "context_out"])]
    prefix: Option<OsString>,
    /// Delete the keys listed in this file; `-` for standard input.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["context_in", "context_out"])]
    from: Option<PathBuf>,
    /// The format of that list [default: detected].
    #[arg(long, value_name = "FORMAT")]
    format: Option<ListFormat>,
    /// Do not ask for confirmation of --prefix or --from.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    write: WriteArgs,
    /// Delete the versions covered by the context in this file, without reading first; `-` for standard
    /// input.
    #[arg(long, value_name = "FILE")]
    context_in: Option<PathBuf>,
    /// Write the new context to this file. Exits 5, with no context, if the key has other siblings.
    #[arg(long, value_name = "FILE")]
    context_out: Option<PathBuf>,
    /// Delete only if the key has this version; otherwise exit 16.
    #[arg(long, value_name = "VERSION", conflicts_with_all = condition::PLAIN_ONLY)]
    #[arg(conflicts_with_all = ["prefix", "from", "if_exists"])]
    if_match: Option<Version>,
    /// Succeed even if the key does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Show where the tombstone would be written, or count the keys, without deleting anything.
    #[arg(short = 'n', long)]
    dry_run: bool,
    #[command(flatten)]
    limits: Limits,
}

impl Subcommand for Delete {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::Partly, Exit::ConditionFalse]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl delete cart:42",
        "dynamo-ctl delete cart:42 --if-exists",
        "dynamo-ctl get cart:42 --context-out seen && dynamo-ctl delete cart:42 --context-in seen",
        "dynamo-ctl get cart:42 --version-out v && dynamo-ctl delete cart:42 --if-match $(cat v)",
        "dynamo-ctl keys --prefix tmp: -0 | xargs -0r dynamo-ctl delete --",
        "dynamo-ctl delete --prefix session: --dry-run",
        "dynamo-ctl keys --prefix tmp: -o jsonl | dynamo-ctl delete --from - --yes",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let [key] = self.keys.as_slice() else { return self.run_bulk(app).await };
        let key = self.place.key(key)?;
        let bucket = &self.place.bucket;
        let given = match &self.context_in {
            Some(path) => Some(stdio::context_in(path).await?),
            None => None,
        };
        let client = app.client_for_writes(self.dry_run).await?;
        let strict = self.write.strictness.wanted();
        let timeout = Some(app.timeout());
        let is_given = given.is_some();
        let WriteArgs { w, durability, .. } = self.write;
        let mut options = PutOptions { context: given, w, strict, durability, timeout, time_to_live: None };
        if !is_given && self.if_match.is_none() {
            let got = client.get_any(bucket, &key, &GetOptions { r: None, strict, timeout }).await?;
            options.context = Some(got.context);
            if got.siblings.iter().all(|sibling| sibling.value.is_none()) {
                return self.delete_missing(app, &client, &key, &options).await;
            }
        }
        if self.dry_run {
            let location = KeyLocation::of(&client, bucket, &key)?;
            return print_dry_run(&mut app.output, "delete", location, 0).map_err(Stop::from);
        }
        let context_file = self.context_out.as_deref().map(ContextFile::open).transpose()?;
        announce_key(&mut app.output, &client.map().name, "delete", bucket, &key);
        if let Some(version) = self.if_match {
            return write_if(app, &client, bucket, &key, version.into(), Operation::Delete, context_file)
                .await;
        }
        let written = if is_given {
            let context = options.context;
            client.delete(bucket, &key, &DeleteOptions { context, w, strict, durability, timeout }).await?
        } else {
            client.overwrite(bucket, &key, None, &options).await?
        };
        WriteReport::new("delete", bucket, &key, &written).report_and_save_context(
            &mut app.output,
            true,
            context_file,
            &written,
        )
    }
}

impl Delete {
    /// Under last-writer-wins, a tombstone also removes a value that the read could not reach.
    async fn delete_missing(
        &self,
        app: &mut App,
        client: &Client,
        key: &Key,
        options: &PutOptions,
    ) -> Result<Exit, Stop> {
        let bucket = &self.place.bucket;
        if known(&client.map(), bucket)?.1.conflict_policy == ConflictPolicy::Lww && !self.dry_run {
            client.overwrite(bucket, key, None, options).await?;
        }
        let absent = not_found(key, bucket);
        if !self.if_exists {
            return Err(absent.with_hint("use --if-exists to ignore missing keys").into());
        }
        app.output.note(&absent.error);
        Ok(Exit::Ok)
    }
}
