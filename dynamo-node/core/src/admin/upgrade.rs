//! Finishes a rolling upgrade by raising the protocol version in the cluster metadata.
//!
//! Until then the cluster uses only features of the older protocol. Afterwards an older release can neither
//! join nor open a member's store.

use dynamo_types::error::Failure;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::protocol::Protocol;

use crate::context::Context;
use crate::metadata::{ClusterState, Status};
use crate::view::View;

/// Raises the protocol in the next version, if every member supports it.
pub(super) fn finish(
    cx: &Context<'_>,
    view: View<'_>,
    next: &mut ClusterState,
    to: Protocol,
) -> Result<Done, Failure> {
    if to <= next.protocol {
        let reason =
            format!("the cluster is already at protocol {}; there is no upgrade to finish", next.protocol);
        return Err(Failure::Refused { reason });
    }
    let members = next.members.iter().filter(|(_, member)| member.status != Status::Lost);
    let reasons: Vec<String> =
        members.filter_map(|(&node, member)| blocker(cx, view, node, &member.name, to)).collect();
    if !reasons.is_empty() {
        return Err(Failure::Blocked { reasons });
    }
    next.protocol = to;
    Ok(Done::Set { version: next.version })
}

/// Why this member blocks the upgrade, if it does.
fn blocker(cx: &Context<'_>, view: View<'_>, node: NodeId, name: &Name, to: Protocol) -> Option<String> {
    let program = if node == cx.me.node { Some(&cx.me.program) } else { view.members.programs.get(&node) };
    let Some(Program { version, speaks }) = program else {
        return Some(format!("{name} has not reported its release yet: check that it is up"));
    };
    (*speaks < to).then(|| {
        format!(
            "{name} runs release {version}, which only supports up to protocol {speaks}: upgrade it first"
        )
    })
}

/// The error for a request that needs a newer protocol than the cluster's.
pub(super) fn unfinished(needs: Protocol, protocol: Protocol) -> Failure {
    let reason = format!(
        "this requires protocol {needs}, but the cluster is at protocol {protocol} until its upgrade \
         is finished; nothing was changed: upgrade every node, then run `dynamo-ctl upgrade finish`"
    );
    Failure::Refused { reason }
}

/// Rejects joiners that do not support the cluster's protocol. They could not decode its metadata.
pub(super) fn check_joiners(view: View<'_>, cx: &Context<'_>, changes: &[Change]) -> Result<(), Failure> {
    let state = view.state();
    let joins = |name: &Name| {
        changes.iter().any(|change| match change {
            Change::Join { node, .. } => node == name,
            Change::Replace { by, .. } => by == name,
            _ => false,
        })
    };
    for (_, newcomer, _) in view.members.waiting.iter(cx.now.monotonic) {
        let Some(Program { version, speaks }) = &newcomer.program else { continue };
        if *speaks < state.protocol && joins(&newcomer.name) {
            let reason = format!(
                "{} runs release {version}, which only supports up to protocol {speaks}, but cluster \
                 {} requires protocol {}: upgrade the node first; nothing was changed",
                newcomer.name, state.name, state.protocol
            );
            return Err(Failure::Refused { reason });
        }
    }
    Ok(())
}

/// Describes a running member or joiner whose release is too old to decode the metadata, if there is one.
pub(super) fn outdated_member(view: View<'_>) -> Option<String> {
    let state = view.state();
    let transition = state.transition.as_ref()?;
    let mut running = view.members.programs.iter().filter(|(node, _)| view.members.is_not_down(**node));
    let (&node, Program { version, .. }) = running.find(|(_, program)| program.speaks < state.protocol)?;
    let alternative = match (transition.origin.contains_key(&node), transition.is_cancelled) {
        (true, _) => "",
        (false, true) => ", or stop it",
        (false, false) => ", or stop it and cancel the operation with `op cancel`",
    };
    Some(format!(
        "{} runs release {version}, which does not support protocol {}; upgrade it{alternative}",
        state.name_of(node),
        state.protocol
    ))
}
