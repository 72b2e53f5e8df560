//! Renders whole screens across sizes, panes, glyph sets and colour depths. `INSTA_UPDATE=always` updates the
//! snapshots.

mod comparison;
mod conflicts;
mod glance;
mod labels;
mod load;
mod outliers;
mod ranges;
mod reports;
mod rewind;
mod verdict;
mod zones;

use dynamo_top::app::{App, Event};
use dynamo_top::input::poller::Response;
use dynamo_top::model::{EventRow, Latency, Model, Severity};
use dynamo_top::state::event_log::EntryKind;
use dynamo_top::stats::freshness::Freshness;
use dynamo_top::stats::op_kind::OpKind;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::Action;
use dynamo_top::tui::pane::Pane;
use dynamo_top::tui::theme::Depth;
use dynamo_top::view;
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::control::Report;
use dynamo_types::wire::status::Liveness;
use dynamo_types::wire::telemetry::{Histogram, OtherSample, Packed, Sample};

use crate::fixture::{self, DEATH_S, SECOND_DEATH_S, START_MS, address, empty, one_died, screen_of, until};

fn model(app: &App) -> Model {
    Model::of(app, 60)
}

fn act(app: &mut App, actions: &[Action]) {
    for action in actions {
        let model = model(app);
        app.act(*action, &model);
    }
}

/// Plays these seconds with changed samples.
fn play_with(app: &mut App, seconds: std::ops::Range<u64>, change: impl Fn(&mut Sample)) {
    for mut response in seconds.flat_map(fixture::response) {
        if let Ok([Report::Telemetry(page)]) = response.answer.as_deref_mut() {
            let mut sample = page.unpack().unwrap().remove(0);
            change(&mut sample);
            page.samples = vec![Packed::new(&sample)];
        }
        app.update(Event::Response(response));
    }
}

#[track_caller]
fn assert_shows(screen: &str, texts: &[&str]) {
    let words = screen.replace(['│', '╭', '╮', '╰', '╯'], " ");
    let words = words.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in texts {
        assert!(words.contains(text), "`{text}` is missing:\n{screen}");
    }
}

/// The node names in display order.
fn names(app: &App) -> Vec<String> {
    let model = model(app);
    view::nodes::ordered(&model, &app.ui).into_iter().map(|row| row.name.clone()).collect()
}

#[test]
fn overview_shows_a_down_node_at_every_size() {
    for (width, height) in [(80, 24), (120, 40), (200, 60), (40, 12), (20, 5)] {
        let screen = screen_of(&one_died(), width, height);
        assert!(screen.contains("2 of 3 up") || width < 30, "{screen}");
        assert_shows(&screen, &["node-3 down"]);
        insta::assert_snapshot!(format!("overview_{width}x{height}"), screen);
    }
}

#[test]
fn renders_each_pane() {
    for pane in Pane::all().filter(|pane| !pane.is_listing()) {
        let mut app = one_died();
        act(&mut app, &[Action::Show(pane), Action::Down]);
        insta::assert_snapshot!(format!("pane_{}", pane.name()), screen_of(&app, 100, 30));
    }
}

#[test]
fn ascii_mode_renders_only_ascii() {
    let mut app = one_died();
    app.ui.skin.glyphs = Glyphs::Ascii;
    let screen = screen_of(&app, 80, 24);
    assert!(screen.is_ascii(), "{screen}");
    insta::assert_snapshot!("overview_ascii", screen);
}

/// The non-ASCII characters of code page 437 that the dashboard uses.
const CONSOLE: &str = "░▒▓█▄│─═┌┐└┘├┤·■√▲▼►←→↑↓";

#[test]
fn console_mode_renders_only_cp437() {
    for pane in Pane::all() {
        let mut app = one_died();
        app.ui.skin.glyphs = Glyphs::Console;
        act(&mut app, &[Action::Show(pane), Action::Down]);
        for (width, height) in [(80, 24), (200, 60)] {
            let screen = screen_of(&app, width, height);
            let unsupported = screen.chars().find(|letter| !letter.is_ascii() && !CONSOLE.contains(*letter));
            assert_eq!(unsupported, None, "{screen}");
        }
    }
}

#[test]
fn text_is_the_same_at_every_colour_depth() {
    let with = |depth| {
        let mut app = one_died();
        app.ui.skin.theme.depth = depth;
        screen_of(&app, 80, 24)
    };
    for depth in [Depth::Sixteen, Depth::Indexed, Depth::Truecolor] {
        assert_eq!(with(depth), with(Depth::Mono));
    }
}

#[test]
fn a_cluster_that_is_down_is_shown_as_down() {
    let mut app = empty();
    for n in 1..=3 {
        let answer = Err("connection refused".to_owned());
        app.update(Event::Response(Response::new(START_MS, address(n), answer)));
    }
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("DOWN") && screen.contains("0 of 3 up"), "{screen}");
    insta::assert_snapshot!("nobody", screen);
    let command = |app: &App| view::command(&model(app), &app.ui, "dynamo-ctl");
    act(&mut app, &[Action::Down]);
    assert_eq!([&*model(&app).findings[0].command, &*command(&app)], ["dynamo-ctl profile show"; 2]);
    fixture::play(&mut app, 0);
    assert_eq!(command(&app), "dynamo-ctl node show node-1", "the same, now that it has a name");
}

#[test]
fn help_overlay_opens_and_closes() {
    let mut app = one_died();
    let before = screen_of(&app, 80, 24);
    act(&mut app, &[Action::Help]);
    assert!(screen_of(&app, 80, 24).contains("Toggle help"), "{}", screen_of(&app, 80, 24));
    let whole = screen_of(&app, 80, 100);
    assert!(whole.contains("WAITED-ON") && whole.contains("a range without a quorum"), "{whole}");
    act(&mut app, &[Action::Back]);
    assert_eq!(screen_of(&app, 80, 24), before);
}

#[test]
fn every_size_shows_something_and_none_panics() {
    for pane in Pane::all() {
        let mut app = reports::busy();
        act(&mut app, &[Action::Show(pane)]);
        for width in [1, 5, 20, 79, 300] {
            for height in [1, 2, 5, 10, 100] {
                let screen = screen_of(&app, width, height);
                assert!(screen.chars().any(char::is_alphanumeric) || width < 5, "{width}x{height}\n{screen}");
            }
        }
    }
}

#[test]
fn dead_node_becomes_stale_then_down_with_a_finding() {
    let freshness = |seconds| model(&until(seconds)).nodes.rows[2].freshness;
    assert_eq!(freshness(DEATH_S), Some(Freshness::Live));
    assert_eq!(freshness(DEATH_S + 3), Some(Freshness::Stale));
    assert_eq!(freshness(DEATH_S + 5), Some(Freshness::Down), "as soon as the banner says so");
    let stale = model(&until(DEATH_S + 5));
    assert_eq!(stale.head.gets_per_s, Some(200.0), "what it did before is over");
    assert_eq!(stale.nodes.skew, Some(1.0));
    assert_eq!(freshness(DEATH_S + 12), Some(Freshness::Down));

    let model = model(&one_died());
    let worst = &model.findings[0];
    assert_eq!((worst.severity, worst.code), (Severity::Critical, "down"));
    assert_eq!(worst.command, "dynamo-ctl node show node-3");
    assert!(worst.details.iter().any(|line| line.contains("hints for it")), "{worst:?}");
    assert!(model.findings.iter().any(|finding| finding.code == "short-quorum"), "{:?}", model.findings);
    assert!(
        model.findings.iter().any(|finding| finding.code == "hot-key" && finding.text.contains("cart:42"))
    );
}

#[test]
fn lost_quorum_is_a_symptom_of_down_nodes() {
    let mut app = until(SECOND_DEATH_S + 12);
    let codes: Vec<&str> = model(&app).findings.iter().map(|finding| finding.code).collect();
    assert_eq!(codes[..4], ["down", "no-quorum", "failures", "down"]);
    assert_shows(&screen_of(&app, 80, 24), &["× 256 without quorum"]);
    act(&mut app, &[Action::Show(Pane::Findings)]);
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("   ! 64 of 64 partitions have no quorum: reads and writes fail"), "{screen}");
}

#[test]
fn node_reachable_only_by_peers_counts_towards_quorum() {
    let mut app = empty();
    for second in 0..12 {
        for mut response in fixture::response(second) {
            if response.from == address(3) {
                response.answer = Err("no response within 2 s".to_owned());
            }
            app.update(Event::Response(response));
        }
    }
    let codes: Vec<&str> = model(&app).findings.iter().map(|finding| finding.code).collect();
    assert_eq!(codes, ["unreachable", "hot-key"]);
}

#[test]
fn skew_on_all_nodes_blames_the_local_clock() {
    let mut app = empty();
    for mut response in (0..3).flat_map(fixture::response) {
        response.at_ms += 40_000;
        app.update(Event::Response(response));
    }
    let model = model(&app);
    let of_clocks = model.findings.iter().filter(|finding| finding.code.ends_with("clock"));
    let texts: Vec<&str> = of_clocks.map(|finding| finding.text.as_str()).collect();
    assert_eq!(texts, ["this machine's clock is about 39s ahead"]);
}

#[test]
fn values_are_unknown_before_the_first_sample() {
    let mut app = empty();
    let row = &model(&app).nodes.rows[0];
    assert_eq!((row.ops_per_s, row.owned_share, row.freshness), (None, None, None));
    assert_eq!(row.state, "??");
    assert!(screen_of(&app, 80, 24).contains("..."));
    // Cluster metadata arrives before the first samples and must not start the clock.
    let answer = Ok(vec![Report::Map(Box::new(fixture::map()))]);
    app.update(Event::Response(Response::new(START_MS, address(1), answer)));
    act(&mut app, &[Action::Baseline]);
    assert!(app.baseline.is_none() && app.ui.message.is_some());
    fixture::play(&mut app, 0);
    fixture::play(&mut app, 1);
    act(&mut app, &[Action::Oldest]);
    assert_eq!(model(&app).head.at_ms, START_MS + 1_000);
    act(&mut app, &[Action::Live]);
    assert_eq!(model(&app).nodes.rows[0].ops_per_s, Some(150.0));
}

#[test]
fn model_aggregates_all_nodes() {
    let model = model(&until(30));
    assert_eq!(model.head.gets_per_s, Some(300.0));
    assert_eq!(model.head.quorum, Some([3, 2, 2]));
    let owned: f64 = model.nodes.rows.iter().filter_map(|row| row.owned_share).sum();
    assert!((owned - 3.0).abs() < 1e-9, "every partition has three replicas: {owned}");
    assert_eq!(model.nodes.skew, Some(1.0));
    assert_eq!(model.writes.ranks.len(), 3);
    assert!(model.writes.ranks[1].is_quorum && !model.writes.ranks[0].is_quorum);
    assert_eq!(model.ring.hottest.as_ref().map(|hot| hot.range), Some(77));
    assert!((model.ring.keys[0].ops_per_s - 90.0).abs() < 1e-9, "of three coordinators");
    assert_eq!(model.matrix.reads[0].iter().flatten().count(), 3);
    assert_eq!(model.reads.columns.iter().flatten().count(), 30, "half of the range is not known");
    assert_eq!(model.latency(OpKind::Reads).p50_us.map(|us| us / 100), Some(20));
}

#[test]
fn acknowledgements_cover_the_displayed_range() {
    let mut app = until(30);
    let writes = model(&app).writes;
    assert!(writes.ranks[0].p50_us < writes.ranks[2].p50_us);
    assert_eq!([writes.ranks[0].count, writes.ranks[2].count], [3 * 30 * 50; 2]);
    // Quorum shares remain available after samples stop arriving.
    app.update(Event::Tick { now_ms: START_MS + 45_000 });
    let idle = model(&app).writes;
    assert_eq!((idle.done_per_s, &idle.ranks), (None, &writes.ranks));
    let shares = |latency: &Latency| -> Vec<(String, f64)> {
        latency.replicas.iter().map(|replica| (replica.name.clone(), replica.decides_share)).collect()
    };
    assert_eq!(shares(&idle), shares(&writes));
}

#[test]
fn baseline_can_be_set_and_cleared() {
    let mut app = until(40);
    act(&mut app, &[Action::Baseline]);
    (40..60).for_each(|second| fixture::play(&mut app, second));
    let compared = model(&app);
    assert!(compared.writes.baseline_p99_us < compared.writes.p99_us, "writes have become slow");
    assert_eq!(compared.nodes.rows[0].baseline_ops_per_s, Some(150.0));
    assert!(screen_of(&app, 120, 40).contains("(was "));
    act(&mut app, &[Action::Baseline]);
    assert_eq!(model(&app).writes.baseline_p99_us, None);
}

#[test]
fn command_follows_the_selection() {
    let command = |actions: &[Action]| {
        let mut app = one_died();
        act(&mut app, actions);
        view::command(&model(&app), &app.ui, "dynamo-ctl")
    };
    assert_eq!(command(&[]), "dynamo-ctl status");
    assert_eq!(command(&[Action::Down]), "dynamo-ctl node show node-3", "who is down comes first");
    assert_eq!(command(&[Action::Down, Action::Down]), "dynamo-ctl node show node-1");
    assert_eq!(command(&[Action::Show(Pane::Findings)]), "dynamo-ctl node show node-3");
    assert_eq!(command(&[Action::Show(Pane::Events)]), "dynamo-ctl audit list");
}

/// Plays six seconds in which all nodes respond, but `observers` report node 3 down.
fn report_node_3_down(app: &mut App, observers: &[u64]) {
    for second in 10..16 {
        for mut response in fixture::response(second) {
            if let Ok([Report::Telemetry(page)]) = response.answer.as_deref_mut()
                && observers.contains(&page.node.0)
            {
                let mut sample = fixture::sample(page.node.0, second);
                let down_peer = OtherSample {
                    node: NodeId(3),
                    liveness: Liveness::Down,
                    since_ms: 2_000,
                    hints: 0,
                    hints_ms: 0,
                    state_version: Some(7),
                };
                sample.state.as_mut().unwrap().noted = vec![down_peer];
                page.samples = vec![Packed::new(&sample)];
            }
            app.update(Event::Response(response));
        }
        app.update(Event::Tick { now_ms: START_MS + (second + 1) * 1_000 + 50 });
    }
}

#[test]
fn node_cut_off_from_peers_is_down() {
    let mut app = until(10);
    report_node_3_down(&mut app, &[1, 2]);
    let alone = model(&app);
    assert_eq!((alone.head.up, alone.head.down, alone.nodes.rows[2].state.as_str()), (2, 1, "DN"));
    let worst = &alone.findings[0];
    assert_eq!((worst.severity, worst.code), (Severity::Critical, "cut-off"));
    assert_eq!(worst.text, "node-3 responds to this host, but is cut off from its peers");

    let mut app = until(10);
    report_node_3_down(&mut app, &[1]);
    let by_one = model(&app);
    assert_eq!((by_one.head.up, by_one.findings[0].severity), (3, Severity::Warning));
    assert_eq!(by_one.findings[0].text, "node-1 has received nothing from node-3; the other direction works");
    assert_eq!(by_one.events[0].text, "became unreachable from node-1");
    fixture::play(&mut app, 16);
    assert_eq!(model(&app).events[0].text, "is reachable again from node-1");
}

#[test]
fn filter_matches_names_case_insensitively() {
    let mut app = one_died();
    app.ui.filter = "NODE-2".into();
    assert_eq!(names(&app), ["node-2"]);
    assert!(screen_of(&app, 80, 24).contains("/NODE-2"));
    act(&mut app, &[Action::Show(Pane::Maintenance)]);
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("│ node-2") && !screen.contains("│ node-1"), "{screen}");
    act(&mut app, &[Action::Show(Pane::Matrix)]);
    assert!(!screen_of(&app, 80, 24).contains("/NODE-2"), "nothing is left out there");
    act(&mut app, &[Action::Show(Pane::Findings)]);
    app.ui.filter = "quorum".into();
    assert_eq!(view::command(&model(&app), &app.ui, "dynamo-ctl"), "dynamo-ctl health");
    act(&mut app, &[Action::Back]);
    assert_eq!(app.ui.filter, "");
}

#[test]
fn sorts_nodes_by_visible_columns_worst_first() {
    let mut app = one_died();
    app.ui.columns = vec![0, 1, 5];
    assert_eq!(names(&app), ["node-3", "node-1", "node-2"]);
    let mut sorted = Vec::new();
    for _ in 0..3 {
        act(&mut app, &[Action::Sort]);
        sorted.push((app.ui.sort.map(|sort| sort.column), names(&app)[0].clone()));
    }
    let first = |column, name: &str| (column, name.to_owned());
    assert_eq!(sorted, [first(Some(1), "node-3"), first(Some(5), "node-1"), first(None, "node-3")]);
}

#[test]
fn each_restart_logs_an_event() {
    let mut app = empty();
    for second in 0..24 {
        for mut response in fixture::response(second) {
            if let (Ok([Report::Telemetry(page)]), true) =
                (response.answer.as_deref_mut(), response.from == address(2))
            {
                // Each incarnation lasts six seconds and has no sample in its first.
                page.boot = Boot(second / 6 + 1);
                let sequence = second % 6;
                page.newest = sequence;
                let sample = Sample { sequence, ..fixture::sample(2, second) };
                page.samples = if sequence == 0 { Vec::new() } else { vec![Packed::new(&sample)] };
            }
            app.update(Event::Response(response));
        }
    }
    let model = model(&app);
    let started =
        |event: &&EventRow| event.kind == EntryKind::Start && event.node.as_deref() == Some("node-2");
    assert_eq!(model.events.iter().filter(started).count(), 4);
}

#[test]
fn problems_never_move_the_ring_or_the_charts() {
    for (width, height) in [(80, 24), (120, 36), (200, 60)] {
        let rows = |app: &App| {
            let screen = screen_of(app, width, height);
            ["╭ Ring load", "╭ Write", "p50"]
                .map(|text| screen.lines().position(|line| line.contains(text)).unwrap())
        };
        let broken = until(SECOND_DEATH_S + 12);
        assert_eq!(rows(&broken), rows(&until(10)));
        let screen = screen_of(&broken, width, height);
        let banner = screen.lines().nth(1).unwrap();
        assert!(banner.contains("have no quorum") && banner.contains("dynamo-ctl "), "{screen}");
        assert_shows(&screen, &[" 9: ", " more"]);
    }
    assert_shows(&screen_of(&one_died(), 120, 36), &["$ dynamo-ctl node show node-3"]);
}

#[test]
fn narrow_events_pane_keeps_type_and_node() {
    let mut app = one_died();
    act(&mut app, &[Action::Show(Pane::Events)]);
    let screen = screen_of(&app, 40, 12);
    assert!(screen.lines().any(|line| line.contains("down") && line.contains("node-3")), "{screen}");
}

#[test]
fn slow_writes_miss_the_objective() {
    let mut app = one_died();
    play_with(&mut app, 60..61, |sample| {
        sample.puts.latencies = Histogram::new(vec![(2_100_000, 1_000)]).unwrap();
    });
    let texts: Vec<String> = model(&app).findings.into_iter().map(|finding| finding.text).collect();
    assert!(texts.contains(&"writes p99 2100.0ms, alert threshold 1000ms".to_owned()), "{texts:?}");
}

#[test]
fn a_recorded_rebuild_shows_its_rate_and_limit_until_the_node_is_silent() {
    use dynamo_types::wire::observed::background::{BackgroundStatus, Job, JobKind, Limit};

    let mut job = Job::new(JobKind::Rebuild, 12);
    job.records_per_second = Some(900);
    job.remaining_ms = Some(61_000);
    job.limit = Limit::Maximum { percent: 40 };
    let mut status = BackgroundStatus::new(NodeId(1), "node-1".parse().unwrap());
    status.jobs.push(job);
    let mut response = fixture::response(0).remove(0);
    response.answer.as_mut().unwrap().push(Report::Background(status));
    let mut app = empty();
    fixture::play(&mut app, 0);
    let line = dynamo_top::input::recording::write(&response);
    app.update(Event::Response(
        dynamo_top::input::recording::read(dynamo_types::wire::Protocol::NEWEST, &line).unwrap(),
    ));
    let rebuild =
        ["rebuild on node-1: 12 partitions left, 900 records/s, ETA 1m1s", "maximum background share of 40%"];
    assert_shows(&screen_of(&app, 120, 36), &rebuild);
    app.update(Event::Response(Response::new(response.at_ms, response.from, Err("no answer".into()))));
    assert!(!screen_of(&app, 120, 36).contains("rebuild on"));
}
