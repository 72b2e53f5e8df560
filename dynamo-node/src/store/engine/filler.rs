//! Filler blocks: valid data blocks of an exact length, which replace corrupt ones in place.

use lsm_tree::table::block::BlockType;
use lsm_tree::table::{Block, DataBlock};
use lsm_tree::{CompressionType, InternalValue, Slice};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The length of the trailer that ends a data block.
const TRAILER_BYTES: usize = 31;

/// Zero bytes of the trailer that are never read. Overwriting one lengthens a compressed block by about a
/// byte.
const RESERVED: std::ops::Range<usize> = 19..27;

/// Builds a block that takes `length` bytes on disk and ends with the key `last`, as the table's index says.
///
/// Its only row is the oldest possible tombstone for that key. The rest is padding in front of the trailer,
/// where no reader looks. LZ4 makes some lengths unreachable with one padding, so several are tried.
pub(super) fn filler(length: usize, last: &Slice, compression: CompressionType) -> Option<Vec<u8>> {
    (0..=u8::MAX).find_map(|variant| {
        let mut padding = 0;
        for _ in 0..8 {
            let block = encode(InternalValue::new_tombstone(last.clone(), 0), padding, variant, compression)?;
            if block.len() == length {
                return Some(block);
            }
            padding = (padding + length).checked_sub(block.len())?;
        }
        None
    })
}

fn encode(row: InternalValue, padding: usize, variant: u8, compression: CompressionType) -> Option<Vec<u8>> {
    let mut data = DataBlock::encode_into_vec(&[row], 16, 0.0).ok()?;
    let mut block = Vec::new();
    let mut trailer = data.split_off(data.len().checked_sub(TRAILER_BYTES)?);
    let reserved = trailer.get_mut(RESERVED)?.iter_mut().rev();
    reserved.zip(noise(usize::from(variant % 8), variant)).for_each(|(byte, noise)| *byte = noise);
    data.extend([noise(padding, variant), vec![0; usize::from(variant / 8)], trailer].concat());
    Block::write_into(&mut block, &data, BlockType::Data, compression).ok()?;
    Some(block)
}

fn noise(length: usize, seed: u8) -> Vec<u8> {
    let word = |index: u64| xxh3_64_with_seed(&index.to_le_bytes(), seed.into()).to_le_bytes();
    (0..).flat_map(word).take(length).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filler_fits_a_block_of_any_length() {
        for compression in [CompressionType::None, CompressionType::Lz4] {
            let keys = [1, 30, 127, 128, 4_200].map(|bytes| [vec![9; bytes], noise(bytes, 0)]);
            for last in keys.into_iter().flatten().map(Slice::from) {
                let tombstone = InternalValue::new_tombstone(last.clone(), 7);
                let shortest = encode(tombstone, 0, 0, compression).unwrap().len();

                let large =
                    if last.len() == 30 { (8_000..8_020).chain([1_048_700]).collect() } else { Vec::new() };
                for length in (0..300).chain(large).map(|more| shortest + more) {
                    let block = filler(length, &last, compression).unwrap_or_default();
                    assert_eq!(
                        block.len(),
                        length,
                        "{compression}, key of {} bytes, from {shortest}",
                        last.len()
                    );
                    let rows =
                        DataBlock::new(Block::from_reader(&mut block.as_slice(), compression).unwrap());
                    assert!(rows.point_read(&last, u64::MAX).unwrap().is_tombstone());
                    assert_eq!((rows.iter().count(), rows.iter().rev().count()), (1, 1));
                }
            }
        }
    }
}
