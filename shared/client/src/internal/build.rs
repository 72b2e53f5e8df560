//! Validates requests and builds their messages.

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::client::{Ancestry, Get, Put};
use dynamo_types::wire::update::{Convergent, Operation, Precondition, TtlCondition, Update};

use crate::client::{Client, in_ms};
use crate::conditional::expiry;
use crate::error::ClientError;
use crate::options::{GetOptions, PutOptions};
use crate::request::call::failed;
use crate::types::ConvergentOptions;

#[doc(hidden)]
impl Client {
    /// Validates and builds a get request, and returns it with the map for routing it.
    pub async fn build_get(
        &self,
        bucket: &Name,
        key: &Key,
        options: &GetOptions,
    ) -> Result<(Arc<ClusterMap>, Get), ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        map.quorum.with(options.r, None).map_err(|error| failed(error.into()))?;
        Ok((map, Get { bucket, key: key.clone(), r: options.r, strict: options.strict }))
    }

    /// Validates and builds a put request, and returns it with the map for routing it.
    pub async fn build_put(
        &self,
        bucket: &Name,
        key: &Key,
        value: Option<Value>,
        options: &PutOptions,
    ) -> Result<(Arc<ClusterMap>, Put), ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        map.quorum.with(None, options.w).map_err(|error| failed(error.into()))?;
        let bytes = value.as_ref().map_or(0, Value::len) as u64;
        let max = map.value_bytes_max;
        if bytes > max {
            return Err(failed(Failure::ValueTooLong { bytes, max }));
        }
        let put = Put {
            bucket,
            key: key.clone(),
            value,
            context: options.context.clone(),
            w: options.w,
            strict: options.strict,
            durability: options.durability,
            time_to_live_ms: options.time_to_live.map(in_ms),
            ancestry: Ancestry::Context,
            protects_unseen: options.context.is_some(),
        };
        Ok((map, put))
    }

    /// Resolves the bucket, and refuses values that no node would accept.
    pub async fn build_update(
        &self,
        bucket: &Name,
        key: &Key,
        conditions: Vec<Precondition>,
        operations: Vec<Operation>,
    ) -> Result<Update, ClientError> {
        let (bucket, map) = self.bucket(bucket).await?;
        let bytes = operations.iter().filter_map(Operation::value).map(Value::len).max().unwrap_or(0) as u64;
        if bytes > map.value_bytes_max {
            return Err(failed(Failure::ValueTooLong { bytes, max: map.value_bytes_max }));
        }
        let mut update = Update::new(bucket, key.clone(), operations);
        update.preconditions = conditions;
        Ok(update)
    }

    /// Builds the update that [`Self::apply_convergent`] sends.
    pub async fn build_convergent(
        &self,
        bucket: &Name,
        key: &Key,
        mut operations: Vec<Operation>,
        options: &ConvergentOptions,
    ) -> Result<Update, ClientError> {
        let ConvergentOptions { r, w, strict, durability, time_to_live, .. } = *options;
        let condition =
            if options.keeps_time_to_live { TtlCondition::HasNoTtl } else { TtlCondition::Always };
        operations.extend(time_to_live.map(|ttl| Operation::Expire(expiry(Some(ttl)), condition)));
        let mut update = self.build_update(bucket, key, Vec::new(), operations).await?;
        self.map().quorum.with(r, w).map_err(|error| failed(error.into()))?;
        let mut quorums = Convergent::default();
        quorums.r = r;
        quorums.w = w;
        quorums.strict = strict;
        quorums.durability = durability;
        update.convergent = Some(quorums);
        update.is_all_or_nothing = true;
        Ok(update)
    }
}
