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
use shared::wire::admin::{Admin, Commit, Done};
use shared::wire::control::{AdminRequest, Received};
use shared::wire::plan::Author;

use super::draft::{self, Drafted};
use super::{buckets, certificates, cluster, command, upgrade};
use crate::context::Context;
use crate::effect::{Notice, Reply};
use crate::ids::CallId;
use crate::message::{Body, Delta};
use crate::metadata::gossip::farewell;
use crate::metadata::memory::Electorate;
use crate::metadata::proposer::{Proposer, Verdict};
use crate::state::consensus::{Answer, Ballot, Base};
use crate::state::{ClusterState, Declared, Edition};
use crate::time::Instant;
use crate::view::View;

/// How many times a proposal is redrafted on a newer version before it fails with a conflict.
const TRIES_MAX: usize = 20;

/// The maximum number of queued admin requests.
const QUEUED_MAX: usize = 64;

/// How long a losing proposal waits for the winning version to arrive.
const CATCH_UP_MS: u64 = 50;

#[derive(Debug)]
enum Proposal {
    Admin {
        call: CallId,
        author: Author,
        admin: AdminRequest,
        tried: Vec<Tried>,
    },
    /// An internal change, such as a step of a ring change. `without` is the warning to log if it gets no
    /// majority.
    Step {
        without: &'static str,
    },
}

/// A version that was proposed for a request. It may be decided even if the attempt failed, since another
/// proposer can complete it.
#[derive(Debug, Clone)]
struct Tried {
    version: Base,
    done: Done,
}

/// The proposal that is running through consensus.
#[derive(Debug)]
struct Motion {
    proposal: Proposal,
    /// The proposed version and its response. `None` for an internal change.
    tried: Option<Tried>,
    proposer: Proposer,
}

/// A response that is held until this node adopts the decided version.
#[derive(Debug)]
struct Waiting {
    call: CallId,
    done: Done,
    edition: Edition,
}

/// The proposal queue.
#[derive(Debug, Default)]
pub(crate) struct Proposals {
    queue: VecDeque<Proposal>,
    motion: Option<Motion>,
    waiting: Vec<Waiting>,
    /// The versions that this node adopted most recently.
    past: VecDeque<Base>,
    not_before: Instant,
}

/// Exceeds the number of versions that can be adopted during one proposal.
const PAST_MAX: usize = 256;

/// A decided version, which the caller must persist.
pub(crate) type Decision = Arc<Declared>;

impl Proposals {
    /// Queues an administrator's request.
    pub(crate) fn ask(&mut self, cx: &mut Context<'_>, call: CallId, author: Author, admin: AdminRequest) {
        if self.queue.len() >= QUEUED_MAX {
            let node = cx.name();
            return cx.reply(call, Reply::Admin(Err(Failure::Busy { node })));
        }
        self.queue.push_back(Proposal::Admin { call, author, admin, tried: Vec::new() });
    }

    /// Proposes an internal change, unless the queue is busy. `without` is the warning to log if it gets no
    /// majority.
    pub(crate) fn step(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        above: Option<Ballot>,
        next: ClusterState,
        without: &'static str,
    ) {
        if self.is_free() && cx.now.monotonic >= self.not_before {
            let proposer = Proposer::begin(cx, view.base, Electorate::of(view.state()), above, next);
            self.motion = Some(Motion { proposal: Proposal::Step { without }, tried: None, proposer });
        }
    }

    /// Whether no proposal is running or queued.
    pub(crate) fn is_free(&self) -> bool {
        self.motion.is_none() && self.queue.is_empty()
    }

    /// Resends unanswered messages, and starts the next proposal. `above` is the highest ballot that this
    /// node has promised.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>, above: Option<Ballot>) {
        if let Some(motion) = &mut self.motion
            && let Some(verdict) = motion.proposer.tick(cx, view.base)
        {
            self.end(cx, view, verdict);
        }
        while self.motion.is_none()
            && cx.now.monotonic >= self.not_before
            && let Some(proposal) = self.queue.pop_front()
        {
            self.begin(cx, view, above, proposal);
        }
    }

    /// When this module needs its next tick.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let motion = self.motion.as_ref().map(|motion| motion.proposer.deadline());
        motion.or_else(|| (!self.queue.is_empty()).then_some(self.not_before))
    }

    /// Handles an acceptor's response. Returns the version if it is now decided.
    pub(crate) fn hear(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        from: NodeId,
        answer: Answer,
    ) -> Option<Decision> {
        let motion = self.motion.as_mut()?;
        let verdict = motion.proposer.hear(cx, from, answer)?;
        self.end(cx, view, verdict)
    }

    /// Responds to the requests that were waiting for this node to adopt `base`.
    pub(crate) fn entered(&mut self, cx: &mut Context<'_>, base: Base) {
        let edition = base.edition;
        self.past.push_back(base);
        if self.past.len() > PAST_MAX {
            self.past.pop_front();
        }
        let is_due = |waiting: &mut Waiting| {
            edition == waiting.edition
                || (edition.lineage == waiting.edition.lineage && edition.version > waiting.edition.version)
        };
        for waiting in self.waiting.extract_if(.., is_due) {
            cx.reply(waiting.call, Reply::Admin(Ok(waiting.done)));
        }
    }

    fn begin(&mut self, cx: &mut Context<'_>, view: View<'_>, above: Option<Ballot>, proposal: Proposal) {
        let Proposal::Admin { call, author, admin, tried } = &proposal else { return };
        let has_come_true = |tried: &&Tried| self.has_come_true(view.state(), author, admin, tried);
        if let Some(came_true) = tried.iter().find(has_come_true) {
            return cx.reply(*call, Reply::Admin(Ok(came_true.done.clone())));
        }
        let drafted = match admin {
            Received::Base(admin) => draft::draft(cx, view, author, admin),
            Received::Extension(command) => command::draft(cx, view, author, command),
        };
        let drafted = match drafted {
            Ok(drafted) => drafted,
            Err(failure) => return cx.reply(*call, Reply::Admin(Err(failure))),
        };
        let Drafted { next, done } = drafted;
        let (needs, hash) = next.form();
        if needs > next.protocol {
            return cx.reply(*call, Reply::Admin(Err(upgrade::unfinished(needs, next.protocol))));
        }
        let mut electorate = Electorate::of(view.state());
        if let Received::Base(Admin::Commit(Commit { without_majority: Some(_), .. })) = admin {
            // An override needs every reachable voter. A majority of only those would guarantee nothing.
            let voters = &mut electorate.voters;
            voters.retain(|&voter| view.members.is_up(voter) && next.members.contains_key(&voter));
            electorate.needed = voters.len();
        }
        let tried = Tried { version: Base { edition: next.edition(), hash }, done };
        let proposer = Proposer::begin(cx, view.base, electorate, above, next);
        self.motion = Some(Motion { proposal, tried: Some(tried), proposer });
    }

    fn end(&mut self, cx: &mut Context<'_>, view: View<'_>, verdict: Verdict) -> Option<Decision> {
        let Motion { proposal, tried, .. } = self.motion.take()?;
        match verdict {
            Verdict::Decided { state, is_own } => {
                let edition = state.edition();
                let declared = Arc::new(Declared {
                    state: Arc::unwrap_or_clone(state),
                    secret: view.declared.secret.clone(),
                });
                tell_members(cx, view, &declared);
                if must_stay_to_tell(view.state(), &declared.state, cx.me.node) {
                    // Repeat the step, which finds and resends this version, until a member reports that it
                    // has it.
                    self.not_before = cx.now.monotonic.plus_ms(cx.config.gossip_interval_ms);
                    self.again(cx, proposal, tried);
                    return None;
                }
                tell_former_members(cx, view, &declared.state);
                match (is_own, proposal, tried) {
                    (true, Proposal::Admin { call, .. }, Some(Tried { done, .. })) => {
                        self.waiting.push(Waiting { call, done, edition });
                    }
                    (false, proposal, tried) => self.again(cx, proposal, tried),
                    _ => {}
                }
                Some(declared)
            }
            Verdict::Overtaken => {
                self.again(cx, proposal, tried);
                None
            }
            Verdict::NoMajority { silent, forgetful: forgot, needed, voters } => {
                let name = |node: &NodeId| view.state().name_of(*node);
                let forgetful =
                    |node: &NodeId| format!("{} (lost its voting state with its data)", name(node));
                let silent: Vec<String> =
                    silent.iter().map(name).chain(forgot.iter().map(forgetful)).collect();
                let failure = Failure::NoMajority {
                    needed: u32::try_from(needed).unwrap_or(u32::MAX),
                    voters: u32::try_from(voters).unwrap_or(u32::MAX),
                    silent: silent.join(", "),
                };
                match proposal {
                    Proposal::Admin { call, .. } => cx.reply(call, Reply::Admin(Err(failure))),
                    Proposal::Step { without } => {
                        cx.publish(Notice::Warning(format!("{without}: {failure}")));
                    }
                }
                None
            }
        }
    }

    /// Requeues a losing request, to be redrafted on the winning version. Internal changes are recomputed
    /// anyway.
    fn again(&mut self, cx: &mut Context<'_>, proposal: Proposal, last: Option<Tried>) {
        let Proposal::Admin { call, author, admin, mut tried } = proposal else { return };
        self.not_before = cx.now.monotonic.plus_ms(CATCH_UP_MS);
        tried.extend(last);
        if tried.len() >= TRIES_MAX {
            let reason =
                "too many concurrent changes to the cluster metadata; nothing was changed, try again"
                    .to_owned();
            return cx.reply(call, Reply::Admin(Err(Failure::Conflict { reason })));
        }
        self.queue.push_front(Proposal::Admin { call, author, admin, tried });
    }

    /// Whether another proposer completed this attempt: this node adopted its version, or the current version
    /// is its child or shows its effect.
    fn has_come_true(
        &self,
        state: &ClusterState,
        author: &Author,
        admin: &AdminRequest,
        tried: &Tried,
    ) -> bool {
        if state.parent == tried.version.hash || self.past.contains(&tried.version) {
            return true;
        }
        let admin = match admin {
            Received::Base(admin) => admin,
            Received::Extension(command) => return command::is_applied(state, author, command, &tried.done),
        };
        match (&tried.done, admin) {
            (Done::Committed { operation, .. }, _) => {
                state.history.iter().any(|change| change.operation == Some(*operation))
                    || state.operations.iter().any(|ended| ended.id == *operation)
            }
            (Done::Staged { numbers, .. }, Admin::Stage { changes }) => {
                draft::are_staged(state, author, numbers, changes)
            }
            (&Done::BucketSet { id, is_new, .. }, Admin::SetBucket { patch, .. }) => {
                buckets::is_set(state, id, is_new, patch)
            }
            (Done::Set { .. }, &Admin::SetCluster { after, .. }) => cluster::settings(state) == after,
            (Done::Set { .. }, Admin::Revoke { certificates }) => {
                certificates::are_revoked(state, certificates)
            }
            (Done::Set { .. }, Admin::IssueToken((hash, _))) => state.access_tokens.contains_key(hash),
            (Done::Set { .. }, Admin::RevokeToken(name)) => !super::access::exists(state, name),
            (Done::Set { .. }, Admin::FinishUpgrade(to)) => state.protocol >= *to,
            (Done::BucketDeleted { .. }, Admin::DeleteBucket { bucket }) => {
                state.retired.contains_key(bucket)
            }
            _ => false,
        }
    }
}

/// Sends a decided version to all members, which is how a joiner learns of its admission. Gossip covers lost
/// messages.
fn tell_members(cx: &mut Context<'_>, view: View<'_>, declared: &Arc<Declared>) {
    let (before, after) = (&view.state().members, &declared.state.members);
    let me = cx.me.node;
    for (&node, member) in after.iter().filter(|(node, _)| **node != me) {
        if !before.contains_key(&node) {
            cx.effects.push(crate::effect::Effect::Introduce(node, member.address));
        }
        let delta = Delta { declared: Some(Arc::clone(declared)), actors: Vec::new() };
        cx.send(node, Body::Delta(delta));
    }
}

fn tell_former_members(cx: &mut Context<'_>, view: View<'_>, next: &ClusterState) {
    for &node in view.state().members.keys().filter(|node| !next.members.contains_key(node)) {
        cx.send(node, farewell(next, node));
    }
}

/// Whether a version that removes this node would be lost with its messages: nodes that have left neither vote nor gossip, and
/// the voters that stay are too few to decide it again.
fn must_stay_to_tell(state: &ClusterState, next: &ClusterState, me: NodeId) -> bool {
    let staying = state.voters().filter(|voter| next.members.contains_key(voter));
    !next.members.contains_key(&me) && next.lineage == state.lineage && staying.count() < state.majority()
}

/// Identifies a metadata version for consensus.
pub(crate) fn base_of(declared: &Declared) -> Base {
    Base { edition: declared.state.edition(), hash: declared.state.hash() }
}
