//! Reads whole records in pages, and the digests that tell whether a partition has changed.

use std::collections::VecDeque;
use std::time::Duration;

use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Get, Got};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{Digest, DigestPage, RecordPage, RecordScan, Scan, ScannedRecord};
use futures_util::future::{join_all, try_join_all};
use tokio::time::Instant;

use super::page::hit_old_node;
use crate::client::{Client, call, unexpected_response};
use crate::error::ClientError;
use crate::options::GetOptions;
use crate::request::call::{Call, Completed};
use crate::types::any_type;

/// Concurrent listings or gets, where nodes cannot scan records.
const FALLBACK_REQUESTS_MAX: usize = 32;

/// A key that had a value when the scan passed it.
#[derive(Debug)]
#[non_exhaustive]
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
            let page = self.fetch().await?;
            self.fetched = page.records.into();
            self.next = page.next;
        }
        let mut unread = self.fetched.iter().enumerate().filter(|(_, record)| record.got.is_none());
        let end = unread.nth(self.requests_max()).map_or(self.fetched.len(), |(index, _)| index);
        let unread = self.fetched.range(..end).filter(|record| record.got.is_none());
        let gets: Vec<_> = unread.map(|record| self.get(record)).collect();
        let mut read = join_all(gets).await.into_iter();
        let records = self.fetched.drain(..end).filter_map(|ScannedRecord { bucket, key, got, .. }| {
            Some(Record { bucket, key, got: got.map(Ok).or_else(|| read.next())? })
        });
        Ok(records.collect())
    }

    fn requests_max(&self) -> usize {
        (self.scan.limit as usize).clamp(1, FALLBACK_REQUESTS_MAX)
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

    async fn fetch(&self) -> Result<RecordPage, ClientError> {
        match self.client.retry_page(self.options.timeout, |deadline| self.try_fetch(deadline)).await? {
            Some(page) => Ok(page),
            None => self.list_partition().await,
        }
    }

    /// `None`: a node is too old.
    async fn try_fetch(&self, deadline: Instant) -> Result<Option<RecordPage>, ClientError> {
        let Self { client, scan, .. } = self;
        if client.dispatcher().scans.legacy.holds() {
            return Ok(None);
        }
        let call = Call { options: any_type(), ..call(Verb::Records(scan.clone()))? };
        match client.run(call, client.coordinators(scan.first)?, deadline).await {
            Ok(Completed { answer: Answer::Records(page), .. })
                if page.next.is_none_or(|next| next > scan.first) =>
            {
                Ok(Some(page))
            }
            Ok(other) => Err(unexpected_response(&other)),
            Err(error) if hit_old_node(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The keys in the rest of the current partition, without their records.
    async fn list_partition(&self) -> Result<RecordPage, ClientError> {
        let partitions = self.client.map().partitions;
        let last = self.scan.last.min(partitions.last_token(partitions.of(self.scan.first)));
        let mut records = Vec::new();
        for buckets in self.scan.buckets.chunks(self.requests_max()) {
            let listings: Vec<_> = buckets.iter().map(|&bucket| self.list(bucket, last)).collect();
            records.extend(try_join_all(listings).await?.into_iter().flatten());
        }
        records.sort_by_cached_key(|record| Token::of(record.bucket, &record.key));
        Ok(RecordPage::new(records, (last < self.scan.last).then(|| Token(last.0 + 1))))
    }

    async fn list(&self, bucket: BucketId, last: Token) -> Result<Vec<ScannedRecord>, ClientError> {
        let mut scan = Scan::new(bucket);
        scan.first = self.scan.first;
        scan.last = last;
        scan.r = self.r_of(bucket);
        scan.prefix.clone_from(&self.scan.prefix);
        let mut next = Some(scan);
        let mut records = Vec::new();
        while let Some(scan) = next {
            let page = self.client.scan_page(&scan, self.options.timeout).await?;
            next = scan.following(&page);
            let is_wanted = |key: &Key| key.as_bytes().starts_with(&self.scan.prefix);
            records.extend(
                page.keys.into_iter().filter(is_wanted).map(|key| ScannedRecord::new(bucket, key, None)),
            );
        }
        Ok(records)
    }
}

impl Client {
    /// Reads the live records of a token range, each merged from at least R owners and from hints.
    ///
    /// The options apply to each page; their R overrides that of the scan. While a member runs a release before 0.3, the cursor lists
    /// the keys and reads each with a get.
    pub fn records(&self, mut scan: RecordScan, options: &GetOptions) -> RecordCursor {
        scan.r = options.r.or(scan.r);
        let next = (!scan.buckets.is_empty() && scan.first <= scan.last).then_some(scan.first);
        RecordCursor { client: self.clone(), scan, options: options.clone(), fetched: VecDeque::new(), next }
    }

    /// The digests of the partitions in a range, without those whose state is in doubt. It is not retried.
    ///
    /// If a partition has the same digest before and after a scan, the scan's result stays current for as long as the root does, except
    /// for expiry. While a member runs a release before 0.3 there are no digests.
    pub async fn digests(
        &self,
        scan: RecordScan,
        timeout: Option<Duration>,
    ) -> Result<Vec<Digest>, ClientError> {
        Ok(self.digest_pages(scan, timeout).await?.digests)
    }

    /// Like [`Self::digests`], with the digests of the Merkle leaves if the scan asks for them.
    #[doc(hidden)]
    pub async fn digest_pages(
        &self,
        mut scan: RecordScan,
        timeout: Option<Duration>,
    ) -> Result<DigestPage, ClientError> {
        let mut all = DigestPage::new(Vec::new(), None);
        let deadline = self.deadline(timeout);
        while !self.dispatcher().scans.legacy.holds() {
            let page = match self
                .ask_any(self.coordinators(scan.first)?, Verb::Digests(scan.clone()), deadline)
                .await
            {
                Ok(Completed { answer: Answer::Digests(page), .. }) => page,
                Ok(other) => return Err(unexpected_response(&other)),
                Err(error) if hit_old_node(&error) => break,
                Err(error) => return Err(error),
            };
            all.digests.extend(page.digests);
            all.leaves.extend(page.leaves);
            let Some(next) = page.next.filter(|&next| next > scan.first) else { break };
            scan.first = next;
        }
        Ok(all)
    }
}
