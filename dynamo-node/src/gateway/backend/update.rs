//! Conditional writes.

use dynamo_core::record::update::Environment;
use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Update, Updated};

use super::{Backend, Bucket, unexpected_response};

impl Backend {
    /// Runs an update, retrying only after failures that wrote nothing.
    pub(in crate::gateway) async fn update(&self, update: Update) -> Result<Updated, Failure> {
        match self.request(Verb::Update(update)).await? {
            Answer::Updated(updated) => Ok(updated),
            _ => Err(unexpected_response()),
        }
    }

    /// Ends a key's reservation without a write. If that fails, the reservation lapses.
    pub(in crate::gateway) async fn release(&self, bucket: Bucket, key: &Key, reservation: Option<u64>) {
        if reservation.is_some() {
            let mut release = Update::new(bucket.id, key.clone(), Vec::new());
            release.reservation = reservation;
            drop(Box::pin(self.update(release)).await);
        }
    }

    pub(in crate::gateway) fn is_linearizable(&self, bucket: Bucket) -> bool {
        self.metadata().is_ok_and(|metadata| metadata.state.is_linearizable(bucket.id))
    }

    pub(in crate::gateway) fn keeps_siblings(&self, bucket: Bucket) -> bool {
        bucket.policy == ConflictPolicy::Siblings && !self.is_linearizable(bucket)
    }

    /// Whether the bucket's puts and updates take turns on each key (rule P19).
    pub(in crate::gateway) fn is_ordered(&self, bucket: Bucket) -> bool {
        self.metadata().is_ok_and(|metadata| metadata.state.is_ordered(bucket.id))
    }

    /// Whether several sites update the bucket without waiting for each other (rule P21).
    pub(in crate::gateway) fn merges_across_sites(&self, bucket: Bucket) -> bool {
        self.metadata().is_ok_and(|metadata| metadata.state.merges_across_sites(bucket.id))
    }

    /// The environment for evaluating operations in the gateway. `None` is a bucket that does not exist yet.
    pub(in crate::gateway) fn environment(
        &self,
        bucket: Option<Bucket>,
        now_ms: u64,
    ) -> Result<Environment, Failure> {
        let state = &self.metadata()?.state;
        Ok(Environment {
            now_ms,
            default_ttl_ms: bucket.and_then(|bucket| state.buckets.get(&bucket.id)?.time_to_live_ms),
            value_bytes_max: bucket.map_or(state.value_bytes_max, |bucket| bucket.value_bytes_max),
            collection_limits: bucket.map_or_default(|bucket| state.collection_limits_of(bucket.id)),
            // The gateway creates its buckets as last-writer-wins.
            allows_collections: bucket.is_none_or(|bucket| state.allows_collections(bucket.id)),
        })
    }
}
