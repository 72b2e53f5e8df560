//! Schedules the exchanges by which a node catches up after a start (rule P7).

use std::collections::BTreeSet;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::exchange::{Exchange, Plan};
use super::{AntiEntropy, roots_per_message};
use crate::context::Context;
use crate::interface::exchange::Purpose;
use crate::view::View;

impl AntiEntropy {
    /// Starts exchanges with the peers that are up: one per peer, or several during a rebuild.
    pub(super) fn catch_up(&mut self, cx: &mut Context<'_>, view: View<'_>, peers: &[NodeId]) {
        let replicas = &view.members.replicas;
        let is_behind = replicas.is_behind() || replicas.lacks_votes();
        let hint_holders = view.members.liveness.up().filter(|&node| !view.members.is_remote(node));
        if !is_behind || replicas.awaits_hints(hint_holders, cx.now.monotonic) {
            return;
        }
        let slots = if replicas.lacks_data() { cx.config.fills_at_once.max(1) } else { 1 };
        let all = peers;
        let mut peers = peers.to_vec();
        // Round-robin over the peers, to spread the load.
        for slot in 0..slots.div_ceil(peers.len().max(1)) {
            peers.retain(|&peer| {
                let has_slot = slot == 0 || self.streaming.contains(&peer);
                let running = self.catching_up().filter(|exchange| exchange.peer == peer).count();
                has_slot && (running > slot || self.catch_up_with(cx, view, peer, all, slots))
            });
        }
    }

    fn catching_up(&self) -> impl Iterator<Item = &Exchange> {
        self.exchanges.values().filter(|exchange| exchange.purpose == Purpose::CatchUp)
    }

    /// Starts one of up to `slots` concurrent exchanges. Returns false if no partition is left for this peer.
    fn catch_up_with(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        peer: NodeId,
        peers: &[NodeId],
        slots: usize,
    ) -> bool {
        let replicas = &view.members.replicas;
        let is_far = view.members.is_far(peer);
        let wanting_of =
            |peer| replicas.needing_exchange((peer, view.version_of(peer)), view.state(), cx.now.monotonic);
        let needing_exchange = || wanting_of(peer);
        if needing_exchange().next().is_none() {
            return false;
        }
        // Use one peer per partition at a time, or both would send the same records. The second peer's root
        // then usually matches.
        let reserves = |exchange: &&Exchange| exchange.peer == peer || !self.stalled.contains(&exchange.peer);
        let mut taken: BTreeSet<PartitionId> =
            self.catching_up().filter(reserves).flat_map(Exchange::remaining).collect();
        if is_far {
            // Skip partitions that a near owner can send.
            let is_near = |other: &NodeId| !view.members.is_far(*other) && !self.stalled.contains(other);
            taken.extend(peers.iter().copied().filter(is_near).flat_map(wanting_of));
        }
        let free = needing_exchange().filter(|partition| !taken.contains(partition));
        let mut partitions: Vec<PartitionId> =
            free.take(roots_per_message(cx).saturating_mul(slots)).collect();
        // Batches shrink towards the end, so that all slots stay busy.
        partitions.truncate(partitions.len().div_ceil(slots));
        if partitions.is_empty() {
            if replicas.lacks_data() || is_far {
                return false;
            }
            // Little is missing, and the other peer may be slow.
            partitions.extend(needing_exchange().take(roots_per_message(cx)));
        }
        self.start(
            cx,
            view,
            Plan { peer, purpose: Purpose::CatchUp, partitions, request: None, bucket: None },
        );
        true
    }
}
