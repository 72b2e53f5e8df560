//! Append: the encoder's way into a vector.
//!
//! Postcard's own goes byte by byte, and a call to extend a vector costs more than encoding a number does. So room is made ahead, and
//! short pieces are written into it.

/// So much room is made at once, in bytes.
const ROOM_BYTES: usize = 192;

/// Appends to a vector. What is left of the room goes when it is dropped.
pub(super) struct Append<'a> {
    bytes: &'a mut Vec<u8>,
    /// Where the room begins.
    end: usize,
}

impl<'a> Append<'a> {
    pub(super) fn to(bytes: &'a mut Vec<u8>) -> Self {
        Self { end: bytes.len(), bytes }
    }

    /// Writes a piece of 1 to 16 bytes as its two ends, which may overlap. `None`: it is none, or there is no room.
    #[inline]
    fn write_short(&mut self, piece: &[u8]) -> Option<()> {
        let room = self.bytes.get_mut(self.end..self.end + piece.len())?;
        match piece.len() {
            1 => write_ends::<1>(room, piece),
            2..4 => write_ends::<2>(room, piece),
            4..8 => write_ends::<4>(room, piece),
            8..=16 => write_ends::<8>(room, piece),
            _ => None,
        }?;
        self.end += piece.len();
        Some(())
    }

    #[inline(never)]
    fn write_any(&mut self, piece: &[u8]) {
        self.bytes.truncate(self.end);
        self.bytes.reserve(piece.len() + ROOM_BYTES);
        self.bytes.extend_from_slice(piece);
        self.end = self.bytes.len();
        self.bytes.extend_from_slice(&[0; ROOM_BYTES]);
    }
}

#[inline]
fn write_ends<const BYTES: usize>(room: &mut [u8], piece: &[u8]) -> Option<()> {
    *room.first_chunk_mut::<BYTES>()? = *piece.first_chunk()?;
    *room.last_chunk_mut::<BYTES>()? = *piece.last_chunk()?;
    Some(())
}

impl Drop for Append<'_> {
    fn drop(&mut self) {
        self.bytes.truncate(self.end);
    }
}

impl postcard::ser_flavors::Flavor for Append<'_> {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, piece: &[u8]) -> postcard::Result<()> {
        if self.write_short(piece).is_none() {
            self.write_any(piece);
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use postcard::ser_flavors::Flavor;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn pieces_of_any_length_follow_what_was_there(pieces in vec(vec(any::<u8>(), 0..19), 0..100), before: Vec<u8>) {
            let mut bytes = before.clone();
            let mut append = Append::to(&mut bytes);
            pieces.iter().for_each(|piece| append.try_extend(piece).unwrap());
            drop(append);
            prop_assert_eq!(bytes, [before, pieces.concat()].concat());
        }
    }
}
