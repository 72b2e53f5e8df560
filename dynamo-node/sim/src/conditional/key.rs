//! One key of the conditional workload: chooses its requests and records their responses.

use dynamo_core::record::row::Row;
use dynamo_types::context::Context;
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::{Ancestry, Get, Put};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{
    self, Contents, Expiry, Output, Precondition, SetCondition, Update, Updated, Version,
};

use super::{BucketKind, Usage};
use crate::check::linearizable::{Action, Condition, Operation, Outcome};
use crate::rng::Rng;
use crate::setup::{LWW, SIBLINGS};
use crate::world::{Access, World};

/// The number of requests in a [`Usage::Session`].
pub(super) const SESSION_STEPS: u64 = 6;

/// A request and its response.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) operation: Operation,
    /// A get or put, as opposed to an update.
    pub(crate) is_plain: bool,
    pub(crate) ttl_ms: Option<u64>,
    /// The values that its context or version names.
    pub(crate) replaces: Vec<u64>,
    /// The values that it found, if the response lists them.
    pub(crate) values: Option<Vec<u64>>,
    /// The key's state afterwards, if the response has it.
    pub(crate) seen: Option<Seen>,
}

/// A state of the key that a later write can refer to.
#[derive(Debug, Clone)]
pub(crate) struct Seen {
    pub(crate) version: Version,
    pub(crate) values: Vec<u64>,
    context: Option<Context>,
}

/// The kind of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Plain,
    If(Condition),
    IfMatch,
}

/// A key and all its requests.
#[derive(Debug)]
pub(crate) struct KeyHistory {
    pub(crate) key: Key,
    pub(crate) bucket: BucketKind,
    pub(crate) usage: Usage,
    pub(crate) entries: Vec<Entry>,
    /// The reservation that the next update ends.
    pub(crate) reservation: Option<u64>,
}

impl KeyHistory {
    pub(super) fn new(number: usize, bucket: BucketKind, usage: Usage) -> Self {
        let key = Key::new(format!("conditional-{number}")).expect("a short key");
        Self { key, bucket, usage, entries: Vec::new(), reservation: None }
    }

    /// `None` if the cluster has no linearizable bucket.
    pub(super) fn bucket_id(&self, world: &World) -> Option<BucketId> {
        match self.bucket {
            BucketKind::Linearizable => world.linearizable_bucket(),
            BucketKind::Siblings => Some(SIBLINGS),
            BucketKind::Lww => Some(LWW),
        }
    }

    pub(crate) fn row(&self, world: &World) -> Option<Row> {
        Some(Row::new(self.bucket_id(world)?, self.key.clone()))
    }

    /// A write that no other request makes, or an increment.
    pub(super) fn next_write(&self) -> Action {
        if self.usage == Usage::Counter { Action::Increment } else { Action::Set(self.entries.len() as u64) }
    }

    /// Chooses a client's next request. `left` is the number of requests that follow it.
    pub(super) fn choose(&self, left: u64, rng: &mut Rng) -> (Form, Action) {
        let write = self.next_write();
        let always = Form::If(Condition::Always);
        let plain = if self.bucket == BucketKind::Linearizable { Form::Plain } else { always };
        if self.usage == Usage::Script && rng.chance(600) {
            return if self.reservation.is_some() { (Form::IfMatch, write) } else { (always, Action::Read) };
        }
        match (self.usage, rng.below(12)) {
            (Usage::Session, _) => match left {
                0 => (Form::Plain, Action::Delete),
                2 => rng.pick(&[
                    (Form::IfMatch, write),
                    (Form::IfMatch, Action::Delete),
                    (always, Action::Read),
                ]),
                4 => (Form::Plain, write),
                5 => (Form::If(Condition::Absent), write),
                _ => (Form::Plain, Action::Read),
            },
            (_, 0..2) => (always, Action::Read),
            (Usage::Counter, 2) => (plain, Action::Read),
            (Usage::Counter, 10..) if left == 0 => (always, Action::Delete),
            (Usage::Counter, _) => (always, write),
            (_, 2..4) => (Form::Plain, Action::Read),
            (_, 4..9) if left == 0 => (rng.pick(&[plain, always, Form::IfMatch]), Action::Delete),
            (_, 4..7) => (Form::IfMatch, write),
            (_, 7..10) => (Form::If(Condition::Absent), write),
            _ => (rng.pick(&[plain, plain, Form::If(Condition::Present)]), write),
        }
    }

    /// Appends a request to the history. Its outcome is unknown until it is answered.
    pub(super) fn begin(&mut self, world: &mut World, bucket: BucketId, form: Form, action: Action) -> Verb {
        let is_ordinary = self.bucket != BucketKind::Linearizable;
        // A linearizable bucket must not honour a request for a weak quorum.
        let [r, w] = [Access::Read, Access::Write].map(|access| {
            if is_ordinary { world.at_least(access, world.scale().n() / 2 + 1) } else { Some(1) }
        });
        let rng = &mut world.rng;
        let key = self.key.clone();
        // An old version must not match again, even after a purge.
        let mut known = self.entries.iter().filter_map(|entry| entry.seen.as_ref());
        let seen =
            if rng.chance(100) { known.find(|seen| !seen.values.is_empty()) } else { known.next_back() };
        let wants_seen =
            seen.is_some() && (form == Form::IfMatch || action == Action::Delete || rng.chance(600));
        let can_use_seen = action != Action::Read && !matches!(form, Form::If(_));
        let seen = if wants_seen && can_use_seen { seen } else { None };
        let known_value = seen.and_then(|seen| seen.values.first().copied());
        let condition = match form {
            Form::Plain if is_ordinary || seen.is_none() => Condition::Always,
            // Without siblings, a put must not replace a value that its context lacks.
            Form::Plain => known_value.map_or(Condition::Absent, Condition::AbsentOr),
            Form::If(condition) => condition,
            Form::IfMatch => Condition::exactly(known_value),
        };
        let value = if let Action::Set(number) = action { Some(value_of(number)) } else { None };
        let ttl_ms = (self.usage == Usage::Lease && value.is_some()).then(|| rng.pick(&[20, 300, 2_000]));
        let strict = Some(is_ordinary);
        let verb = match (form, action) {
            (Form::Plain, Action::Read) => Verb::Get(Get { bucket, key, r, strict }),
            (Form::Plain, _) => {
                let context = seen.and_then(|seen| seen.context.clone());
                Verb::Put(Put {
                    bucket,
                    key,
                    value,
                    context,
                    w,
                    strict,
                    durability: None,
                    time_to_live_ms: ttl_ms,
                    ancestry: Ancestry::Context,
                    protects_unseen: false,
                })
            }
            _ => {
                let mut update = Update::new(bucket, key, Vec::new());
                let expiry = Expiry::from_time_to_live_ms(ttl_ms);
                if let Some(value) = value
                    && self.usage != Usage::Session
                    && rng.chance(300)
                {
                    update.operations = vec![redis_set(value, expiry, condition)];
                } else {
                    update.operations = operations(action, expiry);
                    update.preconditions.extend(match condition {
                        Condition::Always => None,
                        Condition::Absent => Some(Precondition::Absent),
                        Condition::Present => Some(Precondition::Present),
                        Condition::Equals(_) | Condition::AbsentOr(_) => seen.map(|seen| seen.version.into()),
                    });
                }
                update.returns_contents = true;
                update.reservation = if self.usage == Usage::Script && action == Action::Read {
                    world.coverage.count("key reserved");
                    Some(*self.reservation.insert(rng.draw()))
                } else {
                    self.reservation.take()
                };
                Verb::Update(update)
            }
        };
        let began = world.now_us;
        let outcome = Outcome::Unknown;
        let found = Condition::Always;
        self.entries.push(Entry {
            operation: Operation { began, ended: u64::MAX, condition, action, outcome, found },
            is_plain: form == Form::Plain,
            ttl_ms,
            replaces: seen.map_or_default(|seen| seen.values.clone()),
            values: None,
            seen: None,
        });
        verb
    }
}

impl Entry {
    pub(super) fn answered(&mut self, answer: Answer) {
        self.operation.outcome = Outcome::Applied;
        match answer {
            Answer::Got(got) => {
                let values: Vec<u64> =
                    got.siblings.iter().filter_map(|one| one.value.as_ref().map(number_of)).collect();
                self.values = Some(values.clone());
                self.seen = Some(Seen { version: Version::of(&got), values, context: Some(got.context) });
            }
            Answer::Updated(updated) => self.updated(&updated),
            _ => {}
        }
        if let Some(values) = &self.values {
            self.operation.found = Condition::exactly(values.first().copied());
        }
    }

    /// A put was refused for a stale context, so the value that it had read was gone.
    pub(super) fn conflicted(&mut self) {
        if let Condition::AbsentOr(value) = self.operation.condition {
            self.operation.condition = Condition::Equals(value);
            self.operation.outcome = Outcome::ConditionFalse;
        }
    }

    fn updated(&mut self, updated: &Updated) {
        self.values = match (&updated.contents, updated.results.first()) {
            (Some(Contents::Absent), _) | (_, Some(Ok(Output::Absent))) => Some(Vec::new()),
            (Some(Contents::Value(value, _)), _) | (_, Some(Ok(Output::Value(value)))) => {
                Some(vec![number_of(value)])
            }
            _ => None,
        };
        let action = self.operation.action;
        if !updated.is_applied || (matches!(action, Action::Set(_)) && !updated.is_written) {
            self.operation.outcome = Outcome::ConditionFalse;
        }
        let before = self.values.as_ref().and_then(|values| values.first().copied());
        let after = if updated.is_written {
            Some(action.apply(before).into_iter().collect())
        } else {
            self.values.clone()
        };
        self.seen =
            after.map(|values| Seen { version: updated.version, values, context: updated.context.clone() });
    }
}

/// Each write also returns the previous value.
fn operations(action: Action, expiry: Expiry) -> Vec<update::Operation> {
    let write = match action {
        Action::Read => return Vec::new(),
        Action::Set(number) => update::Operation::Put(value_of(number), expiry),
        Action::Delete => update::Operation::Delete,
        Action::Increment => update::Operation::Increment(1),
    };
    vec![update::Operation::Get, write]
}

fn redis_set(value: Value, expiry: Expiry, condition: Condition) -> update::Operation {
    let condition = match condition {
        Condition::Always => SetCondition::Always,
        Condition::Absent => SetCondition::Absent,
        Condition::Present => SetCondition::Present,
        Condition::Equals(number) | Condition::AbsentOr(number) => SetCondition::Equals(value_of(number)),
    };
    update::Operation::Set { value, expiry: Some(expiry), condition, returns_old: true }
}

fn value_of(number: u64) -> Value {
    Value::from(number.to_string())
}

fn number_of(value: &Value) -> u64 {
    String::from_utf8_lossy(value.as_bytes()).parse().expect("every value is a number")
}
