use dynamo_types::wire::observed::clients::{ClientId, Credential, Port};
use dynamo_types::wire::observed::evidence::{Reading, SampledRequest};

use super::*;

/// Three nodes, each with a minute of calm readings and 100 timely writes a second from `shop`.
pub(crate) fn calm() -> Vec<Evidence> {
    let node = |number: u64| {
        let reading =
            |age: u64| Reading { age_ms: age * 5_000, cpu_us: 100_000, sync_us: 1_000, ..Reading::default() };
        let mut evidence = Evidence { window_ms: 10_000, ..Evidence::default() };
        evidence.readings = (0..12).rev().map(reading).collect();
        evidence.service.writes.timely = 6_000;
        let write = |key| request(number, "shop", "set", &format!("cart:{number}{key}"), Ending::Timely, 33);
        evidence.requests = (0..30).map(write).collect();
        evidence
    };
    (1..=3).map(node).collect()
}

fn request(node: u64, token: &str, operation: &str, key: &str, ending: Ending, count: u64) -> SampledRequest {
    let mut sampled =
        SampledRequest { ending, work_us: 100, millirequests: count * 1_000, ..SampledRequest::default() };
    sampled.request.node = format!("node-{node}");
    sampled.request.client = ClientId::new(Credential::Token(token.parse().unwrap()), None, Port::Redis);
    sampled.request.operation = operation.into();
    sampled.request.key = Some(key.to_owned().into());
    sampled.request.value_bytes = 100;
    sampled.request.total_us = if ending == Ending::Late { 500_000 } else { 1_000 };
    sampled
}

/// Makes ten of the shop's writes late on each of these nodes.
pub(crate) fn delay_shop(cluster: &mut [Evidence], nodes: &[u64]) {
    for (number, evidence) in (1..).zip(cluster).filter(|(number, _)| nodes.contains(number)) {
        let late = |key| request(number, "shop", "set", &format!("cart:late{number}{key}"), Ending::Late, 10);
        evidence.requests.extend((0..10).map(late));
        evidence.service.writes.late += 200;
        evidence.service.calm_ms = Some(0);
    }
}

/// Changes the last 30 seconds of a node.
pub(crate) fn lately(evidence: &mut Evidence, change: impl Fn(&mut Reading)) {
    evidence.readings.iter_mut().rev().take(6).for_each(change);
}

fn explained(cluster: &[Evidence], explain: fn(&[Witness<'_>]) -> Option<Explanation>) -> Option<String> {
    let names: Vec<Name> = (1..=3).map(|node| format!("node-{node}").parse().unwrap()).collect();
    let witnesses = names.iter().zip(cluster).map(|(name, evidence)| Witness { name, zone: None, evidence });
    explain(&witnesses.collect::<Vec<_>>()).map(|explanation| explanation.to_string())
}

#[test]
fn nothing_is_said_unless_something_stands_out() {
    let mut cluster = calm();
    lately(&mut cluster[2], |reading| reading.sync_us = 400_000);
    assert_eq!(explained(&cluster, lateness), None, "no request is late");
    delay_shop(&mut cluster, &[1, 2]);
    cluster[0].requests.extend((0..5).map(|_| request(1, "shop", "set", "cart:x", Ending::Timely, 1)));
    cluster[2].readings.iter_mut().for_each(|reading| reading.sync_us = 1_000);
    assert_eq!(explained(&cluster, lateness), None, "the late requests are like the others");
    assert_eq!(explained(&cluster, failure), None);
}

#[test]
fn a_node_that_differs_is_named_with_its_figure_and_its_start() {
    let mut cluster = calm();
    delay_shop(&mut cluster, &[3]);
    lately(&mut cluster[2], |reading| reading.sync_us = 400_000);
    assert_eq!(
        explained(&cluster, lateness).unwrap(),
        "1.1% of writes are late: node-3 takes 400.0ms to sync its disk (its peers: 1.0ms; began 30s ago)"
    );
    lately(&mut cluster[2], |reading| reading.scheduling_delay_us = 9_000);
    assert!(explained(&cluster, lateness).unwrap().contains("node-3 waits 9.0ms for a CPU"));
    lately(&mut cluster[2], |reading| reading.cpu_us = 900_000);
    cluster[2].settings.insert("log.level".into(), "trace".into());
    let busy = explained(&cluster, lateness).unwrap();
    assert!(
        busy.contains("node-3 uses 90% of a core") && busy.ends_with("it has log.level = trace"),
        "{busy}"
    );
}

#[test]
fn a_node_that_the_late_requests_did_not_use_is_not_blamed() {
    let mut cluster = calm();
    delay_shop(&mut cluster, &[1, 2]);
    lately(&mut cluster[2], |reading| reading.sync_us = 400_000);
    assert_eq!(explained(&cluster, lateness), None);
}

#[test]
fn the_user_of_a_resource_is_named_instead_of_its_victim() {
    let mut cluster = calm();
    delay_shop(&mut cluster, &[1, 2, 3]);
    let mut large = request(1, "promo", "get", "promo:0", Ending::Timely, 50);
    large.request.value_bytes = 1 << 20;
    cluster[0].requests.push(large);
    lately(&mut cluster[0], |reading| reading.cpu_us = 900_000);
    assert_eq!(
        explained(&cluster, lateness).unwrap(),
        "3.3% of writes are late: GET requests for `promo:0` move 99% of all bytes \
         (5.0MiB/s; from token:promo (redis) on node-1)"
    );
}

#[test]
fn a_client_that_floods_the_others_is_named() {
    let mut cluster = calm();
    delay_shop(&mut cluster, &[1, 2, 3]);
    for (number, evidence) in (1..).zip(&mut cluster) {
        let write = |key| request(number, "batch", "set", &format!("{number}{key}"), Ending::Timely, 1_000);
        evidence.requests.extend((0..10).map(write));
    }
    let flood = explained(&cluster, lateness).unwrap();
    assert!(
        flood.ends_with("SET requests cause 90% of all work (3000/s; from token:batch (redis))"),
        "{flood}"
    );
}

#[test]
fn one_kind_of_request_is_named_if_the_nodes_lack_cpu_time_and_it_goes_on() {
    let mut cluster = calm();
    delay_shop(&mut cluster, &[1, 2, 3]);
    for (number, evidence) in (1..).zip(&mut cluster) {
        let count =
            |key| request(number, "shop", "incr", &format!("views:{number}{key}"), Ending::Timely, 3_000);
        evidence.requests.extend((0..10).map(count));
    }
    let is_named = |cluster: &[Evidence]| {
        explained(cluster, lateness).is_some_and(|text| text.contains("`views:*` cause"))
    };
    assert!(!is_named(&cluster));
    cluster.iter_mut().for_each(|evidence| lately(evidence, |reading| reading.scheduling_delay_us = 3_000));
    assert!(explained(&cluster, lateness).unwrap().contains("most nodes wait 3.0ms for a CPU"));
    for evidence in &mut cluster {
        lately(evidence, |reading| reading.cpu_us = 600_000);
    }
    lately(&mut cluster[2], |reading| reading.stall_us = 200_000);
    cluster[2].requests.extend((0..9).map(|_| request(3, "shop", "set", "cart:x", Ending::Late, 30)));
    assert!(is_named(&cluster), "a starved node stalls by chance");
    let counts = cluster.iter_mut().flat_map(|evidence| &mut evidence.requests);
    counts.filter(|sampled| sampled.request.operation == "incr").for_each(|sampled| sampled.age_ms = 15_000);
    assert!(!is_named(&cluster));
}

#[test]
fn late_and_failed_requests_are_told_apart_from_the_others() {
    let mut cluster = calm();
    cluster[1].requests.extend((0..9).map(|_| request(2, "shop", "eval", "lock\n", Ending::Late, 1)));
    cluster[1].service.writes.late = 18;
    let late = explained(&cluster, lateness).unwrap();
    assert!(late.starts_with("0.1% of writes are late: they are EVAL requests for `lock"), "{late}");
    assert!(!late.contains('\n'), "{late}");
    cluster[0]
        .requests
        .extend((0..9).map(|key| request(1, "shop", "incr", &format!("rate:{key}"), Ending::Failed, 1)));
    assert_eq!(
        explained(&cluster, failure).unwrap(),
        "requests get errors: they are INCR requests for `rate:*` \
         (100% of them, 0% of the others; from token:shop (redis) on node-1)"
    );
    cluster[1].requests.iter_mut().for_each(|request| request.age_ms = CALM_MS);
    assert_eq!(explained(&cluster, lateness), None, "it is over");
}
