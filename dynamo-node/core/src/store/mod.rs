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

/// Anything that the core may ask of the store.
#[derive(Debug, Clone, PartialEq)]
pub enum StoreOp {
    /// A read-merge-write of one row: `Applied`, then `Synced`; or `Failed`, having changed nothing.
    Lane(LaneOp),
    /// Removes a part of an old copy, always synced: `Applied`, then `Synced`; or `Failed`, having changed nothing. It
    /// is run in the partition's lane, after what was submitted there before, and is never refused for want of room.
    Sweep(Sweep),
    /// Raises a partition's reap epoch, in its lane, always synced: `Applied`, then `Synced`; or `Failed`, having changed nothing.
    Raise(Raise),
    /// Sets a part of a partition aside, as a sweep removes it.
    Quarantine(Quarantine),
    /// Forgets what was set aside of a row, always synced: `Synced`; or `Failed`.
    ForgetQuarantined {
        /// Which.
        row: Row,
    },
    /// Sets a Merkle leaf right that is not the sum of its rows, always synced: `Applied`, then `Synced`; or `Failed`.
    MendLeaf {
        /// The partition that it lies in.
        partition: PartitionId,
        /// Which.
        leaf: u32,
    },
    /// Changes nothing: `Synced` when everything is that was applied to the partition before.
    Barrier {
        /// Which.
        partition: PartitionId,
        /// Its first token.
        first: Token,
    },
    /// Reads: `Applied` or `Failed`, never `Synced`.
    Query(Query),
    /// Keeps what a node must know of itself at its next start, always synced: `Synced` or `Failed`.
    Keep(Box<Kept>),
}

/// What an operation brought, told with `Applied`.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// To [`StoreOp::Lane`].
    Lane(Effected),
    /// To [`StoreOp::Sweep`].
    Swept(Swept),
    /// To [`StoreOp::Raise`].
    Raised(Raised),
    /// To [`StoreOp::Quarantine`].
    QuarantineProgress(QuarantineProgress),
    /// To [`StoreOp::MendLeaf`]: whether it was wrong.
    Mended(bool),
    /// To [`StoreOp::Query`].
    Query(Found),
}
