//! Recent: objects as they were last read or written, so that what is wanted again is neither looked up, nor decoded, nor hashed.
//!
//! Behind the overlays and before the database: what was read is put in, and follows what a lane applies to it. A row that is not here may
//! still be on the disk. What is damaged there is taken out, so that it is found to be damaged, and refilled.

use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_core::row::Row;
use foldhash::HashMap;

use super::overlay::LaidObject;

/// What an object takes beside its bytes: its row, its clock, the maps that hold them.
const OVERHEAD_BYTES: u64 = 512;

/// How many bytes of memory a decoded record has for each of its encoding.
const DECODED: u64 = 2;

/// The objects of one lane.
#[derive(Default)]
pub(super) struct Recent {
    bytes_max: u64,
    state: Mutex<Generations>,
}

/// What was used since the last generation began, and what was used in the one before it. When the new one has half of the room, the
/// old one goes.
#[derive(Default)]
struct Generations {
    new: HashMap<Row, LaidObject>,
    old: HashMap<Row, LaidObject>,
    new_bytes: u64,
    /// Counts what may have changed an object.
    changes: u64,
}

/// A look that found nothing, and when that was: what is read from the database then may be put in unless something changed meanwhile.
pub(super) struct Missed(u64);

impl Recent {
    /// Holds so many bytes at most; with none it holds nothing.
    pub(super) fn new(bytes_max: u64) -> Self {
        Self { bytes_max, state: Mutex::default() }
    }

    /// An object, if it is here.
    pub(super) fn get(&self, row: &Row) -> Result<LaidObject, Missed> {
        let mut state = self.lock();
        if let Some(object) = state.new.get(row) {
            return Ok(object.clone());
        }
        let Some((row, object)) = state.old.remove_entry(row) else { return Err(Missed(state.changes)) };
        self.insert(&mut state, row, object.clone());
        Ok(object)
    }

    /// What the database has, which was asked after a look had found nothing.
    pub(super) fn fill(&self, missed: &Missed, row: &Row, object: &LaidObject) {
        let mut state = self.lock();
        if state.changes == missed.0 {
            self.insert(&mut state, row.clone(), object.clone());
        }
    }

    /// What was applied takes the place of what is here; `None`: the object is gone, or may not be what is here. One that nobody has asked for
    /// is not put in: most of what is written is not wanted again soon.
    pub(super) fn put(&self, row: &Row, object: Option<&LaidObject>) {
        let mut state = self.lock();
        state.changes += 1;
        // In place where it can be: a key that is overwritten would otherwise end generation after generation.
        let (Generations { new, new_bytes, .. }, half) = (&mut *state, self.bytes_max / 2);
        if let Some((here, object)) = new.get_mut(row).zip(object) {
            let bytes = *new_bytes + DECODED * object.bytes - DECODED * here.bytes;
            if bytes <= half {
                (*here, *new_bytes) = (object.clone(), bytes);
                return;
            }
        }
        let was_here = [state.new.remove(row), state.old.remove(row)].into_iter().any(|here| here.is_some());
        if let Some(object) = object.filter(|_| was_here) {
            self.insert(&mut state, row.clone(), object.clone());
        }
    }

    /// Objects were lost on the disk.
    pub(super) fn clear(&self) {
        let mut state = self.lock();
        *state = Generations { changes: state.changes + 1, ..Generations::default() };
    }

    fn insert(&self, state: &mut Generations, row: Row, object: LaidObject) {
        let bytes = OVERHEAD_BYTES + DECODED * object.bytes;
        if bytes > self.bytes_max / 2 {
            state.new.remove(&row);
            return;
        }
        if state.new_bytes + bytes > self.bytes_max / 2 {
            state.old = std::mem::take(&mut state.new);
            state.new_bytes = 0;
        }
        // One that replaces another is counted again: a generation may end early, never late.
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

    use dynamo_core::record::{Record, RecordHash};
    use shared::id::BucketId;
    use shared::key::Key;

    use super::*;

    fn row(number: u32) -> Row {
        Row::new(BucketId(1), Key::new(number.to_string()).unwrap())
    }

    /// One that is told from others by its hash.
    fn object(hash: u128, bytes: u64) -> LaidObject {
        LaidObject { record: Arc::new(Record::default()), hash: RecordHash(hash), bytes }
    }

    /// As a lane does that writes an object after having looked for it.
    fn write(recent: &Recent, number: u32, object: &LaidObject) {
        if let Err(missed) = recent.get(&row(number)) {
            recent.fill(&missed, &row(number), object);
        }
        recent.put(&row(number), Some(object));
    }

    fn held(recent: &Recent, number: u32) -> Option<u128> {
        recent.get(&row(number)).ok().map(|object| object.hash.0)
    }

    #[test]
    fn what_is_used_stays_and_what_is_not_makes_room() {
        let recent = Recent::new(8 * (OVERHEAD_BYTES + DECODED * 100));
        for number in 0..100 {
            write(&recent, number, &object(u128::from(number), 100));
            assert_eq!(held(&recent, 0), Some(0), "it is used all the time");
        }
        let left = (0..100).filter(|number| held(&recent, *number).is_some()).count();
        assert!((2..=8).contains(&left), "{left}");
    }

    #[test]
    fn an_object_too_large_for_it_takes_the_place_of_nothing_but_its_own_past() {
        let recent = Recent::new(10_000);
        write(&recent, 1, &object(1, 10));
        write(&recent, 2, &object(2, 10));
        write(&recent, 1, &object(3, 1_000_000));
        assert_eq!((held(&recent, 1), held(&recent, 2)), (None, Some(2)));
        assert_eq!(held(&Recent::new(0), 1), None);
    }

    #[test]
    fn what_was_read_before_a_change_is_not_put_in_after_it() {
        let recent = Recent::new(10_000);
        let Err(missed) = recent.get(&row(1)) else { panic!("it is empty") };
        write(&recent, 1, &object(2, 10));
        recent.fill(&missed, &row(1), &object(1, 10));
        assert_eq!(held(&recent, 1), Some(2));
        let Err(missed) = recent.get(&row(3)) else { panic!("it was never put in") };
        recent.clear();
        recent.fill(&missed, &row(3), &object(3, 10));
        assert_eq!((held(&recent, 1), held(&recent, 3)), (None, None));
    }
}
