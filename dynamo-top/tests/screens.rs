//! Whole screens over sizes, panes, glyphs and colours. `INSTA_UPDATE=always` rewrites the pictures.

#![expect(clippy::unwrap_used, reason = "what fails in a test is a finding")]

mod fixture;
#[path = "screens/reports.rs"]
mod reports;
#[path = "screens/zones.rs"]
mod zones;

use dynamo_top::app::{App, Event};
use dynamo_top::input::poller::Response;
use dynamo_top::model::ring::Mark;
use dynamo_top::model::{EventRow, Latency, Model, Severity};
use dynamo_top::stats::freshness::Freshness;
use dynamo_top::stats::op_kind::OpKind;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::Action;
use dynamo_top::tui::pane::Pane;
use dynamo_top::tui::theme::Depth;
use dynamo_top::view;
use fixture::{BEGAN_MS, DEATH_S, SECOND_DEATH_S, address, empty, one_died, screen_of, until};
use shared::id::{Boot, BucketId, NodeId};
use shared::key::Key;
use shared::wire::cluster::{PartitionView, Phase, RingView, Status};
use shared::wire::conflict::{Cause, Conflict, ConflictNote, ConflictsPage};
use shared::wire::look::{Liveness, Seen};
use shared::wire::telemetry::{Histogram, OtherSample, Packed, Sample};

fn model(app: &App) -> Model {
    Model::of(app, 60)
}

fn act(app: &mut App, actions: &[Action]) {
    for action in actions {
        let model = model(app);
        app.act(*action, &model);
    }
}

/// Of the nodes, as they are ordered.
fn names(app: &App) -> Vec<String> {
    let model = model(app);
    view::nodes::ordered(&model, &app.ui).into_iter().map(|row| row.name.clone()).collect()
}

#[test]
fn the_overview_shows_at_any_size_what_is_wrong() {
    for (width, height) in [(80, 24), (120, 40), (200, 60), (40, 12), (20, 5)] {
        let screen = screen_of(&one_died(), width, height);
        assert!(screen.contains("1 down") || width < 30, "{screen}");
        assert!(screen.lines().any(|line| line.contains("node-3 ") && line.contains(" D?")), "{screen}");
        insta::assert_snapshot!(format!("overview_{width}x{height}"), screen);
    }
}

#[test]
fn every_pane_alone() {
    for pane in Pane::all().filter(|pane| !pane.is_listing()) {
        let mut app = one_died();
        act(&mut app, &[Action::Show(pane), Action::Down]);
        insta::assert_snapshot!(format!("pane_{}", pane.name()), screen_of(&app, 100, 30));
    }
}

#[test]
fn plain_ascii_is_enough() {
    let mut app = one_died();
    app.ui.skin.glyphs = Glyphs::Ascii;
    let screen = screen_of(&app, 80, 24);
    assert!(screen.is_ascii(), "{screen}");
    insta::assert_snapshot!("overview_ascii", screen);
}

/// What the font of a console without graphics has beside ASCII: of code page 437 what is drawn here.
const CONSOLE: &str = "░▒▓█▄▌│─├┤·○♦▲▼►←→↑↓¼½";

#[test]
fn the_font_of_a_console_is_enough() {
    for pane in Pane::all() {
        let mut app = one_died();
        app.ui.skin.glyphs = Glyphs::Console;
        act(&mut app, &[Action::Show(pane), Action::Down]);
        for (width, height) in [(80, 24), (200, 60)] {
            let screen = screen_of(&app, width, height);
            let stranger = screen.chars().find(|letter| !letter.is_ascii() && !CONSOLE.contains(*letter));
            assert_eq!(stranger, None, "{screen}");
        }
    }
}

#[test]
fn colour_says_nothing_that_letters_do_not() {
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
        app.update(Event::Response(Response::new(BEGAN_MS, address(n), answer)));
    }
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("DOWN") && screen.contains("3 down"), "{screen}");
    insta::assert_snapshot!("nobody", screen);
    let command = |app: &App| view::command(&model(app), &app.ui, "dynamo-ctl");
    act(&mut app, &[Action::Down]);
    assert_eq!([&*model(&app).findings[0].command, &*command(&app)], ["dynamo-ctl profile show"; 2]);
    fixture::play(&mut app, 0);
    assert_eq!(command(&app), "dynamo-ctl node show node-1", "the same, now that it has a name");
}

#[test]
fn help_lies_over_everything_and_goes_again() {
    let mut app = one_died();
    let before = screen_of(&app, 80, 24);
    act(&mut app, &[Action::Help]);
    assert!(screen_of(&app, 80, 24).contains("Toggle help"), "{}", screen_of(&app, 80, 24));
    let whole = screen_of(&app, 80, 100);
    assert!(whole.contains("W waiting") && whole.contains("● no quorum"), "{whole}");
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
fn a_node_ages_from_live_over_stale_to_down_and_is_found() {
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
fn a_lost_quorum_is_said_under_the_nodes_that_it_was_lost_with() {
    let app = until(SECOND_DEATH_S + 12);
    let codes: Vec<&str> = model(&app).findings.iter().map(|finding| finding.code).collect();
    assert_eq!(codes[..4], ["down", "no-quorum", "failures", "down"]);
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("   ! 64 of 64 partitions have no quorum: reads and writes fail"), "{screen}");
}

#[test]
fn who_does_not_answer_here_but_others_is_not_missed_in_a_quorum() {
    let mut app = empty();
    for second in 0..12 {
        for mut response in fixture::response(second) {
            if response.from == address(3) {
                response.answer = Some(Err("no response within 2 s".to_owned()));
            }
            app.update(Event::Response(response));
        }
    }
    let codes: Vec<&str> = model(&app).findings.iter().map(|finding| finding.code).collect();
    assert_eq!(codes, ["unreachable", "hot-key", "hot-range"]);
}

#[test]
fn where_all_clocks_seem_wrong_it_is_this_machine_s() {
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
fn nothing_is_said_before_something_is_known() {
    let mut app = empty();
    let row = &model(&app).nodes.rows[0];
    assert_eq!((row.ops_per_s, row.owned_share, row.freshness), (None, None, None));
    assert_eq!(row.state, "??");
    assert!(screen_of(&app, 80, 24).contains("..."));
    // The declared state comes before the first samples, and is of no moment.
    let answer = Ok(Seen::Map(Box::new(fixture::map())));
    app.update(Event::Response(Response::new(BEGAN_MS, address(1), answer)));
    act(&mut app, &[Action::Baseline]);
    assert!(app.baseline.is_none() && app.ui.message.is_some());
    fixture::play(&mut app, 0);
    fixture::play(&mut app, 1);
    act(&mut app, &[Action::Oldest]);
    assert_eq!(model(&app).head.at_ms, BEGAN_MS + 1_000);
    act(&mut app, &[Action::Live]);
    assert_eq!(model(&app).nodes.rows[0].ops_per_s, Some(150.0));
}

#[test]
fn what_is_shown_adds_up() {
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
fn time_stands_for_all_panes_and_goes_on() {
    let mut app = until(DEATH_S);
    act(&mut app, &[Action::Freeze]);
    let frozen = model(&app);
    (DEATH_S..60).for_each(|second| fixture::play(&mut app, second));
    let later = model(&app);
    assert_eq!(later.head.at_ms, frozen.head.at_ms);
    assert_eq!(later.head.up, 3, "then nobody was down yet");
    assert_eq!((&later.reads, &later.ring), (&frozen.reads, &frozen.ring));
    assert!(screen_of(&app, 80, 24).contains("FROZEN 10:00:45"));

    act(&mut app, &[Action::Live]);
    assert_eq!(model(&app).head.up, 2);
    act(&mut app, &[Action::StepBack, Action::JumpBack, Action::JumpBack]);
    assert_eq!(model(&app).head.at_ms, BEGAN_MS + 39_000);
    assert_eq!(model(&app).head.up, 3);
    act(&mut app, &[Action::NextMark]);
    assert_eq!(model(&app).head.at_ms, BEGAN_MS + 46_000, "just behind the death of node 3");
    assert_eq!(app.ui.message.as_deref(), Some("node-3 went down"));
    act(&mut app, &[Action::Oldest]);
    assert_eq!((model(&app).head.at_ms, model(&app).head.up), (BEGAN_MS + 1_000, 3));
}

#[test]
fn rows_of_a_heat_map_stay_where_they_are() {
    let past = |app: &mut App| {
        act(app, &[Action::Freeze, Action::JumpBack, Action::JumpBack]);
        model(app).writes.scale
    };
    let mut app = one_died();
    let slow = model(&app);
    app.drew(&slow);
    assert_eq!(past(&mut app), slow.writes.scale, "when writes were fast yet, the same rows");
    assert_ne!(past(&mut one_died()), slow.writes.scale, "although fewer would do");
}

#[test]
fn acknowledgements_are_of_all_the_time_that_is_shown() {
    let mut app = until(30);
    let writes = model(&app).writes;
    assert!(writes.ranks[0].p50_us < writes.ranks[2].p50_us);
    assert_eq!([writes.ranks[0].count, writes.ranks[2].count], [3 * 30 * 50; 2]);
    // Nobody has been heard for a while, and yet it is told who decided.
    app.update(Event::Ticked { now_ms: BEGAN_MS + 45_000 });
    let idle = model(&app).writes;
    assert_eq!((idle.done_per_s, &idle.ranks), (None, &writes.ranks));
    let shares = |latency: &Latency| -> Vec<(String, f64)> {
        latency.replicas.iter().map(|replica| (replica.name.clone(), replica.decides_share)).collect()
    };
    assert_eq!(shares(&idle), shares(&writes));
}

#[test]
fn a_baseline_is_what_everything_is_compared_with() {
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
fn the_command_is_that_of_what_is_chosen() {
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

/// In these seconds everybody answers here, and each of these observers has given up node 3.
fn without_hearing_node_3(app: &mut App, observers: &[u64]) {
    for second in 10..16 {
        for mut response in fixture::response(second) {
            if let Some(Ok(Seen::Telemetry(page))) = &mut response.answer
                && observers.contains(&page.node.0)
            {
                let mut sample = fixture::sample(page.node.0, second);
                let unheard = OtherSample {
                    node: NodeId(3),
                    liveness: Liveness::Down,
                    since_ms: 2_000,
                    hints: 0,
                    hints_ms: 0,
                    state_version: Some(7),
                };
                sample.state.as_mut().unwrap().noted = vec![unheard];
                page.samples = vec![Packed::new(&sample)];
            }
            app.update(Event::Response(response));
        }
        app.update(Event::Ticked { now_ms: BEGAN_MS + (second + 1) * 1_000 + 50 });
    }
}

#[test]
fn who_answers_here_and_not_to_the_other_members_is_down() {
    let mut app = until(10);
    without_hearing_node_3(&mut app, &[1, 2]);
    let alone = model(&app);
    assert_eq!((alone.head.up, alone.head.down, alone.nodes.rows[2].state.as_str()), (2, 1, "DN"));
    let worst = &alone.findings[0];
    assert_eq!((worst.severity, worst.code), (Severity::Critical, "cut-off"));
    assert_eq!(worst.text, "node-3 responds to this host, but is cut off from its peers");

    let mut app = until(10);
    without_hearing_node_3(&mut app, &[1]);
    let by_one = model(&app);
    assert_eq!((by_one.head.up, by_one.findings[0].severity), (3, Severity::Warning));
    assert_eq!(by_one.findings[0].text, "node-1 has received nothing from node-3; the other direction works");
    assert_eq!(by_one.events[0].text, "became unreachable from node-1");
    fixture::play(&mut app, 16);
    assert_eq!(model(&app).events[0].text, "is reachable again from node-1");
}

#[test]
fn a_filter_leaves_what_has_it_in_its_name() {
    let mut app = one_died();
    app.ui.filter = "NODE-2".into();
    assert_eq!(names(&app), ["node-2"]);
    assert!(screen_of(&app, 80, 24).contains("/NODE-2"));
    act(&mut app, &[Action::Show(Pane::Maintenance)]);
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("  node-2") && !screen.contains("  node-1"), "{screen}");
    act(&mut app, &[Action::Show(Pane::Matrix)]);
    assert!(!screen_of(&app, 80, 24).contains("/NODE-2"), "nothing is left out there");
    act(&mut app, &[Action::Show(Pane::Findings)]);
    app.ui.filter = "quorum".into();
    assert_eq!(view::command(&model(&app), &app.ui, "dynamo-ctl"), "dynamo-ctl health");
    act(&mut app, &[Action::Back]);
    assert_eq!(app.ui.filter, "");
}

#[test]
fn the_past_knows_who_was_down_and_not_who_owned() {
    let mut app = one_died();
    let mut view = fixture::cluster();
    (view.version, view.ring_version) = (9, 6);
    let answer = Ok(Seen::Cluster(Box::new(view)));
    app.update(Event::Response(Response::new(BEGAN_MS + 60_100, address(1), answer)));
    act(&mut app, &[Action::StepBack]);
    let past = model(&app);
    assert_eq!(past.nodes.rows[2].state, "D?");
    assert!(!past.ring.is_known && past.ring.ranges.iter().all(|range| range.mark.is_none()));
    assert!(screen_of(&app, 120, 30).contains("current replicas"));
    act(&mut app, &[Action::Live]);
    assert!(model(&app).ring.is_known);
}

#[test]
fn what_was_under_way_stands_with_everything_else() {
    let mut app = until(40);
    let tell = |app: &mut App, second: u64, is_paused: bool, next: Option<u64>| {
        let mut view = fixture::cluster();
        view.limits.is_paused = is_paused;
        let partition = PartitionView {
            owners: vec![NodeId(1), NodeId(2), NodeId(3)],
            next: next.map(|next| vec![NodeId(next)]),
            phase: if next.is_some() { Phase::Joint } else { Phase::Old },
        };
        let ring = RingView { ring_version: 5, partitions: vec![partition; 64] };
        for seen in [Seen::Cluster(Box::new(view)), Seen::Ring(Box::new(ring))] {
            let at_ms = BEGAN_MS + second * 1_000 + 50;
            app.update(Event::Response(Response::new(at_ms, address(1), Ok(seen))));
        }
    };
    tell(&mut app, 40, true, Some(1));
    act(&mut app, &[Action::Freeze]);
    let frozen = model(&app);
    assert!(frozen.moves.is_paused && frozen.ring.ranges[0].mark == Some(Mark::Transfer));
    (40..44).for_each(|second| fixture::play(&mut app, second));
    tell(&mut app, 44, false, None);
    assert_eq!((model(&app).moves, model(&app).ring), (frozen.moves, frozen.ring));
    act(&mut app, &[Action::Live]);
    assert!(!model(&app).moves.is_paused && model(&app).ring.ranges[0].mark.is_none());
}

#[test]
fn nodes_are_sorted_by_what_is_shown_and_the_worst_comes_first() {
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

/// What one node says of the cluster in a second.
fn tell(app: &mut App, second: u64, seen: Seen) {
    let at_ms = BEGAN_MS + second * 1_000 + 50;
    app.update(Event::Response(Response::new(at_ms, address(1), Ok(seen))));
}

#[test]
fn who_has_left_is_still_there_in_the_past() {
    let mut app = until(10);
    let owners = vec![NodeId(1), NodeId(2), NodeId(3)];
    let partition = PartitionView { owners, next: None, phase: Phase::Old };
    tell(&mut app, 10, Seen::Ring(Box::new(RingView { ring_version: 5, partitions: vec![partition; 64] })));
    (10..30).for_each(|second| fixture::play(&mut app, second));
    let (mut map, mut view) = (fixture::map(), fixture::cluster());
    map.members.remove(&NodeId(3));
    map.replicas = vec![vec![NodeId(1), NodeId(2)]; 64];
    (view.version, view.ring_version, map.version) = (8, 6, 8);
    view.nodes[2].status = Status::Left;
    tell(&mut app, 30, Seen::Map(Box::new(map)));
    tell(&mut app, 30, Seen::Cluster(Box::new(view)));
    (30..40).for_each(|second| fixture::play(&mut app, second));
    assert_eq!(names(&app), ["node-1", "node-2"]);

    act(&mut app, &[Action::JumpBack, Action::JumpBack]);
    let past = model(&app);
    assert_eq!((past.head.nodes, past.head.up), (3, 3));
    assert_eq!((past.ring.partitions_without_quorum, past.ring.partitions_short_of_owners), (0, 0));
    assert_eq!(names(&app), ["node-1", "node-2", "node-3"]);
    assert_eq!(past.nodes.skew, Some(1.0));
}

/// A key with siblings.
fn conflict(key: &str) -> Conflict {
    let note = ConflictNote {
        siblings: 2,
        tombstones: 0,
        bytes: 9,
        since_ms: 1,
        newest_ms: 2,
        cause: Cause::ConcurrentClients,
    };
    Conflict { bucket: BucketId(1), key: Key::new(key.as_bytes().to_vec()).unwrap(), note }
}

#[test]
fn siblings_are_marked_as_they_were() {
    let siblings = |app: &App| {
        let ranges = model(app).ring.ranges;
        ranges.iter().filter(|range| range.mark == Some(Mark::Siblings)).count()
    };
    let mut app = until(20);
    let mut page = ConflictsPage { conflicts: vec![conflict("a")], next: None, uncompared: 0 };
    tell(&mut app, 20, Seen::Conflicts(Box::new(page.clone())));
    (20..30).for_each(|second| fixture::play(&mut app, second));
    page.conflicts.push(conflict("b"));
    tell(&mut app, 30, Seen::Conflicts(Box::new(page)));
    (30..35).for_each(|second| fixture::play(&mut app, second));
    assert_eq!(siblings(&app), 2);
    act(&mut app, &[Action::JumpBack]);
    assert_eq!(siblings(&app), 1);
    act(&mut app, &[Action::JumpBack]);
    assert_eq!(siblings(&app), 0);
}

#[test]
fn an_outage_has_the_ring_that_was_known_then_and_is_a_gap_to_its_end() {
    let mut app = until(5);
    (30..35).for_each(|second| fixture::play(&mut app, second));
    let mut view = fixture::cluster();
    (view.version, view.ring_version) = (9, 6);
    tell(&mut app, 35, Seen::Cluster(Box::new(view)));
    act(&mut app, &[Action::JumpBack, Action::StepBack]);
    let past = model(&app);
    assert_eq!((past.head.up, past.head.ring_version, past.head.state_version), (0, Some(5), Some(7)));
    assert_eq!(past.maintenance.hints_total, None);
    act(&mut app, &[Action::Show(Pane::Maintenance)]);
    assert!(screen_of(&app, 80, 24).contains("unknown: no node is reachable"));

    // Narrow enough that the last good column before the outage is not shown any more.
    act(&mut app, &[Action::Live, Action::Show(Pane::Latency)]);
    let screen = screen_of(&app, 27, 24);
    let gap = app.ui.skin.glyphs.gap();
    assert!(screen.lines().any(|line| line.matches(gap).count() == 15), "{screen}");
}

#[test]
fn a_node_that_starts_over_and_over_has_an_event_each_time() {
    let mut app = empty();
    for second in 0..24 {
        for mut response in fixture::response(second) {
            if let (Some(Ok(Seen::Telemetry(page))), true) =
                (&mut response.answer, response.from == address(2))
            {
                // A life of six seconds, in the first of which it has nothing to say yet.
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
    let started = |event: &&EventRow| event.kind == "start" && event.node.as_deref() == Some("node-2");
    assert_eq!(model.events.iter().filter(started).count(), 4);
}

#[test]
fn the_banner_grows_until_every_cause_has_its_command() {
    for (width, height) in [(80, 24), (120, 40), (200, 60)] {
        let screen = screen_of(&until(SECOND_DEATH_S + 12), width, height);
        for command in ["node show node-2", "node show node-3", "ring owners cart:42 --bucket default"] {
            assert!(screen.contains(&format!("$ dynamo-ctl {command}\n")), "{screen}");
        }
    }
}

#[test]
fn what_happened_is_told_with_the_node_however_narrow() {
    let mut app = one_died();
    act(&mut app, &[Action::Show(Pane::Events)]);
    let screen = screen_of(&app, 40, 12);
    assert!(screen.lines().any(|line| line.contains("down") && line.contains("node-3")), "{screen}");
}

#[test]
fn slow_writes_miss_the_objective() {
    let mut app = one_died();
    for response in fixture::response(60) {
        let Response { at_ms, from, answer: Some(Ok(Seen::Telemetry(mut page))), .. } = response else {
            continue;
        };
        let mut sample = page.unpack().unwrap().remove(0);
        sample.puts.latencies = Histogram::new(vec![(2_100_000, 1_000)]).unwrap();
        page.samples = vec![Packed::new(&sample)];
        app.update(Event::Response(Response::new(at_ms, from, Ok(Seen::Telemetry(page)))));
    }
    let texts: Vec<String> = model(&app).findings.into_iter().map(|finding| finding.text).collect();
    assert!(texts.contains(&"writes p99 2100.0ms, objective 1000ms".to_owned()), "{texts:?}");
}

#[test]
fn a_recorded_rebuild_shows_its_rate_and_limit_until_the_node_is_silent() {
    use shared::wire::background::{BackgroundStatus, Job, JobKind, Limit};

    let mut job = Job::new(JobKind::Rebuild, 12);
    (job.records_per_second, job.remaining_ms) = (Some(900), Some(61_000));
    job.limit = Limit::Maximum { percent: 40 };
    let mut status = BackgroundStatus::new(NodeId(1), "node-1".parse().unwrap());
    status.jobs.push(job);
    let mut response = fixture::response(0).remove(0);
    response.reports.push(shared::wire::control::Report::Background(status));
    let mut app = empty();
    fixture::play(&mut app, 0);
    let line = dynamo_top::input::recording::write(&response);
    app.update(Event::Response(
        dynamo_top::input::recording::read(shared::wire::Protocol::NEWEST, &line).unwrap(),
    ));
    let screen = screen_of(&app, 80, 24);
    assert!(screen.contains("rebuild on node-1: 12 partitions left, 900 records/s, ETA 1m1s"), "{screen}");
    assert!(screen.contains("maximum background share of 40%"), "{screen}");
    app.update(Event::Response(Response::new(response.at_ms, response.from, Err("no answer".into()))));
    assert!(!screen_of(&app, 80, 24).contains("rebuild on"));
}
