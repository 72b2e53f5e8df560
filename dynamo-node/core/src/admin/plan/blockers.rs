//! Finds the conditions that block a commit, and whether an operator may override each.

use std::collections::BTreeSet;

use shared::id::{Name, NodeId};
use shared::token::PartitionId;
use shared::wire::look::Liveness;
use shared::wire::plan::Blocker;

use super::draft::Draft;
use super::estimate::Flow;
use super::ground::Ground;
use super::rejection::WAYS_TO_LEAVE;
use super::survey::EXAMPLES;

/// Returns the cluster-wide blockers first, then the others by node name.
pub(super) fn blockers(ground: &Ground<'_>, draft: &Draft<'_>, flow: &Flow) -> Vec<Blocker> {
    let whole = [transfer(ground), replicas(ground, draft), sources(ground, draft, flow)];
    let nodes: BTreeSet<NodeId> = draft.members.keys().chain(ground.members.keys()).copied().collect();
    let each = nodes.into_iter().flat_map(|node| {
        [alive(ground, draft, node), unreachable(ground, draft, flow, node), disk(ground, draft, flow, node)]
    });
    let mut blockers: Vec<Blocker> = whole.into_iter().chain(each).flatten().collect();
    blockers.sort_by(|one, other| one.node.cmp(&other.node));
    blockers
}

fn transfer(ground: &Ground<'_>) -> Option<Blocker> {
    let operation = ground.moving?;
    Some(of_cluster(
        "transfer",
        format!(
            "operation {operation} is in progress, and only one ring change can run at a time: wait \
             for it (`op wait {operation}`) or cancel it (`op cancel {operation}`)"
        ),
        false,
    ))
}

fn replicas(ground: &Ground<'_>, draft: &Draft<'_>) -> Option<Blocker> {
    let (n, before, after) = (draft.quorum.n(), ground.members.len(), draft.members.len());
    (after < usize::from(n) && after < before).then(|| {
        of_cluster(
            "replicas",
            format!(
                "only {after} of {before} nodes would remain for replication factor {n}: every \
                 partition would be under-replicated, with a higher risk of losing acknowledged \
                 writes; add nodes in the same plan"
            ),
            true,
        )
    })
}

/// Blocks if fewer than N-min(R,W)+1 owners remain, since those may miss an acknowledged write.
fn sources(ground: &Ground<'_>, draft: &Draft<'_>, flow: &Flow) -> Option<Blocker> {
    let is_gone = |node: &NodeId| draft.lost.contains(node) || !ground.is_not_down(*node);
    let lacking = |before: &[NodeId]| {
        let left = before.iter().filter(|node| !is_gone(node)).count();
        left < (before.len() + 1).saturating_sub(usize::from(ground.rules(before).quorum_least)).max(1)
    };
    let short: Vec<_> = flow.moves.iter().filter(|moved| lacking(&moved.before)).collect();
    let owners = short.iter().flat_map(|moved| &moved.before);
    let gone: BTreeSet<NodeId> = owners.copied().filter(is_gone).collect();
    let gone: Vec<String> = gone.into_iter().map(|node| ground.name_of(node)).collect();
    let partitions = short.iter().map(|moved| moved.partition).take(EXAMPLES).collect();
    let reason = format!(
        "too few source replicas remain for {} of the moving partitions ({} lost or down): writes \
         acknowledged only by those nodes may be lost; bring one of them back",
        short.len(),
        gone.join(", ")
    );
    (!short.is_empty()).then(|| Blocker { partitions, ..of_cluster("sources", reason, true) })
}

/// Blocks if a node that the plan treats as lost is up.
fn alive(ground: &Ground<'_>, draft: &Draft<'_>, node: NodeId) -> Option<Blocker> {
    if !draft.lost.contains(&node) || ground.liveness(node) != Liveness::Up {
        return None;
    }
    let name = name_of(ground, draft, node)?;
    let reason = format!(
        "{name} is up, but this plan treats its data as lost: clear that change and stage `node leave \
         {name}`, or stop {name} first {WAYS_TO_LEAVE}"
    );
    Some(of_node(name, "alive", reason, Vec::new(), true))
}

/// Blocks if a participating node is not up.
fn unreachable(ground: &Ground<'_>, draft: &Draft<'_>, flow: &Flow, node: NodeId) -> Option<Blocker> {
    let tally = flow.of(node);
    let joins = draft.joining.contains(&node);
    let refills =
        || flow.moves.iter().any(|moved| draft.resizes(&moved.before) && moved.after.contains(&node));
    let takes_part = joins || draft.leaving.contains(&node) || tally.taken + tally.given > 0 || refills();
    if draft.lost.contains(&node) || !takes_part {
        return None;
    }
    let seen = match ground.liveness(node) {
        Liveness::Up => return None,
        Liveness::Suspect => "has not responded recently",
        Liveness::Down => "is down",
    };
    let name = name_of(ground, draft, node)?;
    let reason = if joins {
        format!("{name} {seen}, so it cannot receive its partitions: start it, or clear its change")
    } else if draft.leaving.contains(&node) {
        format!(
            "{name} {seen}, and the plan would wait for it to stream its data: start it; if it is \
             permanently lost, clear that change and replace or remove it {WAYS_TO_LEAVE}"
        )
    } else {
        format!("{name} {seen}, and transfers to or from it would wait until it is back: start it")
    };
    let partitions = examples(flow, node);
    Some(of_node(name, "unreachable", reason, partitions, !joins))
}

/// Blocks if a node lacks disk space for its incoming replicas. A tenth of the free space is reserved for the
/// store.
fn disk(ground: &Ground<'_>, draft: &Draft<'_>, flow: &Flow, node: NodeId) -> Option<Blocker> {
    let free = ground.load(node)?.free_bytes;
    let room = free - free / 10;
    let bytes = flow.of(node).bytes_in;
    if bytes <= room {
        return None;
    }
    let name = name_of(ground, draft, node)?;
    let reason = format!(
        "{name} would receive about {bytes} bytes but has space for {room} ({free} free, minus a 10% \
         reserve): lower its weight, give it a larger disk, or add more nodes"
    );
    Some(of_node(name, "disk", reason, examples(flow, node), true))
}

fn examples(flow: &Flow, node: NodeId) -> Vec<PartitionId> {
    let is_moved = |list: &[NodeId], other: &[NodeId]| list.contains(&node) && !other.contains(&node);
    let moved = flow
        .moves
        .iter()
        .filter(|moved| is_moved(&moved.before, &moved.after) || is_moved(&moved.after, &moved.before));
    moved.map(|moved| moved.partition).take(EXAMPLES).collect()
}

fn name_of(ground: &Ground<'_>, draft: &Draft<'_>, node: NodeId) -> Option<Name> {
    draft.members.get(&node).or_else(|| ground.members.get(&node)).map(|member| member.name.clone())
}

fn of_cluster(code: &str, reason: String, may_insist: bool) -> Blocker {
    Blocker { node: None, code: code.to_owned(), reason, partitions: Vec::new(), may_insist }
}

fn of_node(
    name: Name,
    code: &str,
    reason: String,
    partitions: Vec<PartitionId>,
    may_insist: bool,
) -> Blocker {
    Blocker { node: Some(name), code: code.to_owned(), reason, partitions, may_insist }
}
