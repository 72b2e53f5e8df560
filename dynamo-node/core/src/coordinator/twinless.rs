//! Tracks puts that cannot have a duplicate (*twin*), so that records need not keep their request ids (rule
//! P3).
//!
//! The client must confirm that it sent the put once and got the response, and this node must have
//! coordinated it without forwarding. If either is unknown the id is kept, which is always safe.

use std::collections::BTreeSet;

use shared::id::RequestId;

/// About so many puts of a shard are remembered. A later one takes the place of an earlier one.
const PLACES: usize = 1 << 16;

/// Set in a place when the client has spoken. Ids that use this bit themselves are not kept.
const SENT_ONCE: u128 = 1 << 127;

/// The last puts that clients brought to one shard, each in the place that the end of its id names.
#[derive(Default)]
pub(super) struct Twinless(Vec<u128>);

impl Twinless {
    /// This node coordinates a put that came straight from its client.
    pub(super) fn coordinates(&mut self, request: RequestId) {
        if self.0.is_empty() {
            self.0 = vec![0; PLACES];
        }
        if let Some(place) = self.0.get_mut(place_of(request)).filter(|_| request.0 < SENT_ONCE) {
            *place = request.0;
        }
    }

    /// A client has sent a put to this node alone, once, and has its answer.
    pub(super) fn was_sent_once(&mut self, request: RequestId) {
        if let Some(place) = self.0.get_mut(place_of(request)).filter(|place| **place == request.0) {
            *place |= SENT_ONCE;
        }
    }

    /// Those of some requests of which both is known.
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
