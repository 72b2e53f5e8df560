//! A coordinator's local write: a put or a batch of convergent updates, applied to the merge of the row's
//! object and hints (rule P1).

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::change::Change;
use super::op::{Done, Minters, WriteResult, put_hint, put_object};
use super::types::StoreFailure;
use super::view::{HintBody, StoreView, joined, with_hints};
use crate::record::row::Row;
use crate::record::{Applied, Bounds, Losses, Minted, Record, RecordTooLarge, UpdateBatch, Write};
use crate::version::Actor;
use crate::version::actor::Minter;

/// Where the resulting record is stored.
pub(super) struct Coordinate<'a> {
    pub(super) row: &'a Row,
    pub(super) partition: PartitionId,
    pub(super) fresh: Actor,
    pub(super) as_owner: bool,
    pub(super) absent: Vec<NodeId>,
}

impl Coordinate<'_> {
    pub(super) fn put(
        self,
        store: &impl StoreView,
        minters: &mut Minters,
        write: Write,
        bounds: &Bounds,
    ) -> Done {
        let object = store.object(self.row)?;
        let mut record = with_hints(store, self.row, object.clone())?.unwrap_or_default();
        let mut minter = self.minter(minters);
        let resent = write.is_resent.then_some(write.request);
        let minted = Arc::make_mut(&mut record).mint(write, &mut minter, self.fresh, bounds);
        let (minted, losses) = match minted {
            Ok(Minted::Fresh { dot, losses }) => (Some(dot), losses),
            Ok(Minted::Duplicate) => (None, Losses::default()),
            Err(RecordTooLarge::Siblings(siblings)) => {
                return Err(StoreFailure::RecordTooLarge { siblings, bytes: 0, is_too_large: false });
            }
            Err(RecordTooLarge::Bytes(bytes)) => {
                return Err(StoreFailure::RecordTooLarge { siblings: 0, bytes, is_too_large: true });
            }
        };
        if let Some(request) = resent {
            Arc::make_mut(&mut record).pin(request, store.epoch(self.partition).raised);
        }
        minters.insert(self.partition, minter);
        let (write_result, changes) = self.keep(store, object.as_ref(), record)?;
        Ok((WriteResult { minted, losses, ..write_result }, changes))
    }

    pub(super) fn update(self, store: &impl StoreView, minters: &mut Minters, batch: &UpdateBatch) -> Done {
        let object = store.object(self.row)?;
        let held = with_hints(store, self.row, object.clone())?;
        let mut record = match &batch.read {
            Some((read, _)) => joined(held, read),
            None => held.unwrap_or_default(),
        };
        if batch.needs_reread(&record) {
            return Ok((WriteResult { needs_reread: true, ..WriteResult::default() }, Vec::new()));
        }
        let mut minter = self.minter(minters);
        let Applied { results, minted, losses } = batch.apply(&mut record, &mut minter, self.fresh);
        minters.insert(self.partition, minter);
        let (write_result, changes) = if record.is_empty() {
            (WriteResult::default(), Vec::new())
        } else {
            self.keep(store, object.as_ref(), record)?
        };
        Ok((WriteResult { minted, losses, updated: results, ..write_result }, changes))
    }

    fn minter(&self, minters: &Minters) -> Minter {
        minters.get(&self.partition).copied().unwrap_or(Minter::new(self.fresh))
    }

    fn keep(self, store: &impl StoreView, object: Option<&Arc<Record>>, record: Arc<Record>) -> Done {
        let mut changes = Vec::new();
        let mut encoded = None;
        if self.as_owner {
            put_object(store, self.row, object, &record, None, &mut changes)?;
            if let Some(Change::Object { encoded: stored, .. }) = changes.last() {
                encoded = Some(stored.clone());
            }
            for owner in self.absent {
                put_hint(store, self.row, owner, HintBody::Mark, &mut changes)?;
            }
        } else if let Some(&owner) = self.absent.first() {
            put_hint(store, self.row, owner, HintBody::Full(Arc::clone(&record)), &mut changes)?;
        }
        Ok((WriteResult { encoded, ..WriteResult::holding(Some(record)) }, changes))
    }
}
