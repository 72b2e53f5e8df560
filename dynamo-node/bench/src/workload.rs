//! Generates the operations and keys of each workload.

use std::fmt;

use clap::ValueEnum;

/// The workloads to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Workload {
    /// Puts, each of a key that was never written.
    New,
    /// Puts to keys that were overwritten 64 times before.
    Overwritten,
    /// Gets of existing keys.
    Get,
    /// Alternating puts of new keys and gets.
    Mixed,
    /// Alternating puts and gets, by all clients on one key; the last writer wins.
    Hot,
    /// Puts if absent, each of a key that was never written.
    CasNew,
    /// Compare-and-swap, by each client on its own key.
    CasOverwritten,
    /// Compare-and-swap, by all clients on one key. Each retries at once until it succeeds.
    CasHot,
    /// Puts without a context, by each client on its own key; the last writer wins.
    Lww,
    /// Increments, by each client on its own counter.
    Counter,
    /// Increments, by all clients on one counter.
    CounterHot,
    /// Each client adds a member to its own set of 10, and removes it again.
    #[value(name = "set-10")]
    Set10,
    /// The same with 100 members.
    #[value(name = "set-100")]
    Set100,
    /// The same with 4,000 members.
    #[value(name = "set-4000")]
    Set4000,
    /// Gets and puts of keys with a Zipf distribution; the last writer wins. Only `dynamo-bench ycsb` loads the keys.
    #[value(skip)]
    Ycsb(Mix),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mix {
    pub(crate) get_percent: u8,
    pub(crate) keys: u32,
}

/// One benchmark: a workload with its value size and concurrency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cell {
    pub(crate) workload: Workload,
    pub(crate) value_bytes: u64,
    pub(crate) in_flight: u32,
}

impl Workload {
    pub(crate) fn is_conditional(self) -> bool {
        matches!(self, Self::CasNew | Self::CasOverwritten | Self::CasHot)
    }

    pub(crate) fn is_typed(self) -> bool {
        matches!(self, Self::Counter | Self::CounterHot) || self.members().is_some()
    }

    /// The size of its sets.
    pub(crate) fn members(self) -> Option<u32> {
        match self {
            Self::Set10 => Some(10),
            Self::Set100 => Some(100),
            Self::Set4000 => Some(4_000),
            _ => None,
        }
    }

    /// The name shown in reports.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::New => "puts of new keys",
            Self::Overwritten => "puts, overwritten keys",
            Self::Get => "gets",
            Self::Mixed => "puts and gets",
            Self::Hot => "one hot key",
            Self::CasNew => "compare-and-swap, new keys",
            Self::CasOverwritten => "compare-and-swap, overwritten keys",
            Self::CasHot => "compare-and-swap, one hot key",
            Self::Lww => "puts, last writer wins",
            Self::Counter => "increments",
            Self::CounterHot => "increments, one hot counter",
            Self::Set10 => "add and remove, sets of 10",
            Self::Set100 => "add and remove, sets of 100",
            Self::Set4000 => "add and remove, sets of 4,000",
            Self::Ycsb(_) => "puts and gets, Zipf",
        }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.workload.is_typed() {
            return write!(f, "{}, {} in flight", self.workload.label(), self.in_flight);
        }
        let size = match self.value_bytes {
            bytes if bytes >= 1024 && bytes % 1024 == 0 => format!("{} KiB", bytes / 1024),
            bytes => format!("{bytes} B"),
        };
        write!(f, "{}, {size}, {} in flight", self.workload.label(), self.in_flight)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Operation {
    Put { key: String, usage: KeyUsage },
    Get { key: String, usage: KeyUsage },
    Swap { key: String, usage: KeyUsage },
    Update { key: String, change: Change },
}

/// A change to a counter or a set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    Increment,
    Add(Vec<String>),
    Remove(String),
}

/// How a key is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyUsage {
    /// Only once.
    New,
    /// Repeatedly by one worker, which replaces its previous value.
    Overwritten,
    /// By any worker. Among plain puts, the last one wins.
    Shared,
}

/// The initial overwrites per key, equal to the number of writes that a record remembers.
pub(crate) const OVERWRITES: u32 = 64;

/// The key that only this worker overwrites.
pub(crate) fn overwritten_key(worker: u32) -> String {
    format!("overwritten:{worker}")
}

/// The number of read keys for a value size. They total at most 32 MiB, so that they fit in a node's memory.
pub(crate) fn read_keys(value_bytes: u64) -> u64 {
    (32 * 1024 * 1024 / value_bytes.max(1)).clamp(1, 2000)
}

pub(crate) fn read_key(value_bytes: u64, number: u64) -> String {
    format!("read:{value_bytes}:{number}")
}

pub(crate) fn ycsb_key(number: u32) -> String {
    format!("user:{number:010}")
}

/// YCSB's Zipf exponent.
const SKEW: f64 = 0.99;

/// Maps a uniform number below 1 to a key number, by inverting the integral of the Zipf weights.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the rank is between 0 and `keys`"
)]
pub(crate) fn zipf(uniform: f64, keys: u32) -> u32 {
    let integral = |rank: f64| rank.powf(1.0 - SKEW);
    let low = integral(0.5);
    let high = integral(f64::from(keys) + 0.5);
    let rank = (low + uniform * (high - low)).powf(1.0 / (1.0 - SKEW));
    ((rank - 0.5) as u32).min(keys - 1)
}

/// The set that this worker alone changes.
pub(crate) fn set_key(workload: Workload, worker: u32) -> String {
    format!("set:{}:{worker}", workload.members().unwrap_or_default())
}

/// A member of 16 bytes.
pub(crate) fn member(number: u32) -> String {
    format!("{:016x}", u64::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

/// Generates one worker's operations.
#[derive(Debug)]
pub(crate) struct Worker {
    cell: Cell,
    /// Keeps new keys unique across turns.
    turn: u32,
    number: u32,
    count: u64,
    rng_state: u64,
}

impl Worker {
    pub(crate) fn new(cell: Cell, turn: u32, number: u32) -> Self {
        Self { cell, turn, number, count: 0, rng_state: (u64::from(turn) << 32) + u64::from(number) + 1 }
    }

    pub(crate) fn next(&mut self) -> Operation {
        self.count += 1;
        // Half of the workers begin with a put, the others with a get.
        let is_put = self.count % 2 == u64::from(self.number % 2);
        match (self.cell.workload, is_put) {
            (Workload::Overwritten, _) => {
                Operation::Put { key: overwritten_key(self.number), usage: KeyUsage::Overwritten }
            }
            (Workload::Hot, true) => Operation::Put { key: "hot".into(), usage: KeyUsage::Shared },
            (Workload::Hot, false) => Operation::Get { key: "hot".into(), usage: KeyUsage::Shared },
            (Workload::New, _) | (Workload::Mixed, true) => {
                Operation::Put { key: self.new_key(), usage: KeyUsage::New }
            }
            (Workload::Get, _) | (Workload::Mixed, false) => self.get(),
            (Workload::CasNew, _) => Operation::Swap { key: self.new_key(), usage: KeyUsage::New },
            (Workload::CasOverwritten, _) => {
                Operation::Swap { key: format!("cas:{}", self.number), usage: KeyUsage::Overwritten }
            }
            (Workload::CasHot, _) => Operation::Swap { key: "cas:hot".into(), usage: KeyUsage::Shared },
            (Workload::Lww, _) => {
                Operation::Put { key: format!("lww:{}", self.number), usage: KeyUsage::Shared }
            }
            (Workload::Counter, _) => {
                Operation::Update { key: format!("counter:{}", self.number), change: Change::Increment }
            }
            (Workload::CounterHot, _) => {
                Operation::Update { key: "counter:hot".into(), change: Change::Increment }
            }
            (Workload::Set10 | Workload::Set100 | Workload::Set4000, _) => self.toggle(),
            (Workload::Ycsb(mix), _) => self.ycsb(mix),
        }
    }

    /// Adds first, because removing a member that is absent writes nothing.
    fn toggle(&self) -> Operation {
        let extra = member(u32::MAX);
        let change = if self.count % 2 == 1 { Change::Add(vec![extra]) } else { Change::Remove(extra) };
        Operation::Update { key: set_key(self.cell.workload, self.number), change }
    }

    fn new_key(&self) -> String {
        let Self { turn, number, count, .. } = self;
        format!("new:{turn}:{number}:{count}")
    }

    /// Knuth's linear congruential generator: its upper bits are even enough for choosing keys.
    fn draw(&mut self) -> u32 {
        self.rng_state =
            self.rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.rng_state >> 32) as u32
    }

    fn ycsb(&mut self, mix: Mix) -> Operation {
        let [choice, rank] = [(); 2].map(|()| f64::from(self.draw()) / (f64::from(u32::MAX) + 1.0));
        let key = ycsb_key(zipf(rank, mix.keys));
        let usage = KeyUsage::Shared;
        if choice * 100.0 < f64::from(mix.get_percent) {
            Operation::Get { key, usage }
        } else {
            Operation::Put { key, usage }
        }
    }

    fn get(&mut self) -> Operation {
        let number = u64::from(self.draw()) % read_keys(self.cell.value_bytes);
        Operation::Get { key: read_key(self.cell.value_bytes, number), usage: KeyUsage::New }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn operations(workload: Workload, turn: u32, worker: u32) -> Vec<Operation> {
        let mut worker = Worker::new(Cell { workload, value_bytes: 1024, in_flight: 2 }, turn, worker);
        (0..100).map(|_| worker.next()).collect()
    }

    #[test]
    fn new_keys_are_unique_across_turns_and_workers() {
        let all =
            [(0, 0), (0, 1), (1, 0)].map(|(turn, worker)| operations(Workload::New, turn, worker)).concat();
        let keys: BTreeSet<String> = all.iter().map(|operation| format!("{operation:?}")).collect();
        assert_eq!(keys.len(), 300);
    }

    #[test]
    fn zipf_draws_every_key_and_each_about_inversely_to_its_rank() {
        let mut counts = [0_u32; 100];
        (0..100_000).for_each(|step| counts[zipf(f64::from(step) / 100_000.0, 100) as usize] += 1);
        assert!(counts[99] > 0 && (9..=11).contains(&(counts[0] / counts[9])), "{counts:?}");
        assert!((9..=10).contains(&(counts[9] / counts[99])), "{counts:?}");
    }

    #[test]
    fn mixed_workloads_are_half_puts_and_gets_use_loaded_keys() {
        for workload in [Workload::Mixed, Workload::Hot] {
            let puts =
                operations(workload, 0, 1).into_iter().filter(|one| matches!(one, Operation::Put { .. }));
            assert_eq!(puts.count(), 50);
        }
        let there: BTreeSet<String> = (0..read_keys(1024)).map(|number| read_key(1024, number)).collect();
        for operation in operations(Workload::Get, 0, 7) {
            assert!(matches!(operation, Operation::Get { key, .. } if there.contains(&key)));
        }
    }
}
