//! Detects a forwarded request that the network delivers twice. The second copy could write after the first was refused.
//!
//! - The age of an id is counted in replaced writes, not in time, because clocks jump. If later writes leave no ids (see
//!   below), an id is dropped after 128 replacements.
//! - An id has up to 128 bits; the client and gateway use 77, since every put replicates the list.
//! - A blind write becomes a sibling of all versions. If all are tombstones it replaces them, so that recreating a key is
//!   no conflict. This shortcut is off once the key was written under last-writer-wins: two coordinators could hold
//!   different tombstones, and give duplicates of one write different stamps.
//! - A failed item of a batch is retried alone under its id. If any attempt may have taken effect, a failure has an unknown
//!   outcome.

use std::collections::{BTreeMap, BTreeSet};

use crate::context::Context;
use crate::ids::OpId;
use crate::time::Instant;

/// How many requests of each sender are remembered.
const WINDOW: usize = 4_096;

/// Whether a request has arrived before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arrival {
    First,
    Repeated,
    /// It is older than all that are remembered, so it could be either.
    Overtaken,
}

/// The recent requests and last activity of each sending shard, by incarnation.
#[derive(Debug, Default)]
pub(super) struct Duplicates(BTreeMap<(u64, u64), (BTreeSet<u64>, Instant)>);

impl Duplicates {
    pub(super) fn record(&mut self, cx: &Context<'_>, op: OpId) -> Arrival {
        let sender = (op.incarnation, op.issuer());
        let now = cx.now.monotonic;
        if !self.0.contains_key(&sender) {
            self.0.retain(|_, (_, last_active)| {
                now.since_ms(*last_active) / 10 < cx.config.request_timeout_max_ms
            });
        }
        let (seen, last_active) = self.0.entry(sender).or_default();
        *last_active = now;
        if !seen.insert(op.sequence) {
            Arrival::Repeated
        } else if seen.len() > WINDOW && seen.pop_first() == Some(op.sequence) {
            Arrival::Overtaken
        } else {
            Arrival::First
        }
    }
}
