//! Unflushed: which objects may lie in a memtable, so that a read of any other goes straight to the tables.
//!
//! Tables have filters, and memtables have none. Searching them for a key that is not there is most of what the read before a new
//! key's write costs.

use std::sync::{PoisonError, RwLock};

use fjall::{AbstractTree, SeqNo, Slice};
use lsm_tree::AnyTree;
use lsm_tree::table::filter::standard_bloom::Builder as Bloom;

/// How many bits a filter has. A memtable holds some tens of thousands of keys, or half a million small ones.
const BITS: u64 = 1 << 21;

/// Filters over the keys of one keyspace's memtables. They may say yes of a key that is not there, and never no of one that is.
pub(super) struct Unflushed(RwLock<Filters>);

struct Filters {
    /// The memtable that was written to when keys were last noted.
    memtable: u64,
    /// Keys that lie in it, or in an earlier one.
    active: Filter,
    /// Keys of earlier ones, until all of those are flushed.
    sealed: Option<Filter>,
}

/// A key as filters know it, those of tables too.
#[derive(Clone, Copy)]
pub(super) struct KeyHash(u64);

struct Filter(Box<[u64]>);

impl Unflushed {
    /// For a tree that was just opened. Any key may be among what the journals have brought back.
    pub(super) fn of(tree: &AnyTree) -> Self {
        let memtable = tree.active_memtable();
        let sealed = (tree.sealed_memtable_count() > 0).then(|| Filter::new(u64::MAX));
        let active = Filter::new(if memtable.is_empty() { 0 } else { u64::MAX });
        Self(RwLock::new(Filters { memtable: memtable.id(), active, sealed }))
    }

    /// These keys were written. Until this returns, a read may miss them.
    pub(super) fn note(&self, tree: &AnyTree, keys: &[KeyHash]) {
        let filters = &mut *self.0.write().unwrap_or_else(PoisonError::into_inner);
        let memtable = tree.active_memtable().id();
        if std::mem::replace(&mut filters.memtable, memtable) != memtable {
            let mut sealed = std::mem::replace(&mut filters.active, Filter::new(0));
            sealed.unite(filters.sealed.as_ref());
            filters.sealed = Some(sealed);
        }
        // Asked last: whatever was sealed above is counted here, or is in a table.
        filters.sealed.take_if(|_| tree.sealed_memtable_count() == 0);
        keys.iter().for_each(|&key| filters.active.add(key));
    }

    /// What the tree has under a key.
    pub(super) fn get(&self, tree: &AnyTree, key: &[u8]) -> Result<Option<Slice>, lsm_tree::Error> {
        let hash = KeyHash::of(key);
        if self.may_hold(hash) {
            return tree.get(key, SeqNo::MAX);
        }
        // From the newest table to the oldest, as the engine does it.
        let version = tree.current_version();
        let runs = version.iter_levels().flat_map(|level| level.iter());
        for table in runs.filter_map(|run| run.get_for_key(key)) {
            if let Some(row) = table.get(key, SeqNo::MAX, hash.0)? {
                return Ok((!row.is_tombstone()).then_some(row.value));
            }
        }
        Ok(None)
    }

    fn may_hold(&self, key: KeyHash) -> bool {
        let Filters { active, sealed, .. } = &*self.0.read().unwrap_or_else(PoisonError::into_inner);
        active.may_hold(key) || sealed.as_ref().is_some_and(|sealed| sealed.may_hold(key))
    }
}

impl KeyHash {
    pub(super) fn of(key: &[u8]) -> Self {
        Self(Bloom::get_hash(key))
    }

    /// Its word of a filter, and its bit there.
    fn place(self) -> (usize, u64) {
        (usize::try_from(self.0 % BITS / 64).unwrap_or_default(), 1 << (self.0 % 64))
    }
}

impl Filter {
    fn new(word: u64) -> Self {
        Self((0..BITS / 64).map(|_| word).collect())
    }

    fn add(&mut self, key: KeyHash) {
        let (word, bit) = key.place();
        self.0.get_mut(word).into_iter().for_each(|word| *word |= bit);
    }

    fn unite(&mut self, other: Option<&Self>) {
        let words = other.into_iter().flat_map(|other| &other.0);
        self.0.iter_mut().zip(words).for_each(|(word, other)| *word |= other);
    }

    fn may_hold(&self, key: KeyHash) -> bool {
        let (word, bit) = key.place();
        self.0.get(word).is_none_or(|word| word & bit != 0)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use fjall::PersistMode;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::super::config::StoreConfig;
    use super::super::engine::{Engine, Rows};
    use super::super::layout::Space;
    use super::*;

    #[derive(Debug, Clone)]
    enum Step {
        Write(u8, Option<u8>),
        Seal,
        Flush,
        Merge,
        Reopen,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            8 => (0..6_u8, any::<Option<u8>>()).prop_map(|(key, value)| Step::Write(key, value)),
            3 => Just(Step::Seal),
            2 => Just(Step::Flush),
            1 => Just(Step::Merge),
            1 => Just(Step::Reopen),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn a_read_finds_the_last_write_wherever_it_lies(steps in vec(step(), 40)) {
            let dir = tempfile::tempdir().unwrap();
            // Without workers, memtables stay sealed until a step flushes them.
            let open = || Engine::try_open(dir.path(), &StoreConfig::default(), 0).unwrap();
            let (mut engine, mut written) = (open(), BTreeMap::new());
            for step in steps {

                match step {
                    Step::Write(key, value) => {
                        let value = value.map(|value| Slice::from([value]));
                        written.insert(key, value.clone());
                        let rows = Rows::from([((Space::Objects, Slice::from([key])), value)]);
                        engine.commit(rows, PersistMode::Buffer).unwrap();
                    }
                    Step::Seal => drop(engine.seal_memtables().unwrap()),
                    Step::Flush => { let tree = engine.tree(Space::Objects); tree.flush(&tree.get_flush_lock(), 0).unwrap(); }
                    Step::Merge => engine.merge_whole(Space::Objects).unwrap(),
                    Step::Reopen => {
                        drop(engine);
                        engine = open();
                    }
                }
                for key in 0..6 {
                    let found = engine.get(Space::Objects, &[key]).unwrap();
                    prop_assert_eq!(found, written.get(&key).cloned().flatten(), "key {}", key);
                }
            }
        }
    }
}
