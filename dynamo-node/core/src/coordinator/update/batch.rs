//! Evaluates a batch of requests, in order, into one proposal.

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::level::Durability;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::Written;
use dynamo_types::wire::rpc::{Answer, Stamping};
use dynamo_types::wire::update::{Contents, Operation, Precondition, Update, Version};

use super::poll::Findings;
use super::waiter::{Evaluated, Task, Waiter, Writers};
use super::{needed, unavailable, unknown};
use crate::context::Context;
use crate::coordinator::reading::{Reader, get_response, siblings_of};
use crate::record::lineage::{self, NewVersion};
use crate::record::row::Row;
use crate::record::update::{self, Change};
use crate::record::{Author, Ballot, Content, Encoded, History, Late, Lineage, Proposal, Record, Write};
use crate::time::Timestamp;
use crate::version::{Actor, Stamp, context};
use crate::view::View;

/// The next state of a key.
pub(super) struct Draft<'a> {
    view: View<'a>,
    row: Row,
    record: Record,
    history: History,
    purge_epoch: u64,
    /// Expiry uses the majority's earliest clock, and TTLs start at its latest, so that no lease ends early.
    earliest: Timestamp,
    latest: Timestamp,
    /// Whether the last proposal was this node's.
    is_own: bool,
    pub(super) is_changed: bool,
}

impl<'a> Draft<'a> {
    /// Starts from what a majority holds, including its highest proposal, which may have been decided.
    pub(super) fn new(
        cx: &Context<'_>,
        view: View<'a>,
        row: &Row,
        found: &Findings,
        purge_epoch: u64,
    ) -> Result<Self, Failure> {
        let mut record = found.record.as_deref().cloned().unwrap_or_default();
        let votes = Arc::unwrap_or_clone(record.votes.take().unwrap_or_default());
        if let Some(pending) = votes.pending
            && !flaw!(cx.config, ignores_pending)
        {
            let pending = pending
                .decode()
                .map_err(|error| Failure::StoreFailed { node: cx.name(), reason: error.to_string() })?;
            record.merge(&Record { votes: None, ..pending });
        }
        let clocks = if flaw!(cx.config, single_clock_expiry) { None } else { found.clocks };
        let (earliest, latest) = clocks.unwrap_or((cx.now.wall, cx.now.wall));
        let is_changed = record.remove_expired(earliest);
        // A majority of one has no second clock.
        if is_changed && needed(view) == 1 && !view.members.clocks.are_compared(view.state()) {
            return Err(unavailable(view));
        }
        Ok(Self {
            view,
            row: row.clone(),
            record,
            history: votes.history,
            purge_epoch,
            earliest,
            latest,
            is_own: votes.accepted.node == cx.me.node,
            is_changed,
        })
    }

    pub(super) fn into_proposal(mut self, ballot: Ballot) -> Proposal {
        self.history.add_proposal(ballot);
        Proposal { record: Encoded::of(&self.record), history: self.history }
    }

    /// Applies a request, unless an earlier attempt is part of this state already.
    pub(super) fn apply(&mut self, cx: &Context<'_>, waiter: &Waiter) -> Evaluated {
        let last = self.history.last_of(cx.me.node);
        if let Some((_, evaluated)) = waiter.attempts.iter().find(|(ballot, _)| Some(*ballot) == last) {
            return evaluated.clone();
        }
        let may_be_purged =
            waiter.attempts.iter().any(|(ballot, _)| self.purge_epoch.saturating_sub(ballot.epoch) >= 2);
        let done = match &waiter.task {
            _ if waiter.may_have_written() && (may_be_purged || self.history.may_omit(cx.me.node)) => {
                Err(unknown(self.view))
            }
            Task::Get => {
                let reader = Reader { wall: self.earliest, reads_collections: waiter.reads_collections };
                get_response(cx, self.view, &self.row, &self.record, reader, needed(self.view))
                    .map(|got| (Answer::Got(got), false))
            }
            Task::Put(write) => self.put(cx, waiter, write),
            Task::Update(update) => self.update(cx, waiter, update),
        };
        Evaluated { writes: matches!(done, Ok((_, true))), result: done.map(|(answer, _)| answer) }
    }

    fn update(
        &mut self,
        cx: &Context<'_>,
        waiter: &Waiter,
        update: &Update,
    ) -> Result<(Answer, bool), Failure> {
        let siblings = siblings_of(self.view, &self.record, self.earliest);
        let update::Evaluation { mut updated, mut change } =
            update::evaluate(update, &siblings, waiter.environment(self.view, &self.row, self.latest))?;
        // Deleting a missing key leaves a tombstone too, which stops a write that was delayed (rule P22).
        let deletes = updated.is_applied && update.operations == [Operation::Delete];
        let state = self.view.state();
        let is_blind = update.preconditions.is_empty() && state.is_linearizable(self.row.bucket());
        if deletes && (is_blind || state.is_convergent(self.row.bucket())) {
            change.get_or_insert_default().is_reset = true;
        }
        let writes = change.is_some();
        let may_confirm = waiter.mandate.fence.is_some() && self.view.is_from_own_site(&self.record);
        // A failed condition has reported the value too. That costs a round, so only a takeover is worth it.
        if !writes && may_confirm && waiter.mandate.is_new && update.may_write() {
            self.is_changed |= self.record.confirm_put();
        }
        if let Some(mut change) = change {
            if let Some(late) = self.late(cx, waiter)
                && self.record.would_be_undone(update, late)
            {
                return Err(late.failure());
            }
            let author = self.author(cx, waiter);
            if may_confirm && !change.is_reset {
                self.record.confirm_put();
            }
            let is_take = author.has_sites
                && !flaw!(author, resets_taken_counters)
                && self.record.is_taken_by(update, &change, self.earliest);
            change.is_reset |= self.is_plain_string(&change);
            if change.is_reset {
                self.exclude_plain_writes(author);
            }
            let lineage = self.lineage(cx, update, &change, author);
            if is_take {
                self.record.take(change, author)
            } else {
                self.record.apply(change, author)
            };
            if let Some(written) = self.record.siblings.get_mut(&author.dot) {
                written.lineage = lineage;
            }
            self.written();
            updated.version = Version::of_siblings(&siblings_of(self.view, &self.record, self.earliest));
        }
        updated.context = self.context();
        Ok((Answer::Updated(updated), writes))
    }

    /// In a bucket with siblings, an update can conflict with a plain write (rule P23).
    fn lineage(
        &self,
        cx: &Context<'_>,
        update: &Update,
        change: &Change,
        author: Author,
    ) -> Option<Arc<Lineage>> {
        let state = self.view.state();
        if author.policy != ConflictPolicy::Siblings
            || state.is_linearizable(self.row.bucket())
            || !lineage::is_supported(state.protocol)
        {
            return None;
        }
        let value = match &change.contents {
            Contents::Value(value, _) if !overwrites_unread(update) => Some(value),
            _ => None,
        };
        let decided = self.record.siblings.iter().filter(|(dot, _)| dot.actor == Actor::CONSENSUS);
        let never_retried: &Vec<_> = &decided.map(|(_, sibling)| sibling.request).collect();
        let past = &self.record.past();
        let new =
            NewVersion { dot: author.dot, wall: author.wall, now: self.earliest, past, never_retried, value };
        self.record.lineage_of(new, cx.config.clock_entries_max)
    }

    fn put(&mut self, cx: &Context<'_>, waiter: &Waiter, write: &Write) -> Result<(Answer, bool), Failure> {
        let sent = Timestamp(waiter.identity.sent_ms);
        let is_duplicate =
            self.history.has_put(write.request, sent, self.earliest).ok_or_else(|| unknown(self.view))?;
        // It may have run as a plain write, before the bucket was made linearizable.
        let ran_before =
            self.record.knows(write.request) && !matches!(waiter.identity.stamping, Stamping::Above(_));
        if !is_duplicate && !ran_before {
            self.put_once(cx, waiter, write)?;
        }
        let is_current = self.record.siblings.values().any(|sibling| sibling.request == write.request);
        let written = Written {
            context: if is_current { self.context() } else { None },
            siblings: 1,
            siblings_max: waiter.settings.siblings_max,
            replicas: needed(self.view),
            fallbacks: 0,
            durability: Durability::Synced,
        };
        Ok((Answer::Written(written), true))
    }

    /// A put with a context, or of an old version, must not drop a concurrent write.
    fn put_once(&mut self, cx: &Context<'_>, waiter: &Waiter, write: &Write) -> Result<(), Failure> {
        let is_backdated = waiter.backdated_ms().is_some();
        let is_stale = if write.circumstances.blind {
            is_backdated && !self.record.siblings.is_empty()
        } else {
            // The clock outlasts an expiry, so a late duplicate of a refused put is refused too.
            !write.past.clock.descends(&self.record.clock)
        };
        let is_redundant = write.content == Content::Tombstone && !self.record.is_visible(self.earliest);
        if is_stale && !is_redundant {
            let reason = "the key has a version that this write has not read, and its bucket keeps no siblings; \
                          nothing was written";
            return Err(Failure::Conflict { reason: reason.to_owned() });
        }
        if let Some(late) = self.late(cx, waiter)
            && !is_backdated
            && self.record.has_overtaken(late)
        {
            return Err(late.failure());
        }
        self.history.add_put(write.request, Timestamp(waiter.identity.sent_ms), self.earliest);
        self.is_changed = true;
        if !is_stale {
            let expires = waiter.ttl_ms().map(|ttl_ms| Timestamp(self.latest.0.saturating_add(ttl_ms)));
            let expires = if is_backdated { write.expires } else { expires };
            let author = self.author(cx, waiter);
            self.exclude_plain_writes(author);
            self.record.replace_all(author.dot, author.sibling(write.content.clone(), expires));
            self.written();
        }
        Ok(())
    }

    fn late(&self, cx: &Context<'_>, waiter: &Waiter) -> Option<Late> {
        if !waiter.arrival().is_late(cx) {
            return None;
        }
        // Another proposer's majority shares an owner with this one, so it has dated nothing before the earliest clock.
        let writers = if self.is_sole_proposer(cx, waiter) {
            Writers::ThisNode(self.latest)
        } else {
            Writers::Any(self.earliest)
        };
        waiter.late(cx, self.view, writers)
    }

    /// Whether only this node has written the key while a request waited.
    fn is_sole_proposer(&self, cx: &Context<'_>, waiter: &Waiter) -> bool {
        if waiter.mandate.is_unbroken {
            // Without a fence, another proposer can come between two rounds of one request.
            return self.is_own || waiter.mandate.fence.is_some();
        }
        // No tenure shows who has coordinated a linearizable key.
        self.is_own
            && self.view.state().is_linearizable(self.row.bucket())
            && !self.view.members.schedule.was_impaired_since(cx, waiter.arrival().instant())
    }

    /// In a bucket that was made linearizable, an earlier plain write may still arrive. It must not become a sibling.
    fn exclude_plain_writes(&mut self, author: Author) {
        if self.view.state().is_converted(self.row.bucket()) {
            let stamp = Stamp::mint(author.wall, self.record.lww_stamp());
            self.record.reset_to((stamp, author.dot));
        }
    }

    /// Whether a string is simply written again. Where convergent increments can be concurrent, that would drop them.
    fn is_plain_string(&self, change: &Change) -> bool {
        let is_typed = change.increment.is_some() || self.record.active_typed().is_some();
        matches!(change.contents, Contents::Value(..))
            && !(is_typed && self.view.state().is_convergent(self.row.bucket()))
    }

    fn author(&self, cx: &Context<'_>, waiter: &Waiter) -> Author {
        let is_borrowed =
            |actor: &Actor| flaw!(cx.config, partition_actor) && actor.tag() == Actor::tag_of(cx.me.node);
        let actor =
            self.record.clock.iter().map(|dot| dot.actor).find(is_borrowed).unwrap_or(Actor::CONSENSUS);
        // Without plain writes, dots order all versions and wall clocks play no part.
        let is_linearizable = self.view.state().is_linearizable(self.row.bucket());
        Author {
            dot: self.record.next_dot(actor, self.purge_epoch),
            request: waiter.identity.id,
            wall: waiter.backdated_ms().map_or_else(|| waiter.arrival().wall(cx, self.latest), Timestamp),
            policy: if is_linearizable { ConflictPolicy::Siblings } else { waiter.settings.policy },
            now: self.latest,
            takeover: waiter.takeover(cx),
            has_sites: self.view.state().merges_across_sites(self.row.bucket()),
            #[cfg(feature = "flaws")]
            flaws: cx.config.flaws,
        }
    }

    fn written(&mut self) {
        self.record.remove_expired(self.earliest);
        self.is_changed = true;
    }

    fn context(&self) -> Option<dynamo_types::context::Context> {
        context::seal(&self.view.metadata.secret, self.row.token(), self.record.past()).ok()
    }
}

/// Whether an update replaces whatever value it finds. Like a put without a context, it keeps nothing of that.
fn overwrites_unread(update: &Update) -> bool {
    let overwrites = |operation: &Operation| {
        matches!(operation, Operation::Put(..) | Operation::Set { .. } | Operation::Delete)
    };
    update.operations.iter().any(overwrites)
        && !update.preconditions.iter().any(|precondition| matches!(precondition, Precondition::OneOf(_)))
}

/// Whether a batch would change this record. Only a prediction, since other owners may hold more.
pub(super) fn would_write(
    cx: &Context<'_>,
    view: View<'_>,
    row: &Row,
    batch: &[Waiter],
    record: &Record,
) -> bool {
    let siblings = siblings_of(view, record, cx.cluster_time);
    batch.iter().any(|waiter| match &waiter.task {
        Task::Get => false,
        Task::Put(_) => true,
        Task::Update(update) => {
            update::evaluate(update, &siblings, waiter.environment(view, row, cx.cluster_time))
                .is_ok_and(|evaluation| evaluation.change.is_some())
        }
    })
}
