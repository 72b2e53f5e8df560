//! Frozen and rewound screens show the cluster as it was then.

use dynamo_top::app::{App, Event};
use dynamo_top::input::poller::Response;
use dynamo_top::model::ring::Mark;
use dynamo_top::tui::keymap::Action;
use dynamo_top::tui::pane::Pane;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::wire::cluster::{PartitionView, Phase, RingView, Status};
use dynamo_types::wire::conflict::{Cause, Conflict, ConflictNote, ConflictsPage};
use dynamo_types::wire::control::Report;

use super::{act, model, names};
use crate::fixture::{self, DEATH_S, START_MS, address, one_died, screen_of, until};

/// Delivers a response from node 1.
fn deliver(app: &mut App, second: u64, report: Report) {
    let at_ms = START_MS + second * 1_000 + 50;
    app.update(Event::Response(Response::new(at_ms, address(1), Ok(vec![report]))));
}

#[test]
fn freeze_and_rewind_apply_to_all_panes() {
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
    assert_eq!(model(&app).head.at_ms, START_MS + 39_000);
    assert_eq!(model(&app).head.up, 3);
    act(&mut app, &[Action::NextMark]);
    assert_eq!(model(&app).head.at_ms, START_MS + 46_000, "just behind the death of node 3");
    assert_eq!(app.ui.message.as_deref(), Some("node-3 went down"));
    act(&mut app, &[Action::Oldest]);
    assert_eq!((model(&app).head.at_ms, model(&app).head.up), (START_MS + 1_000, 3));
}

#[test]
fn heat_map_scale_is_stable_when_rewinding() {
    let past = |app: &mut App| {
        act(app, &[Action::Freeze, Action::JumpBack, Action::JumpBack]);
        model(app).writes.scale
    };
    let mut app = one_died();
    let slow = model(&app);
    app.after_draw(&slow);
    assert_eq!(past(&mut app), slow.writes.scale, "when writes were fast yet, the same rows");
    assert_ne!(past(&mut one_died()), slow.writes.scale, "although fewer would do");
}

#[test]
fn rewinding_shows_outages_when_ownership_is_unknown() {
    let mut app = one_died();
    let mut view = fixture::cluster();
    view.version = 9;
    view.ring_version = 6;
    let answer = Ok(vec![Report::Cluster(Box::new(view))]);
    app.update(Event::Response(Response::new(START_MS + 60_100, address(1), answer)));
    act(&mut app, &[Action::StepBack]);
    let past = model(&app);
    assert_eq!(past.nodes.rows[2].state, "D?");
    assert!(!past.ring.is_known && past.ring.ranges.iter().all(|range| range.mark.is_none()));
    assert!(screen_of(&app, 120, 30).contains("current owners"));
    act(&mut app, &[Action::Live]);
    assert!(model(&app).ring.is_known);
}

#[test]
fn freeze_includes_transfers() {
    let mut app = until(40);
    let deliver = |app: &mut App, second: u64, is_paused: bool, next: Option<u64>| {
        let mut view = fixture::cluster();
        view.limits.is_paused = is_paused;
        let partition = PartitionView {
            owners: vec![NodeId(1), NodeId(2), NodeId(3)],
            next: next.map(|next| vec![NodeId(next)]),
            phase: if next.is_some() { Phase::Joint } else { Phase::Old },
        };
        let ring = RingView { ring_version: 5, partitions: vec![partition; 64] };
        for report in [Report::Cluster(Box::new(view)), Report::Ring(Box::new(ring))] {
            let at_ms = START_MS + second * 1_000 + 50;
            app.update(Event::Response(Response::new(at_ms, address(1), Ok(vec![report]))));
        }
    };
    deliver(&mut app, 40, true, Some(1));
    act(&mut app, &[Action::Freeze]);
    let frozen = model(&app);
    assert!(frozen.moves.is_paused && frozen.ring.ranges[0].mark == Some(Mark::Transfer));
    (40..44).for_each(|second| fixture::play(&mut app, second));
    deliver(&mut app, 44, false, None);
    assert_eq!((model(&app).moves, model(&app).ring), (frozen.moves, frozen.ring));
    act(&mut app, &[Action::Live]);
    assert!(!model(&app).moves.is_paused && model(&app).ring.ranges[0].mark.is_none());
}

#[test]
fn rewinding_shows_removed_nodes() {
    let mut app = until(10);
    let owners = vec![NodeId(1), NodeId(2), NodeId(3)];
    let partition = PartitionView { owners, next: None, phase: Phase::Old };
    deliver(
        &mut app,
        10,
        Report::Ring(Box::new(RingView { ring_version: 5, partitions: vec![partition; 64] })),
    );
    (10..30).for_each(|second| fixture::play(&mut app, second));
    let mut map = fixture::map();
    let mut view = fixture::cluster();
    map.members.remove(&NodeId(3));
    map.replicas = vec![vec![NodeId(1), NodeId(2)]; 64];
    view.version = 8;
    view.ring_version = 6;
    map.version = 8;
    view.nodes[2].status = Status::Left;
    deliver(&mut app, 30, Report::Map(Box::new(map)));
    deliver(&mut app, 30, Report::Cluster(Box::new(view)));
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
fn rewinding_shows_past_sibling_markers() {
    let siblings = |app: &App| {
        let ranges = model(app).ring.ranges;
        ranges.iter().filter(|range| range.mark == Some(Mark::Siblings)).count()
    };
    let mut app = until(20);
    let mut page =
        ConflictsPage { conflicts: vec![conflict("a")], next: None, uncompared: 0, is_masked: false };
    deliver(&mut app, 20, Report::Conflicts(Box::new(page.clone())));
    (20..30).for_each(|second| fixture::play(&mut app, second));
    page.conflicts.push(conflict("b"));
    deliver(&mut app, 30, Report::Conflicts(Box::new(page)));
    (30..35).for_each(|second| fixture::play(&mut app, second));
    assert_eq!(siblings(&app), 2);
    act(&mut app, &[Action::JumpBack]);
    assert_eq!(siblings(&app), 1);
    act(&mut app, &[Action::JumpBack]);
    assert_eq!(siblings(&app), 0);
}

#[test]
fn full_outage_keeps_last_ring_and_renders_as_a_gap() {
    let mut app = until(5);
    (30..35).for_each(|second| fixture::play(&mut app, second));
    let mut view = fixture::cluster();
    view.version = 9;
    view.ring_version = 6;
    deliver(&mut app, 35, Report::Cluster(Box::new(view)));
    act(&mut app, &[Action::JumpBack, Action::StepBack]);
    let past = model(&app);
    assert_eq!((past.head.up, past.head.ring_version, past.head.state_version), (0, Some(5), Some(7)));
    assert_eq!(past.maintenance.hints_total, None);
    act(&mut app, &[Action::Show(Pane::Maintenance)]);
    assert!(screen_of(&app, 80, 24).contains("unknown: no node is reachable"));

    // Narrow enough to hide the last column before the outage.
    act(&mut app, &[Action::Live, Action::Show(Pane::Latency)]);
    let screen = screen_of(&app, 27, 24);
    let gap = app.ui.skin.glyphs.gap();
    assert!(screen.lines().any(|line| line.matches(gap).count() == 15), "{screen}");
}
