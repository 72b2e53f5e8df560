//! The initial cluster of a run.

use std::collections::BTreeMap;

use dynamo_core::config::Config;
use dynamo_core::durable::NodeIdentity;
use dynamo_core::metadata::{ClusterMetadata, ClusterState, InitialState, Member, Status};
use dynamo_core::ring::placement::Candidate;
use dynamo_core::ring::sites::Sites;
use dynamo_core::version::context::Secret;
use dynamo_types::id::{BucketId, ClusterId};
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ConflictPolicy};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::settings::BucketConfig;

use crate::administrators::Tuning;
use crate::machine::name;
use crate::rng::Rng;
use crate::wan::Wan;

/// The bucket that keeps siblings.
pub const SIBLINGS: BucketId = BucketId(0x51b1);

/// The bucket in which the last writer wins.
pub const LWW: BucketId = BucketId(0x1a57);

/// A bucket that exists if administrators change settings.
pub(crate) const TUNED: BucketId = BucketId(0x70ed);

/// With sites, the bucket of the typed workload. Administrators turn its local conditions on and off.
pub(crate) const LOCAL: BucketId = BucketId(0x10ca);

/// The members of a large cluster.
pub(crate) const LARGE: usize = 30;

/// The linearizable bucket of a cluster that starts with one.
pub const LINEARIZABLE: BucketId = BucketId(0x11ea);

/// The configuration of a simulated cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is drawn by itself")]
pub struct Setup {
    /// The initial number of members.
    pub nodes: usize,
    /// The number of additional, empty machines that wait to join.
    pub spares: usize,
    pub partitions: u32,
    /// N, R and W at the start.
    pub quorum: Quorum,
    /// The values that administrators give N, including the initial one. Empty if N is fixed.
    pub replication_factors: Vec<u8>,
    /// Whether only owners count unless a request says otherwise.
    pub strict: bool,
    /// The number of store shards per disk.
    pub lanes: usize,
    /// The maximum message delay without faults.
    pub delay_max_us: u64,
    /// The maximum transit time of a forwarded request. It shrinks with the timers, as the request's expiry would.
    pub forward_max_us: u64,
    /// The longest further delay of a metadata version, which in a real cluster is far larger than other messages.
    pub metadata_delay_us: u64,
    /// How long each record occupies a link. Later records queue behind it.
    pub record_us: u64,
    /// A node's processing time per input. Other inputs queue meanwhile.
    pub handle_us: u64,
    /// The number of zones. 0 puts each machine in its own.
    pub zones: usize,
    /// Each machine's site. Empty without local quorums.
    pub sites: Vec<usize>,
    /// The links between the zones. `None` if all machines are on one LAN.
    pub wan: Option<Wan>,
    /// The latency multiplier of all disks.
    pub disk_slowness: u64,
    /// The timers and limits of all nodes.
    pub config: Config,
    /// Whether the nodes start as members, instead of waiting for bootstrap.
    pub founded: bool,
    /// The protocol of the stored metadata at the start. The nodes raise it to [`Protocol::OLDEST_LIVE`] by themselves.
    /// From then until the upgrade is finished, each node starts with the former release or the newest.
    pub protocol: Protocol,
    /// Whether nodes must discover their peers' addresses.
    pub learns_addresses: bool,
    /// Whether clients send updates. The cluster then has a linearizable bucket.
    pub has_updates: bool,
    /// Whether DEL and EXPIRE are a read and a put. A gateway does that where R+W<=N, which the checks do not allow.
    pub has_commands_as_puts: bool,
    /// Whether connections are ordered, reliable streams, which delay a message instead of losing it.
    pub has_streams: bool,
    /// What administrators change in buckets that are in use.
    pub tuning: Option<Tuning>,
    /// A last-writer-wins bucket that starts with local conditions.
    pub local_conditions: Option<BucketId>,
}

impl Setup {
    /// A cluster with N=3 and R=W=2, and timers short enough to all fire in a run of a few seconds.
    pub fn of(nodes: usize) -> Self {
        Self {
            nodes,
            spares: 0,
            partitions: 8,
            quorum: Quorum::DEFAULT,
            replication_factors: Vec::new(),
            strict: false,
            lanes: 3,
            delay_max_us: 900,
            forward_max_us: 300_000,
            metadata_delay_us: 0,
            record_us: 0,
            handle_us: 0,
            zones: 0,
            sites: Vec::new(),
            wan: None,
            disk_slowness: 1,
            config: fast_config(),
            founded: true,
            protocol: Protocol::NEWEST,
            learns_addresses: false,
            has_updates: false,
            has_commands_as_puts: false,
            has_streams: false,
            tuning: None,
            local_conditions: None,
        }
    }

    /// Shortens the grace period so that tombstones are purged during the run. It still exceeds the time for
    /// which a request is retried.
    #[must_use]
    pub fn with_purging(mut self) -> Self {
        self.config.reap_interval_ms = 300;
        self.config.reap_after_ms = 1_600;
        self
    }

    /// Randomises the settings, timers and sizes.
    #[must_use]
    pub fn varied(mut self, rng: &mut Rng) -> Self {
        let of = |r, w| Quorum::new(3, r, w).expect("no more than N");
        self.quorum =
            rng.pick(&[of(2, 2), of(2, 2), of(2, 2), of(2, 2), of(1, 3), of(3, 1), of(2, 3), of(3, 2)]);
        self.strict = rng.chance(150);
        self.zones = rng.pick(&[0, 0, 2, 3]);
        self.record_us = rng.pick(&[0, 0, 0, 5_000, 20_000, 60_000]);
        let config = &mut self.config;
        config.ping_interval_ms = rng.between(80, 250);
        config.suspect_after_ms = config.ping_interval_ms * rng.between(3, 5);
        config.down_after_ms = config.suspect_after_ms * rng.between(2, 4);
        config.gossip_interval_ms = rng.between(200, 900);
        config.reroute_after_ms = rng.between(60, 300);
        config.hint_after_ms = rng.between(300, 1_000);
        config.repair_linger_ms = rng.between(50, 500);
        config.forward_after_ms = rng.between(80, 400);
        config.retry_after_ms = rng.between(200, 1_000);
        config.compare_page_rows = rng.pick(&[1, 4, 64]);
        config.compare_window = rng.pick(&[1, 16]);
        config.handoff_window = rng.pick(&[1, 3, 64]);
        config.fills_at_once = rng.pick(&[1, 16]);
        config.sweep_rows = rng.pick(&[1, 512]);
        config.repair_interval_ms = rng.between(400, 1_500);
        self.handle_us = rng.pick(&[0, 0, 0, 300, 1_000, 3_000]);
        self.config.lean_from_gets_per_second = rng.pick(&[0, 0, 50]);
        self
    }

    /// Keeps only the intervals of repair and purging short, since a run waits for those.
    pub(crate) fn use_shipped_timeouts(&mut self) {
        let Config { shards, reap_interval_ms, reap_after_ms, .. } = self.config;
        self.config = Config {
            shards,
            reap_interval_ms,
            reap_after_ms,
            repair_interval_ms: 3_000,
            ..Config::default()
        };
    }

    pub(crate) fn has_shipped_timeouts(&self) -> bool {
        self.config.down_after_ms == Config::default().down_after_ms
    }

    /// How many times longer faults and waits are, to suit the timeouts.
    pub(crate) fn stretch(&self) -> u64 {
        if self.has_shipped_timeouts() { 2 } else { 1 }
    }

    /// Adds members to the zones or sites that have some.
    pub(crate) fn grow_to(&mut self, nodes: usize) {
        if self.has_local_quorums() {
            let spares = self.sites.split_off(self.nodes);
            self.sites = self.sites.iter().copied().cycle().take(nodes).collect();
            self.sites.sort_unstable();
            self.sites.extend(spares);
        }
        // Probes alone would saturate a slow processor or link.
        self.nodes = nodes;
        self.partitions = 32;
        self.handle_us = 0;
        self.wan.iter_mut().for_each(|wan| wan.bytes_per_second = 125_000_000);
        self.use_shipped_timeouts();
    }

    /// The smallest N of the run.
    pub(crate) fn smallest_factor(&self) -> u8 {
        self.replication_factors.iter().copied().fold(self.quorum.n(), u8::min)
    }

    /// Whether some nodes run the former release.
    pub(crate) fn mixes_releases(&self) -> bool {
        self.protocol < Protocol::NEWEST
    }

    /// Whether administrators change the replication factor.
    pub fn changes_replicas(&self) -> bool {
        !self.replication_factors.is_empty()
    }

    /// Whether the default R and W can stand for a majority in every list.
    pub(crate) fn has_majority_quorums(&self) -> bool {
        self.quorum.r().min(self.quorum.w()) > self.quorum.n() / 2
    }

    /// The zone that the machine at a position is physically in, counted from zero.
    pub fn zone_of(&self, position: usize) -> usize {
        self.sites.get(position).copied().or(position.checked_rem(self.zones)).unwrap_or(position)
    }

    /// Gives it local quorums, with this many members and spares in each site. Members come first, site by site.
    #[must_use]
    pub fn in_sites(self, members: &[usize], spares: &[usize]) -> Self {
        let counts = members.iter().enumerate().chain(spares.iter().enumerate());
        Self {
            nodes: members.iter().sum(),
            spares: spares.iter().sum(),
            zones: members.len().max(spares.len()),
            sites: counts.flat_map(|(site, &count)| std::iter::repeat_n(site, count)).collect(),
            protocol: Protocol::NEWEST,
            ..self
        }
    }

    pub(crate) fn has_local_quorums(&self) -> bool {
        !self.sites.is_empty()
    }

    /// A machine's site. Without local quorums, all are in site 0.
    pub(crate) fn site_of(&self, position: usize) -> usize {
        self.sites.get(position).copied().unwrap_or(0)
    }

    /// The site whose nodes a client uses.
    pub(crate) fn site_of_client(&self, client: usize) -> usize {
        if self.has_local_quorums() { client % self.zones } else { 0 }
    }

    /// The machines in a zone.
    pub fn machines_in(&self, zone: usize) -> Vec<usize> {
        (0..self.nodes + self.spares).filter(|&position| self.zone_of(position) == zone).collect()
    }

    /// The longest round trip between two zones, in microseconds.
    pub(crate) fn round_trip_max_us(&self) -> u64 {
        self.wan.map_or(0, |wan| 2 * wan.latencies_us.into_iter().max().unwrap_or(0))
    }

    /// Builds the initial cluster metadata.
    pub fn initial_metadata(
        &self,
        cluster: ClusterId,
        members: &[NodeIdentity],
        rng: &mut Rng,
    ) -> ClusterMetadata {
        let candidate = |me: &NodeIdentity| Candidate { node: me.node, zone: me.zone.clone(), weight: 1 };
        let candidates: Vec<Candidate> = members.iter().map(candidate).collect();
        let local_quorums = self.has_local_quorums();
        let partitions = Partitions::new(self.partitions).expect("a power of two, and enough of them");
        let ring = Sites::of(candidates, local_quorums)
            .place(partitions, self.quorum.n())
            .expect("at least N nodes");
        let lww = Bucket { conflict_policy: ConflictPolicy::Lww, ..Bucket::plain(name("lww")) };
        // Blind writes would exceed the default sibling limit, which is not under test here.
        let siblings = Bucket { siblings_max: Some(u32::MAX), ..Bucket::plain(name("default")) };
        let tuned = self.tuning.map(|_| (TUNED, Bucket { name: name("tuned"), ..siblings.clone() }));
        let mut buckets: BTreeMap<_, _> =
            [(SIBLINGS, siblings), (LWW, lww)].into_iter().chain(tuned).collect();
        if self.has_updates {
            let conflict_policy = rng.pick(&[ConflictPolicy::Siblings, ConflictPolicy::Lww]);
            buckets.insert(LINEARIZABLE, Bucket { conflict_policy, ..Bucket::plain(name("linearizable")) });
        }
        let member = |me: &NodeIdentity| Member {
            name: me.name.clone(),
            address: me.address,
            zone: me.zone.clone(),
            weight: 1,
            status: Status::Active,
        };
        let state = InitialState {
            cluster,
            name: name("sim"),
            lineage: rng.draw(),
            members: members.iter().map(|me| (me.node, member(me))).collect(),
            partitions,
            ring,
            quorum: self.quorum,
            strict: self.strict,
            durability: Durability::Synced,
            value_bytes_max: 1 << 20,
            buckets: buckets.into_iter().collect(),
        };
        let mut state = ClusterState { protocol: self.protocol, local_quorums, ..state.into() };
        if self.has_updates
            && let Some(mut bucket) = state.bucket_config(LINEARIZABLE)
        {
            bucket.linearizable = true;
            state.set_bucket(LINEARIZABLE, bucket);
        }
        if let Some(id) = self.local_conditions {
            let mut bucket = state.bucket_config(id).unwrap_or_else(|| BucketConfig::new(name("local")));
            bucket.conflict_policy = ConflictPolicy::Lww;
            bucket.local_conditions = true;
            state.set_bucket(id, bucket);
        }
        ClusterMetadata { state, secret: Secret(rng.draw_seed()) }
    }
}

/// A configuration with short timers.
fn fast_config() -> Config {
    Config {
        ping_interval_ms: 150,
        suspect_after_ms: 500,
        down_after_ms: 1_500,
        gossip_interval_ms: 500,
        reroute_after_ms: 120,
        hint_after_ms: 500,
        repair_linger_ms: 300,
        forward_after_ms: 150,
        retry_after_ms: 500,
        compare_page_rows: 4,
        handoff_window: 3,
        repair_interval_ms: 700,
        ..Config::default()
    }
}
