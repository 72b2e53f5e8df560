//! Read, merge, write: conflict resolution by the application (Dynamo §4.4, the shopping cart of §6).

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::{Got, Sibling, Written};

use crate::client::Client;
use crate::error::ClientError;
use crate::options::{PutOptions, UpdateOptions};

impl Client {
    /// Like [`Client::reconcile`], for a function that needs no ancestors.
    pub async fn update(
        &self,
        bucket: &Name,
        key: &Key,
        options: &UpdateOptions,
        mut merge: impl FnMut(Vec<Sibling>) -> Option<Value>,
    ) -> Result<Option<Written>, ClientError> {
        self.reconcile(bucket, key, options, |got| merge(got.siblings)).await
    }

    /// Reads a key, merges its siblings and replaces them with the result.
    ///
    /// `merge` receives all siblings and their ancestors, which [`Merge`](crate::merge::Merge) merges three ways. A missing
    /// key has no siblings, and a tombstone is one without a value.
    ///
    /// It returns the new value, or `None` to leave the key unchanged. If a concurrent write creates another
    /// sibling, the cycle repeats, up to [`UpdateOptions::rounds_max`] rounds. `merge` then sees its own
    /// earlier result among the siblings, so it should be idempotent.
    ///
    /// Returns the result of the last write, or `None` if nothing was written. If [`Written::siblings`] is
    /// still above 1, the merged value is one of the siblings and nothing is lost.
    ///
    /// In a linearizable bucket, a concurrent write makes the put fail instead, and the cycle repeats. If every
    /// round fails, the error [is a conflict](ClientError::is_conflict).
    ///
    /// A counter is passed as its decimal value, and the write resets it, which discards concurrent increments. A
    /// set or a map is an error. Use [their handles](crate#counters-sets-and-maps) for these.
    pub async fn reconcile(
        &self,
        bucket: &Name,
        key: &Key,
        options: &UpdateOptions,
        mut merge: impl FnMut(Got) -> Option<Value>,
    ) -> Result<Option<Written>, ClientError> {
        let mut last = None;
        for round in 1..=options.rounds_max.max(1) {
            let got = self.get(bucket, key, &options.get).await?;
            let put = PutOptions { context: Some(got.context.clone()), ..options.put.clone() };
            let Some(value) = merge(got) else { return Ok(last) };
            let written = match self.put(bucket, key, value, &put).await {
                Err(error) if error.is_conflict() && round < options.rounds_max => continue,
                result => result?,
            };
            let settled = written.siblings <= 1;
            last = Some(written);
            if settled {
                break;
            }
        }
        Ok(last)
    }
}
