//! Conditional writes: an atomic read-modify-write of one key, decided by a majority of its owners.

use std::time::Duration;

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Expiry, Operation, Precondition, Update, Updated, Version};
use tokio::time::Instant;

use crate::client::{Client, in_ms, outcome_unknown, unexpected_response};
use crate::error::ClientError;
use crate::request::call::Completed;

/// The result of a conditional write: an atomic read-modify-write of one key, decided by a majority of its owners.
///
/// | Outcome | Result | Safe to repeat |
/// |---|---|---|
/// | Applied | [`Conditional::Applied`] | |
/// | Condition false | [`Conditional::NotMet`] | yes |
/// | Failed, nothing written | an error whose [`ClientError::outcome`] is `Unchanged` | yes |
/// | Unknown: applied once or never, possibly later | [`ClientError::OutcomeUnknown`] | no |
///
/// The client tries another node only while it is certain that nothing was written. A concurrent plain write can
/// become a sibling of the result. In a last-writer-wins bucket the two take turns, unless a node fails or the
/// owners are in several sites. In a linearizable bucket they always do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "the condition may have been false"]
pub enum Conditional {
    /// The write was applied, and created this version.
    Applied(Version),
    /// The condition was false, so nothing was written. The key has this version.
    NotMet(Version),
}

impl Conditional {
    /// Whether the condition held.
    pub fn is_applied(self) -> bool {
        matches!(self, Self::Applied(_))
    }

    fn of(updated: &Updated) -> Self {
        if updated.is_applied { Self::Applied(updated.version) } else { Self::NotMet(updated.version) }
    }
}

/// Options for conditional writes, which always use a synced majority.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConditionalOptions {
    /// The TTL for [`Client::put_if`] and [`Client::put_if_absent`]. Zero is none; the default is the bucket's.
    pub time_to_live: Option<Duration>,
    /// The total timeout, including retries.
    pub timeout: Option<Duration>,
}

impl ConditionalOptions {
    /// Sets the TTL.
    #[must_use]
    pub fn with_time_to_live(self, time_to_live: Duration) -> Self {
        Self { time_to_live: Some(time_to_live), ..self }
    }

    /// Sets the timeout.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }
}

impl Client {
    /// Writes a value if the key is missing, deleted or expired. See the [outcomes](Conditional).
    pub async fn put_if_absent(
        &self,
        bucket: &Name,
        key: &Key,
        value: Value,
        options: &ConditionalOptions,
    ) -> Result<Conditional, ClientError> {
        self.put_if(bucket, key, value, Precondition::Absent, options).await
    }

    /// Replaces all siblings if a condition holds; `version.into()` requires that [`Version`]. See the
    /// [outcomes](Conditional).
    pub async fn put_if(
        &self,
        bucket: &Name,
        key: &Key,
        value: Value,
        condition: Precondition,
        options: &ConditionalOptions,
    ) -> Result<Conditional, ClientError> {
        let put = Operation::Put(value, expiry(options.time_to_live));
        Ok(Conditional::of(&self.apply(bucket, key, vec![condition], vec![put], options).await?))
    }

    /// Deletes all siblings if a condition holds. See the [outcomes](Conditional).
    pub async fn delete_if(
        &self,
        bucket: &Name,
        key: &Key,
        condition: Precondition,
        options: &ConditionalOptions,
    ) -> Result<Conditional, ClientError> {
        Ok(Conditional::of(
            &self.apply(bucket, key, vec![condition], vec![Operation::Delete], options).await?,
        ))
    }

    pub(crate) async fn send_update(
        &self,
        update: Update,
        deadline: Instant,
    ) -> Result<Updated, ClientError> {
        let token = Token::of(update.bucket, &update.key);
        match self.send_at_most_once(&self.local_map(), token, Verb::Update(update), deadline).await? {
            Completed { answer: Answer::Updated(updated), .. } => Ok(updated),
            other => Err(outcome_unknown(unexpected_response(&other))),
        }
    }
}

/// Zero is no TTL, but a lease of under a millisecond must not become permanent.
pub(crate) fn expiry(time_to_live: Option<Duration>) -> Expiry {
    Expiry::from_time_to_live_ms(time_to_live.map(|ttl| in_ms(ttl).max(u64::from(!ttl.is_zero()))))
}
