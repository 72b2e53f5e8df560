//! Value encodings. Integers are big-endian.
//!
//! A record is stored as a format byte, its hash and its canonical bytes. Every load verifies the hash, so
//! that a corrupt record is neither served nor replicated.

use std::sync::Arc;

use byteview::ByteView;
use dynamo_core::durable::PersistentState;
use dynamo_core::record::{Encoded, Garbage, Record, RecordHash, Summary};
use dynamo_core::store::{Corrupt, HintBody, PurgeEpoch, QuarantineEntry};
use dynamo_core::version::Actor;
use dynamo_types::wire::conflict::ConflictNote;
use dynamo_types::wire::protocol::{
    decode_first, decode_from, decode_plain, encode_oldest, encode_plain, with_plain,
};
use dynamo_types::wire::{NotAMessage, Protocol};

use super::sizes::{RANGES_PER_ROW, RangeSize};

const MARK_FORMAT: u8 = 2;
const HASH_BYTES: usize = 16;

/// The canonical size of the record in a row of this size.
pub(crate) fn record_bytes(row_bytes: usize) -> u64 {
    row_bytes.saturating_sub(Encoded::HEADER_BYTES) as u64
}

pub(crate) fn encode_hint(body: &HintBody) -> Vec<u8> {
    match body {
        HintBody::Full(record) => encode_hashed(&record.to_canonical_bytes()),
        HintBody::Mark => vec![MARK_FORMAT],
    }
}

/// Prefixes bytes with the format byte and their hash.
pub(crate) fn encode_hashed(bytes: &[u8]) -> Vec<u8> {
    Encoded::new(RecordHash::of_bytes(bytes), bytes).into_row().to_vec()
}

/// Verifies and decodes a record.
pub(crate) fn decode_record(bytes: &[u8]) -> Result<Arc<Record>, Corrupt> {
    let canonical = decode_hashed(bytes)?;
    let record = Record::from_canonical_bytes(canonical).map_err(|error| Corrupt(error.to_string()))?;
    match record.broken_invariant() {
        None => Ok(Arc::new(record)),
        Some(broken) => Err(Corrupt(broken.to_owned())),
    }
}

/// Verifies and decodes a hint.
pub(crate) fn decode_hint(bytes: &[u8]) -> Result<HintBody, Corrupt> {
    if bytes == [MARK_FORMAT] { Ok(HintBody::Mark) } else { decode_record(bytes).map(HintBody::Full) }
}

/// Verifies the hash and returns the payload.
pub(crate) fn decode_hashed(bytes: &[u8]) -> Result<&[u8], Corrupt> {
    let (hash, canonical) = split_hash(bytes)?;
    if RecordHash::of_bytes(canonical) != hash {
        return Err(Corrupt("checksum mismatch".to_owned()));
    }
    Ok(canonical)
}

/// Returns the stored hash without verifying it.
pub(crate) fn decode_hash(bytes: &[u8]) -> Result<RecordHash, Corrupt> {
    split_hash(bytes).map(|(hash, _)| hash)
}

fn split_hash(bytes: &[u8]) -> Result<(RecordHash, &[u8]), Corrupt> {
    let (format, rest) = bytes.split_first().ok_or_else(|| Corrupt("empty row".to_owned()))?;
    if *format != Encoded::FORMAT {
        return Err(Corrupt(format!("unknown row format {format}")));
    }
    let split = rest.split_first_chunk::<HASH_BYTES>();
    let (hash, canonical) = split.ok_or_else(|| Corrupt("truncated row".to_owned()))?;
    Ok((RecordHash(u128::from_be_bytes(*hash)), canonical))
}

/// Decodes an entry of the conflict index.
pub(crate) fn decode_note(bytes: &[u8]) -> Result<ConflictNote, Corrupt> {
    decode_plain("conflict index entry", bytes).map_err(|error| Corrupt(error.to_string()))
}

/// Decodes an entry of the garbage index.
pub(crate) fn decode_garbage(bytes: &[u8]) -> Result<Garbage, Corrupt> {
    decode_plain("garbage index entry", bytes).map_err(|error| Corrupt(error.to_string()))
}

/// Encodes an entry of the key index. `None`: the record is corrupt.
pub(crate) fn encode_summary(summary: Option<Summary>) -> ByteView {
    summary.map_or_default(|summary| with_plain(&summary, ByteView::new))
}

/// `None`: only the record can tell.
pub(crate) fn decode_summary(bytes: &[u8]) -> Option<Summary> {
    decode_plain("key index entry", bytes).ok()
}

/// The entry as the first release stores it, followed by the record's typed part if it has one.
pub(crate) fn encode_quarantined(entry: &QuarantineEntry) -> Vec<u8> {
    let mut plain = entry.clone();
    let record = plain.record.as_mut().filter(|record| record.typed.is_some());
    match record.and_then(|record| Arc::make_mut(record).typed.take()) {
        None => encode_hashed(&encode_plain(&plain)),
        Some(typed) => encode_hashed(&encode_plain(&(plain, typed))),
    }
}

/// Verifies and decodes a quarantined record.
pub(crate) fn decode_quarantined(bytes: &[u8]) -> Result<QuarantineEntry, Corrupt> {
    let damaged = |error: NotAMessage| Corrupt(error.to_string());
    let (mut entry, rest): (QuarantineEntry, _) =
        decode_first(Protocol::FIRST, "quarantined record", decode_hashed(bytes)?).map_err(damaged)?;
    if !rest.is_empty() {
        let typed = decode_plain("quarantined record", rest).map_err(damaged)?;
        Arc::make_mut(entry.record.get_or_insert_default()).typed = Some(typed);
    }
    match entry.record.as_ref().and_then(|record| record.broken_invariant()) {
        None => Ok(entry),
        Some(broken) => Err(Corrupt(broken.to_owned())),
    }
}

/// The format byte of the node state: that of a record for protocol 1, and the protocol plus one after that, since
/// 2 denotes a mark.
fn state_format(protocol: Protocol) -> u8 {
    let newer = u8::try_from(protocol.number() + 1).expect("few protocols");
    if protocol == Protocol::FIRST { Encoded::FORMAT } else { newer }
}

/// Encodes the node state in the oldest protocol that can express it.
pub(crate) fn encode_state(persisted: &PersistentState) -> (Protocol, ByteView) {
    let (protocol, bytes) = encode_oldest(persisted);
    let front = [[state_format(protocol)].as_slice(), &RecordHash::of_bytes(&bytes).0.to_be_bytes()].concat();
    (protocol, ByteView::fused(&front, &bytes))
}

/// Decodes the node state. Returns `None` if it is corrupt.
pub(crate) fn decode_state(row: &[u8]) -> Option<PersistentState> {
    let (&format, rest) = row.split_first()?;
    let protocol = Protocol::all().find(|&protocol| state_format(protocol) == format)?;
    let (hash, bytes) = rest.split_first_chunk::<HASH_BYTES>()?;
    if RecordHash::of_bytes(bytes).0.to_be_bytes() != *hash {
        return None;
    }
    decode_from(protocol, "node state", bytes).ok()
}

pub(crate) fn encode_epoch(epoch: PurgeEpoch) -> Vec<u8> {
    let PurgeEpoch { raised, had_leftovers } = epoch;
    [raised.to_be_bytes().as_slice(), &[had_leftovers.into()]].concat()
}

pub(crate) fn decode_epoch(bytes: &[u8]) -> Option<PurgeEpoch> {
    let (raised, rest) = bytes.split_first_chunk()?;
    let had_leftovers = match rest {
        [0] => false,
        [1] => true,
        _ => return None,
    };
    Some(PurgeEpoch { raised: u64::from_be_bytes(*raised), had_leftovers })
}

pub(crate) fn decode_actor(bytes: &[u8]) -> Option<Actor> {
    let (_partition, rest) = bytes.split_first_chunk::<4>()?;
    let (actor, _boot) = rest.split_first_chunk()?;
    Some(Actor(u64::from_be_bytes(*actor)))
}

pub(crate) fn encode_ranges(sizes: &[RangeSize]) -> Vec<u8> {
    let numbers = sizes.iter().flat_map(|size| [size.records, size.bytes]);
    numbers.flat_map(u64::to_be_bytes).collect()
}

/// Decodes a row of range sizes. `key` excludes the prefix.
pub(crate) fn decode_ranges(key: &[u8], value: &[u8]) -> Option<(u8, Vec<RangeSize>)> {
    let &[row] = key else { return None };
    let size = |bytes: &[u8]| {
        let (records, bytes) = bytes.split_at_checked(8)?;
        Some(RangeSize { records: decode_u64(records)?, bytes: decode_u64(bytes)? })
    };
    let sizes: Option<Vec<RangeSize>> = value.chunks(16).map(size).collect();
    sizes.filter(|sizes| sizes.len() == RANGES_PER_ROW).map(|sizes| (row, sizes))
}

pub(crate) fn decode_u64(bytes: &[u8]) -> Option<u64> {
    bytes.try_into().map(u64::from_be_bytes).ok()
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::conflict::Cause;

    use super::*;
    use crate::store::format::layout::{RANGE, ranges_key};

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
    fn record_size_is_the_canonical_size() {
        let record = Record::default();
        let canonical = record.to_canonical_bytes();
        assert_eq!(record_bytes(encode_hashed(&record.to_canonical_bytes()).len()), canonical.len() as u64);
        assert_eq!(record_bytes(3), 0);
    }

    #[test]
    fn range_sizes_round_trip() {
        let mut sizes = vec![RangeSize::default(); RANGES_PER_ROW];
        sizes[3] = RangeSize { records: 7, bytes: 1 << 40 };
        let row = encode_ranges(&sizes);
        assert_eq!(decode_ranges(ranges_key(5).strip_prefix(RANGE).unwrap(), &row), Some((5, sizes)));
        assert_eq!(decode_ranges(&[5], &row[1..]), None);
        assert_eq!(decode_ranges(&[5], &row[16..]), None);
        assert_eq!(decode_ranges(&[2, 0], &row), None);
    }

    #[test]
    fn truncated_rows_are_rejected() {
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
    fn quarantined_records_round_trip_and_detect_corruption() {
        let typed = Record { typed: Some(Arc::default()), ..Record::default() };
        for record in [None, Some(Arc::new(Record::default())), Some(Arc::new(typed))] {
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
    fn conflict_entries_and_epochs_round_trip() {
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
            let epoch = PurgeEpoch { raised: 1 << 40, had_leftovers };
            assert_eq!(decode_epoch(&encode_epoch(epoch)), Some(epoch));
        }
        assert_eq!(
            (decode_epoch(&[0; 8]), decode_epoch(&[2; 9]), decode_epoch(&[0; 10])),
            (None, None, None)
        );
    }
}
