//! Applies a [`Command`] to the cluster metadata.

use shared::error::Failure;
use shared::wire::control::Command;

use super::cluster;
use super::draft::Drafted;
use crate::state::ClusterState;
use crate::view::View;

/// The next version of the metadata, or why the command is refused.
pub(super) fn draft(view: View<'_>, command: &Command) -> Result<Drafted, Failure> {
    let &Command::Configure { version, before, after } = command else {
        return Err(Failure::Malformed { reason: "unsupported command".to_owned() });
    };
    let mut next = view.state().successor(view.base.hash);
    let done = cluster::set(&mut next, before.0, version, after.0)?;
    cluster::tune(&mut next, before.1, after.1)?;
    Ok(Drafted { next, done })
}

/// Whether the metadata shows the command's effect.
pub(super) fn is_applied(state: &ClusterState, command: &Command) -> bool {
    matches!(command, Command::Configure { after, .. } if *after == (cluster::settings(state), state.tuning))
}
