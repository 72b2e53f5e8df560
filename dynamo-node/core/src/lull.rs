//! Lulls: the fifth of the time in which background work rests beside requests.
//!
//! Requests of a lull show how fast the others could be at this very moment, whatever load and machine do meanwhile. Lulls go by the wall
//! clock, so that all nodes rest together. Where clocks differ, each node still sees what its own work costs.

use crate::time::Timestamp;

/// How often one begins. No whole second, or it would always meet what nodes do once a second, or never.
pub(crate) const EVERY_MS: u64 = 1_230;

/// How long one lasts.
pub(crate) const LASTS_MS: u64 = 246;

/// Work that began just before a lull is done after so long.
const SETTLE_MS: u64 = 20;

/// With a larger share of the time than this, in percent, background work does not rest.
const SHARE_PERCENT_MAX: u8 = 70;

/// For how long work with that share of the time has still to rest. `None`: it need not.
pub fn left_ms(wall: Timestamp, share_percent: u8) -> Option<u64> {
    let left_ms = LASTS_MS.saturating_sub(wall.0 % EVERY_MS);
    (left_ms > 0 && rests(share_percent)).then_some(left_ms)
}

/// What is left of a pause between two pieces of work with that share. The rest of it is taken in lulls.
pub fn shorten_pause_us(pause_us: u64, worked_us: u64, share_percent: u8) -> u64 {
    if !rests(share_percent) {
        return pause_us;
    }
    pause_us.saturating_sub(pause_us.saturating_add(worked_us) / (EVERY_MS / LASTS_MS))
}

/// Whether a request that began then met no background work.
pub(crate) fn is_calm(began: Timestamp) -> bool {
    (SETTLE_MS..LASTS_MS).contains(&(began.0 % EVERY_MS))
}

fn rests(share_percent: u8) -> bool {
    share_percent <= SHARE_PERCENT_MAX
}
