//! Where every row lies: three keyspaces, and the keys in them.
//!
//! | keyspace | key | row |
//! |---|---|---|
//! | `objects` | token 16, bucket 8, key | record |
//! | `hints` | owner 8, token 16, bucket 8, key | record, or a mark |
//! | `index` | `l`, leaf 4 | the leaf's sum, 16 |
//! | `index` | `c`, token 16, bucket 8, key | what the conflict index says of the key |
//! | `index` | `g`, token 16, bucket 8, key | what of the record could be reaped |
//! | `index` | `s`, token 16, bucket 8, key | a record that was set aside, and when |
//! | `index` | `e`, partition 4 | the partition's reap epoch, 8, and whether there were leftovers, 1 |
//! | `index` | `a`, sequence 4 | an actor that release 0.1 drew, only read: partition 4, actor 8, start 8 |
//! | `index` | `r`, range 1 | how many records a range of the ring holds, 8, and how many bytes they have, 8 |
//! | `index` | `t`, place 2 | from format 5 on: an entry of the `ledger`, which holds over `l` and `r` |
//! | `index` | `m`, name | what there is one of: the start, the declared state |
//!
//! Few keyspaces, since each costs a file set and a flush of its own. Numbers are big-endian, so that rows lie in the
//! order of the ring. What the rows look like, `form` says.

use std::ops::Bound;

use byteview::ByteView;
use dynamo_core::row::Row;
use dynamo_core::store::Damaged;
use fjall::Slice;
use shared::id::{BucketId, NodeId};
use shared::key::Key;
use shared::token::PartitionId;
use smallvec::SmallVec;

/// A keyspace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Space {
    Objects,
    Hints,
    Index,
}

impl Space {
    pub(super) const ALL: [Self; 3] = [Self::Objects, Self::Hints, Self::Index];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Objects => "objects",
            Self::Hints => "hints",
            Self::Index => "index",
        }
    }
}

/// What begins the keys of one kind in the index.
pub(super) const LEAF: &[u8] = b"l";
pub(super) const CONFLICT: &[u8] = b"c";
pub(super) const GARBAGE: &[u8] = b"g";
pub(super) const QUARANTINE: &[u8] = b"s";
pub(super) const EPOCH: &[u8] = b"e";
pub(super) const ACTOR: &[u8] = b"a";
pub(super) const RANGE: &[u8] = b"r";
pub(super) const LEDGER: &[u8] = b"t";

/// What there is one of.
pub(super) const BOOT: &[u8] = b"mboot";
pub(super) const KEPT: &[u8] = b"mkept";

/// A key that no row has in any keyspace.
pub(super) const UNUSED: &[u8] = &[0];

/// The key of an object, and the tail of a hint's.
pub(super) fn row_key(row: &Row) -> Vec<u8> {
    key_after(&[], row)
}

/// The same as the engine keeps it, without a copy in between.
pub(super) fn row_slice(row: &Row) -> Slice {
    ByteView::fused(&front(row), row.key().as_bytes()).into()
}

/// The same for a read: a short one takes no allocation.
pub(super) fn sought_key(row: &Row) -> SmallVec<[u8; 128]> {
    let mut key = SmallVec::from_slice(&front(row));
    key.extend_from_slice(row.key().as_bytes());
    key
}

fn front(row: &Row) -> [u8; 24] {
    let mut front = [0; 24];
    let (token, bucket) = front.split_at_mut(16);
    token.copy_from_slice(&row.token().0.to_be_bytes());
    bucket.copy_from_slice(&row.bucket().0.to_be_bytes());
    front
}

/// The key of a hint.
pub(super) fn hint_key(owner: NodeId, row: &Row) -> Vec<u8> {
    key_after(&owner.0.to_be_bytes(), row)
}

/// The key of a row in the conflict index.
pub(super) fn conflict_key(row: &Row) -> Vec<u8> {
    key_after(CONFLICT, row)
}

/// The key of a row in the index of what could be reaped.
pub(super) fn garbage_key(row: &Row) -> Vec<u8> {
    key_after(GARBAGE, row)
}

/// The key of what was set aside of a row.
pub(super) fn quarantine_key(row: &Row) -> Vec<u8> {
    key_after(QUARANTINE, row)
}

/// The key of a partition's reap epoch.
pub(super) fn epoch_key(partition: PartitionId) -> Vec<u8> {
    [EPOCH, &partition.0.to_be_bytes()].concat()
}

/// The key of a leaf.
pub(super) fn leaf_key(leaf: u32) -> Vec<u8> {
    [LEAF, &leaf.to_be_bytes()].concat()
}

/// The key of the sizes of some neighbouring ranges.
pub(super) fn ranges_key(row: u8) -> Vec<u8> {
    [RANGE, &[row]].concat()
}

/// The key of a place in the ledger.
pub(super) fn ledger_key(place: u16) -> Vec<u8> {
    [LEDGER, &place.to_be_bytes()].concat()
}

/// All keys of one kind in the index.
pub(super) fn keys_of(kind: &[u8]) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    (Bound::Included(kind.to_vec()), beyond(kind))
}

/// The key of a row under a prefix.
pub(super) fn key_after(prefix: &[u8], row: &Row) -> Vec<u8> {
    let (token, bucket) = (row.token().0.to_be_bytes(), row.bucket().0.to_be_bytes());
    [prefix, &token, &bucket, row.key().as_bytes()].concat()
}

/// Where the keys end that begin with a prefix.
pub(super) fn beyond(prefix: &[u8]) -> Bound<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(byte) = end.pop() {
        if let Some(next) = byte.checked_add(1) {
            end.push(next);
            return Bound::Excluded(end);
        }
    }
    Bound::Unbounded
}

/// The row that an object's key names. Its token is computed anew, so that a changed key is found out.
pub(super) fn parse_row_key(bytes: &[u8]) -> Result<Row, Damaged> {
    let parse = || {
        let (token, rest) = bytes.split_first_chunk()?;
        let (bucket, key) = rest.split_first_chunk()?;
        let row = Row::new(BucketId(u64::from_be_bytes(*bucket)), Key::copy_of(key).ok()?);
        (row.token().0 == u128::from_be_bytes(*token)).then_some(row)
    };
    parse().ok_or_else(|| Damaged(format!("a key of {} bytes names no row", bytes.len())))
}

/// The owner that a hint's key names, and the rest of it.
pub(super) fn split_owner(bytes: &[u8]) -> Result<(NodeId, &[u8]), Damaged> {
    let split = bytes.split_first_chunk();
    let (owner, row) = split.ok_or_else(|| Damaged("a hint's key names no owner".to_owned()))?;
    Ok((NodeId(u64::from_be_bytes(*owner)), row))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(bucket: u64, key: &str) -> Row {
        Row::new(BucketId(bucket), Key::new(key.to_owned()).unwrap())
    }

    #[test]
    fn keys_are_read_back_and_lie_in_the_order_of_their_rows() {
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
    fn a_key_with_a_flipped_bit_or_cut_short_names_no_row() {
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
    fn what_begins_with_a_prefix_ends_before_the_next() {
        assert_eq!(beyond(b"c"), Bound::Excluded(b"d".to_vec()));
        assert_eq!(beyond(&[7, 0xff, 0xff]), Bound::Excluded(vec![8]));
        assert_eq!((beyond(&[0xff; 8]), beyond(&[])), (Bound::Unbounded, Bound::Unbounded));
    }
}
