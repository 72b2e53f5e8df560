//! Parses bucket settings: a value, or a keyword that removes the override.

use clap::{Args, ValueEnum};
use shared::key::VALUE_BYTES_MAX;
use shared::level::Durability;
use shared::map::{Bucket, ClusterMap, ConflictPolicy, SIBLINGS_MAX_MOST};
use shared::wire::admin::BucketPatch;
use shared::wire::options::BucketOptionsPatch;

use crate::exit::Exit;
use crate::problem::Problem;
use crate::units::{bytes_for_people, duration, size};

/// A bucket-level value, or `None` to remove the override.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Override<T>(Option<T>);

/// How concurrent writes are resolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Policy {
    /// Keep all values until a client reads and replaces them.
    Siblings,
    /// Last writer wins: keep the newest value and discard the others.
    Lww,
}

/// The settings of a bucket.
#[derive(Debug, Args)]
#[command(next_help_heading = "Settings")]
pub(super) struct Settings {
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
}

impl Settings {
    /// The options to change.
    pub(super) fn options(&self) -> BucketOptionsPatch {
        let mut options = BucketOptionsPatch::default();
        options.quota_bytes = self.quota_bytes.map(|own| own.0);
        options.quota_keys = self.quota_keys.map(|own| own.0);
        options.linearizable = self.linearizable.then_some(true);
        options
    }

    /// The settings to change.
    pub(super) fn patch(&self) -> BucketPatch {
        let own = |own: Override<u8>| own.0;
        BucketPatch {
            r: self.r.map(own),
            w: self.w.map(own),
            strict: if self.sloppy { Some(Some(false)) } else { self.strict.map(|own| own.0) },
            durability: self.durability.map(|own| own.0),
            conflict_policy: self.conflicts.map(|policy| match policy {
                Policy::Siblings => ConflictPolicy::Siblings,
                Policy::Lww => ConflictPolicy::Lww,
            }),
            value_bytes_max: self.value_max.map(|own| own.0),
            time_to_live_ms: self.ttl.map(|own| own.0),
            siblings_max: self.siblings_max.map(|own| own.0),
        }
    }
}

pub(super) fn patched(bucket: &Bucket, patch: &BucketPatch) -> Bucket {
    Bucket {
        name: bucket.name.clone(),
        r: patch.r.unwrap_or(bucket.r),
        w: patch.w.unwrap_or(bucket.w),
        strict: patch.strict.unwrap_or(bucket.strict),
        durability: patch.durability.unwrap_or(bucket.durability),
        conflict_policy: patch.conflict_policy.unwrap_or(bucket.conflict_policy),
        value_bytes_max: patch.value_bytes_max.unwrap_or(bucket.value_bytes_max),
        time_to_live_ms: patch.time_to_live_ms.unwrap_or(bucket.time_to_live_ms),
        siblings_max: patch.siblings_max.unwrap_or(bucket.siblings_max),
    }
}

/// Validates the patch against the cluster's replication factor and value size limit.
pub(super) fn check(patch: &BucketPatch, map: &ClusterMap) -> Result<(), Problem> {
    let wrong = |error: String| Problem::new(Exit::Usage, "bad-setting", error);
    map.quorum.with(patch.r.flatten(), patch.w.flatten()).map_err(|error| {
        let max = map.quorum.n();
        wrong(format!("{0}={1} is out of range: {0} must be between 1 and N={max}", error.name, error.given))
    })?;
    match patch.value_bytes_max.flatten() {
        Some(bytes) if bytes > map.value_bytes_max => {
            Err(wrong(format!("--value-max {} exceeds the cluster's limit", bytes_for_people(bytes)))
                .because(format!("the limit is {}", bytes_for_people(map.value_bytes_max))))
        }
        _ => Ok(()),
    }
}

fn own<T>(text: &str, word: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Override<T>, String> {
    if text == word { Ok(Override(None)) } else { parse(text).map(|value| Override(Some(value))) }
}

fn replicas(text: &str) -> Result<Override<u8>, String> {
    own(text, "default", |text| match text.parse() {
        Ok(0) | Err(_) => Err("expected a number from 1 to N, or `default`".to_owned()),
        Ok(count) => Ok(count),
    })
}

fn strict(text: &str) -> Result<Override<bool>, String> {
    own(text, "default", |text| text.parse().map_err(|_| "expected no value, or `default`".to_owned()))
}

fn durability(text: &str) -> Result<Override<Durability>, String> {
    own(text, "default", |text| text.parse().map_err(|error| format!("{error}, or `default`")))
}

fn value_max(text: &str) -> Result<Override<u64>, String> {
    own(text, "default", |text| match size(text)? {
        0 => Err("must be greater than zero".to_owned()),
        bytes if bytes > VALUE_BYTES_MAX as u64 => {
            Err(format!("must be at most {}", bytes_for_people(VALUE_BYTES_MAX as u64)))
        }
        bytes => Ok(bytes),
    })
}

fn time_to_live(text: &str) -> Result<Override<u64>, String> {
    own(text, "none", |text| {
        let ms = duration(text)?.as_millis();
        match u64::try_from(ms) {
            Ok(0) => Err("must be at least 1ms".to_owned()),
            Ok(ms) => Ok(ms),
            Err(_) => Err("too long; use `none` for no expiry".to_owned()),
        }
    })
}

fn quota_bytes(text: &str) -> Result<Override<u64>, String> {
    own(text, "none", |text| match size(text)? {
        0 => Err("must be greater than zero; use `none` for no quota".to_owned()),
        bytes => Ok(bytes),
    })
}

fn quota_keys(text: &str) -> Result<Override<u64>, String> {
    own(text, "none", |text| match text.parse() {
        Ok(0) | Err(_) => Err("expected a positive number, or `none`".to_owned()),
        Ok(keys) => Ok(keys),
    })
}

fn siblings(text: &str) -> Result<Override<u32>, String> {
    own(text, "default", |text| match text.parse() {
        Ok(count) if (1..=SIBLINGS_MAX_MOST).contains(&count) => Ok(count),
        _ => Err(format!("expected a number from 1 to {SIBLINGS_MAX_MOST}, or `default`")),
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::form::sample;

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        settings: Settings,
    }

    fn patch(line: &str) -> Result<BucketPatch, clap::Error> {
        let words = ["set"].into_iter().chain(line.split_whitespace());
        Ok(CommandLine::try_parse_from(words)?.settings.patch())
    }

    #[test]
    fn a_setting_is_a_value_or_the_word_that_takes_it_back() {
        assert_eq!(patch("").unwrap(), BucketPatch::default());
        let all = patch(
            "--r 1 --w default --strict --durability buffered --conflicts lww --value-max 64KiB --ttl 1h \
             --siblings-max 8",
        );
        let wanted = BucketPatch {
            r: Some(Some(1)),
            w: Some(None),
            strict: Some(Some(true)),
            durability: Some(Some(Durability::Buffered)),
            conflict_policy: Some(ConflictPolicy::Lww),
            value_bytes_max: Some(Some(65_536)),
            time_to_live_ms: Some(Some(3_600_000)),
            siblings_max: Some(Some(8)),
        };
        assert_eq!(all.unwrap(), wanted);
        let back = patch("--strict=default --ttl none --value-max default --siblings-max default").unwrap();
        assert_eq!((back.strict, back.time_to_live_ms), (Some(None), Some(None)));
        assert_eq!((back.value_bytes_max, back.siblings_max), (Some(None), Some(None)));
        assert_eq!(patch("--sloppy").unwrap().strict, Some(Some(false)));
    }

    #[test]
    fn nonsense_is_refused() {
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
    fn what_is_not_said_stays() {
        let before = Bucket { r: Some(1), w: Some(3), ..Bucket::plain("carts".parse().unwrap()) };
        let after = patched(&before, &patch("--w default --siblings-max 2").unwrap());
        assert_eq!(after, Bucket { w: None, siblings_max: Some(2), ..before });
    }
}
