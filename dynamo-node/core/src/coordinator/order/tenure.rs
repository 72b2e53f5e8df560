//! Takes a partition over, and gives it up again.
//!
//! A majority of the owners promises a new epoch, and names the earlier coordinators. Those are then asked to finish
//! their writes. That is a courtesy, which spares them an unknown outcome: the order rests on the replicas' fence alone.
//!
//! Until a cluster has protocol 8, nodes know no epochs. All members of the site are then asked, and nothing fences.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::POLL_MS;
use super::candidates::{has_majority, is_active};
use super::queue::Kind;
use crate::context::Context;
use crate::coordinator::silence::Silence;
use crate::interface::message::{Body, Epoch, Turn};
use crate::ring::phase::majority_of;
use crate::time::Instant;
use crate::view::View;

/// This node's right to coordinate one partition.
#[derive(Debug)]
pub(super) struct Tenure {
    partition: PartitionId,
    stage: Stage,
    /// The nodes that may still be writing.
    predecessors: BTreeSet<NodeId>,
    /// The nodes that wait for this one to finish, with the numbers of their epochs.
    successors: BTreeMap<NodeId, u64>,
    /// When the first of them asked.
    recalled: Instant,
    /// Since when this node has expected the first of them.
    outbid: Option<Instant>,
    /// The highest number seen.
    highest: u64,
    /// When the last takeover ended. No other node has coordinated since.
    pub(super) since: Instant,
    /// Whether that takeover left a predecessor behind, which may hold a write that it never replicated.
    pub(super) is_forced: bool,
    /// Until then, this node leaves its clients' writes to others. It cannot reach the node that fenced it, so the two would take no turns.
    pub(super) yields_until: Instant,
}

#[derive(Debug)]
enum Stage {
    Idle,
    /// These owners have promised.
    Preparing(Takeover, BTreeSet<NodeId>),
    Recalling(Takeover),
    Held(u64),
}

#[derive(Debug, Clone, Copy)]
struct Takeover {
    number: u64,
    began: Instant,
    resend_at: Instant,
    /// The newest cluster metadata that a predecessor had. Its writes may depend on that.
    version: u64,
}

/// Which writes may start, and under the epoch with which number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Permit {
    Nothing,
    /// A predecessor seems to have failed. Updates wait until that is certain, since they are likelier to fence one of its own.
    Puts(u64),
    All(u64),
    /// A successor waits for the requests that had queued by this time.
    QueuedBy(u64, Instant),
    /// The writes need no tenure.
    Free,
}

impl Permit {
    pub(super) fn number(self) -> Option<u64> {
        match self {
            Self::Puts(number) | Self::All(number) | Self::QueuedBy(number, _) => Some(number),
            Self::Nothing | Self::Free => None,
        }
    }

    /// Whether a request that has queued since then may start.
    pub(super) fn allows(self, kind: Kind, since: Instant) -> bool {
        match self {
            Self::Nothing => false,
            Self::QueuedBy(_, at) => since <= at,
            Self::Puts(_) => kind == Kind::Put,
            Self::All(_) | Self::Free => true,
        }
    }
}

impl Tenure {
    pub(super) fn new(partition: PartitionId) -> Self {
        Self {
            partition,
            stage: Stage::Idle,
            predecessors: BTreeSet::new(),
            successors: BTreeMap::new(),
            recalled: Instant::default(),
            outbid: None,
            highest: 0,
            since: Instant(u64::MAX),
            is_forced: false,
            yields_until: Instant::default(),
        }
    }

    /// Whether no takeover is under way, by this node or from it.
    pub(super) fn is_settled(&self) -> bool {
        self.takeover().is_none() && self.successors.is_empty() && self.outbid.is_none()
    }

    /// `promised` is the highest number that this node's own replica has promised.
    pub(super) fn permit(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        silence: &Silence,
        promised: u64,
    ) -> Permit {
        match self.stage {
            Stage::Held(number) if let Some(at) = self.closes_at() => Permit::QueuedBy(number, at),
            Stage::Held(number) if number >= promised && self.awaited(cx, view).next().is_none() => {
                Permit::All(number)
            }
            Stage::Recalling(takeover)
                if !self.has_prompt_successor(view, silence)
                    && self.lets_puts_pass(cx, view, silence, takeover) =>
            {
                Permit::Puts(takeover.number)
            }
            _ => Permit::Nothing,
        }
    }

    /// Set while a successor waits. The requests that had queued by then still run, or its newer ones would overtake them.
    pub(super) fn closes_at(&self) -> Option<Instant> {
        (matches!(self.stage, Stage::Held(_)) && !self.successors.is_empty()).then_some(self.recalled)
    }

    /// The number of the epoch under which running writes may continue.
    pub(super) fn number(&self) -> Option<u64> {
        match self.stage {
            Stage::Held(number) | Stage::Recalling(Takeover { number, .. }) => Some(number),
            Stage::Idle | Stage::Preparing(..) => None,
        }
    }

    /// Whether this node's replica has just promised a higher epoch, whose holder is likely to ask for the partition next.
    pub(super) fn awaits_recall(&mut self, cx: &Context<'_>, view: View<'_>, promised: u64) -> bool {
        let now = cx.now.monotonic;
        let is_outbid = matches!(self.stage, Stage::Held(number) if number < promised);
        is_outbid && now.since_ms(*self.outbid.get_or_insert(now)) < handover_ms(view)
    }

    /// Begins a takeover, unless one is under way.
    pub(super) fn take_over(&mut self, cx: &Context<'_>, view: View<'_>, promised: u64) {
        self.outbid = None;
        if self.takeover().is_some() {
            return;
        }
        // The time makes it likely that no owner knows a higher number.
        self.highest = self.highest.max(promised).saturating_add(1).max(cx.cluster_time.0);
        let now = cx.now.monotonic;
        let takeover = Takeover { number: self.highest, began: now, resend_at: now, version: 0 };
        self.since = Instant(u64::MAX);
        if view.state().has_epochs() {
            self.stage = Stage::Preparing(takeover, BTreeSet::new());
        } else {
            let is_neighbour = |&node: &NodeId| node != cx.me.node && !view.members.is_far(node);
            self.predecessors = view.local_members().filter(is_neighbour).collect();
            self.stage = Stage::Recalling(takeover);
        }
    }

    /// Ends a takeover that no request waits for any more, and that may never find its majority.
    pub(super) fn stop_preparing(&mut self) {
        self.outbid = None;
        if matches!(self.stage, Stage::Preparing(..)) {
            self.stage = Stage::Idle;
        }
    }

    pub(super) fn on_promise(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        from: NodeId,
        (number, coordinator): (u64, NodeId),
        predecessors: Vec<NodeId>,
    ) {
        self.highest = self.highest.max(number);
        let Stage::Preparing(takeover, promisers) = &mut self.stage else { return };
        if coordinator == cx.me.node && number == takeover.number {
            promisers.insert(from);
            self.predecessors.extend(predecessors);
        } else if number >= takeover.number {
            self.stage = Stage::Idle;
            self.take_over(cx, view, number);
        }
    }

    /// A replica has rejected a write for an epoch with this number.
    pub(super) fn on_fenced(&mut self, cx: &Context<'_>, view: View<'_>, (successor, node): (u64, NodeId)) {
        self.highest = self.highest.max(successor);
        if self.number().is_some_and(|number| number <= successor) {
            self.stage = Stage::Idle;
            if !view.members.is_prompt(node) {
                self.yields_until = cx.now.monotonic.plus_ms(cx.config.suspect_after_ms);
            }
        }
    }

    pub(super) fn on_recall(&mut self, cx: &Context<'_>, node: NodeId, number: u64) {
        if self.successors.is_empty() {
            self.recalled = cx.now.monotonic;
        }
        self.highest = self.highest.max(number);
        let latest = self.successors.entry(node).or_default();
        *latest = number.max(*latest);
    }

    pub(super) fn on_release(&mut self, view: View<'_>, node: NodeId, number: u64) {
        if let Stage::Recalling(takeover) = &mut self.stage
            && takeover.number == number
        {
            takeover.version = takeover.version.max(view.version_of(node));
            self.predecessors.remove(&node);
        }
    }

    /// Whether this node has waited too long for its predecessors.
    pub(super) fn is_overdue(&self, cx: &Context<'_>) -> bool {
        self.takeover().is_some_and(|own| cx.now.monotonic.since_ms(own.began) >= cx.config.retry_after_ms)
    }

    /// Whether a successor goes before this node's own takeover, if there is one.
    pub(super) fn is_wanted(&self, me: NodeId) -> bool {
        self.successors.iter().any(|(&node, &number)| precedes((number, node), self.takeover(), me))
    }

    /// Lets those successors go. No write may be running.
    pub(super) fn release(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let own = self.takeover();
        let me = cx.me.node;
        let token = view.arc(self.partition).first;
        let goes_first = |&node: &NodeId, number: &mut u64| precedes((*number, node), own, me);
        for (node, number) in self.successors.extract_if(.., goes_first) {
            self.predecessors.insert(node);
            cx.send(node, Body::Turn(Turn::Release { token, number }));
        }
        match &mut self.stage {
            Stage::Recalling(takeover) => takeover.resend_at = cx.now.monotonic,
            Stage::Preparing(..) => {}
            Stage::Idle | Stage::Held(_) => self.stage = Stage::Idle,
        }
    }

    /// Advances the takeover. Returns its number if it has just succeeded.
    pub(super) fn pursue(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Option<u64> {
        self.prepare(cx, view);
        let Stage::Recalling(takeover) = self.stage else { return None };
        if self.is_wanted(cx.me.node) {
            return None;
        }
        let now = cx.now.monotonic;
        let awaited: Vec<NodeId> = self.awaited(cx, view).collect();
        let is_free = awaited.is_empty() && view.state().version >= takeover.version;
        let is_impaired = !awaited.is_empty()
            && now.since_ms(takeover.began) >= handover_ms(view)
            && awaited.iter().all(|&node| has_lasting_fault(cx, view, node));
        if is_free || is_impaired || self.is_overdue(cx) {
            self.is_forced = !self.predecessors.is_empty();
            // Without a fence, an absent predecessor has to be asked when it returns.
            self.predecessors.retain(|node| !view.state().has_epochs() && !awaited.contains(node));
            self.stage = Stage::Held(takeover.number);
            self.since = now;
            return Some(takeover.number);
        }
        if now >= takeover.resend_at {
            let recall = Turn::Recall { token: view.arc(self.partition).first, number: takeover.number };
            awaited.into_iter().for_each(|node| cx.send(node, Body::Turn(recall.clone())));
            self.stage = Stage::Recalling(takeover.sent(now));
        }
        None
    }

    /// Ends a takeover that only lets puts pass, if it would hold up those of a successor. Returns its number, under
    /// which the waiting puts still get a turn.
    pub(super) fn step_back(&mut self, cx: &Context<'_>, view: View<'_>, silence: &Silence) -> Option<u64> {
        let Stage::Recalling(takeover) = self.stage else { return None };
        if !self.has_prompt_successor(view, silence)
            || self.is_wanted(cx.me.node)
            || !self.lets_puts_pass(cx, view, silence, takeover)
        {
            return None;
        }
        self.stage = Stage::Idle;
        Some(takeover.number)
    }

    /// Asks for the promises that are missing, or goes on once there are enough.
    fn prepare(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let Stage::Preparing(takeover, promisers) = &mut self.stage else { return };
        let Some(era) = view.members.eras.current() else { return };
        let now = cx.now.monotonic;
        let owners = view.local_readers(self.partition);
        if owners.iter().filter(|owner| promisers.contains(owner)).count() >= majority_of(owners.len()) {
            self.stage = Stage::Recalling(Takeover { began: now, resend_at: now, ..*takeover });
        } else if now >= takeover.resend_at {
            let epoch = Epoch { era, number: takeover.number };
            let prepare = Turn::Prepare { token: view.arc(self.partition).first, epoch };
            // During a move, a successor may ask only the other list for its predecessors.
            let holders = view.state().placed(self.partition).holders();
            let missing = holders
                .into_iter()
                .filter(|&node| !promisers.contains(&node) && !view.members.is_remote(node));
            missing.for_each(|owner| cx.send(owner, Body::Turn(prepare.clone())));
            *takeover = takeover.sent(now);
        }
    }

    /// The predecessors that are worth waiting for. If most owners seem to have failed, this node is the likelier fault.
    pub(super) fn awaited(&self, cx: &Context<'_>, view: View<'_>) -> impl Iterator<Item = NodeId> {
        self.predecessors.iter().copied().filter(move |&node| {
            let is_misjudged = view.state().has_epochs()
                && view.members.is_not_down(node)
                && !has_majority(cx, view, self.partition);
            let is_connecting = view.state().has_epochs() && view.members.may_be_connecting(cx, node);
            is_misjudged || is_connecting || is_active(cx, view, self.partition, node)
        })
    }

    fn lets_puts_pass(
        &self,
        cx: &Context<'_>,
        view: View<'_>,
        silence: &Silence,
        takeover: Takeover,
    ) -> bool {
        let is_late = cx.now.monotonic.since_ms(takeover.began) >= handover_ms(view);
        let is_lagging = |node| view.members.responses.is_still_lagging(node, cx.now.monotonic);
        let has_failed = |node| silence.is_absent(node) || (is_late && is_lagging(node));
        self.awaited(cx, view).next().is_some() && self.awaited(cx, view).all(has_failed)
    }

    fn has_prompt_successor(&self, view: View<'_>, silence: &Silence) -> bool {
        self.successors.keys().any(|&node| view.members.is_prompt(node) && !silence.is_silent(node))
    }

    fn takeover(&self) -> Option<Takeover> {
        match self.stage {
            Stage::Preparing(takeover, _) | Stage::Recalling(takeover) => Some(takeover),
            Stage::Idle | Stage::Held(_) => None,
        }
    }
}

impl Takeover {
    fn sent(self, now: Instant) -> Self {
        Self { resend_at: now.plus_ms(POLL_MS + now.since_ms(self.began) / 2), ..self }
    }
}

/// How long a healthy node takes to finish its writes and release a partition.
pub(super) fn handover_ms(view: View<'_>) -> u64 {
    POLL_MS + view.members.responses.write_jitter_ms()
}

/// Updates outlast a brief stall of their coordinator's disk.
fn has_lasting_fault(cx: &Context<'_>, view: View<'_>, node: NodeId) -> bool {
    let responses = &view.members.responses;
    responses.is_still_lagging(node, cx.now.monotonic)
        && responses
            .outlier(node, cx.now.monotonic)
            .is_some_and(|outlier| outlier.since_ms >= cx.config.suspect_after_ms)
}

fn precedes(other: (u64, NodeId), own: Option<Takeover>, me: NodeId) -> bool {
    own.is_none_or(|own| other < (own.number, me))
}
