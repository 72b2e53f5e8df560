//! A deterministic random generator, seeded by the caller.

/// A pseudorandom stream: the keyed hash of a counter.
#[derive(Debug, Clone)]
pub struct Entropy {
    seed: [u8; 32],
    drawn: u64,
}

impl Entropy {
    pub fn new(seed: [u8; 32]) -> Self {
        Self { seed, drawn: 0 }
    }

    pub fn draw_u64(&mut self) -> u64 {
        let block = self.draw_block();
        let (first, _) = block.split_first_chunk::<8>().expect("a block has 32 bytes");
        u64::from_be_bytes(*first)
    }

    pub fn draw_block(&mut self) -> [u8; 32] {
        self.drawn = self.drawn.wrapping_add(1);
        *blake3::keyed_hash(&self.seed, &self.drawn.to_be_bytes()).as_bytes()
    }

    /// Returns a number below `bound`, or 0 if `bound` is 0.
    pub fn draw_below(&mut self, bound: usize) -> usize {
        let bound = bound as u64;
        // The modulo bias is `bound / 2^64`, which is negligible for choosing a peer.
        self.draw_u64().checked_rem(bound).map_or(0, |drawn| usize::try_from(drawn).unwrap_or(0))
    }
}
