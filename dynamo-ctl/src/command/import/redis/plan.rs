//! What an import will overwrite and delete, and whether it may. This is settled before the first write.

use super::target::Target;
use crate::app::consent::{announce, confirm_on_tty};
use crate::prelude::*;

/// How the source differs from a bucket.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Differences {
    pub(super) compared: u64,
    pub(super) replaced: u64,
    pub(super) created: u64,
}

/// The plan for one database.
pub(super) struct Step {
    pub(super) target: Target,
    /// The keys that only the cluster has.
    pub(super) deletions: Vec<Key>,
    /// Why applications may have changed the bucket, and what a copy would do to it.
    pub(super) in_use: Option<(String, Differences)>,
}

impl Step {
    /// Why the copy could undo the work of applications.
    fn risk(&self) -> Option<&str> {
        let (reason, differences) = self.in_use.as_ref()?;
        (differences.replaced + differences.created > 0 || !self.deletions.is_empty()).then_some(reason)
    }

    /// A bucket in use that equals the source needs no confirmation, and so must not be written.
    pub(super) fn may_write(&self, assume_yes: bool) -> bool {
        assume_yes || self.in_use.is_none() || self.risk().is_some()
    }

    fn effect(&self) -> String {
        let name = &self.target.bucket.name;
        let database = self.target.database;
        let copy = match &self.in_use {
            _ if !self.target.exists => format!("copy database {database} to the new bucket {name}"),
            None => format!("copy database {database} to bucket {name}, overwriting the keys that differ"),
            Some((_, Differences { replaced, created, .. })) => {
                format!(
                    "overwrite {} of bucket {name} and create {created}, from database {database}",
                    count(*replaced, "key")
                )
            }
        };
        match self.deletions.len() as u64 {
            0 => copy,
            keys => format!("{copy}, and delete {} that the source does not have", count(keys, "key")),
        }
    }
}

/// Refuses to delete over nine tenths of the selected keys of a bucket.
pub(super) fn check_deletions(target: &Target, deleted: u64, selected: u64) -> Result<(), Problem> {
    if deleted * 10 <= selected * 9 {
        return Ok(());
    }
    let name = &target.bucket.name;
    let database = target.database;
    Err(Problem::refused(format!(
        "--delete would remove {deleted} of {} from bucket {name}; nothing was changed",
        count(selected, "key")
    ))
    .because("the source may be the wrong server or have lost its data, and the cluster may have the last copy")
    .with_hint(format!(
        "check the source; to delete the keys anyway, save them with `dynamo-ctl export --bucket {name} --to FILE`, and name the \
         database: redis://HOST:PORT/{database}"
    )))
}

/// Shows the plan, and asks if it deletes keys or changes a bucket that is in use.
pub(super) async fn confirm(
    output: &mut Output,
    cluster: &Name,
    steps: &[Step],
    assume_yes: bool,
) -> Result<(), Problem> {
    for step in steps.iter().filter(|step| step.may_write(assume_yes)) {
        announce(output, cluster, &step.effect());
        step.risk().inspect(|reason| output.note(reason));
    }
    if let Some(reason) = steps.iter().find_map(Step::risk) {
        let question = "the cluster's keys may be newer than the source's; replace them?";
        confirm_on_tty(output, assume_yes, question).await.map_err(|problem| {
            problem.because(reason).with_hint(
                "after the switch-over, an import undoes the applications' writes and deletions; --verify names the keys that \
                 differ; pass --yes only if the source has the current data",
            )
        })
    } else {
        let has_deletions = steps.iter().any(|step| !step.deletions.is_empty());
        confirm_on_tty(output, assume_yes || !has_deletions, "copy and delete these keys?").await
    }
}
