//! Validates changes before they are staged. Earlier changes are only checked for whether they still apply.

use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::status::Liveness;

use super::arrange::assigned_lists;
use super::draft::Draft;
use super::input::PlannerInput;
use super::rejection::{REMOVAL_HELP, Rejection};

/// [`check`] for all kinds of changes. Adds those that are not changes of members to `input`.
pub(crate) fn check_with<'a>(
    input: &mut PlannerInput<'a>,
    staged: &[Change],
    new: &'a PlanQuery,
) -> Result<(), Failure> {
    if let Some(n) = new.replicas {
        check_replicas(input, n).map_err(Rejection::not_staged)?;
        input.replicas = new.replicas;
    }
    // The lists would undo whatever the operation does to the same partitions.
    if let Some(operation) = input.moving
        && !new.reassignments.is_empty()
    {
        let what = format!("operation {operation} is still moving partitions");
        return Err(Rejection::conflict(what, "wait for it with `op wait`").not_staged());
    }
    input.reassignments.extend(&new.reassignments);
    check(input, staged, &new.changes)
}

fn check_replicas(input: &PlannerInput<'_>, n: u8) -> Result<(), Rejection> {
    if input.quorum.resized(n).is_err() {
        return Err(Rejection::refused(
            format!("invalid replication factor {n}: must be between 1 and {}", Quorum::N_MAX),
            "3 suits most clusters",
        ));
    }
    let is_uniform = input.lists.values().all(|rules| rules.n == n);
    if n == input.quorum.n() && is_uniform && input.moving.is_none() {
        let hint = input.replicas.map_or_else(
            || "specify a different one".to_owned(),
            |staged| format!("to withdraw the staged change to {staged}, use `plan clear`"),
        );
        return Err(Rejection::conflict(format!("the replication factor is already {n}"), hint));
    }
    Ok(())
}

/// Checks that all of `new` can be staged on top of `staged`.
///
/// # Errors
///
/// [`Failure::NotStaged`] if one of `new` conflicts with the current state, or is not allowed.
pub(super) fn check(input: &PlannerInput<'_>, staged: &[Change], new: &[Change]) -> Result<(), Failure> {
    Draft::of(input, staged.iter()).map_err(|rejection| {
        rejection
            .into_failure("an earlier staged change is no longer valid, so nothing was staged on top of it")
    })?;
    Draft::of(input, staged.iter().chain(new))
        .and_then(Draft::validated)
        .and_then(|draft| assigned_lists(input, &draft))
        .map_err(Rejection::not_staged)?;
    new.iter().try_for_each(|change| check_liveness(input, change)).map_err(Rejection::not_staged)
}

/// Joining and leaving nodes must not be down. Replaced and removed nodes must be.
fn check_liveness(input: &PlannerInput<'_>, change: &Change) -> Result<(), Rejection> {
    match change {
        Change::Join { node, .. } => check_joiner(input, node),
        Change::Leave { node } => check_alive(input, node),
        Change::Replace { node, by } => {
            check_dead(input, node, "replace")?;
            check_joiner(input, by)
        }
        Change::Remove { node } => check_dead(input, node, "remove"),
        Change::Weight { .. } | Change::Zone { .. } => Ok(()),
    }
}

fn check_joiner(input: &PlannerInput<'_>, name: &Name) -> Result<(), Rejection> {
    let is_down = |&(node, _): &(_, _)| input.liveness(node) == Liveness::Down;
    if input.waiting_named(name).iter().any(is_down) {
        return Err(Rejection::refused(
            format!("{name} is waiting to join but is unreachable"),
            format!("start {name} or check its network connection to the members, then try again"),
        ));
    }
    Ok(())
}

fn check_alive(input: &PlannerInput<'_>, name: &Name) -> Result<(), Rejection> {
    if input.member(name).is_some_and(|(node, _)| !input.is_not_down(node)) {
        return Err(Rejection::refused(
            format!("{name} is down, and a leaving node must stream its own data"),
            format!(
                "start {name} and try again; if it is permanently lost, stage `node replace {name}` \
                 with a waiting node, or `node remove {name}` if there is none {REMOVAL_HELP}"
            ),
        ));
    }
    Ok(())
}

fn check_dead(input: &PlannerInput<'_>, name: &Name, verb: &str) -> Result<(), Rejection> {
    match input.member(name).map(|(node, _)| input.liveness(node)) {
        Some(Liveness::Up) => Err(Rejection::refused(
            format!("{name} is up, and `node {verb}` would treat its data as lost"),
            format!(
                "stage `node leave {name}` to stream its data to the other nodes; if that data cannot \
                 be trusted, stop {name} and try again once it is down {REMOVAL_HELP}"
            ),
        )),
        Some(Liveness::Suspect) => Err(Rejection::refused(
            format!(
                "{name} is suspect but not confirmed down, and `node {verb}` would treat its data as lost"
            ),
            format!(
                "if {name} comes back up, stage `node leave {name}`; if it goes down, try again {REMOVAL_HELP}"
            ),
        )),
        Some(Liveness::Down) | None => Ok(()),
    }
}
