//! Parses bucket settings: a value, or a keyword that removes the override.

use clap::{Args, ValueEnum};
use dynamo_types::key::VALUE_BYTES_MAX;
use dynamo_types::level::Durability;
use dynamo_types::map::{ClusterMap, ConflictPolicy, SIBLINGS_MAX_MOST};
use dynamo_types::quorum::NotAQuorum;
use dynamo_types::wire::settings::BucketConfigPatch;
use dynamo_types::wire::types::{COLLECTION_BYTES_CEILING, COLLECTION_ENTRIES_CEILING};

use crate::exit::Exit;
use crate::problem::Problem;
use crate::units::{duration, format_bytes, size};

/// A bucket-level value, or `None` to remove the override.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Override<T>(Option<T>);

/// How concurrent writes are resolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Policy {
    /// Keep all values until a client reads and replaces them.
    Siblings,
    /// Last writer wins: keep the newest value and discard the others.
    Lww,
}

/// The settings of a bucket.
#[derive(Debug, Args)]
#[command(next_help_heading = "Settings")]
pub(crate) struct Settings {
    /// Read quorum, from 1 to N, or `default` for the cluster setting.
    #[arg(long, value_name = "COUNT", value_parser = replicas, allow_negative_numbers = true)]
    r: Option<Override<u8>>,
    /// Write quorum, from 1 to N, or `default` for the cluster setting.
    #[arg(long, value_name = "COUNT", value_parser = replicas, allow_negative_numbers = true)]
    w: Option<Override<u8>>,
    /// Use a strict quorum, which does not count fallback nodes; `--strict=default` restores the cluster
    /// setting.
    #[arg(
        long, value_name = "default", value_parser = strict, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", conflicts_with = "sloppy"
    )]
    strict: Option<Override<bool>>,
    /// Use a sloppy quorum: count fallback nodes when replicas are unreachable.
    #[arg(long)]
    sloppy: bool,
    /// Write durability: synced, buffered, or `default` for the cluster setting.
    #[arg(long, value_name = "LEVEL", value_parser = durability)]
    durability: Option<Override<Durability>>,
    /// How concurrent writes are resolved.
    #[arg(long, value_name = "POLICY")]
    conflicts: Option<Policy>,
    /// Maximum value size, up to the cluster's limit, or `default` for that limit.
    #[arg(long, value_name = "SIZE", value_parser = value_max)]
    value_max: Option<Override<u64>>,
    /// Default time to live, or `none` for no expiry. A put can override it.
    #[arg(long, value_name = "DURATION", value_parser = time_to_live)]
    ttl: Option<Override<u64>>,
    /// Maximum siblings per key, or `default` for the cluster setting.
    #[arg(long, value_name = "COUNT", value_parser = siblings, allow_negative_numbers = true)]
    siblings_max: Option<Override<u32>>,
    /// Maximum members of a set or fields of a map, up to 32768, or `default` for 4096.
    #[arg(long, value_name = "COUNT", value_parser = collection_entries, allow_negative_numbers = true)]
    collection_entries_max: Option<Override<u64>>,
    /// Maximum size of a set or map, up to 1MiB, or `default` for 256KiB. The value limit also applies.
    #[arg(long, value_name = "SIZE", value_parser = collection_bytes)]
    collection_bytes_max: Option<Override<u64>>,
    /// Soft limit on the size of all keys and values, or `none`. Above it, writes fail and deletes work.
    #[arg(long, value_name = "SIZE", value_parser = quota_bytes)]
    quota_bytes: Option<Override<u64>>,
    /// Soft limit on the number of keys, or `none`.
    #[arg(long, value_name = "COUNT", value_parser = quota_keys, allow_negative_numbers = true)]
    quota_keys: Option<Override<u64>>,
    /// Make every read and write of a key linearizable; each needs a majority of the key's replicas. An existing
    /// last-writer-wins bucket is converted in place, if all nodes are up and hold no hints. This cannot be undone.
    #[arg(long, conflicts_with_all = ["r", "w", "sloppy", "durability", "conflicts"])]
    linearizable: bool,
    /// With replicas per zone, evaluate conditions and scripts within each site, so that they work during a cut.
    /// Each site can then grant the same lock. `--local-conditions=false` turns it off.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    local_conditions: Option<bool>,
}

impl Settings {
    /// The settings to change.
    pub(crate) fn patch(&self) -> BucketConfigPatch {
        let mut patch = BucketConfigPatch::default();
        patch.r = self.r.map(|setting| setting.0);
        patch.w = self.w.map(|setting| setting.0);
        patch.durability = self.durability.map(|setting| setting.0);
        patch.value_bytes_max = self.value_max.map(|setting| setting.0);
        patch.time_to_live_ms = self.ttl.map(|setting| setting.0);
        patch.siblings_max = self.siblings_max.map(|setting| setting.0);
        patch.collection_entries_max = self.collection_entries_max.map(|setting| setting.0);
        patch.collection_bytes_max = self.collection_bytes_max.map(|setting| setting.0);
        patch.quota_bytes = self.quota_bytes.map(|setting| setting.0);
        patch.quota_keys = self.quota_keys.map(|setting| setting.0);
        patch.strict = if self.sloppy { Some(Some(false)) } else { self.strict.map(|setting| setting.0) };
        patch.conflict_policy = self.conflicts.map(|policy| match policy {
            Policy::Siblings => ConflictPolicy::Siblings,
            Policy::Lww => ConflictPolicy::Lww,
        });
        patch.local_conditions = self.local_conditions;
        patch.linearizable = self.linearizable.then_some(true);
        patch
    }
}

/// Validates the patch against the cluster's replication factor and value size limit.
pub(crate) fn check(patch: &BucketConfigPatch, map: &ClusterMap) -> Result<(), Problem> {
    check_quorums(patch.r.flatten(), patch.w.flatten(), map)?;
    match patch.value_bytes_max.flatten() {
        Some(bytes) if bytes > map.value_bytes_max => {
            Err(bad_setting(format!("--value-max {} exceeds the cluster's limit", format_bytes(bytes)))
                .because(format!("the limit is {}", format_bytes(map.value_bytes_max))))
        }
        _ => Ok(()),
    }
}

pub(crate) fn check_quorums(r: Option<u8>, w: Option<u8>, map: &ClusterMap) -> Result<(), Problem> {
    let Err(NotAQuorum { name, given, .. }) = map.quorum.with(r, w) else { return Ok(()) };
    let n = map.quorum.n();
    Err(bad_setting(format!("{name}={given} is out of range: {name} must be between 1 and N={n}")))
}

pub(crate) fn bad_setting(error: impl Into<String>) -> Problem {
    Problem::new(Exit::Usage, "bad-setting", error)
}

fn parse_override<T>(
    text: &str,
    word: &str,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Result<Override<T>, String> {
    if text == word { Ok(Override(None)) } else { parse(text).map(|value| Override(Some(value))) }
}

fn replicas(text: &str) -> Result<Override<u8>, String> {
    parse_override(text, "default", |text| match text.parse() {
        Ok(0) | Err(_) => Err("expected a number from 1 to N, or `default`".to_owned()),
        Ok(count) => Ok(count),
    })
}

fn strict(text: &str) -> Result<Override<bool>, String> {
    parse_override(text, "default", |text| {
        text.parse().map_err(|_| "expected no value, or `default`".to_owned())
    })
}

fn durability(text: &str) -> Result<Override<Durability>, String> {
    parse_override(text, "default", |text| text.parse().map_err(|error| format!("{error}, or `default`")))
}

fn value_max(text: &str) -> Result<Override<u64>, String> {
    parse_override(text, "default", value_limit)
}

pub(crate) fn value_limit(text: &str) -> Result<u64, String> {
    match size(text)? {
        0 => Err("must be greater than zero".to_owned()),
        bytes if bytes > VALUE_BYTES_MAX as u64 => {
            Err(format!("must be at most {}", format_bytes(VALUE_BYTES_MAX as u64)))
        }
        bytes => Ok(bytes),
    }
}

fn time_to_live(text: &str) -> Result<Override<u64>, String> {
    parse_override(text, "none", |text| match u64::try_from(duration(text)?.as_millis()) {
        Ok(0) => Err("must be at least 1ms".to_owned()),
        Ok(ms) => Ok(ms),
        Err(_) => Err("too long; use `none` for no expiry".to_owned()),
    })
}

fn collection_entries(text: &str) -> Result<Override<u64>, String> {
    parse_override(text, "default", |text| match text.parse() {
        Ok(count) if (1..=COLLECTION_ENTRIES_CEILING).contains(&count) => Ok(count),
        _ => Err(format!("expected a number from 1 to {COLLECTION_ENTRIES_CEILING}, or `default`")),
    })
}

fn collection_bytes(text: &str) -> Result<Override<u64>, String> {
    parse_override(text, "default", |text| match size(text)? {
        bytes if (1..=COLLECTION_BYTES_CEILING).contains(&bytes) => Ok(bytes),
        _ => Err(format!("expected a size up to {}, or `default`", format_bytes(COLLECTION_BYTES_CEILING))),
    })
}

fn quota_bytes(text: &str) -> Result<Override<u64>, String> {
    parse_override(text, "none", |text| match size(text)? {
        0 => Err("must be greater than zero; use `none` for no quota".to_owned()),
        bytes => Ok(bytes),
    })
}

fn quota_keys(text: &str) -> Result<Override<u64>, String> {
    parse_override(text, "none", |text| match text.parse() {
        Ok(0) | Err(_) => Err("expected a positive number, or `none`".to_owned()),
        Ok(keys) => Ok(keys),
    })
}

fn siblings(text: &str) -> Result<Override<u32>, String> {
    parse_override(text, "default", |text| match text.parse() {
        Ok(count) if (1..=SIBLINGS_MAX_MOST).contains(&count) => Ok(count),
        _ => Err(format!("expected a number from 1 to {SIBLINGS_MAX_MOST}, or `default`")),
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::schema::sample;

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        settings: Settings,
    }

    fn patch(line: &str) -> Result<BucketConfigPatch, clap::Error> {
        let words = ["set"].into_iter().chain(line.split_whitespace());
        Ok(CommandLine::try_parse_from(words)?.settings.patch())
    }

    #[test]
    fn parses_values_and_reset_keywords() {
        assert_eq!(patch("").unwrap(), BucketConfigPatch::default());
        let all = patch(
            "--r 1 --w default --strict --durability buffered --conflicts lww --value-max 64KiB --ttl 1h \
             --siblings-max 8",
        );
        let mut wanted = BucketConfigPatch::default();
        wanted.r = Some(Some(1));
        wanted.w = Some(None);
        wanted.strict = Some(Some(true));
        wanted.durability = Some(Some(Durability::Buffered));
        wanted.conflict_policy = Some(ConflictPolicy::Lww);
        wanted.value_bytes_max = Some(Some(65_536));
        wanted.time_to_live_ms = Some(Some(3_600_000));
        wanted.siblings_max = Some(Some(8));
        assert_eq!(all.unwrap(), wanted);
        let back = patch("--strict=default --ttl none --value-max default --siblings-max default").unwrap();
        assert_eq!((back.strict, back.time_to_live_ms), (Some(None), Some(None)));
        assert_eq!((back.value_bytes_max, back.siblings_max), (Some(None), Some(None)));
        assert_eq!(patch("--sloppy").unwrap().strict, Some(Some(false)));
    }

    #[test]
    fn invalid_settings_are_rejected() {
        for line in [
            "--r 0",
            "--r -1",
            "--r 256",
            "--w some",
            "--strict --sloppy",
            "--strict=maybe",
            "--durability sometimes",
            "--conflicts keep",
            "--value-max 0",
            "--value-max 17MiB",
            "--collection-entries-max 0",
            "--collection-entries-max 32769",
            "--collection-bytes-max 2MiB",
            "--quota-bytes 0",
            "--quota-keys -1",
            "--linearizable --sloppy",
            "--ttl 0s",
            "--ttl 1us",
            "--siblings-max 0",
            "--siblings-max -1",
            "--siblings-max 4000000000",
        ] {
            assert!(patch(line).is_err(), "{line}");
        }
        let map = sample::map();
        let no = |line: &str| check(&patch(line).unwrap(), &map).unwrap_err();
        assert_eq!(no("--w 4").error, "w=4 is out of range: w must be between 1 and N=3");
        assert_eq!(no("--value-max 2KiB").cause.unwrap(), "the limit is 1.0KiB");
        assert_eq!(check(&patch("--r 1 --w 1 --value-max 1KiB").unwrap(), &map), Ok(()));
    }

    #[test]
    fn omitted_settings_are_unchanged() {
        let mut bucket = dynamo_types::wire::settings::BucketConfig::new("carts".parse().unwrap());
        bucket.r = Some(1);
        bucket.w = Some(3);
        let after = patch("--w default --siblings-max 2").unwrap().apply(&bucket);
        bucket.w = None;
        bucket.siblings_max = Some(2);
        assert_eq!(after, bucket);
    }
}
