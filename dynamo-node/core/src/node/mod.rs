//! The top-level state machine. It routes each input to the module that handles it.
//!
//! `messages` routes peer messages and `completions` store results. `lifecycle` applies new cluster metadata,
//! and `catch_up` handles missing data. Gets and puts run in a [`Shard`].

mod catch_up;
mod completions;
mod lifecycle;
mod messages;
mod operating;
mod shard;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;

use shared::error::Failure;
use shared::id::{Boot, NodeId};
use shared::wire::admin::{Admin, Done};
use shared::wire::control::Received;
use shared::wire::look::Counters;
use shared::wire::plan::Plan;
use shared::wire::replication::PlanQuery;

use crate::admin::bootstrap::Bootstrap;
use crate::admin::proposals::{Proposals, base_of};
use crate::admin::rebalance::Rebalance;
use crate::admission::Admission;
use crate::anti_entropy::AntiEntropy;
use crate::config::Config;
use crate::context::{Caller, Context};
use crate::coordinator::Coordinator;
use crate::durable::{Durable, Farewell, Me, Recovery};
use crate::effect::{Effect, Effects, Notice, Reply};
use crate::entropy::Entropy;
use crate::hint::Hints;
use crate::ids::{CallId, Ids};
use crate::input::Input;
use crate::look;
use crate::membership::{
    Addresses, CaughtUp, Clocks, Distances, Incarnations, LivenessTable, Members, Unheard, WaitingNodes,
};
use crate::message::{Body, Progress};
use crate::metadata::acceptor;
use crate::metadata::durable_state::DurableState;
use crate::metadata::gossip::{Gossip, Known};
use crate::metadata::memory::Naming;
use crate::metadata::relocation::Relocating;
use crate::pending::PendingTable;
use crate::reap::Reaper;
use crate::repair::Repairs;
use crate::retire::Retirement;
use crate::row::Row;
use crate::state::Declared;
use crate::state::consensus::Base;
use crate::store::Ticket;
use crate::time::{Instant, Now, Timestamp};
use crate::transfer::Transfers;
use crate::version::directory::ActorDirectory;
use crate::view::View;

pub use shard::Shard;

/// The minimum tick interval while a module's deadline is stuck in the past. This prevents a busy loop.
const SPINNING_MS: u64 = 10;

/// One node of the cluster, as a deterministic state machine without I/O.
///
/// The runtime passes each event to [`Self::handle`], performs the resulting effects, and sends
/// [`Input::Tick`] at [`Self::deadline`].
#[derive(Debug)]
pub struct Node {
    me: Me,
    boot: Boot,
    started: Instant,
    /// The time of the last tick, if a deadline was still overdue after it.
    spun: Option<Instant>,
    config: Config,
    ids: Ids,
    entropy: Entropy,
    counters: Counters,
    pending: PendingTable,
    admission: Admission,
    own: VecDeque<Body>,
    damaged: Vec<Row>,
    declared: Option<Arc<Declared>>,
    base: Option<Base>,
    has_left: bool,
    linked: BTreeSet<NodeId>,
    actors: ActorDirectory,
    members: Members,
    durable_state: DurableState,
    naming: Naming,
    relocating: Relocating,
    gossip: Gossip,
    bootstrap: Bootstrap,
    proposals: Proposals,
    rebalance: Rebalance,
    /// Empty between [`Self::lend_shards`] and [`Self::return_shards`].
    shards: Vec<Shard>,
    hints: Hints,
    anti_entropy: AntiEntropy,
    reaper: Reaper,
    retirement: Retirement,
    repairs: Repairs,
    transfers: Transfers,
    meter: look::meter::Meter,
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
            edition: $node.base.map(|base| base.edition),
            farthest_ms: $node.members.farthest_ms(),
            is_draining: $node.members.draining_since.is_some(),
            config: &$node.config,
            ids: &mut $node.ids,
            entropy: &mut $node.entropy,
            pending: &mut $node.pending,
            background: $crate::context::Background::Admitted(&mut $node.admission),
            counters: &mut $node.counters,
            effects: $effects,
            own: &mut $node.own,
            damaged: &mut $node.damaged,
            disk_us: 0,
            earlier_acknowledgements: Vec::new(),
            timing: $crate::measure::Observed::default(),
        }
    };
}
macro_rules! view {
    ($node:expr) => {
        $node.declared.as_ref().zip($node.base).filter(|_| !$node.has_left).map(|(declared, base)| {
            $crate::view::View { declared, base, members: &$node.members, actors: &$node.actors }
        })
    };
}
macro_rules! known {
    ($node:expr) => {
        Known { declared: $node.declared.as_ref().zip($node.base), actors: &$node.actors }
    };
}
use {cx, known, view};

impl Node {
    /// Starts a node from its persistent state, and pushes its initial effects. `seed` must be fresh random
    /// bytes.
    pub fn new(
        now: Now,
        me: Me,
        config: Config,
        durable: Durable,
        seed: [u8; 32],
        effects: &mut Effects,
    ) -> Self {
        let mut entropy = Entropy::new(seed);
        let ids = Ids::new(entropy.draw_u64());
        let shards = config.shards.ids().map(|id| Shard::new(ids.life(), id)).collect();
        let mut actors = ActorDirectory::default();
        durable.actors.iter().for_each(|&actor| actors.learn(me.node, actor));
        let members = Members {
            me: me.node,
            liveness: LivenessTable::default(),
            distances: Distances::default(),
            caught_up: CaughtUp::default(),
            clocks: Clocks::default(),
            waiting: WaitingNodes::default(),
            unheard: Unheard::default(),
            incarnations: Incarnations::new(
                durable.kept.as_ref().map(|kept| kept.lives.clone()).unwrap_or_default(),
            ),
            loads: BTreeMap::new(),
            programs: BTreeMap::new(),
            addresses: Addresses::default(),
            draining_since: None,
        };
        let mut node = Self {
            me,
            boot: durable.boot,
            started: now.monotonic,
            spun: None,
            admission: Admission::new(config.background_percent_min),
            config,
            ids,
            entropy,
            counters: Counters::default(),
            pending: PendingTable::default(),
            own: VecDeque::new(),
            damaged: Vec::new(),
            declared: None,
            base: None,
            has_left: durable.kept.as_ref().is_some_and(|kept| kept.farewell == Some(Farewell::Left)),
            linked: BTreeSet::new(),
            actors,
            members,
            durable_state: DurableState::new(durable.kept.clone()),
            naming: Naming::default(),
            relocating: Relocating::default(),
            gossip: Gossip::default(),
            bootstrap: Bootstrap::default(),
            proposals: Proposals::default(),
            rebalance: Rebalance::default(),
            shards,
            hints: Hints::default(),
            anti_entropy: AntiEntropy::default(),
            reaper: Reaper::default(),
            retirement: Retirement::default(),
            repairs: Repairs::default(),
            transfers: Transfers::default(),
            meter: look::meter::Meter::default(),
        };
        if let Some(kept) =
            durable.kept.filter(|kept| !matches!(kept.farewell, Some(Farewell::Dismissed { .. })))
        {
            node.start_with(now, kept, durable.recovery == Recovery::LostData, effects);
        }
        node.hear_oneself(now, effects);
        node.admit(now, effects);
        node
    }

    /// This node's identity.
    pub fn me(&self) -> &Me {
        &self.me
    }

    /// The address to dial for each member: the one that it advertises, or else the one in the metadata.
    pub fn addresses(&self) -> BTreeMap<NodeId, SocketAddr> {
        let declared = self.declared.as_ref();
        declared.map(|declared| self.members.addresses.current(&declared.state)).unwrap_or_default()
    }

    /// The current cluster metadata. `None` while the node is waiting to join.
    pub fn declared(&self) -> Option<&Arc<Declared>> {
        self.declared.as_ref()
    }

    /// What committing would do if these changes were staged too; `None` without cluster metadata.
    pub fn plan(&self, now: Now, query: &PlanQuery) -> Option<Result<Plan, Failure>> {
        Some(look::preview(view!(self)?, now, query))
    }

    /// The wall time for requests: this node's clock, unless most members disagree with it (rule P5).
    pub fn cluster_time(&self, now: Now) -> Timestamp {
        self.members.clocks.read(now)
    }

    /// The round-trip time to the farthest member, in milliseconds; zero on a LAN.
    pub fn farthest_rtt_ms(&self) -> u64 {
        self.members.farthest_ms()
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
        self.members.caught_up.lacks_data()
    }

    /// Whether any write has or awaits its key's turn here. Other nodes' clients may be waiting for it.
    pub fn has_turns(&self) -> bool {
        self.shards.iter().any(|shard| shard.coordinator.has_turns())
    }

    /// Adopts reloaded settings. The caller changes only those that are safe to change at run time.
    pub fn reconfigure(&mut self, mut config: Config) {
        self.admission.set_node_min_percent(config.background_percent_min);
        config.shards = self.config.shards;
        self.config = config;
    }

    /// The share of time that background work may use, in percent.
    pub fn background_percent(&self) -> u8 {
        self.admission.throttle().percent
    }

    /// When the node needs its next [`Input::Tick`]. Always later than the last tick.
    pub fn deadline(&self) -> Option<Instant> {
        let wanted = self.wanted_deadline().map(|(wanted, _)| wanted);
        match self.spun {
            Some(spun) => wanted.map(|wanted| wanted.max(spun.plus_ms(SPINNING_MS))),
            None => wanted,
        }
    }

    /// The earliest deadline of any module, with that module's name.
    fn wanted_deadline(&self) -> Option<(Instant, &'static str)> {
        let retry_after_ms = self.config.retry_after_ms;
        let gossip = self.gossip.deadline(self.config.gossip_interval_ms).filter(|_| !self.has_left);
        let always = [
            (gossip, "gossip"),
            (self.shards.iter().filter_map(Shard::deadline).min(), "coordinator"),
            (self.bootstrap.deadline(), "bootstrap"),
            (self.admission.deadline(self.longest_wait_ms()), "admission"),
        ];
        let of_members = view!(self).map(|view| {
            [
                (self.members.liveness.deadline(&self.config), "liveness"),
                (self.hints.deadline(retry_after_ms), "hint"),
                (self.members.caught_up.deadline(retry_after_ms), "caught_up"),
                (self.members.unheard.deadline(retry_after_ms), "unheard"),
                (self.anti_entropy.deadline(), "anti_entropy"),
                (self.proposals.deadline(), "proposals"),
                (self.rebalance.deadline(view.state()).filter(|_| self.proposals.is_free()), "rebalance"),
                (self.transfers.deadline(), "transfer"),
                (self.reaper.deadline(retry_after_ms), "reap"),
                (self.repairs.deadline(), "repair"),
                (self.retirement.deadline(), "retire"),
            ]
        });
        let all = always.into_iter().chain(of_members.into_iter().flatten());
        all.filter_map(|(deadline, module)| Some((deadline?, module))).min()
    }

    /// Handles one input, and pushes the actions for the runtime to `effects`.
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Effects) {
        let left = self.offer_to_shard(now, input, effects);
        if left.is_none() && !self.shards.iter().any(Shard::has_news) {
            return;
        }
        self.take_reports(now);
        if let Some(input) = left {
            self.route(now, input, effects);
        }
        self.refill(now, effects);
        self.hear_oneself(now, effects);
        self.admit(now, effects);
    }

    fn route(&mut self, now: Now, input: Input, effects: &mut Effects) {
        match input {
            // Shards always consume client requests.
            Input::Client(..) | Input::Relay(..) | Input::Unlimited(..) => {}
            Input::Look(call, asked) => self.look(now, call, &asked, effects),
            Input::Admin(call, author, admin) => self.administer(now, call, author, admin.into(), effects),
            Input::Command(call, author, command) => {
                self.administer(now, call, author, Received::Extension(command), effects);
            }
            Input::Peer(envelope) => self.peer(now, envelope, effects),
            Input::Applied(ticket, outcome) => self.applied(now, ticket, outcome, effects),
            Input::Synced(ticket, durability) => self.synced(now, ticket, durability, effects),
            Input::Failed(ticket, failure) => self.failed(now, ticket, failure, effects),
            Input::Lost(arc) => self.lost(now, arc, effects),
            Input::Linked(node) => {
                self.linked.insert(node);
                self.members.liveness.linked(node, &mut cx!(self, now, effects));
                if self.declared.is_none() {
                    self.gossip.hurry();
                    self.tick(now, effects);
                }
                Gossip::greet(&mut cx!(self, now, effects), known!(self), &self.members, node);
            }
            Input::Unlinked(node) => {
                self.linked.remove(&node);
                self.members.liveness.unlinked(node, &mut cx!(self, now, effects));
                self.unreachable(now, node, effects);
            }
            Input::RoundTrip(node, round_trip_us) => self.members.set_round_trip(node, round_trip_us),
            Input::Load(load) => {
                self.members.loads.insert(self.me.node, load);
            }
            Input::Tick => {
                self.tick(now, effects);
                self.admit(now, effects);
                self.notice_spinning(now, effects);
            }
        }
    }

    /// Releases the background reads that admission control allows.
    fn admit(&mut self, now: Now, effects: &mut Effects) {
        if let Some(declared) = &self.declared {
            self.admission.configure(declared.state.tuning.background);
        }
        self.admission.admit(now.monotonic, self.longest_wait_ms(), effects);
    }

    /// The longest that admission control may delay a background read: zero during catch-up, and otherwise
    /// well below the timeout that restarts the work.
    fn longest_wait_ms(&self) -> u64 {
        if self.members.caught_up.is_waiting() { 0 } else { self.config.retry_after_ms / 4 }
    }

    /// Detects a deadline that is still overdue after a tick. That is a bug and would cause a busy loop, so
    /// it is reported and ticks are rate limited.
    fn notice_spinning(&mut self, now: Now, effects: &mut Effects) {
        let late = self.wanted_deadline().filter(|(wanted, _)| *wanted <= now.monotonic);
        if let (Some((_, module)), None) = (late, self.spun) {
            let what = format!("internal error: the timer of `{module}` did not advance after a tick");
            effects.push(Effect::Publish(Notice::Defect(what)));
        }
        self.spun = late.map(|_| now.monotonic);
    }

    /// Handles an admin request for local repair, verification or quarantine cleanup.
    fn repair(&mut self, now: Now, call: CallId, admin: Admin, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        self.repairs.ask(&mut cx!(self, now, effects), view, call, admin);
        self.compare(now, effects);
    }

    /// Starts or stops draining, and notifies live peers immediately.
    fn drain(&mut self, now: Now, call: CallId, drain: bool, effects: &mut Effects) {
        let since = self.members.draining_since.unwrap_or(now.monotonic);
        self.members.draining_since = drain.then_some(since);
        let mut cx = cx!(self, now, effects);
        self.members.liveness.up().for_each(|member| cx.send(member, Body::Pong));
        self.hints.look(&mut cx);
        cx.publish(Notice::Draining { is_draining: drain });
        cx.reply(call, Reply::Admin(Ok(Done::Begun)));
    }

    /// Handles an admin request to send or drop this node's hints.
    fn hints(&mut self, now: Now, call: CallId, admin: &Admin, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        self.hints.ask(&mut cx!(self, now, effects), view, call, admin);
    }

    fn look(&mut self, now: Now, call: CallId, asked: &shared::wire::look::Look, effects: &mut Effects) {
        let modules = look::Modules {
            transfers: &self.transfers,
            rebalance: &self.rebalance,
            reaper: &self.reaper,
            anti_entropy: &self.anti_entropy,
            repairs: &self.repairs,
            has_left: self.has_left,
        };
        look::ask(&mut cx!(self, now, effects), view!(self), &modules, call, asked);
    }

    fn tick(&mut self, now: Now, effects: &mut Effects) {
        self.bootstrap.tick(&mut cx!(self, now, effects));
        self.gossip_round(now, effects);
        if view!(self).is_none() {
            return;
        }
        for node in self.members.liveness.tick(&mut cx!(self, now, effects), &self.members.distances) {
            self.unreachable(now, node, effects);
        }
        let mut cx = cx!(self, now, effects);
        self.members.clocks.tick(&mut cx, &self.members.liveness);
        self.members.ask_hints(&mut cx);
        if let Some(declared) = &self.declared {
            self.members.ask_epochs(&mut cx!(self, now, effects), &declared.state);
        }
        self.tell_coordinators(now, effects, &Coordinator::tick);
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.hints.tick(&mut cx, view);
        self.reaper.tick(&mut cx, view);
        self.retirement.tick(&mut cx, view);
        self.compare(now, effects);
        self.settle(now, effects);
        self.move_partitions(now, effects);
        self.put_to_the_vote(now, effects);
    }

    fn gossip_round(&mut self, now: Now, effects: &mut Effects) {
        if !self.has_left {
            let linked = self.linked.iter().copied();
            let mut cx = cx!(self, now, effects);
            self.gossip.tick(&mut cx, known!(self), &self.members, linked);
        }
    }

    /// Advances metadata proposals. Admin requests go first, then ring change steps, storage id registration
    /// and address changes.
    fn put_to_the_vote(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        let above = acceptor::promised(&self.durable_state, view.base);
        self.proposals.tick(&mut cx, view, above);
        if self.proposals.is_free() {
            let begun = cx.counters.hints_kept;
            let own = || progress(&self.transfers, &self.hints, &self.shards, view, begun);
            if let Some(next) = self.rebalance.tick(&mut cx, view, own) {
                self.proposals.step(&mut cx, view, above, next, "the ring change is stalled");
            } else if let Some(next) = self.naming.tick(&mut cx, &mut self.durable_state, view) {
                let without = "this node lost its voting state with its data, and its votes on cluster metadata \
                     do not count yet";
                self.proposals.step(&mut cx, view, above, next, without);
            } else if let Some(next) = self.relocating.tick(&mut cx, view) {
                let without = "cannot record changed member addresses in the cluster metadata, so clients still \
                     see the old ones";
                self.proposals.step(&mut cx, view, above, next, without);
            }
        }
    }

    /// Advances this node's partition transfers.
    fn move_partitions(&mut self, now: Now, effects: &mut Effects) {
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        for (peer, partition, purpose, course) in self.anti_entropy.taken() {
            self.transfers.took(&mut cx, peer, partition, purpose, course);
        }
        let under_way = &self.anti_entropy;
        let wants = self.transfers.tick(&mut cx, view, |want| under_way.is_under_way(want));
        self.anti_entropy.give_up(|want| self.transfers.is_useless(want));
        for want in wants {
            self.anti_entropy.begin(&mut cx, view, want);
        }
        let transfers = &mut self.transfers;
        self.anti_entropy.release(&mut cx, || transfers.may_go(now.monotonic, view.state()));
    }

    /// Resumes hinted handoff in both directions, and anti-entropy, with a peer that is back up.
    fn returned(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        if view!(self).is_some() {
            let mut cx = cx!(self, now, effects);
            self.members.clocks.ask(&mut cx, node);
            self.members.caught_up.ask_hints_of(&mut cx, node);
        }
        let Some(view) = view!(self) else { return };
        let mut cx = cx!(self, now, effects);
        self.hints.returned(node);
        self.hints.tick(&mut cx, view);
        self.anti_entropy.returned(node);
        self.compare(now, effects);
    }

    fn unreachable(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        self.tell_coordinators(now, effects, &|coordinator, cx, view| {
            coordinator.unreachable(cx, view, node);
        });
    }
}

/// This node's progress in a ring change. Puts in flight count as undelivered hints, since they may create
/// some.
fn progress(transfers: &Transfers, hints: &Hints, shards: &[Shard], view: View<'_>, begun: u64) -> Progress {
    let puts = || shards.iter().map(|shard| shard.coordinator.puts_under_way() as u64).sum::<u64>();
    let left = hints.count(begun).map_or(1, |count| count + puts());
    let progress = transfers.progress(view, left);
    Progress { stalled: progress.stalled.or_else(|| hints.held_up(view, begun)), ..progress }
}
