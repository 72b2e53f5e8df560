//! Fails if a finding recommends a change that no test follows, or a command that needs the files of another machine.

use std::fs;
use std::path::Path;

use dynamo_ops::findings::Check;
use dynamo_testkit::corruption::files;

use super::commands::{HOST, change, changes_in_source, quoted, step_change};
use super::fixture::Finding;
use super::{Fixes, SCENARIOS};

/// Advice that tests outside this module follow: their file, their name and what they run.
const ELSEWHERE: [(&str, &str, Fixes); 5] = [
    (
        "commands/authority/recovery.rs",
        "printed_commands_replace_expiring_revoked_and_expired_certificates",
        &[(Check::CertificateEnds, &["cluster prepare", HOST]), (Check::CutOff, &["cluster prepare"])],
    ),
    (
        "commands/lost_nodes/removed_nodes.rs",
        "a_lost_site_with_changes_of_its_own_serves_nothing_until_the_other_stops",
        &[(Check::Diverged, &["export"])],
    ),
    ("operator/rebalance.rs", "hot_range_advice_evens_out_requests", &[(Check::HotRange, &["rebalance"])]),
    ("operator/rebalance.rs", "skew_advice_evens_out_data", &[(Check::Skew, &["rebalance"])]),
    ("../../shared/upgrade-tests/rolling.py", "rolling_upgrade", &[(Check::Upgrade, &["upgrade finish"])]),
];

const EXEMPT: Fixes = &[
    // It is mentioned as the way to undo the fix.
    (Check::Paused, &["transfer pause"]),
    // It is printed only without a cluster file. The test of `cut-off` runs the same commands.
    (Check::CertificateEnds, &["cert issue"]),
];

const HELP: &str = "follow it inside `Fixture::fix`, and add it to the scenario's FIXES";

fn is_tested(code: Check, change: &str) -> bool {
    let lists = SCENARIOS.iter().map(|(_, fixes)| *fixes).chain(ELSEWHERE.map(|(.., fixes)| fixes));
    lists.chain([EXEMPT]).flatten().any(|(tested, changes)| *tested == code && changes.contains(&change))
}

/// Checks a finding as `doctor` printed it.
pub(super) fn assert_tested(found: &Finding) {
    let steps = found.steps.iter().filter_map(|step| step_change(step));
    for change in quoted(&found.advice).chain([&*found.command]).filter_map(change).chain(steps) {
        assert!(is_tested(found.code, &change), "{} recommends {change}: {HELP}", found.code);
    }
}

/// `dynamo-ctl` runs on the workstation. A command that names a path under `node_dirs` works only where all share a file system.
pub(super) fn assert_runs_on_workstation(found: &Finding, node_dirs: &str) {
    let steps = found.steps.iter().filter(|step| step.starts_with("dynamo-ctl ")).map(String::as_str);
    for line in steps.chain([&*found.command]).chain(quoted(&found.advice)) {
        let is_remote = [node_dirs, "/etc/dynamo", "/var/lib/dynamo"].iter().any(|path| line.contains(path));
        assert!(!is_remote, "{} recommends `{line}`, which needs a node's file", found.code);
    }
}

#[test]
fn every_change_that_explain_recommends_is_tested() {
    for &code in Check::ALL {
        for change in quoted(code.mend()).filter_map(change) {
            assert!(is_tested(code, &change), "`explain {code}` recommends {change}: {HELP}");
        }
    }
}

/// Covers the branches that no scenario reaches. A command counts for any finding that its file names.
#[test]
fn every_change_that_a_rule_recommends_is_tested() {
    let rules = Path::new(env!("CARGO_MANIFEST_DIR")).join("../shared/ops/src/findings/rules");
    for file in files(&rules).iter().filter(|file| !file.ends_with("tests.rs")) {
        let source = fs::read_to_string(rules.join(file)).unwrap();
        for change in changes_in_source(&source) {
            let mut codes = Check::ALL.iter().filter(|code| source.contains(&format!("Check::{code:?}")));
            assert!(
                codes.any(|code| is_tested(*code, &change)),
                "{} recommends {change}: {HELP}",
                file.display()
            );
        }
    }
    for file in ["renewal.rs", "deployment.rs"] {
        for change in changes_in_source(&fs::read_to_string(rules.with_file_name(file)).unwrap()) {
            assert!(is_tested(Check::CertificateEnds, &change), "{file} recommends {change}: {HELP}");
        }
    }
}

#[test]
fn the_tests_in_other_files_exist() {
    for (file, test, _) in ELSEWHERE {
        let source = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(file));
        assert!(source.unwrap_or_default().contains(&format!(" {test}(")), "{file} has no {test}");
    }
}
