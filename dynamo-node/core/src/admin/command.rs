//! Applies a [`Command`] to the cluster metadata. A new metadata command needs an arm in both functions.

use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Author;

use super::{access, buckets, certificates, cluster, staging, upgrade};
use crate::context::Context;
use crate::metadata::ClusterState;
use crate::view::View;

/// Validates a command and applies it to `next`. Returns the response to send once that version is adopted.
///
/// The caller refuses a version that the cluster's protocol cannot encode, so no command has to check that.
pub(super) fn draft(
    cx: &mut Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    author: &Author,
    command: &Command,
) -> Result<Done, Failure> {
    let version = next.version;
    Ok(match command {
        Command::Stage(new) => {
            Done::Staged { version, numbers: staging::stage(cx, view, next, author, new)? }
        }
        Command::Clear { numbers } => Done::Cleared { version, numbers: staging::clear(next, numbers)? },
        Command::Commit(commit) => {
            let operation = staging::commit(cx, view, next, author, commit)?;
            Done::Committed { version: next.version, operation }
        }
        &Command::Cancel { operation } => {
            next.cancel(operation)?;
            Done::Cancelling { version }
        }
        &Command::Limit { bytes_per_second, partitions_at_once } => {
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
        &Command::Pause { pause } => {
            next.limits.is_paused = pause;
            Done::Set { version }
        }
        Command::ConfigureBucket { name, expects, patch } => {
            let (id, is_new) = buckets::set(cx.entropy, next, name, *expects, patch)?;
            if !is_new && next.is_linearizable(id) && !view.state().is_linearizable(id) {
                buckets::check_all_up(view, "become linearizable")?;
            }
            if view.state().has_local_conditions(id) && !next.has_local_conditions(id) {
                buckets::check_all_up(view, "turn off local conditions")?;
            }
            Done::BucketSet { version, id, is_new }
        }
        &Command::DeleteBucket { bucket } => buckets::delete(next, bucket)?,
        Command::SetCluster { before, version, after } => {
            cluster::set(next, before, *version, after, (author, cx.now.wall))?
        }
        Command::Revoke { certificates } => certificates::revoke(next, author, cx.now.wall, certificates)?,
        Command::IssueToken(token) => access::issue(next, author, cx.now.wall, token)?,
        Command::SetToken { name, options } => {
            access::set_options(next, name, access::changed_options(view.state(), name, *options))?
        }
        Command::RevokeToken(name) => access::revoke(next, name)?,
        &Command::FinishUpgrade(to) => upgrade::finish(cx, view, next, to)?,
        Command::Declare(declarations) => {
            next.declarations.clone_from(declarations);
            Done::Set { version }
        }
        Command::AcknowledgeRisks(operations) => {
            next.accepted_risks.retain(|accepted| !operations.contains(&accepted.operation));
            Done::Set { version }
        }
        _ => return Err(Failure::Malformed { reason: "unsupported command".to_owned() }),
    })
}

/// Whether the metadata shows the effect of a command that was drafted as `done`. If not, it is drafted again.
pub(super) fn is_applied(state: &ClusterState, author: &Author, command: &Command, done: &Done) -> bool {
    match (command, done) {
        (Command::Stage(new), Done::Staged { numbers, .. }) => {
            staging::are_staged(state, author, numbers, new)
        }
        (Command::Commit(_), &Done::Committed { operation, .. }) => {
            state.history.iter().any(|change| change.operation == Some(operation))
                || state.operations.iter().any(|ended| ended.id == operation)
        }
        (Command::ConfigureBucket { patch, .. }, &Done::BucketSet { id, is_new, .. }) => {
            buckets::is_set(state, id, is_new, patch)
        }
        (Command::DeleteBucket { bucket }, _) => state.retired.contains_key(bucket),
        (Command::SetCluster { after, .. }, _) => cluster::is_current(state, after),
        (Command::Revoke { certificates }, _) => certificates::are_revoked(state, certificates),
        (Command::IssueToken((hash, ..)), _) => state.access_tokens.contains_key(hash),
        (Command::SetToken { name, options }, _) => {
            access::exists(state, name)
                && state.token_options.get(name).copied().unwrap_or_default()
                    == access::changed_options(state, name, *options)
        }
        (Command::RevokeToken(name), _) => !access::exists(state, name),
        (&Command::FinishUpgrade(to), _) => state.protocol >= to,
        (Command::Declare(declarations), _) => state.declarations == *declarations,
        (Command::AcknowledgeRisks(operations), _) => {
            state.accepted_risks.iter().all(|accepted| !operations.contains(&accepted.operation))
        }
        (Command::Clear { .. }, Done::Cleared { version, numbers }) => {
            // A commit also empties the plan.
            state.ring_version < *version
                && staging::numbers(state).iter().all(|staged| !numbers.contains(staged))
        }
        (&Command::Cancel { operation }, _) => {
            state
                .transition
                .as_ref()
                .is_some_and(|running| running.operation == operation && running.is_cancelled)
                || state
                    .operations
                    .iter()
                    .any(|ended| ended.id == operation && ended.state == OperationState::Cancelled)
        }
        (&Command::Limit { bytes_per_second, partitions_at_once }, _) => {
            bytes_per_second.is_none_or(|bytes| bytes == state.limits.bytes_per_second)
                && partitions_at_once.is_none_or(|count| count == state.limits.partitions_at_once)
        }
        (&Command::Pause { pause }, _) => state.limits.is_paused == pause,
        _ => false,
    }
}
