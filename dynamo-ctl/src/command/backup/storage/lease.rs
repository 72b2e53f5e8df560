//! Limits a backup directory in object storage to one writer. It needs no conditional writes, only listings that show completed ones.
//!
//! A writer creates its own object in `locks/`, and gives way if it then sees another. It rewrites the object while it runs. Others
//! ignore one that is old by the server's clock, and well before that, its owner stops writing. A reader keeps such an object in `pins/`.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use futures_util::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutPayload};
use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};

/// The age at which a lock is abandoned.
pub(super) const EXPIRY: Duration = Duration::from_mins(5);

pub(super) struct Lease {
    store: Arc<dyn ObjectStore>,
    path: Path,
    expiry: Duration,
    /// When the lock was taken, by the server's clock.
    pub(super) acquired: SystemTime,
    /// When the last renewal began. Only the wall clock advances while the machine is suspended.
    renewed: Mutex<(Instant, SystemTime)>,
}

impl Lease {
    /// Writes nothing yet.
    pub(super) fn new(store: Arc<dyn ObjectStore>, name: &str, expiry: Duration) -> Self {
        let now = SystemTime::now();
        Self { store, path: name.into(), expiry, acquired: now, renewed: Mutex::new((Instant::now(), now)) }
    }

    /// `None` if another writer is active.
    pub(super) async fn acquire(
        store: Arc<dyn ObjectStore>,
        owner: &str,
        expiry: Duration,
    ) -> object_store::Result<Option<Self>> {
        let mut lease = Self::new(store, &format!("locks/{owner}"), expiry);
        lease.store.put(&lease.path, PutPayload::from_static(b"locked\n")).await?;
        let is_alone = lease.is_alone().await;
        if !matches!(is_alone, Ok(true)) {
            lease.release().await;
        }
        Ok(is_alone?.then_some(lease))
    }

    /// Also removes abandoned locks.
    async fn is_alone(&mut self) -> object_store::Result<bool> {
        let locks: Vec<ObjectMeta> = self.store.list(Some(&"locks".into())).try_collect().await?;
        let Some(own) = locks.iter().find(|lock| lock.location == self.path) else {
            return Err(object_store::Error::NotSupported {
                source: "the server's listings omit new objects, so locking is unsafe".into(),
            });
        };
        self.acquired = own.last_modified.into();
        for other in locks.iter().filter(|lock| lock.location != self.path) {
            if !is_abandoned(other, self.acquired, self.expiry) {
                return Ok(false);
            }
            self.store.delete(&other.location).await?;
        }
        Ok(true)
    }

    /// The timeout leaves room for several attempts before the lock is lost.
    pub(super) async fn write(&self) -> bool {
        let put = self.store.put(&self.path, PutPayload::from_static(b"locked\n"));
        matches!(tokio::time::timeout(self.expiry / 20, put).await, Ok(Ok(_)))
    }

    /// Renews the lock until it is lost.
    pub(super) async fn keep(&self) {
        let mut is_renewed = true;
        while self.is_held() {
            tokio::time::sleep(self.expiry / if is_renewed { 15 } else { 150 }).await;
            let began = (Instant::now(), SystemTime::now());
            is_renewed = self.is_held() && self.write().await && self.is_held();
            if is_renewed {
                *self.renewed.lock().unwrap_or_else(PoisonError::into_inner) = began;
            }
        }
    }

    /// Renews a pin, which excludes nobody and so may come back after it has expired.
    pub(super) async fn keep_shared(&self) -> ! {
        loop {
            tokio::time::sleep(self.expiry / 10).await;
            self.write().await;
        }
    }

    /// Whether no other writer can take over within the next half of the expiry.
    pub(super) fn is_held(&self) -> bool {
        let (monotonic, wall) = *self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        monotonic.elapsed().max(wall.elapsed().unwrap_or_default()) < self.expiry / 2
    }

    /// A lock that stays expires.
    pub(super) async fn release(&self) {
        _ = tokio::time::timeout(Duration::from_secs(5), self.store.delete(&self.path)).await;
    }
}

pub(super) fn is_abandoned(lease: &ObjectMeta, now: SystemTime, expiry: Duration) -> bool {
    now.duration_since(lease.last_modified.into()).is_ok_and(|age| age > expiry)
        || lease.location.filename().is_some_and(has_exited)
}

/// The name of this process's lock. `unique` distinguishes it where the machine is unknown.
pub(super) fn owner(unique: u64) -> String {
    format!("{}-{}-{unique:x}", machine().unwrap_or_else(|| "unknown".to_owned()), std::process::id())
}

/// Identifies the processes whose ids mean the same as ours.
fn machine() -> Option<String> {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let namespace = std::fs::read_link("/proc/self/ns/pid").ok()?;
    Some(
        blake3::hash(format!("{boot}{}", namespace.display()).as_bytes()).to_hex().chars().take(16).collect(),
    )
}

/// A command that was killed on this machine does not hold up the next one.
fn has_exited(owner: &str) -> bool {
    let mut parts = owner.split('-');
    let is_local = parts.next().is_some_and(|theirs| machine().as_deref() == Some(theirs));
    let pid = parts.next().and_then(|pid| Pid::from_raw(pid.parse::<u32>().ok()?.try_into().ok()?));
    is_local && pid.is_some_and(|pid| test_kill_process(pid) == Err(Errno::SRCH))
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn a_second_writer_gives_way_and_leaves_no_lock() {
        let store: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
        let acquire =
            async |unique| Lease::acquire(Arc::clone(&store), &owner(unique), EXPIRY).await.unwrap();
        let first = acquire(1).await.unwrap();
        assert!(acquire(2).await.is_none() && first.is_held());
        first.release().await;
        assert!(acquire(3).await.is_some());
    }

    #[tokio::test]
    async fn a_paused_writer_has_stopped_for_good_when_another_takes_over() {
        let store: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
        let expiry = Duration::from_millis(20);
        let paused = Lease::acquire(Arc::clone(&store), "elsewhere-1-1", expiry).await.unwrap().unwrap();
        while Lease::acquire(Arc::clone(&store), "here-2-2", expiry).await.unwrap().is_none() {
            tokio::time::sleep(expiry).await;
        }
        paused.keep().await;
        assert!(!paused.is_held());
        assert!(store.head(&paused.path).await.is_err(), "its lock came back");
    }
}
