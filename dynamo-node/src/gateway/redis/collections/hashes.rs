//! Parses the hash commands that have values or options.

use bytes::Bytes;
use dynamo_types::key::Value;
use dynamo_types::wire::update::Operation;

use super::View;
use crate::gateway::redis::call::Call;
use crate::gateway::redis::codec::{Error, integer, keyword};

/// HSET and HMSET.
pub(in crate::gateway::redis) fn set(args: &[Bytes], command: &str) -> Result<Operation, Error> {
    let (pairs, []) = args.get(1..).unwrap_or_default().as_chunks() else {
        return Err(Error::arity(command));
    };
    Ok(Operation::SetFields(
        pairs.iter().cloned().map(|[field, value]| (Value(field), Value(value))).collect(),
    ))
}

pub(in crate::gateway::redis) fn with_value(
    args: &[Bytes],
    operation: fn(Value, Value) -> Operation,
) -> Result<Call, Error> {
    let [_, field, value] = args else { return Err(Error::syntax()) };
    Ok(operation(Value(field.clone()), Value(value.clone())).into())
}

pub(in crate::gateway::redis) fn increment(args: &[Bytes]) -> Result<Call, Error> {
    let [_, field, by] = args else { return Err(Error::syntax()) };
    Ok(Operation::IncrementField(Value(field.clone()), integer(by)?).into())
}

pub(in crate::gateway::redis) fn random(args: &[Bytes]) -> Result<Call, Error> {
    let view = match args {
        [_] => View::Random,
        [_, count] => View::Sample { count: integer(count)?, with_values: false },
        [_, count, option] if keyword(option) == "WITHVALUES" => {
            View::Sample { count: integer(count)?, with_values: true }
        }
        _ => return Err(Error::syntax()),
    };
    Ok(view.of(Operation::Fields))
}
