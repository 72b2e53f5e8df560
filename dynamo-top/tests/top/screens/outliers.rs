//! A node that its peers route around.

use dynamo_top::input::poller::Response;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{NodeReport, Outlier, PeerLink};

use super::reports::{replay, with};
use crate::fixture::{self, START_MS, address, screen_of};

fn screen(last_late_ms: u64) -> String {
    let mut app = fixture::until(30);
    let mut link = PeerLink::new(NodeId(3), "node-3".into());
    link.outlier = Some(with(|outlier: &mut Outlier| {
        outlier.since_ms = 20_000;
        outlier.late_ms = 4_000;
        outlier.last_late_ms = last_late_ms;
        outlier.delay_ms = 600;
        outlier.usual_ms = 2;
    }));
    for (node, peers) in [(1, vec![link.clone()]), (2, vec![link]), (3, Vec::new())] {
        let report = with(|report: &mut NodeReport| {
            report.uptime_ms = 3_600_000;
            report.peers = peers;
        });
        replay(
            &mut app,
            &Response::new(START_MS + 30_060, address(node), Ok(vec![Report::Node(Box::new(report))])),
        );
    }
    screen_of(&app, 80, 24)
}

#[test]
fn an_outlier_is_named_at_80x24_until_it_recovers() {
    let slow = screen(1_000);
    let recovered = screen(8_000);
    for text in ["node-3 is slow: it responds in up to 600ms", "node-3 slow"] {
        assert!(slow.contains(text), "{slow}");
        assert!(!recovered.contains(text), "{recovered}");
    }
}
