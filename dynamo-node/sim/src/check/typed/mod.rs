//! Checks a key of the typed workload against what its usage guarantees (rule P18).

mod exact;
mod late;
mod lock;
mod merged;
mod model;
mod races;
mod sliding;
mod step;

use std::collections::BTreeMap;

use dynamo_types::wire::update::{Contents, Version};

use super::{Check, RunConditions, Violation};
use crate::clock::EPOCH_MS;
use crate::coverage::Coverage;
use crate::typed::element::backup;
use crate::typed::{Command, Entry, KeyHistory, Response, Usage};
use crate::world::RowLosses;

pub(crate) use races::check_races;

/// The events of a run that limit the guarantees. Times are in microseconds.
#[derive(Debug)]
pub(crate) struct Limits {
    pub(crate) conditions: RunConditions,
    /// While a copy of the key is missing, the owner that two quorums share may lack a write.
    pub(crate) losses: RowLosses,
    /// When it lost too many copies at once.
    pub(crate) beyond_repair_us: u64,
    /// When the guarantees of consensus ended.
    pub(crate) void_us: u64,
    /// From when the error of the clocks has no bound.
    pub(crate) clock_jumped_us: u64,
    /// That bound until then.
    pub(crate) skew_ms: u64,
    /// Whether rule P21 applied throughout. A single site resets a counter that is taken.
    pub(crate) always_had_sites: bool,
}

/// A failed check, when it failed, and why.
type Finding = Option<(Check, u64, String)>;

impl Limits {
    fn is_excused(&self, entry: &Entry) -> bool {
        entry.ended_us > self.beyond_repair_us || self.losses.may_hide_writes(entry.began_us, entry.ended_us)
    }

    /// Whether a request must have seen an earlier write, because their quorums share an owner.
    fn precedes(&self, write: &Entry, later: &Entry) -> bool {
        let RunConditions { n, quorum_min, .. } = self.conditions;
        // A put learns of what its replicas hold when they acknowledge it (rule P5).
        let asked =
            if matches!(later.command, Command::Put { .. }) { later.quorums.w } else { later.quorums.r };
        let least = quorum_min.min(n / 2 + 1);
        write.ended_us < later.began_us
            && write.site == later.site
            && !self.is_excused(write)
            && !self.is_excused(later)
            && write.quorums.w > self.losses.copies(write.began_us, later.ended_us)
            && write.quorums.is_strict
            && later.quorums.is_strict
            && write.quorums.w + asked > n
            && write.quorums.w.min(asked) >= least
    }

    /// Whether a read must see a write: their quorums overlap, or the read is final and more disks had the
    /// write than lost data.
    fn must_be_visible(&self, write: &Entry, read: &Entry) -> bool {
        let RunConditions { wiped, disks_wiped, .. } = self.conditions;
        let lost = if write.quorums.is_strict { wiped } else { disks_wiped };
        let lost = if self.beyond_repair_us < u64::MAX {
            lost
        } else {
            lost.min(self.losses.copies(write.began_us, u64::MAX))
        };
        let lasts = write.ended_us < read.began_us && write.quorums.w > lost;
        (read.is_final && lasts) || self.precedes(write, read)
    }
}

/// The earliest and latest wall time of a deadline, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Deadline {
    earliest_ms: u64,
    latest_ms: u64,
}

impl Deadline {
    /// A TTL starts at some time during its request.
    fn of(entry: &Entry, ttl_ms: u64) -> Self {
        Self { earliest_ms: wall_ms(entry.began_us) + ttl_ms, latest_ms: wall_ms(entry.ended_us) + ttl_ms }
    }

    fn may_have_passed(self, at_us: u64) -> bool {
        self.earliest_ms <= wall_ms(at_us)
    }

    fn has_passed(self, at_us: u64) -> bool {
        self.latest_ms <= wall_ms(at_us)
    }
}

fn wall_ms(at_us: u64) -> u64 {
    EPOCH_MS + at_us / 1_000
}

pub(crate) fn check(history: &KeyHistory, limits: &Limits, coverage: &mut Coverage) -> Vec<Violation> {
    let KeyHistory { row, usage, shape, entries } = history;
    let uses_consensus = *usage == Usage::Linearizable || entries.iter().any(Entry::is_conditional);
    let mut entries = until(entries, if uses_consensus { limits.void_us } else { u64::MAX });
    let repeated = repeated_version(&entries);
    entries.iter().for_each(|entry| coverage.count(coverage_label(entry)));
    if matches!(usage, Usage::Sequential | Usage::Sliding) {
        entries = exact::while_sequential(&entries, limits);
    }
    let is_checked = |entry: &&Entry| {
        entry.is_acknowledged() && (*usage == Usage::Linearizable || !limits.is_excused(entry))
    };
    let all = history.entries.iter().filter(|entry| entry.is_acknowledged()).count();
    coverage.add_operations(all, entries.iter().filter(is_checked).count());
    let mut findings = match usage {
        Usage::Edits | Usage::Resets | Usage::Cart | Usage::Window => {
            merged::check(&entries, limits, coverage)
        }
        Usage::Restore => vec![differs_from_backup(&entries, &backup(*shape), limits, coverage)],
        Usage::Lock => vec![lock::check(&entries, limits, coverage)],
        Usage::Sliding => vec![sliding::check(&entries, limits, coverage)],
        Usage::Sequential => vec![exact::check_sequential(&entries, limits, coverage)],
        Usage::Linearizable => vec![exact::check_linearizable(&entries, limits, coverage)],
    };
    findings.push(repeated);
    let violation = |(check, at_us, message)| Violation {
        check,
        at_us,
        message: format!("{} ({usage:?}, {shape:?}): {message}", row.key()),
    };
    findings.into_iter().flatten().map(violation).collect()
}

/// The history as it was at a time.
fn until(entries: &[Entry], end_us: u64) -> Vec<Entry> {
    let mut entries: Vec<Entry> = entries.iter().filter(|entry| entry.began_us < end_us).cloned().collect();
    for entry in entries.iter_mut().filter(|entry| entry.ended_us >= end_us) {
        entry.response = Response::Unknown;
        entry.ended_us = u64::MAX;
    }
    entries
}

fn coverage_label(entry: &Entry) -> &'static str {
    match (&entry.command, &entry.response) {
        (Command::Get, _) => "typed key read",
        (Command::Put { .. }, _) => "typed key reset by a plain write",
        (Command::Update { is_convergent: false, .. }, _) => "typed key updated by consensus",
        (_, Response::Unknown) => "convergent update had an unknown outcome",
        (_, Response::Refused) => "convergent update refused",
        _ => "convergent update applied",
    }
}

/// An ETag stands for one value.
fn repeated_version(entries: &[Entry]) -> Finding {
    let mut known = BTreeMap::new();
    entries.iter().find_map(|entry| {
        let got = entry.got()?;
        let contents = Contents::of(&got.siblings);
        let first = known.entry(Version::of(got).to_string()).or_insert_with(|| contents.clone());
        let message = || format!("one version names {first:?} and {contents:?}");
        (*first != contents).then(|| (Check::UniqueVersions, entry.ended_us, message()))
    })
}

/// Once a restore is acknowledged, the key equals the backup, however many others ran before, beside or after it.
fn differs_from_backup(
    entries: &[Entry],
    saved: &Contents,
    limits: &Limits,
    coverage: &mut Coverage,
) -> Finding {
    let (first, rest) = entries.split_first()?;
    let is_restore = |entry: &&Entry| matches!(entry.response, Response::Written | Response::Updated(_));
    let restores: Vec<&Entry> =
        rest.iter().filter(is_restore).filter(|one| limits.precedes(first, one)).collect();
    coverage.add("typed key restored twice", (restores.len() > 1).into());
    rest.iter().enumerate().find_map(|(position, read)| {
        let found = Contents::of(&read.got()?.siblings);
        restores.iter().find(|restore| limits.must_be_visible(restore, read))?;
        coverage.count("restored key compared with its backup");
        let message = || format!("request {} found {found:?} after a restore of {saved:?}", position + 1);
        (found != *saved).then(|| (Check::Restore, read.ended_us, message()))
    })
}
