//! The row changes of one operation, written as one atomic batch.

use std::sync::{Arc, LazyLock};

use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
pub use dynamo_types::token::{LEAF_BITS, leaf_ends, leaf_of};
use dynamo_types::wire::conflict::ConflictNote;

use super::types::{PurgeEpoch, QuarantineEntry};
use super::view::HintBody;
use crate::record::row::Row;
use crate::record::{Encoded, Garbage, Record, RecordHash};

pub const LEAVES: u32 = 1 << LEAF_BITS;

/// A leaf's value as it is sent; `None` if it is empty.
pub fn short_leaf(value: u128) -> Option<u64> {
    Some(RecordHash(value).shortened()).filter(|&short| short != 0)
}

/// One row's contribution to its leaf, which is the sum of them mod 2^128.
///
/// The token is hashed too, so that swapping two rows' records changes the sum.
pub fn leaf_share(row: &Row, record: RecordHash) -> u128 {
    static CONTEXT: LazyLock<ContextKey> =
        LazyLock::new(|| hash_derive_key_context("dynamo 2026 leaf: token, record hash"));
    let mut hasher = blake3::Hasher::new_from_context_key(&CONTEXT);
    hasher.update(&row.token().0.to_be_bytes()).update(&record.0.to_be_bytes());
    u128::from_be_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

/// A change to one row. All changes of an operation form one atomic batch, in any order.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// Inserts or replaces an object.
    Object {
        row: Row,
        /// The whole new record.
        record: Arc<Record>,
        /// `record` in its stored encoding.
        encoded: Encoded,
        /// The size of the replaced record ([`Stored::bytes`](super::view::Stored)). `None`: the row is new.
        replaces: Option<u64>,
    },
    /// Deletes an object, readable or not.
    Gone {
        row: Row,
        /// The size of the deleted record.
        bytes: u64,
    },
    /// Adds to a Merkle leaf, mod 2^128.
    Leaf {
        leaf: u32,
        /// The row's new contribution minus its old one.
        delta: u128,
    },
    /// Updates the conflict index.
    Conflict {
        row: Row,
        /// `None` removes the entry.
        note: Option<ConflictNote>,
    },
    /// Updates the garbage index.
    Garbage {
        row: Row,
        /// `None` removes the entry.
        garbage: Option<Garbage>,
    },
    /// Sets a partition's purge epoch.
    Epoch { partition: PartitionId, epoch: PurgeEpoch },
    /// Updates the quarantine.
    QuarantineEntry {
        row: Row,
        /// `None` removes the entry.
        entry: Option<QuarantineEntry>,
    },
    /// Stores or deletes a hint.
    Hint {
        owner: NodeId,
        row: Row,
        /// `None` deletes the hint.
        body: Option<HintBody>,
        /// Whether there was a hint before.
        existed: bool,
    },
}
