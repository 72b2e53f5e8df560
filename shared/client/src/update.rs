//! Read, merge, write: conflict resolution by the application (Dynamo §4.4, the shopping cart of §6).

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::{Sibling, Written};

use crate::client::Client;
use crate::error::ClientError;
use crate::options::{PutOptions, UpdateOptions};

impl Client {
    /// Reads a key, merges its siblings and replaces them with the result.
    ///
    /// `merge` receives all siblings: none for a missing key, and one without a value for a tombstone. It
    /// returns the new value, or `None` to leave the key unchanged. If a concurrent write creates another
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
    pub async fn update(
        &self,
        bucket: &Name,
        key: &Key,
        options: &UpdateOptions,
        mut merge: impl FnMut(Vec<Sibling>) -> Option<Value>,
    ) -> Result<Option<Written>, ClientError> {
        let mut last = None;
        for round in 1..=options.rounds_max.max(1) {
            let got = self.get(bucket, key, &options.get).await?;
            let Some(value) = merge(got.siblings) else { return Ok(last) };
            let put = PutOptions { context: Some(got.context), ..options.put.clone() };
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
