//! A parser for fjall's journal format.
//!
//! A batch is a start marker, its items, and an end marker with their checksum. Values are stored verbatim
//! and may look like markers, so the parser follows the length fields.

use xxhash_rust::xxh3::{Xxh3, xxh3_64};

const START: u8 = 1;
const ITEM: u8 = 2;
const END: u8 = 3;
const CLEAR: u8 = 4;
const END_MAGIC: &[u8; 4] = b"FJL\x03";

/// The size of the smallest batch.
const BATCH_BYTES_MIN: u64 = 35;

/// The engine panics once its sequence numbers reach 2^63. This leaves room for later writes.
const SEQUENCE_MAX: u64 = (1 << 63) - (1 << 48);

/// Identifies a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct BatchId {
    /// The sequence number. These ascend, with gaps.
    pub(crate) number: u64,
    /// The checksum of the items, or zero if unknown.
    pub(crate) checksum: u64,
}

/// The result of parsing a journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Contents {
    /// The length of the valid prefix.
    pub(crate) valid_bytes: usize,
    /// The sequence number of the last valid batch.
    pub(crate) last: Option<u64>,
    /// Whether the journal spans the known batch without containing it, and so belongs to another store.
    pub(crate) is_foreign: bool,
    pub(crate) rest: Tail,
}

/// What follows the valid prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tail {
    Nothing,
    /// A torn write of one batch. Pages reach the disk in any order, so any part may be missing.
    OneBatch,
    /// More than one batch, so written data was lost.
    MoreThanOne,
}

/// The result of parsing one batch.
enum Found {
    Valid {
        end: usize,
        batch: BatchId,
    },
    /// A complete batch with a wrong checksum.
    BadChecksum {
        end: usize,
    },
    /// Not a batch.
    Invalid,
}

impl Contents {
    /// Parses a journal without its trailing zeros. `known` is a batch that this store wrote, and `before` the
    /// last sequence number in the older journals.
    pub(crate) fn of(bytes: &[u8], known: BatchId, before: Option<u64>) -> Self {
        let mut first = None;
        let mut has_known = false;
        let (valid_bytes, last) = whole(bytes, 0, before, |batch| {
            first = first.or(Some(batch.number));
            has_known |= batch.checksum == known.checksum;
        });
        let should_have = first <= Some(known.number) && Some(known.number) <= last;
        let is_foreign = first.is_some() && known.checksum != 0 && should_have && !has_known;
        let rest = match batch_at(bytes, valid_bytes) {
            _ if valid_bytes == bytes.len() => Tail::Nothing,
            // The batch is truncated.
            None => Tail::OneBatch,
            Some(Found::BadChecksum { end } | Found::Valid { end, .. }) if end == bytes.len() => {
                Tail::OneBatch
            }
            Some(Found::Invalid) if !is_followed(bytes, valid_bytes, last) => Tail::OneBatch,
            Some(_) => Tail::MoreThanOne,
        };
        Self { valid_bytes, last, is_foreign, rest }
    }
}

/// Parses valid batches from an offset. Returns where they end, and the last sequence number.
fn whole(
    bytes: &[u8],
    mut at: usize,
    before: Option<u64>,
    mut each: impl FnMut(BatchId),
) -> (usize, Option<u64>) {
    let mut last = None;
    // No checksum covers the sequence number, so check that it ascends and is in range.
    while let Some(Found::Valid { end, batch }) = batch_at(bytes, at)
        && last.or(before).is_none_or(|last| last < batch.number)
        && batch.number <= SEQUENCE_MAX
    {
        each(batch);
        at = end;
        last = Some(batch.number);
    }
    (at, last)
}

/// Whether a valid batch follows an unparsable one.
///
/// A value may itself contain a journal. So a candidate counts only if its sequence number is plausible and
/// it is followed by another batch or the end.
fn is_followed(bytes: &[u8], from: usize, last: Option<u64>) -> bool {
    let mut at = from + 1;
    while at < bytes.len() {
        let skipped = (at - from) as u64 / BATCH_BYTES_MIN;
        let comes_next = |number: u64| {
            last.is_none_or(|last| (1..=skipped + SEQUENCE_GAP_MAX).contains(&number.wrapping_sub(last)))
        };
        let starts = bytes.get(at) == Some(&START) && number_at(bytes, at).is_some_and(comes_next);
        let (end, found) = if starts { whole(bytes, at, None, |_| {}) } else { (at, None) };
        if found.is_some() && matches!(bytes.get(end), None | Some(&(0 | START))) {
            return true;
        }
        at = end.max(at + 1);
    }
    false
}

/// The largest plausible gap in sequence numbers. Flushes and compactions use some too.
const SEQUENCE_GAP_MAX: u64 = 1_000;

/// The sequence number of the batch at an offset.
fn number_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at + 5..at + 13)?.try_into().map(u64::from_le_bytes).ok()
}

/// Parses the batch at an offset. Returns `None` if it is truncated.
fn batch_at(bytes: &[u8], start: usize) -> Option<Found> {
    let bytes = bytes.get(start..)?;
    let mut rest = bytes;
    if *take(&mut rest)? != [START] {
        return Some(Found::Invalid);
    }
    let count = u32::from_le_bytes(*take(&mut rest)?);
    let number = u64::from_le_bytes(*take(&mut rest)?);
    let items = rest;
    for _ in 0..count {
        match *take(&mut rest)? {
            [ITEM] => {
                let _kind_compression_keyspace: &[u8; 10] = take(&mut rest)?;
                let key_bytes = u16::from_le_bytes(*take(&mut rest)?);
                let _uncompressed: &[u8; 4] = take(&mut rest)?;
                let value_bytes = u32::from_le_bytes(*take(&mut rest)?);
                rest = rest.get(usize::from(key_bytes)..)?.get(value_bytes as usize..)?;
            }
            [CLEAR] => rest = rest.get(8..)?,
            _ => return Some(Found::Invalid),
        }
    }
    let items = items.get(..items.len() - rest.len())?;
    if *take(&mut rest)? != [END] {
        return Some(Found::Invalid);
    }
    let checksum = u64::from_le_bytes(*take(&mut rest)?);
    if take(&mut rest)? != END_MAGIC {
        return Some(Found::Invalid);
    }
    let end = start + bytes.len() - rest.len();
    let batch = BatchId { number, checksum };
    Some(if xxh3_64(items) == checksum { Found::Valid { end, batch } } else { Found::BadChecksum { end } })
}

fn take<'bytes, const N: usize>(rest: &mut &'bytes [u8]) -> Option<&'bytes [u8; N]> {
    let (taken, behind) = rest.split_first_chunk()?;
    *rest = behind;
    Some(taken)
}

/// The journal checksum of uncompressed rows, given as keyspace id, key and value.
pub(crate) fn checksum<'row>(rows: impl Iterator<Item = (u64, &'row [u8], Option<&'row [u8]>)>) -> u64 {
    let mut hasher = Xxh3::new();
    for (keyspace, key, value) in rows {
        let removes = u8::from(value.is_none());
        let value = value.unwrap_or_default();
        // The size limits on keys and values rule out an overflow.
        let key_bytes = u16::try_from(key.len()).unwrap_or(u16::MAX).to_le_bytes();
        let value_bytes = u32::try_from(value.len()).unwrap_or(u32::MAX).to_le_bytes();
        hasher.update(&[ITEM, removes, 0]);
        hasher.update(&keyspace.to_le_bytes());
        [&key_bytes[..], &value_bytes, &value_bytes, key, value].iter().for_each(|part| hasher.update(part));
    }
    hasher.digest()
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNKNOWN: BatchId = BatchId { number: 0, checksum: 0 };

    fn batch(number: u64, values: &[&[u8]]) -> Vec<u8> {
        let mut items = Vec::new();
        for value in values {
            let length = u32::try_from(value.len()).unwrap().to_le_bytes();
            items.extend([&[ITEM, 0, 0][..], &[1, 0, 0, 0, 0, 0, 0, 0], &[3, 0], &length, &length].concat());
            items.extend([b"key", *value].concat());
        }
        let count = u32::try_from(values.len()).unwrap().to_le_bytes();
        let checksum = xxh3_64(&items).to_le_bytes();
        [&[START][..], &count, &number.to_le_bytes(), &items, &[END], &checksum, END_MAGIC].concat()
    }

    fn rest(bytes: &[u8]) -> Tail {
        let written = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        Contents::of(&bytes[..written], UNKNOWN, None).rest
    }

    #[test]
    fn only_the_last_batch_may_be_torn() {
        let first = batch(7, &[b"milk", b"eggs"]);
        let last = batch(12, &[&[b'x'; 40], b"bread"]);
        let first = [batch(5, &[b"flour"]), first].concat();
        let journal = [&first[..], &last].concat();
        assert_eq!(
            Contents::of(&journal, UNKNOWN, None),
            Contents { valid_bytes: journal.len(), last: Some(12), is_foreign: false, rest: Tail::Nothing }
        );
        for cut in first.len() + 1..journal.len() {
            let found = Contents::of(&journal[..cut], UNKNOWN, None);
            let whole =
                Contents { valid_bytes: first.len(), last: Some(7), is_foreign: false, rest: Tail::OneBatch };
            assert_eq!(found, whole, "cut at {cut}");
        }
        // A wrong sequence number in the first batch cannot be detected.
        let is_only_number = |at: &usize| (2..=5).contains(at);
        for at in (0..journal.len()).filter(|at| !is_only_number(at)) {
            let mut torn = journal.clone();
            let border = if at < first.len() { first.len() } else { journal.len() };
            torn[at..border.min(at + 8)].fill(0);
            if torn != journal {
                let expected = if at < first.len() { Tail::MoreThanOne } else { Tail::OneBatch };
                assert_eq!(rest(&torn), expected, "zeros at {at}");
            }
        }
    }

    #[test]
    fn a_value_is_never_parsed_as_a_batch() {
        let first = batch(7, &[b"milk"]);
        // A copy of a journal, with numbers that could come next.
        let copied = [batch(8, &[b"a"]), batch(9, &[b"b"]), b"\x03checksumFJL\x03".to_vec()].concat();
        let last = batch(8, &[&copied, b"bread"]);
        let journal = [&first[..], &last].concat();
        for cut in first.len() + 1..journal.len() {
            assert_eq!(Contents::of(&journal[..cut], UNKNOWN, None).rest, Tail::OneBatch, "cut at {cut}");
        }
        let mut headless = journal.clone();
        headless[first.len()..first.len() + 20].fill(0);
        assert_eq!(rest(&headless), Tail::OneBatch, "its lengths are gone, and what they led over is there");
    }

    #[test]
    fn a_sequence_number_that_would_stop_the_engine_is_invalid() {
        for number in [(1 << 63) - 1, (1 << 63) + 8, u64::MAX] {
            let journal = [batch(7, &[b"milk"]), batch(number, &[b"eggs"])].concat();
            let found = Contents::of(&journal, UNKNOWN, None);
            assert_eq!((found.last, found.rest), (Some(7), Tail::OneBatch), "{number}");
        }
    }

    #[test]
    fn sequence_numbers_ascend_across_journals() {
        let journal = [batch(7, &[b"milk"]), batch(9, &[b"eggs"])].concat();
        assert_eq!(Contents::of(&journal, UNKNOWN, Some(6)).rest, Tail::Nothing);
        let found = Contents::of(&journal, UNKNOWN, Some(7));
        assert_eq!((found.valid_bytes, found.last, found.rest), (0, None, Tail::MoreThanOne));
    }

    #[test]
    fn a_journal_without_the_known_batch_is_foreign() {
        let journal = [batch(7, &[b"milk"]), batch(9, &[b"eggs"])].concat();
        let rows = [(1, b"key".as_slice(), Some(b"eggs".as_slice()))];
        let known = BatchId { number: 9, checksum: checksum(rows.into_iter()) };
        let is_foreign = |known| Contents::of(&journal, known, None).is_foreign;
        assert!(!is_foreign(known));
        assert!(is_foreign(BatchId { checksum: 1, ..known }));
        assert!(!is_foreign(BatchId { number: 10, ..known }), "it ends before");
        assert!(!is_foreign(BatchId { number: 6, ..known }), "it begins behind");
    }
}
