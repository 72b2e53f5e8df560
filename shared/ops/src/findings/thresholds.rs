//! The thresholds that trigger findings, with their units and defaults. An [`Adjustment`] overrides one.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use dynamo_client::{ProfileError, Profiles};
use dynamo_types::suggest::near_text;
use serde::de::{DeserializeSeed, Deserializer, Error as _, MapAccess, Visitor};
use serde::{Deserialize, Serialize, Serializer};

use super::units::Unit;

/// The definition of one threshold.
#[derive(Debug)]
pub struct Knob {
    /// The name used on the command line and in the profiles file.
    pub name: &'static str,
    /// The unit.
    pub unit: Unit,
    /// The default, in the base unit.
    pub default: u64,
    /// A description.
    pub about: &'static str,
}

macro_rules! criteria {
    ($($field:ident $name:literal $unit:ident $default:expr, $about:literal;)+) => {
        /// The thresholds at which findings are reported.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct Criteria {
            $(#[doc = $about] pub $field: u64,)+
        }

        impl Default for Criteria {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        impl Criteria {
            /// A description of each field.
            pub const KNOBS: &'static [Knob] =
                &[$(Knob { name: $name, unit: Unit::$unit, default: $default, about: $about },)+];

            /// Looks up a threshold's value by name.
            pub fn get(&self, name: &str) -> Option<u64> {
                match name { $($name => Some(self.$field),)+ _ => None }
            }

            /// Applies the overrides.
            #[must_use]
            pub fn with(self, adjustments: &Adjustments) -> Self {
                Self { $($field: adjustments.0.get($name).copied().unwrap_or(self.$field),)+ }
            }
        }
    };
}

const SECOND_MS: u64 = 1_000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

criteria! {
    recent_ms "recent" Time 5 * MINUTE_MS,
        "How long resolved findings stay visible. Nodes keep them for an hour.";
    compared_within_ms "compared-within" Time 5 * MINUTE_MS,
        "uncompared: time after startup by which all partitions should be repaired. It normally takes seconds.";
    clock_difference_ms "clock-difference" Time 5 * SECOND_MS,
        "clock: maximum skew between nodes. Divided by 50 if any bucket is last-writer-wins.";
    late_ms "late" Time 500,
        "late: scheduling delay above which a node counts as CPU-starved. A few milliseconds is normal.";
    hints_age_ms "hints-age" Time 5 * MINUTE_MS,
        "hints: maximum hint age, also for site-lag. Handoff to a live node takes seconds, and a restart a minute or two.";
    conflicts_least "conflicts-least" Count 100,
        "many-siblings: minimum number of keys with siblings.";
    conflicts_share_permille "conflicts-share" Share 10,
        "many-siblings: minimum share of keys with siblings. Occasional races and brief partitions stay below 1%.";
    comparison_intervals_permille "comparison-intervals" Times 3_000,
        "comparison-overdue: time without anti-entropy repair, as a multiple of the node's repair interval.";
    reaping_age_ms "reaping-age" Time HOUR_MS,
        "reaping: how long tombstone collection may be blocked before a warning. Tombstones only cost disk space.";
    disk_runway_ms "disk-runway" Time 7 * DAY_MS,
        "disk: projected time until full that triggers a warning.";
    disk_urgent_ms "disk-urgent" Time 12 * HOUR_MS,
        "disk: projected time until full that is critical.";
    disk_free_permille "disk-free" Share 50,
        "disk: minimum free space, regardless of growth. Compaction needs headroom.";
    disk_trend_ms "disk-trend" Time 10 * MINUTE_MS,
        "disk: minimum history needed to project growth.";
    skew_permille "skew" Times 1_300,
        "skew: a node's data as a multiple of its fair share. Placement alone varies by a few percent.";
    skew_least_bytes "skew-least" Bytes 64 << 20,
        "skew: minimum amount of data in the cluster.";
    hot_range_permille "hot-range" Times 8_000,
        "hot-range: a range's load as a multiple of the median of active ranges.";
    hot_ranges_least "hot-ranges-least" Count 16,
        "hot-range: minimum number of active ranges.";
    hot_rate "hot-rate" Rate 50,
        "hot-range, hot-key: minimum operation rate.";
    hot_key_permille "hot-key" Share 200,
        "hot-key: one key's share of all operations.";
    slow_permille "slow" Times 4_000,
        "slow-replica: a node's median latency as a multiple of its peers' median.";
    slow_least_ms "slow-least" Time 5,
        "slow-replica: minimum median latency.";
    slow_answers_least "slow-answers-least" Count 50,
        "slow-replica: minimum number of responses sampled.";
    objective_ms "objective" Time SECOND_MS,
        "objective: the alert threshold for the p99 latency of reads and writes. Set it to what your applications need.";
    certificate_ends_ms "certificate-ends" Time 30 * DAY_MS,
        "certificate-ends: time before expiry that triggers a warning. The default is at most a quarter of the lifetime.";
    certificate_urgent_ms "certificate-urgent" Time 3 * DAY_MS,
        "certificate-ends: time before expiry that is critical. The default covers a weekend, but is at most a tenth of the lifetime.";
    outages_least "outages-least" Count 3,
        "flapping, restarts: minimum number of outages or crashes. Planned restarts do not count. Also the stalls per minute for objective.";
    outages_within_ms "outages-within" Time HOUR_MS,
        "flapping, restarts: the period in which they are counted, at most an hour.";
    packet_loss_permille "packet-loss" Share 50,
        "lossy-link: minimum share of packets lost in the last 30 seconds.";
    packet_loss_for_ms "packet-loss-for" Time 8 * SECOND_MS,
        "lossy-link: for how many of those seconds at least 5% were lost. This excludes bursts.";
    congested_for_ms "congested-for" Time 5 * SECOND_MS,
        "congested-link: for how many of the last 30 seconds a link's send queue was full.";
    connections_permille "connections" Share 900,
        "connections: share of a port's connection limit in use.";
    descriptors_permille "descriptors" Share 850,
        "descriptors: share of the open file limit in use.";
    errors_least "errors-least" Count 10,
        "client-errors, rejected-requests, rejected-tokens: recent errors that make a warning. Fewer are a note. Also the slow or failed requests for objective.";
    errors_quiet_ms "errors-quiet" Time 30 * SECOND_MS,
        "client-errors, connections, rejected-requests, rejected-tokens, repeated-warning: time without an error until they clear, at most a minute.";
    quota_permille "quota" Share 900,
        "quota: share of a bucket's quota in use.";
    backup_age_ms "backup-age" Time 0,
        "stale-backup: maximum age of the last backup. 0 infers it from earlier backups, and accepts a cluster without any.";
    replicas_least "replicas-least" Count 2,
        "replication-factor: the lowest acceptable N.";
}

impl Knob {
    /// Looks up a threshold by name. The error suggests a similar name.
    pub fn named(name: &str) -> Result<&'static Self, NotAThreshold> {
        Criteria::KNOBS.iter().find(|knob| knob.name == name).ok_or_else(|| {
            let near = near_text(name, Criteria::KNOBS.iter().map(|knob| knob.name.to_owned()));
            NotAThreshold::Unknown { name: name.to_owned(), near: near.into_iter().next() }
        })
    }

    /// Parses an override for this threshold.
    fn parse_override(&'static self, text: &str) -> Result<Adjustment, NotAThreshold> {
        let invalid = |reason| NotAThreshold::Value { name: self.name, text: text.to_owned(), reason };
        Ok(Adjustment { knob: self, value: self.unit.parse(text).map_err(invalid)? })
    }
}

/// An invalid threshold override.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAThreshold {
    /// No threshold has this name.
    #[error("unknown threshold `{name}`{}", suggestion(.near.as_deref()))]
    Unknown {
        /// The name as given.
        name: String,
        /// The most similar threshold name.
        near: Option<String>,
    },
    /// The value is invalid.
    #[error("invalid value `{text}` for {name}: {reason}")]
    Value {
        /// The threshold's name.
        name: &'static str,
        /// The value as given.
        text: String,
        /// The expected form.
        reason: String,
    },
    /// The input does not have the form `NAME=VALUE`.
    #[error("`{0}` is not NAME=VALUE, such as hints-age=10m")]
    NoPair(String),
}

fn suggestion(near: Option<&str>) -> String {
    near.map_or_else(String::new, |near| format!("; did you mean {near}?"))
}

/// An override of one threshold.
#[derive(Debug, Clone, Copy)]
pub struct Adjustment {
    /// The threshold to override.
    pub knob: &'static Knob,
    /// The new value, in the base unit.
    pub value: u64,
}

impl FromStr for Adjustment {
    type Err = NotAThreshold;

    /// Parses `NAME=VALUE`, such as `hints-age=10m`.
    fn from_str(text: &str) -> Result<Self, NotAThreshold> {
        let (name, value) = text.split_once('=').ok_or_else(|| NotAThreshold::NoPair(text.to_owned()))?;
        Knob::named(name.trim())?.parse_override(value.trim())
    }
}

/// Threshold overrides by name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Adjustments(BTreeMap<&'static str, u64>);

impl Adjustments {
    /// The `[thresholds]` table of a profiles file.
    pub fn of(profiles: &Profiles) -> Result<Self, ProfileError> {
        #[derive(Deserialize)]
        struct File {
            #[serde(default)]
            thresholds: Adjustments,
        }
        Ok(profiles.parse_as::<File>()?.thresholds)
    }

    /// Whether there are no overrides.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The overrides, in name order.
    pub fn iter(&self) -> impl Iterator<Item = Adjustment> + '_ {
        self.0.iter().filter_map(|(name, &value)| Some(Adjustment { knob: Knob::named(name).ok()?, value }))
    }

    /// Adds or replaces an override.
    pub fn insert(&mut self, adjustment: Adjustment) {
        self.0.insert(adjustment.knob.name, adjustment.value);
    }
}

impl FromIterator<Adjustment> for Adjustments {
    fn from_iter<I: IntoIterator<Item = Adjustment>>(all: I) -> Self {
        Self(all.into_iter().map(|one| (one.knob.name, one.value)).collect())
    }
}

impl Serialize for Adjustments {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter().map(|one| (one.knob.name, one.knob.unit.text(one.value))))
    }
}

impl<'de> Deserialize<'de> for Adjustments {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Table)
    }
}

/// Deserializes each key and value separately, so that an error points to the right line.
struct Table;

impl<'de> Visitor<'de> for Table {
    type Value = Adjustments;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("thresholds by name")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut table: A) -> Result<Adjustments, A::Error> {
        let mut adjustments = Adjustments::default();
        while let Some(knob) = table.next_key_seed(KeySeed)? {
            adjustments.insert(table.next_value_seed(ValueSeed(knob))?);
        }
        Ok(adjustments)
    }
}

struct KeySeed;

impl<'de> DeserializeSeed<'de> for KeySeed {
    type Value = &'static Knob;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<&'static Knob, D::Error> {
        Knob::named(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

/// Accepts a string in command-line syntax, or a bare number if the unit needs no suffix.
struct ValueSeed(&'static Knob);

impl<'de> DeserializeSeed<'de> for ValueSeed {
    type Value = Adjustment;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Adjustment, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl Visitor<'_> for ValueSeed {
    type Value = Adjustment;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Serde writes "expected" itself.
        write!(f, "{} for {}", self.0.unit.wanted().trim_start_matches("expected "), self.0.name)
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Adjustment, E> {
        self.0.parse_override(text).map_err(E::custom)
    }

    fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<Adjustment, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_u64<E: serde::de::Error>(self, number: u64) -> Result<Adjustment, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<Adjustment, E> {
        self.visit_str(&number.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_override(text: &str) -> Result<u64, String> {
        text.parse::<Adjustment>().map(|one| one.value).map_err(|invalid| invalid.to_string())
    }

    #[test]
    fn thresholds_have_unique_names_and_valid_defaults() {
        let defaults = Criteria::default();
        for knob in Criteria::KNOBS {
            assert_eq!(defaults.get(knob.name), Some(knob.default), "{}", knob.name);
            let text = knob.unit.text(knob.default);
            assert_eq!(knob.unit.parse(&text), Ok(knob.default), "{} is {text}", knob.name);
        }
        let mut names: Vec<&str> = Criteria::KNOBS.iter().map(|knob| knob.name).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), Criteria::KNOBS.len());
    }

    #[test]
    fn parses_overrides() {
        assert_eq!(parse_override("hints-age=1s"), Ok(1_000));
        assert_eq!(parse_override("skew-least = 1MiB"), Ok(1 << 20));
        assert_eq!(
            parse_override("hint-age=1s").unwrap_err(),
            "unknown threshold `hint-age`; did you mean hints-age?"
        );
        assert_eq!(
            parse_override("hints-age=10").unwrap_err(),
            "invalid value `10` for hints-age: expected a duration such as 500ms, 30s, 10m, 12h or 7d"
        );
        assert_eq!(
            parse_override("hints-age").unwrap_err(),
            "`hints-age` is not NAME=VALUE, such as hints-age=10m"
        );
        let wanted: Adjustments =
            ["hints-age=1s", "hot-rate=5/s"].map(|text| text.parse().unwrap()).into_iter().collect();
        let with = Criteria::default().with(&wanted);
        assert_eq!((with.hints_age_ms, with.hot_rate, with.late_ms), (1_000, 5, 500));
    }

    #[test]
    fn overrides_round_trip_through_toml() {
        let read = |text: &str| {
            toml::from_str::<Adjustments>(text).map_err(|error| (error.span(), error.message().to_owned()))
        };
        let all = read("hints-age = \"1m30s\"\nhot-rate = 5\nskew = 1.5\n").unwrap();
        assert_eq!(all.iter().map(|one| one.value).collect::<Vec<_>>(), [90_000, 5, 1_500]);
        assert_eq!(read(&toml::to_string(&all).unwrap()).unwrap(), all);
        let (span, unknown) = read("hot-rate = 5\nhot-rats = 5\n").unwrap_err();
        assert_eq!(
            (span.unwrap().start, unknown.as_str()),
            (13, "unknown threshold `hot-rats`; did you mean hot-rate?")
        );
        let (span, invalid) = read("late = true\n").unwrap_err();
        assert_eq!(span.unwrap().start, 7);
        assert!(
            invalid.contains("`true`, expected a duration such as") && invalid.ends_with("for late"),
            "{invalid}"
        );
    }

    #[test]
    fn a_profiles_file_has_overrides_and_its_errors_give_the_line() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        let read = |text: &str| {
            std::fs::write(&path, text).unwrap();
            Adjustments::of(&Profiles::load(Some(&path)).unwrap()).map_err(|error| error.to_string())
        };
        let overrides = read("current = 'dev'\n[thresholds]\nhints-age = '10m'\n").unwrap();
        assert_eq!(Criteria::default().with(&overrides).hints_age_ms, 600_000);
        let unknown = read("[thresholds]\nlate = '1s'\nhint-age = '1s'\n").unwrap_err();
        assert!(unknown.contains("config.toml, line 3, column 1: unknown threshold `hint-age`"), "{unknown}");
        let invalid = read("[thresholds]\nlate = 5\n").unwrap_err();
        assert!(invalid.contains("config.toml, line 2, column 8: invalid value `5` for late"), "{invalid}");
    }
}
