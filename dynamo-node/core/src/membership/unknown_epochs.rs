//! Tracks the partitions whose tombstone collection epoch this node has yet to learn (rule P9).
//!
//! A new or wiped member knows no epochs. Owners would mistake its hints for a restored copy, and an
//! acknowledged write would be quarantined. So it accepts no hints for a partition until an owner has told it
//! the epoch, in response to a request for Merkle roots.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;

use super::LivenessTable;
use crate::context::Context;
use crate::ids::OpId;
use crate::message::{AntiEntropyMessage, Body};
use crate::state::ClusterState;
use crate::time::Instant;

/// The maximum number of partitions per request.
const PARTITIONS_MAX: usize = 1_024;

/// The partitions whose purge epoch is unknown, and the requests in flight.
#[derive(Debug, Default)]
pub(crate) struct UnknownEpochs {
    partitions: BTreeSet<PartitionId>,
    asked: BTreeMap<OpId, Vec<PartitionId>>,
    asked_at: Option<Instant>,
    /// Rotates the owner that each retry asks.
    rounds: usize,
}

impl UnknownEpochs {
    /// Marks every partition's epoch as unknown.
    pub(crate) fn begin(&mut self, state: &ClusterState) {
        *self = Self { partitions: state.partitions.iter().collect(), ..Self::default() };
    }

    pub(crate) fn contains(&self, partition: PartitionId) -> bool {
        self.partitions.contains(&partition)
    }

    /// Sends or resends the requests to live owners.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, state: &ClusterState, liveness: &LivenessTable) {
        let now = cx.now.monotonic;
        let is_time = self.deadline(cx.config.retry_after_ms).is_none_or(|deadline| now >= deadline);
        if self.partitions.is_empty() || !is_time {
            return;
        }
        self.asked_at = Some(now);
        self.asked.clear();
        let mut requests: BTreeMap<NodeId, Vec<PartitionId>> = BTreeMap::new();
        for &partition in &self.partitions {
            let up = state.placed(partition).readers().iter().filter(|&&owner| liveness.is_up(owner));
            let up: Vec<NodeId> = up.copied().collect();
            if let Some(&owner) = up.get(self.rounds % up.len().max(1)) {
                requests.entry(owner).or_default().push(partition);
            }
        }
        self.rounds += 1;
        for (owner, partitions) in requests {
            for partitions in partitions.chunks(PARTITIONS_MAX) {
                let op = cx.ids.operation();
                let roots = partitions.iter().map(|&partition| (partition, 0, 0)).collect();
                cx.send(owner, Body::AntiEntropy(AntiEntropyMessage::Roots { op, roots, is_fill: false }));
                self.asked.insert(op, partitions.to_vec());
            }
        }
    }

    /// When the requests are next resent.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.asked_at.filter(|_| !self.partitions.is_empty()).map(|asked_at| asked_at.plus_ms(retry_after_ms))
    }

    /// Handles an owner's response, and returns the purge epochs to adopt. `None` if the message does not
    /// answer one of this module's requests.
    pub(crate) fn on_message(&mut self, message: &AntiEntropyMessage) -> Option<Vec<(PartitionId, u64)>> {
        let partitions = self.asked.remove(&message.op()?)?;
        // An owner that lost data may have stale epochs.
        let AntiEntropyMessage::RootsReply { lacks_data: false, absent, epochs, .. } = message else {
            return Some(Vec::new());
        };
        let is_reported =
            |partition: &PartitionId| partitions.contains(partition) && !absent.contains(partition);
        partitions.iter().filter(|partition| is_reported(partition)).for_each(|partition| {
            self.partitions.remove(partition);
        });
        Some(epochs.iter().copied().filter(|(partition, _)| is_reported(partition)).collect())
    }
}
