//! The threads that wait for the disk in place of the shards and the writer.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Release};

use dynamo_core::store::{Outcome, StoreQuery, Ticket, answer};
use tokio::runtime::{Builder, Runtime};

use crate::store::completion::Completion;
use crate::store::read::prefetch::Prefetch;
use crate::store::read::view::ShardView;
use crate::store::{StoreConfig, StoreState};

/// Two bounded pools, so that scans cannot hold up lookups. Only the runtimes' blocking threads are used, which start on demand.
pub(crate) struct Pools {
    lookups: Runtime,
    scans: Runtime,
}

impl Pools {
    pub(crate) fn new(config: &StoreConfig) -> io::Result<Self> {
        let pool = |name: &str, threads| {
            Builder::new_current_thread().thread_name(name).max_blocking_threads(threads).build()
        };
        Ok(Self {
            lookups: pool("store-read", config.reader_threads())?,
            scans: pool("store-scan", config.scan_threads())?,
        })
    }
}

/// One shard's access to the pools.
pub(crate) struct Readers {
    pub(crate) state: Arc<StoreState>,
    pub(crate) pools: Arc<Pools>,
    /// Wakes the shard after each read.
    pub(crate) wake: Arc<dyn Fn() + Send + Sync>,
}

/// A read that was started.
pub(super) struct Read(Arc<AtomicBool>);

impl Read {
    pub(super) fn is_done(&self) -> bool {
        self.0.load(Acquire)
    }
}

impl Readers {
    pub(super) fn prefetch(&self, wanted: Vec<Prefetch>) -> Read {
        self.start(&self.pools.lookups, move |state| wanted.iter().for_each(|wanted| state.prefetch(wanted)))
    }

    /// Answers a query beside the shard's writes. If it meets corruption, it is retried after the repair.
    pub(super) fn scan(&self, ticket: Ticket, query: StoreQuery) -> Read {
        self.start(&self.pools.scans, move |state| {
            let attempt = || {
                let _running = state.repair.running();
                answer(&query, &ShardView::new(state))
            };
            let found = attempt().or_else(|_| {
                state.repair.await_checks();
                attempt()
            });
            (state.complete)(vec![match found {
                Ok(found) => Completion::Applied(ticket, Outcome::Query(found)),
                Err(corrupt) => Completion::Failed(ticket, corrupt.into()),
            }]);
        })
    }

    fn start(&self, pool: &Runtime, work: impl FnOnce(&StoreState) + Send + 'static) -> Read {
        let state = Arc::clone(&self.state);
        let wake = Arc::clone(&self.wake);
        let is_done = Arc::<AtomicBool>::default();
        let read = Read(Arc::clone(&is_done));
        pool.spawn_blocking(move || {
            #[cfg(test)]
            if let Some(disk) = state.slow_disk.get() {
                (disk.wait)();
            }
            if catch_unwind(AssertUnwindSafe(|| work(&state))).is_err() {
                state.poison("a reader thread panicked".to_owned());
            }
            // The store may close as soon as the read is done.
            drop(state);
            is_done.store(true, Release);
            wake();
        });
        read
    }
}
