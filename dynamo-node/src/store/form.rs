//! The form of rows: what is written under a key, and read back.
//!
//! A record's row is a format byte, its canonical hash, and its canonical bytes; the hash is verified at every load, since a
//! record that is not what was stored must not be served, nor spread. What was set aside is stored likewise. Numbers are big-endian.

use std::sync::Arc;

use byteview::ByteView;
use dynamo_core::durable::Kept;
use dynamo_core::record::{Encoded, Garbage, Record, RecordHash};
use dynamo_core::store::{Damaged, HintBody, QuarantineEntry, ReapEpoch};
use dynamo_core::version::Actor;
use fjall::Slice;
use shared::wire::Protocol;
use shared::wire::conflict::ConflictNote;
use shared::wire::protocol::{decode_from, decode_plain, encode_oldest, encode_plain};

use super::sizes::{RANGES_A_ROW, RangeSize};

const MARK_FORMAT: u8 = 2;
const HASH_BYTES: usize = 16;

/// How many bytes the record has, in its canonical form, of a row of so many.
pub(super) fn record_bytes(row_bytes: usize) -> u64 {
    row_bytes.saturating_sub(Encoded::FRONT_BYTES) as u64
}

/// A hint as a row.
pub(super) fn encode_hint(body: &HintBody) -> Vec<u8> {
    match body {
        HintBody::Full(record) => encode_hashed(&record.to_canonical_bytes()),
        HintBody::Mark => vec![MARK_FORMAT],
    }
}

/// Any bytes under their own hash, as a record is stored.
pub(super) fn encode_hashed(bytes: &[u8]) -> Vec<u8> {
    Encoded::new(RecordHash::of_bytes(bytes), bytes).into_row().to_vec()
}

/// The record of a row, if it is the one that was stored.
pub(super) fn decode_record(bytes: &[u8]) -> Result<Arc<Record>, Damaged> {
    let canonical = decode_hashed(bytes)?;
    let record: Record = decode_plain("record", canonical).map_err(|error| Damaged(error.to_string()))?;
    match record.broken_invariant() {
        None => Ok(Arc::new(record)),
        Some(broken) => Err(Damaged(broken.to_owned())),
    }
}

/// Whether the row of a hint is a mark.
fn is_mark(bytes: &[u8]) -> bool {
    bytes == [MARK_FORMAT]
}

/// The hint of a row, if it is the one that was stored.
pub(super) fn decode_hint(bytes: &[u8]) -> Result<HintBody, Damaged> {
    if is_mark(bytes) { Ok(HintBody::Mark) } else { decode_record(bytes).map(HintBody::Full) }
}

/// What was stored under its hash, if it still has it.
pub(super) fn decode_hashed(bytes: &[u8]) -> Result<&[u8], Damaged> {
    let (hash, canonical) = split_hash(bytes)?;
    if RecordHash::of_bytes(canonical) != hash {
        return Err(Damaged("a row whose hash is not that of its bytes".to_owned()));
    }
    Ok(canonical)
}

/// The hash that a record was stored under, whatever it has become.
pub(super) fn decode_hash(bytes: &[u8]) -> Result<RecordHash, Damaged> {
    split_hash(bytes).map(|(hash, _)| hash)
}

fn split_hash(bytes: &[u8]) -> Result<(RecordHash, &[u8]), Damaged> {
    let (format, rest) = bytes.split_first().ok_or_else(|| Damaged("an empty row".to_owned()))?;
    if *format != Encoded::FORMAT {
        return Err(Damaged(format!("a row of the unknown format {format}")));
    }
    let split = rest.split_first_chunk::<HASH_BYTES>();
    let (hash, canonical) = split.ok_or_else(|| Damaged("a row without its hash".to_owned()))?;
    Ok((RecordHash(u128::from_be_bytes(*hash)), canonical))
}

/// What the conflict index says of a row.
pub(super) fn decode_note(bytes: &[u8]) -> Result<ConflictNote, Damaged> {
    decode_plain("a note on a conflict", bytes).map_err(|error| Damaged(error.to_string()))
}

/// What of a row could be reaped.
pub(super) fn decode_garbage(bytes: &[u8]) -> Result<Garbage, Damaged> {
    decode_plain("a note on garbage", bytes).map_err(|error| Damaged(error.to_string()))
}

/// What was set aside, as a row.
pub(super) fn encode_quarantined(entry: &QuarantineEntry) -> Vec<u8> {
    encode_hashed(&encode_plain(entry))
}

/// What was set aside, if it is what was stored.
pub(super) fn decode_quarantined(bytes: &[u8]) -> Result<QuarantineEntry, Damaged> {
    let entry = decode_plain("what was set aside", decode_hashed(bytes)?);
    let entry: QuarantineEntry = entry.map_err(|error| Damaged(error.to_string()))?;
    match entry.record.as_ref().and_then(|record| record.broken_invariant()) {
        None => Ok(entry),
        Some(broken) => Err(Damaged(broken.to_owned())),
    }
}

/// What a node keeps of itself as a row, and the protocol that it takes to read it. The first byte tells the protocol: as in every row of a
/// record for the first one, from then on one more than its number, since a mark has the two.
pub(super) fn encode_kept(kept: &Kept) -> (Protocol, Slice) {
    let (protocol, bytes) = encode_oldest(kept);
    let newer = u8::try_from(protocol.number() + 1).expect("few protocols");
    let format = if protocol == Protocol::FIRST { Encoded::FORMAT } else { newer };
    let front = [[format].as_slice(), &RecordHash::of_bytes(&bytes).0.to_be_bytes()].concat();
    (protocol, ByteView::fused(&front, &bytes).into())
}

/// What the node kept of itself; `None`: it is damaged.
pub(super) fn decode_kept(row: &[u8]) -> Option<Kept> {
    let (&format, rest) = row.split_first()?;
    let protocol = match format {
        Encoded::FORMAT => Protocol::FIRST,
        newer => {
            Protocol::known(u16::from(newer.checked_sub(1)?)).filter(|newer| *newer > Protocol::FIRST)?
        }
    };
    let (hash, bytes) = rest.split_first_chunk::<HASH_BYTES>()?;
    if RecordHash::of_bytes(bytes).0.to_be_bytes() != *hash {
        return None;
    }
    decode_from(protocol, "what the node kept of itself", bytes).ok()
}

/// A reap epoch as a row.
pub(super) fn encode_epoch(epoch: ReapEpoch) -> Vec<u8> {
    let ReapEpoch { raised, had_leftovers } = epoch;
    [raised.to_be_bytes().as_slice(), &[had_leftovers.into()]].concat()
}

/// The reap epoch of a row.
pub(super) fn decode_epoch(bytes: &[u8]) -> Option<ReapEpoch> {
    let (raised, rest) = bytes.split_first_chunk()?;
    let had_leftovers = match rest {
        [0] => false,
        [1] => true,
        _ => return None,
    };
    Some(ReapEpoch { raised: u64::from_be_bytes(*raised), had_leftovers })
}

/// The actor of a row.
pub(super) fn decode_actor(bytes: &[u8]) -> Option<Actor> {
    let (_partition, rest) = bytes.split_first_chunk::<4>()?;
    let (actor, _boot) = rest.split_first_chunk()?;
    Some(Actor(u64::from_be_bytes(*actor)))
}

/// The sizes of neighbouring ranges as a row.
pub(super) fn encode_ranges(sizes: &[RangeSize]) -> Vec<u8> {
    let numbers = sizes.iter().flat_map(|size| [size.records, size.bytes]);
    numbers.flat_map(u64::to_be_bytes).collect()
}

/// Which ranges the rest of a key names, and their sizes.
pub(super) fn decode_ranges(key: &[u8], value: &[u8]) -> Option<(u8, Vec<RangeSize>)> {
    let &[row] = key else { return None };
    let size = |bytes: &[u8]| {
        let (records, bytes) = bytes.split_at_checked(8)?;
        Some(RangeSize { records: decode_u64(records)?, bytes: decode_u64(bytes)? })
    };
    let sizes: Option<Vec<RangeSize>> = value.chunks(16).map(size).collect();
    sizes.filter(|sizes| sizes.len() == RANGES_A_ROW).map(|sizes| (row, sizes))
}

/// A big-endian u64 of a row.
pub(super) fn decode_u64(bytes: &[u8]) -> Option<u64> {
    bytes.try_into().map(u64::from_be_bytes).ok()
}

#[cfg(test)]
mod tests {
    use shared::wire::conflict::Cause;

    use super::super::layout::{RANGE, ranges_key};
    use super::*;

    #[test]
    fn a_flipped_bit_anywhere_in_a_record_is_found() {
        let record = Record::default();
        let stored = encode_hashed(&record.to_canonical_bytes());
        assert_eq!(decode_record(&stored).as_deref(), Ok(&record));
        assert_eq!(decode_hash(&stored), Ok(record.hash()));
        for bit in 0..stored.len() * 8 {
            let mut flipped = stored.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(decode_record(&flipped).is_err(), "bit {bit} of the row");
        }
    }

    #[test]
    fn a_records_bytes_are_those_of_its_canonical_form() {
        let record = Record::default();
        let canonical = record.to_canonical_bytes();
        assert_eq!(record_bytes(encode_hashed(&record.to_canonical_bytes()).len()), canonical.len() as u64);
        assert_eq!(record_bytes(3), 0);
    }

    #[test]
    fn the_sizes_of_ranges_are_read_back() {
        let mut sizes = vec![RangeSize::default(); RANGES_A_ROW];
        sizes[3] = RangeSize { records: 7, bytes: 1 << 40 };
        let row = encode_ranges(&sizes);
        assert_eq!(decode_ranges(ranges_key(5).strip_prefix(RANGE).unwrap(), &row), Some((5, sizes)));
        assert_eq!(decode_ranges(&[5], &row[1..]), None);
        assert_eq!(decode_ranges(&[5], &row[16..]), None);
        assert_eq!(decode_ranges(&[2, 0], &row), None);
    }

    #[test]
    fn rows_cut_short_are_damaged_and_do_not_panic() {
        let record = Record::default();
        let stored = encode_hashed(&record.to_canonical_bytes());
        for length in 0..stored.len() {
            assert!(decode_record(&stored[..length]).is_err());
            assert!(decode_hint(&stored[..length]).is_err());
            assert!(decode_quarantined(&stored[..length]).is_err());
        }
        assert!(decode_hash(&stored[..HASH_BYTES]).is_err());
        assert_eq!(decode_hint(&encode_hint(&HintBody::Mark)), Ok(HintBody::Mark));
    }

    #[test]
    fn what_was_set_aside_is_read_back_whole_or_not_at_all() {
        for record in [None, Some(Arc::new(Record::default()))] {
            let entry = QuarantineEntry { record, bytes: 7, at: dynamo_core::time::Timestamp(3) };
            let stored = encode_quarantined(&entry);
            assert_eq!(decode_quarantined(&stored), Ok(entry));
            for bit in 0..stored.len() * 8 {
                let mut flipped = stored.clone();
                flipped[bit / 8] ^= 1 << (bit % 8);
                assert!(decode_quarantined(&flipped).is_err(), "bit {bit} of the row");
            }
        }
    }

    #[test]
    fn notes_and_epochs_are_read_back() {
        let note = ConflictNote {
            siblings: 3,
            tombstones: 1,
            bytes: 1 << 40,
            since_ms: 5,
            newest_ms: 9,
            cause: Cause::Split,
        };
        assert_eq!(decode_note(&encode_plain(&note)), Ok(note));
        assert!(decode_note(&[]).is_err() && decode_garbage(&[9]).is_err());
        assert_eq!(decode_garbage(&encode_plain(&Garbage::Clock)), Ok(Garbage::Clock));
        for had_leftovers in [false, true] {
            let epoch = ReapEpoch { raised: 1 << 40, had_leftovers };
            assert_eq!(decode_epoch(&encode_epoch(epoch)), Some(epoch));
        }
        assert_eq!(
            (decode_epoch(&[0; 8]), decode_epoch(&[2; 9]), decode_epoch(&[0; 10])),
            (None, None, None)
        );
    }
}
