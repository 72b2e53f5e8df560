//! Turns a client's put into a write: verifies its context, clamps its time and sets the record's size
//! limits.

use shared::error::Failure;
use shared::id::{NodeId, RequestId};
use shared::wire::client;
use shared::wire::conflict::Circumstances;
use shared::wire::rpc::Stamping;

use super::ranking::stamp_of;
use super::settings::Settings;
use crate::context::Context;
use crate::record::{Bounds, Content, Write};
use crate::row::Row;
use crate::time::Timestamp;
use crate::version::context;
use crate::view::View;

/// Most bytes that the siblings of a key may have together: what travels in one message, with room for the rest of the record.
const SIBLINGS_BYTES_MAX: u64 = 32 << 20;

/// How a client names its request: the same at every retry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Named {
    pub(super) id: RequestId,
    pub(super) sent_ms: u64,
    pub(super) stamping: Stamping,
}

/// By which time it is judged what has expired: by the earlier of the cluster time and the client's clock. A clock that is ahead, here or
/// there, hides nothing that lives by the other.
pub(super) fn reads_at(own: Timestamp, sent_ms: u64) -> Timestamp {
    if sent_ms == 0 { own } else { own.min(Timestamp(sent_ms)) }
}

/// Refuses what is too long.
pub(super) fn check_length(bytes: usize, max: u64) -> Result<(), Failure> {
    let bytes = bytes as u64;
    if bytes > max { Err(Failure::ValueTooLong { bytes, max }) } else { Ok(()) }
}

/// How far a write may let its record grow.
pub(super) fn bounds(cx: &Context<'_>, view: View<'_>, settings: Settings) -> Bounds {
    let age_ms = cx.config.clock_entry_age_min_ms;
    Bounds {
        siblings_max: settings.siblings_max,
        bytes_max: SIBLINGS_BYTES_MAX.max(view.state().value_bytes_max),
        entries_max: cx.config.clock_entries_max,
        entries_until: Timestamp(cx.cluster_time.0.saturating_sub(age_ms)),
        // Two nodes' clocks, and each of them as far from its clients' as is taken.
        stamps_until: Timestamp(cx.cluster_time.0.saturating_add(cx.config.skew_max_ms.saturating_mul(3))),
        is_all_or_nothing: false,
    }
}

/// The client's write with its context opened and its time taken as far as it is near this node's own (rule P5).
pub(super) fn write_of(
    cx: &Context<'_>,
    view: View<'_>,
    row: &Row,
    owners: &[NodeId],
    named: Named,
    asked: &client::Put,
    settings: Settings,
) -> Result<Write, Failure> {
    let secret = &view.declared.secret;
    let past = asked.context.as_ref().map(|sealed| context::open(secret, row.token(), sealed)).transpose();
    let past = past.map_err(|unsealed| match unsealed {
        context::Unsealed::Forged => Failure::ContextForged,
        context::Unsealed::Foreign => Failure::ContextForeign,
    })?;
    let own = cx.cluster_time.0;
    let skew_max_ms = cx.config.skew_max_ms;
    let wall = named.sent_ms.clamp(own.saturating_sub(skew_max_ms), own.saturating_add(skew_max_ms));
    let time_to_live_ms = asked.time_to_live_ms.or(settings.time_to_live_ms).filter(|&ttl_ms| ttl_ms > 0);
    // A request may be handled long after it was sent. Where it cannot be that, one of the two clocks is wrong, and the value lives from
    // the later one on: it does not expire before its time.
    let handled_within_ms = cx.config.request_timeout_max_ms;
    let is_possible =
        (own.saturating_sub(handled_within_ms)..=own.saturating_add(skew_max_ms)).contains(&named.sent_ms);
    let lives_from = if is_possible { named.sent_ms } else { named.sent_ms.max(own) };
    let expires = time_to_live_ms.map(|ttl_ms| Timestamp(lives_from.saturating_add(ttl_ms)));
    let sees = |&owner: &NodeId| owner == cx.me.node || view.members.is_up(owner);
    let circumstances = Circumstances {
        blind: asked.context.is_none(),
        apart: !owners.contains(&cx.me.node) || !owners.iter().all(sees),
        truncated: false,
    };
    let past = past.unwrap_or_default();
    let policy =
        if let Stamping::Backdated(origin) = named.stamping { origin.policy } else { settings.policy };
    Ok(Write {
        request: named.id,
        stamp: stamp_of(cx, named, policy, past.stamp),
        past,
        twinless: Vec::new(),
        content: asked.value.clone().map_or(Content::Tombstone, Content::Value),
        policy,
        expires,
        wall: Timestamp(wall),
        circumstances,
    })
}
