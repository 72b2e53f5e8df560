//! The shared implementation of counters, sets and maps.

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::Got;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::{Contents, Operation, OperationError, Output};

use super::{ConvergentOptions, TypedError};
use crate::client::Client;
use crate::error::{Attempts, ClientError};
use crate::options::PutOptions;

/// One key, and the options of every request for it.
#[derive(Debug, Clone)]
pub(super) struct Handle {
    client: Client,
    bucket: Name,
    key: Key,
    pub(super) options: ConvergentOptions,
}

impl Handle {
    pub(super) fn new(client: &Client, bucket: &Name, key: &Key) -> Self {
        let options = ConvergentOptions::default();
        Self { client: client.clone(), bucket: bucket.clone(), key: key.clone(), options }
    }

    pub(super) async fn read(&self) -> Result<Contents, ClientError> {
        Ok(Contents::of(&self.get().await?.siblings))
    }

    pub(super) async fn get(&self) -> Result<Got, ClientError> {
        self.client.get_any(&self.bucket, &self.key, &self.options.for_get()).await
    }

    /// Runs an operation that returns a sum or a count.
    pub(super) async fn apply<T: TryFrom<i64>>(&self, operation: Operation) -> Result<T, TypedError> {
        let updated =
            self.client.apply_convergent(&self.bucket, &self.key, vec![operation], &self.options).await?;
        let number = match updated.results.into_iter().next().transpose()? {
            Some(Output::Integer(number)) => T::try_from(number).ok(),
            _ => None,
        };
        number.ok_or_else(|| ClientError::OutcomeUnknown { attempts: Attempts::default() }.into())
    }

    /// Deletes the key, if `decode` accepts what it holds.
    pub(super) async fn delete<T>(
        &self,
        decode: fn(Contents) -> Result<T, OperationError>,
    ) -> Result<(), TypedError> {
        let got = self.get().await?;
        decode(Contents::of(&got.siblings))?;
        let ConvergentOptions { w, strict, durability, timeout, .. } = self.options;
        let options =
            PutOptions { context: Some(got.context), w, strict, durability, timeout, time_to_live: None };
        self.client.overwrite(&self.bucket, &self.key, None, &options).await?;
        Ok(())
    }
}

pub(super) fn wrong_type(contents: &Contents) -> OperationError {
    OperationError::WrongType(contents.data_type().unwrap_or(DataType::String))
}

pub(super) fn value(bytes: impl AsRef<[u8]>) -> Value {
    Value::from(bytes.as_ref().to_vec())
}
