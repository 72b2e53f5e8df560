//! Store tests and their shared fixture.

mod against_model;
mod compression;
mod crash;
mod crash_images;
mod decoders;
mod derived;
mod directory;
mod encoded;
mod faults;
mod flushing;
mod interrupted_recovery;
mod key_index;
mod late_reads;
mod layering;
mod leaf_log;
mod limits;
mod migration;
mod model;
mod overlay;
mod read_counts;
mod reclaim;
mod script;
mod stale_copy;
mod sweeping;
mod usage;
mod writing;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use byteview::ByteView;
use dynamo_core::durable::Durable;
use dynamo_core::record::row::Row;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{
    Found, Outcome, RowOp, StoreFailure, StoreOp, StoreQuery, StoreView, Sweep, Swept, Ticket, WriteResult,
};
use dynamo_types::id::{BucketId, ClusterId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::level::Durability;
use dynamo_types::token::{PartitionId, Token};
use tempfile::TempDir;

use super::engine::{self, Engine};
use super::format::layout::{self, Space};
use super::read::view::ShardView;
use super::{Complete, Completion, OpenError, Opened, Store, StoreConfig};
use model::{Rows, partitions};

const CLUSTER: ClusterId = ClusterId(0xc1);
const NODE: NodeId = NodeId(0xa);

/// Generous enough that only a hung store times out.
const WAIT_MAX: Duration = Duration::from_mins(1);

/// An open store and its unconsumed completions.
struct Fixture {
    store: Store,
    durable: Durable,
    completions: Receiver<Completion>,
    applied: BTreeMap<Ticket, Result<Outcome, StoreFailure>>,
    synced: BTreeMap<Ticket, Durability>,
    /// Where objects were lost.
    lost: Vec<TokenRange>,
    poisoned: Vec<String>,
    tickets: u64,
}

/// A configuration without space limits.
fn unlimited() -> StoreConfig {
    StoreConfig { disk_free_bytes_min: 0, ..StoreConfig::default() }
}

fn fresh_dir() -> TempDir {
    tempfile::tempdir().unwrap()
}

/// Adapts a callback for single completions to batches.
fn one_by_one(complete: impl Fn(Completion) + Send + Sync + 'static) -> Complete {
    Box::new(move |completions| completions.into_iter().for_each(&complete))
}

fn open(dir: &Path, config: StoreConfig) -> Result<Fixture, OpenError> {
    let (sender, completions) = channel();
    let complete = one_by_one(move |completion| _ = sender.send(completion));
    let Opened { store, durable } = Store::open(dir, CLUSTER, NODE, config, complete)?;
    let fixture = Fixture::of(store, durable, completions);
    // Otherwise the background thread would write in the middle of a test.
    fixture.build_key_index();
    Ok(fixture)
}

fn row(key: &str) -> Row {
    Row::new(BucketId(1), Key::new(key.to_owned()).unwrap())
}

/// A row's partition and its token range.
fn arc_of(row: &Row) -> (PartitionId, TokenRange) {
    let partition = partitions().of(row.token());
    let first = partitions().first_token(partition);
    let last = partitions().last_token(partition);
    (partition, TokenRange { first, last })
}

fn await_condition(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < WAIT_MAX, "{what}: not within {WAIT_MAX:?}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Corrupts the last byte of a committed object. The store must be closed.
fn corrupt_object(dir: &Path, row: &Row) {
    corrupt_object_in(&Engine::open(&dir.join("db"), &StoreConfig::default()).unwrap(), row);
}

/// Like [`corrupt_object`], in an open database.
fn corrupt_object_in(engine: &Engine, row: &Row) {
    let key = ByteView::from(layout::row_key(row));
    let mut bytes = engine.get(Space::Objects, &key).unwrap().unwrap().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    let batch = engine::Rows::from([((Space::Objects, key), Some(ByteView::from(bytes)))]);
    engine.commit(batch, Durability::Synced).unwrap();
}

/// The journal of a store that is closed, or has only one.
fn journal(dir: &Path) -> PathBuf {
    let mut files = fs::read_dir(dir.join("db")).unwrap().map(|entry| entry.unwrap().path());
    files.find(|path| path.extension().is_some_and(|extension| extension == "jnl")).unwrap()
}

/// The end offset of each batch.
fn ends(journal: &[u8]) -> Vec<usize> {
    let windows = journal.windows(13).enumerate();
    windows.filter(|(_, bytes)| bytes[0] == 3 && bytes.ends_with(b"FJL\x03")).map(|(at, _)| at + 13).collect()
}

fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    // The reserve is recreated, and is larger than all the rest.
    for entry in
        fs::read_dir(from).unwrap().map(Result::unwrap).filter(|entry| entry.file_name() != "RESERVE")
    {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

impl Fixture {
    fn of(store: Store, durable: Durable, completions: Receiver<Completion>) -> Self {
        let applied = BTreeMap::new();
        let synced = BTreeMap::new();
        Self {
            store,
            durable,
            completions,
            applied,
            synced,
            lost: Vec::new(),
            poisoned: Vec::new(),
            tickets: 0,
        }
    }

    fn submit(&mut self, op: StoreOp) -> Ticket {
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        self.store.submit([(ticket, op)]);
        ticket
    }

    /// Flushes the memtables, and waits for the compactions that follow.
    fn flush(&self) {
        let engine = &self.store.state.engine;
        assert!(engine.seal_memtables().unwrap());
        await_condition("a flush", || {
            Space::ALL
                .iter()
                .all(|&space| engine.is_flushed(space) && engine.due(space, engine::LEVEL0_TABLES).is_none())
        });
        engine.open_tables();
    }

    /// Receives one completion.
    fn listen(&mut self) {
        let completion = self.completions.recv_timeout(WAIT_MAX);
        match completion.unwrap_or_else(|_| panic!("the store is stuck: {:?}", self.poisoned)) {
            Completion::Applied(ticket, outcome) => {
                assert!(self.applied.insert(ticket, Ok(outcome)).is_none(), "{ticket:?} twice");
            }
            Completion::Failed(ticket, failure) => {
                assert!(self.applied.insert(ticket, Err(failure)).is_none(), "{ticket:?} twice");
            }
            Completion::Synced(ticket, durability) => {
                assert!(self.synced.insert(ticket, durability).is_none(), "{ticket:?} twice");
            }
            Completion::Lost(arc) => self.lost.push(arc),
            Completion::Poisoned(reason) => self.poisoned.push(reason),
        }
    }

    fn outcome(&mut self, ticket: Ticket) -> Result<Outcome, StoreFailure> {
        loop {
            if let Some(outcome) = self.applied.remove(&ticket) {
                return outcome;
            }
            self.listen();
        }
    }

    fn synced(&mut self, ticket: Ticket) -> Durability {
        loop {
            if let Some(durability) = self.synced.remove(&ticket) {
                return durability;
            }
            self.listen();
        }
    }

    /// Runs an operation and waits until it is applied.
    fn run(&mut self, op: RowOp) -> (Ticket, Result<WriteResult, StoreFailure>) {
        let ticket = self.submit(StoreOp::Row(op));
        let write_result = self.outcome(ticket).map(|outcome| match outcome {
            Outcome::Row(write_result) => write_result,
            other => panic!("{other:?} is no effect"),
        });
        (ticket, write_result)
    }

    /// Runs an operation and waits for its requested durability.
    fn run_durably(&mut self, op: RowOp) -> WriteResult {
        let wanted = op.durability;
        let (ticket, write_result) = self.run(op);
        assert!(self.synced(ticket) >= wanted);
        write_result.unwrap()
    }

    /// Runs any mutation and waits until it is applied, or synced if it has no outcome.
    fn run_any(&mut self, op: StoreOp) -> Result<Option<Outcome>, StoreFailure> {
        let has_no_outcome = matches!(op, StoreOp::DeleteQuarantined { .. });
        let ticket = self.submit(op);
        if has_no_outcome {
            assert_eq!(self.synced(ticket), Durability::Synced);
            return Ok(None);
        }
        self.outcome(ticket).map(Some)
    }

    /// Runs a mutation that is always synced, and waits for the sync.
    fn run_any_durably(&mut self, op: StoreOp) -> Option<Outcome> {
        let outcome = self.run_any(op).unwrap();
        if outcome.is_some() {
            let ticket = Ticket(self.tickets);
            assert_eq!(self.synced(ticket), Durability::Synced);
        }
        outcome
    }

    /// Runs a step of a sweep and waits until it is synced.
    fn sweep(&mut self, step: Sweep) -> Result<Swept, StoreFailure> {
        let ticket = self.submit(StoreOp::Sweep(step));
        let swept = self.outcome(ticket).map(|outcome| match outcome {
            Outcome::Swept(swept) => swept,
            other => panic!("{other:?} is no step of a sweep"),
        })?;
        assert_eq!(self.synced(ticket), Durability::Synced);
        Ok(swept)
    }

    fn ask(&mut self, query: StoreQuery) -> Result<Found, StoreFailure> {
        let ticket = self.submit(StoreOp::Query(query));
        self.outcome(ticket).map(|outcome| match outcome {
            Outcome::Query(found) => found,
            other => panic!("{other:?} is no finding"),
        })
    }

    /// All rows that are visible to reads.
    fn rows(&self) -> Rows {
        let view = ShardView::new(&self.store.state);
        let objects = view.objects(Token(0), Token(u128::MAX), None, usize::MAX).unwrap();
        let mut rows = Rows {
            objects: objects.into_iter().collect(),
            epochs: self.store.state.epochs.all(),
            quarantined: view.quarantined(None, usize::MAX).unwrap().into_iter().collect(),
            ..Rows::default()
        };
        for (owner, count) in view.hinted_owners() {
            let hints = view.hints_of(owner, None, usize::MAX).unwrap();
            assert_eq!(hints.len() as u64, count, "the count of {owner}'s hints");
            rows.hints.extend(hints.into_iter().map(|(row, body)| ((owner, row), body.unwrap())));
        }
        rows
    }
}
