//! This node's observations of the members: liveness, responses, distance, backlogs, clocks, addresses and replica states.
//!
//! Membership itself is explicit in the cluster metadata (`metadata`), and is never inferred from these (Dynamo
//! §4.8.1).

pub(crate) mod addresses;
mod backlogs;
mod clocks;
mod departure;
mod distances;
mod eras;
pub(crate) mod incarnations;
pub(crate) mod liveness;
mod probing;
mod replicas;
mod responses;
mod rivals;
mod send_times;
mod service;
mod site_backlog;
mod sync_points;
mod timeouts;
pub(crate) mod unknown_epochs;
pub(crate) mod waiting;

pub(crate) use addresses::Addresses;
pub(crate) use backlogs::Backlogs;
pub(crate) use clocks::Clocks;
pub(crate) use departure::DepartureDrain;
pub(crate) use distances::Distances;
pub(crate) use eras::Eras;
pub(crate) use incarnations::Incarnations;
pub(crate) use liveness::LivenessTable;
pub(crate) use probing::Schedule;
pub(crate) use replicas::{Replicas, Start};
pub(crate) use responses::Responses;
pub(crate) use rivals::Rivals;
pub(crate) use send_times::SendTimes;
pub(crate) use service::MembershipCheck;
pub(crate) use site_backlog::{BACKLOG_MIN, SiteBacklog};
pub(crate) use sync_points::SyncPoints;
pub(crate) use unknown_epochs::UnknownEpochs;
pub(crate) use waiting::WaitingNodes;

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::frame::Traffic;

use crate::context::Context;
use crate::durable::PersistentState;
use crate::interface::effect::{Departure, Service};
use crate::interface::load::Load;
use crate::interface::message::{Backlog, Body, Integrity};
use crate::metadata::ClusterState;
use crate::metadata::consensus::VoterSet;
use crate::time::Instant;

/// The most that a link's backlog adds to a timeout.
const QUEUEING_MAX_MS: u64 = 2_000;

/// What this node observes of all members, itself included.
#[derive(Debug)]
pub(crate) struct Members {
    pub(crate) me: NodeId,
    /// The members of other sites (rule P20).
    pub(crate) remote: BTreeSet<NodeId>,
    /// Caches [`ClusterState::is_site_incomplete`].
    pub(crate) is_site_incomplete: bool,
    /// The members whose metadata has diverged. They count as down.
    pub(crate) diverged: BTreeSet<NodeId>,
    pub(crate) rivals: Rivals,
    pub(crate) service: Service,
    /// The members, including this node, whose votes on the cluster metadata do not count (rule P12).
    pub(crate) without_votes: BTreeSet<NodeId>,
    /// What each peer last reported.
    pub(crate) integrity: BTreeMap<NodeId, Integrity>,
    pub(crate) liveness: LivenessTable,
    pub(crate) distances: Distances,
    pub(crate) backlogs: Backlogs,
    pub(crate) responses: Responses,
    pub(crate) schedule: Schedule,
    pub(crate) send_times: SendTimes,
    pub(crate) replicas: Replicas,
    pub(crate) site_backlog: SiteBacklog,
    pub(crate) clocks: Clocks,
    pub(crate) waiting: WaitingNodes,
    pub(crate) unknown_epochs: UnknownEpochs,
    pub(crate) incarnations: Incarnations,
    pub(crate) eras: Eras,
    pub(crate) sync: SyncPoints,
    /// The reported storage usage of each node, including this one.
    pub(crate) loads: BTreeMap<NodeId, Load>,
    /// The release that each peer reports.
    pub(crate) programs: BTreeMap<NodeId, Program>,
    pub(crate) addresses: Addresses,
    /// `None` unless this node is draining.
    pub(crate) draining_since: Option<Instant>,
    pub(crate) departure: DepartureDrain,
}

impl Members {
    pub(crate) fn new(me: NodeId, persisted: Option<&PersistentState>) -> Self {
        Self {
            me,
            remote: BTreeSet::new(),
            is_site_incomplete: false,
            diverged: BTreeSet::new(),
            rivals: Rivals::default(),
            service: Service::default(),
            without_votes: BTreeSet::new(),
            integrity: BTreeMap::new(),
            liveness: LivenessTable::default(),
            distances: Distances::default(),
            backlogs: Backlogs::default(),
            responses: Responses::default(),
            schedule: Schedule::default(),
            send_times: SendTimes::default(),
            replicas: Replicas::new(me),
            site_backlog: SiteBacklog::default(),
            clocks: Clocks::default(),
            waiting: WaitingNodes::default(),
            unknown_epochs: UnknownEpochs::default(),
            incarnations: Incarnations::new(
                persisted.map_or_default(|persisted| persisted.incarnations.clone()),
            ),
            loads: BTreeMap::new(),
            programs: BTreeMap::new(),
            addresses: Addresses::default(),
            draining_since: None,
            departure: DepartureDrain::default(),
            eras: Eras::new(persisted.map_or(0, |persisted| persisted.era)),
            sync: SyncPoints::default(),
        }
    }

    /// Starts over with the state of every replica, and begins the waits that go with it. Every kind of start uses this.
    pub(crate) fn enter(&mut self, state: &ClusterState, start: Start) {
        self.replicas.begin(state, start);
        if start == Start::Bootstrap {
            return;
        }
        self.site_backlog.begin(state, self.me);
        if start != Start::Restart || state.is_joining(self.me) {
            self.unknown_epochs.begin(state);
        }
    }

    /// Undoes [`Self::enter`] on a joiner that was dismissed.
    pub(crate) fn leave(&mut self) {
        self.replicas = Replicas::new(self.me);
        self.site_backlog = SiteBacklog::default();
        self.sync = SyncPoints::default();
        self.unknown_epochs = UnknownEpochs::default();
        self.liveness = LivenessTable::default();
        self.addresses = Addresses::default();
        self.service = Service::default();
        self.departure = DepartureDrain::default();
    }

    /// This node always counts itself as up.
    pub(crate) fn is_up(&self, node: NodeId) -> bool {
        node == self.me || self.liveness.is_up(node)
    }

    /// Whether requests should wait for a node. That ends well before it is suspected.
    pub(crate) fn is_responsive(&self, node: NodeId) -> bool {
        node == self.me || (self.liveness.is_reachable(node) && !self.responses.is_overdue(node))
    }

    /// Whether a node is unresponsive, or has sent nothing for this long. Recent delays of others postpone the former.
    pub(crate) fn has_been_silent(&self, cx: &Context<'_>, node: NodeId, for_ms: u64) -> bool {
        let now = cx.now.monotonic;
        let silence_ms = self.liveness.silence_ms(node, now).min(now.since_ms(self.schedule.cut_off));
        !self.is_responsive(node) || (node != self.me && silence_ms >= for_ms + self.allowance_ms([node]))
    }

    /// Whether a node is neither unresponsive nor lagging.
    pub(crate) fn is_prompt(&self, node: NodeId) -> bool {
        self.is_responsive(node) && !self.responses.is_lagging(node)
    }

    /// Whether a node is prompt, or has not had the time to connect since this one started.
    pub(crate) fn may_answer_soon(&self, cx: &Context<'_>, node: NodeId) -> bool {
        self.is_prompt(node) || self.liveness.is_expected(cx, node)
    }

    /// Whether another owner should coordinate because this one is an outlier. If most are, none is better.
    pub(crate) fn is_slow_among(&self, node: NodeId, owners: &[NodeId]) -> bool {
        let slow = owners.iter().filter(|&&owner| self.responses.is_outlier(owner));
        self.responses.is_outlier(node) && 2 * slow.count() <= owners.len()
    }

    /// Like [`Self::is_slow_among`], without the verdicts that have outlasted their faults.
    pub(crate) fn is_still_slow_among(&self, cx: &Context<'_>, node: NodeId, owners: &[NodeId]) -> bool {
        let is_slow = |node: NodeId| {
            self.responses.is_outlier(node) && !self.responses.has_recovered(node, cx.now.monotonic)
        };
        is_slow(node) && 2 * owners.iter().filter(|&&owner| is_slow(owner)).count() <= owners.len()
    }

    /// Whether a peer may be running, and about to connect. One of the two nodes has just started, or may have.
    pub(crate) fn may_be_connecting(&self, cx: &Context<'_>, node: NodeId) -> bool {
        let now = cx.now.monotonic;
        let may_have_begun_era = self.eras.began().is_some_and(|began| {
            let age_ms = now.since_ms(began);
            age_ms < cx.config.suspect_after_ms && self.liveness.silence_ms(node, now) > age_ms
        });
        self.liveness.is_expected(cx, node) || (may_have_begun_era && !self.is_up(node))
    }

    /// Orders the candidates for coordinating a key, the best first.
    pub(crate) fn coordinator_rank(&self, node: NodeId, owners: &[NodeId]) -> [bool; 6] {
        [
            !self.is_up(node),
            !self.is_responsive(node),
            self.responses.is_lagging(node),
            self.is_slow_among(node, owners) || self.responses.is_unconfirmed(node),
            self.is_draining(node),
            self.backlogs.is_congested(node),
        ]
    }

    pub(crate) fn set_lacks_votes(&mut self, node: NodeId, lacks_votes: bool) {
        if lacks_votes {
            self.without_votes.insert(node);
        } else {
            self.without_votes.remove(&node);
        }
    }

    /// After a data loss, the partitions that have yet to recover and the members of this site that have yet to respond.
    /// This node may have held a hint of a write whose only other copy is on one of those.
    pub(crate) fn awaited_after_loss(&self) -> u32 {
        let is_local_member = |node: &NodeId| self.liveness.watches(*node) && !self.is_remote(*node);
        let unheard = self.replicas.unheard_since_loss().filter(is_local_member).count();
        self.replicas.without_votes().saturating_add(u32::try_from(unheard).unwrap_or(u32::MAX))
    }

    pub(crate) fn integrity_of(&self, node: NodeId) -> Integrity {
        if node != self.me {
            // A wiped member has no metadata at first, and so cannot know that it has lost anything.
            let is_empty = self.liveness.is_up(node) && self.liveness.version_id_of(node).is_none();
            if is_empty {
                Integrity::Rebuilding
            } else {
                self.integrity.get(&node).copied().unwrap_or_default()
            }
        } else if self.replicas.lacks_data() {
            Integrity::Rebuilding
        } else if self.awaited_after_loss() > 0 {
            Integrity::Abstaining
        } else {
            Integrity::Intact
        }
    }

    /// Whether the members that match could decide a successor of this metadata version.
    pub(crate) fn is_quorum(&self, state: &ClusterState, responds: impl Fn(NodeId) -> bool) -> bool {
        let voters = || state.voters().filter(|&voter| responds(voter));
        let has_lost_votes = |voter: NodeId| self.without_votes.contains(&voter);
        let without_votes = voters().filter(|&voter| has_lost_votes(voter)).count();
        VoterSet::of(state).is_quorum(voters().map(has_lost_votes))
            && state.awaited_joiners(without_votes).all(&responds)
    }

    /// Records the send queue to a peer.
    pub(crate) fn set_backlog(&mut self, node: NodeId, backlog: Backlog, now: Instant) {
        self.backlogs.set(node, backlog, self.round_trip_ms(node), now);
    }

    /// Whether a node is responsive, but such a message could not be sent to it soon.
    pub(crate) fn is_link_full(&self, node: NodeId, traffic: Traffic, bytes: usize) -> bool {
        let refuses = |backlog: Backlog| backlog.refuses(traffic, bytes, self.round_trip_ms(node));
        self.backlogs.of(node).is_some_and(refuses) && self.is_responsive(node)
    }

    /// The longest that a message to a responsive node waits before it is sent.
    pub(crate) fn queueing_ms(&self, node: NodeId) -> u64 {
        match self.backlogs.of(node) {
            Some(backlog) if self.is_responsive(node) => Backlog::longest_ms(backlog),
            _ => 0,
        }
    }

    /// Whether a node should be avoided because it is about to stop. Its responses still count.
    pub(crate) fn is_draining(&self, node: NodeId) -> bool {
        if node != self.me {
            return self.liveness.is_draining(node);
        }
        self.draining_since.is_some() || self.departure.stage() != Departure::Staying
    }

    /// Whether a node has reported less free space than its low-water mark.
    pub(crate) fn is_disk_full(&self, node: NodeId) -> bool {
        self.loads.get(&node).is_some_and(|load| load.free_bytes < load.free_bytes_min)
    }

    /// Whether a node is up and not draining.
    pub(crate) fn is_available(&self, node: NodeId) -> bool {
        self.is_up(node) && !self.is_draining(node)
    }

    /// Records the base round-trip time of a link.
    pub(crate) fn set_round_trip(&mut self, node: NodeId, round_trip_us: u64) {
        self.distances.report(node, round_trip_us);
        self.apply_distances();
    }

    fn apply_distances(&mut self) {
        // A node is judged only once it responds on its present connection.
        let is_judged = |node| self.liveness.is_reachable(node) && !self.responses.is_unconfirmed(node);
        let moved = self.distances.apply(|node| !is_judged(node) || self.responses.is_outlier(node));
        // Their distance was taken for delay.
        for node in moved {
            self.responses.forget(node);
        }
        self.distances.find_farthest(self.liveness.iter().map(|seen| seen.node), &self.remote);
    }

    /// Gives a peer that has restarted a fresh start. It may run another release now.
    pub(crate) fn on_restart(&mut self, node: NodeId) {
        self.programs.remove(&node);
        self.responses.forget(node);
        self.send_times.forget(node);
        self.sync.points.remove(&node);
        self.distances.on_restart(node);
    }

    /// Must be called after every membership change.
    pub(crate) fn on_members_changed(&mut self, state: &ClusterState) {
        let site = state.site_of(self.me);
        self.remote = state.members.keys().copied().filter(|&node| state.site_of(node) != site).collect();
        self.is_site_incomplete = state.is_site_incomplete(self.me);
        self.diverged.retain(|&node| !state.is_lost(node));
        self.without_votes.retain(|node| state.members.contains_key(node));
        self.integrity.retain(|node, _| state.members.contains_key(node));
        self.sync.retain(state);
        self.responses.retain(|node| state.members.contains_key(&node));
        self.apply_distances();
    }

    /// The base round-trip time to a far node; zero for a near or unmeasured one.
    pub(crate) fn round_trip_ms(&self, node: NodeId) -> u64 {
        self.distances.round_trip_ms(node)
    }

    /// Whether a node is at another site, by its distance or by its zone.
    pub(crate) fn is_far(&self, node: NodeId) -> bool {
        self.round_trip_ms(node) > 0 || self.is_remote(node)
    }

    /// Whether local quorums leave a node out. Only the zone decides, since sites can be close together.
    pub(crate) fn is_remote(&self, node: NodeId) -> bool {
        self.remote.contains(&node)
    }

    pub(crate) fn has_remote(&self) -> bool {
        !self.remote.is_empty()
    }

    /// Like [`Self::farthest_ms`], for the members that a plain request may wait for.
    pub(crate) fn quorum_rtt_ms(&self) -> u64 {
        self.distances.quorum_rtt_ms()
    }

    /// The round-trip time to the farthest member; zero on a LAN.
    pub(crate) fn farthest_ms(&self) -> u64 {
        self.distances.farthest_ms()
    }

    /// What distance adds to a timeout for the responses of these nodes: one round trip, and one more for a lost packet.
    pub(crate) fn allowance_ms(&self, nodes: impl IntoIterator<Item = NodeId>) -> u64 {
        if self.farthest_ms() == 0 {
            return 0;
        }
        2 * nodes.into_iter().map(|node| self.round_trip_ms(node)).max().unwrap_or(0)
    }

    /// What distance, send queues and recent delays add to a timeout for the responses of these nodes.
    pub(crate) fn measured_delay_ms(&self, nodes: impl IntoIterator<Item = NodeId>) -> u64 {
        let of = |node| 2 * self.round_trip_ms(node) + (2 * self.queueing_ms(node)).min(QUEUEING_MAX_MS);
        let is_idle_lan = self.farthest_ms() == 0 && self.backlogs.is_empty();
        self.responses.jitter_ms()
            + if is_idle_lan { 0 } else { nodes.into_iter().map(of).max().unwrap_or(0) }
    }

    /// Polls each live member until it holds no hints for this node (rule P7).
    pub(crate) fn request_hint_counts(&mut self, cx: &mut Context<'_>) {
        self.replicas.settle_refusals(cx, self.liveness.up().filter(|node| !self.remote.contains(node)));
        if self.replicas.peers.is_time_to_ask(cx.now.monotonic, cx.config.retry_after_ms) {
            let is_gone = |node| !self.remote.contains(&node) || !self.liveness.is_not_down(node);
            self.site_backlog.give_up(cx.now.monotonic, is_gone);
            for member in self.liveness.up() {
                if self.site_backlog.awaited.contains_key(&member) {
                    let incarnation = cx.ids.incarnation();
                    cx.send(member, Body::AskHints { incarnation });
                } else {
                    self.replicas.peers.request(cx, member);
                }
            }
        }
    }

    /// Asks owners for the purge epochs that this node does not know yet (rule P9).
    pub(crate) fn request_epochs(&mut self, cx: &mut Context<'_>, state: &ClusterState) {
        self.unknown_epochs.tick(cx, state, &self.liveness);
    }

    /// Handles a response to such a request, and returns the epochs to adopt. `None` for any other message.
    pub(crate) fn on_epochs(
        &mut self,
        state: &ClusterState,
        from: NodeId,
        body: &Body,
    ) -> Option<Vec<(PartitionId, u64)>> {
        let is_intact = self.integrity.get(&from) == Some(&Integrity::Intact);
        self.unknown_epochs.on_message(state, &self.liveness, self.me, is_intact, body)
    }

    /// Whether a node is up or suspect.
    pub(crate) fn is_not_down(&self, node: NodeId) -> bool {
        node == self.me || self.liveness.is_not_down(node)
    }
}
