//! A small digest of a bucket that changes with every write and deletion, but not when keys expire. Pure.

use std::collections::BTreeMap;

use dynamo_types::wire::client::Sibling;
use serde::{Deserialize, Serialize};

/// Deadlines share a band if their distances from the origin agree in this many leading bits, which is within 2%.
const BAND_BITS: u32 = 7;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// The time from which the bands count.
    pub(super) origin_ms: u64,
    /// The combined hashes of the values in each band of deadlines, by the second in which it begins.
    bands: BTreeMap<u64, u64>,
    /// When the oldest value was written; `None` if there is no value.
    pub(super) oldest_ms: Option<u64>,
    newest_ms: Option<u64>,
    /// The newest write without a context, such as SET. An import makes none.
    pub(super) blind_ms: Option<u64>,
}

impl Fingerprint {
    pub(super) fn new(origin_ms: u64) -> Self {
        Self { origin_ms, ..Self::default() }
    }

    pub(super) fn add(&mut self, key: &[u8], version: &Sibling) {
        let Some(value) = &version.value else { return };
        let written_ms = version.wall_ms;
        let expires_ms = version.expires_ms.unwrap_or(u64::MAX);
        let mut hasher = blake3::Hasher::new();
        let mut hash = [0; 8];
        for number in [written_ms, expires_ms, key.len() as u64] {
            hasher.update(&number.to_le_bytes());
        }
        hasher.update(key).update(value.as_bytes()).finalize_xof().fill(&mut hash);
        let seconds = self.seconds_until(expires_ms);
        let dropped = seconds.bit_width().saturating_sub(BAND_BITS);
        let band = self.bands.entry(seconds >> dropped << dropped).or_default();
        *band = band.wrapping_add(u64::from_le_bytes(hash));
        self.oldest_ms = Some(self.oldest_ms.unwrap_or(u64::MAX).min(written_ms));
        self.newest_ms = self.newest_ms.max(Some(written_ms));
        self.blind_ms = self.blind_ms.max(version.circumstances.blind.then_some(written_ms));
    }

    /// Whether deadlines up to `until_ms` explain how this differs from an earlier fingerprint with the same origin.
    pub(super) fn has_only_aged(&self, earlier: &Self, until_ms: u64) -> bool {
        let first = self.seconds_until(until_ms) + 1;
        self.newest_ms <= earlier.newest_ms && self.bands.range(first..).eq(earlier.bands.range(first..))
    }

    fn seconds_until(&self, time_ms: u64) -> u64 {
        time_ms.saturating_sub(self.origin_ms) / 1000
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::map::ConflictPolicy;
    use dynamo_types::wire::client::ClockEntry;
    use dynamo_types::wire::conflict::Circumstances;
    use proptest::prelude::*;

    use super::*;

    fn fingerprint(keys: &BTreeMap<u8, Option<u64>>) -> Fingerprint {
        let mut fingerprint = Fingerprint::new(0);
        for (&key, &expires_ms) in keys {
            let dot = ClockEntry { actor: 1, node: None, counter: 1, wall_ms: 0 };
            let policy = ConflictPolicy::Lww;
            let circumstances = Circumstances::default();
            fingerprint.add(
                &[key],
                &Sibling { value: Some("a".into()), dot, wall_ms: 0, expires_ms, policy, circumstances },
            );
        }
        fingerprint
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_deletion_is_a_change_and_expiry_is_not(
            mut keys in prop::collection::btree_map(any::<u8>(), prop::option::of(0..9_000_000_u64), 0..30),
            now_ms in 0..9_000_000_u64,
        ) {
            let earlier = serde_json::from_str(&serde_json::to_string(&fingerprint(&keys)).unwrap()).unwrap();
            keys.retain(|_, expires_ms| expires_ms.is_none_or(|ms| ms > now_ms));
            prop_assert!(fingerprint(&keys).has_only_aged(&earlier, now_ms));
            if keys.pop_first().is_some_and(|(_, expires_ms)| expires_ms.is_none_or(|ms| ms > now_ms + now_ms / 50 + 1000)) {
                prop_assert!(!fingerprint(&keys).has_only_aged(&earlier, now_ms));
            }
        }
    }
}
