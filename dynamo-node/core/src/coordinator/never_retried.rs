//! Tracks puts that cannot have a duplicate, so that records need not keep their request ids (rule P3).
//!
//! The client must confirm that it sent the put once and got the response, and this node must have
//! coordinated it without forwarding. If either is unknown the id is kept, which is always safe.
//!
//! A write that cannot have a duplicate leaves no id. The node that replaces it omits the id only if all of these hold:
//!
//! 1. This node also coordinated that write, and received it directly from the client.
//! 2. The client has since confirmed that it sent the write once and got the response.
//! 3. The vector clock can keep the write out by itself: the replacing context covers its dot, and the clock has at most a
//!    quarter of the entries that trigger truncation (P6).

use dynamo_types::id::RequestId;

use crate::collections::small::SmallSet;

/// The table size per shard. A collision overwrites the older put.
const SLOTS: usize = 1 << 16;

/// Set in a slot once the client has confirmed. Ids that already have this bit are not tracked.
const SENT_ONCE: u128 = 1 << 127;

/// The recent puts of one shard, in a direct-mapped table indexed by the low bits of their ids.
#[derive(Default)]
pub(super) struct NeverRetried(Vec<u128>);

impl NeverRetried {
    /// Records that this node coordinates a put that came directly from its client.
    pub(super) fn coordinates(&mut self, request: RequestId) {
        if self.0.is_empty() {
            self.0 = vec![0; SLOTS];
        }
        if request.0 < SENT_ONCE
            && let Some(slot) = self.0.get_mut(slot_of(request))
        {
            *slot = request.0;
        }
    }

    /// Records the client's confirmation that it sent the put once, only to this node, and got the response.
    pub(super) fn was_sent_once(&mut self, request: RequestId) {
        if let Some(slot) = self.0.get_mut(slot_of(request)).filter(|slot| **slot == request.0) {
            *slot |= SENT_ONCE;
        }
    }

    /// The given requests that meet both conditions.
    pub(super) fn among(&self, requests: &SmallSet<RequestId, 1>) -> Vec<RequestId> {
        let is_never_retried = |request: &RequestId| {
            request.0 < SENT_ONCE && self.0.get(slot_of(*request)) == Some(&(request.0 | SENT_ONCE))
        };
        requests.iter().copied().filter(is_never_retried).collect()
    }
}

impl std::fmt::Debug for NeverRetried {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("NeverRetried")
    }
}

fn slot_of(request: RequestId) -> usize {
    usize::try_from(request.0 % SLOTS as u128).unwrap_or_default()
}
