//! Three zones that are 80 ms apart, and a change of the replication factor.

use dynamo_top::app::{App, Event};
use dynamo_top::batch::sheet;
use dynamo_top::input::poller::Response;
use dynamo_top::tui::keymap::Action;
use dynamo_top::tui::pane::Pane;
use dynamo_types::id::{OperationId, PlanId};
use dynamo_types::map::ClusterMap;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::replication::{ReplicasChange, ReplicationReport};

use super::{act, model};
use crate::fixture::{self, START_MS, address, screen_of};

fn status(node: u64, second: u64) -> Report {
    let mut report = fixture::status(node, second);
    for link in &mut report.peers {
        link.rtt_us = Some(82_000);
        link.base_rtt_us = Some(80_000);
        link.sent_bytes_per_second = 25_000;
    }
    Report::Status(Box::new(report))
}

fn apart(seconds: u64) -> App {
    let mut app = fixture::empty();
    for second in 0..seconds {
        fixture::play(&mut app, second);
        for node in (1..=3).filter(|node| *node < 3 || second < fixture::DEATH_S) {
            let at_ms = START_MS + (second + 1) * 1_000 + 30;
            app.update(Event::Response(Response::new(at_ms, address(node), Ok(vec![status(node, second)]))));
        }
    }
    app
}

#[test]
fn a_lost_zone_is_one_finding_beside_its_backlog() {
    let mut app = apart(60);
    let lost = model(&app);
    assert_eq!((lost.findings[0].code, lost.findings[1].symptom, lost.head.down), ("zone-down", false, 1));
    let csv = sheet::of(&lost, Pane::Zones).csv(0);
    assert!(csv.starts_with("0,zone-1,zone-3,down,,80000,25000,180,14500,0,,\n"), "{csv}");
    insta::assert_snapshot!("overview_80x24", &screen_of(&app, 80, 24));
    insta::assert_snapshot!("overview_200x60", &screen_of(&app, 200, 60));
    act(&mut app, &[Action::Show(Pane::Zones)]);
    insta::assert_snapshot!("pane", &screen_of(&app, 80, 24));
}

#[test]
fn a_shrinking_replication_factor_is_named_and_loses_no_quorum() {
    let mut app = fixture::until(10);
    let mut map = ClusterMap { version: 8, ..fixture::map() };
    let mut view = fixture::cluster();
    map.replicas.iter_mut().step_by(2).for_each(|owners| owners.truncate(1));
    view.operations.push(Operation {
        id: OperationId(1),
        plan: PlanId(1),
        changes: Vec::new(),
        author: Author { name: "ann".into(), serial: "5e".into() },
        started_ms: START_MS,
        ended_ms: None,
        state: OperationState::Running,
        partitions: 64,
        waiting: 32,
        joint: 0,
        handed_over: 0,
        settled: 32,
        dropping: Vec::new(),
        stalled: None,
    });
    let mut report = ReplicationReport::unchanged(Quorum::DEFAULT, 32);
    report.operations.insert(OperationId(1), ReplicasChange::new(3, 1));
    let reports = vec![Report::Map(map.into()), Report::Cluster(view.into()), Report::Replication(report)];
    app.update(Event::Response(Response::new(START_MS + 10_040, address(1), Ok(reports))));
    let changing = model(&app);
    assert_eq!(changing.ring.partitions_without_quorum, 0);
    assert!(
        changing.findings.iter().all(|finding| !finding.code.ends_with("quorum")),
        "{:?}",
        changing.findings
    );
    assert_eq!(changing.moves.operations[0].what, "replication factor 3 to 1");
    assert!(screen_of(&app, 80, 24).contains("N3->1"));
}
