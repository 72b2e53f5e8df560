//! The keys of `--from`.

use std::collections::BTreeSet;

use clap::ValueEnum;

use crate::args::key_list::{Listed, Reading};
use crate::prelude::*;

/// The format of a key list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ListFormat {
    /// One key per line, as printed by -o name; -0 and --key-encoding apply.
    Name,
    /// JSON lines with bucket and key, as printed by -o jsonl.
    Jsonl,
}

/// A key to resolve.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) bucket: Name,
    pub(super) key: Key,
}

pub(super) fn reading(format: Option<ListFormat>, null: bool) -> Result<Reading, Problem> {
    match (format, null) {
        (Some(ListFormat::Jsonl), true) => Err(Problem::usage("-0 cannot be used with --format jsonl")),
        (Some(ListFormat::Jsonl), false) => Ok(Reading::Report),
        (_, true) => Ok(Reading::Names(0)),
        (Some(ListFormat::Name), false) => Ok(Reading::Names(b'\n')),
        (None, false) => Ok(Reading::DetectOrNames),
    }
}

/// Removes duplicates, which `conflict watch` prints. Two concurrent resolutions of one key would create new siblings.
pub(super) fn targets(list: Vec<Listed>, default: &Name) -> Vec<Target> {
    let mut known = BTreeSet::new();
    let all =
        list.into_iter().map(|listed| Target { bucket: listed.bucket_or(default).clone(), key: listed.key });
    all.filter(|target| known.insert(target.clone())).collect()
}
