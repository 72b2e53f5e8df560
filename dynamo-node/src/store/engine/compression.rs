//! LZ4 compression of objects and hints, from store format 6 on.
//!
//! Older releases can read neither compressed tables nor keyspace options that name LZ4, and a new node
//! learns its cluster's format only after it has opened the store. So every database starts uncompressed.

use std::path::Path;

use lsm_tree::CompressionType;
use lsm_tree::coding::Encode;

use super::database::Database;
use super::options::{self, by_level};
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
    let policies = |&id: &u64| {
        [
            (id, "data_block_compression_policy", by_level(&[&CompressionType::Lz4.encode_into_vec()])),
            (id, "data_block_size_policy", by_level(&[&BLOCK_BYTES.to_le_bytes()])),
        ]
    };
    options::set(database, keyspace_ids.iter().flat_map(policies))
}
