//! An ordered map and set for few entries, such as one for each node, kept in a sorted vector.
//!
//! A `BTreeMap` allocates room for eleven entries where a request has three, and each kind of it takes a second to compile. It is still the
//! one to use for rows and partitions: inserting and removing take linear time here.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use shared::order::Order;

/// A map with `INLINE` entries in place. It iterates, compares and is encoded as a `BTreeMap` is.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SmallMap<K, V, const INLINE: usize = 0>(SmallVec<[(K, V); INLINE]>);

type Iter<'a, K, V> = std::iter::Map<std::slice::Iter<'a, (K, V)>, fn(&(K, V)) -> (&K, &V)>;
type IterMut<'a, K, V> = std::iter::Map<std::slice::IterMut<'a, (K, V)>, fn(&mut (K, V)) -> (&K, &mut V)>;

impl<K, V, const INLINE: usize> Default for SmallMap<K, V, INLINE> {
    fn default() -> Self {
        Self(SmallVec::new())
    }
}

impl<K: Ord, V, const INLINE: usize> SmallMap<K, V, INLINE> {
    /// An empty one.
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The entries, by ascending key.
    #[inline]
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + ExactSizeIterator + Clone {
        self.0.iter().map(|(key, value)| (key, value))
    }

    /// The same, to be changed.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        self.0.iter_mut().map(|(key, value)| (key, value))
    }

    /// The keys, ascending.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.0.iter().map(|(key, _)| key)
    }

    /// The values, by ascending key.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.0.iter().map(|(_, value)| value)
    }

    /// The same, to be changed.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.0.iter_mut().map(|(_, value)| value)
    }

    /// Whether a key has an entry.
    pub fn contains_key(&self, key: &K) -> bool {
        self.position(key).is_ok()
    }

    /// The value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.0.get(self.position(key).ok()?).map(|(_, value)| value)
    }

    /// The same, to be changed.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let at = self.position(key).ok()?;
        self.0.get_mut(at).map(|(_, value)| value)
    }

    /// Sets a value, and returns the one before. It takes linear time: use `extend` for many.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.position(&key) {
            Ok(at) => self.0.get_mut(at).map(|(_, old)| std::mem::replace(old, value)),
            Err(at) => {
                self.0.insert(at, (key, value));
                None
            }
        }
    }

    /// The value of a key, which is made first if there is none.
    pub fn get_or_insert_with(&mut self, key: K, make: impl FnOnce() -> V) -> &mut V {
        let at = self.position(&key).unwrap_or_else(|at| {
            self.0.insert(at, (key, make()));
            at
        });
        &mut self.0.get_mut(at).expect("it was found or put there").1
    }

    /// The same, with the default value.
    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.get_or_insert_with(key, V::default)
    }

    /// Takes an entry out.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        Some(self.0.remove(self.position(key).ok()?).1)
    }

    /// Keeps the wanted entries. It asks by ascending key.
    pub fn retain(&mut self, mut is_wanted: impl FnMut(&K, &mut V) -> bool) {
        self.0.retain(|(key, value)| is_wanted(key, value));
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    #[inline]
    fn position(&self, key: &K) -> Result<usize, usize> {
        self.0.binary_search_by(|(known, _)| known.cmp(key))
    }

    /// Restores the order after entries were appended. Of equal keys the last stays.
    fn sort(&mut self) {
        if !self.0.is_sorted_by(|left, right| left.0 < right.0) {
            self.0.reverse();
            self.0.order_by(|left, right| left.0.cmp(&right.0));
            self.0.dedup_by(|left, right| left.0 == right.0);
        }
    }
}

impl<K: Ord, V, const INLINE: usize> Extend<(K, V)> for SmallMap<K, V, INLINE> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for entry in entries {
            self.0.push(entry);
        }
        self.sort();
    }
}

impl<K: Ord, V, const INLINE: usize> FromIterator<(K, V)> for SmallMap<K, V, INLINE> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const INLINE: usize, const N: usize> From<[(K, V); N]> for SmallMap<K, V, INLINE> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K: Ord, V, const INLINE: usize> std::ops::Index<&K> for SmallMap<K, V, INLINE> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).expect("the key has an entry")
    }
}

impl<K, V, const INLINE: usize> IntoIterator for SmallMap<K, V, INLINE> {
    type Item = (K, V);
    type IntoIter = smallvec::IntoIter<[(K, V); INLINE]>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'a, K: Ord, V, const INLINE: usize> IntoIterator for &'a SmallMap<K, V, INLINE> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter().map(|(key, value)| (key, value))
    }
}

impl<'a, K: Ord, V, const INLINE: usize> IntoIterator for &'a mut SmallMap<K, V, INLINE> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}

impl<K: Ord + fmt::Debug, V: fmt::Debug, const INLINE: usize> fmt::Debug for SmallMap<K, V, INLINE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Ord + Serialize, V: Serialize, const INLINE: usize> Serialize for SmallMap<K, V, INLINE> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de, K: Ord + Deserialize<'de>, V: Deserialize<'de>, const INLINE: usize> Deserialize<'de>
    for SmallMap<K, V, INLINE>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Entries(PhantomData))
    }
}

struct Entries<K, V, const INLINE: usize>(PhantomData<(K, V)>);

impl<'de, K: Ord + Deserialize<'de>, V: Deserialize<'de>, const INLINE: usize> Visitor<'de>
    for Entries<K, V, INLINE>
{
    type Value = SmallMap<K, V, INLINE>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut map = SmallMap::default();
        while let Some(entry) = entries.next_entry()? {
            map.0.push(entry);
        }
        map.sort();
        Ok(map)
    }
}

/// A set with three members in place.
#[derive(Debug, Clone)]
pub(crate) struct SmallSet<T: Ord>(SmallMap<T, (), 3>);

impl<T: Ord> Default for SmallSet<T> {
    fn default() -> Self {
        Self(SmallMap::default())
    }
}

impl<T: Ord> SmallSet<T> {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.keys()
    }

    pub(crate) fn contains(&self, member: &T) -> bool {
        self.0.contains_key(member)
    }

    /// Returns whether it is new.
    pub(crate) fn insert(&mut self, member: T) -> bool {
        self.0.insert(member, ()).is_none()
    }

    pub(crate) fn remove(&mut self, member: &T) {
        self.0.remove(member);
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use shared::wire::{decode, encode};

    use super::*;

    proptest! {
        #[test]
        fn it_has_the_bytes_of_a_btree_map_after_the_same_changes(
            first in vec((0..9_u8, any::<u8>()), 0..12),
            more in vec((0..9_u8, any::<u8>()), 0..12),
            (set, gone) in (0..9_u8, 0..9_u8),
        ) {
            let mut ours: SmallMap<u8, u8> = decode("map", &encode(&first)).unwrap();
            let mut model: BTreeMap<u8, u8> = decode("map", &encode(&first)).unwrap();
            prop_assert_eq!(ours.insert(set, 1), model.insert(set, 1));
            ours.extend(more.clone());
            model.extend(more);
            prop_assert_eq!(ours.remove(&gone), model.remove(&gone));
            prop_assert_eq!(encode(&ours), encode(&model));
        }
    }
}
