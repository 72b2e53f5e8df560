//! The rules, by topic. Each reads a [`ClusterSnapshot`] and adds to a list of findings.

pub mod absence;
pub mod authorities;
mod capacity;
mod certificates;
pub(super) mod clock_skew;
pub mod clocks;
mod collection_limit;
mod data;
mod integrity;
mod links;
mod load;
mod maintenance;
mod measured_link;
mod nodes;
mod outages;
mod outliers;
mod past;
mod paths;
mod quorums;
mod releases;
mod replication;
mod requests;
mod self_reports;
mod sibling_limit;
mod slow_clients;
mod slow_replicas;
#[cfg(test)]
mod tests;
mod work;
pub(super) mod zones;

use super::{ClusterSnapshot, Diagnosis, causes};

/// Findings of equal severity keep this order. A rule can read and amend the findings of those before it.
const RULES: &[fn(&ClusterSnapshot, &mut Vec<Diagnosis>)] = &[
    absence::run_checks,
    paths::run_checks,
    links::run_checks,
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
    slow_clients::run_checks,
    certificates::run_checks,
    authorities::run_checks,
    releases::run_checks,
    replication::run_checks,
    maintenance::run_checks,
    self_reports::run_checks,
    collection_limit::run_checks,
    past::run_checks,
    clock_skew::run_checks,
];

#[doc(hidden)]
impl ClusterSnapshot {
    /// The findings: the most severe cause first, each followed by its symptoms, and resolved ones last.
    pub fn diagnose(&self) -> Vec<Diagnosis> {
        causes::ordered(zones::merge(self, self.run_rules()))
    }

    /// The findings before they are merged by zone and grouped by cause.
    pub(crate) fn run_rules(&self) -> Vec<Diagnosis> {
        let mut findings = Vec::new();
        RULES.iter().for_each(|rule| rule(self, &mut findings));
        findings
    }
}

/// Whether `part` is at least `permille` thousandths of `whole`.
fn reaches(part: u64, whole: u64, permille: u64) -> bool {
    u128::from(part) * 1000 >= u128::from(whole) * u128::from(permille)
}
