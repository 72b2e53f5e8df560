//! Tracks puts that cannot have a duplicate, so that records need not keep their request ids (rule P3).
//!
//! The client must confirm that it sent the put once and got the response, and this node must have
//! coordinated it without forwarding. If either is unknown the id is kept, which is always safe.

use std::collections::BTreeSet;

use shared::id::RequestId;

/// The table size per shard. A collision overwrites the older put.
const PLACES: usize = 1 << 16;

/// Set in a slot once the client has confirmed. Ids that already have this bit are not tracked.
const SENT_ONCE: u128 = 1 << 127;

/// The recent puts of one shard, in a direct-mapped table indexed by the low bits of their ids.
#[derive(Default)]
pub(super) struct Twinless(Vec<u128>);

impl Twinless {
    /// Records that this node coordinates a put that came directly from its client.
    pub(super) fn coordinates(&mut self, request: RequestId) {
        if self.0.is_empty() {
            self.0 = vec![0; PLACES];
        }
        if let Some(place) = self.0.get_mut(place_of(request)).filter(|_| request.0 < SENT_ONCE) {
            *place = request.0;
        }
    }

    /// Records the client's confirmation that it sent the put once, only to this node, and got the response.
    pub(super) fn was_sent_once(&mut self, request: RequestId) {
        if let Some(place) = self.0.get_mut(place_of(request)).filter(|place| **place == request.0) {
            *place |= SENT_ONCE;
        }
    }

    /// The given requests that meet both conditions.
    pub(super) fn among(&self, requests: &BTreeSet<RequestId>) -> Vec<RequestId> {
        let is_twinless = |request: &RequestId| {
            request.0 < SENT_ONCE && self.0.get(place_of(*request)) == Some(&(request.0 | SENT_ONCE))
        };
        requests.iter().copied().filter(is_twinless).collect()
    }
}

impl std::fmt::Debug for Twinless {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Twinless")
    }
}

fn place_of(request: RequestId) -> usize {
    usize::try_from(request.0 % PLACES as u128).unwrap_or_default()
}
