//! Figures and labels mean the same at every size, and need no help page.

use dynamo_top::input::poller::Response;
use dynamo_top::tui::pane::{NODE_COLUMNS, Pane};
use dynamo_top::tui::widget::table::Sort;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::telemetry::Histogram;
use ratatui::style::Modifier;

use super::reports::{busy, press, replay, with};
use super::{assert_shows, names, play_with};
use crate::fixture::{START_MS, address, empty, frame_of, one_died, screen_of, until};

#[test]
fn percentiles_cover_the_same_minute_at_every_width() {
    let mut app = empty();
    for (seconds, us) in [(0..30, 900_000), (30..35, 50_000), (35..90, 4_000)] {
        play_with(&mut app, seconds, |sample| {
            sample.puts.latencies = Histogram::new(vec![(us, 50)]).unwrap();
        });
    }
    for width in [56, 80, 140, 200] {
        assert_shows(&screen_of(&app, width, 60), &["p50 4.1 ms p99 51 ms"]);
    }
}

#[test]
fn the_objective_line_and_the_markers_are_labelled() {
    for (width, height) in [(80, 24), (120, 40), (200, 60)] {
        let mut app = one_died();
        assert_shows(&screen_of(&app, width, height), &["300 ms", "100 ms", "10 ms", "1 ms"]);
        app.ui.pane = Pane::Latency;
        assert_shows(&screen_of(&app, width, height), &["┄ alert threshold 20 ms", "D down"]);
    }
}

#[test]
fn a_large_screen_has_every_column_and_lists_clients_and_buckets() {
    let mut app = busy();
    for pane in Pane::all() {
        app.ui.pane = pane;
        let screen = screen_of(&app, 200, 60);
        // An ellipsis in the margin only marks further rows.
        assert!(!screen.replace("│…", "").contains('…'), "{screen}");
        if pane == Pane::Nodes {
            assert_shows(&screen, &NODE_COLUMNS.map(|column| column.title));
        }
        if matches!(pane, Pane::Overview | Pane::Nodes) {
            assert_shows(&screen, &["token:shop"]);
        }
        if pane == Pane::Nodes {
            assert_shows(&screen, &["logs 20 2.0M"]);
        }
    }
    assert_shows(
        &press(&mut app, "3j"),
        &["CPU% MEM DISK-USED DISK-FREE", "124 60M 41M 1.0G", "12kB/s read, 3.4MB/s written"],
    );
}

#[test]
fn each_heading_of_the_node_table_is_one_word() {
    assert!(NODE_COLUMNS.iter().all(|column| !column.title.contains(' ')));
}

#[test]
fn one_line_leads_to_the_other_views_and_to_help() {
    let mut app = until(1);
    for pane in Pane::TABS {
        app.ui.pane = pane;
        let screen = screen_of(&app, 80, 24);
        let keys = screen.lines().last().unwrap();
        let back = if pane == Pane::Overview { "2 ring" } else { "1 overview" };
        assert_shows(keys, &[back, ": more", "q quit ? help"]);
    }
}

#[test]
fn the_heat_map_cursor_is_visible_while_history_is_short() {
    let mut app = until(10);
    press(&mut app, "4k");
    let frame = frame_of(&app, 80, 24);
    assert!((0..24).any(|y| frame[(78, y)].modifier.contains(Modifier::REVERSED)));
}

#[test]
fn uptime_sorts_by_duration() {
    let mut app = until(10);
    for (n, uptime_ms) in [(1, 59_000), (2, 7_200_000), (3, 600_000)] {
        let status = with(|status: &mut NodeReport| {
            status.whoami.node = NodeId(n);
            status.uptime_ms = uptime_ms;
        });
        replay(
            &mut app,
            &Response::new(START_MS + 10_060, address(n), Ok(vec![Report::Status(status.into())])),
        );
    }
    let column = NODE_COLUMNS.iter().position(|column| column.title == "UPTIME").unwrap();
    app.ui.sort = Some(Sort { column, descending: true });
    assert_eq!(names(&app), ["node-2", "node-3", "node-1"]);
}
