//! Raises metadata that is older than [`Protocol::OLDEST_LIVE`], under which this release does not serve (rule P12).
//!
//! Its hash is agreed by consensus, so no node can migrate it alone. Unlike `upgrade finish`, this needs only a majority.
//!
//! - Once a majority of the voters is in that state, they propose protocol 7 in turn. Nodes of release 0.7 vote on it, but
//!   do not count towards that majority, because their operator may still want to downgrade them.
//! - A node proposes it only after the check for returning nodes, and not on an unconfirmed override. Lost nodes could
//!   otherwise fork the metadata.
//! - The node accepts only `upgrade finish`, plans, and the command that repeats a blocking change.
//! - It ignores the probes of 0.7 nodes, so that their requests do not wait for it.

use dynamo_types::id::NodeId;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::Command;

use crate::context::Context;
use crate::durable::NodeIdentity;
use crate::metadata::ClusterState;
use crate::time::Instant;
use crate::view::View;

/// How long a voter leaves to each one before it, so that they do not all propose at once.
const TURN_MS: u64 = 500;

/// Proposes the upgrade.
#[derive(Debug, Default)]
pub(crate) struct RequiredUpgrade {
    possible_since: Option<Instant>,
}

impl RequiredUpgrade {
    /// Drafts the version with the raised protocol, if it is this node's turn.
    pub(crate) fn tick(&mut self, cx: &Context<'_>, view: View<'_>) -> Option<ClusterState> {
        if !is_possible(cx.me, view) {
            self.possible_since = None;
            return None;
        }
        let now = cx.now.monotonic;
        let since = *self.possible_since.get_or_insert(now);
        let turn = waiting_voters(cx.me, view).position(|voter| voter == cx.me.node)?;
        if now < since.plus_ms(TURN_MS * turn as u64) {
            return None;
        }
        Some(ClusterState { protocol: Protocol::OLDEST_LIVE, ..view.state().successor(view.base.hash) })
    }
}

/// Whether a release serves under older metadata, and so may still be downgraded by its operator.
pub(crate) fn serves_old_metadata(program: &Program) -> bool {
    program.speaks <= Protocol::OLDEST_LIVE
}

/// The reachable voters that serve nothing until the upgrade.
fn waiting_voters<'a>(me: &'a NodeIdentity, view: View<'a>) -> impl Iterator<Item = NodeId> + 'a {
    view.state().voters().filter(move |&voter| {
        let program = if voter == me.node { Some(&me.program) } else { view.members.programs.get(&voter) };
        view.reaches(voter) && program.is_some_and(|program| !serves_old_metadata(program))
    })
}

/// Whether the members can upgrade by themselves.
pub(crate) fn is_possible(me: &NodeIdentity, view: View<'_>) -> bool {
    waiting_voters(me, view).count() >= view.state().majority() && view.reaches_quorum()
}

/// Whether a command can help: it finishes the upgrade, or removes the members that stand in its way.
pub(super) fn is_way_out(command: &Command) -> bool {
    matches!(
        command,
        Command::FinishUpgrade(_) | Command::Stage(_) | Command::Clear { .. } | Command::Commit(_)
    )
}

/// Says why this node does not serve, and what to do. `blocker` describes an undecided change that must be settled first.
pub(crate) fn explain(me: &NodeIdentity, view: View<'_>, blocker: Option<String>) -> String {
    let state = view.state();
    let way_out = match blocker {
        Some(blocker) => format!("{blocker}. To export it, start the previous release again"),
        None if is_possible(me, view) => "the members are upgrading it; try again".to_owned(),
        None => format!(
            "if the other members run release 0.7, run `dynamo-ctl upgrade finish`; otherwise start this release on a \
             majority of the members ({} of {} run it); if the others are lost for good, run `dynamo-ctl plan commit \
             --without-majority`",
            waiting_voters(me, view).filter(|voter| !view.members.without_votes.contains(voter)).count(),
            state.voters().count()
        ),
    };
    format!(
        "{} serves no requests and has changed no data, because cluster {} is at protocol {} and release {} needs \
         protocol {}: {way_out}",
        me.name,
        state.name,
        state.protocol,
        me.program.version,
        Protocol::OLDEST_LIVE
    )
}
