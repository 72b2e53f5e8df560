//! `backup prune`: removes backups outside the retention policy, and unreferenced layers.

use std::collections::{BTreeMap, BTreeSet};

use super::folder::{BackupDir, Manifest};
use super::inspect::BackupRow;
use super::storage::Locking;
use crate::consent::confirm_or_prompt;
use crate::prelude::*;

/// Remove old backups according to a retention policy.
///
/// A backup is kept if any rule selects it, and the newest is always kept. Rules apply separately to each
/// cluster, node and set of buckets; days are in UTC. Nothing is removed unless all retained backups are
/// intact.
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

#[derive(Debug, Args)]
#[group(required = true)]
struct Rules {
    /// Keep the newest COUNT backups.
    #[arg(long = "keep-last", value_name = "COUNT")]
    last: Option<usize>,
    /// Keep the last backup of each day, for the last COUNT days with a backup.
    #[arg(long = "keep-daily", value_name = "COUNT")]
    daily: Option<usize>,
    /// Keep the last backup of each week (Monday to Sunday), for the last COUNT weeks with a backup.
    #[arg(long = "keep-weekly", value_name = "COUNT")]
    weekly: Option<usize>,
    /// Keep the last backup of each month, for the last COUNT months with a backup.
    #[arg(long = "keep-monthly", value_name = "COUNT")]
    monthly: Option<usize>,
}

impl Rules {
    /// Returns the start times of the backups to retain from one series.
    fn kept(&self, series: &BTreeSet<u64>) -> BTreeSet<u64> {
        const DAY_MS: u64 = 86_400_000;
        let last_of_each = |most: Option<usize>, period: fn(u64) -> String| {
            let mut newest: Vec<u64> = series.iter().rev().copied().collect();
            newest.dedup_by_key(|at_ms| period(*at_ms));
            newest.into_iter().take(most.unwrap_or(0))
        };
        last_of_each(self.last.max(Some(1)), |at_ms| at_ms.to_string())
            .chain(last_of_each(self.daily, |at_ms| (at_ms / DAY_MS).to_string()))
            // 1970 began on a Thursday.
            .chain(last_of_each(self.weekly, |at_ms| ((at_ms / DAY_MS + 3) / 7).to_string()))
            .chain(last_of_each(self.monthly, |at_ms| {
                format_timestamp(at_ms).chars().take("2026-12".len()).collect()
            }))
            .collect()
    }
}

impl Subcommand for BackupPrune {
    const EFFECT: Effect = Effect::changes::<BackupRow>();
    const EXITS: Exits = &[&[Exit::NotFound, Exit::Conflict, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl backup prune backups --keep-last 3 --dry-run",
        "dynamo-ctl backup prune backups --keep-daily 7 --keep-weekly 4 --keep-monthly 12 --yes",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        BackupDir::open(&self.folder)?;
        let dir = BackupDir::open_to_write(&self.folder, &self.locking)?;
        let ids = dir.ids()?;
        let all = ids.iter().map(|id| manifest(&dir, id)).collect::<Result<Vec<_>, _>>()?;
        let mut kept: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
        all.iter().for_each(|backup| _ = kept.entry(&backup.scope).or_default().insert(backup.began_ms));
        kept.values_mut().for_each(|series| *series = self.rules.kept(series));
        let is_retained =
            |backup: &&Manifest| kept.get(&backup.scope).is_some_and(|kept| kept.contains(&backup.began_ms));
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
            app.output.note(&format!("to remove: {what}"));
            unlisted.iter().for_each(|name| app.output.detail(&format!("no backup lists layers/{name}")));
        }
        if !self.dry_run {
            let needed: BTreeSet<_> = retained.iter().flat_map(|backup| backup.layers()).collect();
            needed.iter().try_for_each(|layer| dir.check(layer))?;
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
            pruned.iter().try_for_each(|backup| dir.remove(&format!("backups/{}.json", backup.id)))?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_keeps_the_last_backup_of_its_periods() {
        // Twice a day until Wednesday, 2026-11-25.
        let series = (0..100).map(|back| 1_795_608_000_000 - back * 43_200_000).collect();
        let kept = |rules: Rules| {
            rules
                .kept(&series)
                .into_iter()
                .map(|at_ms| format_timestamp(at_ms)[5..13].to_owned())
                .collect::<Vec<_>>()
        };
        assert_eq!(kept(Rules { last: Some(0), daily: None, weekly: None, monthly: None }), ["11-25T12"]);
        let two = Some(2);
        assert_eq!(
            kept(Rules { last: two, daily: two, weekly: two, monthly: two }),
            ["10-31T12", "11-22T12", "11-24T12", "11-25T00", "11-25T12"]
        );
    }
}
