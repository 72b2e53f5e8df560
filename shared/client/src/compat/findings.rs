//! The subsets of [`Check`], [`Criteria`] and [`Diagnosis`] that release 0.2 had.

#![allow(missing_docs, reason = "documented in the current types")]

use std::fmt;
use std::str::FromStr;

pub use super::facts::Facts;
use crate::findings::checkup::Checkup;
use crate::findings::codes::{NotACode, find_code};
use crate::findings::thresholds::Knob;
use crate::findings::{
    Adjustments, Check, Criteria, Diagnosis, Risk, Severity, Step, Viewpoint, absence, causes,
};
use crate::peer_cache::LastSeen;

macro_rules! codes {
    ($($variant:ident),+) => {
        /// The kind of a [`Finding`]. Superseded by [`Check`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Code { $($variant),+ }

        impl Code {
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            const fn check(self) -> Check {
                match self { $(Self::$variant => Check::$variant),+ }
            }
        }
    };
}

codes! {
    NoQuorum, ShortQuorum, NoOverlap, Down, AllDown, Restarts, Refill, Unreachable, CutOff, Twin,
    EmptyMember, OldState, Refuses, Uncompared, Late, Clock, OwnClock, Drained, NotAdmitted, Stranger,
    Staged, Operation, Paused, Stalled, StalledTransfer, StalledRepair, Hints, ManySiblings, SiblingLimit,
    TruncatedClocks, DamagedRecords, ComparisonOverdue, Quarantine, Reaping, Disk, Skew, HotRange, HotKey,
    SlowReplica, Failures, Objective, Notice, CertificateEnds, AuthorityEnds, AuthorityChange, Upgrade
}

impl Code {
    pub const fn as_str(self) -> &'static str {
        self.check().as_str()
    }

    pub const fn meaning(self) -> &'static str {
        self.check().meaning()
    }

    pub const fn look(self) -> &'static str {
        self.check().look()
    }

    pub const fn mend(self) -> &'static str {
        self.check().mend()
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Code {
    type Err = NotACode;

    fn from_str(name: &str) -> Result<Self, NotACode> {
        find_code(Self::ALL, name)
    }
}

macro_rules! thresholds {
    ($($field:ident),+) => {
        /// The thresholds of release 0.2. Superseded by [`Criteria`].
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct Thresholds { $(pub $field: u64),+ }

        impl Thresholds {
            pub const KNOBS: &'static [Knob] = Criteria::KNOBS.split_at([$(stringify!($field)),+].len()).0;

            pub(super) fn completed_by(&self, rest: &Criteria) -> Criteria {
                convert!(self => Criteria { $($field),+; ..*rest })
            }
        }

        impl From<&Criteria> for Thresholds {
            fn from(criteria: &Criteria) -> Self {
                convert!(criteria => Self { $($field),+ })
            }
        }
    };
}

thresholds! {
    recent_ms, compared_within_ms, clock_difference_ms, late_ms, hints_age_ms, conflicts_least,
    conflicts_share_permille, comparison_intervals_permille, reaping_age_ms, disk_runway_ms, disk_urgent_ms,
    disk_free_permille, disk_trend_ms, skew_permille, skew_least_bytes, hot_range_permille,
    hot_ranges_least, hot_rate, hot_key_permille, slow_permille, slow_least_ms, slow_answers_least,
    objective_ms, certificate_ends_ms, certificate_urgent_ms
}

/// The thresholds of release 0.2. [`Criteria::KNOBS`] has all.
pub const KNOBS: &[Knob] = Thresholds::KNOBS;

impl From<&Thresholds> for Criteria {
    fn from(thresholds: &Thresholds) -> Self {
        thresholds.completed_by(&Self::default())
    }
}

impl Default for Thresholds {
    fn default() -> Self {
        Self::from(&Criteria::default())
    }
}

impl Thresholds {
    pub fn get(&self, name: &str) -> Option<u64> {
        if !KNOBS.iter().any(|knob| knob.name == name) {
            return None;
        }
        Criteria::from(self).get(name)
    }

    #[must_use]
    pub fn with(self, adjustments: &Adjustments) -> Self {
        Self::from(&Criteria::from(&self).with(adjustments))
    }
}

/// A finding of a kind that release 0.2 had. Superseded by [`Diagnosis`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub severity: Severity,
    pub code: Code,
    pub node: Option<String>,
    pub what: String,
    pub evidence: Vec<String>,
    pub advice: &'static str,
    pub command: String,
    pub steps: Vec<Step>,
    pub risk: Option<Risk>,
    pub is_symptom: bool,
    pub since_ms: Option<u64>,
    pub until_ms: Option<u64>,
}

impl Finding {
    pub fn new(severity: Severity, code: Code, what: impl Into<String>, command: impl Into<String>) -> Self {
        Self::with_code(code, Diagnosis::new(severity, code.check(), what, command))
    }

    fn with_code(code: Code, finding: Diagnosis) -> Self {
        convert!(finding => Self { severity, node, what, evidence, advice, command, steps, risk, is_symptom,
            since_ms, until_ms; code })
    }

    pub fn is_past(&self) -> bool {
        self.until_ms.is_some()
    }

    pub fn commands(&self) -> Vec<Step> {
        if self.steps.is_empty() { vec![Step::Ctl(self.command.clone())] } else { self.steps.clone() }
    }

    pub fn calls_down(&self, node: &str) -> bool {
        // This type has no field for it.
        self.code == Code::Down && self.what.starts_with(&format!("{node} is down"))
    }
}

/// The findings that have a [`Code`]: the worst cause first, each followed by its symptoms, and resolved ones
/// last. [`Evidence::diagnose`](crate::findings::Evidence::diagnose) reports all.
pub fn findings(facts: &Facts) -> Vec<Finding> {
    frozen(facts.snapshot().run_rules(&Checkup::default()))
}

/// Keeps the findings that have a [`Code`]. Filters before ordering, so that no symptom loses its cause.
pub(crate) fn frozen(mut findings: Vec<Diagnosis>) -> Vec<Finding> {
    let code = |finding: &Diagnosis| Code::ALL.iter().copied().find(|code| code.check() == finding.code);
    findings.retain(|finding| code(finding).is_some());
    let ordered = causes::ordered(findings).into_iter();
    ordered.filter_map(|finding| Some(Finding::with_code(code(&finding)?, finding))).collect()
}

/// The finding for a cluster in which no member responds.
pub fn nobody(viewpoint: &Viewpoint, now_ms: u64, members: &[LastSeen]) -> Finding {
    Finding::with_code(Code::AllDown, absence::all_down(viewpoint, now_ms, members))
}

/// The member details to cache, for diagnosis when no node responds.
pub fn last_seen(facts: &Facts) -> Vec<LastSeen> {
    facts.snapshot().last_seen()
}
