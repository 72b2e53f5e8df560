//! Read, merge, write: conflict resolution by the application (Dynamo §4.4, the shopping cart of §6).

use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Got, Sibling, Written};
use dynamo_types::wire::rpc::Origin;

use crate::client::Client;
use crate::error::ClientError;
use crate::options::{GetOptions, PutOptions, UpdateOptions, WriteMode};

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
    /// A bucket that keeps siblings takes the update whenever it takes a put. If the read finds too few replicas, `merge`
    /// receives what one replica has, or else no siblings. Its result then becomes a sibling of the versions that were not
    /// read. An explicit [`GetOptions::r`] or a strict read turns that off.
    ///
    /// In any other bucket, a failed read fails the update. A concurrent write makes the put fail, and the cycle repeats. If
    /// every round fails, the error [is a conflict](ClientError::is_conflict).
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
            let got = match self.get(bucket, key, &options.get).await {
                Ok(got) => got,
                // The update has been stored as a sibling.
                Err(_) if last.is_some() => break,
                Err(error) => {
                    return self.write_without_quorum_read(bucket, key, options, merge, error).await;
                }
            };
            let put = PutOptions { context: Some(got.context.clone()), ..options.put.clone() };
            let Some(value) = merge(got) else { break };
            let written = match self.put(bucket, key, value, &put).await {
                Ok(written) => written,
                Err(_) if last.is_some() => break,
                Err(error) if error.is_conflict() && round < options.rounds_max => continue,
                Err(error) => return Err(error),
            };
            let settled = written.siblings <= 1;
            last = Some(written);
            if settled {
                break;
            }
        }
        Ok(last)
    }

    /// Returns the error of the read, unless a write was attempted.
    async fn write_without_quorum_read(
        &self,
        bucket: &Name,
        key: &Key,
        options: &UpdateOptions,
        merge: impl FnOnce(Got) -> Option<Value>,
        read_error: ClientError,
    ) -> Result<Option<Written>, ClientError> {
        let is_explicit = options.get.r.is_some() || options.get.strict == Some(true);
        if is_explicit || !is_unavailable(&read_error) || !self.has_sibling_policy(bucket).await? {
            return Err(read_error);
        }
        let (context, got) = match self.get(bucket, key, &GetOptions { r: Some(1), ..options.get }).await {
            Ok(got) => (Some(got.context.clone()), got),
            Err(error) if is_unavailable(&error) => (None, nothing_read()),
            Err(error) => return Err(error),
        };
        let Some(value) = merge(got) else { return Err(read_error) };
        // If the bucket is linearizable, a backdated put fails where an ordinary one would replace the value.
        let as_sibling = WriteMode::Backdate(Origin::new(self.cluster_time_ms(), ConflictPolicy::Siblings));
        let mode = if context.is_some() { WriteMode::Protect } else { as_sibling };
        let put = PutOptions { context, ..options.put.clone() };
        match self.write(bucket, key, Some(value), &put, mode).await {
            Err(error) if error.is_conflict() => Err(read_error),
            result => result.map(Some),
        }
    }
}

fn is_unavailable(error: &ClientError) -> bool {
    matches!(error, ClientError::NoAnswer { .. }) || error.failure().is_some_and(Failure::is_worth_retrying)
}

fn nothing_read() -> Got {
    let context = Context::new(Vec::new()).expect("it is within the limit");
    Got { context, siblings: Vec::new(), clock: Vec::new(), replicas: 0, ancestors: Vec::new() }
}
