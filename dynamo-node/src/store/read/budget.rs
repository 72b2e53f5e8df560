//! Charges the large records that the store hands to requests.

use dynamo_core::record::Record;
use dynamo_core::store::{Found, OpKind, RowOp, StoreFailure, StoreQuery, WriteResult};
use dynamo_types::token::Token;

use crate::record_memory::{LARGE_BYTES, Use};
use crate::store::StoreState;

/// `None` for scans, whose pages are limited in bytes.
pub(crate) fn use_of_query(query: &StoreQuery) -> Option<(Use, Token)> {
    match query {
        StoreQuery::Held { row, .. } => Some((Use::Read, row.token())),
        StoreQuery::HeldUnless { row, .. } => Some((Use::Reply, row.token())),
        _ => None,
    }
}

/// Only a put that has yet to begin can be refused. An update is charged for its read.
pub(crate) fn use_of_write(op: &RowOp) -> Option<(Use, Token)> {
    matches!(op.kind, OpKind::Coordinate { .. }).then(|| (Use::Write, op.row.token()))
}

/// Admission control has already counted a put's own value.
fn has_large_siblings(record: &Record) -> bool {
    record.is_conflict() && record.payload_bytes() >= LARGE_BYTES
}

impl StoreState {
    pub(crate) fn charge_read(&self, query: &StoreQuery, mut found: Found) -> Result<Found, StoreFailure> {
        if let Found::Held { record: Some(record), .. } = &mut found
            && record.payload_bytes() >= LARGE_BYTES
            && let Some((memory, (purpose, row))) = self.memory.get().zip(use_of_query(query))
        {
            if !memory.admits(purpose, row) {
                return Err(StoreFailure::NoMemory);
            }
            memory.charge(purpose, row, record);
        }
        Ok(found)
    }

    /// A put that replaces all siblings is never refused, so a conflict can always be resolved.
    pub(crate) fn charge_write(
        &self,
        (purpose, row): (Use, Token),
        result: &mut WriteResult,
    ) -> Result<(), StoreFailure> {
        if let Some(record) = result.record.as_mut().filter(|record| has_large_siblings(record))
            && let Some(memory) = self.memory.get()
        {
            if !memory.admits(purpose, row) {
                return Err(StoreFailure::NoMemory);
            }
            memory.charge(purpose, row, record);
        }
        Ok(())
    }
}
