//! Walks the keys of a bucket in the order of the ring, so that a walk can go on at any node.

use shared::error::Failure;
use shared::id::BucketId;
use shared::key::Key;
use shared::token::{PartitionId, Token};
use shared::wire::client::{Keys, LISTING_PARTITIONS_MAX, Listing};
use shared::wire::rpc::{Answer, Verb};

use super::backend::{Backend, now_ms, strange};

/// A place in the walk.
pub(super) struct Walk {
    bucket: BucketId,
    partition: PartitionId,
    after: Option<Key>,
}

impl Walk {
    /// From the first key, or from the one that follows `after`.
    pub(super) fn new(backend: &Backend, bucket: BucketId, after: Option<Key>) -> Result<Self, Failure> {
        let token = after.as_ref().map_or(Token(0), |key| Token::of(bucket, key));
        Ok(Self { after, ..Self::around(backend, bucket, token)? })
    }

    /// From the start of the partition of a token.
    pub(super) fn around(backend: &Backend, bucket: BucketId, token: Token) -> Result<Self, Failure> {
        Ok(Self { bucket, partition: backend.declared()?.state.partitions.of(token), after: None })
    }

    /// At most `limit` keys more, perhaps none; `None` at the end.
    pub(super) async fn next(&mut self, backend: &Backend, limit: u32) -> Result<Option<Vec<Key>>, Failure> {
        let (declared, Self { bucket, partition, .. }) = (backend.declared()?, &*self);
        let (state, bucket, partition) = (&declared.state, *bucket, *partition);
        if partition.0 >= state.partitions.count() {
            return Ok(None);
        }
        let ask = |verb| backend.request(backend.next_id(), now_ms(), verb);
        // What this node owns is listed in one request. Any other partition is forwarded to an owner.
        let ahead =
            (partition.0..state.partitions.count()).take(LISTING_PARTITIONS_MAX as usize).map(PartitionId);
        let partitions: Vec<_> =
            ahead.take_while(|&next| state.placed(next).readers().contains(&backend.node())).collect();
        if let Some(&PartitionId(last)) = partitions.last() {
            let listing = Listing { bucket, partitions, after: self.after.clone(), limit };
            let Answer::Listed(listed) = ask(Verb::Listing(listing)).await? else { return Err(strange()) };
            if listed.unlisted.is_empty() {
                (self.partition, self.after) = listed.next.unwrap_or((PartitionId(last + 1), None));
                return Ok(Some(listed.keys.into_iter().flat_map(|(_, keys)| keys).collect()));
            }
        }
        let keys = Keys { bucket, partition, after: self.after.clone(), limit };
        let Answer::Keys(page) = ask(Verb::Keys(keys)).await? else { return Err(strange()) };
        self.partition.0 += u32::from(page.next.is_none());
        self.after = page.next;
        Ok(Some(page.keys))
    }
}
