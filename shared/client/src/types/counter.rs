//! A counter that merges concurrent increments.

use dynamo_types::id::Name;
use dynamo_types::key::Key;
use dynamo_types::wire::update::{Contents, Operation, OperationError};

use super::handle::{Handle, wrong_type};
use super::{ConvergentOptions, TypedError};
use crate::client::Client;

/// A counter, from [`Client::counter_at`]. A missing key is zero, and a decimal string is its starting value.
///
/// An acknowledged increment counts exactly once, and one whose outcome is unknown at most once.
///
/// ```no_run
/// use std::time::Duration;
///
/// use dynamo_client::{Client, ConvergentOptions, Key};
///
/// # async fn example(client: Client) -> Result<(), Box<dyn std::error::Error>> {
/// // A rate limit: the counter expires a minute after its first increment.
/// let options = ConvergentOptions::default().with_initial_time_to_live(Duration::from_secs(60));
/// let requests = client.counter_at(&"limits".parse()?, &Key::new("requests:ada")?).with_options(options);
/// if requests.increment(1).await? > 100 {
///     println!("too many requests");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Counter(Handle);

impl Client {
    /// The counter at a key. This sends no request.
    pub fn counter_at(&self, bucket: &Name, key: &Key) -> Counter {
        Counter(Handle::new(self, bucket, key))
    }
}

impl Counter {
    /// Uses these options for every request.
    #[must_use]
    pub fn with_options(mut self, options: ConvergentOptions) -> Self {
        self.0.options = options;
        self
    }

    /// Adds an amount, which may be negative. Returns the sum that the coordinator saw.
    ///
    /// During a partition or a failover, two increments can return the same sum. Identifiers and stock need a
    /// linearizable bucket.
    pub async fn increment(&self, by: i64) -> Result<i64, TypedError> {
        self.0.apply(Operation::Increment(by)).await
    }

    /// The sum. If merging took it beyond 64 bits, this fails, and [`Client::get`] returns it in full.
    pub async fn get(&self) -> Result<i64, TypedError> {
        Ok(i64::try_from(sum(self.0.read().await?)?).map_err(|_| OperationError::Overflow)?)
    }

    /// Deletes the key, unless it has another type. Concurrent increments may be lost.
    pub async fn delete(&self) -> Result<(), TypedError> {
        self.0.delete(sum).await
    }
}

fn sum(contents: Contents) -> Result<i128, OperationError> {
    match contents {
        Contents::Absent => Ok(0),
        // As for an increment, "+1" and "01" are text.
        Contents::Value(value, _) => str::from_utf8(value.as_bytes())
            .ok()
            .and_then(|text| text.parse().ok().filter(|sum: &i128| sum.to_string() == text))
            .ok_or(OperationError::NotAnInteger),
        Contents::Siblings(count) => Err(OperationError::Siblings(count)),
        other => Err(wrong_type(&other)),
    }
}
