//! `backup list`, `verify` and `cat`. None of them needs a cluster.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::{self, BufWriter, Write};

use super::dates::Dates;
use super::folder::{BackupDir, Manifest, is_about_file};
use super::salvage::Reader;
use super::selection::Selection;
use crate::cluster::bucket_list::may_lack_buckets;
use crate::prelude::*;

#[derive(Debug, Default, Serialize)]
pub(super) struct BackupRow {
    id: String,
    cluster: String,
    /// Null if the backup covers the whole ring.
    node: Option<Name>,
    buckets: Vec<Name>,
    began_ms: u64,
    ended_ms: u64,
    keys: u64,
    /// Size of all layers that the backup references; `added_bytes` counts only those that it wrote.
    bytes: u64,
    added_bytes: u64,
    state: &'static str,
    /// With replicas per zone, the site that was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<Name>,
}

impl BackupRow {
    pub(super) fn new(manifest: &Manifest, state: &'static str) -> Self {
        Self {
            id: manifest.id.clone(),
            cluster: manifest.cluster.to_string(),
            node: manifest.scope.node.clone(),
            zone: manifest.zone.clone(),
            buckets: manifest.buckets.iter().map(|bucket| bucket.settings.name.clone()).collect(),
            began_ms: manifest.began_ms,
            ended_ms: manifest.ended_ms,
            keys: manifest.slices().map(|slice| slice.keys).sum(),
            bytes: manifest.layers().map(|layer| layer.bytes).sum(),
            added_bytes: manifest.added_bytes,
            state: if manifest.is_unconfirmed && matches!(state, "taken" | "whole") {
                "unconfirmed"
            } else {
                state
            },
        }
    }
}

impl Item for BackupRow {
    const KIND: &str = "backup";
    const OPTIONAL: &[&str] = &["SOURCE", "ADDED"];
    const COLUMNS: &[Column<Self>] = &[
        Column::new("BACKUP", |row| cell(&row.id)),
        Column::new("SOURCE", |row| cell(row.node.as_ref().map_or(row.cluster.as_str(), Name::as_str))),
        Column::new("KEYS", |row| cell(row.keys)),
        Column::new("SIZE", |row| cell(format_bytes(row.bytes))),
        Column::new("ADDED", |row| cell(format_bytes(row.added_bytes))),
        Column::new("STATE", |row| cell(row.state).bad_if(matches!(row.state, "damaged" | "unconfirmed"))),
        Column::new("BUCKETS", |row| cell(join_truncated(&row.buckets, 3))),
        Column::wide("DURATION", |row| cell(format_duration(row.ended_ms.saturating_sub(row.began_ms)))),
    ];
}

/// Prints a row for each backup, and fails if one is corrupt. With `verifies`, reads each layer once and
/// returns the manifests.
fn report(app: &mut App, dir: &BackupDir, ids: Vec<String>, verifies: bool) -> Result<Vec<Manifest>, Stop> {
    let mut verified = Vec::new();
    let mut checked = BTreeMap::new();
    let mut problems = Vec::new();
    let mut items = Vec::new();
    for id in ids {
        match dir.manifest(&id) {
            Ok(manifest) if verifies => {
                for layer in manifest.layers() {
                    if let Entry::Vacant(unchecked) = checked.entry(layer.hash.clone()) {
                        match dir.check(layer) {
                            Err(problem) if !is_about_file(&problem) => return Err(problem.into()),
                            result => {
                                _ = unchecked
                                    .insert(result.map_err(|problem| problems.push(problem)).is_ok());
                            }
                        }
                    }
                }
                let is_whole = manifest.layers().all(|layer| checked.get(&layer.hash) == Some(&true));
                items.push(BackupRow::new(&manifest, if is_whole { "whole" } else { "damaged" }));
                verified.push(manifest.without_slices());
            }
            Ok(manifest) => items.push(BackupRow::new(&manifest, "taken")),
            Err(problem) if !is_about_file(&problem) => return Err(problem.into()),
            Err(problem) => {
                items.push(BackupRow { id, state: "damaged", ..BackupRow::default() });
                problems.push(problem);
            }
        }
    }
    app.output.list("backups", (), items)?;
    let last = problems.pop();
    problems.iter().for_each(|problem| app.output.note(&problem.error));
    last.map_or(Ok(verified), |problem| Err(problem.into()))
}

/// List the backups in a directory, oldest first.
///
/// SIZE includes files shared with other backups; ADDED counts only the files that this backup wrote. The id
/// is its start time in UTC.
#[derive(Debug, Args)]
pub(super) struct BackupList {
    /// The backup directory, or s3://BUCKET/PREFIX.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

impl Subcommand for BackupList {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[&[Exit::NotFound, Exit::Refused]];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl backup list backups", "dynamo-ctl backup list backups --jq '.items[-1].ended_ms'"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let dir = BackupDir::open(&self.folder)?;
        report(app, &dir, dir.ids()?, false)?;
        Ok(Exit::Ok)
    }
}

/// Verify the checksum of every backup file.
///
/// Exits 1 if a file is corrupt or missing, 4 if the directory has no backups, and 10 if the newest may lack
/// buckets or fails --max-age.
#[derive(Debug, Args)]
pub(super) struct BackupVerify {
    /// The backup directory, or s3://BUCKET/PREFIX.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Verify only the newest backup with this id prefix, such as a date [default: all].
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// Fail if the newest backup started longer ago than this, or is dated in the future.
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
    max_age: Option<Duration>,
}

impl Subcommand for BackupVerify {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[&[Exit::NotFound, Exit::Refused, Exit::Degraded]];
    const EXAMPLES: &[&str] =
        &["dynamo-ctl backup verify backups", "dynamo-ctl backup verify backups --max-age 26h -o json"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let dir = BackupDir::open(&self.folder)?;
        let newest = dir.find(self.backup.as_deref())?;
        let backups = report(app, &dir, if self.backup.is_some() { vec![newest] } else { dir.ids()? }, true)?;
        let dates = Dates::of(&dir, &backups)?;
        let Some(newest) = dates.newest(&backups) else { return Ok(Exit::Ok) };
        if newest.is_unconfirmed {
            return Err(may_lack_buckets(Exit::Degraded, &newest.id).into());
        }
        if let Some(doubt) = self.max_age.and(dates.doubt(newest)) {
            let error = format!("{}, so its age is unknown", doubt.describe(&newest.id));
            return Err(Problem::new(Exit::Degraded, "backup-too-old", error)
                .with_hint("check this machine's clock, then run `dynamo-ctl backup create`")
                .into());
        }
        let age_ms = now_ms().saturating_sub(newest.began_ms);
        let newest = &newest.id;
        if self.max_age.is_some_and(|max_age| age_ms > in_ms(max_age)) {
            let error =
                format!("backup {newest} is {} old, which exceeds --max-age", format_duration(age_ms));
            return Err(Problem::new(Exit::Degraded, "backup-too-old", error)
                .with_hint("check the job that runs `dynamo-ctl backup create`")
                .into());
        }
        Ok(Exit::Ok)
    }
}

/// Print the contents of a backup as JSON lines, for inspection or `import`.
///
/// If the backup is corrupt, prints the intact keys, reports the rest on standard error and exits 3, or 1 if
/// nothing was readable.
#[derive(Debug, Args)]
pub(super) struct BackupCat {
    #[command(flatten)]
    selection: Selection,
}

impl Subcommand for BackupCat {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[&[Exit::Partly, Exit::NotFound, Exit::Refused]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl backup cat backups --bucket carts --key cart:42",
        "dynamo-ctl backup cat backups --prefix cart: | jq -r .key.utf8",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (dir, manifest) = self.selection.open(&mut app.output)?;
        let mut reader = Reader::new(dir, &manifest, &self.selection);
        let mut out = BufWriter::new(io::stdout());
        for bucket in &manifest.buckets {
            for slice in &bucket.slices {
                for record in reader.records(slice) {
                    let (_, line) = record?;
                    let line = String::from_utf8_lossy(&line);
                    if app.output.is_terminal {
                        writeln!(out, "{}", crate::text::escape_json_controls(&line))?;
                    } else {
                        writeln!(out, "{line}")?;
                    }
                }
                // Yield so that Ctrl-C is handled.
                tokio::task::yield_now().await;
            }
            out.flush()?;
            reader.end_bucket(&bucket.settings.name, &mut app.output);
        }
        reader.finish()?;
        Ok(Exit::Ok)
    }
}
