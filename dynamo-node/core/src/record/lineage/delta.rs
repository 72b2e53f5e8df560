//! Describes one value as a few changes to another. Unlike compression with a dictionary, it has no window, and its
//! cost stays small for a large value.

use bytes::Bytes;
use dynamo_types::key::{VALUE_BYTES_MAX, Value};
use dynamo_types::wire::protocol::{decode_plain, encode_plain};
use serde::{Deserialize, Serialize};

/// A shorter copy would save nothing.
const COPY_MIN: usize = 4;

/// How far the candidates for a copy are compared. That keeps repetitive values from taking quadratic time.
const COMPARED_MAX: usize = 1024;

/// How much of the unchanged start and end is indexed too, since a removed item resembles its neighbours.
const MARGIN: usize = 256;

const ANCHORS_MAX: usize = 1 << 15;

/// Some new bytes, followed by a part of the base.
#[derive(Serialize, Deserialize)]
struct Step {
    literal: Bytes,
    /// Where the part starts, relative to where it would if the new bytes replaced as many old ones.
    shift: isize,
    length: usize,
}

/// A part of the target that is also in the base.
#[derive(Debug, Clone, Copy, Default)]
struct Match {
    at: usize,
    from: usize,
    length: usize,
}

/// The delta that turns `base` into `target`, unless it is longer than `bytes_max`.
pub(super) fn encode(base: &Value, target: &Value, bytes_max: usize) -> Option<Bytes> {
    let found = matches(base.as_bytes(), target.as_bytes(), bytes_max)?;
    if found.delta_bytes_min(target.len()) > bytes_max {
        return None;
    }
    let mut steps = Vec::with_capacity(found.matches.len());
    let mut last = Match::default();
    for next in found.matches {
        let literal = target.0.slice(last.at + last.length..next.at);
        let shift = next.from.checked_signed_diff(last.from + last.length + literal.len())?;
        steps.push(Step { literal, shift, length: next.length });
        last = next;
    }
    let delta = encode_plain(&steps);
    (delta.len() <= bytes_max).then_some(delta)
}

/// The target of a delta. `None` if the delta does not fit this base.
pub(super) fn decode(base: &Value, delta: &[u8]) -> Option<Value> {
    let mut target = Vec::with_capacity(base.len() + delta.len());
    let mut from = 0_usize;
    for Step { literal, shift, length } in decode_plain::<Vec<Step>>("delta", delta).ok()? {
        from = (from + literal.len()).checked_add_signed(shift)?;
        target.extend_from_slice(&literal);
        target.extend_from_slice(base.as_bytes().get(from..)?.get(..length)?);
        from += length;
        if target.len() > VALUE_BYTES_MAX {
            return None;
        }
    }
    Some(target.into())
}

/// Matches in the order of the target. The last one ends with it. `None` as soon as the delta is clearly too long.
fn matches(base: &[u8], target: &[u8], bytes_max: usize) -> Option<Found> {
    let prefix = common_prefix(base, target);
    let suffix = common_suffix(base.get(prefix..)?, target.get(prefix..)?);
    let index = Index::of(base, prefix.saturating_sub(MARGIN), base.len() - suffix.saturating_sub(MARGIN));
    // A match is found at most this far after its start.
    let reach = 8 * index.stride + index.width;
    let end = target.len() - suffix;
    let mut found = Found::default();
    found.push(Match { at: 0, from: 0, length: prefix });
    let mut at = prefix;
    while at < end {
        let last = found.matches.last().copied().unwrap_or_default();
        let unmatched = at - last.at - last.length;
        let resumed = last.from + last.length;
        // After replaced bytes, after inserted ones, and after the last change of length.
        let nearby = [resumed + unmatched, resumed, (base.len() + at).saturating_sub(target.len())];
        // One of these positions is an anchor. Without it, similar items would match one by one.
        let offsets = if unmatched == 0 { index.stride } else { 1 };
        let indexed =
            (0..offsets).filter_map(|offset| index.find(target.get(at + offset..)?)?.checked_sub(offset));
        let rest = target.get(at..)?;
        if let Some(from) = longest(base, rest, nearby.into_iter().chain(indexed)) {
            let (before, after) = base.split_at(from);
            let back = common_suffix(before, target.get(at.saturating_sub(COMPARED_MAX + reach)..at)?);
            let length = common_prefix(after, rest);
            found.push(Match { at: at - back, from: from - back, length: back + length });
            at += length;
        } else {
            // An odd step still meets every stride's anchors.
            at += if unmatched < reach { 1 } else { 7 };
        }
        if found.delta_bytes_min(at) > bytes_max + COMPARED_MAX.min(bytes_max) + reach {
            return None;
        }
    }
    let at = end.max(found.matches.last().map_or(0, |last| last.at + last.length));
    let length = target.len() - at;
    if length > 0 || found.matches.last().map_or(0, |last| last.at + last.length) < at {
        found.matches.push(Match { at, from: base.len() - length, length });
        found.bytes += length;
    }
    Some(found)
}

/// The position in `base` that matches most of `rest`.
fn longest(base: &[u8], rest: &[u8], candidates: impl Iterator<Item = usize>) -> Option<usize> {
    let start = rest.first_chunk::<COPY_MIN>()?;
    let compared = rest.get(..COMPARED_MAX).unwrap_or(rest);
    let mut best = None;
    let mut best_length = 0;
    for from in candidates {
        let candidate = base.get(from..).unwrap_or_default();
        if candidate.first_chunk() == Some(start) {
            let length = common_prefix(candidate, compared);
            if length > best_length {
                best = Some(from);
                best_length = length;
            }
        }
    }
    best
}

/// The matches so far, and their total length.
#[derive(Default)]
struct Found {
    matches: Vec<Match>,
    bytes: usize,
}

impl Found {
    /// The least size of the delta for the target up to `end`. A step takes three bytes besides its literal.
    fn delta_bytes_min(&self, end: usize) -> usize {
        end - self.bytes + 3 * self.matches.len()
    }

    /// Adds a match, which takes over what it overlaps.
    fn push(&mut self, next: Match) {
        while let Some(covered) = self.matches.pop_if(|last| last.at >= next.at) {
            self.bytes -= covered.length;
        }
        if let Some(last) = self.matches.last_mut() {
            let overlap = (last.at + last.length).saturating_sub(next.at);
            last.length -= overlap;
            self.bytes -= overlap;
        }
        if next.length > 0 {
            self.matches.push(next);
            self.bytes += next.length;
        }
    }
}

/// Finds evenly spaced positions of the base, its *anchors*, by the bytes that start there.
struct Index {
    /// Each slot has an anchor plus one, or zero.
    slots: Vec<u32>,
    stride: usize,
    /// How many bytes are hashed. A long value needs more to tell its parts apart.
    width: usize,
}

impl Index {
    fn of(base: &[u8], start: usize, end: usize) -> Self {
        let length = end - start;
        let width = if length <= 2048 { 8 } else { 32 };
        let stride = (length / ANCHORS_MAX).max(width / 2).next_power_of_two();
        let mut index = Self { slots: vec![0; (2 * length / stride).next_power_of_two()], stride, width };
        for anchor in (start..end).step_by(stride) {
            let slot = base.get(anchor..).and_then(|bytes| index.slot_of(bytes));
            if let Some(slot) = slot.and_then(|slot| index.slots.get_mut(slot)) {
                *slot = u32::try_from(anchor + 1).unwrap_or_default();
            }
        }
        index
    }

    fn slot_of(&self, bytes: &[u8]) -> Option<usize> {
        let mut hash = 0_u64;
        for word in bytes.get(..self.width)?.as_chunks().0 {
            hash = (hash.rotate_left(29) ^ u64::from_le_bytes(*word)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        }
        Some(usize::try_from(hash >> 44).ok()? & (self.slots.len() - 1))
    }

    /// An anchor that may start with the same bytes.
    fn find(&self, bytes: &[u8]) -> Option<usize> {
        (*self.slots.get(self.slot_of(bytes)?)? as usize).checked_sub(1)
    }
}

fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    let blocks = one.as_chunks::<16>().0.iter().zip(other.as_chunks::<16>().0);
    let whole = 16 * blocks.take_while(|(one, other)| one == other).count();
    let bytes = one.iter().skip(whole).zip(other.iter().skip(whole));
    whole + bytes.take_while(|(one, other)| one == other).count()
}

fn common_suffix(one: &[u8], other: &[u8]) -> usize {
    let blocks = one.as_rchunks::<16>().1.iter().rev().zip(other.as_rchunks::<16>().1.iter().rev());
    let whole = 16 * blocks.take_while(|(one, other)| one == other).count();
    let bytes = one.iter().rev().skip(whole).zip(other.iter().rev().skip(whole));
    whole + bytes.take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Few distinct bytes give many misleading matches.
        #[test]
        fn a_delta_rebuilds_its_target(
            base in prop_oneof![vec(0..3_u8, 0..40), vec(0..3_u8, 0..3_000), vec(any::<u8>(), 0..3_000)],
            edits in vec((any::<prop::sample::Index>(), 0..300_usize, vec(0..3_u8, 0..300)), 0..5),
        ) {
            let mut target = base.clone();
            for (at, removed, added) in edits {
                let at = at.index(target.len() + 1);
                target.splice(at..target.len().min(at + removed), added);
            }
            let [base, target] = [base, target].map(Value::from);
            let delta = encode(&base, &target, 1 << 20).unwrap();
            prop_assert_eq!(decode(&base, &delta), Some(target));
        }

        #[test]
        fn any_delta_is_safe_to_decode(delta in vec(any::<u8>(), 0..24)) {
            let target = decode(&Value::from("milk"), &delta);
            prop_assert!(target.is_none_or(|target| target.len() <= 4 * delta.len()));
        }
    }

    /// Items of one width put every difference at the same distance from an anchor.
    #[test]
    fn distant_edits_of_similar_items_take_few_bytes_at_any_size() {
        for count in [8, 400, 4_000, 200_000] {
            let list = |skipped: &[usize], total: usize| {
                let items = (0..count).filter(|item| !skipped.contains(item));
                let items = items.map(|item| {
                    format!(r#"{{"sku":"{item:07}","qty":1,"name":"an item that is like the rest"}}"#)
                });
                Value::from(format!(
                    r#"{{"items":[{}],"total":{total}}}"#,
                    items.collect::<Vec<_>>().join(",")
                ))
            };
            let base = list(&[count / 2], 99);
            let target = list(&[1, count - 2], 100);
            let delta = encode(&base, &target, 256).unwrap();
            assert!(delta.len() < 100, "{} bytes for {count} items", delta.len());
            assert_eq!(decode(&base, &delta), Some(target));
        }
    }
}
