//! Compares the work per request with `budgets.txt`. Counts, unlike times, are the same in every run.
//!
//! This is a target of its own because it replaces the allocator.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

mod client;
mod cluster;

use std::fs;

use client::Kind;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/budgets/budgets.txt");
const HEADER: &str = "# Work per request on all three nodes, with values of 1 KiB. See shared/docs/internals/contributing.md#budgets.";
const COLUMNS: [&str; 6] =
    ["messages", "message-bytes", "store-reads", "store-writes", "allocations", "allocated-bytes"];

/// Requests per second, to all nodes together.
const LOADS: [(&str, usize); 2] = [("quiet", 20), ("busy", 1000)];
const KINDS: [(&str, Kind); 6] = [
    ("get", Kind::Get),
    ("put", Kind::Put),
    ("forwarded-put", Kind::ForwardedPut),
    ("put-with-context", Kind::PutWithContext),
    ("increment", Kind::Increment),
    ("compare-and-swap", Kind::CompareAndSwap),
];

/// An unrelated change can shift the nodes' random numbers, and so the counts a little.
const OVER: f64 = 1.02;

/// A budget far above its count would hide the next regression.
const STALE: f64 = 0.9;

#[test]
#[expect(clippy::disallowed_methods, reason = "the test writes a file, not the core")]
fn requests_stay_within_their_budgets() {
    let measured = table();
    if std::env::var_os("UPDATE").is_some() {
        fs::write(PATH, &measured).unwrap();
    }
    let violations = violations(&fs::read_to_string(PATH).unwrap(), &measured);
    assert!(
        violations.is_empty(),
        "{}\n\n{measured}\nIf this is intended, run `UPDATE=1 cargo test --workspace --test budgets`. \
         Give the reason for a higher budget in the commit.",
        violations.join("\n")
    );
}

fn table() -> String {
    let line = |name: &str, cells: [String; 6]| {
        format!("{name:<22}{}\n", cells.map(|cell| format!("{cell:>16}")).concat())
    };
    let mut table = format!("{HEADER}\n{}", line("#", COLUMNS.map(str::to_owned)));
    for (name, kind) in KINDS {
        for (load, per_second) in LOADS {
            let (counts, requests) = client::measure(kind, per_second);
            let totals = [
                counts.messages,
                counts.message_bytes,
                counts.store_reads,
                counts.store_writes,
                counts.allocations,
                counts.allocated_bytes,
            ];
            let each = totals.map(|total| f64::from(u32::try_from(total).unwrap()) / f64::from(requests));
            table += &line(&format!("{name}/{load}"), each.map(|count| format!("{count:.2}")));
        }
    }
    table
}

/// Each number of a table, with the names of its row and column.
fn cells(table: &str) -> Vec<(String, f64)> {
    let rows = table.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(' '));
    rows.flat_map(|(row, numbers)| {
        numbers
            .split_whitespace()
            .zip(COLUMNS)
            .map(move |(number, column)| (format!("{row} {column}"), number.parse().unwrap()))
    })
    .collect()
}

fn violations(budgets: &str, measured: &str) -> Vec<String> {
    let budgets = cells(budgets);
    let check = |(name, count): (String, f64)| match budgets.iter().find(|(other, _)| *other == name) {
        None => Some(format!("{name} has no budget")),
        Some((_, budget)) if count > budget * OVER => {
            Some(format!("{name}: {count} is over the budget of {budget}"))
        }
        Some((_, budget)) if count < budget * STALE => {
            Some(format!("{name}: {count} makes the budget of {budget} stale"))
        }
        Some(_) => None,
    };
    cells(measured).into_iter().filter_map(check).collect()
}

#[test]
fn exceeded_stale_and_missing_budgets_fail() {
    assert_eq!(
        violations("get 4 100 3 0", "get 4.1 101 2 0\nput 4"),
        [
            "get messages: 4.1 is over the budget of 4",
            "get store-reads: 2 makes the budget of 3 stale",
            "put messages has no budget"
        ]
    );
}
