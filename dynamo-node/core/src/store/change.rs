//! The row changes of one operation, written as one atomic batch.

use std::sync::{Arc, LazyLock};

use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use shared::id::NodeId;
use shared::token::{PartitionId, Token};
use shared::wire::conflict::ConflictNote;

use super::types::{PurgeEpoch, QuarantineEntry};
use super::view::HintBody;
use crate::record::{Encoded, Garbage, Record, RecordHash};
use crate::row::Row;

/// log2 of the number of Merkle leaves, which is the same for every Q (rule P15). 2^18 leaves take 4 MiB, and
/// have 38 keys each at ten million keys. A partition's leaves are contiguous, like its rows.
pub const LEAF_BITS: u32 = 18;

pub const LEAVES: u32 = 1 << LEAF_BITS;

/// The leaf that a token falls into.
pub fn leaf_of(token: Token) -> u32 {
    u32::try_from(token.0 >> (u128::BITS - LEAF_BITS)).unwrap_or(u32::MAX)
}

/// The first and the last token of a leaf.
pub fn leaf_ends(leaf: u32) -> (Token, Token) {
    let shift = u128::BITS - LEAF_BITS;
    let first = u128::from(leaf) << shift;
    (Token(first), Token(first | (u128::MAX >> LEAF_BITS)))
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
