//! Compares several partitions with a far peer in parallel.
//!
//! An exchange has one outstanding request, so the round-trip time would limit its throughput. Its queued
//! partitions are therefore split off into separate exchanges. Each restarts from the root, and so gives the
//! same guarantee as any other.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::AntiEntropy;
use super::exchange::Exchange;
use crate::context::Context;
use crate::view::View;

/// A peer gets one exchange per this much round-trip time, which is about the local cost of a step.
const STEP_MS: u64 = 2;

/// Splitting stops at this many exchanges per peer, or in total.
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
        // Use one peer per partition at a time, or both would send the same records.
        let mut busy: BTreeSet<PartitionId> = self.exchanges.values().filter_map(Exchange::current).collect();
        let mut running = BTreeMap::<NodeId, u64>::new();
        self.exchanges.values().for_each(|exchange| *running.entry(exchange.peer).or_default() += 1);
        while !parents.is_empty() {
            parents.retain(|id| {
                if self.exchanges.len() >= EXCHANGES_MAX {
                    return false;
                }
                let Some(parent) = self.exchanges.get_mut(id) else { return false };
                let slots = (view.members.round_trip_ms(parent.peer) / STEP_MS).min(EXCHANGES_PER_PEER_MAX);
                let running = running.entry(parent.peer).or_default();
                if *running >= slots {
                    return false;
                }
                let Some(plan) = parent.split_off(&busy) else { return false };
                *running += 1;
                busy.extend(&plan.partitions);
                self.open(cx, view, plan);
                true
            });
        }
    }
}
