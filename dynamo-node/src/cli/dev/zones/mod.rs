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

use dynamo_types::id::Name;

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

/// Slower links cannot carry the heartbeats and gossip of a cluster.
pub(super) const BITS_PER_SECOND_MIN: u64 = 100_000;

pub(super) const LOSS_PPM_MAX: u32 = 500_000;

/// Parses `--bandwidth` into bits per second. Zero is unlimited.
pub(super) fn parse_bandwidth(text: &str) -> Result<u64, String> {
    let text = text.to_ascii_lowercase();
    let units = [("kbit", 3), ("mbit", 6), ("gbit", 9)];
    let rate = text.strip_suffix("/s").unwrap_or(&text);
    let bits = units.into_iter().find_map(|(unit, zeros)| scaled(rate.strip_suffix(unit)?, zeros));
    let bits = bits.filter(|&bits| bits >= BITS_PER_SECOND_MIN).or((text == "none").then_some(0));
    bits.ok_or_else(|| "expected at least 100kbit, such as 10Mbit or 1Gbit, or none".to_owned())
}

/// Parses `--loss` into parts per million.
pub(super) fn parse_loss(text: &str) -> Result<u32, String> {
    let ppm = text.strip_suffix('%').and_then(|percent| u32::try_from(scaled(percent, 4)?).ok());
    ppm.filter(|&ppm| ppm <= LOSS_PPM_MAX).ok_or_else(|| "expected 0% to 50%, such as 1% or 0.1%".to_owned())
}

/// A decimal number times ten to the power of `zeros`, if that is a whole number.
fn scaled(number: &str, zeros: usize) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let is_valid = whole.starts_with(|first: char| first.is_ascii_digit()) && fraction.len() <= zeros;
    if !is_valid {
        return None;
    }
    format!("{whole}{fraction:0<zeros$}").parse().ok()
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
        fn a_bandwidth_or_loss_is_accepted_exactly_or_refused(whole in 0..70u32, tenths in 0..10u32, junk in ".{0,12}") {
            let number = format!("{whole}.{tenths}");
            let all = 10 * whole + tenths;
            let bits = u64::from(all) * 100_000;
            prop_assert_eq!(parse_bandwidth(&format!("{number}Mbit")).ok(), (all > 0).then_some(bits));
            prop_assert_eq!(parse_loss(&format!("{number}%")).ok(), (all <= 500).then_some(all * 1_000));
            let negative = format!("-{junk}");
            let malformed = format!("{junk}x%");
            prop_assert!(parse_bandwidth(&negative).is_err() && parse_loss(&malformed).is_err());
        }

        #[test]
        fn a_latency_is_accepted_exactly_or_refused(us in 0..600u64, scale in prop_oneof![Just(1), Just(1000)]) {
            let us = us * scale;
            let expected = (us % 1000 == 0 && us / 1000 <= LATENCY_MS_MAX).then_some(us / 1000);
            prop_assert_eq!(parse_latency(&format!("{us}us")).ok(), expected);
        }
    }
}
