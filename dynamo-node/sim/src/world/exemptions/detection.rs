//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Latency":
//!
//! > Beside one impaired node, 99.9% of requests take at most 300 ms, but an update can take a second, or have an
//! > unknown outcome.

use crate::gray::ONSET_US;

pub(crate) const OBJECTIVE_US: u64 = 300_000;

/// No request may take longer, even if it is the one in a thousand.
pub(crate) const LATENCY_MAX_US: u64 = 1_000_000;

/// An interrupted update is answered within a second, and the time that its messages take.
pub(crate) const INTERRUPTED_MAX_US: u64 = 1_100_000;

/// A coordinator that is only slow can keep it queued for as long first.
pub(crate) const QUEUED_MAX_US: u64 = 2 * INTERRUPTED_MAX_US;

const DETECTION_US: u64 = 5_000_000;

/// Whether an update that began then may meet a change of its coordinator. It began soon after the fault, or was running when that began.
pub(crate) fn may_interrupt_update(began_us: u64) -> bool {
    (ONSET_US - OBJECTIVE_US..ONSET_US + DETECTION_US).contains(&began_us)
}

/// Whether a batch has missed the objective. A single run has too few requests to judge.
pub(crate) fn are_too_many(slow: u64, requests: u64) -> bool {
    slow * 1_000 > requests
}
