//! `restore`: writes a backup into a cluster, and leaves alone what has happened since unless it is told otherwise.

use std::sync::Arc;

use dynamo_client::{Client, GetOptions, PutOptions};
use futures_util::future::join_all;
use shared::map::Bucket;
use shared::wire::admin::{Admin, BucketExpects, BucketPatch, Done};

use super::folder::{Folder, SavedBucket};
use super::inspect::Selection;
use super::throttle::{Limits, Throttle};
use crate::command::import::apply::{ImportOptions, LineResult, Work, carry_out};
use crate::command::import::policy::{Absent, Fate, Policy};
use crate::consent::agreed;
use crate::dump::line::{self, Line};
use crate::members::{strange, until_known};
use crate::prelude::*;

/// After so many keys have failed, the cause is not theirs.
const FAILURES_MAX: u64 = 100;

/// Write a backup into a cluster.
///
/// A new cluster, of any size, gets the buckets with their settings and all keys with their siblings and expiry. On the
/// cluster that the backup is of, a missing key or bucket counts as deleted since, and stays so unless you give --deleted.
/// That includes keys that were lost with all their replicas. A key that has other values by now keeps them unless you give
/// --overwrite.
///
/// The backup is verified before anything is written. To go on after an interruption, run the same command again. Exits 3 if
/// keys could not be written.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option")]
pub(crate) struct Restore {
    #[command(flatten)]
    selection: Selection,
    /// Write into this bucket instead; it is created if it is missing.
    #[arg(long, value_name = "NAME", requires = "bucket")]
    into: Option<Name>,
    /// Also bring back keys and buckets that were deleted since.
    #[arg(long)]
    deleted: bool,
    /// Also replace values that were written since. Asks first.
    #[arg(long)]
    overwrite: bool,
    /// Do not ask.
    #[arg(short, long)]
    yes: bool,
    /// Only count what would be written.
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
        let (folder, manifest) = self.selection.open()?;
        manifest.layers().try_for_each(|layer| folder.check(layer))?;
        let members = Members::find(app).await?;
        let client = app.client_to_change(self.dry_run).await?;
        let map = client.map();
        if self.overwrite && !self.dry_run {
            agreed(
                &mut app.output,
                self.yes,
                &format!("replace what was written to {} since {}?", map.name, manifest.id),
            )
            .await?;
        }
        if manifest.settings != map.settings() {
            app.output.note(&format!(
                "the cluster keeps its own settings; the backup had {}",
                serde_json::json!(manifest.settings)
            ));
        }
        let has_bucket = |saved: &SavedBucket| map.buckets.keys().any(|id| id.to_string() == saved.id);
        let is_origin =
            members.view.lineage == manifest.scope.lineage || manifest.buckets.iter().any(has_bucket);
        app.if_interrupted = Some("what was restored stays; the same command goes on".to_owned());
        let mut run = Run {
            restore: self,
            folder,
            client,
            throttle: Throttle::new("restore", &self.limits, &app.output),
        };
        run.throttle.level.parts = Some((0, manifest.slices().count() as u64));
        let mut items = Vec::new();
        for saved in &manifest.buckets {
            let name = self.into.as_ref().unwrap_or(&saved.settings.name);
            let how = self.options(is_origin && *name == saved.settings.name);
            let wanted = Bucket { name: name.clone(), ..saved.settings.clone() };
            match map.bucket_named(name) {
                None if !self.dry_run && how.absent != Absent::Left => {
                    create(app, &members, &run.client, &wanted).await?;
                }
                Some((_, bucket)) if *bucket != wanted => {
                    app.output.note(&format!(
                        "the bucket {name} keeps its own settings; the backup had {}",
                        serde_json::json!(wanted)
                    ));
                }
                _ => {}
            }
            items.push(run.bucket(app, saved, name, &how).await?);
        }
        let level = run.throttle.level;
        drop(run);
        if items.iter().any(|row| row.deleted_since + row.changed_since > 0) {
            app.output
                .note("what happened since the backup was left as it is; --deleted and --overwrite undo it");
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
        if level.failed > 0 { Ok(Exit::Partly) } else { self.selection.found(level.records) }
    }
}

impl Restore {
    fn options(&self, is_origin: bool) -> ImportOptions {
        // A deletion is purged after a while. On the cluster that had the key, its absence is the only trace.
        let absent = match (self.deleted, is_origin) {
            (true, _) => Absent::Written,
            (false, true) => Absent::Left,
            (false, false) => Absent::WrittenUnlessDeleted,
        };
        ImportOptions {
            policy: if self.overwrite { Policy::Update } else { Policy::IfAbsent },
            absent,
            // There, a sibling that is missing was resolved. Elsewhere, an earlier restore was interrupted.
            completes: !is_origin || self.overwrite || self.deleted,
            get: GetOptions::default(),
            put: PutOptions::default(),
            dry_run: self.dry_run,
            is_interrupted: Arc::default(),
        }
    }
}

async fn create(app: &mut App, members: &Members, client: &Client, bucket: &Bucket) -> Result<(), Stop> {
    let ClusterMap { quorum, value_bytes_max, .. } = *client.map();
    let patch = BucketPatch {
        r: Some(bucket.r.min(Some(quorum.n()))),
        w: Some(bucket.w.min(Some(quorum.n()))),
        strict: Some(bucket.strict),
        durability: Some(bucket.durability),
        conflict_policy: Some(bucket.conflict_policy),
        value_bytes_max: Some(bucket.value_bytes_max.min(Some(value_bytes_max))),
        time_to_live_ms: Some(bucket.time_to_live_ms),
        siblings_max: Some(bucket.siblings_max),
    };
    let change = Admin::SetBucket {
        name: bucket.name.clone(),
        expects: BucketExpects::Absent,
        patch: Box::new(patch),
    };
    let Done::BucketSet { version, .. } = members.change(app, &change).await? else {
        return Err(strange().into());
    };
    until_known(app, members, version).await;
    client.refresh().await?;
    Ok(())
}

struct Run<'a> {
    restore: &'a Restore,
    folder: Folder,
    client: Client,
    throttle: Throttle,
}

impl Run<'_> {
    async fn bucket(
        &mut self,
        app: &mut App,
        saved: &SavedBucket,
        name: &Name,
        how: &ImportOptions,
    ) -> Result<RestoreRow, Stop> {
        let Restore { selection, limits, .. } = self.restore;
        let mut row = RestoreRow { bucket: name.to_string(), ..RestoreRow::default() };
        let is_not_made =
            self.client.map().bucket_named(name).is_none() && (how.dry_run || how.absent == Absent::Left);
        for slice in &saved.slices {
            let mut records = self
                .folder
                .records(slice)?
                .filter(|record| record.as_ref().map_or(true, |(key, _)| selection.wants(key)))
                .peekable();
            while records.peek().is_some() {
                let mut batch = Vec::new();
                for record in records.by_ref().take(limits.concurrency.into()) {
                    let (key, text) = record?;
                    let Ok(Line::Record(record)) = line::read(&text) else {
                        return Err(Problem::new(
                            Exit::Other,
                            "backup-damaged",
                            format!("the line of {key} cannot be read"),
                        )
                        .after_a_change()
                        .into());
                    };
                    self.throttle.count(text.len() as u64, &mut app.output).await?;
                    let work = Work {
                        line: self.throttle.level.records,
                        bucket: name.clone(),
                        key,
                        siblings: record.siblings,
                        bytes: 0,
                    };
                    match (is_not_made, how.absent) {
                        (true, Absent::Left) => row.deleted_since += 1,
                        (true, _) => row.restored += 1,
                        (false, _) => batch.push(carry_out(self.client.clone(), work, how.clone())),
                    }
                }
                for result in join_all(batch).await {
                    row.count(&result);
                    if result.result == Fate::Failed {
                        self.throttle.level.failed += 1;
                        app.output.note(&LineResult { noun: "key", ..result }.in_words());
                    }
                }
                if self.throttle.level.failed >= FAILURES_MAX {
                    let problem = Problem::new(
                        Exit::Partly,
                        "keys-failed",
                        "the restore has stopped: too many keys fail",
                    )
                    .after_a_change();
                    return Err(problem
                        .try_this("what was restored stays; mend the cause, and the same command goes on")
                        .into());
                }
            }
            self.throttle.level.parts.iter_mut().for_each(|(done, _)| *done += 1);
        }
        Ok(row)
    }
}
