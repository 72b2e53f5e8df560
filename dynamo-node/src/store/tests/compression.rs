//! Compression of new and migrated stores.

use std::ops::Range;
use std::sync::Arc;

use dynamo_core::durable::Recovery;
use dynamo_core::record::{Bounds, Record};
use dynamo_core::store::{OpKind, StoreOp};
use dynamo_core::version::{Actor, actor::Minter};

use super::migration::open_format_4;
use super::script::Script;
use super::sweeping::{op, write};
use super::{Fixture, await_condition, fresh_dir, journal, open, row, unlimited};
use crate::store::format::layout::Space;

/// Writes shopping carts in JSON, at about 80 bytes an item.
fn write_carts(fixture: &mut Fixture, numbers: Range<u64>, items: usize) {
    let mut script = Script::new(numbers.start);
    let mut tickets = Vec::new();
    for number in numbers {
        let item = |_| {
            let [sku, quantity, price] = [1_000_000, 5, 9_999].map(|limit| script.draw() % limit);
            format!(
                r#"{{"sku": "SKU-{sku:06}", "quantity": {quantity}, "price_cents": {price}, "currency": "EUR"}}"#
            )
        };
        let items: Vec<_> = (0..items).map(item).collect();
        let cart = format!(r#"{{"user": {number}, "items": [{}]}}"#, items.join(", "));
        let mut record = Record::default();
        let write = write(script.draw().into(), cart.into_bytes());
        record.mint(write, &mut Minter::new(Actor(script.draw())), Actor(0), &Bounds::NONE).unwrap();
        let merge = OpKind::Merge { record: Arc::new(record), purge_epoch: 0 };
        tickets.push(fixture.submit(StoreOp::Row(op(&row(&format!("cart:{number}")), merge))));
    }
    tickets.into_iter().for_each(|ticket| _ = fixture.synced(ticket));
}

/// Flushes, and returns the size of the object tables.
fn flush(fixture: &Fixture) -> u64 {
    let engine = &fixture.store.state.engine;
    assert!(engine.seal_memtables().unwrap());
    await_condition("a flush", || engine.flush_progress().0 == 0);
    engine.table_bytes(Space::Objects)
}

#[test]
fn json_takes_less_than_half_its_size_from_the_first_flush() {
    for items in [6, 12] {
        let dir = fresh_dir();
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        write_carts(&mut fixture, 0..1_000, items);
        let on_disk = flush(&fixture);
        let stored = fixture.store.status().stored_bytes;
        assert!(on_disk * 2 < stored, "{on_disk} of {stored} bytes");
    }
}

#[test]
fn the_tables_of_an_old_store_are_compressed_as_they_are_compacted() {
    let dir = fresh_dir();
    let mut fixture = open_format_4(dir.path(), unlimited());
    // Large enough for fjall's default journal compression.
    write_carts(&mut fixture, 0..100, 100);
    let stored = fixture.store.status().stored_bytes;
    let mut tail = [0; 64];
    let journal = std::fs::File::open(journal(dir.path())).unwrap();
    std::os::unix::fs::FileExt::read_exact_at(&journal, &mut tail, stored).unwrap();
    assert_ne!(tail, [0; 64], "the journal is shorter than its records");
    assert!(flush(&fixture) > stored);
    let rows = fixture.rows();
    fixture.store.close();

    let fixture = open(dir.path(), unlimited()).unwrap();
    fixture.store.state.engine.compact_all(Space::Objects).unwrap();
    assert!(flush(&fixture) * 2 < stored);
    assert_eq!((fixture.durable.recovery, fixture.rows()), (Recovery::Intact, rows));
    fixture.check_derived();
}
