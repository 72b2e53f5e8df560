//! Imports a batch of lines: reads their keys, and writes the versions that they lack.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_client::conditional::Version;
use dynamo_client::types::{DataType, OperationError};
use dynamo_client::{BatchWrite, Client, GetOptions, Origin, PutOptions};
use futures_util::future::{join, join_all};
use shared::id::BucketId;
use shared::map::ConflictPolicy;
use shared::wire::client::Got;

use super::policy::{Absent, Decision, Fate, Policy};
use super::replace::{collection_of, replace};
use super::writes::{Purpose, Target, Write};
use crate::command::place::unknown_bucket;
use crate::command::put::time_to_live;
use crate::command::types::errors::of_operation;
use crate::dump::sibling::Wanted;
use crate::form::clock::CONSENSUS_ACTOR;
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::text::preview;

/// The suffix of the cluster's error message for a rejected write.
const NOTHING_WRITTEN: &str = "; nothing was written";

/// A parsed line to import.
#[derive(Debug)]
pub(crate) struct Work {
    pub(crate) line: u64,
    pub(crate) bucket: Name,
    pub(crate) key: Key,
    pub(crate) siblings: Vec<Wanted>,
    pub(crate) bytes: u64,
}

/// Options that apply to every line.
#[derive(Debug, Clone)]
pub(crate) struct ImportOptions {
    pub(crate) policy: Policy,
    pub(crate) absent: Absent,
    pub(crate) purpose: Purpose,
    pub(crate) get: GetOptions,
    pub(crate) put: PutOptions,
    pub(crate) dry_run: bool,
    /// The linearizable buckets. If given, sets and maps are refused in buckets that keep siblings, where they could not be updated.
    pub(crate) linearizable: Option<BTreeSet<BucketId>>,
    /// Set on Ctrl-C to stop between writes, since one line may have thousands of siblings.
    pub(crate) is_interrupted: Arc<AtomicBool>,
}

impl ImportOptions {
    /// Whether a key that has only some of the siblings gets the others.
    fn completes(&self, got: &Got, wanted: &[Wanted]) -> bool {
        self.purpose == Purpose::Import
            || self.policy == Policy::Update
            || self.absent.is_half_restored(got, wanted)
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct LineResult {
    pub(crate) line: u64,
    pub(crate) bucket: Option<Name>,
    pub(crate) key: Option<JsonBytes>,
    pub(crate) result: Fate,
    /// Siblings that were written, or would be.
    pub(crate) siblings_written: u64,
    /// Siblings that were skipped because they had already expired.
    pub(crate) siblings_expired: u64,
    /// The unit of `line` in messages, such as "line" or "record".
    #[serde(skip)]
    pub(crate) noun: &'static str,
    #[serde(skip)]
    pub(crate) bytes: u64,
    #[serde(skip)]
    pub(crate) exit: Exit,
    pub(crate) code: Option<&'static str>,
    pub(crate) error: Option<String>,
    pub(crate) cause: Option<String>,
    pub(crate) hint: Option<String>,
    /// Whether a failed write may have been applied anyway.
    pub(crate) outcome_unknown: bool,
}

impl LineResult {
    /// The result for a line that cannot be parsed.
    pub(crate) fn bad_line(line: u64, error: String) -> Self {
        Self::new(line).failed(Problem::new(Exit::Usage, "bad-line", error).try_this("correct the line"))
    }

    fn new(line: u64) -> Self {
        Self {
            line,
            bucket: None,
            key: None,
            result: Fate::Failed,
            siblings_written: 0,
            siblings_expired: 0,
            noun: "line",
            bytes: 0,
            exit: Exit::Ok,
            code: None,
            error: None,
            cause: None,
            hint: None,
            outcome_unknown: false,
        }
    }

    fn failed(self, mut problem: Problem) -> Self {
        // "Nothing was written" is true of the failed sibling, but not of the line.
        if self.siblings_written > 0 && problem.error.ends_with(NOTHING_WRITTEN) {
            problem.error.truncate(problem.error.len() - NOTHING_WRITTEN.len());
        }
        Self {
            result: Fate::Failed,
            exit: problem.exit,
            code: Some(problem.code),
            error: Some(problem.error),
            cause: problem.cause,
            hint: problem.hint,
            outcome_unknown: problem.outcome == StateAfter::Unknown,
            ..self
        }
    }

    /// The same result for a key that an earlier line had too. The usual advice, --update, would discard that line.
    pub(super) fn repeated(self) -> Self {
        if self.code != Some("occupied") {
            return self;
        }
        Self {
            cause: Some("the input repeats this key".to_owned()),
            hint: Some(super::repeats::HINT.to_owned()),
            ..self
        }
    }

    /// Describes the failure in one line.
    pub(crate) fn in_words(&self) -> String {
        let key = match self.key.as_ref().map(JsonBytes::bytes) {
            Some(Ok(key)) => format!(" `{}`:", preview(&key, 60)),
            _ => String::new(),
        };
        let (noun, line, error) = (self.noun, self.line, self.error.as_deref().unwrap_or_default());
        let cause = self.cause.as_ref().map_or_else(String::new, |cause| format!(" ({cause})"));
        let some = match self.siblings_written {
            0 => String::new(),
            written => format!(
                "; {} {} written",
                count(written, "sibling"),
                if written == 1 { "was" } else { "were" }
            ),
        };
        format!("{noun} {line}:{key} {error}{cause}{some}")
    }
}

impl Item for LineResult {
    const KIND: &str = "import-line";
    const COLUMNS: &[Column<Self>] = &[];

    fn name(&self) -> String {
        self.line.to_string()
    }
}

/// A line that needs writes.
struct Planned<'a> {
    work: &'a Work,
    got: Got,
    target: Target,
    writes: std::vec::IntoIter<Write<'a>>,
    result: LineResult,
}

/// Imports lines with distinct keys. The results are in the order of the line numbers.
pub(crate) async fn apply(client: Client, lines: Vec<Work>, how: ImportOptions) -> Vec<LineResult> {
    let (map, now) = (client.map(), now_ms());
    let (mut results, mut valid, mut begun) = (Vec::with_capacity(lines.len()), Vec::new(), Vec::new());
    for mut work in lines {
        let result = drop_expired(&mut work, now);
        match map.bucket_named(&work.bucket) {
            _ if result.result == Fate::Expired => results.push(result),
            None => results.push(result.failed(unknown_bucket(&map, &work.bucket))),
            Some((id, bucket)) => {
                let keeps_siblings = bucket.conflict_policy != ConflictPolicy::Lww
                    && how.linearizable.as_ref().is_some_and(|buckets| !buckets.contains(&id));
                begun.push((result, bucket.conflict_policy, keeps_siblings));
                valid.push(work);
            }
        }
    }
    let keys: Vec<_> = valid.iter().map(|work| (work.bucket.clone(), work.key.clone())).collect();
    let (read, mut planned) = (client.get_any_batch(&keys, &how.get).await, Vec::new());
    let (client, how, mut replacements) = (&client, &how, Vec::new());
    for ((work, (result, policy, keeps_siblings)), got) in valid.iter().zip(begun).zip(read) {
        match got.map(|got| (plan(work, &got, policy, now, how), got)) {
            Err(error) => results.push(result.failed(error.into())),
            Ok((Plan::Fail(problem), _)) => results.push(result.failed(problem)),
            Ok((Plan::Leave(fate, code), _)) => results.push(LineResult { result: fate, code, ..result }),
            Ok((Plan::Write(..), _)) if keeps_siblings && collection_of(work).is_some() => {
                results.push(result.failed(of_operation(
                    &work.bucket,
                    &work.key,
                    OperationError::BucketKeepsSiblings,
                )));
            }
            Ok((Plan::Write(target, which), _)) if how.dry_run => {
                results.push(LineResult {
                    result: target.fate,
                    siblings_written: which.len() as u64,
                    ..result
                });
            }
            Ok((Plan::Write(target, which), got)) => {
                if let Some(collection) = collection_of(work) {
                    replacements.push(async move {
                        match replace(client, work, collection, Version::of(&got), target.fate, how).await {
                            Ok(fate) => LineResult {
                                result: fate,
                                siblings_written: (fate != Fate::Kept).into(),
                                ..result
                            },
                            Err(problem) => result.failed(problem),
                        }
                    });
                    continue;
                }
                let writes = target.writes(&work.siblings, &which).into_iter();
                planned.push(Planned {
                    work,
                    got,
                    target,
                    writes,
                    result: LineResult { result: target.fate, ..result },
                });
            }
        }
    }
    let ((), replaced) = join(write(client, planned, how, &mut results), join_all(replacements)).await;
    results.extend(replaced);
    results.sort_by_key(|result| result.line);
    results
}

/// Removes a line's expired versions, and starts its result.
fn drop_expired(work: &mut Work, now: u64) -> LineResult {
    let before = work.siblings.len();
    work.siblings.retain(|wanted| !wanted.has_expired(now));
    let siblings_expired = (before - work.siblings.len()) as u64;
    let is_expired = siblings_expired > 0 && work.siblings.iter().all(Wanted::is_deletion);
    LineResult {
        bucket: Some(work.bucket.clone()),
        key: Some(work.key.as_bytes().into()),
        bytes: work.bytes,
        siblings_expired,
        result: if is_expired { Fate::Expired } else { Fate::Failed },
        ..LineResult::new(work.line)
    }
}

enum Plan {
    /// Write nothing, and report this outcome and code.
    Leave(Fate, Option<&'static str>),
    /// Write the versions with these indexes.
    Write(Target, Vec<usize>),
    Fail(Problem),
}

fn plan(work: &Work, got: &Got, policy: ConflictPolicy, read_ms: u64, how: &ImportOptions) -> Plan {
    let keeps_siblings = how.purpose == Purpose::Restore { keeps_siblings: true };
    let decided_as = if keeps_siblings { ConflictPolicy::Siblings } else { policy };
    let is_typed = DataType::of(got).is_some() || collection_of(work).is_some();
    match how.policy.decide(&got.siblings, &work.siblings, decided_as) {
        Decision::Leave(fate) => Plan::Leave(fate, None),
        Decision::Write { fate: Fate::Written, .. } if how.absent.leaves(got) => {
            Plan::Leave(Fate::Kept, Some("deleted"))
        }
        Decision::Write { fate: Fate::Completed, .. } if !how.completes(got, &work.siblings) => {
            Plan::Leave(Fate::Kept, None)
        }
        Decision::Occupied => Plan::Fail(occupied(is_typed)),
        Decision::Write { in_place: false, .. } | Decision::KeepsOne if is_typed => {
            Plan::Fail(merges_alone())
        }
        Decision::KeepsOne => Plan::Fail(keeps_one(&work.bucket)),
        Decision::Write { which, in_place, fate } => {
            let (overwrites, has_history) = (how.policy == Policy::Update, !got.clock.is_empty());
            Plan::Write(
                Target { purpose: how.purpose, fate, overwrites, policy, in_place, has_history, read_ms },
                which,
            )
        }
    }
}

/// Writes in rounds of one version per line, so that the versions of a key keep their order.
async fn write(
    client: &Client,
    mut lines: Vec<Planned<'_>>,
    how: &ImportOptions,
    results: &mut Vec<LineResult>,
) {
    let mut checks = Vec::new();
    while !lines.is_empty() {
        let (mut writing, mut batch) = (Vec::new(), Vec::new());
        for mut line in lines.drain(..) {
            match line.writes.next() {
                None if line.target.policy == ConflictPolicy::Lww && line.work.siblings.len() > 1 => checks
                    .push(async move {
                        match check_siblings(client, line.work, how).await {
                            Ok(()) => line.result,
                            Err(problem) => line.result.failed(problem),
                        }
                    }),
                None => results.push(line.result),
                Some(_) if line.result.siblings_written > 0 && how.is_interrupted.load(Relaxed) => {
                    let error = "interrupted before all siblings were written";
                    results.push(line.result.failed(Problem::new(Exit::Interrupted, "interrupted", error)));
                }
                Some(write) => {
                    batch.push(request(&line, &write, how));
                    writing.push(line);
                }
            }
        }
        for (mut line, written) in writing.into_iter().zip(client.write_batch(batch).await) {
            if let Err(error) = written {
                // In a linearizable bucket, the key was written after the read.
                let is_kept = error.is_conflict()
                    && (how.policy == Policy::IfAbsent || how.purpose != Purpose::Import)
                    && line.target.in_place
                    && line.work.siblings.len() == 1;
                results.push(if is_kept {
                    LineResult { result: Fate::Kept, ..line.result }
                } else {
                    line.result.failed(error.into())
                });
            } else {
                line.result.siblings_written += 1;
                lines.push(line);
            }
        }
    }
    results.extend(join_all(checks).await);
}

/// The only context used is that of the read, so no version of a line replaces another.
fn request(line: &Planned<'_>, write: &Write<'_>, how: &ImportOptions) -> BatchWrite {
    let value = write.version.value.clone();
    let options = PutOptions {
        context: write.replaces.then(|| line.got.context.clone()),
        time_to_live: value.is_some().then(|| time_to_live(write.version.expires_ms, now_ms())),
        ..how.put.clone()
    };
    let mut request = BatchWrite::new(line.work.bucket.clone(), line.work.key.clone(), value, options);
    // A value written by consensus may be in a linearizable bucket. A blind put would replace it there, whereas
    // a backdated one fails.
    let could_replace =
        !write.replaces && line.got.siblings.iter().any(|found| found.dot.actor == CONSENSUS_ACTOR);
    request.origin =
        write.origin.or_else(|| could_replace.then(|| Origin::new(now_ms(), line.target.policy)));
    // One coordinator sees all siblings of a key, and so enforces their limit.
    request.needs_first_owner = line.work.siblings.len() > 1;
    request
}

/// Fails if siblings were written under last-writer-wins, as nodes before 0.3 do: only one of them is left then.
async fn check_siblings(client: &Client, work: &Work, how: &ImportOptions) -> Result<(), Problem> {
    let found = client.get_any(&work.bucket, &work.key, &how.get).await?.siblings;
    let mut under_lww = found.iter().filter(|found| found.policy == ConflictPolicy::Lww);
    if found.len() < work.siblings.len()
        && under_lww.any(|found| work.siblings.iter().any(|wanted| wanted.is(found)))
    {
        return Err(keeps_one(&work.bucket)
            .because("nodes before 0.3 cannot restore siblings under last-writer-wins"));
    }
    Ok(())
}

fn occupied(is_typed: bool) -> Problem {
    Problem::new(Exit::Conflict, "occupied", "the key already exists with a different value").try_this(
        if is_typed {
            "use --if-absent to skip such keys, or --update to overwrite them"
        } else {
            "use --if-absent to skip such keys, --update to overwrite them, or --siblings to keep both values"
        },
    )
}

fn merges_alone() -> Problem {
    Problem::new(Exit::Conflict, "keeps-one", "a counter, set or map cannot have siblings")
        .try_this("use --update to overwrite the key with a single value, or import into another --bucket")
}

fn keeps_one(bucket: &Name) -> Problem {
    let error = format!("bucket {bucket} is last-writer-wins and cannot store siblings");
    Problem::new(Exit::Conflict, "keeps-one", error)
        .try_this("import into another --bucket, or use --update to overwrite with a single value")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_whose_first_siblings_are_written_does_not_say_that_nothing_is() {
        let refused = |written| {
            let error = "the key has 64 siblings and may have 64; nothing was written";
            let told = LineResult { siblings_written: written, ..LineResult::new(7) };
            told.failed(Problem::new(Exit::Conflict, "siblings", error)).in_words()
        };
        assert_eq!(refused(0), "line 7: the key has 64 siblings and may have 64; nothing was written");
        assert_eq!(refused(1), "line 7: the key has 64 siblings and may have 64; 1 sibling was written");
        assert!(refused(64).ends_with("may have 64; 64 siblings were written"));
    }
}
