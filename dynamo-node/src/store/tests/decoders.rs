//! Whatever lies on the disk: what reads it gives a value or says that it is damaged, and never more than that.

use dynamo_core::record::Record;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::store::journal::{Contents, Mark};
use crate::store::witness::Seen;
use crate::store::{form, layout};

/// Hands bytes to everything that reads rows, keys and small files.
fn decode_everything(bytes: &[u8]) {
    _ = form::decode_record(bytes);
    _ = form::decode_hint(bytes);
    _ = form::decode_hash(bytes);
    _ = form::decode_note(bytes);
    _ = form::decode_garbage(bytes);
    _ = form::decode_quarantined(bytes);
    _ = form::decode_kept(bytes);
    _ = form::decode_epoch(bytes);
    _ = form::decode_actor(bytes);
    _ = form::decode_u64(bytes);
    _ = form::decode_ranges(bytes.get(..1).unwrap_or_default(), bytes);
    _ = layout::parse_row_key(bytes);
    _ = layout::split_owner(bytes);
    _ = Seen::parse(&String::from_utf8_lossy(bytes));
    _ = Contents::of(bytes, Mark::default());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(14), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_bytes_make_a_decoder_panic(bytes in vec(any::<u8>(), 0..600)) {
        decode_everything(&bytes);
    }

    /// The hash fits, so that what is under it is read.
    #[test]
    fn nor_do_bytes_under_a_hash_of_their_own(format in 0_u8..5, bytes in vec(any::<u8>(), 0..200)) {
        let mut row = form::encode_hashed(&bytes);
        row[0] = format;
        decode_everything(&row);
    }

    #[test]
    fn a_row_that_is_changed_anywhere_is_damaged(at in any::<prop::sample::Index>(), by in 1_u8..) {
        let mut row = form::encode_hashed(&Record::default().to_canonical_bytes());
        let at = at.index(row.len());
        row[at] ^= by;
        prop_assert!(form::decode_record(&row).is_err());
    }
}
