//! LZ4 compression of objects and hints.

use fjall::config::{BlockSizePolicy, CompressionPolicy};
use fjall::{CompressionType, KeyspaceCreateOptions};

use crate::store::format::layout::Space;

/// The index holds mostly hashes, which do not compress.
pub(super) const SPACES: [Space; 2] = [Space::Objects, Space::Hints];

/// LZ4 finds repetition only within a block, and a point read decompresses a whole block.
pub(super) const BLOCK_BYTES: u32 = 8 * 1024;

/// Completes the options of a new keyspace.
pub(super) fn configure(space: Space, options: KeyspaceCreateOptions) -> KeyspaceCreateOptions {
    if !SPACES.contains(&space) {
        return options.data_block_compression_policy(CompressionPolicy::disabled());
    }
    options
        .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4))
        .data_block_size_policy(BlockSizePolicy::all(BLOCK_BYTES))
}
