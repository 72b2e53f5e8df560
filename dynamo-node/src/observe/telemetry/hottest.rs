//! Finds the most frequently accessed keys, using a 32 KiB sketch and a short candidate list.
//!
//! A count-min sketch with conservative updates estimates each key's frequency. It never underestimates, and
//! is nearly exact for hot keys. The list holds the keys with the highest estimates. All counts decay by an
//! eighth per second, which gives an exponential moving average over about eight seconds. A token is an
//! unkeyed hash that clients cannot choose, so its bits serve as the sketch's four hashes.

use dynamo_types::id::BucketId;
use dynamo_types::token::Token;
use dynamo_types::wire::telemetry::HotKey;

use dynamo_core::interface::measure::Kind;
use dynamo_core::record::row::Row;

/// The number of keys reported.
pub(super) const REPORTED_MAX: usize = 20;

/// The number of keys tracked. It exceeds `REPORTED_MAX`, so that new candidates do not keep evicting
/// reported keys.
const TRACKED_MAX: usize = 32;

/// Keys are truncated to this length.
const KEY_BYTES_MAX: usize = 128;

/// The sketch's dimensions. For 99% of keys, the overestimate is at most about 2/COLUMNS of all operations.
const ROWS: usize = 4;
const COLUMNS: usize = 2048;

/// The fixed-point weight of one operation: small enough for millions per second, and large enough to decay
/// by an eighth.
const ONE: u32 = 1 << 8;

/// Counts decay by 1/2^3 per second, so a steady rate converges to 2^3 seconds' worth.
const DECAY_BITS: u32 = 3;

#[derive(Debug)]
struct TrackedKey {
    token: Token,
    bucket: BucketId,
    key: Box<[u8]>,
    key_bytes: u32,
    operations: u32,
    puts: u32,
    bytes: u64,
}

/// The count-min sketch and its candidate list.
#[derive(Debug)]
pub(super) struct HotKeys {
    /// One array per sketch row.
    counters: Vec<[u32; COLUMNS]>,
    tracked: Vec<TrackedKey>,
    /// A lower bound on the counts in the list. A key must exceed it to enter.
    min_count: u32,
}

impl HotKeys {
    pub(super) fn new() -> Self {
        Self { counters: vec![[0; COLUMNS]; ROWS], tracked: Vec::with_capacity(TRACKED_MAX), min_count: 0 }
    }

    /// Counts an operation on a key.
    pub(super) fn count(&mut self, kind: Kind, row: &Row, bytes: u64) {
        let token = row.token();
        let operations = self.increment(token);
        if operations <= self.min_count {
            return;
        }
        if let Some(tracked) = self.entry(token, operations, row) {
            tracked.operations = operations;
            tracked.puts = tracked.puts.saturating_add(if kind == Kind::Put { ONE } else { 0 });
            tracked.bytes = tracked.bytes.saturating_add(bytes.saturating_mul(ONE.into()));
        }
    }

    /// Increments the token's counters, and returns the new estimate.
    fn increment(&mut self, token: Token) -> u32 {
        let columns = columns(token);
        let counters = || self.counters.iter().zip(columns).filter_map(|(row, column)| row.get(column));
        let estimate = counters().min().copied().unwrap_or(0).saturating_add(ONE);
        for (row, column) in self.counters.iter_mut().zip(columns) {
            if let Some(counter) = row.get_mut(column) {
                *counter = (*counter).max(estimate);
            }
        }
        estimate
    }

    /// Finds or inserts the key's list entry. Returns `None` if the key is too cold to displace another.
    fn entry(&mut self, token: Token, operations: u32, row: &Row) -> Option<&mut TrackedKey> {
        if let Some(index) = self.tracked.iter().position(|tracked| tracked.token == token) {
            return self.tracked.get_mut(index);
        }
        if self.tracked.len() < TRACKED_MAX {
            self.tracked.push(TrackedKey::new(row));
            return self.tracked.last_mut();
        }
        let coldest = self.tracked.iter_mut().min_by_key(|tracked| tracked.operations)?;
        self.min_count = coldest.operations;
        if operations <= self.min_count {
            return None;
        }
        *coldest = TrackedKey::new(row);
        Some(coldest)
    }

    /// Applies one second of decay.
    pub(super) fn decay(&mut self) {
        let reduce = |count: &mut u32| *count -= *count >> DECAY_BITS;
        self.counters.iter_mut().flatten().for_each(reduce);
        for tracked in &mut self.tracked {
            reduce(&mut tracked.operations);
            reduce(&mut tracked.puts);
            tracked.bytes -= tracked.bytes >> DECAY_BITS;
        }
        // Drop keys with less than one operation in eight seconds.
        self.tracked.retain(|tracked| tracked.operations >= ONE);
        let is_full = self.tracked.len() == TRACKED_MAX;
        let counts = self.tracked.iter().map(|tracked| tracked.operations);
        self.min_count = if is_full { counts.min().unwrap_or(0) } else { 0 };
    }

    /// The hottest keys, in descending order.
    pub(super) fn top(&self) -> Vec<HotKey> {
        let mut tracked: Vec<&TrackedKey> = self.tracked.iter().collect();
        tracked.sort_by(|one, other| other.operations.cmp(&one.operations).then(one.token.cmp(&other.token)));
        tracked.into_iter().take(REPORTED_MAX).map(TrackedKey::to_sample).collect()
    }
}

impl TrackedKey {
    fn new(row: &Row) -> Self {
        let key = row.key().as_bytes();
        // Copy the key, which would otherwise keep its whole network frame alive.
        let first: Box<[u8]> = key.get(..KEY_BYTES_MAX).unwrap_or(key).into();
        let key_bytes = u32::try_from(key.len()).unwrap_or(u32::MAX);
        let token = row.token();
        let bucket = row.bucket();
        Self { token, bucket, key: first, key_bytes, operations: 0, puts: 0, bytes: 0 }
    }

    fn to_sample(&self) -> HotKey {
        // Counts cover eight seconds, so multiply by 125 for a rate per thousand.
        let per_kilosecond = |count: u32| u64::from(count) * (1_000 >> DECAY_BITS) / u64::from(ONE);
        HotKey {
            bucket: self.bucket,
            token: self.token,
            key: self.key.to_vec().into(),
            key_bytes: self.key_bytes,
            per_kilosecond: per_kilosecond(self.operations),
            // Puts are counted only since the key entered the list.
            puts_per_kilosecond: per_kilosecond(self.puts.min(self.operations)),
            bytes_per_second: (self.bytes >> DECAY_BITS) / u64::from(ONE),
        }
    }
}

/// A token's column in each row, from 16-bit slices of its low 64 bits. The high bits are the ring position,
/// which all keys of a partition share.
fn columns(token: Token) -> [usize; ROWS] {
    let sixteen = |row: u32| usize::try_from(token.0 >> (16 * row) & 0xffff).unwrap_or(0) % COLUMNS;
    [sixteen(0), sixteen(1), sixteen(2), sixteen(3)]
}

#[cfg(test)]
mod tests {
    use dynamo_types::key::Key;

    use super::*;

    fn row(number: u64) -> Row {
        Row::new(BucketId(9), Key::new(format!("key-{number}")).unwrap())
    }

    /// A Zipf distribution: a key's probability is inversely proportional to its rank.
    struct Zipf {
        sums: Vec<u64>,
        random: u64,
    }

    impl Zipf {
        fn new(keys: u64) -> Self {
            let mut sum = 0;
            let mut next = |number| {
                sum += 1_000_000_000 / number;
                sum
            };
            Self { sums: (1..=keys).map(&mut next).collect(), random: 7 }
        }

        fn draw(&mut self) -> u64 {
            // A deterministic linear congruential generator, with Knuth's MMIX constants.
            self.random =
                self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let drawn = (self.random >> 20) % self.sums.last().unwrap();
            u64::try_from(self.sums.partition_point(|&sum| sum <= drawn)).unwrap() + 1
        }
    }

    #[test]
    fn ranks_hot_keys_in_zipf_traffic() {
        let mut hottest = HotKeys::new();
        let mut zipf = Zipf::new(100_000);
        for _ in 0..50 {
            hottest.decay();
            (0..10_000).for_each(|_| hottest.count(Kind::Get, &row(zipf.draw()), 100));
        }
        let top = hottest.top();
        assert_eq!(top.len(), REPORTED_MAX);
        for (number, found) in (1..=5).zip(&top) {
            assert_eq!(found.key, format!("key-{number}"));
        }
        // The lower ranks are close together, so expect most of the true top twenty and no cold key.
        let is_hot = |found: &&HotKey| (1..=20).any(|number| found.token == row(number).token());
        assert!(top.iter().filter(is_hot).count() >= 17, "{top:?}");
        let is_warm = |found: &HotKey| (1..=60).any(|number| found.token == row(number).token());
        assert!(top.iter().all(is_warm), "{top:?}");
        // The first key gets about 827 of the 10,000 operations per second.
        assert!((780_000..900_000).contains(&top[0].per_kilosecond), "{:?}", top[0]);
        assert!((78_000..90_000).contains(&top[0].bytes_per_second), "{:?}", top[0]);
        assert_eq!((top[0].bucket, top[0].key_bytes, top[0].puts_per_kilosecond), (BucketId(9), 5, 0));
    }

    #[test]
    fn hot_keys_displace_cold_ones_and_decay() {
        let mut hottest = HotKeys::new();
        for number in 0..1_000 {
            hottest.count(Kind::Put, &row(number % 100), 1);
        }
        hottest.decay();
        for _ in 0..30 {
            for _ in 0..50 {
                hottest.count(Kind::Put, &row(5_000), 1);
            }
            hottest.decay();
        }
        let top = hottest.top();
        assert_eq!(top[0].token, row(5_000).token());
        // The key's first operations came before it entered the list.
        let puts = top[0].puts_per_kilosecond;
        let operations = top[0].per_kilosecond;
        assert!((operations * 99 / 100..=operations).contains(&puts), "{puts} of {operations}");
        assert_eq!(top.len(), 1, "ten operations half a minute ago: {top:?}");
        (0..60).for_each(|_| hottest.decay());
        assert_eq!(hottest.top(), []);
    }

    #[test]
    fn long_keys_are_truncated() {
        let mut hottest = HotKeys::new();
        let long = Row::new(BucketId(1), Key::new(vec![b'k'; 4_000]).unwrap());
        hottest.count(Kind::Get, &long, 0);
        let top = hottest.top();
        assert_eq!((top[0].key.len(), top[0].key_bytes), (KEY_BYTES_MAX, 4_000));
        assert_eq!(top[0].token, long.token());
    }
}
