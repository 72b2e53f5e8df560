//! A token bucket that limits the bandwidth of background work. Data in flight may overdraw it, which delays the
//! next request.

use crate::time::Instant;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TokenBucket {
    balance_bytes: i64,
    filled: Option<Instant>,
}

impl TokenBucket {
    /// Whether more data may be requested. The burst is one second's worth, and a rate of zero is unlimited.
    pub(crate) fn may_request(&mut self, now: Instant, bytes_per_second: u64) -> bool {
        if bytes_per_second == 0 {
            // What was spent without a limit is not owed under the next one.
            *self = Self::default();
            return true;
        }
        let burst = i64::try_from(bytes_per_second).unwrap_or(i64::MAX);
        let elapsed_ms = self.filled.map_or(1_000, |filled| now.since_ms(filled).min(600_000));
        let refill = burst.saturating_mul(i64::try_from(elapsed_ms).unwrap_or(i64::MAX)) / 1_000;
        if refill > 0 || self.filled.is_none() {
            self.balance_bytes = self.balance_bytes.saturating_add(refill).min(burst);
            self.filled = Some(now);
        }
        self.balance_bytes > 0
    }

    /// Whether the last request was refused, or the next may be.
    pub(crate) fn is_empty(&self) -> bool {
        self.filled.is_some() && self.balance_bytes <= 0
    }

    /// Charges bytes that were transferred.
    pub(crate) fn spend(&mut self, bytes: u64) {
        self.balance_bytes = self.balance_bytes.saturating_sub(i64::try_from(bytes).unwrap_or(i64::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overdraft_delays_the_next_request() {
        let mut rate_limit = TokenBucket::default();
        let at = |ms: u64| Instant(1_000_000).plus_ms(ms);
        assert!(rate_limit.may_request(at(0), 1_000));
        rate_limit.spend(3_000);
        assert!(!rate_limit.may_request(at(1_000), 1_000), "two seconds' worth is owed");
        assert!(!rate_limit.may_request(at(2_000), 1_000));
        assert!(rate_limit.may_request(at(2_100), 1_000));
        assert!(rate_limit.may_request(at(2_100), 0), "zero is no limit");
        rate_limit.spend(1 << 40);
        assert!(rate_limit.may_request(at(2_100), 0) && rate_limit.may_request(at(2_100), 1_000));
    }
}
