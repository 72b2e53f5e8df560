//! The top-level state machine. It routes each input to the module that handles it.
//!
//! `messages` routes peer messages, `completions` store results, and `control` queries and commands. `lifecycle`
//! applies new cluster metadata, and `catch_up` handles missing data. `early` holds requests that are ahead of that
//! metadata. `outsiders` keeps removed nodes out, and `service` and `held` stop this one serving while it may be among them.
//! Gets and puts run in a [`Shard`].

mod catch_up;
mod completions;
mod control;
mod early;
mod held;
mod invariants;
mod lifecycle;
mod messages;
mod outsiders;
mod progress;
mod proposing;
mod service;
mod shard;
mod sync_point;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::status::Counters;

use crate::admin::bootstrap::Bootstrap;
use crate::admin::proposals::witness::Witness;
use crate::admin::proposals::{Proposals, base_of};
use crate::admin::rebalance::Rebalance;
use crate::admin::required_upgrade::RequiredUpgrade;
use crate::anti_entropy::AntiEntropy;
use crate::config::Config;
use crate::context::pacing::Admission;
use crate::context::{Caller, Context};
use crate::coordinator::Coordinator;
use crate::durable::{Durable, EvictionNotice, NodeIdentity, Recovery};
use crate::entropy::Entropy;
use crate::hint::Hints;
use crate::ids::Ids;
use crate::interface::effect::{Effect, Effects, Notice, Reply};
use crate::interface::input::Input;
use crate::interface::message::Body;
use crate::interface::pending::PendingTable;
use crate::metadata::ClusterMetadata;
use crate::metadata::consensus::Base;
use crate::metadata_sync::durable_state::DurableState;
use crate::metadata_sync::gossip::{Gossip, GossipState};
use crate::metadata_sync::learning::Learning;
use crate::metadata_sync::relocation::Relocation;
use crate::metadata_sync::settlement::Settlement;
use crate::metadata_sync::storage_id::StorageIdRegistration;
use crate::peers::{Members, MembershipCheck};
use crate::purge::Purger;
use crate::query::meter::Meter;
use crate::record::row::Row;
use crate::repair::Repairs;
use crate::retire::Retirement;
use crate::store::Ticket;
use crate::time::{Instant, Now, Timestamp};
use crate::transfer::Transfers;
use crate::version::directory::ActorDirectory;

pub use shard::Shard;

/// The minimum tick interval while a module's deadline is stuck in the past. This prevents a busy loop.
const OVERDUE_TICK_MS: u64 = 10;

/// One node of the cluster, as a deterministic state machine without I/O.
///
/// The runtime passes each event to [`Self::handle`], performs the resulting effects, and sends
/// [`Input::Tick`] at [`Self::deadline`].
#[derive(Debug)]
pub struct Node {
    me: NodeIdentity,
    boot: Boot,
    started: Instant,
    /// The time of the last tick, if a deadline was still overdue after it.
    overdue_at: Option<Instant>,
    /// The invariants whose violation has been reported.
    violated: BTreeSet<&'static str>,
    config: Config,
    ids: Ids,
    entropy: Entropy,
    counters: Counters,
    pending: PendingTable,
    admission: Admission,
    local_messages: VecDeque<Body>,
    early_requests: Vec<early::EarlyRequest>,
    corrupt_rows: Vec<Row>,
    metadata: Option<Arc<ClusterMetadata>>,
    base: Option<Base>,
    has_left: bool,
    /// Until when a node that has just left still refuses its peers' requests, instead of ignoring them.
    responds_until: Instant,
    connected: BTreeSet<NodeId>,
    actors: ActorDirectory,
    members: Members,
    durable_state: DurableState,
    registration: StorageIdRegistration,
    relocation: Relocation,
    settlement: Settlement,
    required_upgrade: RequiredUpgrade,
    learning: Learning,
    witness: Witness,
    /// Set while the node is finding out whether it is still a member.
    membership_check: Option<MembershipCheck>,
    gossip: Gossip,
    bootstrap: Bootstrap,
    proposals: Proposals,
    rebalance: Rebalance,
    /// Empty between [`Self::lend_shards`] and [`Self::return_shards`].
    shards: Vec<Shard>,
    hints: Hints,
    anti_entropy: AntiEntropy,
    purger: Purger,
    retirement: Retirement,
    repairs: Repairs,
    transfers: Transfers,
    meter: Meter,
}

/// Builds a module's `Context`. This and the following are macros rather than methods, so that they borrow
/// disjoint fields of the node.
macro_rules! cx {
    ($node:expr, $now:expr, $effects:expr) => {
        $crate::context::Context {
            now: $now,
            cluster_time: $node.members.clocks.read($now),
            me: &$node.me,
            boot: $node.boot,
            version_id: $node.base.map(|base| base.version_id),
            farthest_ms: $node.members.farthest_ms(),
            quorum_rtt_ms: $node.members.quorum_rtt_ms(),
            has_local_quorums: $node.metadata.as_ref().is_some_and(|metadata| metadata.state.local_quorums),
            cluster_protocol: $node.metadata.as_ref().map_or_default(|metadata| metadata.state.protocol),
            is_draining: $node.members.is_draining($node.me.node),
            config: &$node.config,
            ids: &mut $node.ids,
            entropy: &mut $node.entropy,
            pending: &mut $node.pending,
            background: $crate::context::Background::Admitted(&mut $node.admission),
            counters: &mut $node.counters,
            effects: $effects,
            local_messages: &mut $node.local_messages,
            corrupt_rows: &mut $node.corrupt_rows,
        }
    };
}
/// The view for gossip, votes on the metadata and reports. Every member has it.
macro_rules! metadata_view {
    ($node:expr) => {
        match (&$node.metadata, $node.base) {
            (Some(metadata), Some(base)) if !$node.has_left => {
                Some($crate::view::View { metadata, base, members: &$node.members, actors: &$node.actors })
            }
            _ => None,
        }
    };
}
/// The view for all that serves or changes data. A member that awaits the required upgrade has none, so none of that runs.
macro_rules! view {
    ($node:expr) => {
        $crate::node::metadata_view!($node).filter(|view| !view.state().requires_upgrade())
    };
}
macro_rules! known {
    ($node:expr) => {
        GossipState {
            metadata: $node.metadata.as_ref().zip($node.base),
            actors: &$node.actors,
            may_be_overruled: $node.members.service.is_membership_in_doubt()
                || $crate::node::metadata_view!($node)
                    .is_some_and(|view| $node.learning.is_provisional(view)),
        }
    };
}
use {cx, known, metadata_view, view};

impl Node {
    /// Starts a node from its persistent state, and pushes its initial effects. `seed` must be fresh random
    /// bytes.
    pub fn new(
        now: Now,
        me: NodeIdentity,
        config: Config,
        durable: Durable,
        seed: [u8; 32],
        effects: &mut Effects,
    ) -> Self {
        let mut entropy = Entropy::new(seed);
        let ids = Ids::new(entropy.draw_u64());
        let shards = config.shards.ids().map(|id| Shard::new(ids.incarnation(), id)).collect();
        let mut actors = ActorDirectory::default();
        durable.actors.iter().for_each(|&actor| actors.learn(me.node, actor));
        let members = Members::new(me.node, durable.persisted.as_ref());
        let mut node = Self {
            me,
            boot: durable.boot,
            started: now.monotonic,
            overdue_at: None,
            violated: BTreeSet::new(),
            admission: Admission::new(config.background_percent_min),
            config,
            ids,
            entropy,
            counters: Counters::default(),
            pending: PendingTable::default(),
            local_messages: VecDeque::new(),
            early_requests: Vec::new(),
            corrupt_rows: Vec::new(),
            metadata: None,
            base: None,
            has_left: durable
                .persisted
                .as_ref()
                .is_some_and(|persisted| persisted.eviction_notice == Some(EvictionNotice::Left)),
            responds_until: Instant::default(),
            connected: BTreeSet::new(),
            actors,
            members,
            durable_state: DurableState::new(durable.persisted.clone()),
            registration: StorageIdRegistration::default(),
            relocation: Relocation::default(),
            settlement: Settlement::default(),
            required_upgrade: RequiredUpgrade::default(),
            learning: Learning::default(),
            witness: Witness::default(),
            membership_check: None,
            gossip: Gossip::default(),
            bootstrap: Bootstrap::default(),
            proposals: Proposals::default(),
            rebalance: Rebalance::default(),
            shards,
            hints: Hints::default(),
            anti_entropy: AntiEntropy::default(),
            purger: Purger::default(),
            retirement: Retirement::default(),
            repairs: Repairs::default(),
            transfers: Transfers::default(),
            meter: Meter::default(),
        };
        if let Some(persisted) = durable
            .persisted
            .filter(|persisted| !matches!(persisted.eviction_notice, Some(EvictionNotice::Dismissed { .. })))
        {
            node.resume(now, persisted, durable.recovery == Recovery::LostData, effects);
        }
        node.store_era(now, effects);
        node.deliver_local_messages(now, effects);
        node.admit_background(now, effects);
        node
    }

    /// This node's identity.
    pub fn me(&self) -> &NodeIdentity {
        &self.me
    }

    /// The address to dial for each member: the one that it advertises, or else the one in the metadata.
    pub fn addresses(&self) -> BTreeMap<NodeId, SocketAddr> {
        let metadata = self.metadata.as_ref();
        metadata.map_or_default(|metadata| self.members.addresses.current(&metadata.state))
    }

    /// The current cluster metadata. `None` while the node is waiting to join.
    pub fn metadata(&self) -> Option<&Arc<ClusterMetadata>> {
        self.metadata.as_ref()
    }

    /// The wall time for requests: this node's clock, unless most members disagree with it (rule P5).
    pub fn cluster_time(&self, now: Now) -> Timestamp {
        self.members.clocks.read(now)
    }

    /// The round-trip time to the farthest member, in milliseconds; zero on a LAN.
    pub fn farthest_rtt_ms(&self) -> u64 {
        self.members.farthest_ms()
    }

    /// Whether it refuses data requests, because its site is being added or removed (rule P20).
    pub fn is_site_incomplete(&self) -> bool {
        self.members.is_site_incomplete
    }

    /// Whether this node has been permanently removed from the cluster.
    pub fn has_left(&self) -> bool {
        self.has_left
    }

    /// The boot number. It is raised if peers have seen a higher one.
    pub fn boot(&self) -> Boot {
        self.boot
    }

    /// Whether this node has lost data and is not yet rebuilt (rule P7).
    pub fn lacks_data(&self) -> bool {
        self.members.replicas.lacks_data()
    }

    /// The number of running and queued requests, including those that have been answered but still replicate.
    pub fn coordinating(&self) -> usize {
        self.shards.iter().map(|shard| shard.coordinator.running()).sum()
    }

    /// Whether any write has or awaits its key's turn here. Other nodes' clients may be waiting for it.
    pub fn has_turns(&self) -> bool {
        self.shards.iter().any(|shard| shard.coordinator.has_turns())
    }

    /// Advertises another address from the next gossip round on.
    pub fn set_address(&mut self, address: SocketAddr) {
        self.me.address = address;
    }

    /// Adopts reloaded settings. The caller changes only those that are safe to change at run time.
    pub fn reconfigure(&mut self, mut config: Config) {
        self.admission.set_node_min_percent(config.background_percent_min);
        config.shards = self.config.shards;
        config.departure_ms = self.config.departure_ms;
        self.config = config;
    }

    /// The share of time that background work may use, in percent.
    pub fn background_percent(&self) -> u8 {
        self.admission.throttle().percent
    }

    /// Whether any member is far, in which case reads are forwarded to a near owner.
    pub fn has_far_links(&self) -> bool {
        self.members.quorum_rtt_ms() > 0
    }

    /// What this node advises if the members that it sees as down are lost for good.
    pub fn recovery(&self, now: Now) -> Option<crate::Recovery> {
        crate::Recovery::of(metadata_view!(self)?, now)
    }

    /// Why the running operation waits, and what ends the wait.
    pub fn stall(&self, now: Now) -> Option<String> {
        self.rebalance.stalls.describe(metadata_view!(self)?, now)
    }

    /// When the node needs its next [`Input::Tick`]. Always later than the last tick.
    pub fn deadline(&self) -> Option<Instant> {
        let earliest = self.earliest_deadline().map(|(earliest, _)| earliest);
        match self.overdue_at {
            Some(overdue_at) => earliest.map(|earliest| earliest.max(overdue_at.plus_ms(OVERDUE_TICK_MS))),
            None => earliest,
        }
    }

    /// The earliest deadline of any module, with that module's name.
    fn earliest_deadline(&self) -> Option<(Instant, &'static str)> {
        let retry_after_ms = self.config.retry_after_ms;
        let gossip = if self.has_left { None } else { self.gossip.deadline(self.config.gossip_interval_ms) };
        let always = [
            (gossip, "gossip"),
            (self.shards.iter().filter_map(Shard::deadline).min(), "coordinator"),
            (self.bootstrap.deadline(), "bootstrap"),
            (self.admission.deadline(self.max_background_delay_ms()), "admission"),
        ];
        let of_member = metadata_view!(self).map(|_| {
            [(self.members.schedule.deadline(), "probing"), (self.proposals.deadline(), "proposals")]
        });
        let of_data = view!(self).map(|view| {
            [
                (self.hints.deadline(retry_after_ms), "hint"),
                (self.members.replicas.deadline(retry_after_ms), "replicas"),
                (self.members.unknown_epochs.deadline(retry_after_ms), "unknown_epochs"),
                (self.anti_entropy.deadline(), "anti_entropy"),
                (
                    if self.proposals.is_idle() { self.rebalance.deadline(view.state()) } else { None },
                    "rebalance",
                ),
                (self.transfers.deadline(), "transfer"),
                (self.purger.deadline(retry_after_ms), "purge"),
                (self.repairs.deadline(), "repair"),
                (self.retirement.deadline(), "retire"),
            ]
        });
        let all =
            always.into_iter().chain(of_member.into_iter().flatten()).chain(of_data.into_iter().flatten());
        all.filter_map(|(deadline, module)| Some((deadline?, module))).min()
    }

    /// Handles one input, and pushes the actions for the runtime to `effects`.
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Effects) {
        let remaining = self.dispatch_to_shard(now, input, effects);
        if remaining.is_none() && !self.shards.iter().any(Shard::needs_attention) {
            return;
        }
        self.take_reports(now);
        if let Some(input) = remaining {
            self.route(now, input, effects);
        }
        self.store_era(now, effects);
        self.resume_held_requests(now, effects);
        self.repair_corrupt_rows(now, effects);
        self.deliver_local_messages(now, effects);
        self.admit_background(now, effects);
    }

    fn route(&mut self, now: Now, input: Input, effects: &mut Effects) {
        match input {
            // Shards always consume client requests.
            Input::Client(..) | Input::Request(..) => {}
            Input::Query(call, query) => self.on_query(now, call, query, None, effects),
            Input::Command(call, author, command) => self.on_command(now, call, author, command, effects),
            Input::Peer(envelope) => self.on_peer_message(now, envelope, effects),
            Input::Applied(ticket, outcome) => self.applied(now, ticket, outcome, effects),
            Input::Synced(ticket, durability) => self.synced(now, ticket, durability, effects),
            Input::Failed(ticket, failure) => self.failed(now, ticket, failure, effects),
            Input::Lost(arc) => self.on_data_lost(now, arc, effects),
            Input::Connected(node) => {
                self.connected.insert(node);
                if self.metadata.is_some() {
                    self.members.on_connected(&mut cx!(self, now, effects), node);
                    self.for_each_coordinator(now, effects, &|coordinator, cx, view| {
                        coordinator.connected(cx, view, node);
                    });
                } else {
                    self.gossip.hurry();
                    self.tick(now, effects);
                }
                if !self.has_left {
                    Gossip::announce(&mut cx!(self, now, effects), known!(self), &self.members, node);
                }
            }
            Input::Disconnected(node) => {
                self.connected.remove(&node);
                self.members.on_disconnected(&mut cx!(self, now, effects), node);
                self.on_peer_unreachable(now, node, effects);
            }
            Input::RoundTrip(node, round_trip_us) => self.members.set_round_trip(node, round_trip_us),
            Input::Backlog(node, backlog) => self.members.set_backlog(node, backlog, now.monotonic),
            Input::Load(load) => {
                self.members.loads.insert(self.me.node, load);
            }
            Input::Tick => {
                self.tick(now, effects);
                self.admit_background(now, effects);
                self.check_overdue_deadline(now, effects);
            }
        }
    }

    /// Releases the background reads that admission control allows.
    fn admit_background(&mut self, now: Now, effects: &mut Effects) {
        if let Some(metadata) = &self.metadata {
            self.admission.configure(metadata.state.background());
        }
        self.admission.admit(now.monotonic, self.max_background_delay_ms(), effects);
    }

    /// The longest that admission control may delay a background read: zero during catch-up, and otherwise
    /// well below the timeout that restarts the work.
    fn max_background_delay_ms(&self) -> u64 {
        if self.members.replicas.is_behind() { 0 } else { self.config.retry_after_ms / 4 }
    }

    /// Detects a deadline that is still overdue after a tick. That is a bug and would cause a busy loop, so
    /// it is reported and ticks are rate limited.
    fn check_overdue_deadline(&mut self, now: Now, effects: &mut Effects) {
        let overdue = self.earliest_deadline().filter(|(earliest, _)| *earliest <= now.monotonic);
        if let (Some((_, module)), None) = (overdue, self.overdue_at) {
            let message = format!("internal error: the timer of `{module}` did not advance after a tick");
            effects.push(Effect::Publish(Notice::Bug(message)));
        }
        self.overdue_at = overdue.map(|_| now.monotonic);
    }

    fn tick(&mut self, now: Now, effects: &mut Effects) {
        self.bootstrap.tick(&mut cx!(self, now, effects));
        self.gossip_round(now, effects);
        self.members.set_lacks_votes(self.me.node, self.durable_state.lacks_votes(self.me.node));
        if metadata_view!(self).is_none() {
            return;
        }
        if self.members.schedule.overdue_ms(now.monotonic) >= self.config.down_after_ms {
            self.on_long_pause(now);
        }
        self.detect_failures(now, effects);
        self.members.rivals.tick(&cx!(self, now, effects));
        self.update_service(now, effects);
        if view!(self).is_some() {
            self.tick_data(now, effects);
        }
        self.advance_proposals(now, effects);
        self.check_durable_state(effects);
    }

    /// Advances requests and background work.
    fn tick_data(&mut self, now: Now, effects: &mut Effects) {
        self.advance_departure(now, effects);
        let mut cx = cx!(self, now, effects);
        self.members.clocks.tick(&mut cx, &self.members.liveness);
        self.members.request_hint_counts(&mut cx);
        if let Some(metadata) = &self.metadata {
            self.members.request_epochs(&mut cx!(self, now, effects), &metadata.state);
        }
        self.for_each_coordinator(now, effects, &Coordinator::tick);
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.hints.tick(&mut cx, view);
        self.purger.tick(&mut cx, view);
        self.retirement.tick(&mut cx, view);
        self.advance_anti_entropy(now, effects);
        self.complete_catch_up(now, effects);
        self.advance_transfers(now, effects);
        self.advance_sync_point(now, effects);
    }

    /// Finds the members that are down, unresponsive or slow, and tells the operations that wait for them.
    fn detect_failures(&mut self, now: Now, effects: &mut Effects) {
        let disk_ms = self.disk_delay_ms(now);
        let Some(metadata) = &self.metadata else { return };
        let awaited = self.shards.iter().flat_map(|shard| shard.coordinator.awaited());
        let failures = self.members.tick(&mut cx!(self, now, effects), &metadata.state, disk_ms, awaited);
        for node in failures.down {
            self.on_peer_unreachable(now, node, effects);
        }
        for node in failures.unresponsive {
            self.for_each_coordinator(now, effects, &|coordinator, cx, view| {
                coordinator.unresponsive(cx, view, node);
            });
        }
    }

    fn disk_delay_ms(&self, now: Now) -> u64 {
        self.members.disk_delay_ms(now.monotonic, self.oldest_store_request())
    }

    /// When the oldest store operation that a request still waits for was submitted.
    pub fn oldest_store_request(&self) -> Option<Instant> {
        self.shards.iter().filter_map(|shard| shard.pending.oldest_request()).min()
    }

    fn gossip_round(&mut self, now: Now, effects: &mut Effects) {
        if !self.has_left {
            let connected = self.connected.iter().copied();
            let mut cx = cx!(self, now, effects);
            self.gossip.tick(&mut cx, known!(self), &self.members, connected);
        }
    }

    /// Advances this node's partition transfers.
    fn advance_transfers(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        for (peer, partition, purpose, progress) in self.anti_entropy.taken() {
            self.transfers.record_progress(&mut cx, peer, partition, purpose, progress);
        }
        let anti_entropy = &self.anti_entropy;
        let requests = self.transfers.tick(&mut cx, view, |request| anti_entropy.is_running(request));
        self.anti_entropy.give_up(|request| self.transfers.is_obsolete(request));
        for request in requests {
            self.anti_entropy.begin(&mut cx, view, request);
        }
        self.anti_entropy.release(&mut cx, view, !view.state().limits.is_paused);
    }

    /// Resumes hinted handoff in both directions, and anti-entropy, with a peer that is back up.
    fn on_peer_up(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        self.proposals.on_peer_up();
        if view!(self).is_some() {
            let mut cx = cx!(self, now, effects);
            self.members.clocks.ask(&mut cx, node);
            self.members.replicas.peers.request(&mut cx, node);
        }
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.hints.returned(node);
        self.hints.tick(&mut cx, view);
        self.anti_entropy.returned(node);
        self.advance_anti_entropy(now, effects);
        self.send_sync_point(now, node, effects);
    }

    fn on_peer_unreachable(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        self.for_each_coordinator(now, effects, &|coordinator, cx, view| {
            coordinator.unreachable(cx, view, node);
        });
    }
}
