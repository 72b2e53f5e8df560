//! The superseded interfaces give the same results as the current ones, also against old nodes.

use dynamo_transport::Subject;
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::admin::{Admin, Done};
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::look::{DrainStatus, Look, Seen};
use dynamo_types::wire::node::{BackupRecord, NodeReport, PurgeBlocker};
use dynamo_types::wire::repair::HeldUp;
use dynamo_types::wire::{Feature, Protocol};

use crate::findings::sample::{NOON_MS, healthy, kill_node, report_mut};
use crate::findings::{Check, Code, Criteria, Evidence, Facts, Severity, Thresholds, findings};
use crate::fixture::{Fixture, test_settings};
use crate::{Administrator, Observer};

#[tokio::test]
async fn current_and_superseded_requests_work_with_every_protocol() {
    for protocol in Protocol::all() {
        let fixture = Fixture::with_protocol(protocol, 1);
        *fixture.shared.look.lock().unwrap() = Box::new(|_, query| {
            let mut report = Box::new(report_mut(&mut healthy(), 1).report.clone());
            report.wall_ms = NOON_MS;
            report.peers[0].rtt_us = Some(80);
            report.peers[0].hints = 5;
            Some(Ok(if query == Query::Node { Report::Node(report) } else { Report::Status(report) }))
        });
        *fixture.shared.admin.lock().unwrap() = Box::new(|_, command| {
            (command == Command::Pause { pause: true }).then_some(Ok(Done::Set { version: 2 }))
        });
        let seeds = fixture.addresses();
        let root = fixture.credentials(&Subject::Admin("root".parse().unwrap()));
        let observer = Observer::connect_with(&seeds, &root, &test_settings()).await.unwrap();
        let address = observer.addresses()[0];

        let report: NodeReport = observer.fetch(address, &Query::Status).await.unwrap();
        let rtt_us = protocol.supports(Feature::ControlRequests).then_some(80);
        assert_eq!((report.peers[0].hints, report.peers[0].rtt_us), (5, rtt_us), "{protocol}");
        let status = observer.status(address).await.unwrap();
        assert_eq!(status, report.into());
        let (_, seen) = observer.ask_all(&[address], &Look::Status).await.remove(0);
        assert_eq!(seen.unwrap(), Seen::Status(Box::new(status)));

        let admin = Administrator::connect_with(&seeds, &root, &test_settings()).await.unwrap();
        assert_eq!(
            admin.ask(address, &Admin::Pause { pause: true }).await.unwrap(),
            Done::Set { version: 2 }
        );
    }
}

#[test]
fn facts_give_the_findings_of_their_snapshot() {
    let mut snapshot = healthy();
    kill_node(&mut snapshot, 3);
    snapshot.criteria.conflicts_least = 20;
    let report = report_mut(&mut snapshot, 1);
    report.counters.damaged_records = 2;
    report.store.conflicts = 20;
    report.partitions_compared = 1;
    report.drain = Some(DrainStatus { since_ms: 0, coordinating: 0, hints: 0 });
    report.reaping.held_up = [2, 3]
        .map(|node| HeldUp { node: Some(NodeId(node)), reason: format!("node-{node} is unreachable") })
        .into();
    report.peers[0].purge_blocker = Some(PurgeBlocker::Unreachable);

    let current = snapshot.diagnose();
    let released = findings(&snapshot.into());
    assert_eq!((current.len(), released.len()), (7, 7), "{released:#?}");
    for (new, old) in current.iter().zip(&released) {
        assert_eq!(
            (new.code.as_str(), &new.what, &new.evidence),
            (old.code.as_str(), &old.what, &old.evidence)
        );
        assert_eq!((new.is_symptom, new.calls_down("node-3")), (old.is_symptom, old.calls_down("node-3")));
    }
    assert!(released[0].calls_down("node-3"));
}

#[test]
fn released_types_omit_newer_kinds_and_thresholds() {
    let mut snapshot = healthy();
    snapshot.quorum = Quorum::new(1, 1, 1).unwrap();
    let found = snapshot.diagnose().remove(0);
    assert_eq!((found.code, found.severity), (Check::ReplicationFactor, Severity::Warning));
    assert_eq!(findings(&snapshot.into()), []);
    assert_eq!(["down", "quota"].map(|name| name.parse().ok()), [Some(Code::Down), None]);

    let overrides = ["late=1s", "quota=5%"].into_iter().map(|text| text.parse().unwrap()).collect();
    let thresholds = Thresholds::default().with(&overrides);
    assert_eq!((thresholds.get("late"), thresholds.get("quota")), (Some(1_000), None));
    assert_eq!(Thresholds::KNOBS.last().unwrap().name, "certificate-urgent");
}

#[test]
fn evidence_adds_reports_to_facts_whatever_the_clock_of_the_node() {
    const DAY_MS: u64 = 86_400_000;
    let mut facts = Facts::from(healthy());
    let address = *facts.nodes[0].background.address.insert(([127, 0, 0, 1], 1).into());
    for (days_ago, expected) in [(6, None), (9, Some(Check::StaleBackup))] {
        let mut report = NodeReport::default();
        let mut backup = BackupRecord::default();
        report.wall_ms = NOON_MS - 30 * DAY_MS;
        backup.at_ms = report.wall_ms - days_ago * DAY_MS;
        report.backups.push(backup);
        let mut evidence = Evidence::default();
        evidence.hear_report(NOON_MS, address, &Report::Node(Box::new(report)));
        let found = evidence.diagnose_facts(&facts, &Criteria::default());
        assert_eq!(found.first().map(|finding| finding.code), expected);
    }
}
