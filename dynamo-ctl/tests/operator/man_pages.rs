//! Checks that the committed man pages and completions are current. `UPDATE=1` regenerates them.

use std::path::{Path, PathBuf};

use dynamo_ctl::{cli, manual};
use dynamo_testkit::generated::{check, compare};

fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join(name)
}

#[test]
fn completions_and_manual_pages_are_fresh() {
    let programs = [
        "dynamo-ctl",
        "dynamo.",
        "dynamo-first-cluster",
        "dynamo-operations",
        "dynamo-sites",
        "dynamo-troubleshooting",
        "dynamo-applications",
        "dynamo-http",
        "dynamo-redis",
        "dynamo-rust",
        "dynamo-migration",
        "dynamo-types",
        "dynamo-upgrade",
        "dynamo-security",
        "dynamo-membership",
        "dynamo-rebalancing",
        "dynamo-conflicts",
        "dynamo-dashboard",
        "dynamo-scripting",
        "dynamo-containers",
        "dynamo-monitoring",
        "dynamo-sizing",
        "dynamo-equivalents",
        "dynamo-storage",
        "dynamo-release-notes",
        "dynamo-authority",
    ];
    compare(&folder("completions"), &programs, &manual::completions());
    compare(&folder("man"), &programs, &cli::man_pages());
}

#[test]
fn every_man_page_and_completion_is_embedded() {
    for (name, carried) in [("man", cli::all_man_pages()), ("completions", manual::all_completions())] {
        let carried: Vec<&str> = carried.iter().map(|page| page.name.as_str()).collect();
        for file in std::fs::read_dir(folder(name)).unwrap() {
            let file = file.unwrap().file_name().into_string().unwrap();
            assert!(carried.contains(&file.as_str()), "{name}/{file} would not be installed");
        }
    }
}

#[test]
#[ignore = "needs mandoc, zsh and fish"]
fn man_pages_and_completions_pass_syntax_checks() {
    check(&cli::man_pages(), &manual::completions());
}
