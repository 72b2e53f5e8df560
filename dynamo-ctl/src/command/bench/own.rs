//! The values that `bench` writes. They start with the repeated alphabet, so that it recognises those of an
//! earlier run and never overwrites or deletes application data.

use bytes::Bytes;
use dynamo_types::wire::client::Got;

use super::random::Rng;
use crate::prelude::*;

/// A shorter value could match the alphabet by chance, so it is recognised only if this run writes values
/// that short.
const MARKER_BYTES_MIN: usize = 8;

/// Length of the prefix that marks a benchmark value.
const MARKER_BYTES: usize = 64;

/// A value of this length. The rest after the alphabet is random text, so that compression does not flatter the results.
pub(super) fn value(bytes: usize, rng: &mut Rng) -> Bytes {
    let mut value = Vec::with_capacity(bytes + size_of::<u64>());
    value.extend(letters().take(bytes.min(MARKER_BYTES)));
    while value.len() < bytes {
        // Eight characters from `0` to `o`.
        value.extend_from_slice(
            &((rng.next_u64() & 0x3f3f_3f3f_3f3f_3f3f) + 0x3030_3030_3030_3030).to_le_bytes(),
        );
    }
    value.truncate(bytes);
    value.into()
}

fn letters() -> impl Iterator<Item = u8> {
    (b'a'..=b'z').cycle()
}

/// Whether the key has a value that `bench` did not write. `shortest` is this run's minimum value size in
/// bytes.
pub(super) fn is_foreign(got: &Got, shortest: usize) -> bool {
    let is_own = |value: &[u8]| {
        let compared = value.len().min(MARKER_BYTES);
        value.len() >= shortest.min(MARKER_BYTES_MIN)
            && value.iter().copied().take(compared).eq(letters().take(compared))
    };
    got.siblings.iter().filter_map(|sibling| sibling.value.as_ref()).any(|value| !is_own(value.as_bytes()))
}

/// The error for `keys` keys that hold application data, with `first` as the example.
pub(super) fn refused(first: &str, keys: usize) -> Problem {
    let error = match keys {
        1 => format!("`{first}` has a value not written by bench"),
        _ => {
            format!("{} have values not written by bench, such as `{first}`", count(keys as u64, "key"))
        }
    };
    Problem::new(Exit::Refused, "keys-taken", error)
        .because("the benchmark would overwrite existing data")
        .with_hint(
            "use another --prefix, omit it to get unused keys, or run read-only with --no-fill --reads 100",
        )
}

#[cfg(test)]
mod tests {
    use dynamo_types::context::Context;
    use dynamo_types::key::Value;
    use dynamo_types::map::ConflictPolicy;
    use dynamo_types::wire::client::{ClockEntry, Sibling};
    use dynamo_types::wire::conflict::Circumstances;

    use super::*;

    fn has_foreign_value(values: &[Option<&'static str>], shortest: usize) -> bool {
        let sibling = |value: Option<&'static str>| Sibling {
            value: value.map(Value::from),
            dot: ClockEntry { actor: 1, node: None, counter: 1, wall_ms: 1 },
            wall_ms: 1,
            expires_ms: None,
            policy: ConflictPolicy::Siblings,
            circumstances: Circumstances::default(),
        };
        let siblings = values.iter().copied().map(sibling).collect();
        let context = Context::new("seen").unwrap();
        is_foreign(
            &Got { siblings, context, clock: Vec::new(), replicas: 2, ancestors: Vec::new() },
            shortest,
        )
    }

    #[test]
    fn benchmark_values_are_distinguished_from_application_data() {
        assert!(!has_foreign_value(&[], 1024), "nothing is there");
        assert!(!has_foreign_value(&[None], 1024), "a deletion is no value");
        assert!(!has_foreign_value(&[Some("abcdefghij")], 1024), "it was written with another --value-size");
        assert!(has_foreign_value(&[Some("milk")], 1024));
        assert!(has_foreign_value(&[Some("abcdefghij"), Some("milk")], 1024));
        assert!(has_foreign_value(&[Some("a")], 1024), "anybody may have written that");
        assert!(!has_foreign_value(&[Some("a")], 1), "unless this bench writes as short ones");
    }
}
