//! Imports a batch of lines: reads their keys, and writes the versions that they lack.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_client::{
    BatchWrite, Client, ClientError, DataType, GetOptions, OperationError, PutOptions, Version,
};
use dynamo_types::error::Failure;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{Ancestry, Got};
use dynamo_types::wire::rpc::Origin;
use futures_util::future::{join, join_all};

use crate::bulk::own_export::{self, OwnExport};
use crate::bulk::policy::{Absent, Decision, LineOutcome, Policy};
use crate::bulk::replace::{collection_of, replace};
use crate::bulk::undo;
use crate::bulk::writes::{Purpose, Target, Write};
use crate::cluster::buckets::unknown_bucket;
use crate::data::types::errors::of_operation;
use crate::dump::sibling::ImportSibling;
use crate::expiry::time_to_live;
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::schema::clock::CONSENSUS_ACTOR;

const NO_SIBLINGS: &str =
    "the key has a version that this write has not read, and a linearizable bucket keeps no siblings";

pub(crate) const REPEATED_KEY_HINT: &str = "if these lines are different items, build the key from all of their key fields; `man dynamo-ctl-import` shows a composite key";

/// A parsed line to import.
#[derive(Debug, Clone)]
pub(crate) struct ImportLine {
    pub(crate) line: u64,
    pub(crate) bucket: Name,
    pub(crate) key: Key,
    pub(crate) siblings: Vec<ImportSibling>,
    /// The result of a resolve that this line undoes.
    pub(crate) replaced_by: Option<Box<ImportSibling>>,
    /// Set if the line returns to the bucket that it was exported from, and must not undo a deletion.
    pub(crate) export: Option<Arc<OwnExport>>,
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
    /// Overwrite an equal value if its deadline differs by more than this.
    pub(crate) deadline_tolerance_ms: Option<u64>,
}

impl ImportOptions {
    fn has_other_deadline(&self, got: &Got, wanted: &[ImportSibling]) -> bool {
        let (Some(tolerance_ms), [found], [wanted]) = (self.deadline_tolerance_ms, &*got.siblings, wanted)
        else {
            return false;
        };
        found
            .expires_ms
            .zip(wanted.expires_ms)
            .is_some_and(|(found, wanted)| found.abs_diff(wanted) > tolerance_ms)
    }

    /// Whether a key that has only some of the siblings gets the others.
    fn completes(&self, got: &Got, wanted: &[ImportSibling]) -> bool {
        self.purpose == Purpose::Import
            || self.policy == Policy::Update
            || self.absent.is_half_restored(got, wanted)
    }
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct LineResult {
    pub(crate) line: u64,
    pub(crate) bucket: Option<Name>,
    pub(crate) key: Option<JsonBytes>,
    pub(crate) result: LineOutcome,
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
        Self::new(line).failed(Problem::new(Exit::Usage, "bad-line", error).with_hint("correct the line"))
    }

    /// The result for a key that needed no read.
    pub(crate) fn of_key(bucket: &Name, key: &[u8], result: LineOutcome) -> Self {
        Self { bucket: Some(bucket.clone()), key: Some(key.into()), result, ..Self::new(0) }
    }

    fn new(line: u64) -> Self {
        Self {
            line,
            bucket: None,
            key: None,
            result: LineOutcome::Failed,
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

    /// A rejection says that nothing was written, which is true of one sibling but not always of the line.
    fn rejected(self, error: ClientError) -> Self {
        let must_replace = |limit| format!("{limit}, so a write must replace at least one");
        let failure = if self.siblings_written > 0 { error.failure() } else { None };
        let message = match failure {
            Some(Failure::TooManySiblings { siblings, max }) => {
                must_replace(format!("the key has {siblings} siblings (limit {max})"))
            }
            Some(Failure::SiblingsTooLarge { bytes, max }) => {
                must_replace(format!("the key's siblings total {bytes} bytes (limit {max})"))
            }
            Some(Failure::Conflict { .. }) => NO_SIBLINGS.to_owned(),
            _ => error.to_string(),
        };
        self.failed(Problem { error: message, ..error.into() })
    }

    pub(crate) fn failed(self, problem: Problem) -> Self {
        Self {
            result: LineOutcome::Failed,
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
    pub(crate) fn repeated(self) -> Self {
        if self.code != Some("occupied") {
            return self;
        }
        Self {
            cause: Some("the input repeats this key".to_owned()),
            hint: Some(REPEATED_KEY_HINT.to_owned()),
            ..self
        }
    }

    /// Whether the cluster failed, rather than this line.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(
            self.exit,
            Exit::NoNode | Exit::Unavailable | Exit::Quorum | Exit::Unknown | Exit::NotAuthorised
        )
    }

    pub(crate) fn key_preview(&self) -> Option<String> {
        Some(preview(&self.key.as_ref()?.bytes().ok()?, 60))
    }

    /// Describes the failure in one line.
    pub(crate) fn describe(&self) -> String {
        let key = self.key_preview().map_or_else(String::new, |key| format!(" `{key}`:"));
        let noun = self.noun;
        let line = self.line;
        let error = self.error.as_deref().unwrap_or_default();
        let cause = self.cause.as_ref().map_or_else(String::new, |cause| format!(" ({cause})"));
        let some = match self.siblings_written {
            0 => String::new(),
            1 => "; 1 sibling was written".to_owned(),
            written => format!("; {written} siblings were written"),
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
    work: &'a ImportLine,
    got: Got,
    target: Target,
    writes: std::vec::IntoIter<Write<'a>>,
    result: LineResult,
}

/// Imports lines with distinct keys. The results are in the order of the line numbers.
pub(crate) async fn apply(client: Client, lines: Vec<ImportLine>, options: ImportOptions) -> Vec<LineResult> {
    let map = client.map();
    let now = now_ms();
    let mut results = Vec::with_capacity(lines.len());
    let mut valid = Vec::new();
    let mut begun = Vec::new();
    for mut work in lines {
        let result = drop_expired(&mut work, now);
        match map.bucket_named(&work.bucket) {
            _ if result.result == LineOutcome::Expired => results.push(result),
            None => results.push(result.failed(unknown_bucket(&map, &work.bucket))),
            Some((id, bucket)) => {
                let keeps_siblings = bucket.conflict_policy != ConflictPolicy::Lww
                    && options.linearizable.as_ref().is_some_and(|buckets| !buckets.contains(&id));
                begun.push((result, bucket.conflict_policy, keeps_siblings));
                valid.push(work);
            }
        }
    }
    let keys: Vec<_> = valid.iter().map(|work| (work.bucket.clone(), work.key.clone())).collect();
    let read = client.get_any_batch(&keys, &options.get).await;
    let mut planned = Vec::new();
    let client = &client;
    let options = &options;
    let mut replacements = Vec::new();
    let refusals = own_export::refusals(&map, &valid, &read).await;
    let read = read.into_iter().zip(refusals).map(|(got, refusal)| refusal.map_or_else(|| Ok(got?), Err));
    for ((work, (result, policy, keeps_siblings)), got) in valid.iter().zip(begun).zip(read) {
        let got = match got {
            Ok(got) => got,
            Err(problem) => {
                results.push(result.failed(problem));
                continue;
            }
        };
        match (plan(work, &got, policy, now, options), collection_of(work)) {
            (Plan::Fail(problem), _) => results.push(result.failed(problem)),
            (Plan::Leave(outcome, code), _) => results.push(LineResult { result: outcome, code, ..result }),
            (Plan::Write(..), Some(_)) if keeps_siblings => {
                let problem = of_operation(&work.bucket, &work.key, OperationError::BucketKeepsSiblings);
                results.push(result.failed(problem));
            }
            (Plan::Write(target, indexes), _) if options.dry_run => {
                let siblings_written = indexes.len() as u64;
                results.push(LineResult { result: target.outcome, siblings_written, ..result });
            }
            (Plan::Write(target, _), Some(collection)) => replacements.push(async move {
                match replace(client, work, collection, Version::of(&got), target.outcome, options).await {
                    Ok(LineOutcome::Kept) => LineResult { result: LineOutcome::Kept, ..result },
                    Ok(outcome) => LineResult { result: outcome, siblings_written: 1, ..result },
                    Err(problem) => result.failed(problem),
                }
            }),
            (Plan::Write(target, indexes), None) => {
                let writes = target.writes(&work.siblings, &indexes).into_iter();
                let result = LineResult { result: target.outcome, ..result };
                planned.push(Planned { work, got, target, writes, result });
            }
        }
    }
    let ((), replaced) = join(write(client, planned, options, &mut results), join_all(replacements)).await;
    results.extend(replaced);
    results.sort_by_key(|result| result.line);
    results
}

/// Removes a line's expired versions, and starts its result.
fn drop_expired(work: &mut ImportLine, now: u64) -> LineResult {
    let before = work.siblings.len();
    work.siblings.retain(|wanted| !wanted.has_expired(now));
    let siblings_expired = (before - work.siblings.len()) as u64;
    let is_expired = siblings_expired > 0 && work.siblings.iter().all(ImportSibling::is_deletion);
    LineResult {
        bucket: Some(work.bucket.clone()),
        key: Some(work.key.as_bytes().into()),
        bytes: work.bytes,
        siblings_expired,
        result: if is_expired { LineOutcome::Expired } else { LineOutcome::Failed },
        ..LineResult::new(work.line)
    }
}

enum Plan {
    /// Write nothing, and report this outcome and code.
    Leave(LineOutcome, Option<&'static str>),
    /// Write the versions with these indexes.
    Write(Target, Vec<usize>),
    Fail(Problem),
}

fn plan(work: &ImportLine, got: &Got, policy: ConflictPolicy, read_ms: u64, options: &ImportOptions) -> Plan {
    let keeps_siblings = options.purpose == Purpose::Restore { keeps_siblings: true };
    let decided_as = if keeps_siblings { ConflictPolicy::Siblings } else { policy };
    let is_typed = DataType::of(got).is_some() || collection_of(work).is_some();
    let decision = if let Some(result) = &work.replaced_by {
        undo::decide(&got.siblings, &work.siblings, result, policy, read_ms)
    } else if options.has_other_deadline(got, &work.siblings) {
        Decision::Write { indexes: vec![0], in_place: true, outcome: LineOutcome::Replaced }
    } else {
        options.policy.decide(&got.siblings, &work.siblings, decided_as)
    };
    match decision {
        Decision::Leave(outcome) => Plan::Leave(outcome, None),
        Decision::Write { outcome: LineOutcome::Written, .. } if options.absent.leaves(got) => {
            Plan::Leave(LineOutcome::Kept, Some("deleted"))
        }
        Decision::Write { outcome: LineOutcome::Completed, .. }
            if !options.completes(got, &work.siblings) =>
        {
            Plan::Leave(LineOutcome::Kept, None)
        }
        Decision::Occupied => Plan::Fail(occupied(is_typed)),
        Decision::Write { in_place: false, .. } | Decision::SiblingsUnsupported if is_typed => {
            Plan::Fail(typed_siblings_error())
        }
        Decision::SiblingsUnsupported => Plan::Fail(siblings_unsupported(&work.bucket)),
        Decision::Write { indexes, in_place, outcome } => {
            let overwrites = options.policy == Policy::Update;
            let has_history = !got.clock.is_empty();
            let purpose = if work.replaced_by.is_some() { Purpose::Undo } else { options.purpose };
            let target = Target { purpose, outcome, overwrites, policy, in_place, has_history, read_ms };
            Plan::Write(target, indexes)
        }
    }
}

/// Writes in rounds of one version per line, so that the versions of a key keep their order.
async fn write(
    client: &Client,
    mut lines: Vec<Planned<'_>>,
    options: &ImportOptions,
    results: &mut Vec<LineResult>,
) {
    let mut checks = Vec::new();
    while !lines.is_empty() {
        let mut writing = Vec::new();
        let mut batch = Vec::new();
        for mut line in lines.drain(..) {
            match line.writes.next() {
                None if line.target.policy == ConflictPolicy::Lww && line.work.siblings.len() > 1 => checks
                    .push(async move {
                        match check_siblings(client, line.work, options).await {
                            Ok(()) => line.result,
                            Err(problem) => line.result.failed(problem),
                        }
                    }),
                None => results.push(line.result),
                Some(_) if line.result.siblings_written > 0 && options.is_interrupted.load(Relaxed) => {
                    let error = "interrupted before all siblings were written";
                    results.push(line.result.failed(Problem::new(Exit::Interrupted, "interrupted", error)));
                }
                Some(write) => {
                    batch.push(request(&line, &write, options));
                    writing.push(line);
                }
            }
        }
        for (mut line, written) in writing.into_iter().zip(client.write_batch(batch).await) {
            if let Err(error) = written {
                // In a linearizable bucket, the key was written after the read.
                let is_kept = error.is_conflict()
                    && (options.policy == Policy::IfAbsent || options.purpose != Purpose::Import)
                    && line.target.in_place
                    && line.work.siblings.len() == 1;
                results.push(if is_kept {
                    LineResult { result: LineOutcome::Kept, ..line.result }
                } else {
                    line.result.rejected(error)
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
fn request(line: &Planned<'_>, write: &Write<'_>, options: &ImportOptions) -> BatchWrite {
    let value = write.version.value.clone();
    let put = PutOptions {
        context: write.replaces.then(|| line.got.context.clone()),
        time_to_live: value.is_some().then(|| time_to_live(write.version.expires_ms, now_ms())),
        ..options.put.clone()
    };
    let request = BatchWrite::new(line.work.bucket.clone(), line.work.key.clone(), value, put);
    // A value written by consensus may be in a linearizable bucket. A blind put would replace it there, whereas
    // a backdated one fails.
    let could_replace =
        !write.replaces && line.got.siblings.iter().any(|found| found.dot.actor == CONSENSUS_ACTOR);
    let origin = write.origin.or_else(|| could_replace.then(|| Origin::new(now_ms(), line.target.policy)));
    let is_conflict = line.work.siblings.len() > 1;
    // The value does not descend from what the read returned, so that must not become its ancestor.
    let ancestry = match &write.version.ancestor {
        Some(ancestor) if is_conflict => Ancestry::Restored(ancestor.clone()),
        _ => Ancestry::Unknown,
    };
    // One coordinator sees all siblings of a key, and so enforces their limit.
    request.with_origin(origin).with_ancestry(ancestry).with_first_owner(is_conflict)
}

/// Fails if one of the siblings was already there as a last-writer-wins value, and has displaced others.
async fn check_siblings(client: &Client, work: &ImportLine, options: &ImportOptions) -> Result<(), Problem> {
    let found = client.get_any(&work.bucket, &work.key, &options.get).await?.siblings;
    let mut under_lww = found.iter().filter(|found| found.policy == ConflictPolicy::Lww);
    if found.len() < work.siblings.len()
        && under_lww.any(|found| work.siblings.iter().any(|wanted| wanted.is(found)))
    {
        return Err(siblings_unsupported(&work.bucket)
            .because("one of the values was written under last-writer-wins, and displaces the others"));
    }
    Ok(())
}

fn occupied(is_typed: bool) -> Problem {
    Problem::new(Exit::Conflict, "occupied", "the key already exists with a different value").with_hint(
        if is_typed {
            "use --if-absent to skip such keys, or --update to overwrite them"
        } else {
            "use --if-absent to skip such keys, --update to overwrite them, or --siblings to keep both values"
        },
    )
}

fn typed_siblings_error() -> Problem {
    Problem::new(Exit::Conflict, "keeps-one", "a counter, set or map cannot have siblings")
        .with_hint("use --update to overwrite the key with a single value, or import into another --bucket")
}

fn siblings_unsupported(bucket: &Name) -> Problem {
    let error = format!("bucket {bucket} is last-writer-wins and cannot store siblings");
    Problem::new(Exit::Conflict, "keeps-one", error)
        .with_hint("import into another --bucket, or use --update to overwrite with a single value")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partial_failure_reports_the_siblings_written() {
        let refused = |written| {
            let failure = Failure::TooManySiblings { siblings: 64, max: 64 };
            let error = ClientError::Failed { failure, attempts: dynamo_client::Attempts::default() };
            LineResult { siblings_written: written, ..LineResult::new(7) }.rejected(error).describe()
        };
        let error = "line 7: the key has 64 siblings (limit 64), so a write must replace at least one";
        assert_eq!(refused(0), format!("{error}; nothing was written"));
        assert_eq!(refused(1), format!("{error}; 1 sibling was written"));
        assert_eq!(refused(64), format!("{error}; 64 siblings were written"));
    }
}
