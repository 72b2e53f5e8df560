//! Backups on a server that fails, and beside other commands.

use dynamo_testkit::network::free_address;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, Output, await_until};
use serde_json::json;

use super::mock::{Fault, Mock};
use crate::restore_settings::{ONE_NODE, import};

fn ctl(lab: &Lab, s3: &Mock, code: i32, line: &str) -> Output {
    lab.bash(&format!("{} dynamo-ctl {line}", s3.exports)).expect_code(code)
}

fn fill(lab: &Lab) {
    import(lab, "default", (0..200).map(|key| json!({ "key": format!("k{key}"), "value": "old" })));
}

/// Runs a command in the background until the result is called, which sends SIGTERM and returns the exit status.
fn start<'a>(lab: &'a Lab, s3: &Mock, line: &str) -> impl FnOnce() -> String + use<'a> {
    let job = format!("dynamo-ctl {line} & echo $! > job.pid; wait $!; echo $? > status");
    lab.bash(&format!("{} rm -f status job.pid; ({job}) > job.log 2>&1 &", s3.exports)).expect_code(0);
    || {
        assert!(await_until(TIMEOUT, || lab.bash("kill $(cat job.pid)").code == 0));
        assert!(await_until(TIMEOUT, || lab.bash("test -s status").code == 0), "it ignored the signal");
        lab.bash("cat status").text().trim().to_owned()
    }
}

#[test]
fn an_outage_is_waited_for_but_a_mistake_is_not() {
    let lab = Lab::new();
    let s3 = Mock::start();
    let _cluster = lab.dev(ONE_NODE);
    ctl(&lab, &s3, 0, "put k kept");
    let mut refusals = 0..8;
    let mut truncations = 0..1;
    s3.spoil(move |head| match head {
        _ if head.starts_with("PUT /b/layers") => refusals.next().map(|_| Fault::Status(503, "SlowDown")),
        _ if head.contains("prefix=") => truncations.next().map(|_| Fault::Truncated),
        _ => None,
    });
    ctl(&lab, &s3, 0, "backup create s3://b && dynamo-ctl backup cat s3://b | grep kept");

    s3.spoil(|_| Some(Fault::Status(403, "SignatureDoesNotMatch")));
    assert!(ctl(&lab, &s3, 1, "backup create s3://b").stderr.contains("the credentials"));
    assert_eq!(s3.count(""), 1);
    let with = |variable: &str, code| {
        lab.bash(&format!("{} {variable} dynamo-ctl backup create s3://b", s3.exports))
            .expect_code(code)
            .stderr
    };
    let closed = with(&format!("AWS_ENDPOINT_URL=http://{}", free_address()), 1);
    assert!(closed.contains("refused") && closed.contains("check AWS_ENDPOINT_URL"), "{closed}");
    assert!(with("AWS_CA_BUNDLE=missing.pem", 2).contains("missing.pem"));

    s3.spoil(|head| {
        (head.starts_with("PUT") && !head.contains("x-amz-checksum-"))
            .then_some(Fault::Status(400, "Content-MD5 is required"))
    });
    assert!(with("", 1).contains("AWS_CHECKSUM_ALGORITHM=sha256"));
    with("AWS_CHECKSUM_ALGORITHM=sha256", 0);
}

#[test]
fn a_signal_ends_the_wait_for_a_silent_server() {
    let lab = Lab::new();
    let s3 = Mock::start();
    let _cluster = lab.dev(ONE_NODE);
    s3.spoil(|_| Some(Fault::Silent));
    let stop = start(&lab, &s3, "backup create s3://b");
    assert!(await_until(TIMEOUT, || s3.count("") > 0));
    assert_eq!(stop(), "143");
}

#[test]
#[ignore = "outlasts a lock"]
fn an_unanswered_renewal_does_not_lose_the_lock() {
    let lab = Lab::new();
    let s3 = Mock::start();
    let _cluster = lab.dev(ONE_NODE);
    fill(&lab);
    let mut writes = 0..;
    s3.spoil(move |head| {
        (head.starts_with("PUT /b/locks") && writes.next() == Some(1)).then_some(Fault::Silent)
    });
    let _stop = start(&lab, &s3, "backup create s3://b --rate 1/s");
    assert!(await_until(std::time::Duration::from_mins(6), || lab.path().join("status").exists()));
    ctl(&lab, &s3, 0, "backup verify s3://b");
}

#[test]
fn a_backup_that_is_being_restored_is_not_pruned() {
    let lab = Lab::new();
    let s3 = Mock::start();
    let _cluster = lab.dev(ONE_NODE);
    fill(&lab);
    for (dir, copy) in [("s3://b", "one"), ("local", "two")] {
        let create = || ctl(&lab, &s3, 0, &format!("backup create {dir} -b default"));
        let prune =
            || ctl(&lab, &s3, 0, &format!("backup prune {dir} --keep-last 1 --yes --jq '.items[].state'"));
        create();
        let stop = start(&lab, &s3, &format!("restore {dir} -b default --into {copy} --rate 1/s"));
        assert!(await_until(TIMEOUT, || lab.ctl(&["bucket", "show", copy]).code == 0));
        create();
        create();
        assert_eq!(prune().text(), "kept\nremoved\nkept\n");
        assert_eq!(stop(), "143");
        assert_eq!(prune().text(), "removed\nkept\n");
    }
    s3.spoil(|head| (!head.starts_with("GET")).then_some(Fault::Status(403, "AccessDenied")));
    ctl(&lab, &s3, 0, "restore s3://b -b default --into three && dynamo-ctl get -b three k7");
    ctl(&lab, &s3, 0, "backup prune s3://b --keep-last 1 --dry-run");
}

#[test]
fn prune_downloads_only_what_shows_that_an_intact_backup_stays() {
    let lab = Lab::new();
    let s3 = Mock::start();
    let _cluster = lab.dev(ONE_NODE);
    fill(&lab);
    ctl(&lab, &s3, 0, "backup create s3://b");
    let old = s3.state().objects.clone();
    ctl(&lab, &s3, 0, "put added v && dynamo-ctl backup create s3://b");
    let flip = || {
        let objects = &mut s3.state().objects;
        objects
            .iter_mut()
            .find(|(key, _)| key.starts_with("layers") && !old.contains_key(*key))
            .unwrap()
            .1[20] ^= 1;
    };
    let prune = "backup prune s3://b --keep-last 1 --yes";
    flip();
    let before = s3.state().objects.clone();
    ctl(&lab, &s3, 1, prune);
    assert_eq!(s3.state().objects, before);
    flip();
    s3.spoil(|_| None);
    let shown = ctl(&lab, &s3, 0, prune).stderr;
    assert_eq!(s3.count("GET /b/layers"), 1);
    assert!(shown.contains("this will remove 1 backup"), "{shown}");
}
