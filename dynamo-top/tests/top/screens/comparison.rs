//! What the dashboard makes of the nodes' readings, and of its spare rows.

use dynamo_top::app::App;
use dynamo_top::input::poller::Response;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::observed::evidence::{Evidence, Reading};

use super::reports::{busy, press, replay};
use crate::fixture::{START_MS, address, screen_of};

/// Three nodes with five minutes of readings. `change` applies to the last two minutes of node-3.
fn with_readings(change: fn(&mut Reading)) -> App {
    let mut app = busy();
    for node in 1..=3 {
        let reading = |age: u64| {
            let mut reading = Reading {
                age_ms: age * 5_000,
                cpu_us: 300_000,
                sync_us: 10_000,
                memory_bytes: 900 << 20,
                sent_bytes: 3 << 20,
                requests: 150,
                ..Reading::default()
            };
            if node == 3 && age < 24 {
                change(&mut reading);
            }
            reading
        };
        let evidence =
            Evidence { readings: (0..60).rev().map(reading).collect(), cores: 8, ..Evidence::default() };
        replay(
            &mut app,
            &Response::new(START_MS + 20_100, address(node), Ok(vec![Report::Evidence(evidence.into())])),
        );
    }
    app
}

#[test]
fn a_nodes_detail_says_how_it_differs_and_since_when() {
    let mut app = with_readings(|reading| reading.sync_us = 380_000);
    let first = press(&mut app, "3j\n");
    assert!(first.contains("node-1") && first.contains("settings are like those of its"), "{first}");
    let third = press(&mut app, "ll");
    assert!(
        third.contains("It takes 380.0ms to sync its disk (its peers: 10.0ms; began 2m0s ago)."),
        "{third}"
    );
    insta::assert_snapshot!("detail_80x24", third);
    insta::assert_snapshot!("detail_124x36", screen_of(&app, 124, 36));
}

#[test]
fn a_stall_is_drawn_on_both_charts() {
    let bars = |app: &App| {
        let screen = screen_of(app, 80, 24);
        screen.lines().find(|line| line.contains("100 ms")).unwrap().matches('│').count()
    };
    let calm = bars(&with_readings(|_| ()));
    assert!(bars(&with_readings(|reading| reading.stall_us = 500_000)) >= calm + 2);
}

#[test]
fn a_short_pane_leaves_the_rest_of_a_large_screen_to_the_overview() {
    for keys in ["5", "6", "7", "8", "9", "C", "B", "L", "F", "Z"] {
        let mut app = busy();
        assert!(!press(&mut app, keys).contains("Ring load"), "{keys}");
        let large = screen_of(&app, 200, 60);
        assert!(large.contains("Ring load") && large.contains("Write quorum"), "{keys}:\n{large}");
    }
}
