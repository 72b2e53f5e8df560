//! Sets and hashes. A hash is what the other interfaces call a map.

mod algebra;
pub(super) mod hashes;
pub(super) mod sets;
mod view;

use bytes::Bytes;
use dynamo_types::key::Value;
use dynamo_types::wire::update::Operation;

pub(super) use self::algebra::{Algebra, counted_keys, difference, intersection, intersection_size, union};
pub(super) use self::view::View;
use super::call::{Call, Format};
use super::codec::Error;
use super::keyspace::parse_scan;

/// An operation on the members or fields that follow the key.
pub(super) fn with_names(args: &[Bytes], operation: fn(Vec<Value>) -> Operation) -> Operation {
    operation(args.iter().skip(1).cloned().map(Value).collect())
}

/// SSCAN and HSCAN. Every page would read the whole collection, so there is only one, as for small collections in Redis.
pub(super) fn scan(args: &[Bytes], operation: Operation) -> Result<Call, Error> {
    let arguments = parse_scan(args.get(1..).unwrap_or_default())?;
    if arguments.type_name.is_some() {
        return Err(Error::syntax());
    }
    Ok(View::Scan(Bytes::copy_from_slice(arguments.wanted)).of(operation))
}

impl View {
    /// A call whose result is formatted with this view.
    pub(super) fn of(self, operation: Operation) -> Call {
        Call { operation, format: Format::Collection(self) }
    }
}
