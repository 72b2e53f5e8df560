//! Chooses how calls on one key run: as a plain read, as a plain write, or as an update that a majority decides.

use std::slice;

use dynamo_core::gateway::{Command, Condition, is_conditionally_written};
use dynamo_core::update::Draft;
use shared::error::Failure;
use shared::key::Key;
use shared::wire::client::Got;
use shared::wire::update::{Contents, Operation, Output, SetCondition, Update, Version};

use super::call::{Call, Combine};
use super::codec::Outcome;
use super::database::Database;
use crate::gateway::backend::Bucket;

impl Database {
    /// Runs one call by itself.
    pub(super) async fn call(&self, key: &Key, call: &Call) -> Outcome {
        let (operation, calls) = (&call.operation, slice::from_ref(call));
        if !operation.may_write() {
            let got = self.look(key).await?;
            let reply = call.apply(key, &mut self.draft(got.as_ref())?)?;
            if let (Operation::Get, Some(got)) = (operation, got) {
                self.has_seen(key, got.context);
            }
            return Ok(reply);
        }
        let bucket = if operation.may_grow() {
            Some(self.bucket_to_write().await?)
        } else {
            self.existing_bucket().await?
        };
        let Some(bucket) = bucket else { return call.apply(key, &mut self.draft(None)?) };
        if let Some(command) = self.plain_command(bucket, key, operation) {
            let reads_first = command.reads_first() || returns_old(operation);
            let got = if reads_first { self.look_before_write(key).await? } else { None };
            // A plain write that copies the value or its TTL could undo a concurrent update.
            let Some(got) =
                got.as_ref().filter(|got| command != Command::Delete && is_conditionally_written(got))
            else {
                let reply = call.apply(key, &mut self.draft(got.as_ref())?)?;
                return self.apply(key, command, got.as_ref(), returns_old(operation)).await.map(|()| reply);
            };
            // A client that has seen this version keeps its context through the change.
            if self.seen(key).as_ref() == Some(&got.context)
                && let Some(outcomes) =
                    Box::pin(self.update(bucket, key, calls, Some(Version::of(got)))).await?
            {
                return Combine::Last.of(outcomes.into_iter());
            }
        }
        Combine::Last.of(Box::pin(self.update(bucket, key, calls, None)).await?.into_iter().flatten())
    }

    /// Runs calls atomically. `None`: the key does not have the `expected` version.
    pub(super) async fn update(
        &self,
        bucket: Bucket,
        key: &Key,
        calls: &[Call],
        expected: Option<Version>,
    ) -> Result<Option<Vec<Outcome>>, Failure> {
        let mut update =
            Update::new(bucket.id, key.clone(), calls.iter().map(|call| call.operation.clone()).collect());
        update.preconditions.extend(expected.map(Into::into));
        let updated = self.backend.update(update).await?;
        let is_seen =
            calls.iter().zip(&updated.results).any(|(call, result)| match (&call.operation, result) {
                (_, Err(_) | Ok(Output::Flag(false))) => false,
                (Operation::Expire(..), _) => expected.is_some(),
                (operation, _) => operation.may_write() || *operation == Operation::Get,
            });
        if let Some(context) = updated.context.filter(|_| is_seen) {
            self.has_seen(key, context);
        }
        let outcomes =
            calls.iter().zip(updated.results).map(|(call, result)| call.reply(key, result, updated.now_ms));
        Ok(updated.is_applied.then(|| outcomes.collect()))
    }

    /// The result of a plain read, for calls to be applied to.
    pub(super) fn draft(&self, got: Option<&Got>) -> Result<Draft, Failure> {
        let environment = self.backend.environment(self.bucket()?, self.backend.now_ms())?;
        Ok(Draft::new(got.map_or(Contents::Absent, |got| Contents::of(&got.siblings)), environment))
    }

    /// The always-writable form of an operation, unless it has to be atomic.
    fn plain_command(&self, bucket: Bucket, key: &Key, operation: &Operation) -> Option<Command> {
        // Release 0.2 served these as a read and a write, which stays so until the upgrade is finished.
        let is_swap =
            matches!(operation, Operation::Set { returns_old: true, .. }) || *operation == Operation::TAKE;
        if self.backend.is_linearizable(bucket) || (is_swap && self.backend.check_updates().is_ok()) {
            return None;
        }
        match operation {
            Operation::Set { value, expiry, condition: SetCondition::Always, .. } => {
                Some(Command::Set { value: value.clone(), expiry: *expiry, context: self.seen(key) })
            }
            Operation::Delete => Some(Command::Delete),
            Operation::Expire(expiry, condition) => Some(Command::Expire(*expiry, *condition)),
            Operation::GetAndExpire(expiry) => Some(Command::Expire(*expiry, Condition::Always)),
            _ => None,
        }
    }
}

fn returns_old(operation: &Operation) -> bool {
    matches!(operation, Operation::Set { returns_old: true, .. } | Operation::GetAndExpire(_))
}
