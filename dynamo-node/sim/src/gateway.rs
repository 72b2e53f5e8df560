//! Open-loop clients of the gateways. Each request stays with one node, and is retried as the gateway does it.

use std::collections::BTreeMap;

use dynamo_core::gateway::{Next, Retries};
use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::record::row::Row;
use dynamo_core::time::LONG_PAUSE_MS;
use dynamo_types::context::Context;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::wire::client::{Ancestry, Get, Put};
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};
use dynamo_types::wire::update::{Convergent, Expiry, Operation, SetCondition, Update};

use crate::commands::cluster_time;
use crate::event::Alarm;
use crate::setup::LWW;
use crate::world::World;

/// How long a request may take, with its retries.
pub(crate) const TIMEOUT_MS: u32 = 5_000;
pub(crate) const TIMEOUT_US: u64 = TIMEOUT_MS as u64 * 1_000;

/// A Redis command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Get,
    Set,
    Del,
    Incr,
    HSet,
    SetNx,
    GetSet,
}

impl Kind {
    pub(crate) fn is_plain(self) -> bool {
        matches!(self, Self::Get | Self::Set)
    }
}

/// A command and its result.
#[derive(Debug)]
pub struct Sent {
    pub(crate) kind: Kind,
    pub(crate) row: Row,
    pub(crate) value: Value,
    pub(crate) id: RequestId,
    pub(crate) machine: usize,
    /// When the gateway read it.
    pub(crate) at_us: u64,
    /// The latency in microseconds and the result, once it is answered.
    pub result: Option<(u64, Result<Answer, Failure>)>,
    retries: Option<Retries>,
    attempts: u32,
}

impl Sent {
    pub fn is_served_within(&self, us: u64) -> bool {
        matches!(self.result, Some((took_us, Ok(_))) if took_us <= us)
    }

    pub(crate) fn is_served(&self) -> bool {
        self.is_served_within(u64::MAX)
    }

    pub(crate) fn is_refused(&self) -> bool {
        matches!(&self.result, Some((_, Err(failure))) if failure.outcome() == Outcome::Unchanged)
    }

    /// One line for a report, with its start relative to `origin_us`.
    pub fn describe(&self, world: &World, origin_us: u64) -> String {
        let Self { kind, row, id, machine, at_us, attempts, .. } = self;
        let result = match &self.result {
            None => "no response".to_owned(),
            Some((took_us, Ok(_))) => format!("ok in {} ms", took_us / 1_000),
            Some((took_us, Err(failure))) => format!("{failure:?} in {} ms", took_us / 1_000),
        };
        let owners: Vec<_> = world.owners_of(row).map(|owner| format!("n{}", owner + 1)).collect();
        let forwards = world.coordination.forwards(*id).iter();
        let forwards: Vec<_> =
            forwards.map(|(us, to)| format!("n{} +{}", to + 1, (us - at_us) / 1_000)).collect();
        format!(
            "{kind:?} {} at {:+} ms via n{}: {result}; owners {}, forwards [{}], attempts {attempts}, id {:x}",
            String::from_utf8_lossy(row.key().as_bytes()),
            (at_us.cast_signed() - origin_us.cast_signed()) / 1_000,
            machine + 1,
            owners.join(" "),
            forwards.join(", "),
            id.0,
        )
    }

    fn left_ms(&self, world: &World) -> u64 {
        (self.at_us + TIMEOUT_US).saturating_sub(world.now_us) / 1_000
    }

    fn verb(&self, context: Option<Context>) -> Verb {
        let bucket = self.row.bucket();
        let key = self.row.key().clone();
        let value = self.value.clone();
        let expiry = Some(Expiry::BucketDefault);
        let operation = match self.kind {
            Kind::Get => return Verb::Get(Get { bucket, key, r: None, strict: None }),
            Kind::Set => {
                return Verb::Put(Put {
                    bucket,
                    key,
                    value: Some(value),
                    context,
                    w: None,
                    strict: None,
                    durability: None,
                    time_to_live_ms: None,
                    ancestry: Ancestry::Context,
                    protects_unseen: false,
                });
            }
            Kind::Del => Operation::Delete,
            Kind::Incr => Operation::Increment(1),
            Kind::HSet => Operation::SetFields(vec![("field".into(), value)]),
            Kind::SetNx => {
                Operation::Set { value, expiry, condition: SetCondition::Absent, returns_old: false }
            }
            Kind::GetSet => {
                Operation::Set { value, expiry, condition: SetCondition::Always, returns_old: true }
            }
        };
        let mut convergent = Convergent::default();
        convergent.needs_majority = needs_majority(&operation);
        let mut update = Update::new(bucket, key, vec![operation]);
        update.convergent = Some(convergent);
        update.allows_resets = self.kind == Kind::Del && bucket == LWW;
        Verb::Update(update)
    }
}

/// Whether the Redis gateway asks for a majority, because the reply to this operation must be exact.
pub(crate) fn needs_majority(operation: &Operation) -> bool {
    matches!(operation, Operation::Increment(_) | Operation::Delete)
}

/// The gateways of all nodes.
#[derive(Debug, Default)]
pub(crate) struct Gateways {
    pub(crate) sent: Vec<Sent>,
    calls: BTreeMap<CallId, usize>,
    /// From the latest read of each key with siblings.
    contexts: BTreeMap<Row, Context>,
}

impl Gateways {
    /// Schedules a command, and returns its position in `sent`.
    pub(crate) fn send(
        &mut self,
        world: &mut World,
        in_us: u64,
        machine: usize,
        (kind, row, value): (Kind, Row, Value),
    ) -> usize {
        let number = self.sent.len();
        let id = RequestId(world.rng.draw().into());
        let at_us = world.now_us + in_us;
        self.sent.push(Sent {
            kind,
            row,
            value,
            id,
            machine,
            at_us,
            result: None,
            retries: None,
            attempts: 0,
        });
        world.alarm(in_us, Alarm::Gateway(number));
        number
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.sent.iter().rev().all(|sent| sent.result.is_some())
    }

    pub(crate) fn attempt(&mut self, world: &mut World, number: usize) {
        let Some(sent) = self.sent.get_mut(number) else { return };
        if let paused_us @ 1.. = world.machine(sent.machine).frozen_until_us.saturating_sub(world.now_us) {
            // A long pause closes the daemon's connections, and ends the retries of their requests.
            if sent.retries.is_some() && paused_us >= LONG_PAUSE_MS * 1_000 {
                let failure = Failure::OutcomeUnknown { needed: 1, reached: 0 };
                sent.result = Some((world.now_us + paused_us - sent.at_us, Err(failure)));
                return;
            }
            return world.alarm(paused_us, Alarm::Gateway(number));
        }
        let retries = sent.retries.take().unwrap_or_else(|| {
            sent.at_us = world.now_us;
            let sent_ms = cluster_time(world, sent.machine);
            let mut request =
                Request::new(sent.id, sent_ms, TIMEOUT_MS, sent.verb(self.contexts.get(&sent.row).cloned()));
            request.options.reads_collections = sent.kind == Kind::Get;
            if sent.kind == Kind::Set {
                request.options.stamping = Stamping::At(sent_ms * 1_000 + world.now_us % 1_000);
            }
            Retries::new(request)
        });
        let request = retries.request(sent.left_ms(world));
        let call = world.ask_in_process(sent.machine, |call| Input::Request(call, request, retries.intake()));
        world.trace.line(world.now_us, Some(sent.machine), || {
            format!("gateway {:x}: {:?} as {call:?}", sent.id.0, sent.kind)
        });
        sent.retries = Some(retries);
        sent.attempts += 1;
        self.calls.insert(call, number);
    }

    pub(crate) fn on_reply(&mut self, world: &mut World, call: CallId, reply: &Reply) {
        let (Some(number), Reply::Client(response)) = (self.calls.remove(&call), reply) else { return };
        let Some(sent) = self.sent.get_mut(number) else { return };
        let left_ms = sent.left_ms(world);
        let Some(retries) = &mut sent.retries else { return };
        world.trace.line(world.now_us, Some(sent.machine), || {
            format!("gateway {:x}: {:?}", sent.id.0, response.result.as_ref().map(drop))
        });
        match retries.on_response(response.clone(), left_ms) {
            Next::Again(pause_ms) => world.alarm(pause_ms * 1_000, Alarm::Gateway(number)),
            Next::Done(result) => {
                if let Ok(Answer::Got(got)) = &result
                    && sent.row.bucket() != LWW
                {
                    self.contexts.insert(sent.row.clone(), got.context.clone());
                }
                sent.result = Some((world.now_us - sent.at_us, result));
            }
        }
    }
}

/// Describes the first few requests, the slowest and the last, each on a new line.
pub(crate) fn examples(requests: &[&Sent], world: &World, origin_us: u64) -> String {
    let slowest = requests.iter().max_by_key(|sent| sent.result.as_ref().map_or(u64::MAX, |(us, _)| *us));
    let mut shown: Vec<_> = requests.iter().take(4).chain(slowest).chain(requests.last()).collect();
    shown.sort_by_key(|sent| (sent.at_us, sent.id));
    shown.dedup_by_key(|sent| sent.id);
    shown.iter().fold(String::new(), |text, sent| text + "\n    " + &sent.describe(world, origin_us))
}
