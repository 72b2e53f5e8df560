//! Keeps Lua off the threads that serve connections, and shares the workers fairly among credentials.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use dynamo_types::wire::observed::clients::Credential;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::gateway::backend::TIMEOUT;
use crate::gateway::redis::codec::Error;

/// The maximum number of concurrent scripts. Each has its own memory limit.
const WORKERS: usize = 4;

/// A running script cannot be suspended, so one credential never gets the last worker.
const WORKERS_PER_CREDENTIAL: usize = WORKERS - 1;

/// A batch of scripts yields its worker after this long.
const TIME_SLICE: Duration = Duration::from_millis(100);

pub(in crate::gateway::redis) struct Workers {
    idle: Arc<Semaphore>,
    shares: Mutex<HashMap<Credential, Weak<Share>>>,
}

/// One credential's access to the workers.
struct Share {
    idle: Arc<Semaphore>,
    allowed: Arc<Semaphore>,
    /// Only its holder waits for a worker, so credentials are served round-robin however much each has queued.
    turn: Semaphore,
}

/// A permit to run Lua. The thread owns it, because the thread keeps running if its caller is dropped.
pub(in crate::gateway::redis) struct Worker {
    permit: Option<OwnedSemaphorePermit>,
    _allowed: Option<OwnedSemaphorePermit>,
    share: Arc<Share>,
    since: Instant,
}

impl Workers {
    pub(in crate::gateway::redis) fn new() -> Self {
        Self { idle: Arc::new(Semaphore::new(WORKERS)), shares: Mutex::default() }
    }

    pub(in crate::gateway::redis) async fn run<T: Send + 'static>(
        &self,
        credential: &Credential,
        work: impl FnOnce(&mut Worker) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let busy = |_| Error::busy("too many scripts are running; nothing was written");
        let mut worker = timeout(TIMEOUT, self.acquire(credential)).await.map_err(busy)?;
        spawn_blocking(move || work(&mut worker))
            .await
            .map_err(|_| Error::new("the script was interrupted; nothing was written"))
    }

    async fn acquire(&self, credential: &Credential) -> Worker {
        let share = self.share_of(credential);
        let allowed = Arc::clone(&share.allowed).acquire_owned().await.ok();
        let permit = share.next_idle().await;
        Worker { permit, _allowed: allowed, share, since: Instant::now() }
    }

    fn share_of(&self, credential: &Credential) -> Arc<Share> {
        let mut shares = self.shares.lock().unwrap_or_else(PoisonError::into_inner);
        shares.get(credential).and_then(Weak::upgrade).unwrap_or_else(|| {
            let share = Arc::new(Share {
                idle: Arc::clone(&self.idle),
                allowed: Arc::new(Semaphore::new(WORKERS_PER_CREDENTIAL)),
                turn: Semaphore::new(1),
            });
            shares.retain(|_, share| share.strong_count() > 0);
            shares.insert(credential.clone(), Arc::downgrade(&share));
            share
        })
    }
}

impl Share {
    /// Never `None`, since no semaphore is closed.
    async fn next_idle(&self) -> Option<OwnedSemaphorePermit> {
        let _turn = self.turn.acquire().await;
        Arc::clone(&self.idle).acquire_owned().await.ok()
    }
}

impl Worker {
    /// Called between scripts. Blocks while other credentials have their turn.
    pub(in crate::gateway::redis) fn yield_if_due(&mut self) {
        if self.since.elapsed() >= TIME_SLICE {
            drop(self.permit.take());
            self.permit = Handle::current().block_on(self.share.next_idle());
            self.since = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn one_credential_cannot_starve_others() {
        let workers = Workers::new();
        let [first, second, third] = ["a", "b", "c"].map(|name| Credential::Token(name.parse().unwrap()));
        let mut running: Vec<_> = (0..9).filter_map(|_| workers.acquire(&first).now_or_never()).collect();
        running.push(workers.acquire(&second).now_or_never().unwrap());
        let mut waiting = [&second, &second, &third].map(|credential| Box::pin(workers.acquire(credential)));
        assert!(waiting.iter_mut().all(|next| next.now_or_never().is_none()));
        running.drain(..2);
        let started = waiting.each_mut().map(FutureExt::now_or_never);
        assert_eq!(started.each_ref().map(Option::is_some), [true, false, true]);
    }
}
