//! Triggers every `doctor` finding on a real cluster and checks its summary and evidence. If a finding
//! recommends a change, a scenario makes it and checks that the fault itself goes away. A finding without a
//! scenario, or with untested advice, fails the test.
//!
//! | module | scenario |
//! |---|---|
//! | `fixture` | helpers that run `doctor` against a cluster |
//! | `advice`, `commands`, `guard` | helpers that follow advice, and the check that all of it is tested |
//! | `all_nodes_up` | load, siblings and clocks, with all members up |
//! | `certificates` | certificates and the CA are about to expire |
//! | `lost` | nodes are lost for good, and hosts are reinstalled |
//! | `replication` | the replication factor is too low, and a change of it is cancelled |
//! | `quorums` | nodes fail and recover |
//! | `change` | the ring changes, and a member's certificate is revoked |
//! | `storage` | blocked tombstone collection, a stale store and corruption |
//! | `integrity` | data directories are removed, and the last copy of data is corrupted |
//! | `collections` | a set and a map reach their limits |
//! | `self_reports` | operations fail, and one node lacks a port |
//! | `explanations` | errors and uneven clients are explained by comparison |
//! | `checkup` | faults that only trying reveals |
//! | `starting` | a node cannot start, or starts without DNS |
//! | `zones` | a distant zone is drained, cut off and healed |
//! | `sites` | a site with local quorums is added, retired, cut off and destroyed |
//! | `clients`, `maintenance`, `network` | incidents that `dynamo-top` must report too, checked by `incident` |

mod advice;
mod all_nodes_up;
mod certificates;
mod change;
mod checkup;
mod clients;
mod collections;
mod commands;
mod explanations;
mod fixture;
mod guard;
mod incident;
mod integrity;
mod lost;
mod maintenance;
mod network;
mod quorums;
mod replication;
mod self_reports;
mod sites;
mod starting;
mod storage;
mod zones;

use std::collections::BTreeSet;

use dynamo_ops::findings::Check;

/// Findings, each with the subcommands from its advice that remove the fault.
type Fixes = &'static [(Check, &'static [&'static str])];

/// The lists are reliable, because [`fixture::Fixture::end`] fails unless a scenario has covered its own.
const SCENARIOS: &[(&[Check], Fixes)] = &[
    (all_nodes_up::TRIGGERS, all_nodes_up::FIXES),
    (certificates::TRIGGERS, certificates::FIXES),
    (change::TRIGGERS, change::FIXES),
    (checkup::TRIGGERS, checkup::FIXES),
    (clients::TRIGGERS, clients::FIXES),
    (explanations::TRIGGERS, &[]),
    (integrity::TRIGGERS, integrity::FIXES),
    (lost::TRIGGERS, lost::FIXES),
    (maintenance::TRIGGERS, maintenance::FIXES),
    (quorums::TRIGGERS, quorums::FIXES),
    (replication::TRIGGERS, replication::FIXES),
    (self_reports::TRIGGERS, &[]),
    (collections::TRIGGERS, collections::FIXES),
    (storage::TRIGGERS, storage::FIXES),
    (sites::TRIGGERS, &[]),
    (zones::TRIGGERS, zones::FIXES),
    (network::TRIGGERS, &[]),
    (network::CONGESTION_TRIGGERS, &[]),
    (&[], integrity::READ_ONLY_FIXES),
];

/// Findings without a scenario here, and the reason for each.
const NOT_TRIGGERED: [(Check, &str); 10] = [
    (Check::OwnClock, "it befalls the tool, not the cluster: `all_nodes_up` looks for it in its own way"),
    (
        Check::Failures,
        "it takes failures in five seconds in a row, which a busy machine cannot promise: the screens of `dynamo-top` have it",
    ),
    (
        Check::AllDown,
        "for `doctor` it is an error, which `quorums` has; the screens of `dynamo-top` have the finding",
    ),
    (Check::Notice, "only `dynamo-top` has it"),
    (Check::Upgrade, "it takes the programs of an earlier release: `rolling.py` has them"),
    (Check::Twin, "it takes a cluster that nothing else befalls: `moving.rs` has one"),
    (Check::Diverged, "it takes a cluster that is bootstrapped twice: `lost_nodes` has one"),
    (Check::HostResources, "a cluster on loopback is exempt: the `hosts` suite has real ones"),
    (Check::HotRange, "it takes more nodes than replicas: `rebalance.rs` has them"),
    (Check::Skew, "so does this one"),
];

#[test]
fn every_finding_has_a_scenario() {
    let triggered: BTreeSet<Check> = SCENARIOS.iter().flat_map(|(codes, _)| *codes).copied().collect();
    let excused: BTreeSet<Check> = NOT_TRIGGERED.iter().map(|(code, _)| *code).collect();
    let is_missing = |code: &&Check| !triggered.contains(code) && !excused.contains(code);
    let missing: Vec<&str> = Check::ALL.iter().filter(is_missing).map(|code| code.as_str()).collect();
    assert!(missing.is_empty(), "nobody provokes {missing:?}");
    let needless: Vec<&str> = excused.intersection(&triggered).map(|code| code.as_str()).collect();
    assert!(needless.is_empty(), "these are provoked, and excused all the same: {needless:?}");
}
