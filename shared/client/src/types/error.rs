//! The error of counters, sets and maps.

use dynamo_types::error::Outcome;
use dynamo_types::wire::update::OperationError;

use crate::error::ClientError;

/// Why an operation on a counter, a set or a map failed.
///
/// An update is sent at most once. After an error, [`Self::outcome`] says whether it may have been applied. If so,
/// repeating an increment can count it twice. Repeating a change to a set or a map is harmless, unless another client
/// changed the same member or field in between.
///
/// A removal affects only what its coordinator has read, so like a read it fails without R replicas. On the smaller
/// side of a partition, use [`ConvergentOptions::with_r`](crate::ConvergentOptions::with_r) to accept one.
///
/// ```no_run
/// use dynamo_client::{OperationError, Outcome, Set, TypedError};
///
/// # async fn example(cart: Set) {
/// match cart.add(["bread"]).await {
///     Ok(added) => println!("{added} added"),
///     Err(TypedError::Rejected(OperationError::TooManyEntries { .. })) => println!("the cart is full"),
///     Err(TypedError::Rejected(OperationError::WrongType(held))) => println!("the key holds a {held}"),
///     Err(error) if error.outcome() == Outcome::Unknown => println!("it may have been added"),
///     Err(error) => println!("nothing changed: {error}"),
/// }
/// # }
/// ```
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TypedError {
    /// The request failed, or its outcome is unknown.
    #[error(transparent)]
    Request(#[from] ClientError),
    /// The operation does not suit the key's type, size or bucket. Nothing was changed.
    #[error(transparent)]
    Rejected(#[from] OperationError),
}

impl TypedError {
    /// A stable name for scripts.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Request(error) => error.code(),
            Self::Rejected(error) => error.code(),
        }
    }

    /// Whether the failed operation may have been applied.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::Request(error) => error.outcome(),
            Self::Rejected(_) => Outcome::Unchanged,
        }
    }

    /// A one-line suggestion of what to try.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Request(error) => return error.hint(),
            Self::Rejected(OperationError::WrongType(_) | OperationError::NotAnInteger) => {
                "use another key, or delete this one first"
            }
            Self::Rejected(
                OperationError::TooManyEntries { .. } | OperationError::CollectionTooLarge { .. },
            ) => "remove entries, or split the collection over several keys",
            Self::Rejected(OperationError::BucketKeepsSiblings) => {
                "use another bucket; `dynamo-ctl bucket set NAME --create --conflicts lww` creates one"
            }
            Self::Rejected(OperationError::Siblings(_)) => "merge the siblings with `Client::update` first",
            Self::Rejected(_) => return None,
        };
        Some(hint.to_owned())
    }
}
