//! Recomputes leaves, sizes and index entries for a token range, after corruption.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{LEAVES, leaf_ends, leaf_of, leaf_share};
use dynamo_types::token::Token;
use dynamo_types::wire::protocol::encode_plain;

use crate::store::engine::blocks::CorruptBlock;
use crate::store::engine::{Engine, EngineResult, Rows};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::RangeSize;

/// The totals of a token range.
pub(crate) struct Recount {
    /// The non-zero leaves.
    pub(crate) leaves: BTreeMap<u32, u128>,
    pub(crate) size: RangeSize,
}

/// Widens a range to leaf boundaries.
pub(crate) fn whole_leaves(arc: TokenRange) -> TokenRange {
    TokenRange { first: leaf_ends(leaf_of(arc.first)).0, last: leaf_ends(leaf_of(arc.last)).1 }
}

/// The keys of a token range under a prefix.
fn keys(kind: &[u8], arc: TokenRange) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    let key = |token: Token| [kind, token.0.to_be_bytes().as_slice()].concat();
    let end = arc
        .last
        .0
        .checked_add(1)
        .map_or_else(|| layout::beyond(kind), |end| Bound::Excluded(key(Token(end))));
    (Bound::Included(key(arc.first)), end)
}

/// Sums the committed objects, using their stored hashes.
pub(crate) fn count(engine: &Engine, arc: TokenRange) -> EngineResult<Recount> {
    let mut recount = Recount { leaves: BTreeMap::new(), size: RangeSize::default() };
    for entry in engine.range(Space::Objects, keys(&[], arc)) {
        let (key, value) = entry?;
        let (Ok(row), Ok(hash)) = (layout::parse_row_key(&key), encoding::decode_hash(&value)) else {
            continue;
        };
        let leaf = recount.leaves.entry(leaf_of(row.token())).or_default();
        *leaf = leaf.wrapping_add(leaf_share(&row, hash));
        recount.size.records += 1;
        recount.size.bytes += encoding::record_bytes(value.len());
    }
    recount.leaves.retain(|_, sum| *sum != 0);
    Ok(recount)
}

/// Tombstones for the conflict and garbage entries of a range.
pub(crate) fn stale_entries(engine: &Engine, arc: TokenRange) -> EngineResult<Rows> {
    let mut rows = Rows::new();
    for kind in [layout::CONFLICT, layout::GARBAGE] {
        for entry in engine.range(Space::Index, keys(kind, arc)) {
            rows.insert((Space::Index, entry?.0), None);
        }
    }
    Ok(rows)
}

/// Derives the conflict and garbage entries of a range from its objects.
pub(crate) fn index_entries(engine: &Engine, arc: TokenRange) -> EngineResult<Rows> {
    let mut rows = Rows::new();
    for entry in engine.range(Space::Objects, keys(&[], arc)) {
        let (key, value) = entry?;
        let (Ok(row), Ok(record)) = (layout::parse_row_key(&key), encoding::decode_record(&value)) else {
            continue;
        };
        rows.extend(
            entries_of(&row, &record).map(|(key, value)| ((Space::Index, key.into()), Some(value.into()))),
        );
    }
    Ok(rows)
}

/// The keys and values of a record's conflict and garbage entries.
pub(super) fn entries_of(row: &Row, record: &Record) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    let conflict = record.conflict().map(|note| (layout::conflict_key(row), encode_plain(&note).to_vec()));
    let garbage = record.garbage().map(|note| (layout::garbage_key(row), encode_plain(&note).to_vec()));
    conflict.into_iter().chain(garbage)
}

/// The first bytes of a key, padded with zeros.
fn padded<const LENGTH: usize>(key: &[u8]) -> [u8; LENGTH] {
    let mut bytes = [0; LENGTH];
    bytes.iter_mut().zip(key).for_each(|(byte, of_key)| *byte = *of_key);
    bytes
}

/// The token range between two object keys.
pub(crate) fn arc_of(first: &[u8], last: &[u8]) -> TokenRange {
    let token = |key| Token(u128::from_be_bytes(padded(key)));
    TokenRange { first: token(first), last: token(last) }
}

/// The key range of an index block within a prefix, with the prefix stripped. `None` if they do not overlap.
pub(crate) fn part_of(block: &CorruptBlock, kind: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let first = block.first();
    let last = block.last();
    let from = match first.strip_prefix(kind) {
        Some(rest) => rest.to_vec(),
        None if first < kind => Vec::new(),
        None => return None,
    };
    let to = match last.strip_prefix(kind) {
        Some(rest) => rest.to_vec(),
        None if last > kind => vec![u8::MAX; 16],
        None => return None,
    };
    Some((from, to))
}

/// The token range that an index block may have covered under a prefix.
pub(crate) fn arc_in(block: &CorruptBlock, kind: &[u8]) -> Option<TokenRange> {
    part_of(block, kind).map(|(from, to)| arc_of(&from, &to))
}

/// The leaves that may have been in a block of the index.
pub(crate) fn leaves_in(block: &CorruptBlock) -> Option<RangeInclusive<u32>> {
    let (from, to) = part_of(block, layout::LEAF)?;
    Some(u32::from_be_bytes(padded(&from))..=u32::from_be_bytes(padded(&to)).min(LEAVES - 1))
}

/// The tokens of one of the 256 size ranges.
pub(crate) fn tokens_of_range(range: u8) -> TokenRange {
    let first = u128::from(range) << (u128::BITS - u8::BITS);
    TokenRange { first: Token(first), last: Token(first | (u128::MAX >> u8::BITS)) }
}

/// Counts the index rows with a prefix.
pub(crate) fn count_kind(engine: &Engine, kind: &[u8]) -> EngineResult<u64> {
    let rows = engine.range(Space::Index, layout::keys_of(kind));
    rows.map(|entry| entry.map(|_| 1)).sum()
}
