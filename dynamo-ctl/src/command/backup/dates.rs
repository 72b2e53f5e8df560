//! Dates a new backup, and finds those whose dates misstate their order because a clock was wrong.

use std::collections::{BTreeMap, BTreeSet};

use super::folder::{BackupDir, Manifest, is_about_file};
use crate::prelude::*;

/// A smaller difference from the cluster's time may be network delay.
const SKEW_MAX_MS: u64 = 5_000;
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// How far a date may be ahead of the machine that reads it.
const AHEAD_MAX_MS: u64 = 5 * 60_000;

/// The local clock, corrected if it is far from the median of the members' clocks.
#[derive(Clone, Copy, Default)]
pub(super) struct Clock {
    correction_ms: i64,
}

impl Clock {
    pub(super) async fn of_cluster(app: &App, members: &Members) -> Self {
        if app.check_may_monitor().is_err() {
            return Self::default();
        }
        let answers = members.statuses_of(STATUS_TIMEOUT, |_| true).await;
        let reports = answers.into_iter().filter_map(|(_, answer)| answer.ok());
        let mut times: Vec<_> =
            reports.filter_map(|report| report.is_measured().then_some(report.wall_ms)).collect();
        let local_ms = now_ms();
        // The local clock breaks a tie.
        times.extend(times.len().is_multiple_of(2).then_some(local_ms));
        times.sort_unstable();
        let skew_ms = times.get(times.len() / 2).and_then(|median| median.checked_signed_diff(local_ms));
        Self { correction_ms: skew_ms.filter(|ms| ms.unsigned_abs() > SKEW_MAX_MS).unwrap_or(0) }
    }

    pub(super) fn now_ms(self) -> u64 {
        now_ms().saturating_add_signed(self.correction_ms)
    }
}

/// Why a backup may be older than one with an earlier date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    /// Another backup of its series records that it came later. Only this is certain.
    Followed,
    Future,
    /// A backup removes the digests of the one before it. These are gone, and those of an earlier date are not.
    Overtaken,
}

impl Doubt {
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::Followed => "older than a backup with an earlier date",
            Self::Future => "dated in the future",
            Self::Overtaken => "probably older than a backup with an earlier date",
        }
    }

    pub(super) fn describe(self, id: &str) -> String {
        format!("backup {id} is {}", self.reason())
    }
}

/// The doubtful dates of a directory, by backup id.
pub(super) struct Dates(BTreeMap<String, Doubt>);

impl Dates {
    /// `backups` are in the order of their ids.
    pub(super) fn of(dir: &BackupDir, backups: &[Manifest]) -> Result<Self, Problem> {
        let digests = match dir.names("digests") {
            Err(problem) if !is_about_file(&problem) => return Err(problem),
            names => names.unwrap_or_default(),
        };
        let followed: BTreeSet<_> =
            backups.iter().flat_map(|backup| backup.follows.iter().map(|id| (&backup.scope, id))).collect();
        let has_digests = |backup: &Manifest| backup.digests.values().all(|name| digests.contains(name));
        let tips: BTreeMap<_, _> = backups
            .iter()
            .filter(|backup| !backup.digests.is_empty() && has_digests(backup))
            .map(|backup| (&backup.scope, &backup.id))
            .collect();
        let doubt = |backup: &Manifest| {
            if followed.contains(&(&backup.scope, &backup.id)) {
                Some(Doubt::Followed)
            } else if backup.began_ms > now_ms() + AHEAD_MAX_MS {
                Some(Doubt::Future)
            } else {
                let is_after_tip = tips.get(&backup.scope).is_some_and(|&tip| *tip < backup.id);
                (is_after_tip && !has_digests(backup)).then_some(Doubt::Overtaken)
            }
        };
        Ok(Self(backups.iter().filter_map(|backup| Some((backup.id.clone(), doubt(backup)?))).collect()))
    }

    pub(super) fn doubt(&self, backup: &Manifest) -> Option<Doubt> {
        self.0.get(&backup.id).copied()
    }

    pub(super) fn is_followed(&self, backup: &Manifest) -> bool {
        self.doubt(backup) == Some(Doubt::Followed)
    }

    /// The backup with the latest date that is not known to be wrong.
    pub(super) fn newest<'a>(&self, backups: impl IntoIterator<Item = &'a Manifest>) -> Option<&'a Manifest> {
        backups.into_iter().max_by_key(|backup| (!self.is_followed(backup), &backup.id))
    }
}
