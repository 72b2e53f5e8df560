//! Evaluates convergent updates on a record, and writes their net change under one dot.

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::token::Token;
use dynamo_types::wire::client::ClockEntry;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::{Contents, Operation, Update, Updated, Version};

use super::super::{Content, Late, Losses, Record};
use super::Author;
use super::lifetime::Retention;
use crate::record::update::{self, Change, Draft, Environment, Evaluation};
use crate::time::Timestamp;
use crate::version::actor::Minter;
use crate::version::context::{self, Secret};
use crate::version::{Actor, Dot, Stamp};

/// The merged result of a quorum read, and the purge epoch that preceded it.
pub type Read = (Arc<Record>, u64);

/// Convergent updates of one key, which become one write (rule P18).
#[derive(Debug, Clone, PartialEq)]
pub struct UpdateBatch {
    /// In the order in which they run.
    pub updates: Vec<Update>,
    /// When a node received the latest of them. That time stamps the write.
    pub arrived: Timestamp,
    /// The positions of those that are late (rule P22).
    pub late: Vec<(usize, Late)>,
    /// Whether the read was fenced, reached its quorum, and found no other site's put (rule P19).
    pub confirms_put: bool,
    /// Whether the read has to be repeated if a put has arrived since. The updates could not confirm that put.
    pub rereads_after_put: bool,
    /// When their coordinator took the key from one that had failed.
    pub takeover: Option<Timestamp>,
    /// `None`: no replica that responded has the key.
    pub read: Option<Read>,
    /// Why the read may lack acknowledged writes, if it did not reach R owners.
    pub read_failure: Option<Failure>,
    /// The request of the first update.
    pub request: RequestId,
    /// The time and the bucket's settings.
    pub environment: Environment,
    /// `None` unless there are several sites.
    pub sites: Option<SiteContext>,
    /// Deliberate bugs, for the simulator only.
    #[cfg(feature = "flaws")]
    pub flaws: crate::flaws::Flaws,
}

/// What a batch needs with several sites (rule P21).
#[derive(Debug, Clone, PartialEq)]
pub struct SiteContext {
    /// Whether every other site responds, and none reports a backlog.
    pub are_in_sync: bool,
    /// These seal the contexts that conditional updates return.
    pub secret: Secret,
    pub token: Token,
}

/// What a batch did to a record.
#[derive(Debug, Default)]
pub struct Applied {
    /// One result for each update.
    pub results: Vec<Result<Updated, Failure>>,
    /// The dot of the last write, if any update changed the key.
    pub minted: Option<Dot>,
    /// Whether it dropped a type that had lost to a concurrent one.
    pub losses: Losses,
}

/// A change that has been evaluated.
struct Edit {
    /// The copy that it was evaluated on, if a deadline had passed.
    expired: Option<Record>,
    change: Change,
    /// Whether unread owners may have extended that deadline.
    is_in_doubt: bool,
    /// See [`Record::is_taken_by`].
    is_take: bool,
}

impl UpdateBatch {
    /// An empty batch. Other crates cannot use a struct literal, because the fields depend on a feature.
    pub fn new(request: RequestId, environment: Environment) -> Self {
        Self {
            updates: Vec::new(),
            arrived: Timestamp(environment.now_ms),
            late: Vec::new(),
            confirms_put: false,
            rereads_after_put: false,
            takeover: None,
            read: None,
            read_failure: None,
            request,
            environment,
            sites: None,
            #[cfg(feature = "flaws")]
            flaws: crate::flaws::Flaws::default(),
        }
    }

    /// Whether the updates must not run on a record before it is read again.
    pub(crate) fn needs_reread(&self, record: &Record) -> bool {
        self.rereads_after_put && self.has_unread_put(record)
    }

    /// Runs the updates on a record that already includes what was read.
    pub fn apply(&self, record: &mut Arc<Record>, minter: &mut Minter, fresh: Actor) -> Applied {
        let is_overtaken = |&&(at, late): &&(usize, Late)| {
            self.updates.get(at).is_some_and(|update| record.would_be_undone(update, late))
        };
        let overtaken: Vec<(usize, Late)> = self.late.iter().filter(is_overtaken).copied().collect();
        if overtaken.is_empty() {
            return self.apply_all(record, minter, fresh);
        }
        let mut rest = self.clone();
        overtaken.iter().rev().for_each(|&(at, _)| drop(rest.updates.remove(at)));
        let mut applied = rest.apply_all(record, minter, fresh);
        overtaken.into_iter().for_each(|(at, late)| applied.results.insert(at, Err(late.failure())));
        applied
    }

    fn apply_all(&self, record: &mut Arc<Record>, minter: &mut Minter, fresh: Actor) -> Applied {
        let mut applied = Applied::default();
        let sites_of = |update: &Update| match &self.sites {
            Some(sites) if !update.may_converge() => Some(sites),
            _ => None,
        };
        for updates in self.updates.chunk_by(|one, next| sites_of(one).or(sites_of(next)).is_none()) {
            let mut commit = |record: &mut Arc<Record>, edit| {
                let dot = minter.next(record.clock.get(minter.actor), fresh);
                applied.losses.lww += self.commit(record, edit, dot).lww;
                applied.minted = Some(dot);
            };
            match updates.first().and_then(|first| Some((first, sites_of(first)?))) {
                Some((update, sites)) => {
                    applied.results.push(self.run_conditional(update, sites, record, &mut commit));
                }
                None if applied.results.is_empty() => {
                    applied.results = self.run_convergent(updates, record, &mut commit);
                }
                None => applied.results.extend(self.run_convergent(updates, record, &mut commit)),
            }
        }
        // An update that changes nothing has still reported the value, whose sender may have missed its response.
        if applied.minted.is_none() && self.confirms_put {
            Arc::make_mut(record).confirm_put();
        }
        applied
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.environment.now_ms)
    }

    /// A copy without what has expired, if anything has. An expiry is stored only together with a change.
    fn expired(&self, record: &Record) -> Option<Record> {
        let mut expired = record.expires().is_some_and(|at| at <= self.wall()).then(|| record.clone())?;
        expired.expire(self.wall());
        if let Some((_, dot)) = expired.lww_floor
            && flaw!(self, resets_at_now)
        {
            expired.reset_to((Stamp::at(self.wall()), dot));
        }
        Some(expired)
    }

    fn run_convergent(
        &self,
        updates: &[Update],
        record: &mut Arc<Record>,
        commit: impl FnOnce(&mut Arc<Record>, Edit),
    ) -> Vec<Result<Updated, Failure>> {
        let wall = self.wall();
        let expired = self.expired(record);
        // The owners that were not read may have extended the TTL, and a stored expiry would erase the collection there.
        let doubt = match &self.read_failure {
            Some(failure) if expired.is_some() && self.sites.is_none() => {
                record.data_type(wall).filter(|held| held.is_collection()).map(|held| (held, failure))
            }
            _ => None,
        };
        let mut draft = Draft::new(expired.as_ref().unwrap_or(record).contents(wall), self.environment);
        let results: Vec<_> = updates.iter().map(|update| evaluate(update, &mut draft, doubt)).collect();
        let mut change = draft.into_change();
        // Deleting a missing key leaves a tombstone too, which beats an earlier write that is still a hint.
        let has_deleted = |(update, result): (&Update, &Result<Updated, Failure>)| {
            deletes(update) && result.as_ref().is_ok_and(|updated| !is_aborted(update, updated))
        };
        if updates.iter().zip(&results).any(has_deleted) {
            change.get_or_insert_default().is_reset = true;
        }
        if let Some(change) = change {
            commit(record, Edit { expired, change, is_in_doubt: doubt.is_some(), is_take: false });
        }
        results
    }

    /// A conditional update that is local to the site is written by itself, since the next one may check its version.
    fn run_conditional(
        &self,
        update: &Update,
        sites: &SiteContext,
        record: &mut Arc<Record>,
        commit: impl FnOnce(&mut Arc<Record>, Edit),
    ) -> Result<Updated, Failure> {
        let wall = self.wall();
        let entry = |dot: Dot, at: Timestamp| ClockEntry {
            actor: dot.actor.0,
            node: None,
            counter: dot.counter,
            wall_ms: at.0,
        };
        let Evaluation { mut updated, change } =
            update::evaluate(update, &record.shown(wall, entry), self.environment)?;
        if let Some(change) = change {
            let expired = self.expired(record);
            let is_take = !flaw!(self, resets_taken_counters)
                && expired.as_ref().unwrap_or(record).is_taken_by(update, &change, wall);
            commit(record, Edit { expired, change, is_in_doubt: false, is_take });
            updated.version = Version::of_siblings(&record.shown(wall, entry));
        }
        updated.context = context::seal(&sites.secret, sites.token, record.at(wall).past()).ok();
        Ok(updated)
    }

    fn commit(&self, record: &mut Arc<Record>, edit: Edit, dot: Dot) -> Losses {
        let Edit { expired, change, is_in_doubt, is_take } = edit;
        let keeps_expired = (is_in_doubt || self.sites.is_some()) && (is_take || !change.is_reset);
        let before = expired.map(|expired| std::mem::replace(record, Arc::new(expired)));
        let unexpired =
            if keeps_expired { before.map(|before| (before, change.names.clone())) } else { None };
        let author = Author {
            dot,
            request: self.request,
            wall: self.arrived,
            now: self.wall(),
            policy: ConflictPolicy::Lww,
            takeover: self.takeover,
            has_sites: self.sites.is_some(),
            #[cfg(feature = "flaws")]
            flaws: self.flaws,
        };
        let superseded = self.has_unread_put(record).then(|| record.superseded.clone());
        let record = Arc::make_mut(record);
        if self.confirms_put && !change.is_reset {
            record.confirm_put();
        }
        let losses = if is_take { record.take(change, author) } else { self.write(record, change, author) };
        if let Some(superseded) = superseded {
            record.superseded = superseded;
        }
        match (unexpired, &self.sites) {
            (Some((before, names)), Some(sites)) => {
                let collection_bytes_max = self.environment.collection_limits.bytes_max(u64::MAX);
                record.hide_expired(
                    &before,
                    &names,
                    dot,
                    Retention { are_sites_in_sync: sites.are_in_sync, collection_bytes_max },
                );
            }
            (Some((before, names)), None) => record.undo_expiry(&before, &names),
            (None, _) => {}
        }
        losses
    }

    /// Whether the value was put after the quorum read. That read may have missed a write that outranks both the put
    /// and this batch, so the put must keep its second round (rule P5).
    fn has_unread_put(&self, record: &Record) -> bool {
        let is_read = |dot| self.read.as_ref().is_some_and(|(read, _)| read.clock.contains(dot));
        !flaw!(self, supersedes_unread_puts)
            && !record.siblings.is_empty()
            && record.siblings.iter().all(|(&dot, sibling)| sibling.is_under_lww() && !is_read(dot))
    }

    /// A plain string stays one when a plain write changes its TTL. Between sites, the TTL register orders those by time.
    fn write(&self, record: &mut Record, change: Change, author: Author) -> Losses {
        let is_plain = self.sites.is_none()
            && record.active_typed().is_none()
            && self.updates.iter().any(|update| update.allows_resets);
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

fn is_aborted(update: &Update, updated: &Updated) -> bool {
    update.aborts_at_limit
        && updated.results.iter().any(|result| result.as_ref().is_err_and(|error| error.is_limit()))
}

/// While the expiry of a collection of this type is in doubt, an update fails if it needs that expiry to be stored. A new
/// TTL does, since it would revive the old entries, and so does another type.
fn evaluate(
    update: &Update,
    draft: &mut Draft,
    doubt: Option<(DataType, &Failure)>,
) -> Result<Updated, Failure> {
    let (held, failure) = match doubt {
        Some(doubt) if !deletes(update) => doubt,
        _ => return update::evaluate_next(update, draft),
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
