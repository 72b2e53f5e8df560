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

use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, Name, NodeId};
use dynamo_types::map::Bucket;
use dynamo_types::wire::admin::{Done, Init, InitMember};
use dynamo_types::wire::protocol::Protocol;

use crate::context::Context;
use crate::ids::{CallId, OpId};
use crate::interface::effect::{Effect, Reply};
use crate::interface::message::{Body, BootstrapMessage};
use crate::interface::pending::Origin;
use crate::metadata::{ClusterMetadata, ClusterState, InitialState, Member, Status};
use crate::metadata_sync::durable_state::DurableState;
use crate::ring::placement::Candidate;
use crate::ring::sites::Sites;
use crate::time::Instant;
use crate::version::context::Secret;

/// The timeout of a bootstrap, and the lifetime of a promise to its initiator.
const BOOTSTRAP_TIMEOUT_MS: u64 = 20_000;

/// The timeout for collecting promises. It is shorter than the administrator's, so that the error can name
/// the missing nodes.
const PROMISE_TIMEOUT_MS: u64 = 7_000;

/// The initial resend interval. It doubles once the metadata is being sent: a large ring is slow to store,
/// and copies must not arrive faster than nodes can process them.
const RESEND_MS: u64 = 300;

/// The bootstrap that this node coordinates, and the promise that it has given.
#[derive(Debug, Default)]
pub(crate) struct Bootstrap {
    attempt: Option<Attempt>,
    promised: Option<(OpId, Instant)>,
}

#[derive(Debug)]
struct Attempt {
    call: CallId,
    op: OpId,
    others: Vec<NodeId>,
    metadata: Box<ClusterMetadata>,
    waiting: BTreeSet<NodeId>,
    /// The newest protocol that all responding nodes support.
    speaks: Protocol,
    adopted: BTreeSet<NodeId>,
    is_stored: bool,
    retry_at: Instant,
    resend_ms: u64,
    promised_until: Instant,
    expires_at: Instant,
}

impl Bootstrap {
    /// Starts a bootstrap with this node as the initiator.
    pub(crate) fn init(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        call: CallId,
        init: &Init,
        local_quorums: bool,
        belongs_to: Option<&Name>,
    ) {
        match self.begin(cx, call, init, local_quorums, belongs_to) {
            Ok(attempt) => self.attempt = Some(attempt),
            Err(failure) => cx.reply(call, Reply::Command(Err(failure))),
        }
        self.send_requests(cx);
        self.proceed(cx, durable_state);
    }

    /// Handles a bootstrap request or response from a peer.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        from: NodeId,
        message: BootstrapMessage,
        current: Option<&ClusterMetadata>,
    ) {
        match message {
            BootstrapMessage::Ask { op, address } => {
                cx.effects.push(Effect::SetAddress(from, address));
                let answer = self.promise(cx, op, current);
                cx.send(from, Body::Bootstrap(answer));
            }
            BootstrapMessage::Adopt { op, metadata } => {
                self.adopt(cx, durable_state, (from, op), metadata, current);
            }
            BootstrapMessage::Waiting { op, speaks } => {
                self.record_response(cx, durable_state, op, |attempt| {
                    attempt.speaks = attempt.speaks.min(speaks);
                    attempt.waiting.insert(from)
                });
            }
            BootstrapMessage::Adopted { op } => {
                self.record_response(cx, durable_state, op, |attempt| attempt.adopted.insert(from));
            }
            BootstrapMessage::Refused { op, .. } if self.is_promised_to(op) => self.promised = None,
            BootstrapMessage::Refused { op, failure } => self.refused(cx, op, failure),
        }
    }

    /// Called when the initiator has synced the metadata.
    pub(crate) fn stored(&mut self, cx: &mut Context<'_>, durable_state: &mut DurableState) {
        if let Some(attempt) = &mut self.attempt {
            attempt.is_stored = true;
        }
        self.send_requests(cx);
        self.proceed(cx, durable_state);
    }

    /// Resends unanswered messages, and fails the bootstrap on timeout.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>) {
        let now = cx.now.monotonic;
        let Some(attempt) = &self.attempt else { return };
        if !attempt.is_storing() && now >= attempt.promised_until {
            let reason = format!(
                "{} cannot reach {}: no cluster was created; check the addresses, and that firewalls \
                 allow UDP",
                cx.me.name,
                attempt.unresponsive(cx)
            );
            return self.abort(cx, reason);
        }
        if now >= attempt.expires_at {
            let unresponsive = attempt.unresponsive(cx);
            let reason = format!("no response from {unresponsive}; the cluster is not serving requests yet");
            return self.end(cx, Err(Failure::Refused { reason }));
        }
        if now >= attempt.retry_at {
            self.send_requests(cx);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.attempt.as_ref().map(|attempt| attempt.retry_at.min(attempt.expires_at))
    }

    /// Whether an initiator has this node's promise.
    pub(crate) fn is_promised(&self, now: Instant) -> bool {
        self.promised.is_some_and(|(_, expires_at)| now < expires_at)
    }

    fn begin(
        &mut self,
        cx: &mut Context<'_>,
        call: CallId,
        init: &Init,
        local_quorums: bool,
        belongs_to: Option<&Name>,
    ) -> Result<Attempt, Failure> {
        if let Some(name) = belongs_to {
            let reason = format!("{} already belongs to cluster {name}", cx.me.name);
            return Err(Failure::Conflict { reason });
        }
        if self.attempt.is_some() {
            return Err(Failure::Conflict {
                reason: format!("{} is already bootstrapping a cluster", cx.me.name),
            });
        }
        let metadata = Box::new(initial_metadata(cx, init, local_quorums)?);
        let op = cx.ids.operation();
        self.promised = Some((op, cx.now.monotonic.plus_ms(BOOTSTRAP_TIMEOUT_MS)));
        let others: Vec<&InitMember> =
            init.members.iter().filter(|member| member.node != cx.me.node).collect();
        for member in &others {
            cx.effects.push(Effect::SetAddress(member.node, member.address));
        }
        Ok(Attempt {
            call,
            op,
            others: others.iter().map(|member| member.node).collect(),
            metadata,
            waiting: BTreeSet::new(),
            speaks: cx.me.program.speaks,
            adopted: BTreeSet::new(),
            is_stored: false,
            retry_at: cx.now.monotonic,
            resend_ms: RESEND_MS,
            promised_until: cx.now.monotonic.plus_ms(PROMISE_TIMEOUT_MS),
            expires_at: cx.now.monotonic.plus_ms(BOOTSTRAP_TIMEOUT_MS),
        })
    }

    /// Promises this node to an initiator, unless it belongs to a cluster or is promised to another.
    fn promise(&mut self, cx: &Context<'_>, op: OpId, current: Option<&ClusterMetadata>) -> BootstrapMessage {
        let now = cx.now.monotonic;
        let refuse = |reason| BootstrapMessage::Refused { op, failure: Failure::Conflict { reason } };
        if let Some(current) = current {
            return refuse(format!("{} already belongs to cluster {}", cx.me.name, current.state.name));
        }
        match self.promised {
            Some((other, expires_at)) if other != op && now < expires_at => {
                refuse(format!("{} is reserved by another bootstrap in progress", cx.me.name))
            }
            _ => {
                self.promised = Some((op, now.plus_ms(BOOTSTRAP_TIMEOUT_MS)));
                BootstrapMessage::Waiting { op, speaks: cx.me.program.speaks }
            }
        }
    }

    fn adopt(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        (initiator, op): (NodeId, OpId),
        metadata: Box<ClusterMetadata>,
        current: Option<&ClusterMetadata>,
    ) {
        let answer = match current {
            Some(current) if *current == *metadata => BootstrapMessage::Adopted { op },
            Some(_) => self.promise(cx, op, current),
            // The first copy is still being synced. Storing it again would discard any vote since.
            None if durable_state.submitted().is_some() => return,
            None if self.promised.is_some_and(|(promised, _)| promised == op) => {
                let origin = Origin::Bootstrapped { initiator, op };
                return durable_state.adopt(cx, Arc::new(*metadata), false, origin);
            }
            None => {
                let reason = format!("{} is not reserved for this bootstrap", cx.me.name);
                BootstrapMessage::Refused { op, failure: Failure::Conflict { reason } }
            }
        };
        cx.send(initiator, Body::Bootstrap(answer));
    }

    fn record_response(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        op: OpId,
        record: impl FnOnce(&mut Attempt) -> bool,
    ) {
        if let Some(attempt) = self.attempt.as_mut().filter(|attempt| attempt.op == op)
            && record(attempt)
        {
            self.proceed(cx, durable_state);
        }
    }

    /// Whether `op` is another node's bootstrap that holds this node's promise.
    fn is_promised_to(&self, op: OpId) -> bool {
        self.attempt.is_none() && self.promised.is_some_and(|(promised, _)| promised == op)
    }

    fn refused(&mut self, cx: &mut Context<'_>, op: OpId, failure: Failure) {
        if self.attempt.as_ref().is_some_and(|attempt| attempt.op == op) {
            self.end(cx, Err(failure));
        }
    }

    /// Stores the metadata locally once all nodes have promised, and succeeds once all have stored it.
    fn proceed(&mut self, cx: &mut Context<'_>, durable_state: &mut DurableState) {
        let Some(attempt) = &mut self.attempt else { return };
        let all = attempt.others.len();
        if attempt.adopted.len() == all && attempt.is_stored {
            let version = attempt.metadata.state.version;
            self.end(cx, Ok(Done::Initialised { version }));
        } else if attempt.waiting.len() == all && !attempt.is_storing() {
            attempt.retry_at = cx.now.monotonic.plus_ms(RESEND_MS);
            attempt.waiting.insert(cx.me.node);
            attempt.metadata.state.protocol = attempt.speaks;
            durable_state.adopt(
                cx,
                Arc::new(ClusterMetadata::clone(&attempt.metadata)),
                false,
                Origin::Initiator,
            );
        }
    }

    fn send_requests(&mut self, cx: &mut Context<'_>) {
        let address = cx.me.address;
        let Some(attempt) = &mut self.attempt else { return };
        attempt.retry_at = cx.now.monotonic.plus_ms(attempt.resend_ms);
        attempt.resend_ms *= if attempt.is_stored { 2 } else { 1 };
        let op = attempt.op;
        for &node in &attempt.others {
            let message = if attempt.is_stored && !attempt.adopted.contains(&node) {
                BootstrapMessage::Adopt { op, metadata: attempt.metadata.clone() }
            } else if !attempt.waiting.contains(&node) {
                BootstrapMessage::Ask { op, address }
            } else {
                continue;
            };
            cx.send(node, Body::Bootstrap(message));
        }
    }

    /// Fails before anything is stored. It releases the promises, so that another attempt can start immediately.
    fn abort(&mut self, cx: &mut Context<'_>, reason: String) {
        let Some(Attempt { op, waiting, .. }) = &self.attempt else { return };
        let failure = Failure::Refused { reason };
        for &node in waiting {
            cx.send(node, Body::Bootstrap(BootstrapMessage::Refused { op: *op, failure: failure.clone() }));
        }
        self.end(cx, Err(failure));
    }

    fn end(&mut self, cx: &mut Context<'_>, result: Result<Done, Failure>) {
        if let Some(attempt) = self.attempt.take() {
            cx.reply(attempt.call, Reply::Command(result));
        }
        self.promised = None;
    }
}

impl Attempt {
    /// The initiator adds itself to the promised nodes when it submits the metadata to its store.
    fn is_storing(&self) -> bool {
        self.waiting.len() > self.others.len()
    }

    fn unresponsive(&self, cx: &Context<'_>) -> String {
        let members = &self.metadata.state.members;
        let answered = if self.is_stored { &self.adopted } else { &self.waiting };
        let unresponsive = self.others.iter().filter(|node| !answered.contains(node));
        let names: Vec<String> = unresponsive
            .filter_map(|node| members.get(node))
            .map(|member| format!("{} ({})", member.name, member.address))
            .collect();
        if names.is_empty() { format!("the store of {}", cx.me.name) } else { names.join(", ") }
    }
}

/// Builds the first metadata version from the administrator's request.
fn initial_metadata(
    cx: &mut Context<'_>,
    init: &Init,
    local_quorums: bool,
) -> Result<ClusterMetadata, Failure> {
    check(cx, init)?;
    let member_of = |member: &InitMember| Member {
        name: member.name.clone(),
        address: member.address,
        zone: member.zone.clone(),
        weight: member.weight,
        status: Status::Active,
    };
    let candidates: Vec<Candidate> =
        init.members.iter().map(|member| member_of(member).candidate(member.node)).collect();
    let ring = Sites::of(candidates, local_quorums)
        .place(init.partitions, init.quorum.n())
        .map_err(|refused| Failure::Refused { reason: refused.to_string() })?;
    let state = InitialState {
        cluster: cx.me.cluster,
        name: init.name.clone(),
        lineage: cx.entropy.draw_u64(),
        members: init.members.iter().map(|member| (member.node, member_of(member))).collect(),
        partitions: init.partitions,
        ring,
        quorum: init.quorum,
        strict: init.strict,
        durability: init.durability,
        value_bytes_max: init.value_bytes_max,
        buckets: buckets(cx, init),
    };
    Ok(ClusterMetadata {
        state: ClusterState { local_quorums, ..state.into() },
        secret: Secret(cx.entropy.draw_block()),
    })
}

fn check(cx: &Context<'_>, init: &Init) -> Result<(), Failure> {
    let refuse = |reason: String| Err(Failure::Refused { reason });
    let max = dynamo_types::key::VALUE_BYTES_MAX as u64;
    if init.value_bytes_max == 0 || init.value_bytes_max > max {
        return refuse(format!(
            "invalid value limit of {} bytes: must be between 1 and {max}",
            init.value_bytes_max
        ));
    }
    if !init.members.iter().any(|member| member.node == cx.me.node) {
        return refuse(format!("{} runs the bootstrap, so it must be one of the members", cx.me.name));
    }
    let mut nodes: BTreeSet<NodeId> = BTreeSet::new();
    let mut names: BTreeSet<&Name> = BTreeSet::new();
    for member in &init.members {
        if !nodes.insert(member.node) {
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
    let default: Name = "default".parse().expect("a valid name");
    let names: BTreeSet<Name> = init.buckets.iter().cloned().chain([default]).collect();
    names.into_iter().map(|name| (BucketId(cx.entropy.draw_u64()), Bucket::plain(name))).collect()
}
