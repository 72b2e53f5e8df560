use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::audit::AuditLine;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::slowlog::SlowLogPage;
use dynamo_types::wire::telemetry::{Cursor, Packed, Page, Sample};

use super::*;

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

fn page(resolution: Resolution, reached: u64, has_more: bool) -> Report {
    let samples = vec![Packed::new(&Sample { sequence: reached, seconds: 1, ..Sample::default() })];
    let node = NodeId(1);
    let boot = Boot(1);
    Report::Telemetry(Box::new(Page {
        node,
        boot,
        resolution,
        oldest: 1,
        newest: reached,
        reached,
        has_more,
        samples,
    }))
}

/// Nodes that are up throughout a test.
fn cluster(nodes: u16) -> Collector {
    let addresses: Vec<_> = (1..=nodes).map(address).collect();
    let mut collector = Collector::new(&addresses);
    for from in addresses {
        collector.record(1_000_000, from, &page(Resolution::Second, 99, false));
    }
    collector
}

fn due(schedule: &mut Schedule, now_ms: u64, collector: &Collector) -> Vec<Request> {
    schedule.plan(now_ms, collector);
    std::mem::take(&mut schedule.outbox)
}

fn topics(due: &[Request]) -> Vec<(u16, Topic)> {
    due.iter().map(|request| (request.address.port(), request.topic)).collect()
}

fn query(due: &[Request], topic: Topic) -> Option<Query> {
    due.iter().find(|request| request.topic == topic).map(|request| request.queries[0].clone())
}

/// One round of details, which only the first node reports.
fn details(schedule: &mut Schedule, second: u64, collector: &Collector, focus: Focus) -> Vec<Request> {
    schedule.plan_details(second * 1_000, collector, focus);
    let due = std::mem::take(&mut schedule.outbox);
    for request in &due {
        let mut page = SlowLogPage::default();
        page.cursor = 7;
        let report = (request.address.port() == 1).then_some(Report::SlowLog(page));
        schedule.on_response(request.address, request.topic, report.as_slice());
    }
    due
}

#[test]
fn first_poll_queries_all_nodes() {
    let mut schedule = Schedule::default();
    let seeds = Collector::new(&[address(1), address(2)]);
    let own = [1, 2].map(|node| [(node, Topic::Seconds), (node, Topic::Status)]);
    let common = [Topic::Map, Topic::Cluster].map(|topic| [(1, topic), (2, topic)]);
    assert_eq!(topics(&due(&mut schedule, 1_000, &seeds)), [own.concat(), common.concat()].concat());
    assert_eq!(topics(&due(&mut schedule, 9_000, &seeds)), [], "all are still in flight");
    schedule.on_response(address(2), Topic::Seconds, &[]);
    assert_eq!(topics(&due(&mut schedule, 10_000, &seeds)), [(2, Topic::Seconds)], "a failure is retried");
}

#[test]
fn backfills_history_after_latest_samples() {
    use Resolution::{Second, Ten};
    let mut schedule = Schedule::default();
    let collector = cluster(1);
    let after =
        |resolution, sequence| Some(telemetry(resolution, Start::After(Cursor { boot: Boot(1), sequence })));
    due(&mut schedule, 0, &collector);
    schedule.on_response(address(1), Topic::Seconds, &[page(Second, 99, false)]);
    let first = due(&mut schedule, 1, &collector);
    assert_eq!(query(&first, Topic::PastSeconds), Some(telemetry(Second, Start::Oldest)));
    assert_eq!(query(&first, Topic::Tens), None);
    schedule.on_response(address(1), Topic::PastSeconds, &[page(Second, 50, true)]);
    assert!(schedule.outbox.is_empty(), "one page per tick");
    assert_eq!(query(&due(&mut schedule, 2, &collector), Topic::PastSeconds), after(Second, 50));
    schedule.on_response(address(1), Topic::PastSeconds, &[page(Second, 99, false)]);
    let third = due(&mut schedule, 3, &collector);
    assert_eq!(query(&third, Topic::PastSeconds), None);
    assert_eq!(query(&third, Topic::Tens), Some(telemetry(Ten, Start::Oldest)));
    schedule.on_response(address(1), Topic::Tens, &[page(Ten, 7, true)]);
    assert_eq!(
        query(&std::mem::take(&mut schedule.outbox), Topic::Tens),
        after(Ten, 7),
        "the next page at once"
    );
    schedule.on_response(address(1), Topic::Tens, &[page(Ten, 9, false)]);
    schedule.on_response(address(1), Topic::Seconds, &[page(Second, 100, false)]);
    let later = due(&mut schedule, 20_000, &collector);
    assert_eq!(
        (query(&later, Topic::Tens), query(&later, Topic::Seconds)),
        (after(Ten, 9), after(Second, 100))
    );
    schedule.on_response(address(1), Topic::Tens, &[page(Ten, 10, false)]);
    assert_eq!(query(&due(&mut schedule, 20_001, &collector), Topic::Tens), None);
}

#[test]
fn full_audit_page_skips_the_interval() {
    let mut schedule = Schedule::default();
    let collector = cluster(1);
    schedule.on_response(address(1), Topic::Seconds, &[page(Resolution::Second, 99, false)]);
    let asked = [1..=200, 201..=201, 202..=202].map(|sequences| {
        let asked = query(&due(&mut schedule, 1, &collector), Topic::Audit);
        let lines = sequences.map(|sequence| AuditLine { sequence, text: String::new() });
        schedule.on_response(address(1), Topic::Audit, &[Report::Audit(lines.collect())]);
        asked
    });
    let after = |after| Some(Query::Audit { after, limit: 200 });
    assert_eq!(asked, [after(0), after(200), None]);
}

#[test]
fn cluster_view_is_polled_round_robin() {
    let mut schedule = Schedule::default();
    let collector = cluster(2);
    let mut asked = Vec::new();
    for tick in 0..4 {
        let due = topics(&due(&mut schedule, tick * 2_000, &collector));
        asked.extend(due.iter().filter(|(_, topic)| *topic == Topic::Cluster).map(|(port, _)| *port));
        schedule.in_flight.clear();
    }
    assert_eq!(asked, [2, 1, 2, 1]);
}

#[test]
fn a_large_cluster_is_polled_at_four_nodes_a_second_and_usage_avoids_old_nodes() {
    let mut schedule = Schedule::default();
    let collector = cluster(100);
    let asked = (0..100).flat_map(|second| details(&mut schedule, second, &collector, Focus::default()));
    let (usage, nodes): (Vec<_>, Vec<_>) =
        asked.partition(|request| request.queries.contains(&Query::BucketUsage));
    assert_eq!(nodes.len(), 400);
    assert_eq!(topics(&usage), [(1, Topic::ClusterDetails); 4]);
}

#[test]
fn opening_the_slow_log_fetches_all_of_it_once() {
    let mut schedule = Schedule::default();
    let collector = cluster(1);
    let asked = [(0, false), (2, false), (3, true), (5, true)].map(|(second, slow_log)| {
        let due = details(&mut schedule, second, &collector, Focus { slow_log, ..Focus::default() });
        let Query::SlowLog(query) = &due[0].queries[0] else { panic!("{due:?}") };
        (query.after, query.limit)
    });
    assert_eq!(asked, [(0, Some(512)), (7, Some(512)), (0, None), (7, None)]);
}

#[test]
fn conflicts_are_polled_closely_only_in_focus_and_only_where_there_are_any() {
    let mut collector = cluster(2);
    let mut status = NodeReport::default();
    status.store.conflicts = 1;
    collector.record(1_000_000, address(1), &Report::Status(status.into()));
    let pages = [false, true].map(|conflicts| {
        let mut schedule = Schedule::default();
        let focus = Focus { conflicts, ..Focus::default() };
        let asked = (0..20).flat_map(|second| details(&mut schedule, second, &collector, focus));
        asked.filter(|request| request.topic == Topic::Conflicts).count()
    });
    assert_eq!(pages, [2, 10]);
}
