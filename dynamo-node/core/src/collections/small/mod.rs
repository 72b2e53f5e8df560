//! Sorted collections that hold a few entries without allocating. A B-tree allocates eleven slots for its first entry.
//!
//! They iterate, compare and encode as `BTreeMap` and `BTreeSet` do, which stored records and contexts rely on.

mod map;
mod set;

use dynamo_types::id::NodeId;

pub use map::SmallMap;
pub use set::SmallSet;

/// Some of the nodes that a request involves.
pub(crate) type NodeSet = SmallSet<NodeId, 3>;
pub(crate) type NodeMap<V> = SmallMap<NodeId, V, 3>;

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use dynamo_types::wire::protocol::{decode_plain, encode_plain};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(17), ..ProptestConfig::default() })]

        #[test]
        fn they_behave_and_encode_like_b_trees(
            unsorted in prop::collection::vec((0..12u8, any::<u8>()), 0..20),
            changes in prop::collection::vec((0..12u8, any::<Option<u8>>()), 0..40),
        ) {
            let keys: Vec<u8> = unsorted.iter().map(|entry| entry.0).collect();
            let mut map: SmallMap<u8, u8, 2> = decode_plain("map", &encode_plain(&unsorted)).unwrap();
            let mut set: SmallSet<u8, 2> = decode_plain("set", &encode_plain(&keys)).unwrap();
            let mut model_map = BTreeMap::from_iter(unsorted);
            let mut model_set = BTreeSet::from_iter(keys);
            for (key, value) in changes {
                prop_assert_eq!((map.get(&key), set.contains(&key)), (model_map.get(&key), model_set.contains(&key)));
                if let Some(value) = value {
                    prop_assert_eq!(map.insert(key, value), model_map.insert(key, value));
                    prop_assert_eq!(set.insert(key), model_set.insert(key));
                } else {
                    prop_assert_eq!(map.remove(&key), model_map.remove(&key));
                    prop_assert_eq!(set.remove(&key), model_set.remove(&key));
                }
            }
            set.keep_last(5);
            let model_set: BTreeSet<u8> = model_set.into_iter().rev().take(5).collect();
            prop_assert_eq!(encode_plain(&(map, set)), encode_plain(&(model_map, model_set)));
        }
    }
}
