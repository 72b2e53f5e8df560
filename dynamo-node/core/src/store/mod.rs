//! The storage interface, and the pure functions behind its operations.
//!
//! An operation is a whole read-merge-write (rule P2). It runs in its partition's store shard, over
//! a [`StoreView`] of everything applied so far. The real store and the simulated disk share these functions.
//!
//! An operation completes twice. Once *applied*, it is visible to reads and may be replicated. Once *synced*,
//! it has the requested durability and counts towards a quorum.

mod answer;
pub mod change;
mod coordinate;
pub mod epoch;
mod found;
#[cfg(feature = "testing")]
mod memory;
pub mod op;
mod page;
pub mod quarantine;
pub mod query;
pub mod removal;
mod scan;
mod space;
pub mod span;
pub mod sweep;
mod types;
mod verify;
pub mod view;

pub use answer::answer;
pub use change::{Change, short_leaf};
pub use epoch::{Raise, Raised, raise};
pub use found::{Found, Hint, Purgeable};
#[cfg(feature = "testing")]
pub use memory::MemoryStore;
pub use op::{OpKind, Purged, RowOp, WriteResult, run};
pub use page::{NextPage, PageRead, RecordPage};
pub use quarantine::{Quarantine, QuarantineProgress, quarantine};
pub use query::StoreQuery;
pub use removal::repair_leaf;
pub(crate) use scan::CHUNK_RECORDS_MAX;
pub use scan::{IndexedKeys, ScanChunk, ScanEntry, ScanFilter, WithRecords};
pub use space::needs_free_space;
pub use span::Span;
pub use sweep::{Sweep, Swept, sweep};
pub use types::{PurgeEpoch, QuarantineEntry, StoreFailure, TokenRange};
pub use view::{Corrupt, HintBody, Hinted, StoreView, Stored};

use dynamo_types::token::{PartitionId, Token};

use crate::durable::PersistentState;
pub use crate::ids::Ticket;
use crate::record::row::Row;

/// A request from the core to the store.
///
/// Unless noted otherwise, it completes with `Applied` and then `Synced`, or with `Failed`, having changed
/// nothing. Only [`Self::Row`] has a choice of durability; all other writes are synced.
#[derive(Debug, Clone, PartialEq)]
pub enum StoreOp {
    /// A read-merge-write of one row.
    Row(RowOp),
    /// Deletes part of an old copy. It runs in order in the partition's shard, and is never rejected for lack
    /// of space.
    Sweep(Sweep),
    /// Advances a partition's purge epoch, in its shard.
    Raise(Raise),
    /// Like a sweep, but moves the rows into quarantine.
    Quarantine(Quarantine),
    /// Deletes a quarantined record. Does not report `Applied`.
    DeleteQuarantined { row: Row },
    /// Recomputes a Merkle leaf from its rows.
    RepairLeaf { partition: PartitionId, leaf: u32 },
    /// Changes nothing, and reports `Synced` once all earlier writes to the partition are durable.
    Barrier {
        partition: PartitionId,
        /// The partition's first token.
        first: Token,
    },
    /// A read. Never reports `Synced`.
    Query(StoreQuery),
    /// Persists the state that the node needs at its next start. Does not report `Applied`.
    Keep(Box<PersistentState>),
}

/// The result of a [`StoreOp`], reported with `Applied`.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    Row(WriteResult),
    Swept(Swept),
    Raised(Raised),
    QuarantineProgress(QuarantineProgress),
    /// For [`StoreOp::RepairLeaf`]: whether the leaf was wrong.
    LeafRepaired(bool),
    Query(Found),
}
