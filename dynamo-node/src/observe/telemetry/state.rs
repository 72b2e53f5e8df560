//! Samples gauges and counter deltas at the end of each second.

use std::collections::BTreeMap;

use dynamo_core::time::Instant;
use dynamo_types::id::NodeId;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::operation::{Transfer, TransferStage};
use dynamo_types::wire::status::{Counters, Liveness};
use dynamo_types::wire::telemetry::{OtherSample, Sample, StateSample, StoredRange};

/// The maximum number of transfers in a sample.
const TRANSFERS_MAX: usize = 32;

/// The maximum number of anti-entropy exchanges in a sample. There are more only while many partitions move.
const COMPARISONS_MAX: usize = 32;

/// Samples truncate error messages to this length. The node status has the full text.
const REASON_CHARS_MAX: usize = 200;

/// A snapshot of the node's state at the end of a second.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// Its counters are cumulative since startup.
    pub status: NodeReport,
    /// The version in which the replica lists last changed.
    pub ring_version: u64,
    /// The node's incoming and outgoing transfers.
    pub transfers: Vec<Transfer>,
    /// Requests in flight.
    pub calls_under_way: usize,
    /// Peer messages dropped since startup.
    pub envelopes_dropped: u64,
    /// The stored size of each token range, where known.
    pub stored: Vec<StoredRange>,
}

/// The previous readings, from which deltas and ages are computed.
#[derive(Debug, Default)]
pub(super) struct StateSampler {
    counters: Counters,
    envelopes_dropped: u64,
    /// When each peer's hint backlog became non-empty.
    hints_since: BTreeMap<NodeId, Instant>,
}

impl StateSampler {
    /// Writes the gauges and counter deltas into `sample`.
    pub(super) fn observe(
        &mut self,
        now: Instant,
        observed: Observed,
        telemetry_bytes: usize,
        sample: &mut Sample,
    ) {
        let Observed { status, ring_version, transfers, calls_under_way, envelopes_dropped, .. } = observed;
        sample.counters = status.counters.since(&self.counters);
        self.counters = status.counters;
        sample.envelopes_dropped = envelopes_dropped.saturating_sub(self.envelopes_dropped);
        self.envelopes_dropped = envelopes_dropped;
        sample.stored = observed.stored;
        let state_version = status.whoami.state_version.unwrap_or(0);
        let mut store = status.store;
        store.refuses_writes = store.refuses_writes.as_deref().map(truncate_reason);
        sample.state = Some(StateSample {
            state_version,
            ring_version,
            others: to_u32(status.peers.len()),
            noted: self.notable_peers(now, state_version, &status.peers),
            partitions_owned: status.partitions_owned,
            partitions_compared: status.partitions_compared,
            store,
            transfers_total: to_u32(transfers.len()),
            transfers: truncate_transfers(transfers),
            comparisons: status.comparisons.into_iter().take(COMPARISONS_MAX).collect(),
            is_draining: status.drain.is_some(),
            calls_under_way: to_u32(calls_under_way),
            resident_bytes: status.memory_bytes,
            telemetry_bytes: u64::try_from(telemetry_bytes).unwrap_or(u64::MAX),
        });
    }

    /// The peers that are not up, have pending hints, or are on a different metadata version.
    fn notable_peers(&mut self, now: Instant, state_version: u64, peers: &[PeerLink]) -> Vec<OtherSample> {
        let has_hints = |node: &NodeId| peers.iter().any(|peer| peer.node == *node && peer.hints > 0);
        self.hints_since.retain(|node, _| has_hints(node));
        let mut noted: Vec<OtherSample> = peers
            .iter()
            .filter(|peer| {
                let has_other_version = peer.state_version.is_some_and(|version| version != state_version);
                peer.liveness != Liveness::Up || peer.hints > 0 || has_other_version
            })
            .map(|peer| {
                let hints_ms = if peer.hints > 0 {
                    now.since_ms(*self.hints_since.entry(peer.node).or_insert(now))
                } else {
                    0
                };
                let PeerLink { node, liveness, since_ms, hints, state_version, .. } = *peer;
                OtherSample { node, liveness, since_ms, hints, hints_ms, state_version }
            })
            .collect();
        noted.sort_by_key(|other| other.node);
        noted
    }
}

/// Truncates the transfers to fit a sample, dropping queued ones first.
fn truncate_transfers(mut transfers: Vec<Transfer>) -> Vec<Transfer> {
    transfers.sort_by_key(|transfer| transfer.stage == TransferStage::Queued);
    transfers.truncate(TRANSFERS_MAX);
    for transfer in &mut transfers {
        if let TransferStage::Stalled { reason } = &mut transfer.stage {
            *reason = truncate_reason(reason);
        }
    }
    transfers
}

fn truncate_reason(reason: &str) -> String {
    reason.chars().take(REASON_CHARS_MAX).collect()
}

fn to_u32(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

#[cfg(test)]
pub(super) mod tests {
    use dynamo_types::id::OperationId;
    use dynamo_types::token::PartitionId;

    use super::*;

    /// A snapshot of a node at metadata version 5, with the given peers.
    pub(in crate::observe::telemetry) fn observed(peers: Vec<PeerLink>) -> Observed {
        let mut status = NodeReport::default();
        status.whoami.state_version = Some(5);
        status.peers = peers;
        status.store.disk_free_bytes = 9;
        status.partitions_owned = 3;
        status.partitions_compared = 2;
        Observed { status, ring_version: 4, calls_under_way: 6, ..Observed::default() }
    }

    fn peer(node: u64, liveness: Liveness, hints: u64, state_version: u64) -> PeerLink {
        let mut peer = PeerLink::new(NodeId(node), String::new());
        peer.liveness = liveness;
        peer.since_ms = 7;
        peer.hints = hints;
        peer.state_version = Some(state_version);
        peer
    }

    fn sampled(sampler: &mut StateSampler, at_ms: u64, observed: Observed) -> Sample {
        let mut sample = Sample::default();
        sampler.observe(Instant(at_ms * 1_000), observed, 1_234, &mut sample);
        sample
    }

    #[test]
    fn counters_are_per_second_deltas() {
        let mut sampler = StateSampler::default();
        let mut first = observed(Vec::new());
        first.status.counters.gets = 10;
        first.envelopes_dropped = 3;
        let mut second = first.clone();
        second.status.counters.gets = 14;
        second.envelopes_dropped = 3;
        let first = sampled(&mut sampler, 0, first);
        let second = sampled(&mut sampler, 1_000, second);
        assert_eq!((first.counters.gets, first.envelopes_dropped), (10, 3));
        assert_eq!((second.counters.gets, second.envelopes_dropped), (4, 0));
        let state = second.state.unwrap();
        assert_eq!((state.state_version, state.ring_version, state.calls_under_way), (5, 4, 6));
        assert_eq!((state.partitions_owned, state.partitions_compared), (3, 2));
        assert_eq!((state.store.disk_free_bytes, state.telemetry_bytes), (9, 1_234));
    }

    #[test]
    fn healthy_peers_are_omitted() {
        let peers = vec![
            peer(9, Liveness::Down, 0, 5),
            peer(2, Liveness::Up, 0, 5),
            peer(3, Liveness::Up, 4, 5),
            peer(4, Liveness::Up, 0, 4),
        ];
        let state = sampled(&mut StateSampler::default(), 0, observed(peers)).state.unwrap();
        let noted: Vec<_> =
            state.noted.iter().map(|other| (other.node.0, other.liveness, other.hints)).collect();
        assert_eq!(state.others, 4);
        assert_eq!(noted, [(3, Liveness::Up, 4), (4, Liveness::Up, 0), (9, Liveness::Down, 0)]);
    }

    #[test]
    fn hint_age_resets_when_backlog_empties() {
        let mut sampler = StateSampler::default();
        let mut age = |at_ms, hints| {
            let state = sampled(&mut sampler, at_ms, observed(vec![peer(2, Liveness::Down, hints, 5)])).state;
            state.unwrap().noted[0].hints_ms
        };
        assert_eq!(age(1_000, 3), 0);
        assert_eq!(age(4_000, 1), 3_000);
        assert_eq!(age(5_000, 0), 0);
        assert_eq!(age(6_000, 8), 0);
    }

    #[test]
    fn truncates_queued_transfers_and_long_reasons() {
        let transfer = |number: u32, stage| Transfer {
            partition: PartitionId(number),
            operation: OperationId(1),
            source: None,
            target: NodeId(1),
            stage,
            records: 0,
            bytes: 0,
            bytes_expected: 0,
            stage_ms: 0,
        };
        let mut many = observed(Vec::new());
        many.transfers = (0..100).map(|number| transfer(number, TransferStage::Queued)).collect();
        many.transfers.push(transfer(100, TransferStage::Stalled { reason: "é".repeat(1_000) }));
        let state = sampled(&mut StateSampler::default(), 0, many).state.unwrap();
        assert_eq!((state.transfers_total, state.transfers.len()), (101, 32));
        let TransferStage::Stalled { reason } = &state.transfers[0].stage else { panic!("{state:?}") };
        assert_eq!(*reason, "é".repeat(200));
    }
}
