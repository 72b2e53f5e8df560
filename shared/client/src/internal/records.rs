//! Reads whole records in pages, and the digests that tell whether a partition has changed.

use std::collections::VecDeque;
use std::time::Duration;

use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Get, Got};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{DigestPage, RecordPage, RecordScan, ScannedRecord};
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::client::{Client, call, unexpected_response};
use crate::error::ClientError;
use crate::options::GetOptions;
use crate::request::call::{Call, Completed, any_type};

/// Concurrent gets of the records that a page only names.
const GETS_MAX: usize = 32;

/// A key that had a value when the scan passed it.
#[derive(Debug)]
pub struct Record {
    /// The bucket.
    pub bucket: BucketId,
    /// The key.
    pub key: Key,
    /// The result that [`Client::get_any`] would return. A set or a map is in its encoded form.
    pub got: Result<Got, ClientError>,
}

/// A position in a scan of records.
#[derive(Debug)]
pub struct RecordCursor {
    client: Client,
    scan: RecordScan,
    options: GetOptions,
    fetched: VecDeque<ScannedRecord>,
    next: Option<Token>,
}

impl RecordCursor {
    /// The first token that was not returned yet; `None` at the end.
    pub fn position(&self) -> Option<Token> {
        self.fetched.front().map(|record| Token::of(record.bucket, &record.key)).or(self.next)
    }

    /// The next records in token order; there may be none. An error leaves the position unchanged.
    pub async fn next_page(&mut self) -> Result<Vec<Record>, ClientError> {
        if let Some(first) = self.next
            && self.fetched.is_empty()
        {
            self.scan.first = first;
            let page =
                self.client.retry_page(self.options.timeout, |deadline| self.try_fetch(deadline)).await?;
            self.fetched = page.records.into();
            self.next = page.next;
        }
        let mut unread = self.fetched.iter().enumerate().filter(|(_, record)| record.got.is_none());
        let end = unread.nth(self.gets_max()).map_or(self.fetched.len(), |(index, _)| index);
        let unread = self.fetched.range(..end).filter(|record| record.got.is_none());
        let gets: Vec<_> = unread.map(|record| self.get(record)).collect();
        let mut read = join_all(gets).await.into_iter();
        let records = self.fetched.drain(..end).filter_map(|ScannedRecord { bucket, key, got, .. }| {
            Some(Record { bucket, key, got: got.map(Ok).or_else(|| read.next())? })
        });
        Ok(records.collect())
    }

    fn gets_max(&self) -> usize {
        (self.scan.limit as usize).clamp(1, GETS_MAX)
    }

    /// The R of requests that cannot ask for a majority, by the latest map.
    fn r_of(&self, bucket: BucketId) -> Option<u8> {
        if !self.scan.majority {
            return self.scan.r;
        }
        let map = self.client.local_map();
        let r = self.scan.r.or_else(|| map.buckets.get(&bucket)?.r).unwrap_or(map.quorum.r());
        Some(r.max(map.quorum.n() / 2 + 1))
    }

    async fn get(&self, record: &ScannedRecord) -> Result<Got, ClientError> {
        let get = Get {
            bucket: record.bucket,
            key: record.key.clone(),
            r: self.r_of(record.bucket),
            strict: self.options.strict,
        };
        let deadline = self.client.deadline(self.options.timeout);
        self.client.send_get(&self.client.local_map(), get, any_type(), deadline).await
    }

    async fn try_fetch(&self, deadline: Instant) -> Result<RecordPage, ClientError> {
        let Self { client, scan, .. } = self;
        let call = Call { options: any_type(), ..call(Verb::Records(scan.clone()))? };
        match client.run(call, client.coordinators(scan.first)?, deadline).await? {
            Completed { answer: Answer::Records(page), .. }
                if page.next.is_none_or(|next| next > scan.first) =>
            {
                Ok(page)
            }
            other => Err(unexpected_response(&other)),
        }
    }
}

#[doc(hidden)]
impl Client {
    /// Reads the live records of a token range, each merged from at least R owners and from hints.
    ///
    /// The options apply to each page; their R overrides that of the scan.
    pub fn records(&self, mut scan: RecordScan, options: &GetOptions) -> RecordCursor {
        scan.r = options.r.or(scan.r);
        let next = (!scan.buckets.is_empty() && scan.first <= scan.last).then_some(scan.first);
        RecordCursor { client: self.clone(), scan, options: options.clone(), fetched: VecDeque::new(), next }
    }

    /// The digests of the partitions in a range, without those whose state is in doubt, and those of the Merkle
    /// leaves if the scan asks for them. It is not retried.
    ///
    /// If a partition has the same digest before and after a scan, the scan's result stays current for as long as the root does, except
    /// for expiry.
    pub async fn digest_pages(
        &self,
        mut scan: RecordScan,
        timeout: Option<Duration>,
    ) -> Result<DigestPage, ClientError> {
        let mut all = DigestPage::new(Vec::new(), None);
        let deadline = self.deadline(timeout);
        loop {
            let nodes = self.coordinators(scan.first)?;
            let page = match self.ask_any(nodes, Verb::Digests(scan.clone()), deadline).await? {
                Completed { answer: Answer::Digests(page), .. } => page,
                other => return Err(unexpected_response(&other)),
            };
            all.digests.extend(page.digests);
            all.leaves.extend(page.leaves);
            let Some(next) = page.next.filter(|&next| next > scan.first) else { return Ok(all) };
            scan.first = next;
        }
    }
}
