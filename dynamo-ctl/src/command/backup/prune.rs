//! `backup prune`: removes backups outside the retention policy, and unreferenced layers.

use std::collections::BTreeSet;

use super::dates::Dates;
use super::folder::{BackupDir, Manifest};
use super::inspect::BackupRow;
use super::retention::Rules;
use super::storage::Locking;
use crate::app::consent::{announce, confirm_or_prompt};
use crate::prelude::*;

/// Remove old backups according to a retention policy.
///
/// A backup is kept if any rule selects it, and the newest is always kept. Rules apply separately to each
/// cluster, node and set of buckets; days are in UTC. A backup that is being restored is kept, and a misdated or
/// unconfirmed one displaces no other. Nothing is removed if a retained backup is found to be corrupt. In object
/// storage, most files are checked only by size; `backup verify` reads them all.
///
/// Unreferenced files, such as those of an abandoned run, are also counted and removed. Do not prune a
/// directory that is still being copied: its manifests may arrive last.
#[derive(Debug, Args)]
pub(super) struct BackupPrune {
    /// The backup directory, or s3://BUCKET/PREFIX.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    #[command(flatten)]
    rules: Rules,
    #[command(flatten)]
    locking: Locking,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Show what would be removed, without removing it.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for BackupPrune {
    const EFFECT: Effect = Effect::changes::<BackupRow>();
    const EXITS: Exits = &[&[Exit::NotFound, Exit::Conflict, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl backup prune backups --keep-last 3 --dry-run",
        "dynamo-ctl backup prune backups --keep-daily 7 --keep-weekly 4 --keep-monthly 12 --yes",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let mut dir = BackupDir::open(&self.folder)?;
        if !self.dry_run {
            dir = BackupDir::open_to_write(&self.folder, &self.locking)?;
        }
        let ids = dir.ids()?;
        let all = ids.iter().map(|id| manifest(&dir, id)).collect::<Result<Vec<_>, _>>()?;
        let dates = Dates::of(&dir, &all)?;
        let mut kept = self.rules.retained(&all, &dates);
        for backup in &all {
            dates.doubt(backup).iter().for_each(|doubt| app.output.note(&doubt.describe(&backup.id)));
            if !kept.contains(backup.id.as_str()) && dir.is_pinned(&backup.id)? {
                app.output.note(&format!("keeping backup {}, which is being restored", backup.id));
                kept.insert(&backup.id);
            }
        }
        let is_retained = |backup: &&Manifest| kept.contains(backup.id.as_str());
        let (retained, pruned): (Vec<_>, Vec<_>) = all.iter().partition(is_retained);
        // Select the files before prompting, so that files that arrive in the meantime are kept.
        let unfinished = dir.unfinished()?;
        let files = unused(dir.names("layers")?, retained.iter().copied().chain(&unfinished));
        let unlisted = unused(files.clone(), pruned.iter().copied());
        let layers = count(files.len() as u64, "layer file");
        if all.is_empty() && !files.is_empty() {
            let error = format!("{} has {layers} but no backup; nothing was removed", self.folder.display());
            let problem = Problem::refused(error);
            return Err(problem
                .with_hint("if this is a copy, wait until the manifests in backups/ have arrived")
                .into());
        }
        let is_idle = pruned.is_empty() && files.is_empty();
        let backups = count(pruned.len() as u64, "backup");
        let what = match unlisted.len() {
            0 => format!("{backups} and {layers}"),
            unlisted => format!("{backups} and {layers} ({unlisted} not listed by any backup)"),
        };
        if !is_idle {
            if self.dry_run {
                app.output.note(&format!("to remove: {what}"));
            } else {
                let affected = if pruned.is_empty() { &retained } else { &pruned };
                let clusters: BTreeSet<_> = affected.iter().map(|backup| backup.cluster.as_str()).collect();
                let effect = format!("remove {what} from {}", self.folder.display());
                announce(&mut app.output, Vec::from_iter(clusters).join(", "), &effect);
            }
            unlisted.iter().for_each(|name| app.output.detail(&format!("no backup lists layers/{name}")));
        }
        if !self.dry_run {
            check_retained(&dir, &retained, &pruned).await?;
            let question = format!("remove {what}, and keep {}?", count(retained.len() as u64, "backup"));
            confirm_or_prompt(&mut app.output, self.yes || is_idle, &question).await?;
            // External tools that copy into the directory do not take the lock.
            if dir.ids()? != ids {
                let problem = Problem::new(
                    Exit::Conflict,
                    "file-taken",
                    "the list of backups has changed; nothing was removed",
                );
                return Err(problem
                    .with_hint("retry when no other process is writing to the directory")
                    .into());
            }
            // Remove manifests first, so that an interruption leaves every listed backup intact.
            retire(&dir, &pruned)?;
            dir.sync().map_err(|error| dir.write_error(&error))?;
            files.iter().try_for_each(|name| dir.remove(&format!("layers/{name}")))?;
            let digests: BTreeSet<_> = retained
                .iter()
                .copied()
                .chain(&unfinished)
                .flat_map(|backup| backup.digests.values())
                .collect();
            dir.remove_digests(|name| !digests.contains(name));
        }
        let gone = if self.dry_run { "would go" } else { "removed" };
        let items = all
            .iter()
            .map(|backup| BackupRow::new(backup, if is_retained(&backup) { "kept" } else { gone }))
            .collect();
        app.output.list("backups", (), items)?;
        Ok(Exit::Ok)
    }
}

/// Makes sure that no intact backup gives way to a corrupt one, without downloading everything.
///
/// Only the layers that a removed backup does not share with its successor are read. If a shared one is corrupt, so are both.
async fn check_retained(
    dir: &BackupDir,
    retained: &[&Manifest],
    pruned: &[&Manifest],
) -> Result<(), Problem> {
    let mut unshared = BTreeSet::new();
    for old in pruned {
        let successor = retained.iter().find(|new| {
            new.scope == old.scope
                && new.began_ms > old.began_ms
                && (old.is_unconfirmed || !new.is_unconfirmed)
        });
        let shared: BTreeSet<_> = old.layers().map(|layer| &layer.hash).collect();
        let layers = successor.into_iter().flat_map(|new| new.layers());
        unshared.extend(layers.filter(|layer| !shared.contains(&layer.hash)));
    }
    for layer in retained.iter().flat_map(|backup| backup.layers()).collect::<BTreeSet<_>>() {
        if unshared.contains(layer) {
            dir.check(layer)?;
        } else {
            dir.recheck(layer)?;
        }
        // Yield so that Ctrl-C is handled before anything is removed.
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Removes manifests, and stops at one whose restore has begun since the plan was made.
fn retire(dir: &BackupDir, pruned: &[&Manifest]) -> Result<(), Problem> {
    for (removed, backup) in (0..).zip(pruned) {
        if !dir.retire(&backup.id)? {
            let error = format!(
                "backup {} is being restored; stopped after removing {}",
                backup.id,
                count(removed, "backup")
            );
            let problem = Problem::new(Exit::Conflict, "file-taken", error)
                .with_hint("run the same command to remove the others");
            return Err(if removed > 0 { problem.after_change() } else { problem });
        }
    }
    Ok(())
}

/// An unreadable manifest stops the prune, because any layer might belong to it.
fn manifest(dir: &BackupDir, id: &str) -> Result<Manifest, Problem> {
    dir.manifest(id).map_err(|problem| match problem.code {
        "backup-damaged" => problem.with_hint(
            "nothing was removed; fetch that file from another copy, or delete it to discard that \
             backup (no other depends on it)",
        ),
        _ => problem,
    })
}

/// The layers and temporary files among `names` that none of these backups needs.
fn unused<'a>(mut names: BTreeSet<String>, backups: impl Iterator<Item = &'a Manifest>) -> BTreeSet<String> {
    let needed: BTreeSet<&str> =
        backups.flat_map(Manifest::layers).map(|layer| layer.hash.as_str()).collect();
    names.retain(|name| {
        name.starts_with(".tmp") || name.strip_suffix(".jsonl.gz").is_some_and(|hash| !needed.contains(hash))
    });
    names
}
