//! A node starts with missing or corrupt store files.

use std::path::{Path, PathBuf};

use dynamo_testkit::damage::{Damage, files};
use dynamo_testkit::disk::copy_folder;

use crate::fixture::{Fixture, NODES};
use crate::ledger::Ledger;

const KEYS: usize = 100;

/// A small memtable, so that some rows are flushed to tables.
const TABLES_SOON: &str = "[store]\nmemtable_bytes = 100000\n";

/// The environment variable with the long run's first seed and seed count.
const SEEDS: &str = "DYNAMO_DAMAGE_SEEDS";

/// Each file, its corruption and the expected log message. After the last case, only peers could reveal that
/// data is missing.
const DAMAGES: [(&str, Damage, &str); 7] = [
    ("db/0.jnl", Damage::Cut, "the store has lost data"),
    ("FORMAT", Damage::Empty, "FORMAT is corrupt"),
    ("db/0.jnl", Damage::Missing, "the journal is missing"),
    ("db/keyspaces/1/current", Damage::Missing, "the objects manifest may be stale"),
    ("db/keyspaces/0", Damage::Missing, "the keyspace metadata is unreadable"),
    ("db/keyspaces/3", Damage::Missing, "the index directory is missing"),
    ("db/keyspaces/1", Damage::Missing, "the objects directory is missing"),
];

/// Three converged nodes, of which the third will be corrupted.
struct Scene {
    fixture: Fixture,
    ledger: Ledger,
    /// Holds substitute files: an older copy of the third node's data, and another node's data.
    instead: PathBuf,
}

impl Scene {
    fn set() -> Self {
        let mut fixture = Fixture::tuned(&["--partitions", "64"], TABLES_SOON);
        let instead = fixture.home().join("instead");
        let before = fixture.write_long("before", KEYS);
        fixture.await_settled(&NODES, before.len());
        for (n, name) in [(3, "older"), (1, "anothers")] {
            fixture.cluster.kill9(n);
            copy_folder(&fixture.cluster.node(n).join("data"), &instead.join(name));
            fixture.cluster.restart(n);
        }
        fixture.await_settled(&NODES, before.len());
        let ledger = before.and(fixture.write_long("after", KEYS));
        fixture.await_settled(&NODES, ledger.len());
        Self { fixture, ledger, instead }
    }

    fn data(&self) -> PathBuf {
        self.fixture.cluster.node(3).join("data")
    }

    /// Kills the node, corrupts a file and restarts it. It must recover all data without intervention.
    fn befall(&mut self, file: &Path, damage: Damage, at: u64) {
        self.fixture.cluster.kill9(3);
        let instead = self.instead.join(if damage == Damage::Older { "older" } else { "anothers" });
        let path = self.data().join(file);
        // A table may have been compacted away since it was listed.
        if path.exists() {
            _ = damage.befall(&path, at, &instead.join(file));
        }
        self.fixture.cluster.restart(3);
        self.fixture.await_settled(&NODES, self.ledger.len());
        self.fixture.read_back_at(3, &self.ledger, 2, false);
    }

    /// Asserts that the node serves all data with its peers down.
    fn check_alone(&mut self) {
        for n in [1, 2] {
            self.fixture.cluster.kill9(n);
        }
        self.fixture.read_back_at(3, &self.ledger, 1, true);
        for n in [1, 2] {
            self.fixture.cluster.restart(n);
        }
        self.fixture.await_settled(&NODES, self.ledger.len());
    }
}

#[test]
fn whatever_part_of_a_store_is_damaged_its_node_comes_back_with_everything() {
    let mut scene = Scene::set();
    for (file, damage, words) in DAMAGES {
        scene.befall(Path::new(file), damage, 1_000);
        let log = scene.fixture.cluster.log(3);
        assert!(log.contains(words), "{damage:?} {file}: {log}");
    }
    scene.check_alone();
}

#[test]
#[ignore = "the same for as long as wanted: every file in every way, for many seeds"]
fn every_file_of_a_node_damaged_for_many_seeds() {
    let seeds = std::env::var(SEEDS).unwrap_or_else(|_| "1 1".to_owned());
    let (first, count) = seeds.split_once(' ').expect("two numbers");
    let (first, count): (u64, u64) = (first.parse().unwrap(), count.parse().unwrap());
    for seed in first..first + count {
        let mut scene = Scene::set();
        for (number, file) in (1..).zip(files(&scene.data())) {
            for damage in Damage::ALL.into_iter().filter(|damage| is_found_at_a_start(&file, *damage)) {
                // Vary the offset by file and seed.
                scene.befall(&file, damage, (seed * number).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 8);
                scene.check_alone();
            }
        }
    }
}

/// Corruption inside a table is found only when its rows are read. A flipped bit in `FORMAT` may name another
/// format, which needs an operator.
fn is_found_at_a_start(file: &Path, damage: Damage) -> bool {
    let is_table = file.parent().is_some_and(|folder| folder.ends_with("tables"));
    let is_within = matches!(damage, Damage::FlippedBit | Damage::Older | Damage::Anothers);
    let is_format = file == Path::new("FORMAT") && damage == Damage::FlippedBit;
    !(is_table && is_within || is_format)
}
