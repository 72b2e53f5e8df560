//! Reading: one partition after the other, or keys that could not be read before. Within a partition keys are handed on in
//! the order in which they were listed, so that the last of them says how far it is.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;
use dynamo_client::keys::ScanOptions;
use dynamo_client::{Client, ClientError, GetOptions};
use shared::id::Name;
use shared::key::Key;
use shared::token::PartitionId;
use shared::wire::client::Got;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;
use tokio::time::sleep_until;

use crate::dump::line::{self, RecordOut};
use crate::dump::pace::Pace;
use crate::dump::sibling::SiblingOut;

/// Keys of one partition that are read at the same time.
const WINDOW: usize = 64;

/// Something to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Job {
    pub(super) bucket: Name,
    pub(super) what: What,
}

/// What of the bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum What {
    /// A partition, from the key after this one.
    Partition { partition: u32, after: Option<Key> },
    /// These keys.
    Keys(Vec<Key>),
}

/// What became of it.
#[derive(Debug)]
pub(super) struct Event {
    pub(super) bucket: Name,
    /// Of which partition; `None`: a key that could not be read before.
    pub(super) partition: Option<u32>,
    pub(super) news: News,
}

/// The same, without whose it is.
#[derive(Debug)]
pub(super) enum News {
    /// A key was read. Without a line: it is not there any more.
    Read { key: Key, line: Option<Vec<u8>>, _permit: OwnedSemaphorePermit },
    /// A key could not be read.
    Unread { key: Key, error: ClientError },
    /// Every key of the partition was listed.
    Listed,
    /// The partition could not be listed, or not all of it.
    Missing { error: ClientError },
}

/// What every worker needs.
pub(super) struct Reader {
    pub(super) client: Client,
    pub(super) options: GetOptions,
    pub(super) prefix: Bytes,
    /// One for every key that is being read or waits to be written.
    pub(super) permits: Arc<Semaphore>,
    pub(super) pace: Option<SharedPace>,
}

/// A pace that several keep together.
#[derive(Debug)]
pub(super) struct SharedPace {
    began: Instant,
    pace: Mutex<Pace>,
}

impl SharedPace {
    pub(super) fn new(per_second: Option<f64>) -> Self {
        Self { began: Instant::now(), pace: Mutex::new(Pace::new(per_second)) }
    }

    async fn wait(&self) {
        let at = {
            let mut pace = self.pace.lock().unwrap_or_else(PoisonError::into_inner);
            let at = pace.next();
            pace.spend(self.began.elapsed(), 1);
            self.began + at
        };
        sleep_until(at.into()).await;
    }
}

type Pending = (Key, JoinHandle<Result<(Option<Vec<u8>>, OwnedSemaphorePermit), ClientError>>);

/// Does one job after the other, as long as there are any and somebody listens.
pub(super) async fn work(reader: Arc<Reader>, jobs: Arc<Mutex<VecDeque<Job>>>, events: mpsc::Sender<Event>) {
    loop {
        let next = jobs.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        let Some(Job { bucket, what }) = next else { return };
        let mut run =
            Run { reader: &reader, bucket, partition: None, pending: VecDeque::new(), events: &events };
        let heard = match what {
            What::Keys(keys) => run.keys(keys).await && run.drain().await,
            What::Partition { partition, after } => run.partition(partition, after).await,
        };
        if !heard {
            return;
        }
    }
}

/// A job that is being done.
struct Run<'a> {
    reader: &'a Arc<Reader>,
    bucket: Name,
    partition: Option<u32>,
    /// Keys that are being read, in the order in which they were listed.
    pending: VecDeque<Pending>,
    events: &'a mpsc::Sender<Event>,
}

/// What each step returns is whether somebody still listens.
impl Run<'_> {
    async fn partition(&mut self, partition: u32, after: Option<Key>) -> bool {
        self.partition = Some(partition);
        let Reader { client, options: read, prefix, .. } = &**self.reader;
        let mut options = ScanOptions::default();
        (options.partition, options.after, options.prefix) =
            (Some(PartitionId(partition)), after, prefix.clone());
        (options.r, options.timeout) = (read.r, read.timeout);
        let mut stream = match client.scan(&self.bucket, &options).await {
            Ok(stream) => stream,
            Err(error) => return self.tell(News::Missing { error }).await,
        };
        let end = loop {
            let key = match stream.next().await {
                Some(Ok(key)) => key,
                Some(Err(missing)) => break News::Missing { error: missing.error },
                None => break News::Listed,
            };
            if !self.keys([key]).await {
                return false;
            }
        };
        self.drain().await && self.tell(end).await
    }

    async fn keys(&mut self, keys: impl IntoIterator<Item = Key>) -> bool {
        for key in keys {
            if self.pending.len() >= WINDOW && !self.hand_on().await {
                return false;
            }
            if let Some(pace) = &self.reader.pace {
                pace.wait().await;
            }
            // What has been read already goes first: it holds permits that this may be waiting for.
            let permit = loop {
                if let Ok(permit) = Arc::clone(&self.reader.permits).try_acquire_owned() {
                    break permit;
                }
                if self.pending.is_empty() {
                    let Ok(permit) = Arc::clone(&self.reader.permits).acquire_owned().await else {
                        return false;
                    };
                    break permit;
                }
                if !self.hand_on().await {
                    return false;
                }
            };
            let read = read(Arc::clone(self.reader), self.bucket.clone(), key.clone(), permit);
            self.pending.push_back((key, tokio::spawn(read)));
        }
        true
    }

    async fn drain(&mut self) -> bool {
        while !self.pending.is_empty() {
            if !self.hand_on().await {
                return false;
            }
        }
        true
    }

    /// Hands on the key that was listed first.
    async fn hand_on(&mut self) -> bool {
        let Some((key, reading)) = self.pending.pop_front() else { return true };
        let Ok(read) = reading.await else { return false };
        match read {
            Ok((line, permit)) => self.tell(News::Read { key, line, _permit: permit }).await,
            Err(error) => self.tell(News::Unread { key, error }).await,
        }
    }

    async fn tell(&self, news: News) -> bool {
        let event = Event { bucket: self.bucket.clone(), partition: self.partition, news };
        self.events.send(event).await.is_ok()
    }
}

/// Reads a key, and writes its line.
async fn read(
    reader: Arc<Reader>,
    bucket: Name,
    key: Key,
    permit: OwnedSemaphorePermit,
) -> Result<(Option<Vec<u8>>, OwnedSemaphorePermit), ClientError> {
    let got = reader.client.get(&bucket, &key, &reader.options).await?;
    Ok((line_of(&reader.client, bucket, &key, &got), permit))
}

/// A key that was deleted since it was listed has none.
fn line_of(client: &Client, bucket: Name, key: &Key, got: &Got) -> Option<Vec<u8>> {
    got.siblings.iter().any(|sibling| sibling.value.is_some()).then(|| {
        let map = client.map();
        let siblings = got.siblings.iter().map(|sibling| SiblingOut::new(sibling, &map)).collect();
        line::record(&RecordOut { bucket, key: key.as_bytes().into(), siblings })
    })
}
