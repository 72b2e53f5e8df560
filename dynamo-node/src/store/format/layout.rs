//! The key layout. Sizes are in bytes, and integers are big-endian so that keys sort in ring order.
//!
//! | Keyspace | Key | Value |
//! |---|---|---|
//! | `objects` | token 16, bucket 8, key | record |
//! | `hints` | owner 8, token 16, bucket 8, key | record, or a mark that refers to the local object |
//! | `index` | `c`, token 16, bucket 8, key | conflict summary |
//! | `index` | `g`, token 16, bucket 8, key | what garbage collection can remove |
//! | `index` | `k`, bucket 8, segment 2, key | from format 7: summary of the record; empty if that is corrupt |
//! | `index` | `j` | how many segments of `k` are complete, 2 |
//! | `index` | `s`, token 16, bucket 8, key | quarantined record |
//! | `index` | `e`, partition 4 | purge epoch 8, leftovers flag 1 |
//! | `index` | `a`, sequence 4 | written by release 0.1 only: partition 4, actor 8, incarnation 8 |
//! | `index` | `l`, leaf 4 | Merkle leaf 16 |
//! | `index` | `r`, group 1 | for each of 32 ranges: records 8, bytes 8 |
//! | `index` | `t`, slot 2 | from format 5: leaf log entry, which overrides `l` and `r` |
//! | `index` | `u` | from format 8: how the last batch changed the usage counters |
//! | `index` | `m`, name | the incarnation; the node state with the cluster metadata |
//!
//! There are few keyspaces because each has its own files and flushes.

use std::ops::Bound;

use byteview::ByteView;
use dynamo_core::record::row::Row;
use dynamo_core::store::Corrupt;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::token::{PartitionId, Token};
use smallvec::SmallVec;

/// A keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Space {
    Objects,
    Hints,
    Index,
}

impl Space {
    pub(crate) const ALL: [Self; 3] = [Self::Objects, Self::Hints, Self::Index];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Objects => "objects",
            Self::Hints => "hints",
            Self::Index => "index",
        }
    }
}

/// Key prefixes in the index.
pub(crate) const LEAF: &[u8] = b"l";
pub(crate) const CONFLICT: &[u8] = b"c";
pub(crate) const GARBAGE: &[u8] = b"g";
pub(crate) const KEY: &[u8] = b"k";
pub(crate) const QUARANTINE: &[u8] = b"s";
pub(crate) const EPOCH: &[u8] = b"e";
pub(crate) const ACTOR: &[u8] = b"a";
pub(crate) const RANGE: &[u8] = b"r";
pub(crate) const LEAF_LOG: &[u8] = b"t";

/// Singleton keys.
pub(crate) const BOOT: &[u8] = b"mboot";
pub(crate) const KEPT: &[u8] = b"mkept";
pub(crate) const USAGE_LOG: &[u8] = b"u";
pub(crate) const KEYS_BUILT: &[u8] = b"j";

/// The key index divides the ring into 2^10 segments. Finding a prefix takes a seek in each, and returning keys in ring order
/// takes sorting those of one.
const SEGMENT_BITS: u32 = 10;
pub(crate) const SEGMENTS: u16 = 1 << SEGMENT_BITS;

/// A key that no row has in any keyspace.
pub(crate) const UNUSED: &[u8] = &[0];

/// The key of an object, and the tail of a hint's.
pub(crate) fn row_key(row: &Row) -> Vec<u8> {
    key_after(&[], row)
}

/// Like [`row_key`], in the engine's buffer type.
pub(crate) fn row_slice(row: &Row) -> ByteView {
    ByteView::fused(&front(row), row.key().as_bytes())
}

/// Like [`row_key`], without allocating for short keys.
pub(crate) fn lookup_key(row: &Row) -> SmallVec<u8, 128> {
    let mut key = SmallVec::from(front(row));
    key.extend_from_slice_copy(row.key().as_bytes());
    key
}

fn front(row: &Row) -> [u8; 24] {
    let mut front = [0; 24];
    let (token, bucket) = front.split_at_mut(16);
    token.copy_from_slice(&row.token().0.to_be_bytes());
    bucket.copy_from_slice(&row.bucket().0.to_be_bytes());
    front
}

pub(crate) fn hint_key(owner: NodeId, row: &Row) -> Vec<u8> {
    key_after(&owner.0.to_be_bytes(), row)
}

pub(crate) fn conflict_key(row: &Row) -> Vec<u8> {
    key_after(CONFLICT, row)
}

pub(crate) fn garbage_key(row: &Row) -> Vec<u8> {
    key_after(GARBAGE, row)
}

pub(crate) fn quarantine_key(row: &Row) -> Vec<u8> {
    key_after(QUARANTINE, row)
}

pub(crate) fn segment_of(token: Token) -> u16 {
    u16::try_from(token.0 >> (u128::BITS - SEGMENT_BITS)).unwrap_or(u16::MAX)
}

pub(crate) fn segment_start(segment: u16) -> Token {
    Token(u128::from(segment) << (u128::BITS - SEGMENT_BITS))
}

/// The length of an entry of the key index, without the key.
const KEY_FRONT_BYTES: usize = 11;

/// An entry of the key index, or the start of those with a prefix.
pub(crate) fn key_entry(bucket: BucketId, segment: u16, key: &[u8]) -> ByteView {
    let [high, low] = segment.to_be_bytes();
    let mut front = [0; KEY_FRONT_BYTES];
    let parts = KEY.iter().copied().chain(bucket.0.to_be_bytes()).chain([high, low]);
    front.iter_mut().zip(parts).for_each(|(byte, part)| *byte = part);
    ByteView::fused(&front, key)
}

pub(crate) fn key_entry_of(row: &Row) -> ByteView {
    key_entry(row.bucket(), segment_of(row.token()), row.key().as_bytes())
}

/// The segment and key of an entry of the key index. `None` for other rows of the index.
pub(crate) fn split_key_entry(entry: &[u8]) -> Option<(u16, &[u8])> {
    let (&[.., high, low], key) = entry.split_first_chunk::<KEY_FRONT_BYTES>()?;
    entry.starts_with(KEY).then_some((u16::from_be_bytes([high, low]), key))
}

pub(crate) fn epoch_key(partition: PartitionId) -> Vec<u8> {
    [EPOCH, &partition.0.to_be_bytes()].concat()
}

pub(crate) fn leaf_key(leaf: u32) -> Vec<u8> {
    [LEAF, &leaf.to_be_bytes()].concat()
}

pub(crate) fn ranges_key(row: u8) -> Vec<u8> {
    [RANGE, &[row]].concat()
}

pub(crate) fn leaf_log_key(place: u16) -> Vec<u8> {
    [LEAF_LOG, &place.to_be_bytes()].concat()
}

/// The range of keys with a prefix.
pub(crate) fn keys_of(kind: &[u8]) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    (Bound::Included(kind.to_vec()), beyond(kind))
}

/// The key of a row under a prefix.
pub(crate) fn key_after(prefix: &[u8], row: &Row) -> Vec<u8> {
    let token = row.token().0.to_be_bytes();
    let bucket = row.bucket().0.to_be_bytes();
    [prefix, &token, &bucket, row.key().as_bytes()].concat()
}

/// The upper bound of the keys with a prefix.
pub(crate) fn beyond(prefix: &[u8]) -> Bound<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(byte) = end.pop() {
        if let Some(next) = byte.checked_add(1) {
            end.push(next);
            return Bound::Excluded(end);
        }
    }
    Bound::Unbounded
}

/// Parses an object key. Recomputing the token detects a corrupt key.
pub(crate) fn parse_row_key(bytes: &[u8]) -> Result<Row, Corrupt> {
    let parse = || {
        let (token, rest) = bytes.split_first_chunk()?;
        let (bucket, key) = rest.split_first_chunk()?;
        let row = Row::new(BucketId(u64::from_be_bytes(*bucket)), Key::copy_of(key).ok()?);
        (row.token().0 == u128::from_be_bytes(*token)).then_some(row)
    };
    parse().ok_or_else(|| Corrupt(format!("invalid key of {} bytes", bytes.len())))
}

/// Splits a hint key into its owner and the object key.
pub(crate) fn split_owner(bytes: &[u8]) -> Result<(NodeId, &[u8]), Corrupt> {
    let split = bytes.split_first_chunk();
    let (owner, row) = split.ok_or_else(|| Corrupt("truncated hint key".to_owned()))?;
    Ok((NodeId(u64::from_be_bytes(*owner)), row))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(bucket: u64, key: &str) -> Row {
        Row::new(BucketId(bucket), Key::new(key.to_owned()).unwrap())
    }

    #[test]
    fn keys_round_trip_and_sort_in_row_order() {
        let mut rows: Vec<Row> = (0..200).map(|n| row(n % 3, &format!("key{}", n / 3))).collect();
        rows.sort();
        let keys: Vec<Vec<u8>> = rows.iter().map(row_key).collect();
        assert!(keys.is_sorted());
        for (row, key) in rows.iter().zip(&keys) {
            assert_eq!(parse_row_key(key).as_ref(), Ok(row));
            let hint = hint_key(NodeId(7), row);
            assert_eq!(split_owner(&hint), Ok((NodeId(7), key.as_slice())));
        }
    }

    #[test]
    fn corrupt_and_truncated_keys_are_rejected() {
        let key = row_key(&row(1, "cart"));
        for bit in 0..key.len() * 8 {
            let mut flipped = key.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(parse_row_key(&flipped).is_err(), "bit {bit} of the key");
        }
        let hint = hint_key(NodeId(1), &row(1, "k"));
        for length in 0..hint.len() {
            let row = split_owner(&hint[..length]).and_then(|(_, row)| parse_row_key(row));
            assert!(row.is_err(), "{length} bytes of a hint's");
        }
    }

    #[test]
    fn a_prefix_range_ends_before_the_next_prefix() {
        assert_eq!(beyond(b"c"), Bound::Excluded(b"d".to_vec()));
        assert_eq!(beyond(&[7, 0xff, 0xff]), Bound::Excluded(vec![8]));
        assert_eq!((beyond(&[0xff; 8]), beyond(&[])), (Bound::Unbounded, Bound::Unbounded));
    }
}
