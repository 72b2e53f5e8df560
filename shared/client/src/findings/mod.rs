//! Cluster diagnostics, shared by `status`, `health`, `doctor` and `dynamo-top`. [`Evidence`] turns node
//! responses into [`Facts`], and the checks are pure functions of those.
//!
//! [`Check`], [`Diagnosis`] and [`Criteria`] are extensible. [`Code`], [`Finding`] and [`Thresholds`] are their
//! frozen subsets from release 0.2, generated from the same tables. A new check needs a row in [`codes`], any
//! thresholds in [`thresholds`], and a rule. Inputs that [`Facts`] lacks go into `details`.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`evidence`], [`viewpoint`], [`facts`], `details` | Inputs: node responses and the observer's local state |
//! | `causes`, `remedy` | Grouping by root cause; commands that fix a finding |
//! | [`absence`], `links` | Down nodes; network partitions |
//! | `zones` | Lost and isolated zones, and what still works |
//! | `nodes` | Outdated, empty, full and pending nodes |
//! | `paths`, `outages` | Packet loss and MTU black holes; flapping and crash loops |
//! | `capacity` | Connection limits, file descriptors and quotas |
//! | `requests`, `slow_clients` | Errors and latency that applications see |
//! | `maintenance` | Backups and unapplied settings |
//! | `replication` | A low or mixed replication factor |
//! | `past` | Resolved findings |
//! | [`clocks`], `clock_skew` | Clock skew |
//! | `quorums` | Unavailable and under-replicated partitions |
//! | `data`, `sibling_limit` | Hints, siblings, quarantine, repair and tombstones |
//! | `integrity` | Missing store files, corruption and data loss |
//! | `load`, `slow_replicas` | Data skew, hot spots, latency and disk space |
//! | `work`, [`background`] | Ring changes, transfers and other background work |
//! | `certificates`, [`authorities`] | Certificate expiry; CA expiry and rotation |
//! | `releases` | Unfinished upgrades |
//! | [`codes`] | Finding codes and their explanations |
//! | [`thresholds`], [`units`] | Configurable thresholds |

pub mod absence;
pub mod authorities;
pub mod background;
mod capacity;
mod causes;
mod certificates;
mod clock_skew;
pub mod clocks;
pub mod codes;
mod data;
mod details;
mod diagnosis;
pub mod evidence;
pub mod facts;
mod integrity;
mod links;
mod load;
mod maintenance;
mod nodes;
mod outages;
mod past;
mod paths;
mod quorums;
mod releases;
mod remedy;
mod replication;
#[cfg(test)]
mod report_tests;
mod requests;
#[cfg(test)]
mod sample;
mod sibling_limit;
mod slow_clients;
mod slow_replicas;
pub mod thresholds;
pub mod units;
pub mod viewpoint;
mod work;
mod zones;

use crate::shell::quoted;
pub use codes::{Check, Code};
use details::Details;
pub use diagnosis::{Diagnosis, Finding};
pub use evidence::Evidence;
#[expect(deprecated, reason = "programs of release 0.1 find it here")]
pub use facts::Told;
pub use facts::{AuthorityFacts, CertificateFacts, DiskTrend, Facts, NodeFacts, Recent, SelfReport};
pub use remedy::{Risk, Step};
pub use thresholds::{Adjustment, Adjustments, Criteria, Thresholds};
pub use viewpoint::Viewpoint;

/// The severity of a finding. The most severe sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Requests fail, or data has too few copies left.
    Critical,
    /// A problem that will cause harm unless an operator acts.
    Warning,
    /// Informational. Reads and writes are not affected.
    Note,
}

/// The findings that have a [`Code`]: the worst cause first, each followed by its symptoms, and resolved ones
/// last. [`Evidence::diagnose`] reports all.
pub fn findings(facts: &Facts) -> Vec<Finding> {
    frozen(unordered(facts, &Details::new(&Criteria::from(&facts.thresholds))))
}

/// Filters before ordering, so that no symptom loses its cause.
fn frozen(mut findings: Vec<Diagnosis>) -> Vec<Finding> {
    findings.retain(|finding| finding.frozen().is_some());
    causes::ordered(findings).iter().filter_map(Diagnosis::frozen).collect()
}

/// Runs the checks. Findings of equal severity keep this order.
fn unordered(facts: &Facts, details: &Details<'_>) -> Vec<Diagnosis> {
    let mut findings = Vec::new();
    absence::run_checks(facts, &mut findings);
    for run_checks in
        [paths::run_checks, links::run_checks, capacity::run_checks, nodes::run_checks, integrity::losses]
    {
        run_checks(facts, details, &mut findings);
    }
    quorums::run_checks(facts, details, &mut findings);
    clocks::run_checks(facts, &mut findings);
    work::run_checks(facts, details, &mut findings);
    data::run_checks(facts, details, &mut findings);
    requests::errors(details, &mut findings);
    outages::run_checks(facts, details, &mut findings);
    load::run_checks(facts, details, &mut findings);
    slow_clients::run_checks(details, &mut findings);
    for run_checks in [certificates::run_checks, authorities::run_checks, releases::run_checks] {
        run_checks(facts, &mut findings);
    }
    for run_checks in [replication::run_checks, maintenance::run_checks, past::run_checks] {
        run_checks(facts, details, &mut findings);
    }
    findings
}

/// Quotes a key as a command argument. `None` if it is not printable text, or looks like a flag.
fn key_argument(key: &[u8]) -> Option<String> {
    let text = str::from_utf8(key).ok()?;
    (!text.starts_with('-') && !text.contains(char::is_control)).then(|| quoted(text))
}

/// Formats a count with its noun: `1 partition`, `2 partitions`.
fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Whether `part` is at least `permille` thousandths of `whole`.
fn reaches(part: u64, whole: u64, permille: u64) -> bool {
    u128::from(part) * 1000 >= u128::from(whole) * u128::from(permille)
}

/// Lists the first few items and counts the rest.
fn abbreviate<T: ToString>(all: &[T]) -> String {
    const SHOWN_MAX: usize = 5;
    let shown: Vec<String> = all.iter().take(SHOWN_MAX).map(ToString::to_string).collect();
    let more = all.len() - shown.len();
    if more == 0 { shown.join(", ") } else { format!("{} and {more} more", shown.join(", ")) }
}

/// Formats a duration in its two largest units.
fn time(ms: u64) -> String {
    let seconds = ms / 1000;
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3600 % 24, seconds / 60 % 60);
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds}s"),
        (0, 0, _) => format!("{minutes}m{}s", seconds % 60),
        (0, ..) => format!("{hours}h{minutes}m"),
        _ => format!("{days}d{hours}h"),
    }
}

/// Formats a UTC date: `2026-11-22`. Uses 400-year eras that start in March, so that leap days come last.
fn date(ms: u64) -> String {
    let day = ms / 86_400_000 + 719_468;
    let (era, of_era) = (day / 146_097, day % 146_097);
    let year = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    let march_based = (5 * of_year + 2) / 153;
    let day = of_year - (153 * march_based + 2) / 5 + 1;
    let (month, later) = if march_based < 10 { (march_based + 3, 0) } else { (march_based - 9, 1) };
    format!("{:04}-{month:02}-{day:02}", era * 400 + year + later)
}

/// Formats a size in the largest binary unit that fits.
fn size(bytes: u64) -> String {
    const UNITS: [(&str, u64); 4] = [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    match UNITS.into_iter().find(|(_, unit)| bytes >= *unit) {
        None => format!("{bytes}B"),
        Some((name, unit)) => {
            let tenths = u128::from(bytes) * 10 / u128::from(unit);
            format!("{}.{}{name}", tenths / 10, tenths % 10)
        }
    }
}

/// Formats microseconds as milliseconds.
fn ms(us: u32) -> String {
    format!("{}.{}ms", us / 1000, us % 1000 / 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn healthy_cluster_has_no_findings() {
        assert_eq!(findings(&sample::facts()), []);
    }

    #[test]
    fn findings_are_sorted_by_severity() {
        let mut facts = sample::facts();
        facts.waiting.push("node-9".parse().unwrap());
        for node in [1, 2] {
            sample::kill_node(&mut facts, node + 1);
        }
        let severities: Vec<Severity> = findings(&facts)
            .iter()
            .filter(|finding| !finding.is_symptom)
            .map(|finding| finding.severity)
            .collect();
        assert!(severities.is_sorted(), "{severities:?}");
        assert_eq!(
            (severities.first(), severities.last()),
            (Some(&Severity::Critical), Some(&Severity::Note))
        );
    }

    #[test]
    fn formats_durations_sizes_and_dates() {
        assert_eq!((time(61_000), size(1536), ms(12_345)), ("1m1s".into(), "1.5KiB".into(), "12.3ms".into()));
        let day_ms = 86_400_000;
        for (day, text) in [
            (0, "1970-01-01"),
            (11_016, "2000-02-29"),
            (20_779, "2026-11-22"),
            (47_540, "2100-02-28"),
            (47_541, "2100-03-01"),
        ] {
            assert_eq!(
                (date(day * day_ms), date(day * day_ms + day_ms - 1)),
                (text.to_owned(), text.to_owned())
            );
        }
        assert_eq!(abbreviate(&[1, 2, 3, 4, 5, 6, 7]), "1, 2, 3, 4, 5 and 2 more");
    }
}
