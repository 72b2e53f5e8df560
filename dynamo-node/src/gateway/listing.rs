//! Walks the keys of a bucket in ring order, one page of a quorum scan at a time. A walk can resume at any node.

use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::scan::Scan;

use super::backend::{Backend, unexpected_response};

/// The request for the next page; `None` at the end.
pub(super) struct KeyScanner(Option<Scan>);

impl KeyScanner {
    /// From the first key, or from the one that follows `after`. Fails on a node without a cluster.
    pub(super) fn new(backend: &Backend, bucket: BucketId, after: Option<&Key>) -> Result<Self, Failure> {
        backend.metadata().map(|_| Self(Some(Scan::new(bucket).after(after))))
    }

    /// Starts at the token `first`.
    pub(super) fn starting_at(bucket: BucketId, first: Token) -> Self {
        let mut scan = Scan::new(bucket);
        scan.first = first;
        Self(Some(scan))
    }

    /// Ends with the token `last`.
    pub(super) fn ending_at(mut self, last: Token) -> Self {
        if let Some(scan) = &mut self.0 {
            scan.last = last;
        }
        self
    }

    /// Overrides the bucket's R.
    pub(super) fn with_r(mut self, r: Option<u8>) -> Self {
        if let Some(scan) = &mut self.0 {
            scan.r = r;
        }
        self
    }

    /// Lists only the keys with this prefix.
    pub(super) fn with_prefix(mut self, prefix: &[u8]) -> Self {
        if let Some(scan) = &mut self.0 {
            scan.prefix = prefix.to_vec();
        }
        self
    }

    /// The first token that is still to be listed.
    pub(super) fn position(&self) -> Option<Token> {
        self.0.as_ref().map(|scan| scan.first)
    }

    /// The next page of up to `limit` keys, which may be empty. `None` at the end.
    pub(super) async fn next(&mut self, backend: &Backend, limit: u32) -> Result<Option<Vec<Key>>, Failure> {
        let Some(scan) = &mut self.0 else { return Ok(None) };
        scan.limit = limit;
        let verb = Verb::Scan(scan.clone());
        let Answer::Scanned(page) = backend.request(verb).await? else {
            return Err(unexpected_response());
        };
        self.0 = scan.following(&page);
        Ok(Some(page.keys))
    }
}
