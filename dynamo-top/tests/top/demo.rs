//! The built-in recordings open, show their intended incidents and render deterministically. After
//! re-recording, `INSTA_UPDATE=always` updates the snapshots.

use std::fs;

use dynamo_top::app::{App, Event};
use dynamo_top::input::demo::Demo;
use dynamo_top::input::replay::Replay;
use dynamo_top::model::Model;
use dynamo_top::model::ring::Mark;
use dynamo_top::state::event_log::EntryKind;
use dynamo_top::stats::freshness::Freshness;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::Action;
use dynamo_top::tui::pane::Pane;
use dynamo_top::tui::theme::Depth;

use crate::fixture::{self, screen_of};
use crate::svg;

/// Steps through a demo one second at a time.
struct Playback {
    replay: Replay,
    app: App,
    now_ms: u64,
}

impl Playback {
    fn new() -> Self {
        Self::of(Demo::Tour)
    }

    fn of(demo: Demo) -> Self {
        let replay = demo.open().unwrap();
        let mut app = fixture::empty();
        app.settings.viewpoint = replay.header().viewpoint();
        app.settings.is_replay = true;
        app.settings.demo = Some(demo);
        app.reset(&replay.header().addresses);
        let now_ms = replay.next_ms().unwrap();
        Self { replay, app, now_ms }
    }

    /// Plays until the predicate holds. Returns false if the recording ends first.
    fn until(&mut self, mut predicate: impl FnMut(&App, &Model) -> bool) -> bool {
        while self.replay.next_ms().is_some() {
            self.now_ms += 1_000;
            while let Some(response) = self.replay.take_until(self.now_ms) {
                self.app.update(Event::Response(response));
            }
            self.app.update(Event::Tick { now_ms: self.now_ms });
            let model = Model::of(&self.app, 60);
            if predicate(&self.app, &model) {
                return true;
            }
        }
        false
    }
}

fn happened(app: &App, kind: EntryKind) -> bool {
    app.state.event_log.between(0, u64::MAX).any(|entry| entry.kind == kind)
}

fn snapshots(play: &mut Playback, name: &str, sizes: &[(u16, u16)], panes: &[Pane]) {
    for (width, height) in sizes {
        play.app.ui.pane = Pane::Overview;
        insta::assert_snapshot!(format!("{name}_{width}x{height}"), screen_of(&play.app, *width, *height));
    }
    for pane in panes {
        play.app.ui.pane = *pane;
        insta::assert_snapshot!(format!("{name}_{}", pane.name()), screen_of(&play.app, 100, 30));
    }
    play.app.ui.pane = Pane::Overview;
}

#[test]
fn tour_shows_join_hot_key_crash_and_recovery() {
    let mut play = Playback::new();
    let moves = |_: &App, model: &Model| {
        let count = |mark| model.ring.ranges.iter().filter(|range| range.mark == Some(mark)).count();
        count(Mark::Transfer) > 0 && model.moves.transfers.iter().any(|transfer| transfer.bytes > 0)
    };
    assert!(play.until(moves));
    snapshots(&mut play, "moving", &[(80, 24), (120, 40), (200, 60)], &[Pane::Moves]);

    let is_hot = |_: &App, model: &Model| model.ring.hottest.is_some();
    assert!(play.until(is_hot));
    snapshots(&mut play, "hot", &[(80, 24)], &[Pane::Ring]);

    let is_dead = |app: &App, model: &Model| {
        happened(app, EntryKind::Down)
            && model.nodes.rows.iter().any(|row| row.freshness == Some(Freshness::Down))
    };
    assert!(play.until(is_dead));
    snapshots(&mut play, "dead", &[(80, 24), (120, 40), (200, 60)], &[Pane::Findings, Pane::Events]);

    let is_back = |app: &App, model: &Model| {
        happened(app, EntryKind::Up)
            && model.nodes.rows.iter().all(|row| row.freshness == Some(Freshness::Live))
    };
    assert!(play.until(is_back));
    play.until(|_, _| false);
    assert!(play.replay.failure().is_none());
    snapshots(&mut play, "end", &[(80, 24)], &[Pane::Latency]);
    let screen = screen_of(&play.app, 80, 24);
    assert!(screen.contains("DEMO") && screen.contains("REPLAY"), "{screen}");
}

#[test]
fn tour_contains_no_local_paths() {
    let mut replay = Demo::Tour.open().unwrap();
    let mut response = Vec::new();
    while let Some(one) = replay.take_until(u64::MAX) {
        response.push(format!("{one:?}"));
    }
    assert!(response.len() > 100);
    for place in ["/home", "/root", "/tmp", "/work", "/var"] {
        assert_eq!(response.iter().find(|one| one.contains(place)), None);
    }
}

/// `UPDATE=1` regenerates both.
#[test]
fn the_readme_and_the_guide_show_a_screen_of_the_tour() {
    let mut play = Playback::new();
    play.app.ui.skin.theme.depth = Depth::Truecolor;
    play.app.ui.skin.glyphs = Glyphs::Braille;
    assert!(play.until(|_, model| model.ring.busiest.iter().filter(|busy| busy.is_spike).count() >= 3));
    // The rates of the hot keys settle.
    for _ in 0..9 {
        play.until(|_, _| true);
    }
    let picture_path = concat!(env!("CARGO_MANIFEST_DIR"), "/demo/overview.svg");
    let guide_path = concat!(env!("CARGO_MANIFEST_DIR"), "/../shared/docs/guides/dashboard.md");
    let guide = fs::read_to_string(guide_path).unwrap();
    let (before, rest) = guide.split_once("```text\n").unwrap();
    let (_, after) = rest.split_once("```\n").unwrap();
    let guide = format!("{before}```text\n{}```\n{after}", screen_of(&play.app, 80, 24));
    for (path, contents) in
        [(picture_path, svg::render(&fixture::frame_of(&play.app, 124, 36))), (guide_path, guide)]
    {
        if std::env::var_os("UPDATE").is_some() {
            fs::write(path, &contents).unwrap();
        }
        assert!(fs::read_to_string(path).unwrap() == contents, "UPDATE=1 draws {path} again");
    }
}

#[test]
fn a_recording_lists_conflicts_but_has_no_values() {
    let mut play = Playback::of(Demo::Siblings);
    play.app.ui.pane = Pane::Conflicts;
    assert!(play.until(|_, model| model.conflicts.as_ref().is_some_and(|found| !found.rows.is_empty())));
    play.app.act(Action::Open, &Model::of(&play.app, 60));
    let screen = screen_of(&play.app, 80, 24);
    assert!(screen.contains("recordings contain no values") && screen.contains("Resolve"), "{screen}");
}

/// For each drill: the expected sequence of top findings, and the codes of all legitimate root causes.
const DRILLS: [(Demo, &[&str], &str); 10] = [
    (
        Demo::Killed,
        &["node-4 has not responded", "node-4 is down", "was restarted at"],
        "down restarts uncompared",
    ),
    (Demo::Frozen, &["node-3 has not responded", "node-3 stalled from"], "down late"),
    (Demo::Cut, &["node-3 has received nothing from node-1"], "cut-off"),
    (Demo::FullDisk, &["MiB free, 1.0GiB required", "node-2 rejected writes from"], "refuses"),
    (Demo::HotKey, &["`hot:cart:0` in default receives "], "hot-key"),
    (Demo::SlowDisk, &["the disk of node-1 is slow", "the disk of node-1 was slow"], "slow-replica"),
    (Demo::Certificate, &["node-4 expires in", "node-4 expired"], "certificate-ends restarts uncompared"),
    (
        Demo::StuckTransfer,
        &["node-5 is down", "is running", "node-2 is down"],
        "not-admitted staged operation down late",
    ),
    (Demo::Siblings, &["has 32 siblings (limit 64)", "has 64 siblings (limit 64)"], "sibling-limit"),
    (
        Demo::OldCopy,
        &["shut down cleanly", "with an old copy", "with an empty store"],
        "down restarts uncompared refill",
    ),
];

#[test]
fn drills_show_the_root_cause_first_without_false_findings() {
    for (demo, firsts, true_codes) in DRILLS {
        let mut play = Playback::of(demo);
        let mut firsts = firsts.iter().peekable();
        let mut is_over = false;
        play.until(|app, model| {
            for cause in model.findings.iter().filter(|finding| !finding.symptom) {
                assert!(true_codes.split(' ').any(|code| code == cause.code), "{demo:?}: {cause:?}");
            }
            let called_down = model
                .findings
                .iter()
                .filter(|finding| finding.code == "down" && finding.text.contains(" is down"));
            assert!(model.head.down >= called_down.count(), "{demo:?}: the header contradicts the banner");
            if let Some(first) = model.findings.first()
                && firsts.next_if(|words| first.text.contains(**words)).is_some()
                && first.severity != dynamo_top::model::Severity::Note
            {
                let mut app = app.clone();
                app.ui.pane = Pane::Findings;
                let pasted = screen_of(&app, 80, 24).replace("\\\n", "");
                assert!(first.steps.iter().all(|step| pasted.contains(step)), "{demo:?}: {pasted}");
            }
            is_over = model.findings.iter().all(|finding| finding.until_ms.is_some());
            false
        });
        assert_eq!((firsts.next(), is_over), (None, true), "{demo:?}");
    }
}
