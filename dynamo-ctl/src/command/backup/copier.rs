//! Copies one slice of the ring for a backup, and skips the partitions that have not changed.
//!
//! A partition's Merkle root is recorded only if its digest was the same before and after the read. The saved keys are then exactly
//! those behind that root, and stay current for as long as all owners have it and no hint exists.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::Arc;

use shared::token::PartitionId;
use shared::wire::scan::Digest;
use tokio::sync::Semaphore;

use super::delta::{Delta, Unchanged};
use super::folder::{BackupDir, Roots, Slice};
use super::source::Source;
use super::throttle::Throttle;
use crate::prelude::*;

/// Maximum buckets per pass, and across all concurrent passes. Each bucket may have a file open.
const BUCKETS_MAX: usize = 48;
const FILES_MAX: usize = 384;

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
}

pub(super) struct Copier<'a> {
    pub(super) folder: Arc<BackupDir>,
    pub(super) source: Source<'a>,
    /// Only the partitions that this node owns.
    pub(super) node: Option<NodeId>,
    /// The last backup of the same scope: its slices by bucket id, and its roots.
    pub(super) base: HashMap<String, Vec<Slice>>,
    pub(super) base_roots: Roots,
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
        let before = self.source.digests(&task.buckets, &owned).await;
        let (same, changed): (Vec<_>, Vec<_>) = owned.iter().partition(|partition| {
            before
                .get(partition)
                .is_some_and(|digest| self.base_roots.get(&partition.0) == Some(&Some(root(digest))))
        });
        let in_base = task.partitions.iter().filter(|partition| self.base_roots.contains_key(&partition.0));
        let is_all = changed.is_empty() && in_base.eq(&same);
        let unchanged =
            Unchanged { ring: map.partitions, partitions: same.iter().copied().collect(), is_all };

        let named = task.buckets.iter().filter_map(|id| Some((*id, map.buckets.get(id)?.name.clone())));
        let (mut copied, mut has_read) = (Copied::default(), !changed.is_empty());
        let permit = self.permits.acquire().await;
        for buckets in named.collect::<Vec<_>>().chunks((FILES_MAX / self.readers).clamp(1, BUCKETS_MAX)) {
            let deltas = self.open(task.index, buckets, unchanged.clone()).await?;
            has_read |= deltas.values().any(|delta| !delta.skips_unchanged);
            let deltas = self.read(deltas, &changed, |_| true).await?;
            let deltas = self.read(deltas, &same, |delta| !delta.skips_unchanged).await?;
            let finished = deltas.into_iter().map(|(id, delta)| Ok((id.to_string(), delta.finish()?)));
            copied.slices.extend(self.blocking(|| finished.collect::<io::Result<Vec<_>>>()).await?);
        }
        drop(permit);

        let mut stable = before;
        if has_read && !stable.is_empty() {
            let after = self.source.digests(&task.buckets, &owned).await;
            stable.retain(|partition, digest| after.get(partition) == Some(digest));
        }
        copied.roots.extend(owned.iter().map(|partition| (partition.0, stable.get(partition).map(root))));
        Ok(copied)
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
            let (mut deltas, mut problems) = (Deltas::new(), Vec::new());
            for (id, name, base) in buckets {
                let mut delta = Delta::new(&dir, name);
                problems.extend(base.and_then(|base| delta.build_on(&dir, id, &base, &unchanged).err()));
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

    /// Reads partitions into the deltas that want them.
    async fn read(
        &self,
        mut deltas: Deltas,
        partitions: &[PartitionId],
        wants: fn(&Delta) -> bool,
    ) -> Result<Deltas, Stop> {
        let buckets: Vec<_> = deltas.iter().filter(|(_, delta)| wants(delta)).map(|(&id, _)| id).collect();
        for run in partitions.chunk_by(|left, right| left.0 + 1 == right.0) {
            let Some(mut pages) = self.source.pages(&buckets, run) else { continue };
            while let Some(records) = pages.next().await? {
                let keys = records.len() as u64;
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

fn root(digest: &Digest) -> String {
    format!("{:x}", digest.root)
}
