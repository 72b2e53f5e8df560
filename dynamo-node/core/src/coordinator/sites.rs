//! The requests that a cluster with local quorums refuses before it starts them (rule P20).

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::rpc::Verb;

use crate::context::Context;
use crate::record::row::Row;
use crate::ring::phase::majority_of;
use crate::view::View;

/// The failure of a data request in a site that is being added or removed.
pub(super) fn incomplete_site(view: View<'_>, verb: &Verb) -> Option<Failure> {
    if !view.members.is_site_incomplete || matches!(verb, Verb::Map { .. } | Verb::Inspect(_)) {
        return None;
    }
    let reason = format!(
        "zone {} is being added or removed, and lacks some partitions; nothing was written: use a node of another \
         zone, and see `dynamo-ctl op list`",
        view.state().site_of(view.members.me)?
    );
    Some(Failure::SiteUnavailable { reason })
}

/// The failure of a consensus round while another site does not respond. Waiting would hold the key's turn against
/// plain writes.
pub(super) fn unresponsive_site(cx: &Context<'_>, view: View<'_>, row: &Row) -> Option<Failure> {
    let members = view.members;
    site_without(cx, view, row, |node| members.is_responsive(node) || members.liveness.is_expected(cx, node))
}

/// Like [`unresponsive_site`], once the silence has lasted.
pub(super) fn unreachable_site(cx: &Context<'_>, view: View<'_>, row: &Row) -> Option<Failure> {
    let liveness = &view.members.liveness;
    site_without(cx, view, row, |node| liveness.is_reachable(node) || liveness.is_expected(cx, node))
}

fn site_without(
    cx: &Context<'_>,
    view: View<'_>,
    row: &Row,
    can_vote: impl Fn(NodeId) -> bool,
) -> Option<Failure> {
    if !view.members.has_remote() || flaw!(cx.config, ignores_sites_in_rounds) {
        return None;
    }
    let lacks_majority = |owners: &&[NodeId]| {
        let voters = owners.iter().filter(|&&owner| !view.members.is_remote(owner) || can_vote(owner));
        voters.count() < majority_of(owners.len())
    };
    let owners = view.placed(row).lists().flat_map(|list| view.state().by_site(list)).find(lacks_majority)?;
    let reason = format!(
        "too few replicas respond in zone {}, and conditional operations need every zone; nothing was written",
        view.state().site_of(*owners.first()?)?
    );
    Some(Failure::SiteUnavailable { reason })
}
