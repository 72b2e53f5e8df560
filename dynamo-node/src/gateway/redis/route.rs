//! Chooses how calls on one key run: as a plain read, a plain write, a convergent update, or an update that a majority decides.

use std::slice;

use dynamo_core::gateway::{Command, Condition, is_conditionally_written};
use dynamo_core::record::update::Draft;
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::key::Key;
use dynamo_types::wire::client::{Got, Sibling};
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::{Contents, Operation, Output, SetCondition, Update, Version};

use super::call::{Call, Combine};
use super::codec::{Error, Outcome};
use super::database::{Database, exists};
use super::multi::transaction::abort_at_limit;
use crate::gateway::backend::Bucket;

/// The consistency that an update requires.
#[derive(Debug, Clone, Copy)]
pub(super) enum Mode {
    /// No consensus, if the bucket and all operations allow that.
    Convergent,
    /// Like `Convergent`, and also for SET, DEL and GETEX.
    Plain,
    /// Like `Convergent`, but all calls abort if one hits a limit. With several sites, it is also like `Plain`.
    Transaction,
    /// Consensus.
    Conditional,
    /// Consensus, and this version of the key.
    IfVersion(Version),
}

impl Database {
    /// Runs one call by itself.
    pub(super) async fn call(&self, key: &Key, call: &Call) -> Outcome {
        let operation = &call.operation;
        if !operation.may_write() {
            return Combine::Last.of(self.read(key, slice::from_ref(call)).await?.into_iter());
        }
        let bucket = if operation.may_grow() {
            Some(self.bucket_to_write().await?)
        } else {
            self.existing_bucket().await?
        };
        let Some(bucket) = bucket else { return self.evaluate(key, call, None) };
        let Some(command) = self.plain_command(bucket, key, operation) else {
            return self.update_one(bucket, key, call, Mode::Convergent).await;
        };
        if !command.reads_first() && !returns_old(operation) {
            let reply = self.evaluate(key, call, None)?;
            self.apply(key, command, None, false).await.map(|()| reply)
        } else if self.backend.is_ordered(bucket) || self.backend.merges_across_sites(bucket) {
            self.update_one(bucket, key, call, Mode::Plain).await
        } else {
            Box::pin(self.read_then_write(bucket, key, call, command)).await
        }
    }

    /// For buckets whose writes have no single order: with siblings, or with R+W<=N.
    async fn read_then_write(&self, bucket: Bucket, key: &Key, call: &Call, command: Command) -> Outcome {
        let operation = &call.operation;
        let got = self.fetch_before_write(key).await?;
        // A plain write that copies the value or its TTL would reset a typed key, and could undo a concurrent update.
        let copied = if command == Command::Delete { None } else { got.as_ref() };
        match copied {
            Some(got) if DataType::of(got).is_some() => self.change_typed(bucket, key, call, got).await,
            Some(got) if is_conditionally_written(got) => {
                // A client that has seen this version keeps its context through the change.
                let mode = Mode::IfVersion(Version::of(got));
                if self.last_context(key).as_ref() == Some(&got.context)
                    && let Some(outcomes) =
                        Box::pin(self.update(bucket, key, slice::from_ref(call), mode)).await?
                {
                    return Combine::Last.of(outcomes.into_iter());
                }
                self.update_one(bucket, key, call, Mode::Conditional).await
            }
            _ => {
                let reply = self.evaluate(key, call, got.as_ref())?;
                match self.apply(key, command, got.as_ref(), returns_old(operation)).await {
                    // A quota cannot tell a put that changes the TTL from one that adds data.
                    Err(error) if error.code == Some(ErrorCode::OverQuota) && !operation.may_grow() => {
                        self.update_one(bucket, key, call, Mode::Conditional).await
                    }
                    result => result.map(|()| reply),
                }
            }
        }
    }

    /// EXPIRE, GETEX or SET KEEPTTL on a typed key.
    async fn change_typed(&self, bucket: Bucket, key: &Key, call: &Call, got: &Got) -> Outcome {
        let Operation::GetAndExpire(expiry) = call.operation else {
            return self.update_one(bucket, key, call, Mode::Convergent).await;
        };
        let value = self.evaluate(key, call, Some(got))?;
        let expire = Operation::Expire(expiry, Condition::Always).into();
        self.update_one(bucket, key, &expire, Mode::Convergent).await.map(|_| value)
    }

    fn evaluate(&self, key: &Key, call: &Call, got: Option<&Got>) -> Outcome {
        if returns_old(&call.operation) {
            self.backend.stats.count_lookup(exists(got));
        }
        call.apply(&self.name, key, &mut self.draft(got)?)
    }

    async fn update_one(&self, bucket: Bucket, key: &Key, call: &Call, mode: Mode) -> Outcome {
        match Box::pin(self.update(bucket, key, slice::from_ref(call), mode)).await {
            Err(Failure::ValueTooLong { bytes, .. }) if call.operation.value().is_none() => {
                Err(Error::new(format_args!(
                    "arguments of {bytes} bytes are too large for a set or hash; the command wrote nothing"
                ))
                .tagged(ErrorCode::CollectionTooLarge))
            }
            outcomes => Combine::Last.of(outcomes?.into_iter().flatten()),
        }
    }

    /// Runs calls atomically. `None`: the key does not have the required version.
    pub(super) async fn update(
        &self,
        bucket: Bucket,
        key: &Key,
        calls: &[Call],
        mode: Mode,
    ) -> Result<Option<Vec<Outcome>>, Failure> {
        let update =
            Update::new(bucket.id, key.clone(), calls.iter().map(|call| call.operation.clone()).collect());
        let mut update = match mode {
            Mode::Convergent | Mode::Plain | Mode::Transaction => update.or_convergent(),
            Mode::Conditional => update,
            Mode::IfVersion(version) => update.only_if(version.into()),
        };
        if let Some(quorums) = &mut update.convergent {
            quorums.needs_majority = calls.iter().any(Call::needs_majority);
        }
        update.allows_resets = match mode {
            Mode::Transaction => {
                update.operations.iter().any(Operation::is_plain_write)
                    && self.backend.merges_across_sites(bucket)
            }
            _ => matches!(mode, Mode::Plain),
        };
        let aborts_at_limit = matches!(mode, Mode::Transaction | Mode::IfVersion(_));
        update.aborts_at_limit = aborts_at_limit;
        let updated = self.backend.update(update).await?;
        // The results of other reads do not tell whether the key exists.
        for (call, result) in calls.iter().zip(&updated.results) {
            if call.operation == Operation::Get || returns_old(&call.operation) {
                self.backend.stats.count_lookup(!matches!(result, Ok(Output::Absent)));
            }
        }
        let is_seen =
            calls.iter().zip(&updated.results).any(|(call, result)| match (&call.operation, result) {
                (_, Err(_) | Ok(Output::Flag(false))) => false,
                (Operation::Expire(..), _) => matches!(mode, Mode::IfVersion(_)),
                (operation, _) => operation.may_write() || *operation == Operation::Get,
            });
        let mut outcomes: Vec<_> = calls
            .iter()
            .zip(updated.results)
            .map(|(call, result)| call.reply(&self.name, key, result, updated.now_ms))
            .collect();
        let is_aborted = aborts_at_limit && abort_at_limit(&mut outcomes);
        if let Some(context) = updated.context
            && is_seen
            && !is_aborted
        {
            self.remember_context(key, context);
        }
        Ok(updated.is_applied.then_some(outcomes))
    }

    /// Builds a draft from the result of a plain read, to apply calls to.
    pub(super) fn draft(&self, got: Option<&Got>) -> Result<Draft, Failure> {
        self.draft_of(got.map_or_default(|got| got.siblings.as_slice()))
    }

    pub(super) fn draft_of(&self, siblings: &[Sibling]) -> Result<Draft, Failure> {
        let environment = self.backend.environment(self.bucket()?, self.backend.now_ms())?;
        Ok(Draft::new(Contents::of(siblings), environment))
    }

    /// The always-writable form of an operation, unless it has to be atomic.
    fn plain_command(&self, bucket: Bucket, key: &Key, operation: &Operation) -> Option<Command> {
        let is_swap =
            matches!(operation, Operation::Set { returns_old: true, .. }) || *operation == Operation::TAKE;
        if self.backend.is_linearizable(bucket) || is_swap {
            return None;
        }
        match operation {
            Operation::Set { value, expiry, condition: SetCondition::Always, .. } => {
                Some(Command::Set { value: value.clone(), expiry: *expiry, context: self.last_context(key) })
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
