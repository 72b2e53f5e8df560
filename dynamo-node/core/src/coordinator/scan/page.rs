//! Builds a scan's page: tracks the request and its position, and formats the response.

use std::collections::VecDeque;
use std::mem::take;

use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::token::{PartitionId, Partitions, Token};
use dynamo_types::wire::client::{Got, KEYS_PAGE_MAX, LISTING_PARTITIONS_MAX};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::{
    Digest, DigestPage, LeafDigests, RecordPage, RecordScan, Scan, ScanPage, ScannedRecord,
};

use crate::interface::message::ScanDetail;
use crate::record::row::Row;
use crate::store::change::LEAVES;
use crate::store::{ScanFilter, TokenRange};

/// A page ends with the key that reaches this size.
const BYTES_MAX: usize = 1 << 20;

/// A page of records ends with the record that reaches the first size, or with the round that reaches the second.
const RECORDS_BYTES_MAX: usize = 4 << 20;
const RECORDS_BYTES_ENOUGH: usize = 256 << 10;

/// The approximate size of a sibling or clock entry, excluding its value.
const VERSION_BYTES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    Scan,
    Records,
    Digests,
}

/// A page under construction.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) kind: RequestKind,
    pub(super) filter: ScanFilter,
    /// What a member sends unless it is asked for values.
    pub(super) detail: ScanDetail,
    /// Only records in these ranges of Merkle leaves; empty means all.
    pub(super) leaves: Vec<(u32, u32)>,
    /// The part of the request that is still to be listed.
    pub(super) rest: Scan,
    /// Whether R is raised to a majority of each partition's owners.
    pub(super) needs_majority: bool,
    /// The partitions that this page may still cover.
    pub(super) remaining: VecDeque<PartitionId>,
    partitions: Partitions,
    keys: Vec<Key>,
    records: Vec<ScannedRecord>,
    pub(super) digests: Vec<Digest>,
    pub(super) leaf_digests: Vec<LeafDigests>,
    pub(super) key_counts: Vec<(PartitionId, u64)>,
    bytes: usize,
    is_at_end: bool,
    has_progress: bool,
}

impl Page {
    /// An empty page for a listing request.
    pub(super) fn new(partitions: Partitions, verb: Verb) -> Result<Self, Failure> {
        let (kind, detail, leaves) = match &verb {
            Verb::Records(request) => (RequestKind::Records, ScanDetail::Versions, checked(&request.leaves)?),
            Verb::Digests(request) if request.wants_leaf_digests => {
                (RequestKind::Digests, ScanDetail::Leaves, Vec::new())
            }
            Verb::Digests(_) => (RequestKind::Digests, ScanDetail::Roots, Vec::new()),
            _ => (RequestKind::Scan, ScanDetail::Summaries, Vec::new()),
        };
        let (filter, needs_majority, mut rest) = match verb {
            Verb::Scan(mut scan) => {
                (ScanFilter { buckets: vec![scan.bucket], prefix: take(&mut scan.prefix) }, false, scan)
            }
            Verb::Records(request) | Verb::Digests(request) => {
                (filter_of(&request), request.majority, range_of(&request)?)
            }
            _ => return Err(Failure::Malformed { reason: "not a listing request".to_owned() }),
        };
        rest.limit = rest.limit.clamp(1, KEYS_PAGE_MAX);
        let covered = partitions.of(rest.first).0..=partitions.of(rest.last).0;
        let mut remaining: VecDeque<_> =
            covered.take(LISTING_PARTITIONS_MAX as usize).map(PartitionId).collect();
        remaining.retain(|&partition| rest.first <= rest.last.min(partitions.last_token(partition)));
        let is_at_end = remaining.is_empty();
        let (keys, records, digests, leaf_digests) = Default::default();
        Ok(Self {
            kind,
            filter,
            detail,
            leaves,
            rest,
            needs_majority,
            remaining,
            partitions,
            keys,
            records,
            digests,
            leaf_digests,
            key_counts: Vec::new(),
            bytes: 0,
            is_at_end,
            has_progress: false,
        })
    }

    /// The tokens still to be listed in a partition.
    pub(super) fn range_of(&self, partition: PartitionId) -> TokenRange {
        TokenRange {
            first: self.rest.first.max(self.partitions.first_token(partition)),
            last: self.rest.last.min(self.partitions.last_token(partition)),
        }
    }

    /// Moves past a row, and lists it if it is live.
    pub(super) fn pass_row(&mut self, row: &Row, is_live: bool) {
        self.pass(row.token());
        if is_live {
            self.rest.limit -= 1;
            self.bytes += row.key().as_bytes().len();
            self.keys.push(row.key().clone());
        }
    }

    /// Moves past a live row, and adds its record.
    pub(super) fn pass_record(&mut self, row: &Row, got: Option<Got>) {
        self.pass(row.token());
        self.rest.limit -= 1;
        self.bytes += row.key().as_bytes().len();
        if let Some(got) = &got {
            self.bytes += got.value_bytes() + (got.siblings.len() + got.clock.len()) * VERSION_BYTES;
        }
        self.records.push(ScannedRecord::new(row.bucket(), row.key().clone(), got));
    }

    /// Records that the listing is complete up to and including a token.
    pub(super) fn pass(&mut self, token: Token) {
        while self.remaining.front().is_some_and(|&partition| self.range_of(partition).last <= token) {
            self.remaining.pop_front();
        }
        self.has_progress = true;
        self.is_at_end = token >= self.rest.last;
        self.rest.first = Token(token.0.saturating_add(1));
    }

    /// Whether nothing more can be added.
    pub(super) fn is_full(&self) -> bool {
        let bytes_max = if self.kind == RequestKind::Records { RECORDS_BYTES_MAX } else { BYTES_MAX };
        self.remaining.is_empty() || self.rest.limit == 0 || self.bytes >= bytes_max
    }

    /// Whether the page should be sent instead of starting another round.
    pub(super) fn is_enough(&self) -> bool {
        self.is_full() || (self.kind == RequestKind::Records && self.bytes >= RECORDS_BYTES_ENOUGH)
    }

    /// Whether the client's next request would start further on.
    pub(super) fn has_progress(&self) -> bool {
        self.has_progress
    }

    /// Builds the response for the request type.
    pub(super) fn take_answer(&mut self) -> Answer {
        let token = (!self.is_at_end).then_some(self.rest.first);
        match self.kind {
            RequestKind::Scan => Answer::Scanned(ScanPage::new(take(&mut self.keys), token)),
            RequestKind::Records => Answer::Records(RecordPage::new(take(&mut self.records), token)),
            RequestKind::Digests => {
                let mut page = DigestPage::new(take(&mut self.digests), token);
                page.leaves = take(&mut self.leaf_digests);
                page.key_counts = take(&mut self.key_counts);
                Answer::Digests(page)
            }
        }
    }
}

fn checked(leaves: &[(u32, u32)]) -> Result<Vec<(u32, u32)>, Failure> {
    let are_valid = leaves.iter().all(|&(first, last)| first <= last && last < LEAVES);
    if are_valid && leaves.is_sorted_by(|before, after| before.1 < after.0) {
        return Ok(leaves.to_vec());
    }
    Err(Failure::Malformed { reason: format!("ranges of leaves must be ascending and below {LEAVES}") })
}

fn filter_of(request: &RecordScan) -> ScanFilter {
    let mut buckets = request.buckets.clone();
    buckets.sort_unstable();
    buckets.dedup();
    ScanFilter { buckets, prefix: request.prefix.clone() }
}

/// The range, limit and R of a request. The page's filter has its buckets.
fn range_of(request: &RecordScan) -> Result<Scan, Failure> {
    let Some(&bucket) = request.buckets.first() else {
        return Err(Failure::Malformed { reason: "a scan needs at least one bucket".to_owned() });
    };
    let mut scan = Scan::new(bucket);
    scan.first = request.first;
    scan.last = request.last;
    scan.limit = request.limit;
    scan.r = request.r;
    Ok(scan)
}
