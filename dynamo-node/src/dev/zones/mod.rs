//! Zones of a development cluster. `dev` relays all UDP traffic, so it can delay and drop packets between zones.
//!
//! | module | purpose |
//! |---|---|
//! | `network` | the relay inside the running `dev` |
//! | `control` | the socket through which other processes change it |
//! | `command` | `dev cut`, `heal`, `clients` and `zones` |

pub(super) mod command;
pub(super) mod control;
mod network;

use std::time::Duration;

use shared::id::Name;

pub(super) use network::Network;

/// Each zone is named by a letter.
pub(super) const ZONES_MAX: u8 = 26;

/// A round trip of half a second is longer than any between two data centres.
pub(super) const LATENCY_MS_MAX: u64 = 250;

/// Assigns zones round-robin. Node numbers start at 1.
pub(super) fn zone_of(number: usize, zones: u8) -> Name {
    let letter = ('a'..='z').take(zones.into()).cycle().nth(number.saturating_sub(1)).unwrap_or('a');
    letter.to_string().parse().expect("a letter is a name")
}

/// Parses `--latency` into milliseconds.
pub(super) fn parse_latency(text: &str) -> Result<u64, String> {
    let expected = || format!("expected whole milliseconds from 0ms to {LATENCY_MS_MAX}ms, such as 40ms");
    let latency = humantime::parse_duration(text).map_err(|_| expected())?;
    let is_exact = |ms: &u64| *ms <= LATENCY_MS_MAX && Duration::from_millis(*ms) == latency;
    u64::try_from(latency.as_millis()).ok().filter(is_exact).ok_or_else(expected)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn zones_are_assigned_round_robin() {
        let zones: Vec<String> = (1..=5).map(|number| zone_of(number, 3).to_string()).collect();
        assert_eq!(zones, ["a", "b", "c", "a", "b"]);
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn a_latency_is_accepted_exactly_or_refused(us in 0..600u64, scale in prop_oneof![Just(1), Just(1000)]) {
            let us = us * scale;
            let expected = (us % 1000 == 0 && us / 1000 <= LATENCY_MS_MAX).then_some(us / 1000);
            prop_assert_eq!(parse_latency(&format!("{us}us")).ok(), expected);
        }
    }
}
