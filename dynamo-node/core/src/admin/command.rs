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
                if !is_new && next.is_linearizable(id) && !view.state().is_linearizable(id) {
                    buckets::check_conversion(view.state(), id)?;
                    check_all_up(view)?;
                }
            }
            done
        }
        Command::SetToken { name, options } => {
            access::set_options(&mut next, name, access::changed_options(view.state(), name, *options))?
        }
        Command::IssueToken((hash, grant, options)) => {
            access::issue(&mut next, author, cx.now.wall, &(*hash, grant.clone()))?;
            access::set_options(&mut next, &grant.name, *options)?
        }
        Command::StageReplicas { changes, replicas } => {
            let numbers = stage(cx, view, &mut next, author, changes, Some(*replicas))?;
            Done::Staged { version: next.version, numbers }
        }
        _ => return Err(Failure::Malformed { reason: "unsupported command".to_owned() }),
    };
    Ok(Drafted { next, done })
}

/// A member that misses the conversion of a bucket would go on accepting plain writes.
fn check_all_up(view: View<'_>) -> Result<(), Failure> {
    let away = view.state().members.iter().find(|(node, _)| !view.members.is_up(**node));
    away.map_or(Ok(()), |(_, member)| {
        let name = &member.name;
        let reason = format!("a bucket cannot become linearizable while {name} is unreachable; nothing was changed: retry when all nodes are up");
        Err(Failure::Refused { reason })
    })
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
                && state.token_options.get(name).copied().unwrap_or_default()
                    == access::changed_options(state, name, *options)
        }
        (Command::IssueToken((hash, ..)), _) => state.access_tokens.contains_key(hash),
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
