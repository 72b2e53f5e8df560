//! Replication of records that are already encoded.

use std::sync::Arc;

use dynamo_core::record::{Bounds, Encoded, Record, RecordHash, Write};
use dynamo_core::store::change::{leaf_of, leaf_share};
use dynamo_core::store::{Found, OpKind, Outcome, StoreFailure, StoreOp, StoreQuery, Ticket};
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire;

use super::limits::{op, write};
use super::{Fixture, arc_of, fresh_dir, open, row, unlimited};

/// Applies one more write to a record, under a new actor.
fn after(mut record: Record, request: u8, write: impl Fn(u128) -> Write) -> Record {
    let actor = Actor(request.into());
    record.mint(write(request.into()), &mut Minter::new(actor), actor, &Bounds::NONE).unwrap();
    record
}

fn submit(fixture: &mut Fixture, encoded: Encoded) -> Ticket {
    fixture.submit(StoreOp::Row(op(OpKind::MergeEncoded { encoded, purge_epoch: 0 })))
}

fn merge(fixture: &mut Fixture, encoded: Encoded) -> Ticket {
    let ticket = submit(fixture, encoded);
    fixture.synced(ticket);
    ticket
}

fn held(fixture: &mut Fixture) -> Result<Option<Arc<Record>>, StoreFailure> {
    match fixture.ask(StoreQuery::Held { row: row("cart"), partition: arc_of(&row("cart")).0 })? {
        Found::Held { record, .. } => Ok(record),
        other => panic!("{other:?}"),
    }
}

#[test]
fn encoded_records_are_merged_and_persisted() {
    let first = after(Record::default(), 1, write);
    let newer = after(first.clone(), 2, |request| Write { past: first.past(), ..write(request) });
    let concurrent = after(Record::default(), 3, write);
    let dir = fresh_dir();
    let mut expected = Record::default();
    for record in [&first, &newer, &first, &concurrent] {
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        merge(&mut fixture, Encoded::of(record));
        fixture.store.close();

        expected.merge(record);
        let mut fixture = open(dir.path(), unlimited()).unwrap();
        assert_eq!(held(&mut fixture).unwrap().as_deref(), Some(&expected));
        let leaf = fixture.store.state.leaves.get(leaf_of(row("cart").token()));
        assert_eq!(leaf, leaf_share(&row("cart"), expected.hash()));
        fixture.store.close();
    }
    assert!(expected.is_conflict());
}

#[test]
fn a_value_dropped_by_last_writer_wins_is_reported() {
    let lww = |request| Write { policy: ConflictPolicy::Lww, ..write(request) };
    let dir = fresh_dir();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    merge(&mut fixture, Encoded::of(&after(Record::default(), 1, lww)));
    let ticket = merge(&mut fixture, Encoded::of(&after(Record::default(), 2, lww)));
    assert!(
        matches!(fixture.outcome(ticket), Ok(Outcome::Row(write_result)) if write_result.losses.lww == 1)
    );
    fixture.store.close();
}

#[test]
fn malformed_records_are_refused_and_wrong_hashes_detected() {
    let dir = fresh_dir();
    let encoded = Encoded::of(&after(Record::default(), 1, write));
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    let row = encoded.clone().into_row();
    for bytes in [&row[..40], &row[..5], &[], &[&[2], &row[1..]].concat()] {
        let ticket = submit(&mut fixture, wire::decode("encoded", &wire::encode(&bytes)).unwrap());
        let refusal = fixture.outcome(ticket).unwrap_err().to_string();
        assert!(refusal.contains("invalid record for cart: malformed record"), "{refusal}");
        assert_eq!(held(&mut fixture), Ok(None));
    }

    merge(&mut fixture, Encoded::new(RecordHash(7), encoded.bytes()));
    fixture.store.close();
    let mut fixture = open(dir.path(), unlimited()).unwrap();
    assert!(matches!(held(&mut fixture), Err(StoreFailure::Corrupt(_))));
    fixture.store.close();
}
