//! A vector with non-panicking indexing, for placement's inner loops.

/// A fixed-length vector. Callers must stay in bounds, which only tests and the `testing` feature check.
#[derive(Debug, Clone)]
pub(super) struct Table<T>(Vec<T>);

impl<T: Copy + Default> Table<T> {
    pub(super) fn filled(value: T, len: usize) -> Self {
        Self(vec![value; len])
    }

    pub(super) fn at(&self, index: usize) -> T {
        self.check(index);
        self.0.get(index).copied().unwrap_or_default()
    }

    pub(super) fn set(&mut self, index: usize, value: T) {
        self.check(index);
        if let Some(old) = self.0.get_mut(index) {
            *old = value;
        }
    }

    fn check(&self, index: usize) {
        assert!(!cfg!(feature = "testing") || index < self.0.len(), "{index} is beyond {}", self.0.len());
    }

    /// The `len` values starting at `from`.
    pub(super) fn run(&self, from: usize, len: usize) -> &[T] {
        self.0.get(from..from + len).unwrap_or_default()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = T> + '_ {
        self.0.iter().copied()
    }
}

impl<T> FromIterator<T> for Table<T> {
    fn from_iter<I: IntoIterator<Item = T>>(values: I) -> Self {
        Self(values.into_iter().collect())
    }
}

/// Hashes two numbers for jitter. Placement must be deterministic, but not regular.
pub(super) fn jitter_hash(first: usize, second: usize) -> u64 {
    let mut bits = (first as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ (second as u64).rotate_left(32);
    for _ in 0..2 {
        bits = (bits ^ (bits >> 29)).wrapping_mul(0xd6e8_feb8_6659_fd93);
    }
    bits ^ (bits >> 32)
}
