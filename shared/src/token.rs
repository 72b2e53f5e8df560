//! Consistent hashing: a token is a point on the ring, and a partition is a range of tokens.

use std::fmt;
use std::sync::LazyLock;

use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use serde::{Deserialize, Serialize};

use crate::id::BucketId;
use crate::key::Key;

/// A point on the 128-bit ring.
///
/// Dynamo §4.2 and §4.3 hash the key with MD5. This uses the first 128 bits of BLAKE3 over the bucket id and
/// the key, which is as uniform, faster, and resists keys crafted to fall into one partition. Bucket ids are
/// random, so a recreated bucket of the same name has different tokens.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Token(pub u128);

impl Token {
    /// Hashes a bucket and key to their token.
    pub fn of(bucket: BucketId, key: &Key) -> Self {
        static CONTEXT: LazyLock<ContextKey> =
            LazyLock::new(|| hash_derive_key_context("dynamo 2026 token: bucket id, key"));
        let mut hasher = blake3::Hasher::new_from_context_key(&CONTEXT);
        hasher.update(&bucket.0.to_be_bytes()).update(key.as_bytes());
        Self(u128::from_be_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes")))
    }

    /// The eighth of the ring that contains this token. A node runs all gets and puts of an eighth in one
    /// shard.
    pub fn eighth(self) -> u8 {
        let [leading, ..] = self.0.to_be_bytes();
        leading >> 5
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Token({self})")
    }
}

/// log2 of the number of Merkle leaves, which is the same for every Q (rule P15). 2^18 leaves take 4 MiB, and
/// have 38 keys each at ten million keys. A partition's leaves are contiguous, like its rows.
pub const LEAF_BITS: u32 = 18;

/// The leaf that a token falls into.
pub fn leaf_of(token: Token) -> u32 {
    u32::try_from(token.0 >> (u128::BITS - LEAF_BITS)).unwrap_or(u32::MAX)
}

/// The first and the last token of a leaf.
pub fn leaf_ends(leaf: u32) -> (Token, Token) {
    let first = u128::from(leaf) << (u128::BITS - LEAF_BITS);
    (Token(first), Token(first | (u128::MAX >> LEAF_BITS)))
}

/// One of the Q equal token ranges of the ring, numbered clockwise from zero.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PartitionId(pub u32);

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PartitionId({})", self.0)
    }
}

/// An invalid partition count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the partition count must be a power of two from {min} to {max}; {count} is {problem}", min = Partitions::MIN, max = Partitions::MAX, problem = problem(*.count))]
pub struct NotPartitions {
    /// The requested count.
    pub count: u32,
}

/// Explains why a partition count is invalid.
fn problem(count: u32) -> &'static str {
    match count {
        ..Partitions::MIN => "too few",
        count if count > Partitions::MAX => "too many",
        _ => "not a power of two",
    }
}

/// Q, the number of equal partitions of the ring (Dynamo §6.2, strategy 3). Fixed when the cluster is
/// created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct Partitions(u32);

impl Partitions {
    /// The minimum count. With fewer, replicas cannot be balanced over even a few nodes.
    pub const MIN: u32 = 8;
    /// The maximum count. With more, the ring is too large to send efficiently.
    pub const MAX: u32 = 65_536;
    /// The default count, enough for 100 nodes with ten partitions each.
    pub const DEFAULT: Self = Self(1024);

    /// Validates a count, which must be a power of two from [`Self::MIN`] to [`Self::MAX`].
    pub fn new(count: u32) -> Result<Self, NotPartitions> {
        let fits = (Self::MIN..=Self::MAX).contains(&count) && count.is_power_of_two();
        if fits { Ok(Self(count)) } else { Err(NotPartitions { count }) }
    }

    /// The number of partitions.
    pub fn count(self) -> u32 {
        self.0
    }

    /// Every partition, clockwise.
    pub fn iter(self) -> impl Iterator<Item = PartitionId> {
        (0..self.0).map(PartitionId)
    }

    /// The partition that contains a token: its leading log2(Q) bits.
    pub fn of(self, token: Token) -> PartitionId {
        let bits = self.0.trailing_zeros();
        // Invariant: Q <= 65,536, so the result of the shift fits in 32 bits.
        PartitionId(u32::try_from(token.0 >> (u128::BITS - bits)).unwrap_or(u32::MAX))
    }

    /// The first token of a partition, which extends to just before the first token of the next.
    pub fn first_token(self, partition: PartitionId) -> Token {
        Token(u128::from(partition.0) << (u128::BITS - self.0.trailing_zeros()))
    }

    /// The last token of a partition.
    pub fn last_token(self, partition: PartitionId) -> Token {
        Token(self.first_token(partition).0 | (u128::MAX >> self.0.trailing_zeros()))
    }
}

impl TryFrom<u32> for Partitions {
    type Error = NotPartitions;

    fn try_from(count: u32) -> Result<Self, NotPartitions> {
        Self::new(count)
    }
}

impl From<Partitions> for u32 {
    fn from(partitions: Partitions) -> Self {
        partitions.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn q_is_a_power_of_two_between_8_and_65536() {
        for good in [8, 1024, 65_536] {
            assert!(Partitions::new(good).is_ok());
        }
        for bad in [0, 4, 9, 1000, 131_072] {
            assert_eq!(Partitions::new(bad), Err(NotPartitions { count: bad }));
        }
        let why = |count| NotPartitions { count }.to_string();
        assert!(why(4).ends_with("4 is too few") && why(131_072).ends_with("131072 is too many"));
        assert!(why(1000).ends_with("1000 is not a power of two"));
    }

    #[test]
    fn the_ends_of_the_ring_lie_in_the_first_and_the_last_partition() {
        let partitions = Partitions::new(8).unwrap();
        assert_eq!(partitions.of(Token(0)), PartitionId(0));
        assert_eq!(partitions.of(Token(u128::MAX)), PartitionId(7));
        for partition in partitions.iter() {
            assert_eq!(partitions.of(partitions.first_token(partition)), partition);
            assert_eq!(partitions.of(partitions.last_token(partition)), partition);
        }
    }

    #[test]
    fn keys_spread_evenly_over_the_partitions() {
        let partitions = Partitions::new(16).unwrap();
        let mut held = [0_u32; 16];
        for number in 0..16_000_u32 {
            let key = Key::new(format!("user:{number}")).unwrap();
            held[partitions.of(Token::of(BucketId(7), &key)).0 as usize] += 1;
        }
        // Binomial with a mean of 1,000 and a standard deviation of 31. Allow six standard deviations.
        assert!(held.iter().all(|&keys| (814..=1_186).contains(&keys)), "{held:?}");
    }

    #[test]
    fn token_depends_on_bucket() {
        let key = Key::new("cart:42").unwrap();
        assert_ne!(Token::of(BucketId(1), &key), Token::of(BucketId(2), &key));
    }
}
