//! A new store has the current format, and an old one keeps its own until the cluster is at protocol 7.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use dynamo_core::durable::{PersistentState, Recovery};
use dynamo_core::store::StoreOp;
use dynamo_types::level::Durability;
use dynamo_types::token::Token;
use dynamo_types::wire::Protocol;

use super::faults::corrupt_blocks::keys;
use super::sweeping::fill;
use super::writing::persisted;
use super::{CLUSTER, Fixture, NODE, fresh_dir, open, unlimited};
use crate::store::engine::{Engine, Rows, inspect};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::index::{rebuild, recount};
use crate::store::{Store, StoreConfig};

pub(super) fn state_at(protocol: Protocol) -> PersistentState {
    let mut state = persisted(1);
    Arc::make_mut(&mut state.metadata).state.protocol = protocol;
    state
}

/// Rewrites a closed store as release 0.1 left it: a row for each leaf, no key index and no compression.
pub(super) fn make_format_4(dir: &Path) {
    let engine = Engine::open(&dir.join("db"), &unlimited()).unwrap();
    rebuild::derive(&engine, false).unwrap();
    let entries = engine.range(Space::Index, layout::keys_of(layout::KEY));
    let mut rows: Rows = entries.map(|entry| ((Space::Index, entry.unwrap().0), None)).collect();
    let (_, state) = encoding::encode_state(&state_at(Protocol::FIRST));
    rows.insert((Space::Index, layout::KEPT.into()), Some(state));
    engine.commit(rows, Durability::Synced).unwrap();
    drop(engine);
    inspect::disable_compression(&dir.join("db"));
    set_format(dir, 4);
}

/// Opens an empty store of format 4. It stays uncompressed until it is reopened.
pub(super) fn open_format_4(dir: &Path, config: StoreConfig) -> Fixture {
    open(dir, unlimited()).unwrap().store.close();
    make_format_4(dir);
    open(dir, config).unwrap()
}

pub(super) fn format(dir: &Path) -> u16 {
    let text = fs::read_to_string(dir.join("FORMAT")).unwrap();
    text.lines().next().unwrap().strip_prefix("dynamo-store ").unwrap().parse().unwrap()
}

fn set_format(dir: &Path, number: u16) {
    let text = fs::read_to_string(dir.join("FORMAT")).unwrap();
    let (_, owner) = text.split_once('\n').unwrap();
    fs::write(dir.join("FORMAT"), format!("dynamo-store {number}\n{owner}")).unwrap();
}

fn keep(fixture: &mut Fixture, protocol: Protocol) {
    let ticket = fixture.submit(StoreOp::Keep(Box::new(state_at(protocol))));
    fixture.synced(ticket);
}

/// Counts the rows that release 0.1 would take for corruption.
fn newer_rows(fixture: &Fixture) -> u64 {
    let count = |kind| recount::count_kind(&fixture.store.state.engine, kind).unwrap();
    [layout::KEY, layout::KEYS_BUILT, layout::LEAF_LOG].into_iter().map(count).sum()
}

#[test]
fn a_new_store_is_compressed_and_indexed_at_once() {
    let dir = fresh_dir();
    let store = Store::open(dir.path(), CLUSTER, NODE, unlimited(), Box::new(|_| {})).unwrap().store;
    assert_eq!(format(dir.path()), 10);
    assert!(store.state.engine.is_compressing());
    assert!(store.state.keys.covers(Token(u128::MAX)));
}

#[test]
fn an_old_store_keeps_its_format_until_it_stores_protocol_7() {
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    fill(&mut fixture, &keys(0, 200));
    let rows = fixture.rows();
    fixture.store.close();
    make_format_4(dir.path());

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    keep(&mut fixture, Protocol::FIRST);
    fixture.build_key_index();
    assert_eq!((format(dir.path()), newer_rows(&fixture)), (4, 0));
    assert!(!fixture.store.state.engine.is_compressing());

    keep(&mut fixture, Protocol::OLDEST_LIVE);
    assert_eq!(format(dir.path()), 10);
    fixture.check_derived();
    fixture.store.close();

    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!((fixture.durable.recovery, fixture.rows()), (Recovery::Intact, rows));
    assert!(fixture.store.state.engine.is_compressing());
    fill(&mut fixture, &keys(100, 200));
    fixture.check_derived();
}

#[test]
fn a_crash_between_the_format_and_the_metadata_loses_nothing() {
    let dir = fresh_dir();
    let mut fixture = open_format_4(dir.path(), unlimited());
    keep(&mut fixture, Protocol::FIRST);
    fixture.store.close();
    set_format(dir.path(), 10);
    let fixture = open(dir.path(), unlimited()).unwrap();
    assert_eq!(fixture.durable.recovery, Recovery::Intact);
    assert_eq!(fixture.durable.persisted, Some(state_at(Protocol::FIRST)));
    fixture.check_derived();
}

#[test]
fn no_record_is_written_in_an_old_format() {
    let dir = fresh_dir();
    let mut fixture = open_format_4(dir.path(), unlimited());
    fill(&mut fixture, &keys(0, 1));
    assert_eq!(format(dir.path()), 10);
}

#[test]
fn an_old_store_without_a_cluster_is_migrated_at_startup() {
    let dir = fresh_dir();
    open(dir.path(), unlimited()).unwrap().store.close();
    set_format(dir.path(), 4);
    open(dir.path(), unlimited()).unwrap().store.close();
    assert_eq!(format(dir.path()), 10);
}
