//! `restore`: writes a backup into a cluster. By default it preserves later writes and deletes.

use std::sync::Arc;

use dynamo_client::{Client, GetOptions, PutOptions};
use futures_util::FutureExt;
use shared::map::ConflictPolicy;

use super::folder::SavedBucket;
use super::salvage::Reader;
use super::selection::Selection;
use super::settings::Destination;
use super::source::read_quorum;
use super::throttle::{Limits, Throttle};
use crate::command::import::apply::{ImportOptions, LineResult, Work};
use crate::command::import::batches::Batches;
use crate::command::import::policy::{Absent, Fate, Policy};
use crate::command::import::writes::Purpose;
use crate::command::place::linearizable_buckets;
use crate::consent::agreed;
use crate::dump::line::{self, Line};
use crate::dump::window::DEFAULT_CONCURRENCY;
use crate::prelude::*;

/// After so many keys have failed, the cause is not theirs.
const FAILURES_MAX: u64 = 100;

/// Restore a backup into a cluster.
///
/// A new cluster, of any size, gets the buckets with their settings and all keys with their siblings and
/// expiry. On the original cluster, a missing key or bucket is assumed to have been deleted, and is not
/// restored unless you give --deleted. That includes keys that were lost with all their replicas. A key
/// modified since the backup keeps its values unless you give --overwrite.
///
/// Applications can keep writing. Restored values keep their timestamps, so under last-writer-wins a
/// concurrent write wins; in other buckets it becomes a sibling. If keys exceed the --value-max or
/// --siblings-max saved with their bucket, those limits are lifted while the bucket is restored.
///
/// A counter is restored as its number, not added to. A set or a map is replaced as a whole, which needs a
/// majority of the key's replicas, and only if it differs from the backup.
///
/// Each file is verified before it is used. If the backup is corrupt, the intact parts are restored and the
/// rest is reported. Exits 3 if keys could not be read or written, and 1 if none could be read. After an
/// interruption, run the same command again.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option")]
pub(crate) struct Restore {
    #[command(flatten)]
    selection: Selection,
    /// Restore into this bucket instead; created if missing.
    #[arg(long, value_name = "NAME", requires = "bucket")]
    into: Option<Name>,
    /// Also restore keys and buckets deleted since the backup.
    #[arg(long)]
    deleted: bool,
    /// Also overwrite values written since the backup. Asks for confirmation.
    #[arg(long)]
    overwrite: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Count what would be restored, without writing.
    #[arg(short = 'n', long)]
    dry_run: bool,
    #[command(flatten)]
    limits: Limits,
}

#[derive(Debug, Serialize)]
struct RestoreHead {
    backup: String,
    dry_run: bool,
}

/// What became of the keys of a bucket.
#[derive(Debug, Default, Serialize)]
struct RestoreRow {
    bucket: String,
    restored: u64,
    unchanged: u64,
    deleted_since: u64,
    changed_since: u64,
    expired: u64,
    failed: u64,
    /// Keys in damaged files.
    unreadable: u64,
}

impl Item for RestoreRow {
    const KIND: &str = "restored-bucket";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("BUCKET", |row| cell(&row.bucket)),
        Column::new("RESTORED", |row| cell(row.restored)),
        Column::new("UNCHANGED", |row| cell(row.unchanged)),
        Column::new("DELETED SINCE", |row| cell(row.deleted_since)),
        Column::new("CHANGED SINCE", |row| cell(row.changed_since)),
        Column::new("EXPIRED", |row| cell(row.expired)),
        Column::new("FAILED", |row| cell(row.failed).bad_if(row.failed > 0)),
        Column::new("UNREADABLE", |row| cell(row.unreadable).bad_if(row.unreadable > 0)),
    ];
}

impl RestoreRow {
    fn count(&mut self, result: &LineResult) {
        *match result.result {
            Fate::Written | Fate::Completed | Fate::Replaced | Fate::Added => &mut self.restored,
            Fate::Unchanged => &mut self.unchanged,
            Fate::Kept if result.code.is_some() => &mut self.deleted_since,
            Fate::Kept => &mut self.changed_since,
            Fate::Expired => &mut self.expired,
            Fate::Failed => &mut self.failed,
        } += 1;
    }
}

impl Verb for Restore {
    const EFFECT: Effect = Effect::changes::<RestoreRow>();
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl restore backups --dry-run",
        "dynamo-ctl restore backups --bucket carts --key cart:42 --deleted",
        "dynamo-ctl restore backups --bucket carts --into carts-of-yesterday",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (folder, manifest) = self.selection.open(&mut app.output)?;
        let members = Members::find(app).await?;
        let client = app.client_to_change(self.dry_run).await?;
        let map = client.map();
        if self.overwrite && !self.dry_run {
            agreed(
                &mut app.output,
                self.yes,
                &format!("overwrite values written to {} since {}?", map.name, manifest.id),
            )
            .await?;
        }
        if manifest.settings != map.settings() {
            app.output.note(&format!(
                "cluster settings were not changed; the backup has {}",
                serde_json::json!(manifest.settings)
            ));
        }
        if manifest.settings.value_bytes_max > map.value_bytes_max {
            app.output.note(&format!(
                "values over {} will fail unless you run `dynamo-ctl cluster set --value-max {}`",
                bytes_for_people(map.value_bytes_max),
                manifest.settings.value_bytes_max
            ));
        }
        let has_bucket = |saved: &SavedBucket| map.buckets.keys().any(|id| id.to_string() == saved.id);
        let is_origin =
            members.view.lineage == manifest.scope.lineage || manifest.buckets.iter().any(has_bucket);
        app.if_interrupted = Some("the restore is incomplete; run the same command to resume".to_owned());
        let mut run = Run {
            restore: self,
            reader: Reader::new(folder, &self.selection),
            client: &client,
            throttle: Throttle::new("restore", &self.limits, &app.output),
        };
        run.throttle.level.parts = Some((0, manifest.slices().count() as u64));
        let linearizable = if self.dry_run { linearizable_buckets(app, &client).await } else { None };
        let mut items = Vec::new();
        for saved in &manifest.buckets {
            let name = self.into.as_ref().unwrap_or(&saved.settings.name);
            let mut how = self.options(saved, is_origin && *name == saved.settings.name);
            let mut destination = Destination::new(&members, &client, name, saved);
            destination.prepare(app, !self.dry_run && how.absent != Absent::Left).await?;
            how.linearizable.clone_from(&linearizable);
            let row = run.bucket(app, saved, &mut destination, &how).await;
            if may_write(&how) {
                destination.reset_limits(app).await?;
                destination.restore_options(app).await?;
            }
            items.push(row?);
        }
        let (failed, read) = (run.throttle.level.failed, run.reader.finish());
        drop(run);
        let has_written = !self.dry_run && items.iter().any(|row| row.restored > 0);
        if items.iter().any(|row| row.deleted_since + row.changed_since > 0) {
            app.output.note(
                "changes made since the backup were kept; use --deleted and --overwrite to revert them",
            );
        }
        let part = manifest
            .scope
            .node
            .as_ref()
            .map_or_else(String::new, |node| format!(", only the partitions of {node}"));
        let lines = vec![format!(
            "backup {} of {}{part}{}",
            manifest.id,
            manifest.cluster,
            if self.dry_run { "; nothing was written" } else { "" }
        )];
        app.output.document(&Document {
            kind: "restore",
            head: RestoreHead { backup: manifest.id, dry_run: self.dry_run },
            lines,
            items,
        })?;
        read.map_err(|problem| if has_written { problem.after_a_change() } else { problem })?;
        Ok(if failed > 0 { Exit::Partly } else { Exit::Ok })
    }
}

impl Restore {
    fn options(&self, saved: &SavedBucket, is_origin: bool) -> ImportOptions {
        // A deletion is purged after a while. On the cluster that had the key, its absence is the only trace.
        let absent = match (self.deleted, is_origin) {
            (true, _) => Absent::Written,
            (false, true) => Absent::Left,
            (false, false) => Absent::WrittenUnlessDeleted,
        };
        ImportOptions {
            policy: if self.overwrite { Policy::Update } else { Policy::IfAbsent },
            absent,
            purpose: Purpose::Restore {
                keeps_siblings: is_origin || saved.settings.conflict_policy == ConflictPolicy::Lww,
            },
            get: GetOptions::default(),
            put: PutOptions::default(),
            dry_run: self.dry_run,
            linearizable: None,
            is_interrupted: Arc::default(),
        }
    }
}

/// Without --deleted or --overwrite, a restore into the bucket that the backup is of only compares.
fn may_write(how: &ImportOptions) -> bool {
    !how.dry_run && (how.absent != Absent::Left || how.policy == Policy::Update)
}

struct Run<'a> {
    restore: &'a Restore,
    reader: Reader<'a>,
    client: &'a Client,
    throttle: Throttle,
}

impl Run<'_> {
    async fn bucket(
        &mut self,
        app: &mut App,
        saved: &SavedBucket,
        destination: &mut Destination<'_>,
        how: &ImportOptions,
    ) -> Result<RestoreRow, Stop> {
        let mut row = RestoreRow { bucket: destination.name().to_string(), ..RestoreRow::default() };
        let concurrency = self.restore.limits.concurrency.unwrap_or(DEFAULT_CONCURRENCY);
        let mut batches = Batches::new(self.client.clone(), how.clone(), concurrency);
        let sent = self.send(app, saved, destination, how, &mut batches, &mut row).await;
        // Writes in flight end before the bucket's limits are reset, even after an error.
        batches.flush();
        while let Some(results) = batches.next().await {
            tally(results?, &mut row, &mut self.throttle, &mut app.output);
        }
        sent?;
        check_failures(&self.throttle)?;
        row.unreadable = self.reader.end_bucket(&saved.settings.name, &mut app.output);
        Ok(row)
    }

    async fn send(
        &mut self,
        app: &mut App,
        saved: &SavedBucket,
        destination: &mut Destination<'_>,
        how: &ImportOptions,
        batches: &mut Batches,
        row: &mut RestoreRow,
    ) -> Result<(), Stop> {
        let is_not_made = destination.current().is_none() && (how.dry_run || how.absent == Absent::Left);
        for slice in &saved.slices {
            for record in self.reader.records(slice) {
                let (key, text) = record?;
                let Ok(Line::Record(record)) = line::read(&text) else {
                    let error = format!("cannot parse the record for {key}");
                    return Err(Problem::new(Exit::Other, "backup-damaged", error).after_a_change().into());
                };
                let bytes = text.len() as u64;
                self.throttle.count(1, bytes, &mut app.output)?.await;
                if may_write(how) {
                    destination.admit(app, &record.siblings).await;
                }
                let (line, bucket) = (self.throttle.level.records, destination.name().clone());
                // The replication factor may change during a restore.
                let map = self.client.map();
                batches.read_with(map.bucket_named(&bucket).map(|(_, settings)| read_quorum(&map, settings)));
                match (is_not_made, how.absent) {
                    (true, Absent::Left) => row.deleted_since += 1,
                    (true, _) => row.restored += 1,
                    (false, _) => batches.push(Work { line, bucket, key, siblings: record.siblings, bytes }),
                }
                while let Some(results) = if batches.is_full() {
                    batches.next().await
                } else {
                    batches.next().now_or_never().flatten()
                } {
                    tally(results?, row, &mut self.throttle, &mut app.output);
                }
                check_failures(&self.throttle)?;
            }
            self.throttle.level.parts.iter_mut().for_each(|(done, _)| *done += 1);
        }
        Ok(())
    }
}

fn tally(
    results: Vec<(LineResult, (Name, Key))>,
    row: &mut RestoreRow,
    throttle: &mut Throttle,
    output: &mut Output,
) {
    for (result, _) in results {
        row.count(&result);
        if result.result == Fate::Failed {
            throttle.level.failed += 1;
            output.note(&LineResult { noun: "key", ..result }.in_words());
        }
    }
}

fn check_failures(throttle: &Throttle) -> Result<(), Problem> {
    if throttle.level.failed < FAILURES_MAX {
        return Ok(());
    }
    Err(Problem::new(Exit::Partly, "keys-failed", "restore aborted: too many keys failed")
        .after_a_change()
        .try_this("restored keys were kept; fix the cause, then run the same command to resume"))
}
