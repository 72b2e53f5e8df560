//! Every knob of the core: its unit in its name, its default, and why.

use serde::{Deserialize, Serialize};

use crate::flaws::Flaws;
use crate::ids::ShardCount;

/// How a node behaves in time. Nothing here changes what is promised, only how soon and at what cost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// How often a node that was not heard is asked whether it is there, in milliseconds.
    ///
    /// Default 250: four times a second costs nothing and leaves room for three lost before suspicion.
    pub ping_interval_ms: u64,
    /// After how long a silence a node is suspected, and no longer counted on, in milliseconds.
    ///
    /// Default 1,000: four missed pings. Writes meanwhile reach their quorum by the others.
    pub suspect_after_ms: u64,
    /// After how long a silence a node is called down, in milliseconds.
    ///
    /// Default 5,000: long enough for a pause of the machine, short enough for an operator who is watching.
    pub down_after_ms: u64,
    /// How often one peer, drawn at random, is told what is known, in milliseconds.
    ///
    /// Default 1,000: Dynamo §4.8.1, a round a second.
    pub gossip_interval_ms: u64,
    /// After how long a put that lacks acknowledgements goes to fallbacks too, in milliseconds.
    ///
    /// Default 300: beyond any healthy tail, well within a client's patience.
    pub reroute_after_ms: u64,
    /// After how long a replica that has not answered a put is taken to have missed it, in milliseconds; then a hint is kept.
    ///
    /// Default 2,000: twice the time to suspicion, so that a slow replica is not hinted for nothing.
    pub hint_after_ms: u64,
    /// For how long answers to a get are awaited after it was answered, to repair stale replicas, in milliseconds.
    ///
    /// Default 1,000: a replica slower than that has other troubles.
    pub repair_linger_ms: u64,
    /// After how long without an answer a forwarded request is tried at the next owner, and a replica that a get waits for is
    /// asked again (then after twice as long, and so on), in milliseconds.
    ///
    /// Default 400: between a healthy tail and a client's patience, so that two owners can be tried.
    pub forward_after_ms: u64,
    /// After how long a handoff or a comparison that does not move is begun again, in milliseconds.
    ///
    /// Default 2,000.
    pub retry_after_ms: u64,
    /// How many hints one page of hinted handoff has. Four pages are in flight to each owner.
    ///
    /// Default 128: fills a group commit at the receiver without crowding out its clients.
    pub handoff_window: usize,
    /// How many partitions are compared at once.
    ///
    /// Default 16: a start with 1,024 partitions is compared in some tens of round trips.
    pub compare_window: usize,
    /// How many rows one page of anti-entropy or of a streamed partition has.
    ///
    /// Default 256: a page of hashes is about 16 KiB.
    pub compare_page_rows: usize,
    /// How many requests may be under way at once; more are refused at once. Each of a node's shards has an equal part.
    ///
    /// Default 16,384: at 1 KiB a value, some tens of MiB.
    pub operations_max: usize,
    /// For how long even the fastest requests may stand in a queue before further ones are refused as too many, in milliseconds.
    ///
    /// Default 10, beyond what they take without a queue. Clients that are refused are told to wait as long.
    pub overload_after_ms: u64,
    /// After how long a get without an answer asks every replica that it has not asked yet, in milliseconds.
    ///
    /// Default 10: beyond any read of a healthy disk. It asks this node's own store first, so that the others need not send a value that
    /// is the same here.
    pub hedge_after_ms: u64,
    /// From how many gets a second on a shard asks only the R quickest owners. It asks the others if an answer is late, does not count,
    /// or differs, and for one get in sixteen.
    ///
    /// Default 2,000: below it the time that is saved is worth less than read repair at every get.
    pub lean_from_gets_per_second: u64,
    /// The least share of time that background work gets on this node while requests miss the latency objective, in percent.
    ///
    /// Default 1, which leaves the minimum to the cluster's settings. The cluster's maximum still applies.
    pub background_percent_min: u8,
    /// Longest time that a request is worked on, whatever its client says, in milliseconds.
    ///
    /// Default 60,000.
    pub request_timeout_max_ms: u64,
    /// How far a client's clock may be from the coordinator's before its time is not taken, in milliseconds.
    ///
    /// Default 5,000: a retry's window; more would let one client's clock decide last-writer-wins.
    pub skew_max_ms: u64,
    /// How many other nodes are probed at once.
    ///
    /// Default 32: small clusters probe everybody at every interval; large ones go round, and who is not probed is known
    /// by the answers to requests.
    pub probes_max: usize,
    /// How many partitions a node receives at once in a ring change or a rebuild.
    ///
    /// Default 16, which hides round trips and syncs. Their pages share 8 MiB.
    pub fills_at_once: usize,
    /// How many rows one step of the deletion of an old copy takes.
    ///
    /// Default 512: a batch that delays no client's.
    pub sweep_rows: usize,
    /// How many entries a record's vector clock may have before the oldest are cut off when it is written (Dynamo §4.4).
    ///
    /// Default 64: entries of dead actors are retired long before (rule P6), so that only a reaping which is held up for very
    /// long lets a clock grow so far. Each cut may make siblings of what is none; it is counted.
    pub clock_entries_max: usize,
    /// How old an entry has to be to be cut off, in milliseconds.
    ///
    /// Default 86,400,000, a day: whoever has not heard of a write by then was away.
    pub clock_entry_age_min_ms: u64,
    /// How often partitions are compared with their other owners, in milliseconds.
    ///
    /// Default 60,000: replicas that are equal cost a number for each partition.
    pub repair_interval_ms: u64,
    /// How often this node looks for what can be reaped of the partitions that it leads, in milliseconds.
    ///
    /// Default 30,000: deleted keys cost only room.
    pub reap_interval_ms: u64,
    /// For how long a deleted record is left alone before it is reaped, in milliseconds of this node's own running.
    ///
    /// Default 600,000: ten times as long as a request may be retried, since a retry is known by what the record remembers.
    pub reap_after_ms: u64,
    /// How many rows of one partition are reaped at once.
    ///
    /// Default 1,024: their hashes fill a message of some tens of KiB.
    pub reap_rows: usize,
    /// Into how many shards gets and puts are split. The daemon takes one for each of its threads.
    #[serde(skip)]
    pub shards: ShardCount,
    /// Rules that are broken on purpose, in the simulator alone.
    #[serde(skip)]
    pub flaws: Flaws,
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
            lean_from_gets_per_second: 2_000,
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
            flaws: Flaws::default(),
        }
    }
}

impl Config {
    /// Each shard's part of [`Self::operations_max`].
    pub(crate) fn shard_operations_max(&self) -> usize {
        self.operations_max.div_ceil(self.shards.get())
    }
}
