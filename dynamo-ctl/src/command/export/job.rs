//! Reads runs of partitions in pages, and keys that could not be read before. Keys are passed on in token order, so the last one
//! marks the position in its partition.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;
use dynamo_client::{ClientError, Failure, GetOptions};
use dynamo_types::id::{BucketId, Name};
use dynamo_types::key::Key;
use dynamo_types::map::ClusterMap;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::client::Got;
use dynamo_types::wire::scan::RecordScan;
use dynamo_types::wire::update::Contents;
use tokio::sync::mpsc::{self, Sender};
use tokio::time::sleep_until;

use super::source::Source;
use crate::bulk::pace::RateLimiter;
use crate::bulk::window::Window;
use crate::dump::line::{self, RecordOut};
use crate::dump::resp;
use crate::dump::sibling::SiblingOut;

/// A unit of work for a reader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Job {
    /// Adjacent partitions of these buckets, from the start or after a key of the only bucket.
    Scan { buckets: Vec<Name>, partitions: Range<u32>, after: Option<Key> },
    /// Individual keys that an earlier run could not read.
    Keys(Vec<(Name, Key)>),
}

/// Progress in one bucket. A key has no partition if it is retried from an earlier run.
#[derive(Debug)]
pub(super) enum Event {
    /// A key was read. Without a line, it no longer exists.
    Read { partition: Option<u32>, key: Key, line: Option<Vec<u8>> },
    /// A key could not be read.
    Unread { partition: Option<u32>, key: Key, error: String },
    /// These partitions are complete.
    Listed(Range<u32>),
    /// A partition could not be read to its end.
    Missing { error: String },
}

/// The events of one page, each with its bucket.
pub(super) type Events = Vec<(Name, Event)>;

/// The sink has stopped.
type Closed = mpsc::error::SendError<Events>;

/// State shared by all workers.
pub(super) struct Reader {
    pub(super) source: Source,
    /// The map at the start, so that a recreated bucket is not taken for the original.
    pub(super) map: Arc<ClusterMap>,
    /// The bucket of each Redis database, if keys are exported as Redis commands.
    pub(super) databases: Option<Vec<Name>>,
    pub(super) options: GetOptions,
    pub(super) prefix: Bytes,
    pub(super) window: Window,
    /// Shared by all workers. Its times count from `began`.
    pub(super) pace: Option<Mutex<RateLimiter>>,
    pub(super) began: Instant,
}

/// Runs jobs until none is left or the sink has stopped.
pub(super) async fn work(
    reader: Arc<Reader>,
    jobs: Arc<Mutex<VecDeque<Job>>>,
    sink: Sender<Events>,
) -> Result<(), Closed> {
    loop {
        let next = jobs.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        match next {
            Some(Job::Keys(keys)) => reader.keys(&keys, &sink).await?,
            Some(Job::Scan { buckets, partitions, after }) => {
                let mut scans = reader.scans(&buckets, &partitions, after.as_ref());
                while let Some(scan) = scans.pop() {
                    scans.extend(reader.scan(scan, &sink).await?);
                }
            }
            None => return Ok(()),
        }
    }
}

impl Reader {
    async fn keys(&self, keys: &[(Name, Key)], sink: &Sender<Events>) -> Result<(), Closed> {
        // Only a resumed export retries keys, and one from a node cannot be resumed.
        let Some(client) = self.source.client() else { return Ok(()) };
        for keys in keys.chunks(self.window.keys.into()) {
            self.wait(keys.len()).await;
            let read = keys.iter().cloned().zip(client.get_any_batch(keys, &self.options).await);
            let event = |((bucket, key), got): (_, Result<Got, ClientError>)| {
                self.event(bucket, None, key, got.map_err(|error| error.to_string()))
            };
            let events = read.map(event).collect();
            sink.send(events).await?;
        }
        Ok(())
    }

    /// One scan for all buckets that have the same R.
    fn scans(&self, names: &[Name], partitions: &Range<u32>, after: Option<&Key>) -> Vec<RecordScan> {
        let mut by_quorum = BTreeMap::<_, Vec<_>>::new();
        for (id, bucket) in names.iter().filter_map(|name| self.map.bucket_named(name)) {
            by_quorum.entry(self.options.r.or(bucket.r)).or_default().push(id);
        }
        let first = PartitionId(partitions.start);
        let last = PartitionId(partitions.end - 1);
        let scan_of = |buckets| {
            let mut scan = RecordScan::new(buckets).over(self.map.partitions, first, last);
            scan.prefix = self.prefix.to_vec();
            scan.limit = self.window.keys.into();
            if let Some((key, &bucket)) = after.zip(scan.buckets.first()) {
                scan.first = Token(Token::of(bucket, key).0.saturating_add(1)).clamp(scan.first, scan.last);
            }
            scan
        };
        by_quorum.into_values().map(scan_of).collect()
    }

    /// Reads until the end or a failure. Returns the scans that remain.
    async fn scan(&self, mut scan: RecordScan, sink: &Sender<Events>) -> Result<Vec<RecordScan>, Closed> {
        let partition_of = |token| self.map.partitions.of(token).0;
        let mut cursor = self.source.cursor(scan.clone(), &self.options);
        while let Some(position) = cursor.position() {
            scan.first = position;
            let records = match cursor.next_page().await {
                Ok(records) => records,
                Err(error) => return self.skip(scan, &error, sink).await,
            };
            self.wait(records.len()).await;
            let mut events = Events::with_capacity(records.len());
            for (bucket, key, got) in records {
                let partition = Some(partition_of(Token::of(bucket, &key)));
                events.extend(self.name(bucket).map(|name| self.event(name, partition, key, got)));
            }
            let complete =
                partition_of(position)..cursor.position().map_or(partition_of(scan.last) + 1, partition_of);
            if !complete.is_empty() {
                events.extend(self.for_each_bucket(&scan, || Event::Listed(complete.clone())));
            }
            sink.send(events).await?;
        }
        Ok(Vec::new())
    }

    /// Skips the partition in which a scan failed. Returns the scans that remain.
    async fn skip(
        &self,
        mut scan: RecordScan,
        error: &ClientError,
        sink: &Sender<Events>,
    ) -> Result<Vec<RecordScan>, Closed> {
        // A deleted bucket or a corrupt row must not cost the other buckets their keys.
        if scan.buckets.len() > 1
            && matches!(error.failure(), Some(Failure::UnknownBucket | Failure::StoreFailed { .. }))
        {
            let mut half = scan.clone();
            half.buckets = scan.buckets.split_off(scan.buckets.len() / 2);
            return Ok(vec![scan, half]);
        }
        sink.send(self.for_each_bucket(&scan, || Event::Missing { error: error.to_string() })).await?;
        let end = self.map.partitions.last_token(self.map.partitions.of(scan.first));
        scan.first = Token(end.0.saturating_add(1));
        Ok(if end < scan.last { vec![scan] } else { Vec::new() })
    }

    async fn wait(&self, keys: usize) {
        let Some(pace) = &self.pace else { return };
        let at = {
            let mut pace = pace.lock().unwrap_or_else(PoisonError::into_inner);
            let at = pace.next();
            pace.spend(self.began.elapsed(), keys as u64);
            self.began + at
        };
        sleep_until(at.into()).await;
    }

    fn name(&self, bucket: BucketId) -> Option<Name> {
        self.map.buckets.get(&bucket).map(|bucket| bucket.name.clone())
    }

    fn for_each_bucket(&self, scan: &RecordScan, event: impl Fn() -> Event) -> Events {
        scan.buckets.iter().filter_map(|&bucket| Some((self.name(bucket)?, event()))).collect()
    }

    fn event(
        &self,
        bucket: Name,
        partition: Option<u32>,
        key: Key,
        got: Result<Got, String>,
    ) -> (Name, Event) {
        let got = match got {
            Ok(got) => got,
            Err(error) => return (bucket, Event::Unread { partition, key, error }),
        };
        if let Some(databases) = &self.databases {
            let database = databases.iter().position(|name| *name == bucket);
            return match resp::record(database, &key, &Contents::of(&got.siblings)) {
                Ok(line) => (bucket, Event::Read { partition, key, line }),
                Err(error) => (bucket, Event::Unread { partition, key, error }),
            };
        }
        let line = got.siblings.iter().any(|sibling| sibling.value.is_some()).then(|| {
            let map = self.source.map();
            line::record(&RecordOut::new(&bucket, &key, &got, |sibling| SiblingOut::new(sibling, &map)))
        });
        (bucket, Event::Read { partition, key, line })
    }
}
