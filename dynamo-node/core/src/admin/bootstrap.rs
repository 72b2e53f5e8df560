//! Bootstraps a cluster: creates the first metadata version from waiting nodes with empty stores.
//!
//! Every node first promises itself to one initiator. Then all store the metadata, and only then does the
//! request succeed. A node that already belongs to a cluster refuses.
//!
//! If the initiator crashes halfway, gossip delivers the metadata to the rest. While its promise lasts, a
//! node accepts metadata only from the initiator: receiving it by gossip would make it look like a wiped
//! member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use shared::error::Failure;
use shared::id::{BucketId, Name, NodeId};
use shared::map::Bucket;
use shared::wire::admin::{Done, Init, InitMember};
use shared::wire::protocol::Protocol;

use crate::context::Context;
use crate::effect::{Effect, Reply};
use crate::ids::{CallId, OpId};
use crate::message::{Body, Founding as Said};
use crate::metadata::durable_state::DurableState;
use crate::pending::Origin;
use crate::ring::placement::{Candidate, place};
use crate::state::{Declared, First, Member, Status};
use crate::time::Instant;
use crate::version::context::Secret;

/// The timeout of a bootstrap, and the lifetime of a promise to its initiator.
const BOOTSTRAP_MS: u64 = 20_000;

/// The timeout for collecting promises. It is shorter than the administrator's, so that the error can name
/// the missing nodes.
const PROMISES_MS: u64 = 7_000;

/// The initial resend interval. It doubles once the metadata is being sent: a large ring is slow to store,
/// and copies must not arrive faster than nodes can process them.
const AGAIN_MS: u64 = 300;

/// The bootstrap that this node coordinates, and the promise that it has given.
#[derive(Debug, Default)]
pub(crate) struct Bootstrap {
    own: Option<Own>,
    promised: Option<(OpId, Instant)>,
}

#[derive(Debug)]
struct Own {
    call: CallId,
    op: OpId,
    others: Vec<NodeId>,
    declared: Box<Declared>,
    waiting: BTreeSet<NodeId>,
    /// The newest protocol that all responding nodes support.
    speaks: Protocol,
    adopted: BTreeSet<NodeId>,
    is_stored: bool,
    again_at: Instant,
    pause_ms: u64,
    promised_until: Instant,
    until: Instant,
}

impl Bootstrap {
    /// Starts a bootstrap with this node as the initiator.
    pub(crate) fn init(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        call: CallId,
        init: &Init,
        belongs_to: Option<&Name>,
    ) {
        match self.begin(cx, call, init, belongs_to) {
            Ok(own) => self.own = Some(own),
            Err(failure) => cx.reply(call, Reply::Admin(Err(failure))),
        }
        self.say_again(cx);
        self.proceed(cx, durable_state);
    }

    /// Handles a bootstrap request or response from a peer.
    pub(crate) fn hear(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        from: NodeId,
        said: Said,
        current: Option<&Declared>,
    ) {
        match said {
            Said::Ask { op, address } => {
                cx.effects.push(Effect::Introduce(from, address));
                let answer = self.promise(cx, op, current);
                cx.send(from, Body::Founding(answer));
            }
            Said::Adopt { op, declared } => self.adopt(cx, durable_state, (from, op), declared, current),
            Said::Waiting { op, speaks } => self.note(cx, durable_state, op, |own| {
                own.speaks = own.speaks.min(speaks);
                own.waiting.insert(from)
            }),
            Said::Adopted { op } => self.note(cx, durable_state, op, |own| own.adopted.insert(from)),
            Said::Refused { op, .. } if self.is_promised_to(op) => self.promised = None,
            Said::Refused { op, failure } => self.refused(cx, op, failure),
        }
    }

    /// Called when the initiator has synced the metadata.
    pub(crate) fn stored(&mut self, cx: &mut Context<'_>, durable_state: &mut DurableState) {
        if let Some(own) = &mut self.own {
            own.is_stored = true;
        }
        self.say_again(cx);
        self.proceed(cx, durable_state);
    }

    /// Resends unanswered messages, and fails the bootstrap on timeout.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>) {
        let now = cx.now.monotonic;
        if let Some(own) = self.own.as_ref().filter(|own| !own.is_storing() && now >= own.promised_until) {
            let reason = format!(
                "{} cannot reach {}: no cluster was created; check the addresses, and that firewalls \
                 allow UDP",
                cx.me.name,
                own.silent(cx)
            );
            let failure = Failure::Refused { reason };
            // Release the promises, so that another attempt can start immediately.
            for &node in &own.waiting {
                cx.send(node, Body::Founding(Said::Refused { op: own.op, failure: failure.clone() }));
            }
            return self.end(cx, Err(failure));
        }
        if self.own.as_ref().is_some_and(|own| now >= own.until) {
            let silent = self.own.as_ref().map(|own| own.silent(cx)).unwrap_or_default();
            self.end(
                cx,
                Err(Failure::Refused {
                    reason: format!("no response from {silent}; the cluster is not serving requests yet"),
                }),
            );
        }
        if self.own.as_ref().is_some_and(|own| now >= own.again_at) {
            self.say_again(cx);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.own.as_ref().map(|own| own.again_at.min(own.until))
    }

    /// Whether an initiator has this node's promise.
    pub(crate) fn is_promised(&self, now: Instant) -> bool {
        self.promised.is_some_and(|(_, until)| now < until)
    }

    fn begin(
        &mut self,
        cx: &mut Context<'_>,
        call: CallId,
        init: &Init,
        belongs_to: Option<&Name>,
    ) -> Result<Own, Failure> {
        if let Some(name) = belongs_to {
            let reason = format!("{} already belongs to cluster {name}", cx.me.name);
            return Err(Failure::Conflict { reason });
        }
        if self.own.is_some() {
            return Err(Failure::Conflict {
                reason: format!("{} is already bootstrapping a cluster", cx.me.name),
            });
        }
        let declared = Box::new(declare(cx, init)?);
        let op = cx.ids.operation();
        self.promised = Some((op, cx.now.monotonic.plus_ms(BOOTSTRAP_MS)));
        let others: Vec<&InitMember> =
            init.members.iter().filter(|member| member.node != cx.me.node).collect();
        for member in &others {
            cx.effects.push(Effect::Introduce(member.node, member.address));
        }
        Ok(Own {
            call,
            op,
            others: others.iter().map(|member| member.node).collect(),
            declared,
            waiting: BTreeSet::new(),
            speaks: cx.me.program.speaks,
            adopted: BTreeSet::new(),
            is_stored: false,
            again_at: cx.now.monotonic,
            pause_ms: AGAIN_MS,
            promised_until: cx.now.monotonic.plus_ms(PROMISES_MS),
            until: cx.now.monotonic.plus_ms(BOOTSTRAP_MS),
        })
    }

    /// Promises this node to an initiator, unless it belongs to a cluster or is promised to another.
    fn promise(&mut self, cx: &Context<'_>, op: OpId, current: Option<&Declared>) -> Said {
        let now = cx.now.monotonic;
        let refuse = |reason| Said::Refused { op, failure: Failure::Conflict { reason } };
        if let Some(current) = current {
            return refuse(format!("{} already belongs to cluster {}", cx.me.name, current.state.name));
        }
        match self.promised {
            Some((other, until)) if other != op && now < until => {
                refuse(format!("{} is reserved by another bootstrap in progress", cx.me.name))
            }
            _ => {
                self.promised = Some((op, now.plus_ms(BOOTSTRAP_MS)));
                Said::Waiting { op, speaks: cx.me.program.speaks }
            }
        }
    }

    fn adopt(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        (initiator, op): (NodeId, OpId),
        declared: Box<Declared>,
        current: Option<&Declared>,
    ) {
        let answer = match current {
            Some(current) if *current == *declared => Said::Adopted { op },
            Some(_) => self.promise(cx, op, current),
            None if self.promised.is_some_and(|(promised, _)| promised == op) => {
                let origin = Origin::Bootstrapped { initiator, op };
                return durable_state.adopt(cx, Arc::new(*declared), false, origin);
            }
            None => {
                let reason = format!("{} is not reserved for this bootstrap", cx.me.name);
                Said::Refused { op, failure: Failure::Conflict { reason } }
            }
        };
        cx.send(initiator, Body::Founding(answer));
    }

    fn note(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        op: OpId,
        note: impl FnOnce(&mut Own) -> bool,
    ) {
        if let Some(own) = self.own.as_mut().filter(|own| own.op == op)
            && note(own)
        {
            self.proceed(cx, durable_state);
        }
    }

    /// Whether `op` is another node's bootstrap that holds this node's promise.
    fn is_promised_to(&self, op: OpId) -> bool {
        self.own.is_none() && self.promised.is_some_and(|(promised, _)| promised == op)
    }

    fn refused(&mut self, cx: &mut Context<'_>, op: OpId, failure: Failure) {
        if self.own.as_ref().is_some_and(|own| own.op == op) {
            self.end(cx, Err(failure));
        }
    }

    /// Stores the metadata locally once all nodes have promised, and succeeds once all have stored it.
    fn proceed(&mut self, cx: &mut Context<'_>, durable_state: &mut DurableState) {
        let Some(own) = &mut self.own else { return };
        let all = own.others.len();
        if own.adopted.len() == all && own.is_stored {
            let version = own.declared.state.version;
            self.end(cx, Ok(Done::Initialised { version }));
        } else if own.waiting.len() == all && !own.is_storing() {
            own.again_at = cx.now.monotonic.plus_ms(AGAIN_MS);
            own.waiting.insert(cx.me.node);
            own.declared.state.protocol = own.speaks;
            durable_state.adopt(cx, Arc::new(Declared::clone(&own.declared)), false, Origin::Initiator);
        }
    }

    fn say_again(&mut self, cx: &mut Context<'_>) {
        let address = cx.me.address;
        let Some(own) = &mut self.own else { return };
        own.again_at = cx.now.monotonic.plus_ms(own.pause_ms);
        own.pause_ms *= if own.is_stored { 2 } else { 1 };
        let op = own.op;
        for &node in &own.others {
            let said = if own.is_stored && !own.adopted.contains(&node) {
                Said::Adopt { op, declared: own.declared.clone() }
            } else if !own.waiting.contains(&node) {
                Said::Ask { op, address }
            } else {
                continue;
            };
            cx.send(node, Body::Founding(said));
        }
    }

    fn end(&mut self, cx: &mut Context<'_>, result: Result<Done, Failure>) {
        if let Some(own) = self.own.take() {
            cx.reply(own.call, Reply::Admin(result));
        }
        self.promised = None;
    }
}

impl Own {
    /// The initiator adds itself to the promised nodes when it submits the metadata to its store.
    fn is_storing(&self) -> bool {
        self.waiting.len() > self.others.len()
    }

    fn silent(&self, cx: &Context<'_>) -> String {
        let members = &self.declared.state.members;
        let answered = if self.is_stored { &self.adopted } else { &self.waiting };
        let silent = self.others.iter().filter(|node| !answered.contains(node));
        let names: Vec<String> = silent
            .filter_map(|node| members.get(node))
            .map(|member| format!("{} ({})", member.name, member.address))
            .collect();
        if names.is_empty() { format!("the store of {}", cx.me.name) } else { names.join(", ") }
    }
}

/// Builds the first metadata version from the administrator's request.
fn declare(cx: &mut Context<'_>, init: &Init) -> Result<Declared, Failure> {
    check(cx, init)?;
    let candidates: Vec<Candidate> = init
        .members
        .iter()
        .map(|member| Candidate { node: member.node, zone: member.zone.clone(), weight: member.weight })
        .collect();
    let ring = place(&candidates, init.partitions, init.quorum.n())
        .map_err(|refused| Failure::Refused { reason: refused.to_string() })?;
    let declared = |member: &InitMember| Member {
        name: member.name.clone(),
        address: member.address,
        zone: member.zone.clone(),
        weight: member.weight,
        status: Status::Active,
    };
    let state = First {
        cluster: cx.me.cluster,
        name: init.name.clone(),
        lineage: cx.entropy.draw_u64(),
        members: init.members.iter().map(|member| (member.node, declared(member))).collect(),
        partitions: init.partitions,
        ring,
        quorum: init.quorum,
        strict: init.strict,
        durability: init.durability,
        value_bytes_max: init.value_bytes_max,
        buckets: buckets(cx, init),
    };
    Ok(Declared { state: state.into(), secret: Secret(cx.entropy.draw_block()) })
}

fn check(cx: &Context<'_>, init: &Init) -> Result<(), Failure> {
    let refuse = |reason: String| Err(Failure::Refused { reason });
    let max = shared::key::VALUE_BYTES_MAX as u64;
    if init.value_bytes_max == 0 || init.value_bytes_max > max {
        return refuse(format!(
            "invalid value limit of {} bytes: must be between 1 and {max}",
            init.value_bytes_max
        ));
    }
    if !init.members.iter().any(|member| member.node == cx.me.node) {
        return refuse(format!("{} runs the bootstrap, so it must be one of the members", cx.me.name));
    }
    let mut nodes: BTreeMap<NodeId, &Name> = BTreeMap::new();
    let mut names: BTreeSet<&Name> = BTreeSet::new();
    for member in &init.members {
        if nodes.insert(member.node, &member.name).is_some() {
            return refuse(format!("{} is listed twice", member.name));
        }
        if !names.insert(&member.name) {
            return refuse(format!("two nodes have the name {}", member.name));
        }
    }
    Ok(())
}

/// Assigns each bucket a random id. The `default` bucket is always included.
fn buckets(cx: &mut Context<'_>, init: &Init) -> BTreeMap<BucketId, Bucket> {
    let default: Name = "default".parse().expect("a plain word is a name");
    let names: BTreeSet<Name> = init.buckets.iter().cloned().chain([default]).collect();
    names.into_iter().map(|name| (BucketId(cx.entropy.draw_u64()), Bucket::plain(name))).collect()
}
