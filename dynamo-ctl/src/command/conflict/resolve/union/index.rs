//! What a union knows about its result so far. With it, adding a sibling takes time in proportion to that sibling.

use std::collections::{BTreeMap, HashMap};

use crate::command::conflict::json::Json;

/// The values of the fields that identify an item.
pub(super) type ItemId = Vec<Option<String>>;

/// The index of one value. It is built when the value is first merged.
#[derive(Default)]
pub(super) struct Index {
    /// The position and the index of each field of an object, by the identity of its name.
    pub(super) fields: HashMap<String, (usize, Self)>,
    pub(super) items: Items,
}

/// The index of an array, which may lag behind items that were appended.
#[derive(Default)]
pub(super) struct Items {
    identities: Vec<String>,
    counts: HashMap<String, usize>,
    /// By the names of the identifying fields.
    lookups: BTreeMap<Vec<String>, Lookup>,
}

#[derive(Default)]
struct Lookup {
    indexed: usize,
    positions: HashMap<ItemId, Vec<usize>>,
}

/// What is left of two arrays when equal items have cancelled each other.
pub(super) struct Surplus {
    /// How often the newer array has each item.
    newer_counts: HashMap<String, usize>,
    /// For each item of the newer array, whether it is left.
    pub(super) is_new: Vec<bool>,
    pub(super) has_older: bool,
}

impl Items {
    pub(super) fn compare(&mut self, older: &[Json<'_>], newer: &[Json<'_>]) -> Surplus {
        for identity in older.iter().skip(self.identities.len()).map(Json::identity) {
            *self.counts.entry(identity.clone()).or_default() += 1;
            self.identities.push(identity);
        }
        let mut newer_counts = HashMap::<String, usize>::new();
        let mut is_new = Vec::new();
        for identity in newer.iter().map(Json::identity) {
            let in_older = self.counts.get(&identity).copied().unwrap_or(0);
            let in_newer = newer_counts.entry(identity).or_default();
            *in_newer += 1;
            is_new.push(*in_newer > in_older);
        }
        let cancelled = is_new.iter().filter(|is_new| !**is_new).count();
        Surplus { newer_counts, is_new, has_older: older.len() > cancelled }
    }

    /// The last item with this id that is left of the older array, and how many of all its items have the id.
    pub(super) fn find(
        &mut self,
        older: &[Json<'_>],
        surplus: &Surplus,
        names: &[String],
        id: &ItemId,
    ) -> Option<(usize, usize)> {
        let lookup = self.lookups.entry(names.to_vec()).or_default();
        for (position, item) in older.iter().enumerate().skip(lookup.indexed) {
            if let Some(id) = item.item_id(names) {
                lookup.positions.entry(id).or_default().push(position);
            }
        }
        lookup.indexed = older.len();
        let is_left = |position: &usize| {
            let identity = self.identities.get(*position);
            identity.is_some_and(|identity| self.counts.get(identity) > surplus.newer_counts.get(identity))
        };
        let positions = lookup.positions.get(id)?;
        Some((positions.iter().copied().rfind(is_left)?, positions.len()))
    }

    /// Records that an item was replaced with one that has the same id under `names`.
    pub(super) fn replace(&mut self, position: usize, item: &Json<'_>, names: &[String]) {
        let Some(identity) = self.identities.get_mut(position) else { return };
        self.counts.entry(identity.clone()).and_modify(|count| *count -= 1);
        *identity = item.identity();
        *self.counts.entry(identity.clone()).or_default() += 1;
        self.lookups.retain(|other, _| other == names);
    }
}
