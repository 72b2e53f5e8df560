//! Which backup `restore` and `backup cat` read, and which of its keys.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::ffi::OsStrExt;

use super::dates::Dates;
use super::folder::{BackupDir, Manifest, is_about_file};
use crate::prelude::*;

// Selects a backup and a subset of its keys.
#[derive(Debug, Args)]
pub(super) struct Selection {
    /// The backup directory, or s3://BUCKET/PREFIX.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Use the newest backup with this id prefix, such as a date. Required if DIR has backups of several
    /// clusters, nodes or sets of buckets [default: the newest].
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// Only this bucket [default: all].
    #[arg(short, long, value_name = "NAME")]
    pub(super) bucket: Option<Name>,
    /// Only this key. May be given more than once.
    #[arg(long, value_name = "KEY")]
    key: Vec<OsString>,
    /// Only keys with this prefix.
    #[arg(long, value_name = "PREFIX")]
    prefix: Option<OsString>,
}

impl Selection {
    /// Opens the directory and the chosen manifest, restricted to the selected bucket.
    pub(super) fn open(&self, output: &mut Output) -> Result<(BackupDir, Manifest), Problem> {
        let dir = BackupDir::open(&self.folder)?;
        let mut manifest = self.choose(&dir, output)?;
        if let Some(name) = &self.bucket {
            manifest.buckets.retain(|bucket| bucket.settings.name == *name);
            if manifest.buckets.is_empty() {
                return Err(Problem::new(
                    Exit::NotFound,
                    "unknown-bucket",
                    format!("backup {} has no bucket {name}", manifest.id),
                ));
            }
        }
        Ok((dir, manifest))
    }

    pub(super) fn wants(&self, key: &Key) -> bool {
        (self.key.is_empty() || self.key.iter().any(|wanted| wanted.as_bytes() == key.as_bytes()))
            && self.prefix.as_ref().is_none_or(|prefix| key.as_bytes().starts_with(prefix.as_bytes()))
    }

    /// How many different keys --key names.
    pub(super) fn named_keys(&self) -> u64 {
        self.key.iter().collect::<BTreeSet<_>>().len() as u64
    }

    /// The newest matching backup, if all matches belong to one series. Across series, the newest may be that of an empty
    /// replacement cluster or of a single bucket.
    fn choose(&self, dir: &BackupDir, output: &mut Output) -> Result<Manifest, Problem> {
        let newest = dir.manifest(&dir.find(self.backup.as_deref())?).map_err(|problem| {
            if !is_about_file(&problem) {
                return problem;
            }
            problem.with_hint("fetch the file from another copy, or choose another backup from `dynamo-ctl backup list` with --backup")
        })?;
        let start = self.backup.as_deref().unwrap_or_default();
        if newest.id == start {
            return Ok(newest);
        }
        let mut all = Vec::new();
        for id in dir.ids()? {
            match dir.manifest(&id) {
                Ok(manifest) => all.push(manifest.without_slices()),
                // Skipping it could select an older backup.
                Err(problem) if !is_about_file(&problem) => return Err(problem),
                Err(_) if !id.starts_with(start) => {}
                Err(problem) => output.note(&format!("{}; that backup was not considered", problem.error)),
            }
        }
        let dates = Dates::of(dir, &all)?;
        let mut series = BTreeMap::<_, Vec<_>>::new();
        for manifest in all.iter().filter(|manifest| manifest.id.starts_with(start)) {
            let mut scope = manifest.scope.clone();
            if let Some(bucket) = &self.bucket {
                if !scope.buckets.is_empty() && !scope.buckets.contains(bucket) {
                    continue;
                }
                // Every backup that covers this bucket has all of it.
                scope.buckets.clear();
            }
            series.entry(scope).or_default().push(manifest);
        }
        if series.len() > 1 {
            let newest = series.values().flat_map(|series| candidates(&dates, series));
            let choices =
                newest.map(|backup| describe(dir, &dates, backup)).collect::<Result<BTreeSet<_>, _>>()?;
            let error =
                format!("{} has {} series of backups to choose from", self.folder.display(), series.len());
            return Err(Problem::new(Exit::Usage, "ambiguous-backup", error)
                .because(format!("the newest of each: {}", Vec::from_iter(choices).join("; ")))
                .with_hint("choose one with --backup ID; `dynamo-ctl backup list` shows all"));
        }
        match candidates(&dates, &series.into_values().next().unwrap_or_default()).as_slice() {
            [] => Ok(newest),
            [only] => {
                dates.doubt(only).iter().for_each(|doubt| output.note(&doubt.describe(&only.id)));
                dir.manifest(&only.id)
            }
            [one, other, ..] => {
                let error = format!("cannot tell which backup in {} is the newest", self.folder.display());
                Err(Problem::new(Exit::Usage, "ambiguous-backup", error)
                    .because(format!(
                        "either {} or {}",
                        describe(dir, &dates, one)?,
                        describe(dir, &dates, other)?
                    ))
                    .with_hint("check this machine's clock, or choose one with --backup ID"))
            }
        }
    }
}

/// The newest backup of a series. If its date is doubtful, also the newest whose date is not.
fn candidates<'a>(dates: &Dates, series: &[&'a Manifest]) -> Vec<&'a Manifest> {
    let trusted = series.iter().copied().rfind(|backup| dates.doubt(backup).is_none());
    let mut both: Vec<_> = dates.newest(series.iter().copied()).into_iter().chain(trusted).collect();
    both.dedup_by_key(|backup| &backup.id);
    both
}

fn describe(dir: &BackupDir, dates: &Dates, backup: &Manifest) -> Result<String, Problem> {
    let manifest = &dir.manifest(&backup.id)?;
    let Manifest { id, cluster, scope, .. } = manifest;
    let mut parts =
        vec![count(manifest.slices().map(|slice| slice.keys).sum(), "key"), format!("cluster {cluster}")];
    parts.extend(manifest.zone.iter().map(|zone| format!("zone {zone}")));
    parts.extend(scope.node.iter().map(|node| format!("node {node}")));
    if !scope.buckets.is_empty() {
        parts.push(format!("only {}", join_truncated(&Vec::from_iter(&scope.buckets), 3)));
    }
    parts.extend(dates.doubt(backup).map(|doubt| doubt.reason().to_owned()));
    Ok(format!("{id} ({})", parts.join(", ")))
}
