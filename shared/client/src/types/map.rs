//! A flat map whose fields merge separately.

use std::collections::BTreeMap;

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::sorted::look_up;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::{Contents, Operation, OperationError, Output};

use super::handle::{Handle, value, wrong_type};
use super::{ConvergentOptions, TypedError};
use crate::client::Client;

/// A map of byte strings, from [`Client::map_at`]. A missing key is an empty map.
///
/// Within one field the later write wins, and a write wins over a concurrent removal. Every read fetches the whole
/// map. See the [example](crate#counters-sets-and-maps).
#[derive(Debug, Clone)]
pub struct Map(Handle);

impl Client {
    /// The map at a key. This sends no request.
    pub fn map_at(&self, bucket: &Name, key: &Key) -> Map {
        Map(Handle::new(self, bucket, key))
    }
}

impl Map {
    /// Uses these options for every request.
    #[must_use]
    pub fn with_options(mut self, options: ConvergentOptions) -> Self {
        self.0.options = options;
        self
    }

    /// Sets fields to values, all or none. Returns how many fields were new to the coordinator.
    pub async fn set(
        &self,
        fields: impl IntoIterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>,
    ) -> Result<usize, TypedError> {
        let fields = fields.into_iter().map(|(field, bytes)| (value(field), value(bytes))).collect();
        self.0.apply(Operation::SetFields(fields)).await
    }

    /// Removes fields. Returns how many of them the coordinator found.
    pub async fn remove(&self, fields: impl IntoIterator<Item: AsRef<[u8]>>) -> Result<usize, TypedError> {
        self.0.apply(Operation::RemoveFields(fields.into_iter().map(value).collect())).await
    }

    /// The value of one field.
    pub async fn get(&self, field: impl AsRef<[u8]>) -> Result<Option<Value>, TypedError> {
        let field = value(field);
        let siblings = self.0.get().await?.siblings;
        match look_up(&siblings, &Operation::GetFields(vec![field.clone()])) {
            Some(Output::Values(mut values)) => Ok(values.pop().flatten()),
            _ => Ok(fields(Contents::of(&siblings))?.remove(&field)),
        }
    }

    /// All fields with their values.
    pub async fn fields(&self) -> Result<BTreeMap<Value, Value>, TypedError> {
        Ok(fields(self.0.read().await?)?)
    }

    /// Deletes the key, unless it has another type. Unlike [`Self::remove`], it can discard concurrent writes.
    pub async fn delete(&self) -> Result<(), TypedError> {
        self.0.delete(fields).await
    }
}

fn fields(contents: Contents) -> Result<BTreeMap<Value, Value>, OperationError> {
    match contents {
        Contents::Absent => Ok(BTreeMap::new()),
        Contents::Collection(Collection::Map(fields), _) => Ok(fields),
        other => Err(wrong_type(&other)),
    }
}
