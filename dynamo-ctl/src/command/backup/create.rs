//! `backup create`: reads every key with a quorum, and writes what differs from the last backup.

use std::collections::{BTreeMap, HashMap};
use std::pin::pin;

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use shared::token::PartitionId;

use super::folder::{FORMAT, Folder, Manifest, SavedBucket, Scope, Slice};
use super::inspect::BackupRow;
use super::lock::Locking;
use super::source::Source;
use super::throttle::{Limits, Throttle};
use crate::command::place::unknown_bucket;
use crate::dump::line::{self, RecordOut};
use crate::dump::sibling::SiblingOut;
use crate::prelude::*;

const SLICES: u32 = 64;

/// A slice is written whole again when it has so many layers, or when its changes outweigh its first.
const LAYERS_MAX: usize = 32;

/// An interrupted backup that has rested for longer is begun anew: its first slices would be too old.
const RESUME_WITHIN_MS: u64 = 6 * 3_600_000;

/// Take a backup while the cluster serves.
///
/// It holds every key with all its siblings, and the settings of the buckets. Each key is read with a quorum, at its own
/// moment between the start and the end. Every backup reads all keys, but after the first only changes are written.
///
/// A backup is listed only once it is complete. If it is interrupted, the same command resumes it within six hours; keys
/// that were copied already are not read again. A bucket that is deleted while it is being read is left out, unless
/// --bucket names it. The command needs memory for a 64th of the keys of the largest bucket. The files are not encrypted.
#[derive(Debug, Args)]
pub(super) struct BackupCreate {
    /// The folder of backups; it is made if it is missing.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Only these buckets [default: all].
    #[arg(short, long, value_name = "NAME,...", value_delimiter = ',')]
    bucket: Vec<Name>,
    /// Only the partitions that this node owns.
    #[arg(long, value_name = "NODE")]
    node: Option<Name>,
    /// Start over instead of resuming an interrupted backup, so that it has every write made until now.
    #[arg(long)]
    no_resume: bool,
    /// How long to retry a listing or read while too few replicas answer, or `none`.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = units::duration_or_none)]
    retry_for: Duration,
    #[command(flatten)]
    locking: Locking,
    #[command(flatten)]
    limits: Limits,
}

impl Verb for BackupCreate {
    const EFFECT: Effect = Effect::Reads;
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl backup create backups",
        "dynamo-ctl backup create backups-of-carts --bucket carts --rate-bytes 20MiB/s",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let (members, client) = (Members::find(app).await?, app.client().await?);
        let (map, node) = (client.map(), self.node.as_ref().map(|name| members.member(name)).transpose()?);
        if let Some(name) = self.bucket.iter().find(|name| map.bucket_named(name).is_none()) {
            return Err(unknown_bucket(&map, name).into());
        }
        let folder = Folder::open_to_write(&self.folder, &self.locking)?;
        if self.no_resume && folder.unfinished().is_some() {
            folder.remove("unfinished.json")?;
        }
        let (lineage, buckets) = (members.view.lineage.clone(), self.bucket.iter().cloned().insert_all());
        let mut manifest = begin(
            &folder,
            &map,
            Scope { lineage, node: node.map(|node| node.name.clone()), buckets },
            &mut app.output,
        )?;
        let last = folder
            .ids()?
            .iter()
            .rev()
            .filter_map(|id| folder.manifest(id).ok())
            .find(|last| last.scope == manifest.scope);
        let last: HashMap<_, _> =
            last.into_iter().flat_map(|last| last.buckets).map(|bucket| (bucket.id, bucket.slices)).collect();

        let all: Vec<PartitionId> = map.partitions.iter().collect();
        let slices: Vec<&[PartitionId]> =
            all.chunks(map.partitions.count().div_ceil(SLICES) as usize).collect();
        app.if_interrupted = Some("the backup is not finished; the same command goes on with it".to_owned());
        let throttle = Throttle::new("backup", &self.limits, &app.output);
        let mut copier = Copier {
            folder: &folder,
            throttle,
            at_once: self.limits.concurrency.into(),
            output: &mut app.output,
        };
        loop {
            copier.throttle.level.parts =
                Some((manifest.slices().count() as u64, (manifest.buckets.len() * slices.len()) as u64));
            let next = manifest
                .buckets
                .iter_mut()
                .find_map(|bucket| Some((slices.get(bucket.slices.len())?, bucket)));
            let Some((partitions, bucket)) = next else { break };
            let owned = partitions
                .iter()
                .copied()
                .filter(|&partition| node.is_none_or(|node| map.owners(partition).contains(&node.node)));
            let before = last.get(&bucket.id).and_then(|slices| slices.get(bucket.slices.len()));
            let source = Source::new(&client, bucket, self.retry_for);
            let copied = copier.copy(&source, owned, before).await;
            if source.is_deleted() {
                let name = source.name().clone();
                let deleted = format!("the bucket {name} was deleted during the backup");
                if self.bucket.contains(&name) {
                    return Err(Problem::new(
                        Exit::NotFound,
                        "unknown-bucket",
                        format!("{deleted}; no backup was added"),
                    )
                    .into());
                }
                copier.output.note(&format!("{deleted}, and is left out"));
                manifest.buckets.retain(|bucket| bucket.settings.name != name);
                continue;
            }
            let (slice, added_bytes) = copied?;
            bucket.slices.push(slice);
            manifest.added_bytes += added_bytes;
            if now_ms().abs_diff(manifest.ended_ms) > 1_000 {
                manifest.ended_ms = now_ms();
                folder.save(&manifest, false)?;
            }
        }
        drop(copier);
        manifest.ended_ms = now_ms();
        folder.save(&manifest, true)?;
        app.output.list("backups", (), vec![BackupRow::new(&manifest, "taken")])?;
        Ok(Exit::Ok)
    }
}

/// The backup that was interrupted, if it can go on; else a new one.
fn begin(folder: &Folder, map: &ClusterMap, scope: Scope, output: &mut Output) -> Result<Manifest, Problem> {
    let wanted = map
        .buckets
        .iter()
        .filter(|(_, bucket)| scope.buckets.is_empty() || scope.buckets.contains(&bucket.name));
    let buckets: Vec<_> = wanted
        .map(|(id, bucket)| SavedBucket { id: id.to_string(), settings: bucket.clone(), slices: Vec::new() })
        .collect();
    let ids = folder.ids()?;
    let goes_on = |left: &Manifest| {
        left.scope == scope
            && now_ms().abs_diff(left.ended_ms) < RESUME_WITHIN_MS
            && !ids.contains(&left.id)
            && left.buckets.iter().map(|bucket| &bucket.id).eq(buckets.iter().map(|bucket| &bucket.id))
            && left.layers().all(|layer| folder.check(layer).is_ok())
    };
    if let Some(left) = folder.unfinished().filter(goes_on) {
        output.note(&format!(
            "going on with the backup that began at {}; --no-resume starts over",
            moment(left.began_ms)
        ));
        return Ok(left);
    }
    let began_ms = now_ms();
    let id = format!("{}.{:03}Z", moment(began_ms).replace(':', "").trim_end_matches('Z'), began_ms % 1000);
    Ok(Manifest {
        format: FORMAT,
        id,
        cluster: map.name.clone(),
        scope,
        began_ms,
        ended_ms: began_ms,
        added_bytes: 0,
        settings: map.settings(),
        buckets,
    })
}

struct Copier<'a> {
    folder: &'a Folder,
    throttle: Throttle,
    at_once: usize,
    output: &'a mut Output,
}

impl Copier<'_> {
    /// The slice as it is now, and how many bytes that has added to the folder.
    async fn copy(
        &mut self,
        source: &Source<'_>,
        partitions: impl Iterator<Item = PartitionId>,
        before: Option<&Slice>,
    ) -> Result<(Slice, u64), Stop> {
        let (mut slice, mut known) = self.base(before);
        let mut layer = self.folder.new_layer();
        for partition in partitions {
            let keys = source.keys(partition).await?;
            // Batch by batch: no read may wait half done while the throttle sleeps.
            let batches = stream::iter(keys.chunks(self.at_once))
                .then(|keys| join_all(keys.iter().map(|key| source.get(key))));
            let mut reads = pin!(stream::iter(&keys).zip(batches.flat_map(stream::iter)));
            while let Some((key, got)) = reads.next().await {
                let got = got?;
                if got.siblings.iter().all(|sibling| sibling.value.is_none()) {
                    continue;
                }
                let siblings = got.siblings.iter().map(SiblingOut::unsigned).collect();
                let line = line::record(&RecordOut {
                    bucket: source.name().clone(),
                    key: key.as_bytes().into(),
                    siblings,
                });
                if known.remove(key) != Some(blake3::hash(line.trim_ascii_end())) {
                    layer.write(&line).map_err(|error| self.folder.unwritten(&error))?;
                }
                slice.keys += 1;
                self.throttle.count(line.len() as u64, self.output).await?;
            }
        }
        let layer = known.keys().try_for_each(|key| layer.write_gone(key)).and_then(|()| layer.finish());
        let layer = layer.map_err(|error| self.folder.unwritten(&error))?;
        let added_bytes = layer.as_ref().map_or(0, |layer| layer.bytes);
        slice.layers.extend(layer);
        Ok((slice, added_bytes))
    }

    /// The layers to build on, with the hash of each key's line. Nothing is built on what is damaged.
    fn base(&mut self, before: Option<&Slice>) -> (Slice, BTreeMap<Key, blake3::Hash>) {
        let is_lean = |slice: &&Slice| {
            let mut sizes = slice.layers.iter().map(|layer| layer.bytes);
            slice.layers.len() < LAYERS_MAX && sizes.next() > Some(sizes.sum())
        };
        let Some(before) = before.filter(is_lean) else { return Default::default() };
        let hashed = |(key, line): (Key, Vec<u8>)| (key, blake3::hash(&line));
        let (records, damage) = self.folder.records(before);
        match damage.map_or_else(|| records.map(|record| record.map(hashed)).collect(), Err) {
            Ok(known) => (Slice { keys: 0, layers: before.layers.clone() }, known),
            Err(problem) => {
                self.output.note(&format!("{}; this backup does without it", problem.error));
                Default::default()
            }
        }
    }
}
