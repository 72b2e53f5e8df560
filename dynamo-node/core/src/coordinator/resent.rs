//! Decides whether a resent put pins its request id (rule P3).

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::rpc::{Request, Stamping, Verb};

use crate::context::Context;
use crate::version::pins;
use crate::view::View;

/// Under last-writer-wins, a duplicate has the stamp of its original, and loses wherever that does.
pub(super) fn needs_pin(cx: &Context<'_>, view: View<'_>, policy: ConflictPolicy) -> bool {
    policy == ConflictPolicy::Siblings
        && pins::are_supported(view.state().protocol)
        && !flaw!(cx.config, pins_nothing)
}

/// Whether a request has been resent, and the success of an earlier attempt therefore does not complete it.
pub(super) fn lacks_pin(cx: &Context<'_>, view: View<'_>, request: &Request) -> bool {
    let Verb::Put(put) = &request.verb else { return false };
    let Some(bucket) = view.state().buckets.get(&put.bucket) else { return false };
    let policy = match request.options.stamping {
        Stamping::Backdated(origin) => origin.policy,
        _ => bucket.conflict_policy,
    };
    request.options.is_resent && !view.state().is_linearizable(put.bucket) && needs_pin(cx, view, policy)
}
