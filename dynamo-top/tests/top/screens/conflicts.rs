//! The conflicts pane and a key's versions.

use dynamo_top::app::{App, Event};
use dynamo_top::input::poller::{Lookup, Response, Version, Versions};
use dynamo_top::input::recording;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::conflict::{Cause, Conflict, ConflictNote, ConflictsPage};
use dynamo_types::wire::control::Report;

use super::reports::{AWKWARD_KEY, press, replay};
use super::{assert_shows, model, play_with};
use crate::fixture::{START_MS, address, until};

fn conflict(key: &[u8], siblings: u32) -> Conflict {
    let note = ConflictNote {
        siblings,
        tombstones: 0,
        bytes: 9,
        since_ms: START_MS,
        newest_ms: START_MS,
        cause: Cause::Split,
    };
    Conflict { bucket: BucketId(1), key: Key::new(key.to_vec()).unwrap(), note }
}

fn page(app: &mut App, node: u64, conflicts: &[Conflict], has_more: bool) {
    let next = if has_more { conflicts.last().map(|last| (last.bucket, last.key.clone())) } else { None };
    let page = ConflictsPage { conflicts: conflicts.to_vec(), next, uncompared: 0, is_masked: false };
    replay(app, &Response::new(app.state.now_ms, address(node), Ok(vec![Report::Conflicts(page.into())])));
}

#[test]
fn a_key_is_listed_once_until_it_is_resolved_and_again_when_rewinding() {
    let mut app = until(10);
    page(&mut app, 1, &[conflict(b"a", 2), conflict(b"b", 2)], false);
    page(&mut app, 2, &[conflict(b"b", 3)], false);
    assert!(!app.poll_targets().focus.conflicts);
    let listed = ["Conflicts 2 in all buckets", "▶default 3 9 10s partition or outage b"];
    assert_shows(&press(&mut app, "F"), &listed);
    assert!(app.poll_targets().focus.conflicts && app.poll_targets().lookup.is_none());
    play_with(&mut app, 10..20, |sample| sample.state.as_mut().unwrap().store.conflicts = 0);
    assert_shows(&press(&mut app, ""), &["no keys with siblings"]);
    assert_shows(&press(&mut app, "<"), &listed);
}

#[test]
fn a_long_index_keeps_the_keys_with_most_siblings() {
    let mut app = until(10);
    play_with(&mut app, 10..11, |sample| sample.state.as_mut().unwrap().store.conflicts = 900);
    let mut all: Vec<_> = (0..900).map(|n| conflict(n.to_string().as_bytes(), 2)).collect();
    all.sort_by_key(|conflict| Token::of(conflict.bucket, &conflict.key));
    all[0].note.siblings = 9;
    all[899].note.siblings = 7;
    page(&mut app, 1, &all[..600], true);
    page(&mut app, 1, &all[600..], false);
    assert_shows(&press(&mut app, "F"), &["500 of about 900", "▶default 9 "]);
    page(&mut app, 1, &all[1..600], true);
    assert_eq!(model(&app).conflicts.unwrap().rows[0].siblings, 7);
}

#[test]
fn versions_stay_text_and_out_of_recordings_and_json() {
    let mut app = until(10);
    page(&mut app, 1, &[conflict(b"other", 3), conflict(AWKWARD_KEY, 2)], false);
    press(&mut app, "F/2J\n\n");
    let Some(Lookup::Versions(key)) = app.poll_targets().lookup else { panic!("no key is read") };
    let version = |preview| Version {
        written_ms: START_MS,
        expires_ms: None,
        coordinator: Some(NodeId(2)),
        preview,
        bytes: 5_000,
        replicas: vec![NodeId(3)],
    };
    let result = Ok(vec![version(Some(b"[\"milk\"]\x1b[2J\xff".to_vec())), version(None)]);
    let empty = Response::new(START_MS + 10_100, address(1), Ok(Vec::new()));
    let response =
        Response { versions: Some(Versions { key, result, changes: Vec::new() }), ..empty.clone() };
    assert_eq!(recording::write(&response), recording::write(&empty));
    app.update(Event::Response(response));
    assert_shows(
        &press(&mut app, "").replace("\\\n", ""),
        &[
            r#"10s node-2 node-3 5.0k ["milk"]\u{1b}[2J\xff..."#,
            "- (tombstone)",
            "$ dynamo-ctl conflict resolve --bucket default --key-encoding hex 611b5b324a0aff",
        ],
    );
    assert!(!serde_json::to_string(&model(&app)).unwrap().contains("milk"));
}
