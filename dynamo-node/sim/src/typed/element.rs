//! Encodes in a key's contents which requests wrote them.
//!
//! Request n adds 4^n to a counter, so an increment that counts twice sets an odd bit. To a collection it adds its
//! *marker*, the name n, and maybe a name that other requests add too. A field's value is n. Records travel whole, so
//! a reader that sees a marker has seen everything that its request wrote.

use std::collections::BTreeMap;

use dynamo_types::key::Value;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::Contents;

use super::Shape;

/// A 64-bit counter has bits for this many requests.
pub(super) const REQUESTS_MAX: usize = 31;

/// The names that several requests add.
pub(super) const SHARED: [usize; 2] = [100, 101];

/// The names in a key, each with the request that wrote it if that is known.
pub(crate) type View = BTreeMap<usize, Option<usize>>;

pub(super) fn amount(request: usize) -> i64 {
    1 << (2 * request)
}

pub(super) fn text(number: impl ToString + Copy) -> Value {
    number.to_string().into()
}

pub(crate) fn number(value: &Value) -> Option<usize> {
    str::from_utf8(value.as_bytes()).ok()?.parse().ok()
}

/// What a request replaces a key with.
pub(super) fn collection(shape: Shape, request: usize, names: &[usize]) -> Collection {
    match shape {
        Shape::Map => Collection::Map(names.iter().map(|name| (text(name), text(request))).collect()),
        _ => Collection::Set(names.iter().map(text).collect()),
    }
}

/// What every restore of a key writes.
pub(crate) fn backup(shape: Shape) -> Contents {
    match shape {
        Shape::Counter => Contents::Value(text(amount(5)), None),
        _ => Contents::Collection(collection(shape, 5, &SHARED), None),
    }
}

/// `None`: no combination of requests gives these contents.
pub(crate) fn view(contents: &Contents) -> Option<View> {
    match contents {
        Contents::Absent => Some(View::new()),
        Contents::Value(value, _) => {
            let sum = number(value).filter(|&sum| sum > 0)?;
            let bits = (0..usize::BITS as usize).filter(|bit| sum >> bit & 1 == 1);
            bits.map(|bit| bit.is_multiple_of(2).then_some((bit / 2, None))).collect()
        }
        Contents::Collection(collection, _) => {
            collection.iter().map(|(name, value)| Some((number(name)?, value.and_then(number)))).collect()
        }
        _ => None,
    }
}
