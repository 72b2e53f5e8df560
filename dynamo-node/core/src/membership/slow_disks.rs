//! Detects that this node's disk is slow or hung, and tracks the peers that report the same.
//!
//! The measure is the age of the oldest pending store operation: a hung disk completes nothing that could be timed.

use std::collections::BTreeMap;

use shared::id::NodeId;

use super::LivenessTable;
use crate::context::Context;
use crate::message::Body;
use crate::time::Instant;

/// Operations that are late for this many times `suspect_after_ms` make a disk slow, even if none takes that long.
const SUSTAINED: u64 = 3;

#[derive(Debug, Default)]
pub(crate) struct SlowDisks {
    /// The first and the last time in the current run of late operations.
    late: Option<(Instant, Instant)>,
    /// Until when each node counts as slow, this one included.
    until: BTreeMap<NodeId, Instant>,
    announce_at: Instant,
}

impl SlowDisks {
    pub(crate) fn contains(&self, node: NodeId) -> bool {
        self.until.contains_key(&node)
    }

    /// Handles a peer's notice.
    pub(crate) fn on_notice(&mut self, cx: &Context<'_>, from: NodeId, for_ms: u32) {
        self.until.insert(from, cx.now.monotonic.plus_ms(u64::from(for_ms).min(cx.config.down_after_ms)));
    }

    /// Judges the local disk by its oldest pending operation, and tells the peers while it is slow.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, liveness: &LivenessTable, oldest: Option<Instant>) {
        let (now, me, config) = (cx.now.monotonic, cx.me.node, cx.config);
        self.until.retain(|_, until| now < *until);
        self.late.take_if(|(_, last)| now.since_ms(*last) > config.suspect_after_ms);
        let age_ms = oldest.map_or(0, |oldest| now.since_ms(oldest));
        if age_ms >= config.reroute_after_ms.max(1) {
            let since = self.late.map_or(now, |(since, _)| since);
            self.late = Some((since, now));
            // After a pause of the process, every operation looks old once.
            let is_stalled =
                age_ms >= config.suspect_after_ms && now.since_ms(since) >= config.reroute_after_ms;
            let is_sustained = now.since_ms(since) >= SUSTAINED * config.suspect_after_ms;
            if is_stalled || is_sustained || self.contains(me) {
                self.until.insert(me, now.plus_ms(config.down_after_ms));
            }
        }
        if let Some(until) = self.until.get(&me).filter(|_| now >= self.announce_at) {
            self.announce_at = now.plus_ms(config.ping_interval_ms);
            let for_ms = u32::try_from(until.since_ms(now)).unwrap_or(u32::MAX);
            liveness.up().for_each(|peer| cx.send(peer, Body::SlowDisk(for_ms)));
        }
    }
}
