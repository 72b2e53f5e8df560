//! The figures on the screen match a known load.

use std::collections::BTreeSet;

use dynamo_top::app::Event;
use dynamo_top::input::poller::Response;
use dynamo_top::model::Model;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::telemetry::{AnswerSample, RangeSample};

use super::reports::{busy, press};
use super::{assert_shows, play_with};
use crate::fixture::{START_MS, address, empty, screen_of, until};

#[test]
fn the_number_beside_a_load_bar_is_what_the_bar_draws() {
    // Each node coordinates 100 gets and 50 puts a second, but node-3 answers no gets.
    let mut app = empty();
    play_with(&mut app, 0..10, |sample| sample.peers[2].gets = AnswerSample::default());
    for key in ["1", "3"] {
        press(&mut app, key);
        for (width, height) in [(80, 24), (200, 60)] {
            let screen = screen_of(&app, width, height);
            let [busy, idle] = [" node-1 ", " node-3 "].map(|name| {
                let row = screen.lines().find(|line| line.contains(name) && line.contains('━')).unwrap();
                let (bar, rest) = row.split_at(row.rfind(['━', '╍']).unwrap());
                let number = rest.split(' ').find_map(|word| word.parse::<u32>().ok());
                (number, bar.matches(['━', '╍']).count() + 1)
            });
            assert_eq!((busy.0, idle.0), (Some(450), Some(150)), "{screen}");
            assert!(busy.1.abs_diff(3 * idle.1) <= 3, "{screen}");
            assert_shows(&screen, &["LOAD SERVED/S", "300 get/s 150 put/s", "load skew 1.29"]);
        }
    }
}

#[test]
fn a_site_without_readers_adds_no_load_skew() {
    let mut app = empty();
    let mut report = ReplicationReport::unchanged(Quorum::DEFAULT, 32);
    report.local_quorums = true;
    play_with(&mut app, 0..5, |_| {});
    app.update(Event::Response(Response::new(
        START_MS + 5_040,
        address(1),
        Ok(vec![Report::Replication(report)]),
    )));
    play_with(&mut app, 5..10, |sample| sample.peers[2].gets = AnswerSample::default());
    assert_shows(&press(&mut app, "3"), &["load skew 1.00"]);
}

#[test]
fn healthy_links_within_a_site_are_left_to_the_zones_pane() {
    let mut app = busy();
    assert!(!press(&mut app, "3").contains("Zones"));
    assert_shows(&press(&mut app, "Z"), &["zone-1 zone-2 up"]);
    assert_shows(&press(&mut until(60), "3"), &["zone-1 zone-3 down"]);
}

#[test]
fn a_steady_hot_range_stands_out_at_a_low_request_rate() {
    // Range 77 gets five times the mean load, which in any five seconds could be chance.
    let mut app = empty();
    play_with(&mut app, 0..40, |sample| {
        let get = |range| RangeSample { range, gets: 1, puts: 0, read_bytes: 0, written_bytes: 0 };
        let others = (0..20).map(|index| u8::try_from((sample.sequence * 20 + index) % 256).unwrap());
        let hot = sample.sequence.is_multiple_of(3).then_some(77);
        let ranges: BTreeSet<u8> = others.chain(hot).collect();
        sample.ranges = ranges.into_iter().map(get).collect();
    });
    let ring = Model::for_screen(&app, 60).ring;
    let spikes: Vec<u8> = ring.busiest.iter().filter(|busy| busy.is_spike).map(|busy| busy.range).collect();
    assert_eq!(spikes, [77]);
}
