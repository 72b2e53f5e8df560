//! Runs the checks of `dynamo-ctl doctor` on the polled responses, and keeps past findings for rewinding.

use std::cell::OnceCell;
use std::collections::VecDeque;

use dynamo_client::findings::{Criteria, Diagnosis, Evidence, Viewpoint};

use crate::input::poller::Response;

/// The minimum time between polling rounds. Findings are saved when a new round begins.
const ROUND_MS: u64 = 900;

/// The limit on saved findings across all rounds.
const KEPT_MAX: usize = 10_000;

/// How long the previous findings stay valid while a member's response is pending.
const STANDS_MS: u64 = 5_000;

/// The collected evidence and the findings derived from it.
#[derive(Debug, Clone, Default)]
pub struct Diagnostics {
    thresholds: Criteria,
    viewpoint: Viewpoint,
    evidence: Evidence,
    heard_ms: u64,
    round_ms: u64,
    judged_ms: u64,
    present: OnceCell<Option<Vec<Diagnosis>>>,
    past: VecDeque<(u64, Vec<Diagnosis>)>,
}

impl Diagnostics {
    pub fn new(thresholds: Criteria, viewpoint: Viewpoint) -> Self {
        Self { thresholds, viewpoint, ..Self::default() }
    }

    /// Adds a response to the evidence.
    pub fn ingest(&mut self, response: &Response) {
        if response.at_ms >= self.round_ms + ROUND_MS {
            self.round_ms = response.at_ms;
            self.keep();
        }
        match &response.answer {
            Some(Ok(seen)) => self.evidence.hear(response.at_ms, response.from, seen),
            Some(Err(why)) => self.evidence.miss(response.at_ms, response.from, why),
            None => {}
        }
        for report in &response.reports {
            self.evidence.hear_report(response.at_ms, response.from, report);
        }
        (self.heard_ms, self.present) = (response.at_ms, OnceCell::new());
    }

    /// The current findings, or `None` until all members have responded or failed.
    pub fn present(&self) -> Option<&[Diagnosis]> {
        self.verdict().or_else(|| self.at(u64::MAX).filter(|_| self.heard_ms < self.judged_ms + STANDS_MS))
    }

    /// The findings at a past time, or `None` if no checks had run.
    pub fn at(&self, at_ms: u64) -> Option<&[Diagnosis]> {
        self.past.iter().rfind(|(since_ms, _)| *since_ms <= at_ms).map(|(_, findings)| findings.as_slice())
    }

    fn verdict(&self) -> Option<&[Diagnosis]> {
        self.present
            .get_or_init(|| self.evidence.diagnose(self.heard_ms, &self.thresholds, &self.viewpoint))
            .as_deref()
    }

    fn keep(&mut self) {
        let Some(findings) = self.verdict().map(<[Diagnosis]>::to_vec) else { return };
        self.judged_ms = self.heard_ms;
        if self.at(u64::MAX) != Some(&findings) {
            self.past.push_back((self.heard_ms, findings));
        }
        while self.past.iter().map(|(_, findings)| findings.len()).sum::<usize>() > KEPT_MAX {
            self.past.pop_front();
        }
    }
}
