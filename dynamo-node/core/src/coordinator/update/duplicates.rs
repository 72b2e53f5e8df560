//! Drops a forwarded request that the network delivers twice. The second copy could write after the first was refused.

use std::collections::{BTreeMap, BTreeSet};

use crate::context::Context;
use crate::ids::OpId;
use crate::time::Instant;

/// A request overtaken by this many later ones is dropped too.
const WINDOW: usize = 4_096;

/// The recent requests and last activity of each sending shard, by incarnation.
#[derive(Debug, Default)]
pub(super) struct Duplicates(BTreeMap<(u64, u64), (BTreeSet<u64>, Instant)>);

impl Duplicates {
    pub(super) fn is_first(&mut self, cx: &Context<'_>, op: OpId) -> bool {
        let (sender, now) = ((op.life, op.giver()), cx.now.monotonic);
        if !self.0.contains_key(&sender) {
            self.0.retain(|_, (_, heard)| now.since_ms(*heard) / 10 < cx.config.request_timeout_max_ms);
        }
        let (seen, heard) = self.0.entry(sender).or_default();
        *heard = now;
        seen.insert(op.sequence) && (seen.len() <= WINDOW || seen.pop_first() != Some(op.sequence))
    }
}
