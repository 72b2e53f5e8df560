//! Chooses a key's coordinator. All nodes prefer the same one, which avoids handovers and duelling proposers.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::rpc::{Request, Verb};
use dynamo_types::wire::update::Convergent;

use crate::context::{Caller, Context};
use crate::coordinator::deadline::is_abandoned;
use crate::coordinator::forward::minting_fallbacks;
use crate::coordinator::settings::Settings;
use crate::coordinator::update::{convergent, copies_value, runs_in_rounds};
use crate::record::row::Row;
use crate::ring::phase::majority_of;
use crate::view::View;

/// The nodes to try for a request that takes turns; `None`: this node coordinates it. After a failure, the node that
/// forwarded the request tries the next owner. `gives_way` puts this node last.
pub(in crate::coordinator) fn other_coordinators(
    cx: &Context<'_>,
    view: View<'_>,
    caller: Caller,
    row: &Row,
    request: &Request,
    gives_way: bool,
) -> Result<Option<Vec<NodeId>>, Failure> {
    let me = cx.me.node;
    let state = view.state();
    let verb = &request.verb;
    match caller {
        Caller::Client(_) if state.buckets.contains_key(&row.bucket()) => {
            let nodes = candidates(view, row, verb, gives_way);
            Ok(nodes.first().is_some_and(|&first| first != me).then_some(nodes))
        }
        Caller::Node(from, _) if from != me && is_abandoned(cx, request) => {
            // Only the first owner refuses, so that writes go on if the sender's clock is wrong.
            match candidates(view, row, verb, false).as_slice() {
                [first, _, ..] if *first == me => {
                    Err(Failure::StoreFailed { node: cx.name(), reason: "it is stalled".to_owned() })
                }
                _ => Ok(None),
            }
        }
        _ => Ok(None),
    }
}

/// The nodes that could coordinate a request, the best first.
fn candidates(view: View<'_>, row: &Row, verb: &Verb, gives_way: bool) -> Vec<NodeId> {
    let members = view.members;
    let readers = view.local_readers_of(row);
    let convergent = convergent(view, verb);
    let is_sloppy = |quorums: Convergent| {
        Settings::of(view.state(), row.bucket(), quorums.into()).is_ok_and(|settings| !settings.strict)
    };
    let needs_votes = convergent.is_none() && runs_in_rounds(view, verb);
    let may_need_votes = matches!(verb, Verb::Update(update) if copies_value(update));
    let gives_way = gives_way || (may_need_votes && !view.may_propose(row));
    let is_fit = |&node: &NodeId| {
        if node == members.me { !needs_votes || view.may_propose(row) } else { members.is_not_down(node) }
    };
    let mut nodes: Vec<NodeId> =
        if !readers.iter().any(|&owner| members.is_up(owner)) && convergent.is_some_and(is_sloppy) {
            minting_fallbacks(view, &view.preference_list(row))
        } else {
            readers.iter().copied().filter(is_fit).collect()
        };
    // An owner that is about to lose the partition would need every vote to finish its rounds after the handover.
    let transition = view.state().transition.as_ref();
    let moving = transition.and_then(|transition| transition.moves.get(&view.partition_of(row)));
    nodes.sort_by_key(|&node| {
        (
            gives_way && node == members.me,
            members.coordinator_rank(node, readers),
            moving.is_some_and(|moving| !moving.next.contains(&node)),
        )
    });
    nodes
}

/// Whether a member may be coordinating writes. Just after this node's start, that includes owners that have yet to connect.
pub(super) fn is_active(cx: &Context<'_>, view: View<'_>, partition: PartitionId, node: NodeId) -> bool {
    (view.members.is_responsive(node) && view.version_of(node) > 0)
        || (view.members.liveness.is_expected(cx, node)
            && view.state().placed(partition).readers().contains(&node))
}

pub(super) fn has_majority(cx: &Context<'_>, view: View<'_>, partition: PartitionId) -> bool {
    let owners = view.local_readers(partition);
    owners.iter().filter(|&&owner| is_active(cx, view, partition, owner)).count() >= majority_of(owners.len())
}

/// Whether a write gives up the key's order, because it would wait for a majority in vain. A node that reaches nobody
/// keeps waiting: what it stored alone would merge with later writes. So does one whose peers are just returning.
pub(super) fn gives_up_order(cx: &Context<'_>, view: View<'_>, row: &Row, settings: Settings) -> bool {
    if has_majority(cx, view, view.partition_of(row)) || view.members.liveness.is_reconnecting(cx) {
        return false;
    }
    let owners = view.local_readers_of(row);
    let not_down = owners.iter().filter(|&&owner| view.members.is_not_down(owner)).count();
    !view.state().has_epochs()
        || not_down < majority_of(owners.len())
        || settings.has_responsive_quorum(view, row)
}
