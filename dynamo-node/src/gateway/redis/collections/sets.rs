//! Parses the set commands that have options.

use bytes::Bytes;
use dynamo_types::wire::update::Operation;

use super::View;
use crate::gateway::redis::call::Call;
use crate::gateway::redis::codec::{Error, integer};

pub(in crate::gateway::redis) fn members() -> Call {
    View::Set.of(Operation::Members)
}

pub(in crate::gateway::redis) fn pop(args: &[Bytes]) -> Result<Call, Error> {
    let (view, count) = match args {
        [_] => (View::First, 1),
        [_, count] => {
            let count = integer(count).ok().and_then(|count| u64::try_from(count).ok());
            (View::Set, count.ok_or_else(|| Error::new("value is out of range, must be positive"))?)
        }
        _ => return Err(Error::syntax()),
    };
    Ok(view.of(Operation::PopMembers { count, seed: getrandom::u64().unwrap_or(0) }))
}

pub(in crate::gateway::redis) fn random(args: &[Bytes]) -> Result<Call, Error> {
    let view = match args {
        [_] => View::Random,
        [_, count] => View::Sample { count: integer(count)?, with_values: false },
        _ => return Err(Error::syntax()),
    };
    Ok(view.of(Operation::Members))
}
