//! Long polls. A write may happen at any owner, so only a quorum read can notice it. All watchers of a key share one such poll.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::wire::client::Get;
use dynamo_types::wire::update::Version;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::gateway::backend::Backend;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// By bucket, key and R. `None` is sent for a poll that failed.
type Polls = HashMap<(BucketId, Key, Option<u8>), watch::Sender<Option<Version>>>;

#[derive(Debug, Default)]
pub(in crate::gateway) struct Watches(Mutex<Polls>);

fn polls(backend: &Backend) -> MutexGuard<'_, Polls> {
    backend.watches.0.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The result of each poll from now on. The first may have been read before this call.
pub(super) fn subscribe(backend: &Arc<Backend>, get: &Get) -> watch::Receiver<Option<Version>> {
    let start = || {
        let results = watch::Sender::new(None);
        tokio::spawn(poll(Arc::clone(backend), get.clone(), results.clone()));
        results
    };
    polls(backend).entry((get.bucket, get.key.clone(), get.r)).or_insert_with(start).subscribe()
}

async fn poll(backend: Arc<Backend>, get: Get, results: watch::Sender<Option<Version>>) {
    loop {
        sleep(POLL_INTERVAL).await;
        {
            // Checked under the lock, so that no watcher subscribes to a poll that is ending.
            let mut polls = polls(&backend);
            if results.is_closed() {
                polls.remove(&(get.bucket, get.key, get.r));
                return;
            }
        }
        results.send_replace(backend.poll(get.clone()).await.ok().as_ref().map(Version::of));
    }
}
