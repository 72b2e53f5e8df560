//! The core's tuning settings. The doc comments of [`Config`] become part of the configuration man page.

use serde::{Deserialize, Serialize};

use crate::ids::ShardCount;

/// Timeouts, intervals and batch sizes of the replication protocol.
///
/// The timeouts of requests and of failure detection apply on a LAN. Between sites, they grow with the measured round-trip time. Those of requests also grow with measured queueing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// How often the failure detector pings a peer that has been silent.
    ///
    /// Default 250: allows three lost pings before the peer becomes suspect. While the node serves requests, it pings
    /// the peers at its own site six times as often.
    pub ping_interval_ms: u64,
    /// How long a peer may be silent before it is marked suspect and requests stop relying on it.
    ///
    /// Default 1,000: this equals four missed pings. Slow links get up to four times as long.
    pub suspect_after_ms: u64,
    /// How long a peer may be silent before it is marked down.
    ///
    /// Default 5,000: tolerates a brief pause of the machine.
    pub down_after_ms: u64,
    /// How often the node gossips with a random peer.
    ///
    /// Default 1,000: one round per second, as in the Dynamo paper (§4.8.1).
    pub gossip_interval_ms: u64,
    /// How long a put waits for its quorum before it is also sent to fallback nodes (sloppy quorum).
    ///
    /// Default 300: keep it above healthy tail latency and well below client timeouts. After twice this time, the put is
    /// resent to the nodes that have not responded. Requests fail over from a peer whose ping is unanswered for half of it,
    /// plus four times the other nodes' recent delays.
    pub reroute_after_ms: u64,
    /// How long a replica has to acknowledge a put before a hint is stored for it (hinted handoff). A value
    /// gets one more millisecond per 1,000 bytes.
    ///
    /// Default 2,000: twice the default `suspect_after_ms`, which avoids hints for replicas that are merely
    /// slow.
    pub hint_after_ms: u64,
    /// How long a completed get keeps waiting for the remaining replicas, for read repair.
    ///
    /// Default 1,000: slower replicas are left to anti-entropy repair.
    pub repair_linger_ms: u64,
    /// How long a forwarded request waits before it is retried on the next replica. A get also resends to a
    /// silent replica after this time, with exponential backoff.
    ///
    /// Default 400: keep it above healthy tail latency, and low enough to try two replicas within a client's
    /// timeout.
    pub forward_after_ms: u64,
    /// How long hinted handoff or anti-entropy repair may stall before it is restarted.
    ///
    /// Default 2,000.
    pub retry_after_ms: u64,
    /// Hints per page of hinted handoff. Four pages are in flight to each node.
    ///
    /// Default 128: fills a group commit at the receiver without crowding out its clients.
    pub handoff_window: usize,
    /// Partitions that anti-entropy repair compares concurrently.
    ///
    /// Default 16: a restarted node checks 1,024 partitions in tens of round trips.
    pub compare_window: usize,
    /// Rows per page of anti-entropy repair or streaming.
    ///
    /// Default 256: a page of hashes is about 16 KiB.
    pub compare_page_rows: usize,
    /// Maximum requests in flight, divided evenly among the node's shards. Further requests are rejected.
    ///
    /// Default 16,384: takes tens of MiB with 1 KiB values.
    pub operations_max: usize,
    /// Queueing delay at which load shedding starts. When even the fastest requests queue for this long, new
    /// ones are rejected and clients are told to retry after the same time.
    ///
    /// Default 10.
    pub overload_after_ms: u64,
    /// How long a get waits before it queries all remaining replicas (hedged read). A get reads the local
    /// store first, so that replicas with the same record need not send the value. While all nodes are slow,
    /// it waits up to five times as long.
    ///
    /// Default 10: keep it above the read latency of a healthy disk.
    pub hedge_after_ms: u64,
    /// Gets per second, per shard, from which a get queries only the R fastest replicas. The others are
    /// queried if a response is late, differs or does not count towards the quorum, and for one get in
    /// sixteen.
    ///
    /// Default 200: at lower rates, read repair on every get is worth more than the work saved.
    pub lean_from_gets_per_second: u64,
    /// Minimum percentage of time for background work on this node while requests miss the latency objective.
    /// The cluster's maximum still applies.
    ///
    /// Default 1: the default leaves the minimum to the cluster settings.
    pub background_percent_min: u8,
    /// Upper limit on the timeout that a client can request.
    ///
    /// Default 60,000.
    pub request_timeout_max_ms: u64,
    /// Maximum clock skew between a client and the coordinator. Client times that are further off are
    /// clamped.
    ///
    /// Default 5,000: covers a retry. A larger value gives a wrong client clock more influence on
    /// last-writer-wins.
    pub skew_max_ms: u64,
    /// Maximum peers pinged at once.
    ///
    /// Default 32: larger clusters ping their members in rotation, and also infer liveness from responses to
    /// requests.
    pub probes_max: usize,
    /// Partitions that the node receives concurrently during a ring change or a rebuild. Their pages share 8
    /// MiB.
    ///
    /// Default 16: hides round trips and disk syncs.
    pub fills_at_once: usize,
    /// Rows deleted per batch when cleaning up a partition that has moved away.
    ///
    /// Default 512: small enough not to delay client writes.
    pub sweep_rows: usize,
    /// Vector clock size above which a write prunes the oldest entries (Dynamo §4.4). Pruning can create
    /// false siblings, and is counted.
    ///
    /// Default 64: tombstone collection removes obsolete entries much earlier, so clocks only grow this large
    /// if it is blocked for a long time.
    pub clock_entries_max: usize,
    /// Minimum age of a vector clock entry before it can be pruned.
    ///
    /// Default 86,400,000: one day, by which time every live replica has seen the write.
    pub clock_entry_age_min_ms: u64,
    /// How often anti-entropy repair compares each partition with its other replicas.
    ///
    /// Default 60,000: replicas that are in sync exchange only one Merkle root per partition.
    pub repair_interval_ms: u64,
    /// How often the node starts tombstone collection for the partitions that it leads.
    ///
    /// Default 30,000: a delay only costs disk space.
    pub reap_interval_ms: u64,
    /// Grace period before a tombstone is purged, measured in this node's uptime.
    ///
    /// Default 600,000: ten times the longest retry window, because the tombstone is needed to recognise
    /// retried requests.
    pub reap_after_ms: u64,
    /// Maximum rows of one partition purged per batch.
    ///
    /// Default 1,024: their hashes make a message of tens of KiB.
    pub reap_rows: usize,
    /// The number of shards for gets and puts. The daemon uses one per thread.
    #[serde(skip)]
    pub shards: ShardCount,
    /// How long a departing node drains before it closes its connections. The daemon derives it from `drain_ms`.
    #[serde(skip)]
    pub departure_ms: u64,
    /// Deliberate bugs, for the simulator only.
    #[serde(skip)]
    #[cfg(feature = "flaws")]
    pub flaws: crate::flaws::Flaws,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            ping_interval_ms: 250,
            suspect_after_ms: 1_000,
            down_after_ms: 5_000,
            gossip_interval_ms: 1_000,
            reroute_after_ms: 300,
            hint_after_ms: 2_000,
            repair_linger_ms: 1_000,
            forward_after_ms: 400,
            retry_after_ms: 2_000,
            handoff_window: 128,
            compare_window: 16,
            compare_page_rows: 256,
            operations_max: 16_384,
            overload_after_ms: 10,
            hedge_after_ms: 10,
            lean_from_gets_per_second: 200,
            background_percent_min: 1,
            request_timeout_max_ms: 60_000,
            skew_max_ms: 5_000,
            probes_max: 32,
            fills_at_once: 16,
            sweep_rows: 512,
            clock_entries_max: 64,
            clock_entry_age_min_ms: 86_400_000,
            repair_interval_ms: 60_000,
            reap_interval_ms: 30_000,
            reap_after_ms: 600_000,
            reap_rows: 1_024,
            shards: ShardCount::ONE,
            departure_ms: 0,
            #[cfg(feature = "flaws")]
            flaws: crate::flaws::Flaws::default(),
        }
    }
}

impl Config {
    /// Each shard's part of [`Self::operations_max`].
    pub(crate) fn shard_operations_max(&self) -> usize {
        self.operations_max.div_ceil(self.shards.get())
    }
}
