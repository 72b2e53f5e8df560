//! Changes the stored options of keyspaces, which fjall cannot do. The database must be closed.

use std::path::Path;

use lsm_tree::{AbstractTree, Config, SeqNo, SequenceNumberCounter};

/// A keyspace id, the name of one of its policies, and the encoded value for each level. The last value also covers deeper levels.
pub(super) type Policy = (u64, &'static str, Vec<Vec<u8>>);

/// Atomically stores the policies. It writes nothing if they are already set.
pub(super) fn set(database: &Path, policies: impl IntoIterator<Item = Policy>) -> lsm_tree::Result<()> {
    let (next, visible) = (SequenceNumberCounter::default(), SequenceNumberCounter::default());
    let options = Config::new(database.join("keyspaces/0"), next.clone(), visible).open()?;
    next.set(options.get_highest_seqno().map_or(0, |highest| highest + 1));
    let mut has_changed = false;
    for (id, name, levels) in policies {
        let key = [b"c".as_slice(), &id.to_be_bytes(), name.as_bytes()].concat();
        let value =
            [vec![u8::try_from(levels.len()).expect("at most seven levels")], levels.concat()].concat();
        if options.get(&key, SeqNo::MAX)?.as_deref() != Some(value.as_slice()) {
            options.insert(key, value, next.next());
            has_changed = true;
        }
    }
    if has_changed { options.flush_active_memtable(0) } else { Ok(()) }
}
