//! Survey: what can be told from objects alone, counted anew for a part of the ring: its Merkle leaves, its sizes, its places in the
//! indexes. Only for where something was lost: everything else keeps these up with each change.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};

use dynamo_core::store::TokenRange;
use dynamo_core::store::change::{LEAVES, leaf_ends, leaf_of, leaf_share};
use fjall::Slice;
use shared::token::Token;
use shared::wire::protocol::encode_plain;

use super::blocks::Unreadable;
use super::engine::{Engine, Rows};
use super::form;
use super::layout::{self, Space};
use super::sizes::RangeSize;

/// What the objects of a part of the ring add up to.
pub(super) struct Survey {
    /// Those that are not zero.
    pub(super) leaves: BTreeMap<u32, u128>,
    pub(super) size: RangeSize,
}

/// The arc from the first leaf that another touches to the last one.
pub(super) fn whole_leaves(arc: TokenRange) -> TokenRange {
    TokenRange { first: leaf_ends(leaf_of(arc.first)).0, last: leaf_ends(leaf_of(arc.last)).1 }
}

/// Keys of objects, or of rows of the index of that kind.
fn keys(kind: &[u8], arc: TokenRange) -> (Bound<Vec<u8>>, Bound<Vec<u8>>) {
    let key = |token: Token| [kind, token.0.to_be_bytes().as_slice()].concat();
    let end = arc
        .last
        .0
        .checked_add(1)
        .map_or_else(|| layout::beyond(kind), |end| Bound::Excluded(key(Token(end))));
    (Bound::Included(key(arc.first)), end)
}

/// Counts committed objects; a damaged one counts as what it should be.
pub(super) fn count(engine: &Engine, arc: TokenRange) -> fjall::Result<Survey> {
    let mut survey = Survey { leaves: BTreeMap::new(), size: RangeSize::default() };
    for guard in engine.space(Space::Objects).range(keys(&[], arc)) {
        let (key, value) = guard.into_inner()?;
        let (Ok(row), Ok(hash)) = (layout::parse_row_key(&key), form::decode_hash(&value)) else { continue };
        let leaf = survey.leaves.entry(leaf_of(row.token())).or_default();
        *leaf = leaf.wrapping_add(leaf_share(&row, hash));
        survey.size.records += 1;
        survey.size.bytes += form::record_bytes(value.len());
    }
    survey.leaves.retain(|_, sum| *sum != 0);
    Ok(survey)
}

/// Takes away the places that objects of an arc have in the indexes of conflicts and of garbage.
pub(super) fn stale_places(engine: &Engine, arc: TokenRange) -> fjall::Result<Rows> {
    let mut rows = Rows::new();
    for kind in [layout::CONFLICT, layout::GARBAGE] {
        for guard in engine.space(Space::Index).range(keys(kind, arc)) {
            rows.insert((Space::Index, guard.key()?), None);
        }
    }
    Ok(rows)
}

/// The places that objects of an arc should have there. Reads every object.
pub(super) fn places(engine: &Engine, arc: TokenRange) -> fjall::Result<Rows> {
    let mut rows = Rows::new();
    for guard in engine.space(Space::Objects).range(keys(&[], arc)) {
        let (key, value) = guard.into_inner()?;
        let (Ok(row), Ok(record)) = (layout::parse_row_key(&key), form::decode_record(&value)) else {
            continue;
        };
        if let Some(note) = record.conflict() {
            let note = Slice::from(encode_plain(&note).as_ref());
            rows.insert((Space::Index, layout::conflict_key(&row).into()), Some(note));
        }
        if let Some(garbage) = record.garbage() {
            let garbage = Slice::from(encode_plain(&garbage).as_ref());
            rows.insert((Space::Index, layout::garbage_key(&row).into()), Some(garbage));
        }
    }
    Ok(rows)
}

/// The front of a key, filled up with zeros.
fn padded<const LENGTH: usize>(key: &[u8]) -> [u8; LENGTH] {
    let mut bytes = [0; LENGTH];
    bytes.iter_mut().zip(key).for_each(|(byte, of_key)| *byte = *of_key);
    bytes
}

/// The arc between two keys that begin with tokens.
pub(super) fn arc_of(first: &[u8], last: &[u8]) -> TokenRange {
    let token = |key| Token(u128::from_be_bytes(padded(key)));
    TokenRange { first: token(first), last: token(last) }
}

/// Of a block of the index the keys of one kind, without what names it: from where to where. `None`: there are none.
pub(super) fn part_of(block: &Unreadable, kind: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let (first, last) = (block.first(), &block.last);
    let from = match first.strip_prefix(kind) {
        Some(rest) => rest.to_vec(),
        None if *first < *kind => Vec::new(),
        None => return None,
    };
    let to = match last.strip_prefix(kind) {
        Some(rest) => rest.to_vec(),
        None if **last > *kind => vec![u8::MAX; 16],
        None => return None,
    };
    Some((from, to))
}

/// The arc whose rows of a kind may have been in a block of the index.
pub(super) fn arc_in(block: &Unreadable, kind: &[u8]) -> Option<TokenRange> {
    part_of(block, kind).map(|(from, to)| arc_of(&from, &to))
}

/// The leaves that may have been in a block of the index.
pub(super) fn leaves_in(block: &Unreadable) -> Option<RangeInclusive<u32>> {
    let (from, to) = part_of(block, layout::LEAF)?;
    Some(u32::from_be_bytes(padded(&from))..=u32::from_be_bytes(padded(&to)).min(LEAVES - 1))
}

/// One of the equal ranges of the ring by which sizes are told.
pub(super) fn arc_of_range(range: u8) -> TokenRange {
    let first = u128::from(range) << (u128::BITS - u8::BITS);
    TokenRange { first: Token(first), last: Token(first | (u128::MAX >> u8::BITS)) }
}

/// How many rows of a kind the index has.
pub(super) fn count_kind(engine: &Engine, kind: &[u8]) -> fjall::Result<u64> {
    let index = engine.space(Space::Index);
    let rows = index.range(layout::keys_of(kind));
    rows.map(|guard| guard.key().map(|_| 1)).sum()
}
