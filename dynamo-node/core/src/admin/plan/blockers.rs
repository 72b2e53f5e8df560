//! Finds the conditions that block a commit, and whether an operator may override each.

use std::collections::BTreeSet;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::plan::Blocker;
use dynamo_types::wire::risk::LossRisk;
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
pub(super) fn blockers(
    input: &PlannerInput<'_>,
    draft: &Draft<'_>,
    movement: &Movement,
    risk: Option<&LossRisk>,
) -> Vec<Blocker> {
    let sources = match risk {
        Some(risk) => Some(lost_writes(input, draft, risk)),
        None => missing_sources(input, draft, movement),
    };
    let whole = [transfer(input), replicas(input, draft), sources];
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

/// Blocks if acknowledged writes may be lost.
fn lost_writes(input: &PlannerInput<'_>, draft: &Draft<'_>, risk: &LossRisk) -> Blocker {
    let holders = sole_holders(input, &draft.lost);
    let others = || holders.difference(&draft.lost).map(|&node| input.integrity(node));
    let is_any_down = others().any(|integrity| integrity == Integrity::Intact);
    let is_any_rebuilding = others().any(|integrity| integrity != Integrity::Intact);
    let state = match (is_any_down, is_any_rebuilding) {
        (false, false) => "lost",
        (false, true) => "lost or rebuilding",
        (true, false) => "lost or down",
        (true, true) => "lost, down or rebuilding",
    };
    let reason = format!(
        "too few source replicas remain ({} {state}): writes acknowledged only by those nodes may be lost; bring one of \
         them back",
        risk.holders.join(", ")
    );
    let owned = risk.periods.iter().filter(|period| !period.needs_fallback);
    let partitions = owned.flat_map(|period| period.partitions.iter().copied()).take(EXAMPLES_MAX).collect();
    Blocker { partitions, ..cluster_blocker("sources", reason, true) }
}

/// Blocks if owners are merely down. Nothing is lost yet, but the transfers wait.
fn missing_sources(input: &PlannerInput<'_>, draft: &Draft<'_>, movement: &Movement) -> Option<Blocker> {
    let is_gone = |node: NodeId| draft.lost.contains(&node) || !input.is_not_down(node);
    let short: Vec<_> =
        movement.moves.iter().filter(|moved| input.is_write_quorum(&moved.before, is_gone)).collect();
    let owners = short.iter().flat_map(|moved| &moved.before);
    let gone: BTreeSet<NodeId> = owners.copied().filter(|&node| is_gone(node)).collect();
    let gone: Vec<String> = gone.into_iter().map(|node| input.name_of(node)).collect();
    let partitions = short.iter().map(|moved| moved.partition).take(EXAMPLES_MAX).collect();
    let reason = format!(
        "too few source replicas remain for {} of the moving partitions ({} lost or down): their transfers would wait; \
         bring one of them back",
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
