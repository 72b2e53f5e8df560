//! A node starts with missing or corrupt store files.

use std::path::{Path, PathBuf};

use dynamo_testkit::corruption::{Corruption, files};
use dynamo_testkit::disk::copy_dir;

use crate::dataset::Dataset;
use crate::fixture::{Fixture, NODES};

const KEYS: usize = 100;

/// A small memtable, so that some rows are flushed to tables.
const SMALL_MEMTABLE: &str = "[store]\nmemtable_bytes = 100000\n";

/// The environment variable with the long run's first seed and seed count.
const SEEDS: &str = "DYNAMO_DAMAGE_SEEDS";

/// Each file, its corruption and the expected log message. After the last case, only peers could reveal that
/// data is missing.
const CORRUPTIONS: [(&str, Corruption, &str); 7] = [
    ("db/0.jnl", Corruption::Truncated, "the store has lost data"),
    ("FORMAT", Corruption::Empty, "FORMAT is corrupt"),
    ("db/0.jnl", Corruption::Missing, "the journal is missing"),
    ("db/keyspaces/1/current", Corruption::Missing, "the objects manifest may be stale"),
    ("db/keyspaces/0", Corruption::Missing, "the keyspace metadata is unreadable"),
    ("db/keyspaces/3", Corruption::Missing, "the index directory is missing"),
    ("db/keyspaces/1", Corruption::Missing, "the objects directory is missing"),
];

/// Three converged nodes, of which the third will be corrupted.
struct Scenario {
    fixture: Fixture,
    dataset: Dataset,
    /// Holds substitute files: an older copy of the third node's data, and another node's data.
    substitutes: PathBuf,
}

impl Scenario {
    fn set() -> Self {
        let mut fixture = Fixture::with_config(&["--partitions", "64"], SMALL_MEMTABLE);
        let substitutes = fixture.home().join("instead");
        let before = fixture.write_long("before", KEYS);
        fixture.await_settled(&NODES, before.len());
        for (n, name) in [(3, "older"), (1, "anothers")] {
            fixture.cluster.kill9(n);
            copy_dir(&fixture.cluster.node(n).join("data"), &substitutes.join(name));
            fixture.cluster.restart(n);
        }
        fixture.await_settled(&NODES, before.len());
        let dataset = before.and(fixture.write_long("after", KEYS));
        fixture.await_settled(&NODES, dataset.len());
        Self { fixture, dataset, substitutes }
    }

    fn data(&self) -> PathBuf {
        self.fixture.cluster.node(3).join("data")
    }

    /// Kills the node, corrupts a file and restarts it. It must recover all data without intervention.
    fn inject(&mut self, file: &Path, corruption: Corruption, at: u64) {
        self.fixture.cluster.kill9(3);
        let substitutes =
            self.substitutes.join(if corruption == Corruption::Older { "older" } else { "anothers" });
        let path = self.data().join(file);
        // A table may have been compacted away since it was listed.
        if path.exists() {
            _ = corruption.inject(&path, at, &substitutes.join(file));
        }
        self.fixture.cluster.restart(3);
        self.fixture.await_settled(&NODES, self.dataset.len());
        self.fixture.read_back_at(3, &self.dataset, 2, false);
    }

    /// Asserts that the node serves all data with its peers down.
    fn check_alone(&mut self) {
        for n in [1, 2] {
            self.fixture.cluster.kill9(n);
        }
        self.fixture.read_back_at(3, &self.dataset, 1, true);
        for n in [1, 2] {
            self.fixture.cluster.restart(n);
        }
        self.fixture.await_settled(&NODES, self.dataset.len());
    }
}

#[test]
fn node_recovers_from_corrupt_store_files() {
    let mut scenario = Scenario::set();
    for (file, corruption, words) in CORRUPTIONS {
        scenario.inject(Path::new(file), corruption, 1_000);
        let log = scenario.fixture.cluster.log(3);
        assert!(log.contains(words), "{corruption:?} {file}: {log}");
    }
    scenario.check_alone();
}

#[test]
#[ignore = "long suite"]
fn every_file_is_corrupted_for_many_seeds() {
    let seeds = std::env::var(SEEDS).unwrap_or_else(|_| "1 1".to_owned());
    let (first, count) = seeds.split_once(' ').expect("two numbers");
    let first: u64 = first.parse().unwrap();
    let count: u64 = count.parse().unwrap();
    for seed in first..first + count {
        let mut scenario = Scenario::set();
        for (number, file) in (1..).zip(files(&scenario.data())) {
            for corruption in
                Corruption::ALL.into_iter().filter(|corruption| is_detected_at_startup(&file, *corruption))
            {
                // Vary the offset by file and seed.
                scenario.inject(&file, corruption, (seed * number).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 8);
                scenario.check_alone();
            }
        }
    }
}

/// Corruption inside a table is found only when its rows are read. A flipped bit in `FORMAT` may name another
/// format, which needs an operator.
fn is_detected_at_startup(file: &Path, corruption: Corruption) -> bool {
    let is_table = file.parent().is_some_and(|folder| folder.ends_with("tables"));
    let is_within = matches!(corruption, Corruption::FlippedBit | Corruption::Older | Corruption::Foreign);
    let is_format = file == Path::new("FORMAT") && corruption == Corruption::FlippedBit;
    !(is_table && is_within || is_format)
}
