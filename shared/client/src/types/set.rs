//! An add-wins set.

use std::collections::BTreeSet;

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::sorted::look_up;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::{Contents, Operation, OperationError, Output};

use super::handle::{Handle, value, wrong_type};
use super::{ConvergentOptions, TypedError};
use crate::client::Client;

/// A set of byte strings, from [`Client::set_at`]. A missing key is an empty set.
///
/// An addition wins over a concurrent removal. Every read fetches the whole set. See the [example](crate#counters-sets-and-maps).
#[derive(Debug, Clone)]
pub struct Set(Handle);

impl Client {
    /// The set at a key. This sends no request.
    pub fn set_at(&self, bucket: &Name, key: &Key) -> Set {
        Set(Handle::new(self, bucket, key))
    }
}

impl Set {
    /// Uses these options for every request.
    #[must_use]
    pub fn with_options(mut self, options: ConvergentOptions) -> Self {
        self.0.options = options;
        self
    }

    /// Adds members, all or none. Returns how many were new to the coordinator.
    pub async fn add(&self, members: impl IntoIterator<Item: AsRef<[u8]>>) -> Result<usize, TypedError> {
        self.0.apply(Operation::AddMembers(members.into_iter().map(value).collect())).await
    }

    /// Removes members. Returns how many of them the coordinator found.
    pub async fn remove(&self, members: impl IntoIterator<Item: AsRef<[u8]>>) -> Result<usize, TypedError> {
        self.0.apply(Operation::RemoveMembers(members.into_iter().map(value).collect())).await
    }

    /// All members.
    pub async fn members(&self) -> Result<BTreeSet<Value>, TypedError> {
        Ok(members(self.0.read().await?)?)
    }

    /// Whether the set contains `member`.
    pub async fn contains(&self, member: impl AsRef<[u8]>) -> Result<bool, TypedError> {
        let member = value(member);
        let siblings = self.0.get().await?.siblings;
        match look_up(&siblings, &Operation::HasMembers(vec![member.clone()])) {
            Some(Output::Flags(flags)) => Ok(flags == [true]),
            _ => Ok(members(Contents::of(&siblings))?.contains(&member)),
        }
    }

    /// Deletes the key, unless it has another type. Unlike [`Self::remove`], it can discard concurrent additions.
    pub async fn delete(&self) -> Result<(), TypedError> {
        self.0.delete(members).await
    }
}

fn members(contents: Contents) -> Result<BTreeSet<Value>, OperationError> {
    match contents {
        Contents::Absent => Ok(BTreeSet::new()),
        Contents::Collection(Collection::Set(members), _) => Ok(members),
        other => Err(wrong_type(&other)),
    }
}
