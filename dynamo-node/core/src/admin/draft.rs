//! Validates an administrator's request and builds the metadata version that it would produce.

use std::collections::BTreeMap;

use shared::error::Failure;
use shared::id::{NodeId, OperationId};
use shared::wire::admin::{Admin, Commit, Done};
use shared::wire::look::Liveness;
use shared::wire::plan::{Author, Blocker, Change, Staged};
use shared::wire::replication::StagedReplicas;

use super::plan::{self, Ground, ListRules, Newcomer, Observed, Target};
use super::{buckets, certificates, cluster, upgrade};
use crate::context::Context;
use crate::state::transition::Undertaking;
use crate::state::{ClusterState, Edition};
use crate::time::Now;
use crate::view::View;

/// A proposed metadata version, and the response to send once it is adopted.
#[derive(Debug)]
pub(crate) struct Drafted {
    pub(crate) next: ClusterState,
    pub(crate) done: Done,
}

/// The maximum number of staged changes.
const STAGED_MAX: usize = 1_024;

/// Builds the next metadata version, or rejects the request.
pub(crate) fn draft(
    cx: &mut Context<'_>,
    view: View<'_>,
    author: &Author,
    admin: &Admin,
) -> Result<Drafted, Failure> {
    let mut next = view.state().successor(view.base.hash);
    let version = next.version;
    let done = match admin {
        Admin::Init(_) => {
            let reason = format!("{} already belongs to cluster {}", cx.me.name, next.name);
            return Err(Failure::Conflict { reason });
        }
        Admin::Stage { changes } => {
            let numbers = stage(cx, view, &mut next, author, changes, None)?;
            Done::Staged { version, numbers }
        }
        Admin::Clear { numbers } => Done::Cleared { version, numbers: clear(&mut next, numbers)? },
        Admin::Commit(commit) => {
            let operation = commit_to(cx, view, &mut next, author, commit)?;
            Done::Committed { version: next.version, operation }
        }
        Admin::Cancel { operation } => {
            next.cancel(*operation)?;
            Done::Cancelling { version }
        }
        &Admin::Limit { bytes_per_second, partitions_at_once } => {
            if partitions_at_once == Some(0) {
                let reason = "the limit on concurrent transfers must be at least 1 partition (use `transfer \
                     pause` to stop them all); nothing was changed"
                    .to_owned();
                return Err(Failure::Refused { reason });
            }
            let limits = &mut next.limits;
            limits.bytes_per_second = bytes_per_second.unwrap_or(limits.bytes_per_second);
            limits.partitions_at_once = partitions_at_once.unwrap_or(limits.partitions_at_once);
            Done::Set { version }
        }
        Admin::SetBucket { name, expects, patch } => {
            buckets::set(cx.entropy, &mut next, name, *expects, patch)?
        }
        &Admin::DeleteBucket { bucket } => buckets::delete(&mut next, bucket)?,
        &Admin::SetCluster { before, version, after } => cluster::set(&mut next, before, version, after)?,
        Admin::Revoke { certificates } => certificates::revoke(&mut next, author, cx.now.wall, certificates)?,
        Admin::IssueToken(token) => super::access::issue(&mut next, author, cx.now.wall, token)?,
        Admin::RevokeToken(name) => super::access::revoke(&mut next, name)?,
        &Admin::FinishUpgrade(to) => upgrade::finish(cx, view, &mut next, to)?,
        Admin::Repair(_)
        | Admin::Verify(_)
        | Admin::DropQuarantined { .. }
        | Admin::SendHints { .. }
        | Admin::DropHints { .. }
        | Admin::Drain { .. } => {
            let reason = "internal error: the request reached the wrong handler".to_owned();
            return Err(Failure::Malformed { reason });
        }
        &Admin::Pause { pause } => {
            next.limits.is_paused = pause;
            Done::Set { version }
        }
    };
    Ok(Drafted { next, done })
}

/// Stages changes of members and of the replication factor, all or none. Returns their numbers.
pub(super) fn stage(
    cx: &Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    author: &Author,
    changes: &[Change],
    replicas: Option<u8>,
) -> Result<Vec<u64>, Failure> {
    if (changes.is_empty() && replicas.is_none()) || next.staged.len() + changes.len() > STAGED_MAX {
        let reason = format!("between 1 and {STAGED_MAX} changes may be staged; nothing was staged");
        return Err(Failure::Refused { reason });
    }
    let surroundings = Surroundings::of(view, cx.me.node, cx.now);
    let staged: Vec<Change> = next.staged.iter().map(|staged| staged.change.clone()).collect();
    plan::check_with(&mut surroundings.ground(view.state()), &staged, changes, replicas)?;
    upgrade::check_joiners(view, cx, changes)?;
    let mut numbers = Vec::new();
    for change in changes {
        next.staged_ever += 1;
        numbers.push(next.staged_ever);
        next.staged.push(Staged {
            number: next.staged_ever,
            change: change.clone(),
            author: author.clone(),
            staged_ms: cx.now.wall.0,
        });
    }
    if let Some(replicas) = replicas {
        next.staged_ever += 1;
        numbers.push(next.staged_ever);
        next.replication.staged =
            Some(StagedReplicas::new(next.staged_ever, replicas, author.clone(), cx.now.wall.0));
    }
    Ok(numbers)
}

/// Whether this author's changes are staged under these numbers.
pub(super) fn are_staged(state: &ClusterState, author: &Author, numbers: &[u64], changes: &[Change]) -> bool {
    numbers.iter().zip(changes).all(|(number, change)| {
        state
            .staged
            .iter()
            .any(|staged| (&staged.number, &staged.change, &staged.author) == (number, change, author))
    })
}

fn clear(next: &mut ClusterState, numbers: &[u64]) -> Result<Vec<u64>, Failure> {
    let of_replicas = next.replication.staged.iter().map(|staged| staged.number);
    let mut cleared: Vec<u64> = next.staged.iter().map(|staged| staged.number).chain(of_replicas).collect();
    if let Some(missing) = numbers.iter().find(|number| !cleared.contains(number)) {
        let reason = format!("there is no staged change number {missing}; nothing was cleared");
        return Err(Failure::Conflict { reason });
    }
    cleared.retain(|number| numbers.is_empty() || numbers.contains(number));
    cleared.sort_unstable();
    next.staged.retain(|staged| !cleared.contains(&staged.number));
    next.replication.staged.take_if(|staged| cleared.contains(&staged.number));
    Ok(cleared)
}

fn commit_to(
    cx: &mut Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    author: &Author,
    commit: &Commit,
) -> Result<OperationId, Failure> {
    let state = view.state();
    if let Some(transition) = &state.transition {
        let reason = format!(
            "operation {} is in progress, and only one can run at a time; nothing was committed: wait \
             for it or cancel it",
            transition.operation
        );
        return Err(Failure::Conflict { reason });
    }
    let surroundings = Surroundings::of(view, cx.me.node, cx.now);
    let ground = surroundings.ground(state);
    let staged: Vec<Change> = state.staged.iter().map(|staged| staged.change.clone()).collect();
    let changes = commit.without_majority.clone().unwrap_or(staged);
    let Target { members, lost, ring, plan, .. } = plan::make(&ground, &changes)?;
    if plan.id != commit.plan {
        let reason = format!(
            "plan {} is stale: the staged changes or the ring have changed (the current plan is {}, \
             for ring version {}); nothing was committed: review the plan again",
            commit.plan, plan.id, plan.base_ring_version
        );
        return Err(Failure::Conflict { reason });
    }
    refuse_blockers(&plan.blockers, commit.insist)?;
    if plan.moves.is_empty() && changes.is_empty() && ground.replicas.is_none() {
        let reason = "nothing is staged, and the ring is balanced: there is nothing to commit".to_owned();
        return Err(Failure::Refused { reason });
    }
    if commit.without_majority.is_some() {
        next.ancestors.push(Edition { lineage: state.lineage, version: state.version });
        next.lineage = cx.entropy.draw_u64();
    }
    let operation = OperationId(cx.entropy.draw_u64());
    next.begin(Undertaking {
        operation,
        plan: plan.id,
        changes,
        author: author.clone(),
        wall_ms: cx.now.wall.0,
        target: members,
        ring,
        replicas: ground.replicas.unwrap_or(state.quorum.n()),
        replicas_moved: plan.replicas_moved,
        accepts_loss: commit.insist,
        lost,
    });
    Ok(operation)
}

fn refuse_blockers(blockers: &[Blocker], insists: bool) -> Result<(), Failure> {
    let in_the_way: Vec<String> = blockers
        .iter()
        .filter(|blocker| !(insists && blocker.may_insist))
        .map(|blocker| match &blocker.node {
            Some(node) => format!("{node}: {}", blocker.reason),
            None => blocker.reason.clone(),
        })
        .collect();
    if in_the_way.is_empty() {
        return Ok(());
    }
    Err(Failure::Blocked { reasons: in_the_way })
}

/// A snapshot of this node's observations, in the form that the planner needs.
pub(crate) struct Surroundings {
    waiting: BTreeMap<NodeId, Newcomer>,
    observed: BTreeMap<NodeId, Observed>,
}

impl Surroundings {
    pub(crate) fn of(view: View<'_>, me: NodeId, now: Now) -> Self {
        let members = view.members;
        let load = |node| members.loads.get(&node).copied();
        let mut observed: BTreeMap<NodeId, Observed> = members
            .liveness
            .iter()
            .map(|seen| (seen.node, Observed { liveness: seen.liveness, load: load(seen.node) }))
            .collect();
        observed.insert(me, Observed { liveness: Liveness::Up, load: load(me) });
        let mut waiting = BTreeMap::new();
        for (node, newcomer, _) in members.waiting.iter(now.monotonic) {
            observed.insert(node, Observed { liveness: Liveness::Up, load: newcomer.load });
            let (name, address, zone) = (newcomer.name.clone(), newcomer.address, newcomer.zone.clone());
            waiting.insert(node, Newcomer { name, address, zone });
        }
        Self { waiting, observed }
    }

    pub(crate) fn ground<'a>(&'a self, state: &'a ClusterState) -> Ground<'a> {
        let mut lists = BTreeMap::new();
        for list in state.ring.lists() {
            let rules = || ListRules { n: state.factor_of(list), quorum_least: state.quorum_least(list) };
            lists.entry(list.len()).or_insert_with(rules);
        }
        Ground {
            cluster: state.cluster,
            ring_version: state.ring_version,
            quorum: state.quorum,
            replicas: state.replication.staged.as_ref().map(|staged| staged.replicas),
            lists,
            buckets: &state.buckets,
            ring: &state.ring,
            members: &state.members,
            left: &state.left,
            waiting: &self.waiting,
            observed: &self.observed,
            limits: state.limits,
            moving: state.transition.as_ref().map(|transition| transition.operation),
        }
    }
}
