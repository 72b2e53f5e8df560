//! The row cache: decoded objects, between the overlay and the engine.
//!
//! Reads fill it and writes update it. A row found corrupt on disk is evicted, so that it gets repaired.
//!
//! Lookups in a shard or on either pool fill the row cache, unless the key is written meanwhile. So hinted handoff loads an
//! object once, both to send it and to delete its hint. The block cache keeps indexes and filters in preference to values
//! that were read from the disk only once.

use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use foldhash::HashMap;

use super::overlay::CachedObject;

/// The estimated fixed memory cost of an entry, with its key and its slot in the map.
const OVERHEAD_BYTES: u64 = 256 + size_of::<Record>() as u64;

/// The estimated ratio of decoded to encoded size.
const DECODED: u64 = 2;

/// A write prevents only the fills of its own stripe of rows, so that most survive the wait for a slow disk.
const STRIPES: u16 = 1_024;

/// The estimated memory of a cached object. A typed entry takes several times its encoded size.
fn weight(object: &CachedObject) -> u64 {
    OVERHEAD_BYTES + DECODED * object.bytes + size_of_val(object.record.entries()) as u64
}

/// The cache of one shard.
pub(crate) struct RowCache {
    bytes_max: u64,
    state: Mutex<Generations>,
}

/// Approximates LRU. When the new generation reaches half the capacity, it replaces the old one.
#[derive(Default)]
struct Generations {
    new: HashMap<Row, CachedObject>,
    old: HashMap<Row, CachedObject>,
    new_bytes: u64,
    /// Counts writes and invalidations, for each stripe.
    changes: Vec<u64>,
}

impl Generations {
    fn changes(&mut self, row: &Row) -> &mut u64 {
        let [.., high, low] = row.token().0.to_be_bytes();
        let stripe = u16::from_be_bytes([high, low]) % STRIPES;
        self.changes.get_mut(usize::from(stripe)).expect("one for each stripe")
    }
}

/// A cache miss. It allows a later fill, unless a write comes in between.
pub(crate) struct Missed(u64);

impl RowCache {
    /// A capacity of zero disables the cache.
    pub(crate) fn new(bytes_max: u64) -> Self {
        let empty = Generations { changes: vec![0; STRIPES.into()], ..Generations::default() };
        Self { bytes_max, state: Mutex::new(empty) }
    }

    pub(crate) fn get(&self, row: &Row) -> Result<CachedObject, Missed> {
        let mut state = self.lock();
        if let Some(object) = state.new.get(row) {
            return Ok(object.clone());
        }
        let Some((row, object)) = state.old.remove_entry(row) else {
            return Err(Missed(*state.changes(row)));
        };
        self.insert(&mut state, row, object.clone());
        Ok(object)
    }

    /// Caches the result of the read that followed a miss.
    pub(crate) fn fill(&self, missed: &Missed, row: &Row, object: &CachedObject) {
        let mut state = self.lock();
        if *state.changes(row) == missed.0 {
            self.insert(&mut state, row.clone(), object.clone());
        }
    }

    /// Updates a cached row, or evicts it on `None`. Uncached rows are not added, since most writes are not
    /// read soon.
    pub(crate) fn put(&self, row: &Row, object: Option<&CachedObject>) {
        let mut state = self.lock();
        *state.changes(row) += 1;
        // Update in place, or a hot key would keep rotating the generations.
        let Generations { new, new_bytes, .. } = &mut *state;
        let half = self.bytes_max / 2;
        if let Some((here, object)) = new.get_mut(row).zip(object) {
            let bytes = *new_bytes + weight(object) - weight(here);
            if bytes <= half {
                *here = object.clone();
                *new_bytes = bytes;
                return;
            }
        }
        let was_here = [state.new.remove(row), state.old.remove(row)].into_iter().any(|here| here.is_some());
        if was_here && let Some(object) = object {
            self.insert(&mut state, row.clone(), object.clone());
        }
    }

    /// Evicts everything.
    pub(crate) fn clear(&self) {
        let mut state = self.lock();
        let changes = state.changes.iter().map(|count| count + 1).collect();
        *state = Generations { changes, ..Generations::default() };
    }

    fn insert(&self, state: &mut Generations, row: Row, object: CachedObject) {
        let bytes = weight(&object);
        if bytes > self.bytes_max / 2 {
            state.new.remove(&row);
            return;
        }
        if state.new_bytes + bytes > self.bytes_max / 2 {
            state.old = std::mem::take(&mut state.new);
            state.new_bytes = 0;
        }
        // A replacement is counted twice, which can only end a generation early.
        state.new_bytes += bytes;
        state.new.insert(row, object);
    }

    fn lock(&self) -> MutexGuard<'_, Generations> {
        // Nothing in here panics halfway through a change.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use dynamo_core::record::RecordHash;
    use dynamo_types::id::BucketId;
    use dynamo_types::key::Key;

    use super::*;

    fn row(number: u32) -> Row {
        Row::new(BucketId(1), Key::new(number.to_string()).unwrap())
    }

    /// An object identified by its hash.
    fn object(hash: u128, bytes: u64) -> CachedObject {
        CachedObject { record: Arc::new(Record::default()), hash: RecordHash(hash), bytes }
    }

    /// A read-modify-write, as a shard does it.
    fn write(row_cache: &RowCache, number: u32, object: &CachedObject) {
        if let Err(missed) = row_cache.get(&row(number)) {
            row_cache.fill(&missed, &row(number), object);
        }
        row_cache.put(&row(number), Some(object));
    }

    fn held(row_cache: &RowCache, number: u32) -> Option<u128> {
        row_cache.get(&row(number)).ok().map(|object| object.hash.0)
    }

    #[test]
    fn unused_rows_are_evicted() {
        let row_cache = RowCache::new(8 * (OVERHEAD_BYTES + DECODED * 100));
        for number in 0..100 {
            write(&row_cache, number, &object(u128::from(number), 100));
            assert_eq!(held(&row_cache, 0), Some(0), "it is used all the time");
        }
        let left = (0..100).filter(|number| held(&row_cache, *number).is_some()).count();
        assert!((2..=8).contains(&left), "{left}");
    }

    #[test]
    fn an_oversized_object_evicts_only_its_old_version() {
        let row_cache = RowCache::new(100_000);
        write(&row_cache, 1, &object(1, 10));
        write(&row_cache, 2, &object(2, 10));
        write(&row_cache, 1, &object(3, 1_000_000));
        assert_eq!((held(&row_cache, 1), held(&row_cache, 2)), (None, Some(2)));
        assert_eq!(held(&RowCache::new(0), 1), None);
    }

    #[test]
    fn writes_of_other_rows_do_not_prevent_a_fill() {
        let row_cache = RowCache::new(100_000);
        let Err(missed) = row_cache.get(&row(0)) else { panic!("it is empty") };
        (1..10).for_each(|number| row_cache.put(&row(number), None));
        row_cache.fill(&missed, &row(0), &object(1, 10));
        assert_eq!(held(&row_cache, 0), Some(1));
    }

    #[test]
    fn a_stale_read_is_not_cached() {
        let row_cache = RowCache::new(100_000);
        let Err(missed) = row_cache.get(&row(1)) else { panic!("it is empty") };
        write(&row_cache, 1, &object(2, 10));
        row_cache.fill(&missed, &row(1), &object(1, 10));
        assert_eq!(held(&row_cache, 1), Some(2));
        let Err(missed) = row_cache.get(&row(3)) else { panic!("it was never put in") };
        row_cache.clear();
        row_cache.fill(&missed, &row(3), &object(3, 10));
        assert_eq!((held(&row_cache, 1), held(&row_cache, 3)), (None, None));
    }
}
