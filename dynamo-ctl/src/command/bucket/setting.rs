//! The settings of a bucket as they are typed: a value, or the word that takes the bucket's own value back.

use clap::{Args, ValueEnum};
use shared::key::VALUE_BYTES_MAX;
use shared::level::Durability;
use shared::map::{Bucket, ClusterMap, ConflictPolicy, SIBLINGS_MAX_MOST};
use shared::wire::admin::BucketPatch;

use crate::exit::Exit;
use crate::problem::Problem;
use crate::units::{bytes_for_people, duration, size};

/// A value of the bucket's own, or none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Override<T>(Option<T>);

/// What happens to concurrent values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Policy {
    /// All are kept until somebody who saw them writes a successor.
    Siblings,
    /// The newest is kept; the others are lost.
    Lww,
}

/// The settings of a bucket.
#[derive(Debug, Args)]
#[command(next_help_heading = "Settings")]
pub(super) struct Settings {
    /// Answers that a get waits for, from 1 to N; `default`: as the cluster says.
    #[arg(long, value_name = "COUNT", value_parser = replicas, allow_negative_numbers = true)]
    r: Option<Override<u8>>,
    /// Replicas that a put waits for, from 1 to N; `default`: as the cluster says.
    #[arg(long, value_name = "COUNT", value_parser = replicas, allow_negative_numbers = true)]
    w: Option<Override<u8>>,
    /// Only owners of a key count, never fallbacks; `--strict=default`: as the cluster says.
    #[arg(
        long, value_name = "default", value_parser = strict, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", conflicts_with = "sloppy"
    )]
    strict: Option<Override<bool>>,
    /// Fallbacks count where owners are missing.
    #[arg(long)]
    sloppy: bool,
    /// What counts as written: synced or buffered; `default`: as the cluster says.
    #[arg(long, value_name = "LEVEL", value_parser = durability)]
    durability: Option<Override<Durability>>,
    /// What happens to concurrent values.
    #[arg(long, value_name = "POLICY")]
    conflicts: Option<Policy>,
    /// Longest value, no more than the cluster's; `default`: the cluster's.
    #[arg(long, value_name = "SIZE", value_parser = value_max)]
    value_max: Option<Override<u64>>,
    /// Values expire after this time, unless the put says otherwise; `none`: never.
    #[arg(long, value_name = "DURATION", value_parser = time_to_live)]
    ttl: Option<Override<u64>>,
    /// Most siblings that a key may have; `default`: as the cluster says.
    #[arg(long, value_name = "COUNT", value_parser = siblings, allow_negative_numbers = true)]
    siblings_max: Option<Override<u32>>,
}

impl Settings {
    /// What is to change.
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

/// The bucket with these changes.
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

/// Whether this cluster can have a bucket so.
pub(super) fn check(patch: &BucketPatch, map: &ClusterMap) -> Result<(), Problem> {
    let wrong = |error: String| Problem::new(Exit::Usage, "bad-setting", error);
    map.quorum.with(patch.r.flatten(), patch.w.flatten()).map_err(|error| {
        let max = map.quorum.n();
        wrong(format!("{0}={1} is out of range: {0} lies between 1 and N={max}", error.name, error.given))
    })?;
    match patch.value_bytes_max.flatten() {
        Some(bytes) if bytes > map.value_bytes_max => Err(wrong(format!(
            "values of up to {} are more than this cluster allows",
            bytes_for_people(bytes)
        ))
        .because(format!("its limit is {}", bytes_for_people(map.value_bytes_max)))),
        _ => Ok(()),
    }
}

fn own<T>(text: &str, word: &str, parse: impl Fn(&str) -> Result<T, String>) -> Result<Override<T>, String> {
    if text == word { Ok(Override(None)) } else { parse(text).map(|value| Override(Some(value))) }
}

fn replicas(text: &str) -> Result<Override<u8>, String> {
    own(text, "default", |text| match text.parse() {
        Ok(0) | Err(_) => Err("a number from 1 to N is wanted, or `default`".to_owned()),
        Ok(count) => Ok(count),
    })
}

fn strict(text: &str) -> Result<Override<bool>, String> {
    own(text, "default", |text| text.parse().map_err(|_| "nothing is wanted, or `default`".to_owned()))
}

fn durability(text: &str) -> Result<Override<Durability>, String> {
    own(text, "default", |text| text.parse().map_err(|error| format!("{error}, or `default`")))
}

fn value_max(text: &str) -> Result<Override<u64>, String> {
    own(text, "default", |text| match size(text)? {
        0 => Err("nothing could be written then".to_owned()),
        bytes if bytes > VALUE_BYTES_MAX as u64 => {
            Err(format!("no cluster allows more than {}", bytes_for_people(VALUE_BYTES_MAX as u64)))
        }
        bytes => Ok(bytes),
    })
}

fn time_to_live(text: &str) -> Result<Override<u64>, String> {
    own(text, "none", |text| {
        let ms = duration(text)?.as_millis();
        match u64::try_from(ms) {
            Ok(0) => Err("it must be a millisecond at least".to_owned()),
            Ok(ms) => Ok(ms),
            Err(_) => Err("it is too long; `none` is for ever".to_owned()),
        }
    })
}

fn siblings(text: &str) -> Result<Override<u32>, String> {
    own(text, "default", |text| match text.parse() {
        Ok(count) if (1..=SIBLINGS_MAX_MOST).contains(&count) => Ok(count),
        _ => Err(format!("a number from 1 to {SIBLINGS_MAX_MOST} is wanted, or `default`")),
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
        assert_eq!(no("--w 4").error, "w=4 is out of range: w lies between 1 and N=3");
        assert_eq!(no("--value-max 2KiB").cause.unwrap(), "its limit is 1.0KiB");
        assert_eq!(check(&patch("--r 1 --w 1 --value-max 1KiB").unwrap(), &map), Ok(()));
    }

    #[test]
    fn what_is_not_said_stays() {
        let before = Bucket { r: Some(1), w: Some(3), ..Bucket::plain("carts".parse().unwrap()) };
        let after = patched(&before, &patch("--w default --siblings-max 2").unwrap());
        assert_eq!(after, Bucket { w: None, siblings_max: Some(2), ..before });
    }
}
