//! Stages, clears and commits ring changes in the next metadata version.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, OperationId};
use dynamo_types::wire::admin::Commit;
use dynamo_types::wire::balance::StagedReassignment;
use dynamo_types::wire::plan::{Author, Blocker, Change, Plan, Staged};
use dynamo_types::wire::replication::{PlanQuery, StagedReplicas};
use dynamo_types::wire::risk::{AcceptedRisk, LossRisk};
use dynamo_types::wire::status::Liveness;

use super::plan::{self, Evidence, ListRules, Observed, PlannerInput, Target, WaitingNode};
use super::recovery::{Recovery, has_majority};
use super::upgrade;
use crate::context::Context;
use crate::interface::message::Integrity;
use crate::metadata::transition::PlannedChange;
use crate::metadata::{ClusterState, VersionId};
use crate::time::Now;
use crate::view::View;

/// The maximum number of staged changes.
const STAGED_MAX: usize = 1_024;

/// Stages changes, all or none. Returns their numbers.
pub(super) fn stage(
    cx: &Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    author: &Author,
    new: &PlanQuery,
) -> Result<Vec<u64>, Failure> {
    let PlanQuery { changes, replicas, reassignments, .. } = new;
    let total = next.staged.len() + next.reassignments.len() + changes.len() + reassignments.len();
    if *new == PlanQuery::default() || total > STAGED_MAX {
        let reason = format!("between 1 and {STAGED_MAX} changes may be staged; nothing was staged");
        return Err(Failure::Refused { reason });
    }
    let observations = Observations::of(view, cx.me.node, cx.now);
    let staged: Vec<Change> = next.staged.iter().map(|staged| staged.change.clone()).collect();
    let base = Base::of(view.state(), staged.iter().chain(changes));
    plan::check_with(&mut observations.input_for(&base), &staged, new)?;
    upgrade::check_joiners(view, cx, changes)?;
    let mut numbers = Vec::new();
    for change in changes {
        next.staged_total += 1;
        numbers.push(next.staged_total);
        next.staged.push(Staged {
            number: next.staged_total,
            change: change.clone(),
            author: author.clone(),
            staged_ms: cx.now.wall.0,
        });
    }
    if let Some(replicas) = *replicas {
        next.staged_total += 1;
        numbers.push(next.staged_total);
        next.replication.staged =
            Some(StagedReplicas::new(next.staged_total, replicas, author.clone(), cx.now.wall.0));
    }
    for change in reassignments.iter().cloned() {
        next.staged_total += 1;
        let number = next.staged_total;
        let author = author.clone();
        let staged_ms = cx.now.wall.0;
        numbers.push(number);
        next.reassignments.push(StagedReassignment { number, change, author, staged_ms });
    }
    Ok(numbers)
}

/// Whether this author's changes are staged under these numbers.
pub(super) fn are_staged(state: &ClusterState, author: &Author, numbers: &[u64], new: &PlanQuery) -> bool {
    let PlanQuery { changes, replicas, reassignments, .. } = new;
    let has_replicas = |replicas| {
        state.replication.staged.as_ref().is_some_and(|staged| {
            (Some(&staged.number), staged.replicas, &staged.author)
                == (numbers.get(changes.len()), replicas, author)
        })
    };
    let has_reassignment = |(number, change)| {
        let mut all = state.reassignments.iter();
        all.any(|staged| (&staged.number, &staged.change, &staged.author) == (number, change, author))
    };
    replicas.is_none_or(has_replicas)
        && numbers.iter().rev().zip(reassignments.iter().rev()).all(has_reassignment)
        && numbers.iter().zip(changes).all(|(number, change)| {
            state
                .staged
                .iter()
                .any(|staged| (&staged.number, &staged.change, &staged.author) == (number, change, author))
        })
}

/// The numbers of all staged changes.
pub(super) fn numbers(state: &ClusterState) -> Vec<u64> {
    let of_replicas = state.replication.staged.iter().map(|staged| staged.number);
    let of_reassignments = state.reassignments.iter().map(|staged| staged.number);
    state.staged.iter().map(|staged| staged.number).chain(of_replicas).chain(of_reassignments).collect()
}

pub(super) fn clear(next: &mut ClusterState, numbers: &[u64]) -> Result<Vec<u64>, Failure> {
    let mut cleared = self::numbers(next);
    if let Some(missing) = numbers.iter().find(|number| !cleared.contains(number)) {
        let reason = format!("there is no staged change number {missing}; nothing was cleared");
        return Err(Failure::Conflict { reason });
    }
    cleared.retain(|number| numbers.is_empty() || numbers.contains(number));
    cleared.sort_unstable();
    next.staged.retain(|staged| !cleared.contains(&staged.number));
    next.replication.staged.take_if(|staged| cleared.contains(&staged.number));
    next.reassignments.retain(|staged| !cleared.contains(&staged.number));
    Ok(cleared)
}

pub(super) fn commit(
    cx: &mut Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    author: &Author,
    commit: &Commit,
) -> Result<OperationId, Failure> {
    let state = view.state();
    let staged: Vec<Change> = state.staged.iter().map(|staged| staged.change.clone()).collect();
    let changes = commit.without_majority.clone().unwrap_or(staged);
    let base = Base::of(state, &changes);
    if let Some(transition) = state.transition.as_ref()
        && base.stopped.is_none()
    {
        let reason = format!(
            "operation {} is in progress, and only one can run at a time; nothing was committed: wait \
             for it or cancel it",
            transition.operation
        );
        return Err(Failure::Conflict { reason });
    }
    let observations = Observations::of(view, cx.me.node, cx.now);
    let mut input = observations.input_for(&base);
    if commit.without_majority.is_some() && !has_majority(view) {
        input.replicas = None;
        input.reassignments = Vec::new();
    }
    let Target { members, lost, ring, replicas, plan, .. } = plan::make(&input, &changes)?;
    if plan.id != commit.plan {
        let reason = format!(
            "plan {} is stale: the staged changes or the ring have changed (the current plan is {}, \
             for ring version {}); nothing was committed: review the plan again",
            commit.plan, plan.id, plan.base_ring_version
        );
        return Err(Failure::Conflict { reason });
    }
    refuse_blockers(&plan.blockers, commit.insist)?;
    check_handovers(view, &lost)?;
    // An upgrade may have finished since the changes were staged.
    upgrade::check_joiners(view, cx, &changes)?;
    if plan.moves.is_empty()
        && changes.is_empty()
        && input.replicas.is_none()
        && input.reassignments.is_empty()
    {
        let reason = "nothing is staged, and the ring is balanced: there is nothing to commit".to_owned();
        return Err(Failure::Refused { reason });
    }
    if commit.without_majority.is_some() {
        next.ancestors.push(VersionId { lineage: state.lineage, version: state.version });
        next.lineage = cx.entropy.draw_u64();
    }
    let operation = OperationId(cx.entropy.draw_u64());
    if let Some(risk) = plan.risk
        && state.keeps_sync_points()
    {
        next.accepted_risks.push(AcceptedRisk { operation, at_ms: cx.cluster_time.0, risk });
    }
    next.take_over(PlannedChange {
        operation,
        plan: plan.id,
        changes,
        author: author.clone(),
        wall_ms: cx.now.wall.0,
        target: members,
        ring,
        replicas,
        replicas_moved: plan.replicas_moved,
        accepts_loss: commit.insist,
        lost,
    });
    Ok(operation)
}

/// The plan of further changes on top of the staged ones.
///
/// Without a majority, what is staged cannot be cleared, so it must not stand in the way of an override. The plan of
/// an override declares every down member lost.
pub(crate) fn preview(cx: &Context<'_>, view: View<'_>, new: &PlanQuery) -> Result<Plan, Failure> {
    let state = view.state();
    let observations = Observations::of(view, cx.me.node, cx.now);
    let nothing = PlanQuery::default();
    let preview = |staged: Vec<Change>| {
        let base = Base::of(state, staged.iter().chain(&new.changes));
        let mut input = observations.input_for(&base);
        if !has_majority(view) && *new != nothing {
            input.replicas = None;
            input.reassignments = Vec::new();
        }
        plan::preview(input, staged, if new.is_override { &nothing } else { new })
    };
    let plan = preview(state.staged.iter().map(|staged| staged.change.clone()).collect());
    // A voter may not have reported yet that it lost its votes, so an override is planned despite a seeming majority.
    if *new == nothing || (has_majority(view) && !(new.is_override && state.staged.is_empty())) {
        return plan;
    }
    if !new.is_override {
        return plan.or_else(|_| preview(Vec::new()));
    }
    let is_complete = |plan: &Plan| {
        let is_declared =
            |name| plan.changes.iter().any(|change| declares_loss(change) && change.node() == name);
        state.members.iter().all(|(&node, member)| {
            view.members.is_not_down(node) || state.is_lost(node) || is_declared(&member.name)
        })
    };
    match Recovery::of(view, cx.now) {
        Some(recovery) if !plan.as_ref().is_ok_and(is_complete) => {
            let mut plan = match preview(recovery.changes) {
                Err(_) if !state.staged.is_empty() => return plan,
                recovery => recovery?,
            };
            let warning = "this plan declares the down members lost, whatever is staged";
            plan.warnings.insert(0, warning.to_owned());
            Ok(plan)
        }
        _ => plan,
    }
}

/// What a plan would say that removes these members, and those that have been declared lost.
pub(crate) fn risk_of_losing(cx: &Context<'_>, view: View<'_>, nodes: &[NodeId]) -> Option<LossRisk> {
    let state = view.state();
    let lost = state.members.iter().filter(|&(node, _)| nodes.contains(node) || state.is_lost(*node));
    let removals: Vec<Change> =
        lost.clone().map(|(_, member)| Change::Remove { node: member.name.clone() }).collect();
    let base = Base::of(state, &removals);
    let observations = Observations::of(view, cx.me.node, cx.now);
    plan::loss_risk(&observations.input_for(&base), &lost.map(|(&node, _)| node).collect())
}

fn declares_loss(change: &Change) -> bool {
    matches!(change, Change::Remove { .. } | Change::Replace { .. })
}

/// Refuses to supersede an operation while one of its handovers lacks its fence.
fn check_handovers(view: View<'_>, lost: &BTreeSet<NodeId>) -> Result<(), Failure> {
    let state = view.state();
    let describe = |node| {
        let remedy = if view.members.is_up(node) { "try again" } else { "start it, or declare it lost too" };
        format!("{} has yet to confirm a handover of the running operation: {remedy}", state.name_of(node))
    };
    let awaited = state.awaited_for_takeover(|node| lost.contains(&node), |node| view.version_of(node));
    if awaited.is_empty() {
        Ok(())
    } else {
        Err(Failure::Blocked { reasons: awaited.into_iter().map(describe).collect() })
    }
}

fn refuse_blockers(blockers: &[Blocker], is_forced: bool) -> Result<(), Failure> {
    let reasons: Vec<String> = blockers
        .iter()
        .filter(|blocker| !(is_forced && blocker.may_insist))
        .map(|blocker| match &blocker.node {
            Some(node) => format!("{node}: {}", blocker.reason),
            None => blocker.reason.clone(),
        })
        .collect();
    if reasons.is_empty() {
        return Ok(());
    }
    Err(Failure::Blocked { reasons })
}

/// The metadata that some changes are planned from.
pub(super) struct Base<'a> {
    state: &'a ClusterState,
    /// With the running operation stopped, if the changes supersede it.
    stopped: Option<ClusterState>,
}

impl<'a> Base<'a> {
    pub(super) fn of<'c>(state: &'a ClusterState, changes: impl IntoIterator<Item = &'c Change>) -> Self {
        let supersedes = state.transition.is_some() && changes.into_iter().any(declares_loss);
        let mut stopped = supersedes.then(|| state.clone());
        stopped.iter_mut().for_each(ClusterState::stop_operation);
        Self { state, stopped }
    }
}

/// A snapshot of this node's observations, in the form that the planner needs.
pub(crate) struct Observations {
    waiting: BTreeMap<NodeId, WaitingNode>,
    observed: BTreeMap<NodeId, Observed>,
    evidence: Evidence,
}

impl Observations {
    pub(crate) fn of(view: View<'_>, me: NodeId, now: Now) -> Self {
        let members = view.members;
        let observe = |node, liveness| Observed {
            liveness,
            load: members.loads.get(&node).copied(),
            integrity: members.integrity_of(node),
        };
        let mut observed: BTreeMap<NodeId, Observed> =
            members.liveness.iter().map(|peer| (peer.node, observe(peer.node, peer.liveness))).collect();
        observed.insert(me, observe(me, Liveness::Up));
        let mut waiting = BTreeMap::new();
        for (node, newcomer, _) in members.waiting.iter(now.monotonic) {
            observed.insert(
                node,
                Observed { liveness: Liveness::Up, load: newcomer.load, integrity: Integrity::Intact },
            );
            let name = newcomer.name.clone();
            let address = newcomer.address;
            let zone = newcomer.zone.clone();
            waiting.insert(node, WaitingNode { name, address, zone });
        }
        Self { waiting, observed, evidence: Evidence::of(view, now) }
    }

    pub(super) fn input_for<'a>(&'a self, base: &'a Base<'_>) -> PlannerInput<'a> {
        let superseded = base.stopped.as_ref().map(|_| base.state);
        PlannerInput { superseded, ..self.planner_input(base.stopped.as_ref().unwrap_or(base.state)) }
    }

    pub(crate) fn planner_input<'a>(&'a self, state: &'a ClusterState) -> PlannerInput<'a> {
        let mut lists = BTreeMap::new();
        for list in state.ring.lists() {
            let rules =
                || ListRules { n: state.factor_of(list), min_write_quorum: state.min_write_quorum(list) };
            lists.entry(list.len()).or_insert_with(rules);
        }
        PlannerInput {
            cluster: state.cluster,
            ring_version: state.ring_version,
            no_primary_zones: state.no_primary_zones.clone(),
            quorum: state.quorum,
            local_quorums: state.local_quorums,
            replicas: state.replication.staged.as_ref().map(|staged| staged.replicas),
            reassignments: state.reassignments.iter().map(|staged| &staged.change).collect(),
            partition_load: &state.load,
            lists,
            buckets: &state.buckets,
            ring: &state.ring,
            members: &state.members,
            left: &state.left,
            dismissed: state.dismissed().collect(),
            waiting: &self.waiting,
            observed: &self.observed,
            evidence: &self.evidence,
            limits: state.limits,
            superseded: None,
            moving: state.transition.as_ref().map(|transition| transition.operation),
        }
    }
}
