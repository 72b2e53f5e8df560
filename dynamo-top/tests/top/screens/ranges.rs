//! From the ring to a range's partitions, owners and keys.

use dynamo_top::input::poller::Response;
use dynamo_types::id::NodeId;
use dynamo_types::token::Partitions;
use dynamo_types::wire::control::Report;

use super::reports::{press, replay};
use super::{assert_shows, play_with};
use crate::fixture::{self, START_MS, address};

#[test]
fn every_hot_range_is_listed_and_can_be_opened() {
    let mut app = fixture::empty();
    play_with(&mut app, 0..10, |sample| sample.ranges[200..207].iter_mut().for_each(|range| range.gets = 10));
    assert_shows(&press(&mut app, "2"), &["Range 77 on node-1 node-2 node-3", "▶ 1 77 ", " 8 206 "]);
    let hottest = ["Range 77 ", "19 node-1 node-2 node-3 ok", "default cart:42 90", "dynamo-ctl rebalance"];
    assert_shows(&press(&mut app, "2\n"), &hottest);
    assert_shows(&press(&mut app, "n"), &["Range 200 ", "50 node-1", "none among the 20 hottest"]);
    assert_shows(&press(&mut app, "nnnnnnn"), &hottest);
    assert_shows(&press(&mut app, "\x1bl"), &["Ring load", "Range 78 on"]);
}

#[test]
fn load_on_a_single_range_is_not_called_even() {
    let mut app = fixture::empty();
    play_with(&mut app, 0..10, |sample| sample.ranges.truncate(1));
    assert_shows(&press(&mut app, ""), &["1 0 100%"]);
}

#[test]
fn up_and_down_step_through_the_busiest_ranges() {
    let mut app = fixture::empty();
    play_with(&mut app, 0..10, |sample| sample.ranges[200].gets = 20);
    assert_shows(&press(&mut app, "2j"), &["Range 200 on"]);
    assert_shows(&press(&mut app, "k"), &["Range 77 on"]);
}

#[test]
fn selecting_a_node_marks_its_ranges_until_escape() {
    let mut app = fixture::until(10);
    let mut map = fixture::map();
    map.version = 8;
    map.replicas[16..].fill(vec![NodeId(2), NodeId(3)]);
    replay(&mut app, &Response::new(START_MS + 10_060, address(1), Ok(vec![Report::Map(map.into())])));
    assert_shows(&press(&mut app, "j"), &["64 ranges on node-1"]);
    let ring = super::model(&app).ring;
    assert!(ring.ranges.iter().enumerate().all(|(at, range)| range.is_on_selected_node == (at < 64)));
    assert!(!press(&mut app, "\x1b").contains("ranges on"));
}

#[test]
fn a_range_with_many_partitions_scrolls() {
    let mut app = fixture::until(10);
    let mut map = fixture::map();
    map.version = 8;
    map.partitions = Partitions::new(4_096).unwrap();
    map.replicas = vec![map.replicas[0].clone(); 4_096];
    map.replicas[1_247] = [3, 1, 2].map(NodeId).into();
    replay(&mut app, &Response::new(START_MS + 10_060, address(1), Ok(vec![Report::Map(map.into())])));
    assert_shows(&press(&mut app, "2\n"), &["1232 node-1 node-2 node-3 ok cart:42"]);
    assert_shows(&press(&mut app, "G"), &["1247 node-3 node-1 node-2", "default cart:42"]);
}
