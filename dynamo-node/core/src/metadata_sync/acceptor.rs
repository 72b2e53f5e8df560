//! The Paxos acceptor for the next metadata version. It syncs each promise and acceptance before responding.

use dynamo_types::id::NodeId;

use super::durable_state::DurableState;
use crate::context::Context;
use crate::interface::message::{Body, KnownVersion};
use crate::interface::pending::AfterSync;
use crate::metadata::consensus::{Answer, Ballot, Base, Consensus, Vote};
use crate::metadata::{ClusterState, VersionId};

/// Handles a prepare or accept. `base` is this node's current version.
pub(crate) fn on_message(
    cx: &mut Context<'_>,
    durable_state: &mut DurableState,
    base: Option<Base>,
    from: NodeId,
    message: Consensus,
) {
    let lost_votes = durable_state.lacks_votes(cx.me.node);
    match message {
        Consensus::Prepare { op, base: asked, ballot } => {
            let Some(vote) = current(durable_state, base, asked) else {
                return refuse(cx, from, Answer::WrongBase { op, version_id: version_id(base) });
            };
            match vote {
                Some(vote) if vote.promised > ballot => {
                    refuse(cx, from, Answer::Preempted { op, promised: vote.promised });
                }
                vote => {
                    let accepted = vote.and_then(|vote| vote.accepted);
                    let answer = Answer::Promise { op, accepted: accepted.clone(), lost_votes };
                    store(cx, durable_state, Vote { base: asked, promised: ballot, accepted }, from, answer);
                }
            }
        }
        Consensus::Accept { op, base: asked, ballot, state } => {
            let Some(vote) = current(durable_state, base, asked) else {
                return refuse(cx, from, Answer::WrongBase { op, version_id: version_id(base) });
            };
            match vote {
                Some(vote) if vote.promised > ballot && !flaw!(cx.config, ignores_ballots) => {
                    refuse(cx, from, Answer::Preempted { op, promised: vote.promised });
                }
                vote => {
                    let is_ordinary = |state: &ClusterState| state.lineage == asked.version_id.lineage;
                    // If the override fails, a majority must still find the value that it may have chosen.
                    let accepted = match vote.and_then(|vote| vote.accepted) {
                        Some(earlier) if is_ordinary(&earlier.1) && !is_ordinary(&state) => Some(earlier),
                        _ => Some((ballot, state)),
                    };
                    let vote = Vote { base: asked, promised: ballot, accepted };
                    store(cx, durable_state, vote, from, Answer::Accepted { op, lost_votes });
                }
            }
        }
        Consensus::Answer(_) => {}
    }
}

/// The highest ballot that this node has promised for the version after this one.
pub(crate) fn promised(durable_state: &DurableState, base: Base) -> Option<Ballot> {
    let vote = durable_state.submitted()?.vote.as_ref()?;
    (vote.base == base).then_some(vote.promised)
}

/// The ballot under which this node has accepted this version.
pub(crate) fn ballot_of(durable_state: &DurableState, state: &ClusterState) -> Option<Ballot> {
    let (ballot, accepted) = durable_state.submitted()?.vote.as_ref()?.accepted.as_ref()?;
    (accepted.version_id() == state.version_id() && **accepted == *state).then_some(*ballot)
}

/// The newest version that this node knows of, including one that is not yet synced.
pub(crate) fn known_version(durable_state: &DurableState, base: Base) -> KnownVersion {
    let persisted = durable_state.submitted();
    let decided = persisted.map_or(base.version_id.version, |persisted| persisted.metadata.state.version);
    let accepted = persisted.and_then(|persisted| persisted.vote.as_ref()?.accepted.as_ref());
    KnownVersion { decided, has_accepted_next: accepted.is_some_and(|(_, state)| state.version > decided) }
}

fn version_id(base: Option<Base>) -> Option<VersionId> {
    base.map(|base| base.version_id)
}

/// This node's vote on the successor of `asked`. The outer `None` means that `asked` is not both the current
/// and the last submitted version.
#[expect(clippy::option_option, reason = "no such base, and no vote on it yet, are two things")]
fn current(durable_state: &DurableState, base: Option<Base>, asked: Base) -> Option<Option<Vote>> {
    let persisted = durable_state.submitted()?;
    let is_ours = base == Some(asked)
        && persisted.metadata.state.version_id() == asked.version_id
        && persisted.eviction_notice.is_none();
    is_ours.then(|| persisted.vote.clone().filter(|vote| vote.base == asked))
}

fn store(cx: &mut Context<'_>, durable_state: &mut DurableState, vote: Vote, to: NodeId, answer: Answer) {
    durable_state.change(cx, |persisted| persisted.vote = Some(vote), AfterSync::Vote { to, answer });
}

/// A refusal promises nothing, and need not be stored.
fn refuse(cx: &mut Context<'_>, to: NodeId, answer: Answer) {
    cx.send(to, Body::Consensus(Consensus::Answer(answer)));
}
