//! Turns a client's put into a write: verifies its context, clamps its time and sets the record's size
//! limits.

use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{self, Ancestry};
use dynamo_types::wire::conflict::Circumstances;
use dynamo_types::wire::rpc::{Request, Stamping};

use super::overtaking::Arrival;
use super::ranking::stamp_of;
use super::resent::needs_pin;
use super::settings::Settings;
use crate::context::Context;
use crate::record::row::Row;
use crate::record::{Bounds, Content, Write, lineage};
use crate::time::Timestamp;
use crate::version::context;
use crate::view::View;

/// The maximum total size of a key's siblings, chosen so that the whole record fits in one message.
const SIBLINGS_BYTES_MAX: u64 = 32 << 20;

/// What identifies a request and its round. It is the same in every retry.
#[derive(Debug, Clone, Copy)]
pub(super) struct RequestIdentity {
    pub(super) id: RequestId,
    pub(super) sent_ms: u64,
    pub(super) stamping: Stamping,
    /// Set from the second attempt on.
    pub(super) is_resent: bool,
    /// Whether a second round that is outranked is followed by another.
    pub(super) repeats_rounds: bool,
    pub(super) arrival: Arrival,
}

impl RequestIdentity {
    pub(super) fn of(cx: &Context<'_>, request: &Request) -> Self {
        Self {
            id: request.id,
            sent_ms: request.sent_ms,
            stamping: request.options.stamping,
            is_resent: request.options.is_resent,
            repeats_rounds: request.options.repeats_rounds,
            arrival: Arrival::of(cx, request),
        }
    }
}

/// The time at which expiry is evaluated: the earlier of cluster time and the client's clock, so that one
/// fast clock cannot hide a live value.
pub(super) fn reads_at(own: Timestamp, sent_ms: u64) -> Timestamp {
    if sent_ms == 0 { own } else { own.min(Timestamp(sent_ms)) }
}

pub(super) fn check_length(bytes: usize, max: u64) -> Result<(), Failure> {
    let bytes = bytes as u64;
    if bytes > max { Err(Failure::ValueTooLong { bytes, max }) } else { Ok(()) }
}

/// The limits on the record that a write produces.
pub(super) fn bounds(cx: &Context<'_>, view: View<'_>, settings: Settings) -> Bounds {
    let age_ms = cx.config.clock_entry_age_min_ms;
    Bounds {
        siblings_max: settings.siblings_max,
        bytes_max: SIBLINGS_BYTES_MAX.max(view.state().value_bytes_max),
        entries_max: cx.config.clock_entries_max,
        entries_until: Timestamp(cx.cluster_time.0.saturating_sub(age_ms)),
        // Allows for skew between two nodes, and between each node and its client.
        stamps_until: Timestamp(cx.cluster_time.0.saturating_add(cx.config.skew_max_ms.saturating_mul(3))),
        is_all_or_nothing: false,
        arrived: None,
        late: None,
        earlier: None,
    }
}

/// Builds the write for a put: verifies its context, and clamps its time to near cluster time (rule P5).
pub(super) fn write_of(
    cx: &Context<'_>,
    view: View<'_>,
    row: &Row,
    owners: &[NodeId],
    identity: RequestIdentity,
    request: &client::Put,
    settings: Settings,
) -> Result<Write, Failure> {
    let secret = &view.metadata.secret;
    let past = request.context.as_ref().map(|sealed| context::open(secret, row.token(), sealed)).transpose();
    let past = past.map_err(|unsealed| match unsealed {
        context::InvalidContext::Forged => Failure::ContextForged,
        context::InvalidContext::Foreign => Failure::ContextForeign,
    })?;
    let own = cx.cluster_time.0;
    let skew_max_ms = cx.config.skew_max_ms;
    let wall = identity.sent_ms.clamp(own.saturating_sub(skew_max_ms), own.saturating_add(skew_max_ms));
    let time_to_live_ms = request.time_to_live_ms.or(settings.time_to_live_ms).filter(|&ttl_ms| ttl_ms > 0);
    // The TTL starts when the request was sent. If that time is implausible, one of the clocks is wrong, so
    // use the later one to avoid expiring early.
    let handled_within_ms = cx.config.request_timeout_max_ms;
    let is_plausible =
        (own.saturating_sub(handled_within_ms)..=own.saturating_add(skew_max_ms)).contains(&identity.sent_ms);
    let ttl_start = if is_plausible { identity.sent_ms } else { identity.sent_ms.max(own) };
    let expires = time_to_live_ms.map(|ttl_ms| Timestamp(ttl_start.saturating_add(ttl_ms)));
    let sees = |&owner: &NodeId| owner == cx.me.node || view.members.is_up(owner);
    let circumstances = Circumstances {
        blind: request.context.is_none(),
        apart: !owners.contains(&cx.me.node) || !owners.iter().all(sees),
        truncated: false,
    };
    let past = past.unwrap_or_default();
    let policy =
        if let Stamping::Backdated(origin) = identity.stamping { origin.policy } else { settings.policy };
    Ok(Write {
        request: identity.id,
        stamp: stamp_of(cx, identity, policy, past.stamp),
        past,
        never_retried: Vec::new(),
        is_resent: identity.is_resent && needs_pin(cx, view, policy),
        content: request.value.clone().map_or(Content::Tombstone, Content::Value),
        ancestry: ancestry_of(view, identity, request, policy),
        policy,
        expires,
        wall: Timestamp(wall),
        circumstances,
    })
}

/// Only a write that can have siblings needs a lineage (rule P23).
fn ancestry_of(
    view: View<'_>,
    identity: RequestIdentity,
    request: &client::Put,
    policy: ConflictPolicy,
) -> Ancestry {
    if policy != ConflictPolicy::Siblings || !lineage::is_supported(view.state().protocol) {
        return Ancestry::Unknown;
    }
    match (&request.ancestry, identity.stamping) {
        // A restored sibling was not derived from what its context replaces.
        (Ancestry::Context, Stamping::Backdated(origin)) if origin.circumstances.is_some() => {
            Ancestry::Unknown
        }
        (ancestry, _) => ancestry.clone(),
    }
}
