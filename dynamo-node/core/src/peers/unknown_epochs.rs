//! Tracks the partitions whose tombstone collection epoch this node has yet to learn (rule P9).
//!
//! A new or wiped member knows no epochs. Owners would mistake its hints for a restored copy, and an
//! acknowledged write would be quarantined. So it accepts no hints for a partition until an owner has told it
//! the epoch, in response to a request for Merkle roots.
//!
//! If every owner has lost its store, only the other members still have the epoch. New owners must adopt it before
//! they accept writes, for the same reason. A purge request that advances nothing reads it from such a *witness*. A fallback
//! asks one too while all owners are down.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::LivenessTable;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{AntiEntropyMessage, Body, PurgeMessage};
use crate::metadata::ClusterState;
use crate::time::Instant;

/// The maximum number of partitions per request.
const PARTITIONS_MAX: usize = 1_024;

/// Responses to this many recent requests to witnesses count, since a transfer may wait for a slow one.
const WITNESS_REQUESTS_MAX: usize = 1_024;

/// The partitions whose purge epoch is unknown, and the requests in flight.
#[derive(Debug, Default)]
pub(crate) struct UnknownEpochs {
    partitions: BTreeSet<PartitionId>,
    asked: BTreeMap<OpId, Vec<PartitionId>>,
    asked_witnesses: VecDeque<OpId>,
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

    /// Whether a new owner must wait for a witness, since no transfer will bring it the epoch.
    pub(crate) fn awaits_witness(
        &self,
        state: &ClusterState,
        liveness: &LivenessTable,
        me: NodeId,
        partition: PartitionId,
    ) -> bool {
        self.contains(partition)
            && is_orphaned(state, me, partition)
            && witnesses(state, liveness, me, partition).next().is_some()
    }

    /// Sends or resends the requests to live owners, and to witnesses if those have not helped.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, state: &ClusterState, liveness: &LivenessTable) {
        let now = cx.now.monotonic;
        let is_time = self.deadline(cx.config.retry_after_ms).is_none_or(|deadline| now >= deadline);
        if self.partitions.is_empty() || !is_time {
            return;
        }
        self.asked_at = Some(now);
        self.asked.clear();
        self.ask_witnesses(cx, state, liveness);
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

    fn ask_witnesses(&mut self, cx: &mut Context<'_>, state: &ClusterState, liveness: &LivenessTable) {
        let me = cx.me.node;
        let mut requests = BTreeMap::<NodeId, Vec<_>>::new();
        for &partition in &self.partitions {
            let has_asked_owners = self.rounds > 0
                && (state.placed(partition).is_holder(me) || are_owners_away(state, liveness, me, partition));
            if is_orphaned(state, me, partition) || has_asked_owners {
                let all: Vec<NodeId> = witnesses(state, liveness, me, partition).collect();
                if let Some(&witness) = all.get(self.rounds % all.len().max(1)) {
                    requests.entry(witness).or_default().push((partition, 0));
                }
            }
        }
        for (witness, partitions) in requests {
            for to in partitions.chunks(PARTITIONS_MAX) {
                let op = cx.ids.operation();
                cx.send(witness, Body::Purge(PurgeMessage::Raise { op, to: to.to_vec() }));
                self.asked_witnesses.push_front(op);
                self.asked_witnesses.truncate(WITNESS_REQUESTS_MAX);
            }
        }
    }

    /// When the requests are next resent.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        if self.partitions.is_empty() {
            return None;
        }
        self.asked_at.map(|asked_at| asked_at.plus_ms(retry_after_ms))
    }

    /// Handles a response, and returns the purge epochs to adopt. `None` if the message does not answer one of this
    /// module's requests. `is_intact` says whether the sender has reported that it lacks no data.
    pub(crate) fn on_message(
        &mut self,
        state: &ClusterState,
        liveness: &LivenessTable,
        me: NodeId,
        is_intact: bool,
        body: &Body,
    ) -> Option<Vec<(PartitionId, u64)>> {
        match body {
            Body::AntiEntropy(message) => self.on_owners_response(message),
            Body::Purge(PurgeMessage::RaiseReply { op, epochs, .. }) if self.asked_witnesses.contains(op) => {
                // A witness may have lost data too, so its word is final only if no owner can be asked.
                for &(partition, _) in epochs {
                    let is_needed = is_intact && are_owners_away(state, liveness, me, partition);
                    if is_needed || is_orphaned(state, me, partition) {
                        self.partitions.remove(&partition);
                    }
                }
                Some(epochs.iter().map(|&(partition, epoch)| (partition, epoch.raised)).collect())
            }
            _ => None,
        }
    }

    fn on_owners_response(&mut self, message: &AntiEntropyMessage) -> Option<Vec<(PartitionId, u64)>> {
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

/// Whether all other owners were declared lost, or there are none.
fn is_orphaned(state: &ClusterState, me: NodeId, partition: PartitionId) -> bool {
    state.placed(partition).current.iter().all(|&owner| owner == me || state.is_lost(owner))
}

/// Whether this node would have to stand in for the owners, none of which is up.
fn are_owners_away(
    state: &ClusterState,
    liveness: &LivenessTable,
    me: NodeId,
    partition: PartitionId,
) -> bool {
    let placed = state.placed(partition);
    !placed.is_holder(me) && !placed.readers().iter().any(|&owner| liveness.is_up(owner))
}

/// The established members that do not own a partition, and are not down.
fn witnesses(
    state: &ClusterState,
    liveness: &LivenessTable,
    me: NodeId,
    partition: PartitionId,
) -> impl Iterator<Item = NodeId> {
    let owners = state.placed(partition).current;
    state.members.keys().copied().filter(move |&node| {
        node != me
            && !owners.contains(&node)
            && !state.is_joining(node)
            && !state.is_lost(node)
            && liveness.is_not_down(node)
    })
}
