//! `restore`: writes a backup into a cluster. By default it preserves later writes and deletes.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_client::{GetOptions, PutOptions};
use dynamo_types::map::ConflictPolicy;

use super::differences::{Guarantee, cluster_defaults, cluster_flags};
use super::folder::{Manifest, SavedBucket};
use super::loader::{Job, Loader, still_lifted};
use super::salvage::Reader;
use super::selection::Selection;
use super::settings::Destination;
use super::value_limit::ValueLimit;
use crate::app::consent::{announce, confirm_or_prompt};
use crate::bulk::apply::{ImportOptions, LineResult};
use crate::bulk::policy::{Absent, LineOutcome, Policy};
use crate::bulk::throttle::{Limits, Throttle};
use crate::bulk::writes::Purpose;
use crate::cluster::bucket_list;
use crate::prelude::*;
use crate::settings::key_count::KeyCount;

/// Restore a backup into a cluster.
///
/// A new cluster, of any size, gets the buckets with their settings and all keys with their siblings and
/// expiry. On the original cluster, a missing key or bucket is assumed to have been deleted, and is not
/// restored unless you give --deleted. That includes keys that were lost with all their replicas. A key
/// modified since the backup keeps its values unless you give --overwrite.
///
/// On a terminal, it asks before it merges the backup of another cluster into a bucket that has keys.
///
/// Applications can keep writing. Restored values keep their timestamps, so under last-writer-wins a
/// concurrent write wins; in other buckets it becomes a sibling. The data may exceed the limits and quotas
/// that were saved with it, so those are lifted during the restore.
///
/// An existing bucket keeps its settings. If it is not linearizable or does not keep siblings, unlike the
/// bucket in the backup, nothing is restored and the exit status is 9.
///
/// A counter is restored as its number, not added to. A set or a map is replaced as a whole, which needs a
/// majority of the key's replicas, and only if it differs from the backup.
///
/// Each file is verified before it is used. If the backup is corrupt, the intact parts are restored and the
/// rest is reported. Exits 3 if keys could not be read or written, and 1 if none could be read. A failure in
/// one bucket does not stop the others. After an interruption, run the same command again.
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
    /// Restore even into buckets with weaker conflict handling than in the backup.
    #[arg(long)]
    force: bool,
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

/// Key counts of one bucket, by outcome.
#[derive(Debug, Default, Serialize)]
pub(super) struct RestoreRow {
    pub(super) bucket: String,
    pub(super) restored: u64,
    pub(super) unchanged: u64,
    pub(super) deleted_since: u64,
    pub(super) changed_since: u64,
    pub(super) expired: u64,
    pub(super) failed: u64,
    /// Keys in corrupt files.
    pub(super) unreadable: u64,
}

impl Item for RestoreRow {
    const KIND: &str = "restored-bucket";
    const OPTIONAL: &[&str] = &["EXPIRED", "UNCHANGED"];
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
    pub(super) fn count(&mut self, result: &LineResult) {
        *match result.result {
            LineOutcome::Written
            | LineOutcome::Completed
            | LineOutcome::Replaced
            | LineOutcome::Added
            | LineOutcome::Deleted => &mut self.restored,
            LineOutcome::Unchanged => &mut self.unchanged,
            LineOutcome::Kept if result.code.is_some() => &mut self.deleted_since,
            LineOutcome::Kept => &mut self.changed_since,
            LineOutcome::Expired => &mut self.expired,
            LineOutcome::Failed => &mut self.failed,
        } += 1;
    }
}

impl Subcommand for Restore {
    const EFFECT: Effect = Effect::changes::<RestoreRow>();
    const EXITS: Exits = &[exit::CONNECT, exit::WRITE, &[Exit::Partly]];
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl restore backups --dry-run",
        "dynamo-ctl restore backups --bucket carts --key cart:42 --deleted",
        "dynamo-ctl restore backups --bucket carts --into carts-of-yesterday",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (dir, manifest) = self.selection.open(&mut app.output)?;
        let mut members = Members::find(app).await?;
        let client = app.client_for_writes(self.dry_run).await?;
        let confirmed = bucket_list::confirm(&client).await;
        let map = client.map();
        // A stale map must not make a bucket look deleted.
        if manifest.buckets.iter().any(|saved| map.bucket_named(self.target(saved)).is_none()) {
            confirmed?;
        }
        if map.version > members.view.version {
            members.refresh().await?;
        }
        let has_bucket = |saved: &SavedBucket| map.buckets.keys().any(|id| id.to_string() == saved.id);
        let is_origin =
            members.view.lineage == manifest.scope.lineage || manifest.buckets.iter().any(has_bucket);
        let value_limit = ValueLimit::new(&members, &client, manifest.settings.value_bytes_max);
        let buckets = members.buckets().await?;
        let mut jobs = Vec::new();
        for saved in &manifest.buckets {
            let name = self.target(saved);
            let mut destination = Destination::new(&members, &client, name, saved, value_limit.normal);
            destination.observe(&buckets);
            let import_options = self.options(&destination, is_origin);
            jobs.push(Job::new(destination, import_options));
        }
        self.check_guarantees(&jobs)?;
        if jobs.iter().any(Job::may_write) {
            announce(&mut app.output, &map.name, &self.effect(&manifest, &jobs));
            // Released scripts restore foreign backups without --yes, so only a terminal is asked.
            let may_ask = !is_origin && !self.yes && app.output.is_interactive;
            let populated = if may_ask { first_with_keys(app, &members, &jobs).await } else { None };
            if let Some((bucket, keys)) = populated {
                app.output.note(&format!(
                    "the backup is of another cluster, and bucket {bucket} already has {keys}"
                ));
                confirm_or_prompt(
                    &mut app.output,
                    false,
                    "merge the backup into this data? That cannot be undone.",
                )
                .await?;
            }
            let question = format!("overwrite values written to {} since {}?", map.name, manifest.id);
            confirm_or_prompt(&mut app.output, self.yes || !self.overwrite, &question).await?;
            dir.pin(&manifest.id, &mut app.output)?;
        }
        let mut settings = cluster_defaults(&map);
        settings.value_bytes_max = value_limit.normal;
        if let Some(flags) = cluster_flags(map.quorum.n(), settings, manifest.settings.clone()) {
            app.output.note(&format!(
                "the cluster's settings differ from the backup's; to apply those, run `dynamo-ctl cluster set {flags}`"
            ));
        }
        app.if_interrupted = Some(
            "the restore is incomplete; run the same command to resume it and to reset lifted limits"
                .to_owned(),
        );
        // Applications create Redis databases as last-writer-wins, so all buckets are created before any data is written.
        for job in &mut jobs {
            if job.creates_bucket()
                && let Err(stop) = job.destination.create(app).await
            {
                job.abandon(stop, &mut app.output);
            }
        }
        self.check_guarantees(&jobs).map_err(Problem::after_change)?;
        let mut loader = Loader {
            reader: Reader::new(dir, &manifest, &self.selection),
            client: &client,
            value_limit,
            throttle: Throttle::new("restore", &self.limits, &app.output),
            concurrency: self.limits.concurrency,
        };
        loader.throttle.level.parts = Some((0, manifest.slices().count() as u64));
        for job in &mut jobs {
            loader.load(app, job).await;
        }
        let reset =
            if jobs.iter().any(Job::may_write) { loader.value_limit.reset(app).await } else { Ok(()) };
        let read = loader.reader.finish();
        drop(loader);
        let has_written = !self.dry_run && jobs.iter().any(|job| job.row.restored > 0);
        let has_failures = jobs.iter().any(|job| job.row.failed > 0);
        let abandoned = jobs.iter_mut().find_map(|job| {
            let problem = job.problem.take()?;
            Some(Problem { error: format!("bucket {}: {}", job.row.bucket, problem.error), ..problem })
        });
        self.report(app, &manifest, jobs.into_iter().map(|job| job.row).collect())?;
        reset.map_err(still_lifted)?;
        match abandoned.or(read.err()) {
            Some(problem) if has_written => {
                let is_signal = matches!(problem.exit, Exit::Interrupted | Exit::Terminated);
                Err(Problem { exit: if is_signal { problem.exit } else { Exit::Partly }, ..problem }
                    .after_change()
                    .into())
            }
            Some(problem) => Err(problem.into()),
            None => Ok(if has_failures { Exit::Partly } else { Exit::Ok }),
        }
    }
}

/// The first destination that is not known to be empty.
async fn first_with_keys(app: &mut App, members: &Members, jobs: &[Job<'_>]) -> Option<(Name, KeyCount)> {
    for Job { destination, .. } in jobs.iter().filter(|job| job.destination.id().is_some()) {
        let keys = KeyCount::of(app, members, destination.name()).await;
        if keys.at_least() != Some(0) {
            return Some((destination.name().clone(), keys));
        }
    }
    None
}

impl Restore {
    fn target<'a>(&'a self, saved: &'a SavedBucket) -> &'a Name {
        self.into.as_ref().unwrap_or(&saved.settings.name)
    }

    fn effect(&self, manifest: &Manifest, jobs: &[Job<'_>]) -> String {
        let saved: u64 = manifest.slices().map(|slice| slice.keys).sum();
        let named = self.selection.named_keys() * jobs.len() as u64;
        let keys = count(if named > 0 { named.min(saved) } else { saved }, "key");
        let buckets = join_truncated(&jobs.iter().map(|job| job.destination.name()).collect::<Vec<_>>(), 5);
        let created = jobs.iter().filter(|job| job.creates_bucket()).count() as u64;
        let mut parts = vec![format!(
            "restore up to {keys} from backup {} of {} into {buckets}",
            manifest.id, manifest.cluster
        )];
        parts.extend((created > 0).then(|| format!("create {}", count(created, "bucket"))));
        parts.extend(self.deleted.then(|| "bring back deleted keys".to_owned()));
        parts.extend(self.overwrite.then(|| "overwrite newer values".to_owned()));
        parts.join("; ")
    }

    /// Refuses to put data into buckets that protect it less than the application expects.
    fn check_guarantees(&self, jobs: &[Job<'_>]) -> Result<(), Problem> {
        let weakened =
            jobs.iter().filter(|job| !job.only_compares()).filter_map(|Job { destination, .. }| {
                let (current, saved) = destination.guarantees()?;
                // The weaker guarantee is deliberate if the operator changed the original bucket, or chose
                // another one, which then rejects keys with siblings.
                let is_chosen = destination.id()?.to_string() == destination.saved.id
                    || (saved == Guarantee::Siblings
                        && *destination.name() != destination.saved.settings.name);
                (current < saved && !is_chosen).then(|| current.compare(saved, destination.name()))
            });
        let (differences, commands): (Vec<_>, Vec<_>) = weakened.unzip();
        if self.force || differences.is_empty() {
            return Ok(());
        }
        let commands = commands.into_iter().flatten().collect::<Vec<_>>().join(" && ");
        let error = "the restore would weaken the handling of concurrent writes; no key was restored";
        Err(Problem::refused(error)
            .because(differences.join("; "))
            .with_hint(format!("run `{commands}` first, or pass --force to accept the current settings")))
    }

    fn report(&self, app: &mut App, manifest: &Manifest, items: Vec<RestoreRow>) -> std::io::Result<()> {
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
            head: RestoreHead { backup: manifest.id.clone(), dry_run: self.dry_run },
            lines,
            items,
        })
    }

    fn options(&self, destination: &Destination<'_>, is_origin: bool) -> ImportOptions {
        let saved = &destination.saved.settings;
        let is_renamed = *destination.name() != saved.name;
        // A bucket keeps siblings and collections across a change of its policy. Only another bucket refuses them.
        let refuses_collections = is_renamed
            && destination
                .guarantees()
                .is_some_and(|(current, saved)| current == Guarantee::Siblings && saved != current);
        // Tombstones are eventually purged, so on the original cluster a missing key is the only trace of a
        // delete.
        let absent = match (self.deleted, is_origin && !is_renamed) {
            (true, _) => Absent::Written,
            (false, true) => Absent::Left,
            (false, false) => Absent::WrittenUnlessDeleted,
        };
        ImportOptions {
            policy: if self.overwrite { Policy::Update } else { Policy::IfAbsent },
            absent,
            purpose: Purpose::Restore {
                keeps_siblings: !is_renamed || saved.conflict_policy == ConflictPolicy::Lww,
            },
            get: GetOptions::default(),
            put: PutOptions::default(),
            dry_run: self.dry_run,
            linearizable: refuses_collections.then(BTreeSet::new),
            deadline_tolerance_ms: None,
            is_interrupted: Arc::default(),
        }
    }
}
