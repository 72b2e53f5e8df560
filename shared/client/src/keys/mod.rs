//! Listing keys. A node merges each page from at least R owners of every partition in it.

mod page;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::id::Name;
use dynamo_types::key::Key;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::client::KEYS_PAGE_MAX;
use dynamo_types::wire::scan::{Scan, ScanPage};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::client::Client;
use crate::error::ClientError;
use crate::request::call::failed;

/// The first page is short, for callers who want only a few keys.
const FIRST_PAGE_KEYS: u32 = 256;

/// Maximum number of buffered pages. The scan pauses while the buffer is full.
const BUFFERED_PAGES_MAX: usize = 2;

/// A partition whose keys could not be listed completely.
#[derive(Debug, thiserror::Error)]
#[error("partition {partition} cannot be listed: {error}")]
pub struct PartitionMissing {
    /// The partition.
    pub partition: PartitionId,
    /// The cause of the failure.
    pub error: ClientError,
}

type Page = Result<Vec<Key>, PartitionMissing>;

/// A stream of keys in ring order, each once unless there are concurrent writes. Dropping it stops the scan.
#[derive(Debug)]
pub struct KeyStream {
    pages: mpsc::Receiver<Page>,
    page: VecDeque<Key>,
    // Aborts the task on drop.
    _tasks: JoinSet<()>,
}

impl KeyStream {
    /// The next key, if one is buffered.
    pub fn next_if_there(&mut self) -> Option<Result<Key, PartitionMissing>> {
        loop {
            if let Some(key) = self.page.pop_front() {
                return Some(Ok(key));
            }
            match self.pages.try_recv().ok()? {
                Ok(page) => self.page = page.into(),
                Err(missing) => return Some(Err(missing)),
            }
        }
    }

    /// The next key, or a partition that could not be listed. `None` ends the stream.
    pub async fn next(&mut self) -> Option<Result<Key, PartitionMissing>> {
        loop {
            if let Some(key) = self.page.pop_front() {
                return Some(Ok(key));
            }
            match self.pages.recv().await? {
                Ok(page) => self.page = page.into(),
                Err(missing) => return Some(Err(missing)),
            }
        }
    }
}

/// Which keys to list, and from how many replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScanOptions {
    /// Only keys with this prefix.
    pub prefix: Bytes,
    /// Only keys after this one in ring order.
    pub after: Option<Key>,
    /// The read quorum for each partition. Defaults to the bucket's R, then the cluster's.
    pub r: Option<u8>,
    /// The timeout for each page, including retries.
    pub timeout: Option<Duration>,
}

impl Client {
    /// Lists the keys of a bucket that have a value.
    ///
    /// A key that a get with the same R would find when the listing begins is included, unless it is deleted meanwhile. A partition
    /// without a quorum yields an error, and the stream continues with the next.
    pub async fn scan(&self, bucket: &Name, options: &ScanOptions) -> Result<KeyStream, ClientError> {
        let scan = self.build_scan(bucket, options).await?;
        let (sender, pages) = mpsc::channel(BUFFERED_PAGES_MAX);
        let mut tasks = JoinSet::new();
        tasks.spawn(self.clone().send_pages(scan, options.clone(), sender));
        Ok(KeyStream { pages, page: VecDeque::new(), _tasks: tasks })
    }

    /// The request for the first page.
    async fn build_scan(&self, bucket: &Name, options: &ScanOptions) -> Result<Scan, ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        map.quorum.with(options.r, None).map_err(|error| failed(error.into()))?;
        let mut scan = Scan::new(bucket).after(options.after.as_ref());
        scan.r = options.r;
        scan.prefix = options.prefix.to_vec();
        Ok(scan)
    }

    async fn send_pages(self, mut scan: Scan, options: ScanOptions, pages: mpsc::Sender<Page>) {
        let partitions = self.map().partitions;
        scan.limit = FIRST_PAGE_KEYS;
        loop {
            let (next, page) = match self.scan_page(&scan, options.timeout).await {
                Ok(mut page) => {
                    let next = scan.following(&page);
                    page.keys.retain(|key| key.as_bytes().starts_with(&options.prefix));
                    (next, Ok(page.keys))
                }
                Err(error) => {
                    let partition = partitions.of(scan.first);
                    let end = partitions.last_token(partition);
                    let skipped = ScanPage::new(Vec::new(), (end < scan.last).then(|| Token(end.0 + 1)));
                    (scan.following(&skipped), Err(PartitionMissing { partition, error }))
                }
            };
            let (Ok(()), Some(next)) = (pages.send(page).await, next) else { return };
            scan = next;
            scan.limit = KEYS_PAGE_MAX;
        }
    }
}
