//! The versions that a merge compares, and which ancestor belongs to which pair of siblings.

use dynamo_types::key::Value;
use dynamo_types::wire::client::{Ancestor, Sibling};

/// Text within a value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Part<'a> {
    pub(super) source: &'a Value,
    pub(super) text: &'a str,
}

impl<'a> Part<'a> {
    /// Other text within the same value.
    pub(super) fn with(self, text: &'a str) -> Self {
        Self { text, ..self }
    }

    /// Shares the bytes of its source.
    pub(super) fn to_value(self) -> Value {
        Value(self.source.0.slice_ref(self.text.as_bytes()))
    }
}

/// What each sibling and each ancestor has at one path, in the order of a [`Lineage`].
#[derive(Debug, Clone)]
pub(super) struct Versions<T> {
    /// The siblings, and then the ancestors.
    pub(super) all: Vec<Option<T>>,
    sibling_count: usize,
}

impl<T> Versions<T> {
    pub(super) fn siblings(&self) -> &[Option<T>] {
        self.all.get(..self.sibling_count).unwrap_or_default()
    }

    /// The oldest is first.
    pub(super) fn ancestors(&self) -> &[Option<T>] {
        self.all.get(self.sibling_count..).unwrap_or_default()
    }

    /// As many versions as these, with other contents.
    pub(super) fn with<U>(&self, all: Vec<Option<U>>) -> Versions<U> {
        Versions { all, sibling_count: self.sibling_count }
    }

    /// Numbers the distinct versions.
    pub(super) fn classes(&self) -> Versions<usize>
    where
        T: PartialEq,
    {
        let first_like = |version: &Option<T>| self.all.iter().position(|other| other == version);
        self.with(self.all.iter().map(|version| version.as_ref().and_then(|_| first_like(version))).collect())
    }
}

impl<T: Copy> Versions<T> {
    pub(super) fn get(&self, index: usize) -> Option<T> {
        self.all.get(index).copied().flatten()
    }

    pub(super) fn present(&self) -> impl Iterator<Item = T> {
        self.all.iter().flatten().copied()
    }

    pub(super) fn map<U>(&self, mut convert: impl FnMut(T) -> Option<U>) -> Versions<U> {
        self.with(self.all.iter().map(|version| version.and_then(&mut convert)).collect())
    }
}

/// The ancestor of each pair of siblings. Both are named by their positions in [`Versions::all`].
#[derive(Debug)]
pub(super) struct Lineage {
    /// The caller's index of each sibling.
    pub(super) indices: Vec<usize>,
    /// How many siblings the caller passed.
    pub(super) total: usize,
    /// A square table.
    pairs: Vec<Option<usize>>,
    /// The distinct ancestors of each sibling.
    ancestors: Vec<Vec<usize>>,
}

impl Lineage {
    /// Sorts the siblings by value, so that their order cannot affect the merge.
    pub(super) fn of<'a>(siblings: &'a [Sibling], ancestors: &'a [Ancestor]) -> (Self, Versions<&'a Value>) {
        let total = siblings.len();
        let mut ancestors = Vec::from_iter(ancestors);
        ancestors.sort_by_key(|ancestor| (ancestor.wall_ms, &ancestor.value));
        let mut pairs = vec![None; total * total];
        for (position, ancestor) in (total..).zip(&ancestors) {
            let valid = ancestor.pairs.iter().filter(|(one, other)| one != other && *one.max(other) < total);
            for cell in valid.flat_map(|(one, other)| [one * total + other, other * total + one]) {
                if let Some(cell) = pairs.get_mut(cell) {
                    *cell = Some(position);
                }
            }
        }
        let values = siblings.iter().map(|sibling| sibling.value.as_ref());
        let all = values.chain(ancestors.iter().map(|ancestor| Some(&ancestor.value))).collect();
        let versions = Versions { all, sibling_count: total };
        let mut order = Vec::from_iter(0..total);
        order.sort_by_key(|sibling| versions.get(*sibling));
        Self { indices: (0..total).collect(), total, pairs, ancestors: Vec::new() }.select(&order, &versions)
    }

    /// Keeps these siblings, in this order, and the ancestors that they have with each other.
    pub(super) fn select<T: Copy>(&self, siblings: &[usize], versions: &Versions<T>) -> (Self, Versions<T>) {
        let row = |one: usize| siblings.iter().map(move |other| self.ancestor(one, *other));
        let table = || siblings.iter().flat_map(|one| row(*one));
        let kept = distinct(table());
        let moved = |ancestor: Option<usize>| Some(siblings.len() + kept.binary_search(&ancestor?).ok()?);
        let lineage = Self {
            indices: siblings.iter().filter_map(|sibling| self.indices.get(*sibling).copied()).collect(),
            total: self.total,
            pairs: table().map(moved).collect(),
            ancestors: siblings.iter().map(|one| distinct(row(*one).map(moved))).collect(),
        };
        let all = siblings.iter().chain(&kept).map(|position| versions.get(*position)).collect();
        (lineage, Versions { all, sibling_count: siblings.len() })
    }

    pub(super) fn siblings(&self) -> std::ops::Range<usize> {
        0..self.indices.len()
    }

    pub(super) fn ancestor(&self, one: usize, other: usize) -> Option<usize> {
        self.pairs.get(one * self.indices.len() + other).copied().flatten()
    }

    pub(super) fn ancestors_of(&self, sibling: usize) -> &[usize] {
        self.ancestors.get(sibling).map_or(&[], Vec::as_slice)
    }

    /// Whether it has no ancestor with some other sibling.
    pub(super) fn lacks_ancestor(&self, sibling: usize) -> bool {
        self.siblings().any(|other| other != sibling && self.ancestor(sibling, other).is_none())
    }
}

fn distinct(ancestors: impl Iterator<Item = Option<usize>>) -> Vec<usize> {
    let mut ancestors: Vec<_> = ancestors.flatten().collect();
    ancestors.sort_unstable();
    ancestors.dedup();
    ancestors
}
