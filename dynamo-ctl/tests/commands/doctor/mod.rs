//! Triggers every `doctor` finding on a real cluster and checks its summary and evidence. Where possible, it
//! also checks that the suggested command works and that the finding clears after the fix. A finding without
//! a scenario fails the test.
//!
//! | module | scenario |
//! |---|---|
//! | `fixture` | helpers that run `doctor` against a cluster |
//! | `calm` | load, siblings, certificates and clocks, with all members up |
//! | `quorums` | nodes fail and recover |
//! | `change` | the ring changes, and a member's certificate is revoked |
//! | `storage` | blocked tombstone collection, a stale store and corruption |
//! | `integrity` | data directories are removed, and the last copy of data is corrupted |
//! | `zones` | a distant zone is drained, cut off and healed |
//! | `clients`, `maintenance`, `network` | incidents that `dynamo-top` must report too, checked by `incident` |

mod calm;
mod change;
mod clients;
mod fixture;
mod incident;
mod integrity;
mod maintenance;
mod network;
mod quorums;
mod storage;
mod zones;

use std::collections::BTreeSet;

use dynamo_client::findings::Check;

/// Findings without a scenario here, and the reason for each.
const NOT_TRIGGERED: [(Check, &str); 8] = [
    (Check::OwnClock, "it befalls the tool, not the cluster: `calm` looks for it in its own way"),
    (
        Check::Failures,
        "it takes failures in five seconds in a row, which a busy machine cannot promise: the screens of `dynamo-top` have it",
    ),
    (
        Check::AllDown,
        "for `doctor` it is an error, which `quorums` has; the screens of `dynamo-top` have the finding",
    ),
    (
        Check::MixedReplication,
        "it depends on where a cancellation catches an operation: the client's unit tests have it",
    ),
    (Check::Notice, "only `dynamo-top` has it"),
    (Check::Upgrade, "it takes the programs of an earlier release: `releases.rs` has them"),
    (Check::Stranger, "it takes a cluster that nothing else befalls: `moving.rs` has one"),
    (Check::Twin, "so does this one"),
];

/// The lists are reliable, because each scenario fails unless it triggers all the findings in its list.
#[test]
fn every_finding_has_a_scenario() {
    let scenarios = [
        calm::TRIGGERS,
        change::TRIGGERS,
        quorums::TRIGGERS,
        storage::TRIGGERS,
        integrity::TRIGGERS,
        clients::TRIGGERS,
        maintenance::TRIGGERS,
        network::TRIGGERS,
        zones::TRIGGERS,
    ]
    .concat();
    let triggered: BTreeSet<Check> = scenarios.into_iter().collect();
    let excused: BTreeSet<Check> = NOT_TRIGGERED.iter().map(|(code, _)| *code).collect();
    let is_missing = |code: &&Check| !triggered.contains(code) && !excused.contains(code);
    let missing: Vec<&str> = Check::ALL.iter().filter(is_missing).map(|code| code.as_str()).collect();
    assert!(missing.is_empty(), "nobody provokes {missing:?}");
    let needless: Vec<&str> = excused.intersection(&triggered).map(|code| code.as_str()).collect();
    assert!(needless.is_empty(), "these are provoked, and excused all the same: {needless:?}");
}
