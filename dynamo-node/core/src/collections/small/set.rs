//! A set in a sorted inline vector.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::SmallMap;

/// Allocates only beyond `N` members.
#[derive(Clone, PartialEq, Eq)]
pub struct SmallSet<T, const N: usize>(SmallMap<T, (), N>);

impl<T: Ord, const N: usize> SmallSet<T, N> {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> + Clone {
        self.0.keys()
    }

    pub fn contains(&self, member: &T) -> bool {
        self.0.contains_key(member)
    }

    /// Returns whether the member is new.
    pub fn insert(&mut self, member: T) -> bool {
        self.0.insert(member, ()).is_none()
    }

    /// Keeps only the `count` greatest members.
    pub fn keep_last(&mut self, count: usize) {
        let mut excess = count..self.len();
        self.0.retain(|_, ()| excess.next().is_none());
    }

    /// Returns whether the member was present.
    pub fn remove(&mut self, member: &T) -> bool {
        self.0.remove(member).is_some()
    }
}

impl<T, const N: usize> Default for SmallSet<T, N> {
    fn default() -> Self {
        Self(SmallMap::default())
    }
}

impl<T: Ord, const N: usize> Extend<T> for SmallSet<T, N> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, members: I) {
        self.0.extend(members.into_iter().map(|member| (member, ())));
    }
}

impl<T: Ord, const N: usize> FromIterator<T> for SmallSet<T, N> {
    fn from_iter<I: IntoIterator<Item = T>>(members: I) -> Self {
        Self(members.into_iter().map(|member| (member, ())).collect())
    }
}

impl<T: fmt::Debug, const N: usize> fmt::Debug for SmallSet<T, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl<T: Serialize, const N: usize> Serialize for SmallSet<T, N> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.keys())
    }
}

impl<'de, T: Deserialize<'de> + Ord, const N: usize> Deserialize<'de> for SmallSet<T, N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(Self::from_iter)
    }
}
