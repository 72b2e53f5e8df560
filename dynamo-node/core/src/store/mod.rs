//! The storage interface, and the pure functions behind its operations.
//!
//! An operation is a whole read-merge-write (rule P2). It runs in its partition's store shard (*lane*), over
//! a [`StoreView`] of everything applied so far. The real store and the simulated disk share these functions.
//!
//! An operation completes twice. Once *applied*, it is visible to reads and may be replicated. Once *synced*,
//! it has the requested durability and counts towards a quorum.

mod answer;
pub mod change;
mod coordinate;
pub mod epoch;
mod found;
pub mod memory;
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
pub use change::Change;
pub use epoch::{Raise, Raised, raise};
pub use found::{Found, Hint, Reapable};
pub use memory::MemoryStore;
pub use op::{Effected, LaneOp, OpKind, Reaped, run};
pub use page::{NextPage, PageRead, RecordPage};
pub use quarantine::{Quarantine, QuarantineProgress, quarantine};
pub use query::Query;
pub use removal::mend_leaf;
pub use scan::{ScanChunk, ScanEntry};
pub use space::takes_room;
pub use span::Span;
pub use sweep::{Sweep, Swept, sweep};
pub use types::{QuarantineEntry, ReapEpoch, StoreFailure, TokenRange};
pub use view::{Damaged, HintBody, Hinted, StoreView, Stored};

use shared::token::{PartitionId, Token};

use crate::durable::Kept;
pub use crate::ids::Ticket;
use crate::row::Row;

/// A request from the core to the store.
///
/// Unless noted otherwise, it completes with `Applied` and then `Synced`, or with `Failed`, having changed
/// nothing. Only [`Self::Lane`] has a choice of durability; all other writes are synced.
#[derive(Debug, Clone, PartialEq)]
pub enum StoreOp {
    /// A read-merge-write of one row.
    Lane(LaneOp),
    /// Deletes part of an old copy. It runs in order in the partition's shard, and is never rejected for lack
    /// of space.
    Sweep(Sweep),
    /// Advances a partition's purge epoch, in its shard.
    Raise(Raise),
    /// Like a sweep, but moves the rows into quarantine.
    Quarantine(Quarantine),
    /// Deletes a quarantined record. Does not report `Applied`.
    ForgetQuarantined {
        row: Row,
    },
    /// Recomputes a Merkle leaf from its rows.
    MendLeaf {
        partition: PartitionId,
        leaf: u32,
    },
    /// Changes nothing, and reports `Synced` once all earlier writes to the partition are durable.
    Barrier {
        partition: PartitionId,
        /// The partition's first token.
        first: Token,
    },
    /// A read. Never reports `Synced`.
    Query(Query),
    /// Persists the state that the node needs at its next start. Does not report `Applied`.
    Keep(Box<Kept>),
}

/// The result of a [`StoreOp`], reported with `Applied`.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    Lane(Effected),
    Swept(Swept),
    Raised(Raised),
    QuarantineProgress(QuarantineProgress),
    /// For [`StoreOp::MendLeaf`]: whether the leaf was wrong.
    Mended(bool),
    Query(Found),
}
