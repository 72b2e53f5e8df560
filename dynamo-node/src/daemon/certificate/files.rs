//! Notices when the certificate files change.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::config::Config;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Rejected files can become usable without changing, as when a certificate's validity begins.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// The inode, size and change time of each file. Symbolic links are followed, since Kubernetes and certbot swap those.
type Stamps = Vec<Option<(u64, u64, i64, i64)>>;

#[derive(Debug)]
pub(crate) struct CertificateFiles {
    paths: Vec<PathBuf>,
    /// The files at the last attempt to load them, and when to retry it.
    attempt: Mutex<(Stamps, Option<Instant>)>,
}

impl CertificateFiles {
    /// Call this before reading the files, so that no change is missed.
    pub(crate) fn new(config: &Config) -> Arc<Self> {
        let own = [&config.tls.ca, &config.tls.cert, &config.tls.key];
        let paths = own.into_iter().chain(&config.gateway.cert).chain(&config.gateway.key).cloned().collect();
        let files = Self { paths, attempt: Mutex::default() };
        files.loading();
        Arc::new(files)
    }

    /// Call this before reading the files again. Blocks.
    pub(crate) fn loading(&self) {
        let stamps = self.stamps();
        *self.attempt.lock().unwrap_or_else(PoisonError::into_inner) = (stamps, None);
    }

    pub(crate) fn rejected(&self) {
        self.attempt.lock().unwrap_or_else(PoisonError::into_inner).1 = Some(Instant::now() + RETRY_INTERVAL);
    }

    /// Waits until the files should be loaded. They must be the same in two polls, because they are copied one by one.
    pub(crate) async fn changed(self: Arc<Self>) {
        let mut previous = Stamps::new();
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let files = Arc::clone(&self);
            let Ok(now) = tokio::task::spawn_blocking(move || files.stamps()).await else { continue };
            let (loaded, retry_at) = self.attempt.lock().unwrap_or_else(PoisonError::into_inner).clone();
            if now == previous && (now != loaded || retry_at.is_some_and(|at| at <= Instant::now())) {
                return;
            }
            previous = now;
        }
    }

    /// A pipe cannot be read again, so it never counts as changed.
    fn stamps(&self) -> Stamps {
        let stamp = |path: &PathBuf| {
            let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
            Some((file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
        };
        self.paths.iter().map(stamp).collect()
    }
}
