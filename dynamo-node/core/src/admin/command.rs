//! Applies a [`Command`] to the cluster metadata.

use shared::error::Failure;
use shared::wire::admin::Done;
use shared::wire::control::Command;
use shared::wire::plan::Author;

use super::draft::{Drafted, are_staged, stage};
use super::{access, buckets, cluster};
use crate::context::Context;
use crate::state::ClusterState;
use crate::view::View;

/// The next version of the metadata, or why the command is refused.
pub(super) fn draft(
    cx: &mut Context<'_>,
    view: View<'_>,
    author: &Author,
    command: &Command,
) -> Result<Drafted, Failure> {
    let mut next = view.state().successor(view.base.hash);
    let done = match command {
        &Command::Configure { version, before, after } => {
            let done = cluster::set(&mut next, before.0, version, after.0)?;
            cluster::tune(&mut next, before.1, after.1)?;
            done
        }
        Command::SetBucket { name, expects, patch, options } => {
            let done = buckets::set(cx.entropy, &mut next, name, *expects, patch)?;
            if let Done::BucketSet { id, is_new, .. } = done {
                buckets::set_options(&mut next, id, is_new, *options)?;
            }
            done
        }
        Command::SetToken { name, options } => access::set_options(&mut next, name, *options)?,
        Command::StageReplicas { changes, replicas } => {
            let numbers = stage(cx, view, &mut next, author, changes, Some(*replicas))?;
            Done::Staged { version: next.version, numbers }
        }
        _ => return Err(Failure::Malformed { reason: "unsupported command".to_owned() }),
    };
    Ok(Drafted { next, done })
}

/// Whether the metadata shows the effect of a command that was drafted as `done`.
pub(super) fn is_applied(state: &ClusterState, author: &Author, command: &Command, done: &Done) -> bool {
    match (command, done) {
        (Command::Configure { after, .. }, _) => *after == (cluster::settings(state), state.tuning),
        (Command::SetBucket { patch, options, .. }, &Done::BucketSet { id, is_new, .. }) => {
            let current = state.options_of(id);
            buckets::is_set(state, id, is_new, patch) && (is_new || options.apply(current) == current)
        }
        (Command::SetToken { name, options }, _) => {
            access::exists(state, name)
                && state.token_options.get(name).copied().unwrap_or_default() == *options
        }
        (Command::StageReplicas { changes, replicas }, Done::Staged { numbers, .. }) => {
            are_staged(state, author, numbers, changes)
                && state.replication.staged.as_ref().is_some_and(|staged| {
                    (Some(&staged.number), staged.replicas, &staged.author)
                        == (numbers.last(), *replicas, author)
                })
        }
        _ => false,
    }
}
