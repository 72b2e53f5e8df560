//! Laying records on disks behind the nodes' backs.

use std::sync::Arc;

use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::row::Row;
use dynamo_core::store::TokenRange;
use dynamo_core::store::{LaneOp, OpKind, StoreOp, Ticket};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::Past;
use shared::id::RequestId;
use shared::level::Durability;
use shared::map::ConflictPolicy;
use shared::wire::conflict::Circumstances;

use super::Stage;

/// A record of one write, which no other number makes.
pub(crate) fn record_of(number: u64) -> Arc<Record> {
    let write = Write {
        request: RequestId(u128::from(number)),
        past: Past::default(),
        content: Content::Value(number.to_be_bytes().to_vec().into()),
        policy: ConflictPolicy::Siblings,
        expires: None,
        wall: Timestamp(1_000),
        circumstances: Circumstances::default(),
    };
    let (mut record, actor) = (Record::default(), Actor(number));
    record.mint(write, &mut Minter::new(actor), actor, &Bounds::NONE).unwrap();
    Arc::new(record)
}

impl Stage {
    /// Merges a record into a node's object of a key.
    pub(crate) fn lay(&mut self, node: u64, key: &str, record: &Arc<Record>) {
        self.lay_row(node, self.row(key), record);
    }

    /// Merges a record into a node's object of a row.
    pub(crate) fn lay_row(&mut self, node: u64, row: Row, record: &Arc<Record>) {
        let partitions = self.declared(node).unwrap().state.partitions;
        let partition = partitions.of(row.token());
        let arc =
            TokenRange { first: partitions.first_token(partition), last: partitions.last_token(partition) };
        let kind = OpKind::Merge { record: Arc::clone(record), stamped: 0 };
        let op = LaneOp { row, partition, arc, durability: Durability::Synced, kind };
        self.actors.get_mut(&node).unwrap().disk.perform(Ticket(0), StoreOp::Lane(op));
    }
}
