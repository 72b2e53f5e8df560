//! The tasks of a store shard.

use std::sync::mpsc::Sender;

use dynamo_core::durable::PersistentState;
use dynamo_core::record::row::Row;
use dynamo_core::store::{Quarantine, Raise, RowOp, StoreQuery, Sweep, Ticket};
use dynamo_types::token::PartitionId;

pub(crate) enum Task {
    Run(Ticket, RowOp),
    Sweep(Ticket, Sweep),
    Raise(Ticket, Raise),
    Quarantine(Ticket, Quarantine),
    DeleteQuarantined(Ticket, Row),
    RepairLeaf(Ticket, PartitionId, u32),
    /// Completes when all earlier tasks of the partition are synced.
    Barrier(Ticket, PartitionId),
    Answer(Ticket, StoreQuery),
    /// Persists the node state.
    Keep(Ticket, Box<PersistentState>),
    /// Builds a page of the key index, and signals if it could.
    BuildKeys(Sender<()>),
}

/// The ticket of the store's own writes, whose completion is not reported.
pub(crate) const INTERNAL: Ticket = Ticket(u64::MAX);

/// Whether a query reads more than one row.
pub(super) fn is_scan(query: &StoreQuery) -> bool {
    !matches!(query, StoreQuery::Held { .. } | StoreQuery::HeldUnless { .. })
}

impl Task {
    /// Whether the task reads many rows. Earlier results are dispatched first.
    pub(super) fn may_take_long(&self) -> bool {
        match self {
            Self::Answer(_, query) => is_scan(query),
            Self::Sweep(..) | Self::Quarantine(..) | Self::RepairLeaf(..) | Self::BuildKeys(_) => true,
            _ => false,
        }
    }

    pub(super) fn ticket(&self) -> Ticket {
        match self {
            Self::Run(ticket, _)
            | Self::Sweep(ticket, _)
            | Self::Raise(ticket, _)
            | Self::Quarantine(ticket, _)
            | Self::DeleteQuarantined(ticket, _)
            | Self::RepairLeaf(ticket, ..)
            | Self::Barrier(ticket, _)
            | Self::Answer(ticket, _)
            | Self::Keep(ticket, _) => *ticket,
            Self::BuildKeys(_) => INTERNAL,
        }
    }
}
