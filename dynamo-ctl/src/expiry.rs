//! The expiry of a write.

use crate::prelude::*;

/// Converts an expiry time to a TTL. `None` becomes zero, which means no expiry regardless of the bucket's
/// default.
pub(crate) fn time_to_live(expires_ms: Option<u64>, now_ms: u64) -> Duration {
    // A time in the past becomes 1 ms, because zero would never expire.
    let left = |expires_ms: u64| Duration::from_millis(expires_ms.saturating_sub(now_ms).max(1));
    expires_ms.map_or(Duration::ZERO, left)
}

/// The later of two expiry times, where `None` means never.
pub(crate) fn later(one: Option<u64>, other: Option<u64>) -> Option<u64> {
    one.zip(other).map(|(one, other)| one.max(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_past_expiry_does_not_become_permanent() {
        let ttls = [None, Some(1_500), Some(900)].map(|expires_ms| in_ms(time_to_live(expires_ms, 1_000)));
        assert_eq!(ttls, [0, 500, 1]);
    }
}
