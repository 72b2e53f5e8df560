//! Finds the backups whose dates misstate their order because a clock was wrong.

use std::collections::{BTreeMap, BTreeSet};

use super::folder::{BackupDir, Manifest, is_about_file};
use crate::prelude::*;

/// How far a date may be ahead of the machine that reads it.
const AHEAD_MAX_MS: u64 = 5 * 60_000;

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
