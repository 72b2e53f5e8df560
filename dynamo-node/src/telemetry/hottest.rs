//! Finds the most frequently accessed keys, using a 32 KiB sketch and a short candidate list.
//!
//! A count-min sketch with conservative updates estimates each key's frequency. It never underestimates, and
//! is nearly exact for hot keys. The list holds the keys with the highest estimates. All counts decay by an
//! eighth per second, which gives an exponential moving average over about eight seconds. A token is an
//! unkeyed hash that clients cannot choose, so its bits serve as the sketch's four hashes.

use shared::id::BucketId;
use shared::token::Token;
use shared::wire::telemetry::HotKey;

use dynamo_core::measure::Kind;
use dynamo_core::row::Row;

/// The number of keys reported.
pub(super) const SHOWN: usize = 20;

/// The number of keys tracked. It exceeds `SHOWN`, so that new candidates do not keep evicting reported keys.
const KEPT: usize = 32;

/// Keys are truncated to this length.
const KEY_BYTES_KEPT: usize = 128;

/// The sketch's dimensions. For 99% of keys, the overestimate is at most about 2/COLUMNS of all operations.
const ROWS: usize = 4;
const COLUMNS: usize = 2048;

/// The fixed-point weight of one operation: small enough for millions per second, and large enough to decay
/// by an eighth.
const ONE: u32 = 1 << 8;

/// Counts decay by 1/2^3 per second, so a steady rate converges to 2^3 seconds' worth.
const FORGOTTEN_BITS: u32 = 3;

#[derive(Debug)]
struct Kept {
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
pub(super) struct Hottest {
    /// One array per sketch row.
    counters: Vec<[u32; COLUMNS]>,
    kept: Vec<Kept>,
    /// A lower bound on the counts in the list. A key must exceed it to enter.
    least: u32,
}

impl Hottest {
    pub(super) fn new() -> Self {
        Self { counters: vec![[0; COLUMNS]; ROWS], kept: Vec::with_capacity(KEPT), least: 0 }
    }

    /// Counts an operation on a key.
    pub(super) fn count(&mut self, kind: Kind, row: &Row, bytes: u64) {
        let token = row.token();
        let operations = self.raise(token);
        if operations <= self.least {
            return;
        }
        if let Some(kept) = self.place(token, operations, row) {
            kept.operations = operations;
            kept.puts = kept.puts.saturating_add(if kind == Kind::Put { ONE } else { 0 });
            kept.bytes = kept.bytes.saturating_add(bytes.saturating_mul(ONE.into()));
        }
    }

    /// Increments the token's counters, and returns the new estimate.
    fn raise(&mut self, token: Token) -> u32 {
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
    fn place(&mut self, token: Token, operations: u32, row: &Row) -> Option<&mut Kept> {
        if let Some(place) = self.kept.iter().position(|kept| kept.token == token) {
            return self.kept.get_mut(place);
        }
        if self.kept.len() < KEPT {
            self.kept.push(Kept::new(row));
            return self.kept.last_mut();
        }
        let (place, least) =
            self.kept.iter().map(|kept| kept.operations).enumerate().min_by_key(|kept| kept.1)?;
        self.least = least;
        let colder = self.kept.get_mut(place).filter(|_| operations > least)?;
        *colder = Kept::new(row);
        Some(colder)
    }

    /// Applies one second of decay.
    pub(super) fn forget(&mut self) {
        let less = |count: &mut u32| *count -= *count >> FORGOTTEN_BITS;
        self.counters.iter_mut().flatten().for_each(less);
        for kept in &mut self.kept {
            less(&mut kept.operations);
            less(&mut kept.puts);
            kept.bytes -= kept.bytes >> FORGOTTEN_BITS;
        }
        // Drop keys with less than one operation in eight seconds.
        self.kept.retain(|kept| kept.operations >= ONE);
        let is_full = self.kept.len() == KEPT;
        self.least = self.kept.iter().map(|kept| kept.operations).min().filter(|_| is_full).unwrap_or(0);
    }

    /// The hottest keys, in descending order.
    pub(super) fn shown(&self) -> Vec<HotKey> {
        let mut kept: Vec<&Kept> = self.kept.iter().collect();
        kept.sort_by(|one, other| other.operations.cmp(&one.operations).then(one.token.cmp(&other.token)));
        kept.into_iter().take(SHOWN).map(Kept::to_sample).collect()
    }
}

impl Kept {
    fn new(row: &Row) -> Self {
        let key = row.key().as_bytes();
        // Copy the key, which would otherwise keep its whole network frame alive.
        let first: Box<[u8]> = key.get(..KEY_BYTES_KEPT).unwrap_or(key).into();
        let key_bytes = u32::try_from(key.len()).unwrap_or(u32::MAX);
        let (token, bucket) = (row.token(), row.bucket());
        Self { token, bucket, key: first, key_bytes, operations: 0, puts: 0, bytes: 0 }
    }

    fn to_sample(&self) -> HotKey {
        // Counts cover eight seconds, so multiply by 125 for a rate per thousand.
        let per_kilosecond = |count: u32| u64::from(count) * (1_000 >> FORGOTTEN_BITS) / u64::from(ONE);
        HotKey {
            bucket: self.bucket,
            token: self.token,
            key: self.key.to_vec().into(),
            key_bytes: self.key_bytes,
            per_kilosecond: per_kilosecond(self.operations),
            // Puts are counted only since the key entered the list.
            puts_per_kilosecond: per_kilosecond(self.puts.min(self.operations)),
            bytes_per_second: (self.bytes >> FORGOTTEN_BITS) / u64::from(ONE),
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
    use shared::key::Key;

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
    fn the_hottest_keys_of_zipf_traffic_are_found_in_their_order() {
        let mut hottest = Hottest::new();
        let mut zipf = Zipf::new(100_000);
        for _ in 0..50 {
            hottest.forget();
            (0..10_000).for_each(|_| hottest.count(Kind::Get, &row(zipf.draw()), 100));
        }
        let shown = hottest.shown();
        assert_eq!(shown.len(), SHOWN);
        for (number, found) in (1..=5).zip(&shown) {
            assert_eq!(found.key, format!("key-{number}"));
        }
        // The lower ranks are close together, so expect most of the true top twenty and no cold key.
        let is_hot = |found: &&HotKey| (1..=20).any(|number| found.token == row(number).token());
        assert!(shown.iter().filter(is_hot).count() >= 17, "{shown:?}");
        let is_warm = |found: &HotKey| (1..=60).any(|number| found.token == row(number).token());
        assert!(shown.iter().all(is_warm), "{shown:?}");
        // The first key gets about 827 of the 10,000 operations per second.
        assert!((780_000..900_000).contains(&shown[0].per_kilosecond), "{:?}", shown[0]);
        assert!((78_000..90_000).contains(&shown[0].bytes_per_second), "{:?}", shown[0]);
        assert_eq!((shown[0].bucket, shown[0].key_bytes, shown[0].puts_per_kilosecond), (BucketId(9), 5, 0));
    }

    #[test]
    fn a_key_that_becomes_hot_displaces_what_was_and_one_that_cools_goes() {
        let mut hottest = Hottest::new();
        for number in 0..1_000 {
            hottest.count(Kind::Put, &row(number % 100), 1);
        }
        hottest.forget();
        for _ in 0..30 {
            for _ in 0..50 {
                hottest.count(Kind::Put, &row(5_000), 1);
            }
            hottest.forget();
        }
        let shown = hottest.shown();
        assert_eq!(shown[0].token, row(5_000).token());
        // The key's first operations came before it entered the list.
        let (puts, operations) = (shown[0].puts_per_kilosecond, shown[0].per_kilosecond);
        assert!((operations * 99 / 100..=operations).contains(&puts), "{puts} of {operations}");
        assert_eq!(shown.len(), 1, "ten operations half a minute ago: {shown:?}");
        (0..60).for_each(|_| hottest.forget());
        assert_eq!(hottest.shown(), []);
    }

    #[test]
    fn long_keys_are_shown_by_their_beginning() {
        let mut hottest = Hottest::new();
        let long = Row::new(BucketId(1), Key::new(vec![b'k'; 4_000]).unwrap());
        hottest.count(Kind::Get, &long, 0);
        let shown = hottest.shown();
        assert_eq!((shown[0].key.len(), shown[0].key_bytes), (KEY_BYTES_KEPT, 4_000));
        assert_eq!(shown[0].token, long.token());
    }
}
