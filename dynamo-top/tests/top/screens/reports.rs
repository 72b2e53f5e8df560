//! The panes that show reports. Every report passes through the recording format.

use crossterm::event::KeyCode;
use dynamo_top::app::{App, Event};
use dynamo_top::batch::sheet;
use dynamo_top::input::poller::{Lookup, Response, Scan, Scope};
use dynamo_top::input::recording;
use dynamo_top::tui::keymap::Keymap;
use dynamo_top::tui::pane::Pane;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::conditional::ConditionalReport;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::observed::clients::{
    ClientErrors, ClientId, ClientStats, ClientsReport, Credential, Port, PortStats,
};
use dynamo_types::wire::observed::slowlog::{SlowLogPage, SlowRequest};
use dynamo_types::wire::options::BucketOptions;
use dynamo_types::wire::telemetry::Histogram;
use dynamo_types::wire::usage::{BucketUsage, KeySize, Usage, UsageReport};

use super::model;
use crate::fixture::{self, START_MS, address, screen_of};

pub(crate) const AWKWARD_KEY: &[u8] = b"a\x1b[2J\n\xff";

pub(crate) fn with<T: Default>(set: impl FnOnce(&mut T)) -> T {
    let mut value = T::default();
    set(&mut value);
    value
}

pub(crate) fn replay(app: &mut App, response: &Response) {
    app.update(Event::Response(recording::read(Protocol::NEWEST, &recording::write(response)).unwrap()));
}

pub(crate) fn press(app: &mut App, keys: &str) -> String {
    for key in keys.chars() {
        let code = match key {
            '\n' => KeyCode::Enter,
            '\x1b' => KeyCode::Esc,
            key => KeyCode::Char(key),
        };
        app.press(code.into(), &Keymap::default(), &model(app));
    }
    screen_of(app, 80, 24)
}

fn client(credential: fn(dynamo_types::id::Name) -> Credential, name: &str, per_s: u64) -> ClientStats {
    with(|client: &mut ClientStats| {
        client.id = ClientId::new(credential(name.parse().unwrap()), Some([10, 0, 0, 7].into()), Port::Http);
        client.connections = 4;
        client.per_kilosecond.requests = per_s * 1_000;
        client.per_kilosecond.bytes_in = per_s * 512_000;
        client.latency = Histogram::new(vec![(4_000, per_s)]).unwrap();
    })
}

/// From second 15 on, a revoked token is rejected.
fn clients(second: u64) -> ClientsReport {
    let mut report = ClientsReport::default();
    report.now_ms = START_MS + second * 1_000;
    report.recent_ms = second * 1_000;
    report.ports.push(with(|port: &mut PortStats| {
        port.port = Port::Http;
        port.open = 8;
        port.max = Some(1_024);
    }));
    report.clients.push(client(Credential::Token, "shop", 150));
    if second >= 15 {
        let mut revoked = client(Credential::RevokedToken, "cron", 20);
        revoked.per_kilosecond.errors = 20_000;
        revoked.per_kilosecond.rejected = 20_000;
        revoked.recent.requests = 100;
        revoked.recent.errors = 100;
        report.errors.push(with(|errors: &mut ClientErrors| {
            errors.client = revoked.id.clone();
            errors.code = "unauthenticated".into();
            errors.recent = 100;
            errors.last_ms = report.now_ms;
        }));
        report.clients.push(revoked);
    }
    report
}

fn reports(second: u64) -> Vec<Report> {
    let mut link = PeerLink::new(NodeId(2), "node-2".into());
    link.rtt_us = Some(420);
    link.mtu = Some(1_452);
    link.recent.add_second(1_000, 12);
    let node = with(|node: &mut NodeReport| {
        node.uptime_ms = second * 1_000;
        node.compaction_backlog = 3;
        node.peers = vec![link];
        node.descriptors_open = Some(61);
        node.descriptors_limit = Some(4_096);
        node.process.cpu_us = Some(second * 62_000);
        node.process.disk_read_bytes = Some(12_000);
        node.process.disk_write_bytes = Some(3_400_000);
        node.memory_limit_bytes = Some(8_000_000_000);
    });
    let bucket = |id, name: &str, bytes, quota| {
        let options = with(|options: &mut BucketOptions| options.quota.bytes = quota);
        BucketUsage::new(BucketId(id), name.parse().unwrap(), Usage::new(second, bytes, 0), options)
    };
    let buckets = vec![bucket(1, "default", 5_000, None), bucket(2, "logs", 2_000_000, Some(4_000_000))];
    let slow = with(|slow: &mut SlowRequest| {
        slow.id = second;
        slow.at_ms = START_MS + second * 1_000 - 500;
        slow.node = "node-1".into();
        slow.client = client(Credential::Token, "shop", 1).id;
        slow.operation = "put".into();
        slow.bucket = "default".parse().ok();
        slow.replica = Some("node-3".into());
        slow.total_us = 250_000;
        slow.disk_us = 248_000;
        slow.network_us = 2_000;
        slow.key = (second == 10).then(|| AWKWARD_KEY.into());
    });
    let conditional = with(|report: &mut ConditionalReport| {
        if second >= 15 {
            report.window_ms = 10_000;
            report.recent.applied = 300;
            report.recent.not_met = 100;
            report.recent.queued = 200;
            report.recent.retries = 40;
            report.recent.latency = Histogram::new(vec![(6_000, 390), (40_000, 10)]).unwrap();
        }
    });
    vec![
        Report::Clients(clients(second)),
        Report::Node(Box::new(node)),
        Report::BucketUsage(with(|usage: &mut UsageReport| usage.buckets = buckets)),
        Report::SlowLog(with(|page: &mut SlowLogPage| {
            page.entries = vec![slow];
            page.threshold_us = 100_000;
        })),
        Report::Conditional(conditional),
    ]
}

/// Twenty seconds, with reports from node-1 every five. The other nodes are of an older release.
pub(crate) fn busy() -> App {
    let mut app = fixture::empty();
    for second in 1..=20 {
        fixture::play(&mut app, second - 1);
        if second % 5 == 0 {
            replay(&mut app, &Response::new(START_MS + second * 1_000 + 60, address(1), Ok(reports(second))));
        }
    }
    app
}

#[test]
fn each_pane_fits_80x24() {
    for (name, keys) in
        [("clients", "Cj"), ("buckets", "B"), ("slowlog", "4\n"), ("detail", "j\n"), ("nodes", "3")]
    {
        insta::assert_snapshot!(name, press(&mut busy(), keys));
    }
}

#[test]
fn rejected_requests_are_failures_and_a_finding() {
    let mut app = busy();
    assert!(press(&mut app, "").contains("20 errors/s"));
    let now = model(&app);
    assert_eq!(now.nodes.rows[0].failures_per_s, Some(20.0));
    assert!(now.findings.iter().any(|finding| finding.text.contains("cron")), "{:?}", now.findings);
}

#[test]
fn rewinding_shows_the_reports_of_that_time() {
    let mut app = busy();
    let past = press(&mut app, "C<");
    assert!(past.contains("token:shop") && !past.contains("cron") && !past.contains("20 errors/s"), "{past}");
    assert_eq!(model(&app).buckets.unwrap().rows[0].keys, 10);
    press(&mut app, "3\n");
    assert_eq!(model(&app).node_detail.unwrap()[0].uptime_ms, Some(10_000));
    assert_eq!(model(&app).nodes.rows[0].cpu_share, Some(0.62));
    assert!(press(&mut app, "C<").contains("no report at this time"));
}

#[test]
fn enter_on_the_heat_map_opens_that_moment_and_keys_stay_text() {
    let mut app = busy();
    let screen = press(&mut app, "4<\n");
    assert!(screen.contains("10:00:09 to 10:00:11") && screen.contains(r"a\u{1b}[2J\n\xff"), "{screen}");
    let sheet = sheet::of(&model(&app), Pane::Slowlog);
    assert_eq!(sheet.csv(0).matches(char::is_control).collect::<String>(), "\n");
    assert_eq!(sheet.table().matches(char::is_control).collect::<String>(), "\n\n");
    assert!(press(&mut app, "..").contains("the previous one was at 10:00:09"));
    assert!(press(&mut app, "\x1b").contains("Write latency"));
    assert_eq!(app.ui.pane, Pane::Latency);
}

#[test]
fn only_enter_on_a_bucket_scans_it() {
    let mut app = busy();
    press(&mut app, "B/default\n");
    assert_eq!(app.poll_targets().lookup, None);
    assert!(press(&mut app, "\n").contains("scanning"));
    let scope = Scope { bucket: Some(BucketId(1)) };
    assert_eq!(app.poll_targets().lookup, Some(Lookup::LargestKeys(scope)));
    let key = KeySize::new(BucketId(1), Key::new(AWKWARD_KEY).unwrap(), 900_000, 1);
    for (keys, shown) in
        [(Err("wrong role".into()), "scan failed: wrong role"), (Ok(vec![key]), r"default a\u{1b}")]
    {
        let response = Response::new(START_MS + 20_100, address(1), Ok(Vec::new()));
        replay(&mut app, &Response { scan: Some(Scan { scope, keys }), ..response });
        super::assert_shows(&press(&mut app, ""), &[shown]);
    }
    assert!(press(&mut app, "\x1b").contains("Buckets"));
    assert_eq!(app.poll_targets().lookup, None);
}

#[test]
fn among_ten_thousand_clients_an_idle_one_that_leaks_connections_is_found() {
    let mut app = busy();
    let mut report = ClientsReport::default();
    report.clients = (1..=10_000).map(|n| client(Credential::Token, &format!("app-{n}"), n)).collect();
    report.clients[0].connections = 900;
    replay(&mut app, &Response::new(START_MS + 20_100, address(1), Ok(vec![Report::Clients(report)])));
    let screen = press(&mut app, "Csss");
    assert!(screen.contains("▶token:app-1 ") && screen.contains("9872 more not shown"), "{screen}");
}

#[test]
fn a_client_with_few_but_costly_requests_ranks_first_by_work() {
    let mut app = busy();
    let mut report = ClientsReport::default();
    for n in 1..=201 {
        let mut client = client(Credential::Token, &format!("app-{n}"), n);
        client.recent.work_us = if n == 1 { 600_000 } else { 1_000 };
        client.total = client.recent;
        report.clients.push(client);
    }
    replay(&mut app, &Response::new(START_MS + 20_100, address(1), Ok(vec![Report::Clients(report)])));
    press(&mut app, "C");
    let screen = (0..12).map(|_| press(&mut app, "s")).find(|screen| screen.contains("▼WORK%")).unwrap();
    let first = screen.lines().find(|line| line.contains('▶')).unwrap();
    assert!(first.contains("token:app-1 ") && first.contains(" 75.0 "), "{screen}");
}

#[test]
fn old_and_silent_nodes_have_no_reports() {
    let mut app = busy();
    let old = press(&mut app, "3jj\n");
    assert!(old.contains("28.6MiB stored") && old.contains("no data"), "{old}");
    replay(&mut app, &Response::new(START_MS + 21_000, address(1), Err("timeout".into())));
    assert_eq!((model(&app).clients, model(&app).head.failures_per_s), (None, Some(0.0)));
    assert!(press(&mut fixture::one_died(), "3\n").contains("no data from node-3: no response"));
}

#[test]
fn conditional_writes_appear_only_while_there_are_any() {
    let mut app = busy();
    let screen = press(&mut app, "4");
    assert!(screen.contains("Conditional writes 40/s  p50 6.0 ms  p99 40 ms"), "{screen}");
    assert!(screen.contains("50.0% queued  0.10 retries/request  25.0% condition not met"), "{screen}");
    assert!(!press(&mut app, "<").contains("Conditional"));
}
