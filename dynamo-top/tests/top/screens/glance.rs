//! The overview answers an operator's first questions, whatever the size of the cluster and of the screen.

use dynamo_top::app::{App, Event};
use dynamo_top::input::poller::Response;
use dynamo_top::tui::theme::Depth;
use dynamo_types::id::NodeId;
use dynamo_types::map::Member;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::replication::ReplicationReport;
use dynamo_types::wire::telemetry::{Packed, PeerSample};

use super::{assert_shows, model};
use crate::fixture::{self, START_MS, address, answers, around, frame_of, screen_of};

/// The last node is the busiest, quorums wait for node-2, and some writes take 450 ms.
fn cluster(count: u64, sites: u64) -> App {
    let mut app = fixture::empty();
    let mut map = fixture::map();
    let mut view = fixture::cluster();
    app.settings.objective_us = 1_000_000;
    app.ui.skin.theme.depth = Depth::Truecolor;
    let node = |n: u64| NodeView {
        node: NodeId(n),
        name: format!("node-{n}").parse().unwrap(),
        address: address(n),
        zone: format!("site-{}", n % sites).parse().unwrap(),
        ideal_millireplicas: 192_000 * sites / count,
        ..view.nodes[0].clone()
    };
    view.nodes = (1..=count).map(node).collect();
    let member =
        |node: NodeView| (node.node, Member { name: node.name, address: node.address, zone: node.zone });
    map.members = view.nodes.iter().cloned().map(member).collect();
    map.replicas =
        (0..64).map(|first| (0..3 * sites).map(|n| NodeId(1 + (first + n) % count)).collect()).collect();
    let mut replication = ReplicationReport::unchanged(Quorum::DEFAULT, 64);
    replication.local_quorums = sites > 1;
    let metadata = vec![Report::Map(map.into()), Report::Cluster(view.into())];
    app.update(Event::Response(Response::new(START_MS, address(1), Ok(metadata))));
    for second in 0..40 {
        let now_ms = START_MS + (second + 1) * 1_000;
        for n in 1..=count {
            let mut page = fixture::page(n, second);
            let mut sample = fixture::sample(n, second);
            let gets = if n % sites == 0 { 300 + 30 * u64::from(n == count) } else { 10 };
            sample.peers =
                vec![PeerSample { node: NodeId(n), gets: answers(gets, 900), puts: answers(150, 900) }];
            sample.peers[0].puts.decided += 200 * u64::from(n == 2);
            sample.puts.latencies = around(50, if second % 10 == 0 { 150_000 } else { 4_000 });
            sample.hottest[0].per_kilosecond = 3_000;
            let state = sample.state.as_mut().unwrap();
            state.partitions_owned = (192 * sites / count).try_into().unwrap();
            state.partitions_compared = state.partitions_owned;
            state.store.conflicts = 0;
            page.samples = vec![Packed::new(&sample)];
            let reports = vec![Report::Telemetry(page.into()), Report::Replication(replication.clone())];
            app.update(Event::Response(Response::new(now_ms + 20, address(n), Ok(reports))));
        }
        app.update(Event::Tick { now_ms: now_ms + 50 });
    }
    app
}

/// Also draws each case in `target/tmp`, for review.
#[test]
fn the_overview_names_the_busiest_the_slowest_and_the_missed_target() {
    for (count, sites) in [(3, 1), (12, 1), (30, 1), (6, 2)] {
        let app = cluster(count, sites);
        for (width, height) in [(80, 24), (200, 60)] {
            let picture = format!("{}/overview-{count}-{width}.svg", env!("CARGO_TARGET_TMPDIR"));
            std::fs::write(picture, crate::svg::render(&frame_of(&app, width, height))).unwrap();
            let screen = screen_of(&app, width, height);
            assert_shows(&screen, &["✗ 99.00% within 300 ms", "✓ 100% within 300 ms", "19.0%"]);
            assert!(screen.contains("Busiest ranges") || screen.contains("Range 77 has 19.0%"), "{screen}");
            if count <= 3 || (count <= 12 && height == 60) {
                assert_shows(&screen, &["of quorums wait for node-2", &format!("node-{count} up")]);
            }
            assert!(!screen.contains("Partition moves"), "{screen}");
        }
    }
}

#[test]
fn a_load_bar_is_relative_to_its_own_site() {
    for row in model(&cluster(6, 2)).nodes.rows {
        assert!((row.load_share.unwrap() - row.target_share.unwrap()).abs() < 0.1, "{row:?}");
    }
}
