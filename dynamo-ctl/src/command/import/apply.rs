//! Imports one line: reads the key, and writes the versions that it lacks.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_client::{Client, DeleteOptions, GetOptions, PutOptions};
use shared::map::ConflictPolicy;
use shared::wire::client::Got;

use super::policy::{Absent, Decision, Fate, Policy};
use super::writes::{Purpose, Target, Write};
use crate::command::place::unknown_bucket;
use crate::command::put::time_to_live;
use crate::dump::sibling::Wanted;
use crate::prelude::*;
use crate::problem::StateAfter;
use crate::text::preview;

/// With this ends what the cluster says of a write that it refused.
const NOTHING_WRITTEN: &str = "; nothing was written";

/// A line that is to be carried out.
#[derive(Debug)]
pub(crate) struct Work {
    pub(crate) line: u64,
    pub(crate) bucket: Name,
    pub(crate) key: Key,
    pub(crate) siblings: Vec<Wanted>,
    pub(crate) bytes: u64,
}

/// How.
#[derive(Debug, Clone)]
pub(crate) struct ImportOptions {
    pub(crate) policy: Policy,
    pub(crate) absent: Absent,
    pub(crate) purpose: Purpose,
    pub(crate) get: GetOptions,
    pub(crate) put: PutOptions,
    pub(crate) dry_run: bool,
    /// Whether nothing more is to be begun: a line may have thousands of siblings.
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

/// What became of a line.
#[derive(Debug, Serialize)]
pub(crate) struct LineResult {
    pub(crate) line: u64,
    pub(crate) bucket: Option<Name>,
    pub(crate) key: Option<JsonBytes>,
    pub(crate) result: Fate,
    /// Siblings that were written, or would be.
    pub(crate) siblings_written: u64,
    /// Siblings that were left out, for they would have hidden at once.
    pub(crate) siblings_expired: u64,
    /// What `line` counts.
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
    /// Whether what was not told to be written may be there all the same.
    pub(crate) outcome_unknown: bool,
}

impl LineResult {
    /// A line that is none.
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
        // That is so of the sibling that failed, and not of the line.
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

    /// For people, one line.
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
                "; {} of it {} written",
                count(written, "sibling"),
                if written == 1 { "is" } else { "are" }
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

/// Carries a line out.
pub(crate) async fn carry_out(client: Client, mut work: Work, how: ImportOptions) -> LineResult {
    let mut told = LineResult {
        bucket: Some(work.bucket.clone()),
        key: Some(work.key.as_bytes().into()),
        bytes: work.bytes,
        ..LineResult::new(work.line)
    };
    let before = work.siblings.len();
    let now = now_ms();
    work.siblings.retain(|wanted| !wanted.has_expired(now));
    told.siblings_expired = (before - work.siblings.len()) as u64;
    if told.siblings_expired > 0 && work.siblings.iter().all(|wanted| wanted.value.is_none()) {
        return LineResult { result: Fate::Expired, ..told };
    }
    let Some(policy) = policy_of(&client, &work.bucket) else {
        return told.failed(unknown_bucket(&client.map(), &work.bucket));
    };
    let got = match client.get(&work.bucket, &work.key, &how.get).await {
        Ok(got) => got,
        Err(error) => return told.failed(error.into()),
    };
    let keeps_siblings = how.purpose == Purpose::Restore { keeps_siblings: true };
    let decided_as = if keeps_siblings { ConflictPolicy::Siblings } else { policy };
    match how.policy.decide(&got.siblings, &work.siblings, decided_as) {
        Decision::Leave(fate) => LineResult { result: fate, ..told },
        Decision::Write { fate: Fate::Written, .. } if how.absent.leaves(&got) => {
            LineResult { result: Fate::Kept, code: Some("deleted"), ..told }
        }
        Decision::Write { fate: Fate::Completed, .. } if !how.completes(&got, &work.siblings) => {
            LineResult { result: Fate::Kept, ..told }
        }
        Decision::Occupied => told.failed(occupied()),
        Decision::KeepsOne => told.failed(keeps_one(&work.bucket)),
        Decision::Write { which, fate, .. } if how.dry_run => {
            LineResult { result: fate, siblings_written: which.len() as u64, ..told }
        }
        Decision::Write { which, in_place, fate } => {
            let has_history = !got.clock.is_empty();
            let target = Target {
                purpose: how.purpose,
                fate,
                overwrites: how.policy == Policy::Update,
                policy,
                in_place,
                has_history,
                read_ms: now,
            };
            for next in target.writes(&work.siblings, &which) {
                if how.is_interrupted.load(Relaxed) {
                    let error = "it was interrupted between its siblings";
                    return told.failed(Problem::new(Exit::Interrupted, "interrupted", error));
                }
                match write(&client, &work, &next, &got, &how).await {
                    Ok(()) => told.siblings_written += 1,
                    Err(problem) => return told.failed(problem),
                }
            }
            if policy == ConflictPolicy::Lww
                && work.siblings.len() > 1
                && let Err(problem) = check_siblings(&client, &work, &how).await
            {
                return told.failed(problem);
            }
            LineResult { result: fate, ..told }
        }
    }
}

fn policy_of(client: &Client, bucket: &Name) -> Option<ConflictPolicy> {
    client.map().bucket_named(bucket).map(|(_, bucket)| bucket.conflict_policy)
}

/// Writes one version. The only context used is that of the read, so no version of a line replaces another.
async fn write(
    client: &Client,
    work: &Work,
    write: &Write<'_>,
    got: &Got,
    how: &ImportOptions,
) -> Result<(), Problem> {
    let (Work { bucket, key, .. }, value) = (work, write.version.value.clone());
    let options = PutOptions {
        context: write.replaces.then(|| got.context.clone()),
        time_to_live: value.is_some().then(|| time_to_live(write.version.expires_ms, now_ms())),
        ..how.put.clone()
    };
    match (write.origin, value) {
        (Some(origin), value) => _ = client.put_backdated(bucket, key, value, origin, &options).await?,
        (None, Some(value)) => _ = client.put(bucket, key, value, &options).await?,
        (None, None) => {
            let PutOptions { context, w, strict, durability, timeout, .. } = options;
            client.delete(bucket, key, &DeleteOptions { context, w, strict, durability, timeout }).await?;
        }
    }
    Ok(())
}

/// Fails if siblings were written under last-writer-wins, as nodes before 0.3 do: only one of them is left then.
async fn check_siblings(client: &Client, work: &Work, how: &ImportOptions) -> Result<(), Problem> {
    let found = client.get(&work.bucket, &work.key, &how.get).await?.siblings;
    let mut under_lww = found.iter().filter(|found| found.policy == ConflictPolicy::Lww);
    if found.len() < work.siblings.len()
        && under_lww.any(|found| work.siblings.iter().any(|wanted| wanted.is(found)))
    {
        return Err(keeps_one(&work.bucket)
            .because("nodes before 0.3 cannot restore siblings under last-writer-wins"));
    }
    Ok(())
}

fn occupied() -> Problem {
    Problem::new(Exit::Conflict, "occupied", "the key has other values already").try_this(
        "--if-absent leaves such keys alone, --update replaces what they have, --siblings writes beside it",
    )
}

fn keeps_one(bucket: &Name) -> Problem {
    let error = format!("the bucket {bucket} keeps the newest value only, and there would be several");
    Problem::new(Exit::Conflict, "keeps-one", error)
        .try_this("--bucket names another to import into; --update replaces a single value")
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
        assert_eq!(refused(1), "line 7: the key has 64 siblings and may have 64; 1 sibling of it is written");
        assert!(refused(64).ends_with("may have 64; 64 siblings of it are written"));
    }
}
