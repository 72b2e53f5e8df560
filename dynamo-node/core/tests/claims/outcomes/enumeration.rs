//! Runs each command once for every step of the protocol, every node and every fault.

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::{FinalOutcome, Notice};
use dynamo_core::metadata::{ClusterMetadata, ClusterState};
use dynamo_types::error::Outcome;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::AdminResult;

use super::commands::{Case, Kind, issue_token};
use crate::fixture::Fixture;
use crate::fixture::trap::{Fault, Trap};

/// A change is decided or discarded within this time of a majority returning.
const SETTLED_MS: u64 = 10_000;

/// The interval of probes, which is the shortest timer of an idle node.
const TICK_MS: u64 = 250;

/// How long a fault lasts: for less than any timeout, for longer than that of a proposal, or for good. A node that never
/// returns might as well keep its disk.
const FAULTS: [(Fault, Option<u64>); 8] = [
    (Fault::Cut, Some(500)),
    (Fault::Cut, Some(9_000)),
    (Fault::Cut, None),
    (Fault::Kill, Some(500)),
    (Fault::Kill, Some(9_000)),
    (Fault::Kill, None),
    (Fault::Wipe, Some(500)),
    (Fault::Wipe, Some(9_000)),
];

/// When the members that were mistaken for lost come back, counted from the fault.
const RETURN_MS: u64 = 4_000;

macro_rules! ensure {
    ($holds:expr, $($message:tt)+) => {
        if !$holds {
            return Err(format!($($message)+));
        }
    };
}

fn enumerate(kinds: &[Kind], nodes: u64) {
    let mut failures = Vec::new();
    let mut runs = 0;
    for &kind in kinds {
        let victims = kind.prepare(nodes).running;
        let steps_of = |victim| (0..count_steps(kind, nodes, victim)).map(move |steps| (steps, victim));
        let moments: Vec<(usize, u64)> = victims.into_iter().flat_map(steps_of).collect();
        assert!(!moments.is_empty(), "{kind:?} takes no step");
        for (steps, victim) in moments {
            for (fault, lasts_ms) in FAULTS {
                let trap = Trap { steps, victim, fault };
                runs += 1;
                if let Err(problem) = run(kind, nodes, trap, lasts_ms) {
                    failures.push(format!("{kind:?}, {trap:?} for {lasts_ms:?} ms: {problem}"));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{} of {runs} runs fail:\n{}", failures.len(), failures.join("\n"));
}

/// A node's steps in a command without a fault, up to the end of the ring change that it starts.
fn count_steps(kind: Kind, nodes: u64, victim: u64) -> usize {
    let Case { mut fixture, command, .. } = kind.prepare(nodes);
    fixture.trap = Some(Trap { steps: usize::MAX, victim, fault: Fault::Cut });
    let call = fixture.submit_command(command);
    fixture.settle();
    idle(&mut fixture, SETTLED_MS);
    fixture.take_admin_result(call).unwrap().unwrap();
    usize::MAX - fixture.trap.unwrap().steps
}

fn idle(fixture: &mut Fixture, ms: u64) {
    for _ in 0..ms / TICK_MS {
        fixture.advance(TICK_MS);
        fixture.delivered.clear();
    }
}

fn run(kind: Kind, nodes: u64, trap: Trap, lasts_ms: Option<u64>) -> Result<(), String> {
    let Case { mut fixture, command, mut running, down } = kind.prepare(nodes);
    fixture.trap = Some(trap);
    let call = fixture.submit_command(command);
    fixture.settle();
    while fixture.trap.is_some() {
        idle(&mut fixture, TICK_MS);
    }
    let return_ms = (kind == Kind::MistakenOverride).then_some(RETURN_MS);
    let end_ms = lasts_ms.max(return_ms).unwrap_or(0) + SETTLED_MS;
    for elapsed_ms in (TICK_MS..=end_ms).step_by(usize::try_from(TICK_MS).unwrap()) {
        idle(&mut fixture, TICK_MS);
        if lasts_ms == Some(elapsed_ms) {
            fixture.recover(trap.victim, trap.fault);
        }
        if return_ms == Some(elapsed_ms) {
            down.iter().for_each(|&node| fixture.recover(node, Fault::Kill));
            running.extend(&down);
        }
    }
    if lasts_ms.is_none() {
        running.retain(|&node| node != trap.victim);
    }
    let result = fixture.take_admin_result(call);
    // An override by the only voter that is left rests on that one disk.
    let is_gone = lasts_ms.is_none() || trap.fault == Fault::Wipe;
    let has_lost_override = kind == Kind::MistakenOverride && nodes == 3 && trap.victim == 1 && is_gone;
    let result = if has_lost_override { None } else { result };
    check(&mut fixture, kind, (call, result), &running)
}

fn check(
    fixture: &mut Fixture,
    kind: Kind,
    (call, result): (CallId, Option<AdminResult>),
    survivors: &[u64],
) -> Result<(), String> {
    let bug = fixture.notices.iter().find(|(_, notice)| matches!(notice, Notice::Bug(_)));
    ensure!(bug.is_none(), "{bug:?}");
    let Some(metadata) = agreed(fixture, survivors)? else { return Ok(()) };
    let state = &metadata.state;
    let is_applied = kind.is_applied(state);
    let voters: Vec<u64> = survivors.iter().copied().filter(|&node| is_voter(state, node)).collect();
    let intact = voters.iter().filter(|&&node| !fixture.lacks_votes(node)).count();
    let has_majority = intact >= state.majority() || voters.len() == state.voters().count();
    match result {
        Some(Ok(_)) => ensure!(is_applied, "it was acknowledged, but has no effect"),
        Some(Err(failure)) if failure.outcome() == Outcome::Unchanged => {
            ensure!(!is_applied, "it took effect after `{failure}`");
        }
        Some(Err(_)) if has_majority && survivors.contains(&1) && !fixture.has_left(1) => {
            let logged = fixture.notices.iter().find_map(|(_, notice)| match notice {
                Notice::Outcome { call: of, outcome } if *of == call => {
                    Some(matches!(outcome, FinalOutcome::Applied(_)))
                }
                _ => None,
            });
            ensure!(
                logged == Some(is_applied),
                "the audit log has {logged:?}, and the effect is {is_applied}"
            );
        }
        _ => {}
    }
    if !has_majority {
        return Ok(());
    }
    let is_whole = state.members.keys().all(|node| survivors.contains(&node.0) || state.is_lost(*node));
    let is_stuck = state.transition.is_some() && is_whole && !state.limits.is_paused;
    ensure!(!is_stuck, "the ring change has not ended");
    let later = fixture.admin(voters[0], issue_token("later"));
    ensure!(later.is_ok(), "a later command fails: {later:?}");
    let after = agreed(fixture, survivors)?.unwrap();
    ensure!(kind.is_applied(&after.state) == is_applied, "a later command changed the outcome");
    Ok(())
}

fn is_voter(state: &ClusterState, node: u64) -> bool {
    state.voters().any(|voter| voter == NodeId(node))
}

/// The metadata of the survivors. All members must have it, and exactly the nodes that it removes must be evicted.
fn agreed(fixture: &Fixture, survivors: &[u64]) -> Result<Option<Arc<ClusterMetadata>>, String> {
    let serving = survivors.iter().filter(|&&node| !fixture.has_left(node));
    let all: Vec<_> = serving.filter_map(|&node| fixture.metadata(node)).collect();
    let versions: BTreeSet<_> = all.iter().map(|one| (one.state.version_id(), one.state.hash())).collect();
    ensure!(versions.len() <= 1, "the survivors disagree: {versions:?}");
    let Some(metadata) = all.into_iter().next() else { return Ok(None) };
    let state = &metadata.state;
    for &node in survivors {
        let member = state.members.get(&NodeId(node));
        let is_removed =
            state.left.contains_key(&NodeId(node)) || (member.is_some() && state.is_lost(NodeId(node)));
        ensure!(fixture.has_left(node) == is_removed, "node {node} is wrong about its membership");
        ensure!(!is_voter(state, node) || fixture.metadata(node).is_some(), "node {node} has no metadata");
    }
    Ok(Some(metadata))
}

#[test]
fn a_bucket_deletion_and_a_revocation_have_one_outcome() {
    enumerate(&[Kind::DeleteBucket, Kind::RevokeToken], 3);
}

/// One test for each group of commands and cluster size, so that they run in parallel.
macro_rules! enumerations {
    ($($name:ident: $($kind:ident),+;)+) => {
        $(mod $name {
            use super::{Kind, enumerate};

            #[test]
            #[ignore = "thousands of clusters"]
            fn has_one_outcome_on_three_nodes() {
                enumerate(&[$(Kind::$kind),+], 3);
            }

            #[test]
            #[ignore = "thousands of clusters"]
            fn has_one_outcome_on_five_nodes() {
                enumerate(&[$(Kind::$kind),+], 5);
            }
        })+
    };
}

enumerations! {
    bucket_change: CreateBucket, ChangeBucket, DeleteBucket;
    access_change: IssueToken, SetToken, RevokeToken, RevokeCertificate;
    setting_change: SetCluster, Declare, FinishUpgrade, Limit, Pause;
    staging: Stage, Clear;
    cancellation: Cancel;
    join: Join;
    leave: Leave;
    leave_of_proposer: LeaveOfProposer;
    partition_move: Move;
    removal: Remove;
    overriding: Override;
    mistaken_override: MistakenOverride;
}
