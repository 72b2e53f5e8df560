//! The seed addresses of a long-lived client, whose host names may come to mean other machines.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::address::{resolve, resolve_within};
use crate::error::ClientError;

const LOOKUP_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(crate) struct Seeds {
    texts: Vec<String>,
    /// The result of the first lookup.
    pub(crate) initial: Vec<SocketAddr>,
    latest: Mutex<Latest>,
}

#[derive(Debug)]
struct Latest {
    addresses: Vec<SocketAddr>,
    /// `None` while a lookup is running.
    at: Option<Instant>,
}

impl Seeds {
    pub(crate) async fn resolve(texts: &[String], timeout: Duration) -> Result<Arc<Self>, ClientError> {
        let initial = resolve_within(texts, timeout).await?;
        let latest = Mutex::new(Latest { addresses: initial.clone(), at: Some(Instant::now()) });
        Ok(Arc::new(Self { texts: texts.to_vec(), initial, latest }))
    }

    pub(crate) fn has_names(&self) -> bool {
        self.texts.iter().any(|text| text.parse::<SocketAddr>().is_err())
    }

    /// The last addresses found. Old ones are looked up again in the background, so that no request waits for DNS.
    pub(crate) fn current(self: &Arc<Self>) -> Vec<SocketAddr> {
        let mut latest = self.latest();
        if self.has_names() && latest.at.take_if(|at| at.elapsed() >= LOOKUP_INTERVAL).is_some() {
            let seeds = Arc::clone(self);
            tokio::spawn(async move {
                let found = resolve(&seeds.texts).await;
                let mut latest = seeds.latest();
                latest.at = Some(Instant::now());
                if let Ok(found) = found {
                    latest.addresses = found;
                }
            });
        }
        latest.addresses.clone()
    }

    fn latest(&self) -> MutexGuard<'_, Latest> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
