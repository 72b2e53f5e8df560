//! Copies one slice of the ring for a backup, and skips what has not changed (rule P16).
//!
//! The digest of a partition or a Merkle leaf is recorded only if it was the same before and after the read. The saved keys are then
//! exactly those behind that digest, and stay current for as long as the cluster reports it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::sync::Arc;

use dynamo_types::token::{PartitionId, Token, leaf_ends, leaf_of};
use dynamo_types::wire::scan::Digest;
use tokio::sync::Semaphore;

use super::delta::{Delta, Unchanged};
use super::folder::{BackupDir, Roots, Slice};
use super::leaves::{LeafSet, Leaves, leaves_of, runs};
use super::source::{Digests, Source};
use crate::bulk::throttle::Throttle;
use crate::prelude::*;

/// Maximum buckets per pass, and across all concurrent passes. Each bucket may have a file open.
const BUCKETS_MAX: usize = 48;
const FILES_MAX: usize = 384;

/// A leaf costs about this many times as much alone as within a whole partition.
const SEEK_COST: usize = 2;

type Deltas = BTreeMap<BucketId, Delta>;

/// One slice to copy.
pub(super) struct Task<'a> {
    pub(super) index: usize,
    pub(super) partitions: &'a [PartitionId],
    pub(super) buckets: Vec<BucketId>,
}

/// The result of a [`Task`].
#[derive(Default)]
pub(super) struct Copied {
    /// Slices by bucket id, each with the bytes that it added to the directory. A deleted bucket's slice is
    /// incomplete.
    pub(super) slices: HashMap<String, (Slice, u64)>,
    pub(super) roots: Roots,
    /// The slice's index, and the name of its file of digests.
    pub(super) digests: Option<(usize, String)>,
}

pub(super) struct Copier<'a> {
    pub(super) folder: Arc<BackupDir>,
    pub(super) source: Source<'a>,
    /// Only the partitions that this node owns.
    pub(super) node: Option<NodeId>,
    /// The last backup of the same scope: its slices by bucket id, its roots and its files of digests.
    pub(super) base: HashMap<String, Vec<Slice>>,
    pub(super) base_roots: Roots,
    pub(super) base_digests: BTreeMap<usize, String>,
    pub(super) backup_id: String,
    /// How many slices are read at once, and a permit for each. Others may wait for digests meanwhile.
    pub(super) readers: usize,
    pub(super) permits: Semaphore,
    pub(super) throttle: RefCell<Throttle>,
    pub(super) output: RefCell<&'a mut Output>,
}

impl Copier<'_> {
    pub(super) async fn copy(&self, task: Task<'_>) -> Result<Copied, Stop> {
        let map = self.source.map;
        let is_owned =
            |&partition: &PartitionId| self.node.is_none_or(|node| map.owners(partition).contains(&node));
        let owned: Vec<_> = task.partitions.iter().copied().filter(is_owned).collect();
        let (before, is_idle) = self.digests_before(&task, &owned).await;
        let saved = self.saved_leaves(task.index);
        let saved = if is_idle { Leaves::default() } else { saved.unwrap_or_default() };
        let all: LeafSet = owned.iter().flat_map(|&partition| leaves_of(map.partitions, partition)).collect();
        let changed = self.changed(&task, &owned, &before, &saved);
        let in_base = task.partitions.iter().filter(|partition| self.base_roots.contains_key(&partition.0));
        let unchanged =
            Unchanged { leaves: Arc::new(&all - &changed), is_all: changed.is_empty() && in_base.eq(&owned) };

        let named = task.buckets.iter().filter_map(|id| Some((*id, map.buckets.get(id)?.name.clone())));
        let mut copied = Copied::default();
        let mut read = LeafSet::new();
        let permit = self.permits.acquire().await;
        for buckets in named.collect::<Vec<_>>().chunks((FILES_MAX / self.readers).clamp(1, BUCKETS_MAX)) {
            let deltas = self.open(task.index, buckets, unchanged.clone()).await?;
            let expired = deltas.values().flat_map(|delta| &delta.expired);
            let stale: LeafSet = changed.iter().chain(expired).copied().collect();
            read.extend(if deltas.values().all(Delta::skips_unchanged) { &stale } else { &all });
            let deltas = self.read(deltas, &stale, Delta::skips_unchanged).await?;
            let deltas = self.read(deltas, &all, |delta| !delta.skips_unchanged()).await?;
            let finished = deltas.into_iter().map(|(id, delta)| Ok((id.to_string(), delta.finish()?)));
            copied.slices.extend(self.blocking(|| finished.collect::<io::Result<Vec<_>>>()).await?);
        }
        drop(permit);

        let mut stable = before.partitions;
        let has_leaves = !before.leaves.is_empty();
        let mut after = Digests::default();
        // A root is read before its leaves, so it is confirmed even if they show no change.
        if (!stable.is_empty() && (has_leaves || !read.is_empty())) || (has_leaves && !read.is_empty()) {
            after = self.source.digests(&task.buckets, &owned, has_leaves && !read.is_empty()).await;
            stable.retain(|partition, digest| after.partitions.get(partition) == Some(digest));
        }
        copied.roots.extend(owned.iter().map(|partition| (partition.0, stable.get(partition).map(root))));
        let name = if has_leaves {
            let bytes = before
                .leaves
                .settled(&saved, &unchanged.leaves, &read, &after.leaves)
                .encode(&self.backup_id);
            let dir = Arc::clone(&self.folder);
            Some(self.blocking(move || dir.write_digests(&bytes)).await?)
        } else {
            let is_same = unchanged.is_all && stable.len() == owned.len();
            if is_same { self.base_digests.get(&task.index).cloned() } else { None }
        };
        copied.digests = name.map(|name| (task.index, name));
        Ok(copied)
    }

    /// Also returns whether no partition has changed. Their roots show that, at a fraction of the traffic of their leaves.
    async fn digests_before(&self, task: &Task<'_>, owned: &[PartitionId]) -> (Digests, bool) {
        if owned.iter().all(|partition| self.base_roots.get(&partition.0).is_some_and(Option::is_some)) {
            let digests = self.source.digests(&task.buckets, owned, false).await;
            if owned.iter().all(|&partition| self.has_same_root(&digests, partition)) {
                return (digests, true);
            }
        }
        (self.source.digests(&task.buckets, owned, true).await, false)
    }

    fn has_same_root(&self, digests: &Digests, partition: PartitionId) -> bool {
        let digest = digests.partitions.get(&partition);
        digest.is_some_and(|digest| self.base_roots.get(&partition.0) == Some(&Some(root(digest))))
    }

    fn saved_leaves(&self, index: usize) -> Option<Leaves> {
        Leaves::decode(&self.folder.read_digests(self.base_digests.get(&index)?)?)
    }

    /// The leaves to read again.
    fn changed(&self, task: &Task<'_>, owned: &[PartitionId], now: &Digests, saved: &Leaves) -> LeafSet {
        let ring = self.source.map.partitions;
        let whole = |partition: &PartitionId| leaves_of(ring, *partition);
        if now.leaves.is_empty() {
            return owned
                .iter()
                .filter(|&&partition| !self.has_same_root(now, partition))
                .flat_map(whole)
                .collect();
        }
        let changed: LeafSet =
            owned.iter().flat_map(whole).filter(|&leaf| !now.leaves.is_unchanged(saved, leaf)).collect();
        let slices = task.buckets.iter().filter_map(|id| self.base.get(&id.to_string())?.get(task.index));
        // Leaves cover all buckets. If these have few keys, the key index finds them without reading the others.
        let has_few_keys = slices.map(|slice| slice.keys).sum::<u64>() < changed.len() as u64;
        if !has_few_keys && changed.len() * SEEK_COST < owned.iter().flat_map(whole).count() {
            return changed;
        }
        let partitions: BTreeSet<_> = changed.iter().map(|&leaf| ring.of(leaf_ends(leaf).0)).collect();
        partitions.iter().flat_map(whole).collect()
    }

    async fn open(
        &self,
        index: usize,
        buckets: &[(BucketId, Name)],
        unchanged: Unchanged,
    ) -> Result<Deltas, Stop> {
        let base_of = |id: BucketId| self.base.get(&id.to_string())?.get(index).cloned();
        let buckets: Vec<_> = buckets.iter().map(|(id, name)| (*id, name.clone(), base_of(*id))).collect();
        let dir = Arc::clone(&self.folder);
        let open = move || {
            let mut deltas = Deltas::new();
            let mut problems = Vec::new();
            for (id, name, base) in buckets {
                let mut delta = Delta::new(&dir, id, name);
                problems.extend(base.and_then(|base| delta.build_on(&dir, &base, &unchanged).err()));
                deltas.insert(id, delta);
            }
            Ok((deltas, problems))
        };
        let (deltas, problems) = self.blocking(open).await?;
        for problem in problems {
            self.output.borrow_mut().note(&format!("{}; the new backup will not use it", problem.error));
        }
        Ok(deltas)
    }

    /// Reads leaves into the deltas that want them.
    async fn read(
        &self,
        mut deltas: Deltas,
        leaves: &LeafSet,
        wants: fn(&Delta) -> bool,
    ) -> Result<Deltas, Stop> {
        let buckets: Vec<_> = deltas.iter().filter(|(_, delta)| wants(delta)).map(|(&id, _)| id).collect();
        let partition_leaves = leaves_of(self.source.map.partitions, PartitionId(0)).end() + 1;
        let (long, short): (Vec<_>, Vec<_>) =
            runs(leaves).into_iter().partition(|(first, last)| last - first + 1 >= partition_leaves);
        // Short runs share their pages. A long one has its own scan, which may use the key index.
        for runs in long.chunks(1).chain([short.as_slice()]) {
            let Some(mut pages) = self.source.pages(&buckets, runs) else { continue };
            while let Some(mut records) = pages.next().await? {
                let keys = records.len() as u64;
                records.retain(|(bucket, key, _)| {
                    runs.len() == 1 || contains(runs, leaf_of(Token::of(*bucket, key)))
                });
                let write = move || {
                    let mut bytes = 0;
                    for (bucket, key, got) in records {
                        bytes += deltas.get_mut(&bucket).map_or(Ok(0), |delta| delta.add(&key, &got))?;
                    }
                    Ok((deltas, bytes))
                };
                let (written, bytes) = self.blocking(write).await?;
                deltas = written;
                let pause = self.throttle.borrow_mut().count(keys, bytes, &mut self.output.borrow_mut())?;
                pause.await;
            }
        }
        Ok(deltas)
    }

    /// Encoding, compression and file I/O run on other threads, so that slices proceed in parallel.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, Problem> {
        let done = tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(error.into()));
        done.map_err(|error| self.folder.write_error(&error))
    }
}

fn contains(runs: &[(u32, u32)], leaf: u32) -> bool {
    runs.get(runs.partition_point(|&(_, last)| last < leaf)).is_some_and(|&(first, _)| first <= leaf)
}

fn root(digest: &Digest) -> String {
    format!("{:x}", digest.root)
}
