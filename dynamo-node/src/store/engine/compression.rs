//! LZ4 compression of objects and hints, from store format 6 on.
//!
//! Older releases can read neither compressed tables nor keyspace options that name LZ4, and a new node
//! learns its cluster's format only after it has opened the store. So every database starts uncompressed.
//! fjall cannot change the options of a keyspace: they are rewritten here while the database is closed.

use std::path::Path;

use lsm_tree::coding::Encode;
use lsm_tree::{AbstractTree, CompressionType, Config, SequenceNumberCounter};

use super::database::Database;
use crate::store::format::layout::Space;

/// The index holds mostly hashes, which do not compress.
pub(super) const SPACES: [Space; 2] = [Space::Objects, Space::Hints];

/// LZ4 finds repetition only within a block, and a point read decompresses a whole block.
const BLOCK_BYTES: u32 = 8 * 1024;

/// Whether new tables are compressed.
pub(super) fn is_enabled(database: &Database) -> bool {
    let policy = |space| &database.space(space).config.data_block_compression_policy;
    SPACES.into_iter().all(|space| **policy(space) == [CompressionType::Lz4])
}

/// Atomically sets the stored options of keyspaces to LZ4 on every level. The database must be closed.
pub(super) fn rewrite_options(database: &Path, keyspace_ids: &[u64]) -> lsm_tree::Result<()> {
    let (next, visible) = (SequenceNumberCounter::default(), SequenceNumberCounter::default());
    let options = Config::new(database.join("keyspaces/0"), next.clone(), visible).open()?;
    next.set(options.get_highest_seqno().map_or(0, |highest| highest + 1));
    let policies = [
        ("data_block_compression_policy", CompressionType::Lz4.encode_into_vec()),
        ("data_block_size_policy", BLOCK_BYTES.to_le_bytes().to_vec()),
    ];
    for id in keyspace_ids {
        for (name, value) in &policies {
            // A policy is a count followed by one value per level. The last value also covers deeper levels.
            let key = [b"c".as_slice(), &id.to_be_bytes(), name.as_bytes()].concat();
            options.insert(key, [&[1], value.as_slice()].concat(), next.next());
        }
    }
    options.flush_active_memtable(0)
}
