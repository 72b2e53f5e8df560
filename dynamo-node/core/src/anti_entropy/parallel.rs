//! Compares several partitions with a distant peer at once.
//!
//! An exchange waits for one answer at a time, so distance alone would set its pace. It therefore hands the
//! partitions that wait in it to exchanges of their own. Each starts again from the root, and so proves as
//! much as any other exchange.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;

use super::AntiEntropy;
use super::exchange::Exchange;
use crate::context::Context;
use crate::view::View;

/// A peer gets one exchange for so much of its round-trip time, which is about what a step takes locally.
const STEP_MS: u64 = 2;

/// No partition is handed on while so many exchanges run with its peer, or with all peers.
const EXCHANGES_PER_PEER_MAX: u64 = 32;
const EXCHANGES_MAX: usize = 64;

impl AntiEntropy {
    /// Starts exchanges for waiting partitions while there are free slots. Peers take turns.
    pub(super) fn parallelise(&mut self, cx: &mut Context<'_>, view: View<'_>) {
        let is_far = |exchange: &&Exchange| view.members.is_far(exchange.peer);
        let mut parents: Vec<_> = self.exchanges.values().filter(is_far).map(|parent| parent.id).collect();
        if parents.is_empty() || self.exchanges.len() >= EXCHANGES_MAX {
            return;
        }
        // Two peers would send the same records side by side.
        let mut busy: BTreeSet<PartitionId> = self.exchanges.values().filter_map(Exchange::current).collect();
        let mut running = BTreeMap::<NodeId, u64>::new();
        self.exchanges.values().for_each(|exchange| *running.entry(exchange.peer).or_default() += 1);
        while !parents.is_empty() {
            parents.retain(|id| {
                let has_slot = self.exchanges.len() < EXCHANGES_MAX;
                let Some(parent) = self.exchanges.get_mut(id).filter(|_| has_slot) else { return false };
                let slots = (view.members.round_trip_ms(parent.peer) / STEP_MS).min(EXCHANGES_PER_PEER_MAX);
                let running = running.entry(parent.peer).or_default();
                let Some(plan) = (*running < slots).then(|| parent.split_off(&busy)).flatten() else {
                    return false;
                };
                *running += 1;
                busy.extend(&plan.partitions);
                self.open(cx, view, plan);
                true
            });
        }
    }
}
