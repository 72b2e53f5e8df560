//! Seeded random operations over few keys and owners, so that they conflict.

use std::sync::Arc;

use dynamo_core::record::row::Row;
use dynamo_core::record::update::Environment;
use dynamo_core::record::{Bounds, Content, Garbage, Record, UpdateBatch, Write};
use dynamo_core::store::TokenRange;
use dynamo_core::store::change::leaf_of;
use dynamo_core::store::{HintBody, OpKind, Purged, Quarantine, Raise, RowOp, StoreOp, StoreView, Sweep};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::key::Value;
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::client::Ancestry;
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::update::{Expiry, Operation, TtlCondition, Update};

use super::model::{Model, partitions};
use super::{arc_of, row};

const KEYS: u64 = 48;
const OWNERS: u64 = 3;

/// Generates random operations, using a model for the state that each may have read.
pub(super) struct Script {
    state: u64,
    pub(super) model: Model,
    /// The minter of a peer that replicates to this store.
    peer: Minter,
}

impl Script {
    pub(super) fn new(seed: u64) -> Self {
        let peer = Minter::new(Actor(u64::MAX - seed));
        Self { state: seed, model: Model::default(), peer }
    }

    /// The next 64 bits (splitmix64).
    pub(super) fn draw(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// True with probability `1 / times`.
    pub(super) fn one_in(&mut self, times: u64) -> bool {
        self.draw().is_multiple_of(times)
    }

    pub(super) fn row(&mut self) -> Row {
        row(&format!("key {}", self.draw() % KEYS))
    }

    pub(super) fn owner(&mut self) -> NodeId {
        NodeId(self.draw() % OWNERS)
    }

    /// A random mutation.
    pub(super) fn any_op(&mut self) -> StoreOp {
        match self.draw() % 72 {
            0..3 => StoreOp::Sweep(self.sweep()),
            3..6 => StoreOp::Raise(self.raise()),
            6..9 => StoreOp::Quarantine(self.quarantine()),
            9..11 => StoreOp::DeleteQuarantined { row: self.quarantine_entry() },
            11..13 => {
                let row = self.row();
                let leaf = leaf_of(row.token());
                StoreOp::RepairLeaf { partition: partitions().of(row.token()), leaf }
            }
            13..25 => StoreOp::Row(self.update()),
            _ => StoreOp::Row(self.op()),
        }
    }

    /// A step of a sweep, from the front or from anywhere in the partition.
    fn sweep(&mut self) -> Sweep {
        let row = self.row();
        let (partition, arc) = arc_of(&row);
        let rows_max = usize::try_from(1 + self.draw() % 5).unwrap();
        Sweep { partition, arc, after: self.one_in(2).then_some(row), rows_max }
    }

    fn raise(&mut self) -> Raise {
        let (partition, arc) = arc_of(&self.row());
        let to = self.model.store.epoch(partition).raised + self.draw() % 4;
        Raise { partition, arc, to, is_owner: self.one_in(2), skips_epochs: false }
    }

    fn quarantine(&mut self) -> Quarantine {
        let (partition, arc) = arc_of(&self.row());
        let to = self.model.store.epoch(partition).raised + 2;
        let rows_max = usize::try_from(1 + self.draw() % 5).unwrap();
        Quarantine { partition, arc, to, rows_max, at: Timestamp(self.draw() % 1_000) }
    }

    /// A row that was quarantined, if there is any.
    fn quarantine_entry(&mut self) -> Row {
        let nth = usize::try_from(self.draw() % 8).unwrap();
        let quarantined = self.model.store.quarantined.keys().nth(nth).cloned();
        quarantined.unwrap_or_else(|| self.row())
    }

    pub(super) fn op(&mut self) -> RowOp {
        let row = self.row();
        let (partition, arc) = arc_of(&row);
        let purge_epoch = self.stamp(partition);
        let kind = match self.draw() % 14 {
            0..5 => self.coordinate(&row),
            5..7 => OpKind::Merge { record: self.foreign(&row), purge_epoch },
            7 => OpKind::Repair { record: self.foreign(&row), purge_epoch },
            8..10 => {
                let body = if self.one_in(3) { HintBody::Mark } else { HintBody::Full(self.foreign(&row)) };
                OpKind::StoreHint { owner: self.owner(), body, purge_epoch }
            }
            10..13 => match self.purge(&row) {
                Some(purge) => purge,
                None => self.forget(&row),
            },
            _ if self.one_in(4) => OpKind::Drop,
            _ => self.forget(&row),
        };
        let durability = if self.one_in(3) { Durability::Synced } else { Durability::Buffered };
        RowOp { row, partition, arc, durability, kind }
    }

    /// The purge epoch of a peer's read, which usually equals the local one.
    fn stamp(&mut self, partition: PartitionId) -> u64 {
        let raised = self.model.store.epoch(partition).raised;
        match self.draw() % 16 {
            0 => raised.saturating_sub(1),
            1 => raised + 1,
            2 => raised + 2,
            _ => raised,
        }
    }

    fn coordinate(&mut self, row: &Row) -> OpKind {
        let write = Box::new(self.write(row));
        let as_owner = !self.one_in(4);
        let absent = if as_owner && self.one_in(2) { Vec::new() } else { vec![self.owner()] };
        let tight = Bounds {
            siblings_max: 4,
            bytes_max: 1_000,
            entries_max: 6,
            entries_until: Timestamp(500),
            ..Bounds::NONE
        };
        let bounds = if self.one_in(2) { tight } else { Bounds::NONE };
        OpKind::Coordinate { write, fresh: Actor(self.draw()), as_owner, absent, bounds }
    }

    /// A convergent update, on a key of any type.
    fn update(&mut self) -> RowOp {
        let row = self.row();
        let name = Value::from((self.draw() % 4).to_string());
        let (partition, arc) = arc_of(&row);
        let mut operations = vec![match self.draw() % 4 {
            0 => Operation::Increment(1),
            1 => Operation::RemoveMembers(vec![name]),
            2 => Operation::SetFields(vec![(name.clone(), name)]),
            _ => Operation::AddMembers(vec![name]),
        }];
        operations
            .extend(self.one_in(4).then_some(Operation::Expire(Expiry::After(200), TtlCondition::Always)));
        let now_ms = self.draw() % 1_000;
        let read = self.one_in(4).then(|| (self.foreign(&row), self.stamp(partition)));
        let environment = Environment {
            now_ms,
            default_ttl_ms: None,
            value_bytes_max: 1_000,
            collection_limits: dynamo_types::wire::types::CollectionLimits::DEFAULT,
            allows_collections: true,
        };
        let mut batch = Box::new(UpdateBatch::new(RequestId(self.draw().into()), environment));
        batch.updates = vec![Update::new(row.bucket(), row.key().clone(), operations)];
        batch.read = read;
        let as_owner = !self.one_in(4);
        let absent = vec![self.owner()];
        let kind = OpKind::Update { batch, fresh: Actor(self.draw()), as_owner, absent };
        RowOp { row, partition, arc, durability: Durability::Buffered, kind }
    }

    /// A write, either blind or with the current context.
    fn write(&mut self, row: &Row) -> Write {
        let seen = self.model.store.object(row).ok().flatten().filter(|_| self.one_in(2));
        let value = vec![b'v'; usize::try_from(self.draw() % 600).unwrap()];
        let expires = self.one_in(8).then_some(Timestamp(self.draw() % 1_000));
        let blind = seen.is_none();
        Write {
            request: RequestId(self.draw().into()),
            past: seen.map_or_default(|record| record.past()),
            never_retried: Vec::new(),
            is_resent: false,
            ancestry: Ancestry::Context,
            stamp: None,
            content: if self.one_in(4) { Content::Tombstone } else { Content::Value(value.into()) },
            policy: if self.one_in(4) { ConflictPolicy::Lww } else { ConflictPolicy::Siblings },
            expires,
            wall: Timestamp(self.draw() % 1_000),
            circumstances: Circumstances { blind, apart: self.one_in(5), truncated: false },
        }
    }

    /// A record that a peer might hold.
    pub(super) fn foreign(&mut self, row: &Row) -> Arc<Record> {
        let held = self.model.store.object(row).ok().flatten().filter(|_| self.one_in(2));
        let mut record = Arc::unwrap_or_clone(held.unwrap_or_default());
        let write = self.write(row);
        let fresh = Actor(self.draw());
        record.mint(write, &mut self.peer, fresh, &Bounds::NONE).unwrap();
        Arc::new(record)
    }

    /// A purge of a row's garbage, which may be stale.
    fn purge(&mut self, row: &Row) -> Option<OpKind> {
        let object = self.model.store.object(row).ok().flatten()?;
        let what = match object.garbage() {
            Some(Garbage::Dead { .. }) => Purged::Record,
            Some(Garbage::Clock) => Purged::Entries(object.spare_entries().collect()),
            Some(Garbage::Expired { .. }) if object.active_typed().is_some() => Purged::Expiry,
            Some(Garbage::Expired { from }) => Purged::Siblings(object.expired(from)),
            None => Purged::Entries(object.spare_entries().take(1).collect()),
        };
        let hash = if self.one_in(8) { self.foreign(row).hash() } else { object.hash() };
        let raised = self.model.store.epoch(partitions().of(row.token())).raised;
        let epoch = if self.one_in(8) { raised + 1 } else { raised };
        Some(OpKind::Purge { hash, what, epoch })
    }

    fn forget(&mut self, row: &Row) -> OpKind {
        let owner = self.owner();
        let kept = match self.model.store.hint(owner, row).unwrap() {
            Some(HintBody::Full(record)) => Some(record),
            Some(HintBody::Mark) => self.model.store.object(row).ok().flatten(),
            None => None,
        };
        let kept = kept.unwrap_or_else(|| self.foreign(row));
        OpKind::DeleteHint { owner, hash: kept.hash() }
    }
}

/// The token range of one partition or of the whole ring.
pub(super) fn any_arc(script: &mut Script) -> TokenRange {
    if script.one_in(3) {
        return TokenRange { first: Token(0), last: Token(u128::MAX) };
    }
    arc_of(&script.row()).1
}
