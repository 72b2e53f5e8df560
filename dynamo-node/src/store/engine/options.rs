//! Changes the stored options of keyspaces, which fjall cannot do. The database must be closed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use lsm_tree::{AbstractTree, Config, SeqNo, SequenceNumberCounter};

use super::strategy::{WORKERS_TABLE_BYTES, workers_threshold};
use super::{EngineResult, manifest, partitioning};
use crate::store::format::layout::Space;

/// A keyspace id, the name of one of its options, and the encoded value.
pub(super) type Setting = (u64, &'static str, Vec<u8>);

/// Encodes an option that has a value for each level. The last value also covers deeper levels.
pub(super) fn by_level(levels: &[&[u8]]) -> Vec<u8> {
    [vec![u8::try_from(levels.len()).expect("at most seven levels")], levels.concat()].concat()
}

/// The directory of a keyspace. Opening one without `current` would create an empty keyspace.
fn existing(database: &Path, id: u64) -> Option<PathBuf> {
    Some(database.join(format!("keyspaces/{id}"))).filter(|dir| dir.join("current").exists())
}

/// The ids of the keyspaces by name; `None` for a new database.
pub(super) fn keyspace_ids(database: &Path) -> Option<BTreeMap<&'static str, u64>> {
    manifest::read_keyspace_ids(&existing(database, 0)?)
}

/// Gives an existing database the options of a new one. All releases can open the result.
pub(super) fn update(database: &Path, cache_bytes: u64) -> EngineResult<()> {
    let Some(ids) = keyspace_ids(database) else { return Ok(()) };
    let mut settings = Vec::new();
    for space in Space::ALL {
        if let Some(&id) = ids.get(space.name())
            && let Some(dir) = existing(database, id)
        {
            settings.extend(partitioning::settings(id, &dir, cache_bytes)?);
            settings.push((id, "leveled_l0_threshold", vec![workers_threshold(space)]));
            settings.push((id, "leveled_target_size", WORKERS_TABLE_BYTES.to_le_bytes().into()));
        }
    }
    Ok(set(database, settings)?)
}

/// Atomically stores the settings. It writes nothing if they are already set.
pub(super) fn set(database: &Path, settings: impl IntoIterator<Item = Setting>) -> lsm_tree::Result<()> {
    let next = SequenceNumberCounter::default();
    let visible = SequenceNumberCounter::default();
    let options = Config::new(database.join("keyspaces/0"), next.clone(), visible).open()?;
    next.set(options.get_highest_seqno().map_or(0, |highest| highest + 1));
    let mut has_changed = false;
    for (id, name, value) in settings {
        let key = [b"c".as_slice(), &id.to_be_bytes(), name.as_bytes()].concat();
        if options.get(&key, SeqNo::MAX)?.as_deref() != Some(value.as_slice()) {
            options.insert(key, value, next.next());
            has_changed = true;
        }
    }
    if has_changed { options.flush_active_memtable(0) } else { Ok(()) }
}
