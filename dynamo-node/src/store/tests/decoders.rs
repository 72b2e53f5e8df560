//! Decoders reject arbitrary bytes without panicking.

use dynamo_core::record::Record;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::store::datadir::watermark::Watermark;
use crate::store::engine::journal::{BatchId, Contents};
use crate::store::format::{encoding, layout};

/// Passes bytes to every decoder of rows, keys and small files.
fn decode_everything(bytes: &[u8]) {
    _ = encoding::decode_record(bytes);
    _ = encoding::decode_hint(bytes);
    _ = encoding::decode_hash(bytes);
    _ = encoding::decode_note(bytes);
    _ = encoding::decode_garbage(bytes);
    _ = encoding::decode_quarantined(bytes);
    _ = encoding::decode_state(bytes);
    _ = encoding::decode_epoch(bytes);
    _ = encoding::decode_actor(bytes);
    _ = encoding::decode_u64(bytes);
    _ = encoding::decode_ranges(bytes.get(..1).unwrap_or_default(), bytes);
    _ = layout::parse_row_key(bytes);
    _ = layout::split_owner(bytes);
    _ = Watermark::parse(&String::from_utf8_lossy(bytes));
    _ = Contents::of(bytes, BatchId::default(), None);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(14), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_bytes_make_a_decoder_panic(bytes in vec(any::<u8>(), 0..600)) {
        decode_everything(&bytes);
    }

    /// A valid hash lets the payload reach its decoder.
    #[test]
    fn no_bytes_with_a_valid_hash_make_a_decoder_panic(format in 0_u8..5, bytes in vec(any::<u8>(), 0..200)) {
        let mut row = encoding::encode_hashed(&bytes);
        row[0] = format;
        decode_everything(&row);
    }

    #[test]
    fn any_change_to_a_row_is_detected(at in any::<prop::sample::Index>(), by in 1_u8..) {
        let mut row = encoding::encode_hashed(&Record::default().to_canonical_bytes());
        let at = at.index(row.len());
        row[at] ^= by;
        prop_assert!(encoding::decode_record(&row).is_err());
    }
}
