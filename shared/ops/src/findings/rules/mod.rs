//! The rules, by topic. Each reads a [`ClusterSnapshot`] and adds to a list of findings.

pub mod absence;
mod actions;
pub mod authorities;
mod backups;
mod capacity;
mod certificates;
pub(super) mod changes;
pub(super) mod clock_skew;
pub mod clocks;
mod collection_limit;
mod data;
mod hosts;
mod integrity;
mod latency;
mod load;
mod logs;
mod network;
mod next_start;
mod nodes;
mod outages;
mod past;
mod quorums;
mod recovery;
mod releases;
mod replication;
mod requests;
pub(super) mod restart;
mod sibling_limit;
#[cfg(test)]
mod tests;
mod unanswered;
mod work;
pub(super) mod zones;

use super::checkup::Checkup;
use super::{ClusterSnapshot, Diagnosis, causes};

/// Findings of equal severity keep this order. A rule can read and amend the findings of those before it.
const RULES: &[fn(&ClusterSnapshot, &mut Vec<Diagnosis>)] = &[
    absence::run_checks,
    network::paths::run_checks,
    network::links::run_checks,
    capacity::run_checks,
    nodes::run_checks,
    integrity::losses,
    quorums::run_checks,
    clocks::run_checks,
    work::run_checks,
    data::run_checks,
    requests::errors,
    outages::run_checks,
    load::run_checks,
    network::site_lag::run_checks,
    latency::slow_clients::run_checks,
    latency::target::run_checks,
    latency::explanations::run_checks,
    certificates::run_checks,
    authorities::run_checks,
    releases::run_checks,
    replication::run_checks,
    backups::run_checks,
    collection_limit::run_checks,
    past::run_checks,
    clock_skew::run_checks,
];

impl ClusterSnapshot {
    /// The findings: the most severe cause first, each followed by its symptoms, and resolved ones last.
    pub fn diagnose(&self) -> Vec<Diagnosis> {
        self.diagnose_with(&Checkup::default())
    }

    /// Like [`Self::diagnose`], with what `doctor` has tried.
    pub fn diagnose_with(&self, checkup: &Checkup) -> Vec<Diagnosis> {
        causes::ordered(zones::merge(self, self.run_rules(checkup)))
    }

    /// The findings before they are merged by zone and grouped by cause.
    pub(crate) fn run_rules(&self, checkup: &Checkup) -> Vec<Diagnosis> {
        let mut findings = Vec::new();
        RULES.iter().for_each(|rule| rule(self, &mut findings));
        for rule in [
            actions::run_checks,
            hosts::run_checks,
            next_start::run_checks,
            logs::run_checks,
            unanswered::run_checks,
            network::gateways::run_checks,
            recovery::run_checks,
        ] {
            rule(self, checkup, &mut findings);
        }
        findings
    }
}

/// Whether `part` is at least `permille` thousandths of `whole`.
fn reaches(part: u64, whole: u64, permille: u64) -> bool {
    u128::from(part) * 1000 >= u128::from(whole) * u128::from(permille)
}
