//! Evaluates convergent updates on a record, and writes their net change under one dot.

use std::sync::Arc;

use shared::error::Failure;
use shared::id::RequestId;
use shared::map::ConflictPolicy;
use shared::wire::types::DataType;
use shared::wire::update::{Contents, Operation, Update, Updated};

use super::super::{Content, Losses, Record};
use super::Author;
use crate::time::Timestamp;
use crate::update::{self, Change, Draft, Environment};
use crate::version::actor::Minter;
use crate::version::{Actor, Dot, Stamp};

/// The merged result of a quorum read, and the purge epoch that preceded it.
pub type Read = (Arc<Record>, u64);

/// Convergent updates of one key, which become one write (rule P18).
#[derive(Debug, Clone, PartialEq)]
pub struct UpdateBatch {
    /// In the order in which they run.
    pub updates: Vec<Update>,
    /// `None`: no replica that responded has the key.
    pub read: Option<Read>,
    /// Why the read may lack acknowledged writes, if it did not reach R owners.
    pub read_failure: Option<Failure>,
    /// The request of the first update.
    pub request: RequestId,
    /// The time and the bucket's settings.
    pub environment: Environment,
    /// Deliberate bugs, for the simulator only.
    #[cfg(feature = "flaws")]
    pub flaws: crate::flaws::Flaws,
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
    /// An empty batch. Other crates cannot use a struct literal, because the fields depend on a feature.
    pub fn new(request: RequestId, environment: Environment) -> Self {
        Self {
            updates: Vec::new(),
            read: None,
            read_failure: None,
            request,
            environment,
            #[cfg(feature = "flaws")]
            flaws: crate::flaws::Flaws::default(),
        }
    }

    /// Runs the updates on a record that already includes what was read.
    pub fn apply(&self, record: &mut Arc<Record>, minter: &mut Minter, fresh: Actor) -> Applied {
        let wall = Timestamp(self.environment.now_ms);
        // An expiry is stored only together with a change.
        let mut current = Arc::clone(record);
        if current.expires().is_some_and(|at| at <= wall) {
            let expired = Arc::make_mut(&mut current);
            expired.expire(wall);
            if let Some((_, dot)) = expired.lww_floor.filter(|_| flaw!(self, resets_at_now)) {
                expired.reset_to((Stamp::at(wall), dot));
            }
        }
        // The owners that were not read may have extended the TTL, and a stored expiry would erase the collection there.
        let doubt =
            self.read_failure.as_ref().filter(|_| !Arc::ptr_eq(record, &current)).and_then(|failure| {
                Some((
                    record.typed_contents(wall).map(|(held, _)| held).filter(|held| held.is_collection())?,
                    failure,
                ))
            });
        let mut draft = Draft::new(current.contents(wall), self.environment);
        let results: Vec<_> = self.updates.iter().map(|update| evaluate(update, &mut draft, doubt)).collect();
        let mut change = draft.into_change();
        // Deleting a missing key leaves a tombstone too, which beats an earlier write that is still a hint.
        if self.updates.iter().zip(&results).any(|(update, result)| result.is_ok() && deletes(update)) {
            change.get_or_insert_default().is_reset = true;
        }
        let Some(change) = change else { return Applied { results, ..Applied::default() } };
        let unexpired =
            doubt.filter(|_| !change.is_reset).map(|_| (Arc::clone(record), change.names.clone()));
        *record = current;
        let dot = minter.next(record.clock.get(minter.actor), fresh);
        let author = Author {
            dot,
            request: self.request,
            wall,
            policy: ConflictPolicy::Lww,
            #[cfg(feature = "flaws")]
            flaws: self.flaws,
        };
        let superseded = self.has_unread_put(record).then(|| record.superseded.clone());
        let losses = self.write(Arc::make_mut(record), change, author);
        if let Some(superseded) = superseded {
            Arc::make_mut(record).superseded = superseded;
        }
        if let Some((before, names)) = unexpired {
            Arc::make_mut(record).undo_expiry(&before, &names);
        }
        Applied { results, minted: Some(dot), losses }
    }

    /// Whether the value was put after the quorum read. That read may have missed a write that outranks both the put
    /// and this batch, so the put must keep its second round (rule P5).
    fn has_unread_put(&self, record: &Record) -> bool {
        let is_read = |dot| self.read.as_ref().is_some_and(|(read, _)| read.clock.contains(dot));
        !flaw!(self, supersedes_unread_puts)
            && !record.siblings.is_empty()
            && record.siblings.iter().all(|(&dot, sibling)| sibling.is_under_lww() && !is_read(dot))
    }

    /// A plain string stays one when a plain write changes its TTL.
    fn write(&self, record: &mut Record, change: Change, author: Author) -> Losses {
        let is_plain =
            record.active_typed().is_none() && self.updates.iter().any(|update| update.allows_resets);
        match change {
            Change {
                contents: Contents::Value(value, expires_ms), is_reset: false, increment: None, ..
            } if is_plain => {
                record.rewrite(author.dot, author.sibling(Content::Value(value), expires_ms.map(Timestamp)));
                Losses::default()
            }
            change => record.apply(change, author),
        }
    }
}

fn deletes(update: &Update) -> bool {
    update.allows_resets && !update.is_all_or_nothing && update.operations.contains(&Operation::Delete)
}

/// While the expiry of a collection of this type is in doubt, an update fails if it needs that expiry to be stored. A new
/// TTL does, since it would revive the old entries, and so does another type.
fn evaluate(
    update: &Update,
    draft: &mut Draft,
    doubt: Option<(DataType, &Failure)>,
) -> Result<Updated, Failure> {
    let Some((held, failure)) = doubt.filter(|_| !deletes(update)) else {
        return update::evaluate_next(update, draft);
    };
    let mut trial = draft.clone();
    let updated = update::evaluate_next(update, &mut trial)?;
    if let Some(Change { contents, is_reset: false, .. }) = trial.clone().into_change()
        && (contents.expires_ms().is_some() || contents.data_type().is_some_and(|after| after != held))
    {
        return Err(failure.clone());
    }
    *draft = trial;
    Ok(updated)
}
