//! `backup create`: plans the slices of a backup, and keeps its manifest.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use dynamo_client::Client;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::settings::BucketConfig;
use futures_util::{StreamExt, stream};
use tokio::sync::Semaphore;

use super::announce::announce;
use super::copier::{Copied, Copier, Task};
use super::differences::cluster_defaults;
use super::folder::{BackupDir, FORMAT, Manifest, Roots, SavedBucket, Scope};
use super::inspect::BackupRow;
use super::manifest_settings::bucket_config;
use super::source::{RETRY_INTERVAL, Source};
use super::storage::Locking;
use super::volatile;
use crate::bulk::throttle::{Limits, Throttle};
use crate::cluster::bucket_list::{self, may_lack_buckets};
use crate::cluster::buckets::unknown_bucket;
use crate::cluster::site_lag::SiteLag;
use crate::poll::Poller;
use crate::prelude::*;

const SLICES: u32 = 64;

/// A slice waits for digests, records, and digests again. Across distant zones all three take as long, and overlap.
const STAGES: usize = 3;

/// An interrupted backup that has been idle for longer starts over, because its first slices would be too
/// stale.
const RESUME_WITHIN_MS: u64 = 6 * 3_600_000;

/// Take an online backup.
///
/// A backup contains every key with all its siblings, and the bucket settings. It is not a point-in-time
/// snapshot: each key is read with a quorum at some time during the run. Later backups are incremental: they
/// compare the replicas' Merkle trees with those of the last backup, and read only the leaves that differ.
///
/// A backup is listed only once it is complete. To resume an interrupted backup, run the same command within
/// six hours; keys already copied are not read again. A bucket deleted during the backup is skipped, or fails
/// the backup if --bucket names it. The command needs memory for 1/16 of the keys, without values, or 1/4
/// across distant zones. The files are not encrypted.
///
/// If too few members respond to confirm the list of buckets, the known ones are saved, the backup is listed as
/// `unconfirmed`, and the exit status is 3.
///
/// The nodes record each completed backup in their audit logs and metrics.
#[derive(Debug, Args)]
pub(super) struct BackupCreate {
    /// The backup directory, created if missing; or s3://BUCKET/PREFIX (see dynamo-backup(7)).
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Only these buckets [default: all].
    #[arg(short, long, value_name = "NAME,...", value_delimiter = ',')]
    bucket: Vec<Name>,
    /// Only the partitions that this node owns.
    #[arg(long, value_name = "NODE")]
    node: Option<NodeRef>,
    /// Start over instead of resuming an interrupted backup, so that it has every write made until now.
    #[arg(long)]
    no_resume: bool,
    /// How long to retry a read while too few replicas respond, or `none`.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = units::duration_or_none)]
    retry_for: Duration,
    #[command(flatten)]
    locking: Locking,
    #[command(flatten)]
    limits: Limits,
}

impl Subcommand for BackupCreate {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Conflict, Exit::Quorum, Exit::Refused]];
    const IS_PARALLEL: bool = true;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl backup create backups",
        "dynamo-ctl backup create backups-of-carts --bucket carts --rate-bytes 20MiB/s",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let client = app.client().await?;
        let node = self.node.as_ref().map(|name| members.member(name)).transpose()?;
        let unconfirmed = self.confirm_buckets(&client).await?;
        // The settings have to come from a node that knows those buckets.
        let map = client.map();
        let newer = if map.version > members.view.version { Some(Members::find(app).await?) } else { None };
        let settings = newer.as_ref().unwrap_or(&members).buckets().await?;
        let dir = Arc::new(BackupDir::open_to_write(&self.folder, &self.locking)?);
        // A cluster on loopback is for development.
        if members.view.nodes.iter().any(|node| !node.address.ip().is_loopback()) {
            volatile::warn(&mut app.output, &self.folder);
        }
        if self.no_resume {
            dir.discard_unfinished()?;
        }
        let lineage = members.view.lineage.clone();
        let buckets = self.bucket.iter().cloned().collect();
        let scope = Scope { lineage, node: node.map(|node| node.name.clone()), buckets };
        let zone = client.site();
        SiteLag::check(app, &client).await.warn(&mut app.output, "this backup").await;
        let mut manifest =
            resume_or_start(&dir, &map, &settings, scope, zone, client.cluster_time_ms(), &mut app.output)?;
        manifest.is_unconfirmed = unconfirmed.is_some();
        let (earlier, later): (Vec<_>, _) = dir.ids()?.into_iter().partition(|id| *id < manifest.id);
        manifest.follows = later;
        let last = earlier
            .iter()
            .rev()
            .filter_map(|id| dir.manifest(id).ok())
            .find(|last| last.scope == manifest.scope);
        let (base, mut base_roots, mut base_digests, base_ended_ms) =
            last.map_or_default(|last| (last.buckets, last.roots, last.digests, last.ended_ms));
        // Naming digests that are gone would make this backup look overtaken.
        let present = dir.names("digests")?;
        base_digests.retain(|_, name| present.contains(name));
        let mut obsolete: HashSet<String> = base_digests.values().cloned().collect();
        if base_ended_ms > client.cluster_time_ms() {
            // A clock that was ahead may have hidden values as expired.
            base_roots.clear();
            base_digests.clear();
        }

        let all: Vec<PartitionId> = map.partitions.iter().collect();
        let slices: Vec<&[PartitionId]> =
            all.chunks(map.partitions.count().div_ceil(SLICES) as usize).collect();
        app.if_interrupted = Some("the backup is incomplete; run the same command to resume".to_owned());
        let round_trip = client.farthest_rtt();
        let window = self.limits.read_window(round_trip);
        let stages = if round_trip.is_zero() { 1 } else { STAGES };
        let copier = Copier {
            folder: Arc::clone(&dir),
            source: Source { client: &client, map: &map, page_keys: window.keys, retry_for: self.retry_for },
            node: node.map(|node| node.node),
            base: base.into_iter().map(|bucket| (bucket.id, bucket.slices)).collect(),
            base_roots,
            base_digests,
            backup_id: manifest.id.clone(),
            readers: window.requests,
            permits: Semaphore::new(window.requests),
            throttle: RefCell::new(Throttle::new("backup", &self.limits, &app.output)),
            output: RefCell::new(&mut app.output),
        };
        let mut results = stream::iter(tasks(&manifest, &map, &slices))
            .map(|task| copier.copy(task))
            .buffered(window.requests * stages);
        loop {
            copier.throttle.borrow_mut().level.parts =
                Some((manifest.slices().count() as u64, (manifest.buckets.len() * slices.len()) as u64));
            let Some(result) = results.next().await else { break };
            self.drop_deleted(&mut manifest, &client.map(), &mut copier.output.borrow_mut())?;
            append(&mut manifest, result?);
            if client.cluster_time_ms().abs_diff(manifest.ended_ms) > 1_000 {
                manifest.ended_ms = client.cluster_time_ms();
                dir.save(&manifest, false)?;
            }
        }
        drop(results);
        let read = count(copier.throttle.borrow().level.records, "key");
        drop(copier);
        app.output.detail(&format!("read {read} from the cluster"));
        manifest.ended_ms = client.cluster_time_ms();
        dir.save(&manifest, true)?;
        manifest.digests.values().for_each(|name| _ = obsolete.remove(name));
        dir.remove_digests(|name| obsolete.contains(name));
        app.if_interrupted = None;
        announce(app, &members, &manifest).await;
        app.output.list("backups", (), vec![BackupRow::new(&manifest, "taken")])?;
        unconfirmed.map_or(Ok(Exit::Ok), |problem| {
            Err(may_lack_buckets(Exit::Partly, &manifest.id).because(problem.why()).after_change().into())
        })
    }
}

impl BackupCreate {
    /// Returns why the backup may lack buckets, if it may. In a disaster, that is better than no backup.
    async fn confirm_buckets(&self, client: &Client) -> Result<Option<Problem>, Problem> {
        let poller = Poller::new(RETRY_INTERVAL, Some(self.retry_for));
        loop {
            let confirmed = bucket_list::confirm(client).await;
            let map = client.map();
            match (confirmed, self.bucket.iter().find(|name| map.bucket_named(name).is_none())) {
                (Ok(()), Some(name)) => return Err(unknown_bucket(&map, name)),
                (_, None) if !self.bucket.is_empty() => return Ok(None),
                (Err(_), _) if poller.again().await => {}
                (Err(problem), Some(_)) => return Err(problem),
                (confirmed, None) => return Ok(confirmed.err()),
            }
        }
    }

    fn drop_deleted(
        &self,
        manifest: &mut Manifest,
        map: &ClusterMap,
        output: &mut Output,
    ) -> Result<(), Problem> {
        let existing: HashSet<String> = map.buckets.keys().map(ToString::to_string).collect();
        for bucket in manifest.buckets.extract_if(.., |bucket| !existing.contains(&bucket.id)) {
            let deleted = format!("bucket {} was deleted during the backup", bucket.settings.name);
            if self.bucket.contains(&bucket.settings.name) {
                return Err(Problem::new(
                    Exit::NotFound,
                    "unknown-bucket",
                    format!("{deleted}; no backup was created"),
                ));
            }
            output.note(&format!("{deleted}; skipping it"));
        }
        Ok(())
    }
}

/// The slices that a manifest still lacks, in order.
fn tasks<'a>(manifest: &Manifest, map: &ClusterMap, slices: &[&'a [PartitionId]]) -> Vec<Task<'a>> {
    let ids: HashMap<_, _> = map.buckets.keys().map(|&id| (id.to_string(), id)).collect();
    let tasks = slices.iter().enumerate().map(|(index, &partitions)| {
        let lacking = manifest.buckets.iter().filter(|bucket| bucket.slices.len() <= index);
        Task {
            index,
            partitions,
            buckets: lacking.filter_map(|bucket| ids.get(&bucket.id).copied()).collect(),
        }
    });
    tasks.filter(|task| !task.buckets.is_empty()).collect()
}

fn append(manifest: &mut Manifest, mut copied: Copied) {
    for bucket in &mut manifest.buckets {
        if let Some((slice, added_bytes)) = copied.slices.remove(&bucket.id) {
            bucket.slices.push(slice);
            manifest.added_bytes += added_bytes;
        } else {
            // Roots describe a slice only if all its buckets were read together.
            copied.roots.clear();
            copied.digests = None;
        }
    }
    manifest.roots.extend(copied.roots);
    manifest.digests.extend(copied.digests);
}

/// Returns the manifest of the interrupted backup if it is resumable, or else a new one.
fn resume_or_start(
    dir: &BackupDir,
    map: &ClusterMap,
    reported: &BTreeMap<BucketId, BucketConfig>,
    scope: Scope,
    zone: Option<Name>,
    began_ms: u64,
    output: &mut Output,
) -> Result<Manifest, Problem> {
    let wanted = map
        .buckets
        .iter()
        .filter(|(_, bucket)| scope.buckets.is_empty() || scope.buckets.contains(&bucket.name));
    let buckets: Vec<_> = wanted
        .map(|(id, bucket)| SavedBucket {
            id: id.to_string(),
            settings: bucket_config(bucket, reported.get(id)),
            slices: Vec::new(),
        })
        .collect();
    let is_resumable = |left: &Manifest| {
        left.scope == scope
            && left.zone == zone
            && left.began_ms <= began_ms
            && began_ms.abs_diff(left.ended_ms) < RESUME_WITHIN_MS
            && left.buckets.iter().map(|bucket| &bucket.id).eq(buckets.iter().map(|bucket| &bucket.id))
            && left.layers().all(|layer| dir.recheck(layer).is_ok())
    };
    if let Some(left) = dir.unfinished()?.filter(is_resumable) {
        output.note(&format!(
            "resuming the backup started at {}; use --no-resume to start over",
            format_timestamp(left.began_ms)
        ));
        return Ok(left);
    }
    let id = format!(
        "{}.{:03}Z",
        format_timestamp(began_ms).replace(':', "").trim_end_matches('Z'),
        began_ms % 1000
    );
    Ok(Manifest {
        format: FORMAT,
        id,
        cluster: map.name.clone(),
        scope,
        began_ms,
        ended_ms: began_ms,
        added_bytes: 0,
        settings: cluster_defaults(map),
        buckets,
        roots: Roots::new(),
        digests: BTreeMap::new(),
        follows: Vec::new(),
        is_unconfirmed: false,
        zone,
    })
}
