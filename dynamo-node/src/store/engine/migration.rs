//! Turns on compression in a database from format 4 or 5, whose releases cannot read it.
//!
//! fjall reads a keyspace's options only when it opens, so this happens at the first start in a newer format.

use std::path::Path;

use lsm_tree::CompressionType;
use lsm_tree::coding::Encode;

use super::compression::{BLOCK_BYTES, SPACES};
use super::options::{self, by_level};
use super::{EngineResult, catch_panic};

/// Compresses all future tables. The database must be closed. It is atomic, and writes nothing if compression is on.
pub(crate) fn enable_compression(database: &Path) -> EngineResult<()> {
    catch_panic(|| set_compression(database, CompressionType::Lz4, BLOCK_BYTES))
}

pub(super) fn set_compression(
    database: &Path,
    compression: CompressionType,
    block_bytes: u32,
) -> EngineResult<()> {
    let Some(ids) = options::keyspace_ids(database) else { return Ok(()) };
    let policies = |&id: &u64| {
        [
            (id, "data_block_compression_policy", by_level(&[&compression.encode_into_vec()])),
            (id, "data_block_size_policy", by_level(&[&block_bytes.to_le_bytes()])),
        ]
    };
    let compressed = SPACES.iter().filter_map(|space| ids.get(space.name()));
    Ok(options::set(database, compressed.flat_map(policies))?)
}
