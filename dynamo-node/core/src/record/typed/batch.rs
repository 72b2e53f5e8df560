//! Evaluates convergent updates on a record, and writes their net change under one dot.

use std::sync::Arc;

use shared::error::Failure;
use shared::id::RequestId;
use shared::map::ConflictPolicy;
use shared::wire::update::{Update, Updated};

use super::super::{Losses, Record};
use super::Author;
use crate::flaws::Flaws;
use crate::time::Timestamp;
use crate::update::{self, Draft, Environment};
use crate::version::actor::Minter;
use crate::version::{Actor, Dot, Stamp};

/// What a coordinator has read from the replicas, and the reap epoch before that read.
pub type Read = (Arc<Record>, u64);

/// Convergent updates of one key, which become one write (rule P18).
#[derive(Debug, Clone, PartialEq)]
pub struct UpdateBatch {
    /// In the order in which they run.
    pub updates: Vec<Update>,
    /// `None`: no replica that responded has the key.
    pub read: Option<Read>,
    /// The request of the first update.
    pub request: RequestId,
    /// The time and the bucket's settings.
    pub environment: Environment,
    /// Deliberate bugs, for the simulator only.
    pub flaws: Flaws,
}

/// What a batch did to a record.
#[derive(Debug, Default)]
pub struct Applied {
    /// One result for each update.
    pub results: Vec<Result<Updated, Failure>>,
    /// The dot of the write, if any update changed the key.
    pub minted: Option<Dot>,
    /// Whether it dropped a type that had lost to a concurrent one.
    pub losses: Losses,
}

impl UpdateBatch {
    /// Runs the updates on a record that already includes what was read.
    pub fn apply(&self, record: &mut Arc<Record>, minter: &mut Minter, fresh: Actor) -> Applied {
        let (wall, flaws) = (Timestamp(self.environment.now_ms), self.flaws);
        // An expiry is stored only together with a change.
        let mut current = Arc::clone(record);
        if current.expires().is_some_and(|at| at <= wall) {
            let expired = Arc::make_mut(&mut current);
            expired.expire(wall);
            if let Some((_, dot)) = expired.lww_floor.filter(|_| flaws.resets_at_now) {
                expired.reset_to((Stamp::at(wall), dot));
            }
        }
        let mut draft = Draft::new(current.contents(wall), self.environment);
        let results = self.updates.iter().map(|update| update::evaluate_next(update, &mut draft)).collect();
        let Some(change) = draft.into_change() else { return Applied { results, ..Applied::default() } };
        *record = current;
        let dot = minter.next(record.clock.get(minter.actor), fresh);
        let author = Author { dot, request: self.request, wall, policy: ConflictPolicy::Lww, flaws };
        Applied { results, minted: Some(dot), losses: Arc::make_mut(record).apply(change, author) }
    }
}
