//! Queues this node's proposals to change the cluster metadata, and runs them through consensus one at a
//! time.
//!
//! They come from administrators and from the rebalance coordinator. A proposal that loses is drafted again
//! on the winning version, which may make it redundant or invalid. So one of two conflicting administrators
//! gets an error (rule P12).

use std::collections::VecDeque;
use std::sync::Arc;

use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::admin::{Commit, Done};
use shared::wire::control::Command;
use shared::wire::plan::Author;

use super::{command, upgrade};
use crate::context::Context;
use crate::effect::{Notice, Reply};
use crate::ids::CallId;
use crate::message::{Body, Delta};
use crate::metadata::proposer::{Proposer, Verdict};
use crate::metadata::storage_id::VoterSet;
use crate::state::consensus::{Answer, Ballot, Base};
use crate::state::{ClusterMetadata, ClusterState, VersionId};
use crate::time::Instant;
use crate::view::View;

/// How many times a proposal is redrafted on a newer version before it fails with a conflict.
const ATTEMPTS_MAX: usize = 20;

/// The maximum number of queued commands.
const QUEUED_MAX: usize = 64;

/// How long a losing proposal waits for the winning version to arrive.
const CATCH_UP_MS: u64 = 50;

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a node has few")]
enum Proposal {
    Command {
        call: CallId,
        author: Author,
        command: Command,
        tried: Vec<Attempt>,
    },
    /// An internal change, such as a step of a ring change. `warning` is the warning to log if it gets no
    /// majority.
    Step {
        warning: &'static str,
    },
}

/// A version that was proposed for a request. It may be decided even if the attempt failed, since another
/// proposer can complete it.
#[derive(Debug, Clone)]
struct Attempt {
    version: Base,
    done: Done,
}

/// The proposal that is running through consensus.
#[derive(Debug)]
struct ActiveProposal {
    proposal: Proposal,
    /// The proposed version and its response. `None` for an internal change.
    tried: Option<Attempt>,
    proposer: Proposer,
}

/// A response that is held until this node adopts the decided version.
#[derive(Debug)]
struct PendingReply {
    call: CallId,
    done: Done,
    version_id: VersionId,
}

/// The proposal queue.
#[derive(Debug, Default)]
pub(crate) struct Proposals {
    queue: VecDeque<Proposal>,
    active: Option<ActiveProposal>,
    waiting: Vec<PendingReply>,
    /// The versions that this node adopted most recently.
    recent_versions: VecDeque<Base>,
    not_before: Instant,
}

/// Exceeds the number of versions that can be adopted during one proposal.
const RECENT_VERSIONS_MAX: usize = 256;

/// A decided version, which the caller must persist.
pub(crate) type Decision = Arc<ClusterMetadata>;

impl Proposals {
    /// Queues an administrator's request.
    pub(crate) fn submit(&mut self, cx: &mut Context<'_>, call: CallId, author: Author, command: Command) {
        // Without a majority, each command ahead of an override would first have to time out.
        let is_override = matches!(command, Command::Commit(Commit { without_majority: Some(_), .. }));
        if self.queue.len() >= QUEUED_MAX + usize::from(is_override) {
            let node = cx.name();
            return cx.reply(call, Reply::Command(Err(Failure::Busy { node })));
        }
        let place = if is_override { 0 } else { self.queue.len() };
        self.queue.insert(place, Proposal::Command { call, author, command, tried: Vec::new() });
    }

    /// Proposes an internal change, unless the queue is busy. `warning` is the warning to log if it gets no
    /// majority.
    pub(crate) fn step(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        above: Option<Ballot>,
        next: ClusterState,
        warning: &'static str,
    ) {
        if self.is_idle() && cx.now.monotonic >= self.not_before {
            let proposer = Proposer::begin(cx, view.base, VoterSet::of(view.state()), above, next);
            self.active =
                Some(ActiveProposal { proposal: Proposal::Step { warning }, tried: None, proposer });
        }
    }

    /// Whether no proposal is running or queued.
    pub(crate) fn is_idle(&self) -> bool {
        self.active.is_none() && self.queue.is_empty()
    }

    /// Resends unanswered messages, and starts the next proposal. `above` is the highest ballot that this
    /// node has promised.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>, above: Option<Ballot>) {
        if let Some(active) = &mut self.active
            && let Some(verdict) = active.proposer.tick(cx, view.base)
        {
            self.end(cx, view, verdict);
        }
        while self.active.is_none()
            && cx.now.monotonic >= self.not_before
            && let Some(proposal) = self.queue.pop_front()
        {
            self.begin(cx, view, above, proposal);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let active = self.active.as_ref().map(|active| active.proposer.deadline());
        active.or_else(|| (!self.queue.is_empty()).then_some(self.not_before))
    }

    /// Handles an acceptor's response. Returns the version if it is now decided.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        answer: Answer,
    ) -> Option<Decision> {
        let active = self.active.as_mut()?;
        let verdict = active.proposer.on_message(cx, from, answer)?;
        self.end(cx, view, verdict)
    }

    /// Responds to the requests that were waiting for this node to adopt `base`.
    pub(crate) fn metadata_changed(&mut self, cx: &mut Context<'_>, base: Base) {
        let version_id = base.version_id;
        self.recent_versions.push_back(base);
        if self.recent_versions.len() > RECENT_VERSIONS_MAX {
            self.recent_versions.pop_front();
        }
        let is_due = |waiting: &mut PendingReply| {
            version_id == waiting.version_id
                || (version_id.lineage == waiting.version_id.lineage
                    && version_id.version > waiting.version_id.version)
        };
        for waiting in self.waiting.extract_if(.., is_due) {
            cx.reply(waiting.call, Reply::Command(Ok(waiting.done)));
        }
    }

    fn begin(&mut self, cx: &mut Context<'_>, view: View<'_>, above: Option<Ballot>, proposal: Proposal) {
        let Proposal::Command { call, author, command, tried } = &proposal else { return };
        let was_decided = |tried: &&Attempt| self.was_decided(view.state(), author, command, tried);
        if let Some(decided) = tried.iter().find(was_decided) {
            return cx.reply(*call, Reply::Command(Ok(decided.done.clone())));
        }
        let mut next = view.state().successor(view.base.hash);
        let done = match command::draft(cx, view, &mut next, author, command) {
            Ok(done) => done,
            Err(failure) => return cx.reply(*call, Reply::Command(Err(failure))),
        };
        let (needs, hash) = next.protocol_and_hash();
        if needs > next.protocol {
            return cx.reply(*call, Reply::Command(Err(upgrade::unfinished(needs, next.protocol))));
        }
        let mut voter_set = VoterSet::of(view.state());
        if let Command::Commit(Commit { without_majority: Some(_), .. }) = command {
            // An override needs every reachable voter. A majority of only those would guarantee nothing.
            let voters = &mut voter_set.voters;
            voters.retain(|&voter| view.members.is_up(voter) && next.members.contains_key(&voter));
            if voters.is_empty() {
                voters.extend(next.voters().filter(|&joiner| view.members.is_up(joiner)));
            }
            voter_set.needed = voters.len();
        }
        let tried = Attempt { version: Base { version_id: next.version_id(), hash }, done };
        let proposer = Proposer::begin(cx, view.base, voter_set, above, next);
        self.active = Some(ActiveProposal { proposal, tried: Some(tried), proposer });
    }

    fn end(&mut self, cx: &mut Context<'_>, view: View<'_>, verdict: Verdict) -> Option<Decision> {
        let ActiveProposal { proposal, tried, .. } = self.active.take()?;
        match verdict {
            Verdict::Decided { state, is_own } => {
                let version_id = state.version_id();
                let metadata = Arc::new(ClusterMetadata {
                    state: Arc::unwrap_or_clone(state),
                    secret: view.metadata.secret.clone(),
                });
                send_to_members(cx, view, &metadata);
                if must_stay_until_delivered(view.state(), &metadata.state, cx.me.node) {
                    // Repeat the step, which finds and resends this version, until a member reports that it
                    // has it.
                    self.not_before = cx.now.monotonic.plus_ms(cx.config.gossip_interval_ms);
                    self.requeue(cx, proposal, tried);
                    return None;
                }
                match (is_own, proposal, tried) {
                    (true, Proposal::Command { call, .. }, Some(Attempt { done, .. })) => {
                        self.waiting.push(PendingReply { call, done, version_id });
                    }
                    (false, proposal, tried) => self.requeue(cx, proposal, tried),
                    _ => {}
                }
                Some(metadata)
            }
            Verdict::Superseded => {
                self.requeue(cx, proposal, tried);
                None
            }
            Verdict::NoMajority { silent, lost_votes: wiped, needed, voters } => {
                let name = |node: &NodeId| view.state().name_of(*node);
                let describe =
                    |node: &NodeId| format!("{} (lost its voting state with its data)", name(node));
                let silent: Vec<String> = silent.iter().map(name).chain(wiped.iter().map(describe)).collect();
                let failure = Failure::NoMajority {
                    needed: u32::try_from(needed).unwrap_or(u32::MAX),
                    voters: u32::try_from(voters).unwrap_or(u32::MAX),
                    silent: silent.join(", "),
                };
                match proposal {
                    Proposal::Command { call, .. } => cx.reply(call, Reply::Command(Err(failure))),
                    Proposal::Step { warning } => {
                        cx.publish(Notice::Warning(format!("{warning}: {failure}")));
                    }
                }
                None
            }
        }
    }

    /// Requeues a losing request, to be redrafted on the winning version. Internal changes are recomputed
    /// anyway.
    fn requeue(&mut self, cx: &mut Context<'_>, proposal: Proposal, last: Option<Attempt>) {
        let Proposal::Command { call, author, command, mut tried } = proposal else { return };
        self.not_before = cx.now.monotonic.plus_ms(CATCH_UP_MS);
        tried.extend(last);
        if tried.len() >= ATTEMPTS_MAX {
            let reason =
                "too many concurrent changes to the cluster metadata; nothing was changed, try again"
                    .to_owned();
            return cx.reply(call, Reply::Command(Err(Failure::Conflict { reason })));
        }
        self.queue.push_front(Proposal::Command { call, author, command, tried });
    }

    /// Whether another proposer completed this attempt: this node adopted its version, or the current version
    /// is its child or shows its effect.
    fn was_decided(&self, state: &ClusterState, author: &Author, command: &Command, tried: &Attempt) -> bool {
        state.parent == tried.version.hash
            || self.recent_versions.contains(&tried.version)
            || command::is_applied(state, author, command, &tried.done)
    }
}

/// Sends a decided version to all members, which is how a joiner learns of its admission. Gossip covers lost
/// messages.
fn send_to_members(cx: &mut Context<'_>, view: View<'_>, metadata: &Arc<ClusterMetadata>) {
    let (before, after) = (&view.state().members, &metadata.state.members);
    let me = cx.me.node;
    for (&node, member) in after.iter().filter(|(node, _)| **node != me) {
        if !before.contains_key(&node) {
            cx.effects.push(crate::effect::Effect::SetAddress(node, member.address));
        }
        let delta = Delta { metadata: Some(Arc::clone(metadata)), actors: Vec::new() };
        cx.send(node, Body::Delta(delta));
    }
}

/// Whether a version that removes this node could be lost with its messages: nodes that have left neither vote nor gossip, so
/// the others may be unable to decide it again.
fn must_stay_until_delivered(state: &ClusterState, next: &ClusterState, me: NodeId) -> bool {
    !next.members.contains_key(&me) && next.lineage == state.lineage
}

/// Identifies a metadata version for consensus.
pub(crate) fn base_of(metadata: &ClusterMetadata) -> Base {
    Base { version_id: metadata.state.version_id(), hash: metadata.state.hash() }
}
