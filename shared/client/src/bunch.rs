//! Bunches: a client with many puts under way sends them to one owner after the other, so that they share packets, frames and syncs.
//!
//! Any owner can coordinate a put. But the first owner has seen the key's last write for sure, so a put that may follow one stays with it.

use std::hash::BuildHasher;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use foldhash::quality::RandomState;
use shared::map::{ClusterMap, ConflictPolicy};
use shared::order::Order;
use shared::wire::client::Put;
use tokio::time::Instant;

use crate::route::Candidate;

/// Fewer puts under way have little to share.
pub(crate) const UNDER_WAY_MIN: usize = 16;

/// So many puts in a row prefer the same nodes.
pub(crate) const BUNCH_PUTS: u64 = 256;

/// For so long an owner may not have heard of a deletion. It would make a sibling of the key's next value.
const DELETION_SPREADS: Duration = Duration::from_secs(1);

/// The bunches of one client.
#[derive(Debug, Default)]
pub(crate) struct Bunches {
    /// Another for each client, so that they do not all prefer the same node at once.
    ranks: RandomState,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    under_way: usize,
    bunched: u64,
    deleted_at: Option<Instant>,
}

/// A put, until it has ended.
pub(crate) struct UnderWay<'a> {
    bunches: &'a Bunches,
    is_deletion: bool,
}

impl Bunches {
    /// A put begins. If it joins a bunch, its owners are put in the order of that bunch.
    pub(crate) fn begin(
        &self,
        map: &ClusterMap,
        put: &Put,
        owners: &mut [Candidate],
        now: Instant,
    ) -> UnderWay<'_> {
        let mut state = self.lock();
        state.under_way += 1;
        let has_deleted = state.deleted_at.is_some_and(|at| now < at + DELETION_SPREADS);
        if state.under_way >= UNDER_WAY_MIN && !has_deleted && suits_any_owner(map, put) {
            let bunch = state.bunched / BUNCH_PUTS;
            state.bunched += 1;
            // Every order is as likely, so over time each owner coordinates its share.
            owners.order_by_key(|owner| self.ranks.hash_one((bunch, owner.address)));
        }
        UnderWay { bunches: self, is_deletion: put.value.is_none() }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One coordinator for a key keeps its request ids few (rule P3), and its stamps in order where the last writer wins.
fn suits_any_owner(map: &ClusterMap, put: &Put) -> bool {
    let policy = map.buckets.get(&put.bucket).map(|bucket| bucket.conflict_policy);
    put.context.is_none() && put.value.is_some() && policy == Some(ConflictPolicy::Siblings)
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        let mut state = self.bunches.lock();
        state.under_way -= 1;
        if self.is_deletion {
            state.deleted_at = Some(Instant::now());
        }
    }
}
