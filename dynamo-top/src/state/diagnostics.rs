//! Runs the checks of `dynamo-ctl doctor` on the polled responses, and keeps past findings for rewinding.

use std::cell::OnceCell;
use std::collections::VecDeque;

use dynamo_ops::findings::{Criteria, Diagnosis, Viewpoint};
use dynamo_ops::observe::Collector;

use crate::state::reports::ROUND_MS;

/// The limit on saved findings across all rounds.
const FINDINGS_MAX: usize = 10_000;

/// How long the previous findings stay valid while a member's response is pending.
const FINDINGS_TTL_MS: u64 = 5_000;

/// Current and past findings.
#[derive(Debug, Clone, Default)]
pub struct Diagnostics {
    thresholds: Criteria,
    viewpoint: Viewpoint,
    last_seen_ms: u64,
    round_ms: u64,
    diagnosed_ms: u64,
    current: OnceCell<Option<Vec<Diagnosis>>>,
    past: VecDeque<(u64, Vec<Diagnosis>)>,
}

impl Diagnostics {
    pub fn new(thresholds: Criteria, viewpoint: Viewpoint) -> Self {
        Self { thresholds, viewpoint, ..Self::default() }
    }

    /// Call this before `latest` records a response. Saves the findings if a new round begins.
    pub fn before_change(&mut self, at_ms: u64, latest: &Collector) {
        if at_ms >= self.round_ms + ROUND_MS {
            self.round_ms = at_ms;
            self.archive(latest);
        }
        self.last_seen_ms = at_ms;
        self.current = OnceCell::new();
    }

    /// The current findings, or `None` until all members have responded or failed.
    pub fn current(&self, latest: &Collector) -> Option<&[Diagnosis]> {
        self.diagnose(latest).or_else(|| {
            let last = self.at(u64::MAX)?;
            let is_recent = self.last_seen_ms < self.diagnosed_ms + FINDINGS_TTL_MS;
            is_recent.then_some(last)
        })
    }

    /// The findings at a past time, or `None` if no checks had run.
    pub fn at(&self, at_ms: u64) -> Option<&[Diagnosis]> {
        self.past.iter().rfind(|(since_ms, _)| *since_ms <= at_ms).map(|(_, findings)| findings.as_slice())
    }

    fn diagnose(&self, latest: &Collector) -> Option<&[Diagnosis]> {
        self.current
            .get_or_init(|| latest.diagnose(self.last_seen_ms, &self.thresholds, &self.viewpoint))
            .as_deref()
    }

    fn archive(&mut self, latest: &Collector) {
        let Some(findings) = self.diagnose(latest).map(<[Diagnosis]>::to_vec) else { return };
        self.diagnosed_ms = self.last_seen_ms;
        if self.at(u64::MAX) != Some(&findings) {
            self.past.push_back((self.last_seen_ms, findings));
        }
        while self.past.iter().map(|(_, findings)| findings.len()).sum::<usize>() > FINDINGS_MAX {
            self.past.pop_front();
        }
    }
}
