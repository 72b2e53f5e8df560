//! The verdict counts what clients saw, and is not green while some may suffer uncounted.

use dynamo_top::app::{App, Event};
use dynamo_top::input::poller::Response;
use dynamo_top::tui::theme::{Depth, Role};
use dynamo_types::wire::control::Report;
use dynamo_types::wire::service::{Outcomes, ServiceReport};

use super::{assert_shows, play_with};
use crate::fixture::{DEATH_S, address, empty, frame_of, play, screen_of, until};

const FINE: Outcomes = Outcomes { timely: 1_000, late: 0, failed: 0 };

fn report(app: &mut App, n: u64, report: ServiceReport) {
    let response = Response::new(app.state.now_ms, address(n), Ok(vec![Report::Service(report)]));
    app.update(Event::Response(response));
}

/// Three nodes whose coordinators see only fast successes. `third` is what the clients of node-3 got.
fn serving(seconds: u64, third: ServiceReport) -> App {
    let mut app = until(seconds);
    app.ui.skin.theme.depth = Depth::Truecolor;
    for n in 1..=2 {
        report(&mut app, n, ServiceReport { reads: FINE, writes: FINE, ..ServiceReport::default() });
    }
    report(&mut app, 3, third);
    app
}

/// Whether anything in the header or the write chart is green.
fn is_green(app: &App) -> bool {
    let frame = frame_of(app, 80, 24);
    let mut places = frame.area.positions().filter(|at| at.y == 0 || (at.y >= 16 && at.x < 40));
    places.any(|at| frame[at].fg == app.ui.skin.colour(Role::Good))
}

#[test]
fn refusals_that_no_coordinator_saw_are_misses() {
    assert!(is_green(&serving(10, ServiceReport::default())));
    let writes = Outcomes { failed: 2_000, ..Outcomes::default() };
    let app = serving(10, ServiceReport { writes, ..ServiceReport::default() });
    assert_shows(&screen_of(&app, 80, 24), &["✗ 50.0% within 300 ms", "50% failed", "✓ 100% within 300 ms"]);
    assert!(!is_green(&app));
}

#[test]
fn the_header_and_the_chart_show_requests_that_are_refused_for_lack_of_a_quorum() {
    let writes = Outcomes { failed: 400, ..Outcomes::default() };
    let refusing =
        ServiceReport { writes, present_writes: writes, calm_ms: Some(0), ..ServiceReport::default() };
    let screen = screen_of(&serving(10, refusing), 80, 24);
    assert_shows(&screen, &["0 get/s 80 put/s 80 errors/s"]);
    assert_eq!(screen.matches('×').count(), 1, "{screen}");
}

#[test]
fn a_stalling_node_is_named_in_the_title_and_as_the_slow_one() {
    let app =
        serving(10, ServiceReport { writes: FINE, stalls: 1, calm_ms: Some(0), ..ServiceReport::default() });
    for (width, height) in [(80, 24), (120, 36), (200, 60)] {
        let shown = ["! node-3 stalled", "at most 100% within 300 ms", "node-3 is slow"];
        assert_shows(&screen_of(&app, width, height), &shown);
    }
    assert!(!is_green(&app));
}

#[test]
fn a_silent_node_casts_doubt_only_if_it_had_clients() {
    for (writes, title) in [(FINE, "! node-3 not reporting"), (Outcomes::default(), "✓ 100% within 300 ms")]
    {
        let mut app = serving(DEATH_S, ServiceReport { writes, ..ServiceReport::default() });
        (DEATH_S..DEATH_S + 4).for_each(|second| play(&mut app, second));
        assert_eq!(screen_of(&app, 80, 24).matches(title).count(), 2, "{}", screen_of(&app, 80, 24));
    }
}

#[test]
fn older_nodes_are_judged_by_their_telemetry() {
    let mut app = empty();
    play_with(&mut app, 0..10, |sample| sample.puts.failed = sample.puts.done);
    assert_shows(&screen_of(&app, 80, 24), &["✗ 50.0% within 300 ms", "✓ 100% within 300 ms"]);
}
