//! Validates changes before they are staged. Earlier changes are only checked for whether they still apply.

use shared::error::Failure;
use shared::id::Name;
use shared::quorum::Quorum;
use shared::wire::look::Liveness;
use shared::wire::plan::Change;

use super::draft::Draft;
use super::ground::Ground;
use super::rejection::{Rejection, WAYS_TO_LEAVE};

const UNDONE: &str = "nothing was staged";

/// [`check`] with a new replication factor, which takes the place of the staged one in `ground`.
pub(crate) fn check_with(
    ground: &mut Ground<'_>,
    staged: &[Change],
    new: &[Change],
    replicas: Option<u8>,
) -> Result<(), Failure> {
    if let Some(n) = replicas {
        check_replicas(ground, n).map_err(|rejection| rejection.into_failure(UNDONE))?;
        ground.replicas = replicas;
    }
    check(ground, staged, new)
}

fn check_replicas(ground: &Ground<'_>, n: u8) -> Result<(), Rejection> {
    if ground.quorum.resized(n).is_err() {
        return Err(Rejection::refused(
            format!("invalid replication factor {n}: must be between 1 and {}", Quorum::N_MAX),
            "3 suits most clusters",
        ));
    }
    let is_uniform = ground.lists.values().all(|rules| rules.n == n);
    if n == ground.quorum.n() && is_uniform && ground.moving.is_none() {
        let hint = ground.replicas.map_or_else(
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
/// [`Failure::Conflict`] if a change conflicts with the current state, [`Failure::Refused`] if it is not
/// allowed.
pub(super) fn check(ground: &Ground<'_>, staged: &[Change], new: &[Change]) -> Result<(), Failure> {
    Draft::of(ground, staged.iter()).map_err(|rejection| {
        rejection
            .into_failure("an earlier staged change is no longer valid, so nothing was staged on top of it")
    })?;
    Draft::of(ground, staged.iter().chain(new))
        .and_then(Draft::validated)
        .map_err(|rejection| rejection.into_failure(UNDONE))?;
    new.iter()
        .try_for_each(|change| check_liveness(ground, change))
        .map_err(|rejection| rejection.into_failure(UNDONE))
}

/// Joining and leaving nodes must not be down. Replaced and removed nodes must be.
fn check_liveness(ground: &Ground<'_>, change: &Change) -> Result<(), Rejection> {
    match change {
        Change::Join { node, .. } => check_newcomer(ground, node),
        Change::Leave { node } => check_alive(ground, node),
        Change::Replace { node, by } => {
            check_dead(ground, node, "replace")?;
            check_newcomer(ground, by)
        }
        Change::Remove { node } => check_dead(ground, node, "remove"),
        Change::Weight { .. } | Change::Zone { .. } => Ok(()),
    }
}

fn check_newcomer(ground: &Ground<'_>, name: &Name) -> Result<(), Rejection> {
    let is_down = |&(node, _): &(_, _)| ground.liveness(node) == Liveness::Down;
    if ground.newcomers(name).iter().any(is_down) {
        return Err(Rejection::refused(
            format!("{name} is waiting to join but is unreachable"),
            format!("start {name} or check its network connection to the members, then try again"),
        ));
    }
    Ok(())
}

fn check_alive(ground: &Ground<'_>, name: &Name) -> Result<(), Rejection> {
    if ground.member(name).is_some_and(|(node, _)| !ground.is_not_down(node)) {
        return Err(Rejection::refused(
            format!("{name} is down, and a leaving node must stream its own data"),
            format!(
                "start {name} and try again; if it is permanently lost, stage `node replace {name}` \
                 with a waiting node, or `node remove {name}` if there is none {WAYS_TO_LEAVE}"
            ),
        ));
    }
    Ok(())
}

fn check_dead(ground: &Ground<'_>, name: &Name, verb: &str) -> Result<(), Rejection> {
    match ground.member(name).map(|(node, _)| ground.liveness(node)) {
        Some(Liveness::Up) => Err(Rejection::refused(
            format!("{name} is up, and `node {verb}` would treat its data as lost"),
            format!(
                "stage `node leave {name}` to stream its data to the other nodes; if that data cannot \
                 be trusted, stop {name} and try again once it is down {WAYS_TO_LEAVE}"
            ),
        )),
        Some(Liveness::Suspect) => Err(Rejection::refused(
            format!(
                "{name} is suspect but not confirmed down, and `node {verb}` would treat its data as lost"
            ),
            format!(
                "if {name} comes back up, stage `node leave {name}`; if it goes down, try again {WAYS_TO_LEAVE}"
            ),
        )),
        Some(Liveness::Down) | None => Ok(()),
    }
}
