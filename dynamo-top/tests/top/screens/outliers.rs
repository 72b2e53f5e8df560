//! A node that its peers route around.

use dynamo_top::input::poller::Response;
use dynamo_types::id::NodeId;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::Outlier;

use super::reports::{replay, with};
use crate::fixture::{self, START_MS, address, screen_of};

fn screen(last_late_ms: u64) -> String {
    let mut app = fixture::until(30);
    let outlier = Some(with(|outlier: &mut Outlier| {
        outlier.since_ms = 20_000;
        outlier.late_ms = 4_000;
        outlier.last_late_ms = last_late_ms;
        outlier.delay_ms = 600;
        outlier.usual_ms = 2;
    }));
    for node in 1..=3 {
        let mut report = fixture::status(node, 29);
        for link in report.peers.iter_mut().filter(|link| link.node == NodeId(3)) {
            link.outlier = outlier;
        }
        replay(
            &mut app,
            &Response::new(START_MS + 30_060, address(node), Ok(vec![Report::Status(Box::new(report))])),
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
