use std::net::Ipv4Addr;
use std::num::NonZeroU32;

use dynamo_types::wire::observed::slowlog::{SlowLogQuery, SlowRequest};

use super::counts::Counts;
use super::window::{RECENT, Window};
use super::*;

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

#[test]
fn among_10000_clients_the_heavy_ones_are_named_and_the_totals_are_exact() {
    let clients = Clients::new(name("node"), watch::channel(None).1);
    let connect = |who: &str, address: u32| {
        clients.connect(Credential::Certificate(name(who)), (Ipv4Addr::from(address), 1).into(), Port::Http)
    };
    let mut open: Vec<_> = (0..50).map(|_| connect("leak", 0)).collect();
    for number in 0..10_000 {
        let light = format!("light-{number}");
        connect(&light, number).count(2, Some(ErrorKey::new(ErrorCode::Malformed, None).into()));
        open.push(connect(&light, number));
        // The heavy client starts late, and sends fewer requests per connection than the others.
        if number >= 5_000 && number % 5 == 0 {
            connect("heavy", 0).count(1, Some(ErrorKey::new(ErrorCode::Busy, None).into()));
        }
    }
    let report = clients.report();
    let of =
        |who| report.clients.iter().find(|client| client.id.credential.name() == Some(&name(who))).unwrap();
    assert!(of("heavy").total.requests > 950);
    assert_eq!(of("leak").connections, 50);
    assert_eq!(report.clients.iter().map(|client| client.total.requests).sum::<u64>(), 21_000);
    assert_eq!(report.clients.iter().map(|client| client.connections).sum::<u64>(), 10_050);
    assert_eq!(report.errors.iter().map(|errors| errors.total).sum::<u64>(), 21_000);
    assert!(report.errors.iter().any(|errors| errors.client == of("heavy").id));
    assert!(report.clients.len() <= top::TRACKED_MAX + report::HOLDERS_MAX + 1);
    assert!(report.errors.len() <= top::TRACKED_MAX + 2);
    assert_eq!(lock(&clients.ledger).labelled.len(), ledger::LABELS_MAX + 1);
    drop(open);
    assert!(lock(&clients.connections).is_empty());
    assert!(clients.report().ports.iter().all(|port| port.open == 0));
}

#[test]
fn an_application_on_10000_addresses_keeps_its_name() {
    let clients = Clients::new(name("node"), watch::channel(None).1);
    let shop = Credential::Token(name("shop"));
    let connect =
        |address: u32| clients.connect(shop.clone(), (Ipv4Addr::from(address), 1).into(), Port::Redis);
    let open: Vec<_> = (0..10_000).map(connect).collect();
    for meter in &open {
        meter.count(
            1,
            Some(ErrorKey { code: ErrorCode::RefusedCommand, bucket: None, command: Some("hset") }.into()),
        );
    }
    let report = clients.report();
    assert!(report.clients.iter().all(|client| client.id.credential == shop));
    assert!(
        report.errors.iter().all(|of| of.client.credential == shop && of.command.as_deref() == Some("hset"))
    );
    assert_eq!(report.errors.iter().map(|errors| errors.total).sum::<u64>(), 10_000);
    assert!(report.errors.len() <= top::TRACKED_MAX);
}

#[test]
fn the_recent_window_forgets_after_a_minute() {
    let at = |second: u64| Moment { uptime_ms: second * 1_000, wall_ms: 0 };
    let mut window = Window::<u64>::default();
    (0..202).for_each(|second| window.add(&1, at(second)));
    assert_eq!((window.sum(RECENT, at(202)), at(202).span_ms(RECENT)), (62, 62_000));
    assert_eq!((window.sum(RECENT, at(265)), window.total), (0, 202));
}

#[test]
fn latencies_are_rounded_up_to_round_numbers() {
    let mut counts = Counts::default();
    [0, 20_000, 20_001, 1_000_000, u64::MAX].into_iter().for_each(|us| counts.time(None, us));
    assert_eq!(counts.histogram().buckets(), [125, 20_000, 25_000, 1_000_000, 100_000_000].map(|us| (us, 1)));
}

#[test]
fn a_burst_of_slow_requests_keeps_its_slowest_and_the_earlier_seconds() {
    let log = SlowLog::new(0);
    let mut query = SlowLogQuery::default();
    log.add(500, 7, SlowRequest::default);
    for number in 0..60_000 {
        log.add(1_000 + number, if number == 999 { 900 } else { 100 }, SlowRequest::default);
    }
    let all = log.page(&query);
    assert!(all.entries.len() < 1_300 && all.total == 60_001);
    query.to_ms = Some(2_000);
    assert_eq!(
        log.page(&query).entries.iter().map(|entry| entry.total_us).collect::<Vec<_>>(),
        [7, 100, 100, 900]
    );
    log.add(70_000, 8, SlowRequest::default);
    query.to_ms = None;
    query.after = all.cursor;
    assert_eq!(log.page(&query).entries.len(), 1);
}

#[test]
fn a_token_gets_its_rate_however_it_batches() {
    for cost in [1, 7, 500] {
        let tokens = Tokens::default();
        let start = Instant::now();
        let rate = NonZeroU32::new(100).unwrap();
        let take =
            |rate, ms| tokens.take(&name("shop"), rate, cost, start + Duration::from_millis(ms)).is_ok();
        let served: u32 = (0..=60_000).filter(|&ms| take(rate, ms)).map(|_| cost).sum();
        assert!((6_100..6_100 + cost).contains(&served), "{cost}: {served}");
        assert!(!take(rate, 60_000));
        assert!(take(NonZeroU32::MAX, 60_000), "a new limit cancels the debt");
    }
}
