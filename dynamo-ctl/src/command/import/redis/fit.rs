//! Finds signs that an application will not work on the cluster, even though its keys can be copied.

use super::filter::Filter;
use super::info::ServerInfo;
use super::target::Target;
use crate::command::import::tally::UnsupportedCommand;
use crate::prelude::*;

pub(super) const HYPERLOGLOG_HINT: &str = "a HyperLogLog is copied as a string, but PFADD and PFCOUNT are not supported; leave it in Redis with --exclude";

/// Redis reports such a key as a string. Its header is a magic word, the encoding, three zeros and a cached count.
pub(super) fn is_hyperloglog(value: &[u8]) -> bool {
    value.len() > 16 && matches!(value, [b'H', b'Y', b'L', b'L', 0 | 1, 0, 0, 0, ..])
}

pub(super) fn hyperloglogs(example: &str, keys: u64) -> Problem {
    misfit(format!("the source has {}, such as `{example}`", count(keys, "HyperLogLog")), HYPERLOGLOG_HINT)
}

/// With a filter this is only a note, since the statistics do not tell which keys a command used.
pub(super) fn commands(
    commands: &[UnsupportedCommand],
    filter: &Filter,
    output: &mut Output,
) -> Option<Problem> {
    if commands.is_empty() {
        return None;
    }
    let commands: Vec<_> = commands
        .iter()
        .map(|command| format!("{} ({})", command.name, count(command.calls, "call")))
        .collect();
    let error = format!("the source has served unsupported commands: {}", commands.join(", "));
    if filter.is_given() {
        output.note(&format!("{error}; check that they concern only keys that stay in Redis"));
        return None;
    }
    Some(misfit(
        error,
        "check whether your applications send them; the counts date from the source's start or last CONFIG RESETSTAT",
    ))
}

/// It is a misfit if only eviction removes some keys. Otherwise this is at most a note.
pub(super) fn eviction(info: &ServerInfo, targets: &[Target], output: &mut Output) -> Option<Problem> {
    let policy = info.eviction_policy()?;
    let evicted = info.evicted_keys();
    let error =
        format!("the source has evicted {} ({policy}), but the cluster never evicts", count(evicted, "key"));
    let grows =
        |target: &&Target| target.bucket.time_to_live_ms.is_none() && info.has_lasting_keys(target.database);
    let evicts_lasting_keys = evicted > 0 && policy.starts_with("allkeys");
    let growing = if evicts_lasting_keys { targets.iter().find(grows) } else { None };
    let Some(target) = growing else {
        output.note(&format!("{error}; allow disk space for every key until it expires or is deleted"));
        return None;
    };
    let create = if target.exists { "" } else { " --create --conflicts lww" };
    let hint = format!(
        "keys without a TTL would fill the disks; set TTLs in the application or, if all of database {} is a cache, run \
         `dynamo-ctl bucket set {}{create} --ttl DURATION`",
        target.database, target.bucket.name
    );
    Some(misfit(error, &hint))
}

pub(super) fn misfit(error: String, hint: &str) -> Problem {
    Problem::new(Exit::Partly, "import-partial", error).with_hint(hint)
}
