//! Moves the clients of a node that is about to leave to other nodes, before it is released (rule P14).
//!
//! - Once a leaving node or a cancelled joiner holds no more partitions, it drains, closes its client connections, refuses
//!   new requests, and finishes the puts and consensus rounds that it coordinates. Only then is it released.
//! - Nodes that have left neither vote nor gossip. So a leaving node remains until the last version is confirmed (P12),
//!   even if it decided that version itself. Soon after leaving, a node stops responding to peers, so that one that missed
//!   the last version finds it down.

use crate::config::Config;
use crate::interface::effect::Departure;
use crate::time::Instant;

/// The drain of a leaver or a cancelled joiner.
#[derive(Debug, Default)]
pub(crate) struct DepartureDrain {
    since: Option<Instant>,
    stage: Departure,
}

impl DepartureDrain {
    pub(crate) fn stage(&self) -> Departure {
        self.stage
    }

    /// Returns the new stage, if it has changed.
    pub(crate) fn advance(&mut self, config: &Config, now: Instant, is_departing: bool) -> Option<Departure> {
        self.since = is_departing.then(|| self.since.unwrap_or(now));
        let closing_ms = config.departure_ms / 4;
        let stage = match self.since.map(|since| now.since_ms(since)) {
            None => Departure::Staying,
            Some(elapsed_ms) if elapsed_ms < config.departure_ms => Departure::Draining,
            Some(elapsed_ms) if elapsed_ms < config.departure_ms + closing_ms => Departure::Closing,
            Some(_) => Departure::Drained,
        };
        (std::mem::replace(&mut self.stage, stage) != stage).then_some(stage)
    }
}
