//! Finds the conditions that block a commit, and whether an operator may override each.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::plan::Blocker;
use dynamo_types::wire::status::Liveness;

use super::draft::Draft;
use super::estimate::Movement;
use super::input::PlannerInput;
use super::rejection::REMOVAL_HELP;
use super::risk::sole_holders;
use super::survey::EXAMPLES_MAX;
use crate::interface::load::Load;
use crate::interface::message::Integrity;

/// Returns the cluster-wide blockers first, then the others by node name.
pub(super) fn blockers(input: &PlannerInput<'_>, draft: &Draft<'_>, movement: &Movement) -> Vec<Blocker> {
    let whole = [transfer(input), replicas(input, draft), sources(input, draft, movement)];
    let nodes: BTreeSet<NodeId> = draft.members.keys().chain(input.members.keys()).copied().collect();
    let each = nodes.into_iter().flat_map(|node| {
        [
            alive(input, draft, node),
            unreachable(input, draft, movement, node),
            disk(input, draft, movement, node),
        ]
    });
    let mut blockers: Vec<Blocker> = whole.into_iter().chain(each).flatten().collect();
    blockers.sort_by(|one, other| one.node.cmp(&other.node));
    blockers
}

fn transfer(input: &PlannerInput<'_>) -> Option<Blocker> {
    let operation = input.moving?;
    Some(cluster_blocker(
        "transfer",
        format!(
            "operation {operation} is in progress, and only one ring change can run at a time: wait \
             for it (`op wait {operation}`) or cancel it (`op cancel {operation}`)"
        ),
        false,
    ))
}

fn replicas(input: &PlannerInput<'_>, draft: &Draft<'_>) -> Option<Blocker> {
    let n = draft.quorum.n();
    let before = input.members.len();
    let after = draft.members.len();
    (after < usize::from(n) && after < before).then(|| {
        cluster_blocker(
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

/// Blocks if acknowledged writes may be lost. If owners are merely down, nothing is lost yet, but the transfer waits.
fn sources(input: &PlannerInput<'_>, draft: &Draft<'_>, movement: &Movement) -> Option<Blocker> {
    let holders = sole_holders(input, &draft.lost);
    let is_missing = |node: &NodeId| draft.lost.contains(node) || !input.is_not_down(*node);
    let waiting =
        || too_few_sources(input, movement, is_missing, ["lost or down", "their transfers would wait"]);
    if holders.is_empty() {
        return waiting();
    }
    let others = || holders.difference(&draft.lost).map(|&node| input.integrity(node));
    let is_any_down = others().any(|integrity| integrity == Integrity::Intact);
    let is_any_rebuilding = others().any(|integrity| integrity != Integrity::Intact);
    let state = match (is_any_down, is_any_rebuilding) {
        (false, false) => "lost",
        (false, true) => "lost or rebuilding",
        (true, false) => "lost or down",
        (true, true) => "lost, down or rebuilding",
    };
    let result = "writes acknowledged only by those nodes may be lost";
    too_few_sources(input, movement, |node| holders.contains(node), [state, result]).or_else(|| {
        let mut names: Vec<String> = holders.iter().map(|&node| input.name_of(node)).collect();
        names.sort();
        names.dedup();
        let reason = format!(
            "too many nodes are gone, and they may have stood in for other replicas ({} {state}): {result}; bring one of \
             them back",
            names.join(", ")
        );
        Some(cluster_blocker("sources", reason, true))
    })
}

fn too_few_sources(
    input: &PlannerInput<'_>,
    movement: &Movement,
    is_gone: impl Fn(&NodeId) -> bool,
    [state, result]: [&str; 2],
) -> Option<Blocker> {
    let site = |node| input.members.get(&node).and_then(|member| input.site_of(member));
    let lacking = |before: &[NodeId]| match input.superseded {
        Some(state) => state.is_write_quorum(before, |node| is_gone(&node)),
        None => before.chunk_by(|&one, &other| site(one) == site(other)).any(|owners| {
            owners.iter().filter(|node| is_gone(node)).count()
                >= owners.len().min(input.rules(before).min_write_quorum.into())
        }),
    };
    let short: Vec<_> = movement.moves.iter().filter(|moved| lacking(&moved.before)).collect();
    let owners = short.iter().flat_map(|moved| &moved.before);
    let gone: BTreeSet<NodeId> = owners.copied().filter(is_gone).collect();
    let gone: Vec<String> = gone.into_iter().map(|node| input.name_of(node)).collect();
    let partitions = short.iter().map(|moved| moved.partition).take(EXAMPLES_MAX).collect();
    let reason = format!(
        "too few source replicas remain for {} of the moving partitions ({} {state}): {result}; bring one of them back",
        short.len(),
        gone.join(", ")
    );
    (!short.is_empty()).then(|| Blocker { partitions, ..cluster_blocker("sources", reason, true) })
}

/// Blocks if a node that the plan treats as lost is up.
fn alive(input: &PlannerInput<'_>, draft: &Draft<'_>, node: NodeId) -> Option<Blocker> {
    if !draft.lost.contains(&node) || input.liveness(node) != Liveness::Up {
        return None;
    }
    let name = name_of(input, draft, node)?;
    let reason = format!(
        "{name} is up, but this plan treats its data as lost: clear that change and stage `node leave \
         {name}`, or stop {name} first {REMOVAL_HELP}"
    );
    Some(node_blocker(name, "alive", reason, Vec::new(), true))
}

/// Blocks if a participating node is not up.
fn unreachable(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
    movement: &Movement,
    node: NodeId,
) -> Option<Blocker> {
    let tally = movement.of(node);
    let joins = draft.joining.contains(&node);
    let refills = || {
        super::sites::are_changed(input, draft)
            || movement.moves.iter().any(|moved| draft.resizes(&moved.before) && moved.after.contains(&node))
    };
    let participates =
        joins || draft.leaving.contains(&node) || tally.replicas_in + tally.replicas_out > 0 || refills();
    if draft.lost.contains(&node) || !participates {
        return None;
    }
    let status = match input.liveness(node) {
        Liveness::Up => return None,
        Liveness::Suspect => "has not responded recently",
        Liveness::Down => "is down",
    };
    let name = name_of(input, draft, node)?;
    let reason = if joins {
        format!("{name} {status}, so it cannot receive its partitions: start it, or clear its change")
    } else if draft.leaving.contains(&node) {
        format!(
            "{name} {status}, and the plan would wait for it to stream its data: start it; if it is \
             permanently lost, clear that change and replace or remove it {REMOVAL_HELP}"
        )
    } else {
        format!("{name} {status}, and transfers to or from it would wait until it is back: start it")
    };
    let partitions = examples(movement, node);
    Some(node_blocker(name, "unreachable", reason, partitions, !joins))
}

/// Blocks if a node's incoming replicas would take it below its low-water mark. Old copies are freed too late to count,
/// and a tenth of the rest is left for journals and compactions.
fn disk(input: &PlannerInput<'_>, draft: &Draft<'_>, movement: &Movement, node: NodeId) -> Option<Blocker> {
    let Load { free_bytes, free_bytes_min, .. } = input.load(node)?;
    let usable = free_bytes.saturating_sub(free_bytes_min);
    let capacity = usable - usable / 10;
    let bytes = movement.of(node).bytes_in;
    if bytes <= capacity {
        return None;
    }
    let name = name_of(input, draft, node)?;
    let reason = format!(
        "{name} would receive about {bytes} bytes but has space for {capacity} ({free_bytes} free, minus its low-water mark \
         of {free_bytes_min} and a 10% reserve): lower its weight, give it a larger disk, or add more nodes to the plan"
    );
    // The loss of a node needs --force for other reasons, and cannot be cancelled once the disks are full.
    Some(node_blocker(name, "disk", reason, examples(movement, node), draft.lost.is_empty()))
}

fn examples(movement: &Movement, node: NodeId) -> Vec<PartitionId> {
    let is_moved = |list: &[NodeId], other: &[NodeId]| list.contains(&node) && !other.contains(&node);
    let moved = movement
        .moves
        .iter()
        .filter(|moved| is_moved(&moved.before, &moved.after) || is_moved(&moved.after, &moved.before));
    moved.map(|moved| moved.partition).take(EXAMPLES_MAX).collect()
}

fn name_of(input: &PlannerInput<'_>, draft: &Draft<'_>, node: NodeId) -> Option<Name> {
    draft.members.get(&node).or_else(|| input.members.get(&node)).map(|member| member.name.clone())
}

fn cluster_blocker(code: &str, reason: String, may_insist: bool) -> Blocker {
    Blocker { node: None, code: code.to_owned(), reason, partitions: Vec::new(), may_insist }
}

fn node_blocker(
    name: Name,
    code: &str,
    reason: String,
    partitions: Vec<PartitionId>,
    may_insist: bool,
) -> Blocker {
    Blocker { node: Some(name), code: code.to_owned(), reason, partitions, may_insist }
}
