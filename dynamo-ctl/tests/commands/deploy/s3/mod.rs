//! Backups in S3: interruptions, locks, long listings and credentials.

mod faults;
mod mock;

use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc;

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until};

use super::s3_server::S3Server;

const URL: &str = "s3://backups/some/prefix";

#[test]
#[ignore = "long suite"]
fn a_killed_backup_a_concurrent_prune_and_paged_listings_lose_nothing() {
    let lab = Lab::new();
    let s3 = S3Server::start(&lab);
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "64"]);
    let run = |line: &str| lab.bash(&format!("set -o pipefail; {} {line}", s3.exports));
    // 18 buckets make more layers than the 1,000 of one page.
    let write = |value: &str| {
        let mut lines = String::new();
        for (bucket, key) in (0..18).flat_map(|bucket| (0..300).map(move |key| (bucket, key))) {
            writeln!(lines, r#"{{"bucket": "b{bucket}", "key": "k{key}", "value": "{value}"}}"#).unwrap();
        }
        lab.ctl_with_stdin(&["import", "-", "--update"], lines.as_bytes()).expect_code(0);
    };
    run("for n in $(seq 0 17); do dynamo-ctl bucket set b$n || exit; done").expect_code(0);
    write("old");
    run(&format!("dynamo-ctl backup list {URL}")).expect_code(4);
    run(&format!("dynamo-ctl backup create {URL}")).expect_code(0);
    write("new");

    let prune = format!("dynamo-ctl backup prune {URL} --keep-last 1");
    let unlisted = || run(&format!("{prune} --dry-run --no-lock")).stderr;
    run(&format!("dynamo-ctl backup create {URL} --rate 40/s > create.log 2>&1 & echo $! > create.pid"))
        .expect_code(0);
    assert!(await_until(TIMEOUT, || unlisted().contains("not listed")), "{}", run("cat create.log").text());
    assert!(run(&format!("{prune} --yes")).expect_code(5).stderr.contains("another command is writing"));
    run("kill -9 $(cat create.pid)").expect_code(0);
    assert!(
        await_until(TIMEOUT, || run(&format!("{prune} --yes")).code == 0),
        "the lock of a killed command stays"
    );
    let values = || {
        run(&format!("dynamo-ctl backup cat {URL} | grep -oE '\"(old|new)\"' | uniq -c | tr -d ' '"))
            .expect_code(0)
            .text()
            .to_owned()
    };
    assert_eq!(values(), "5400\"old\"\n");

    run(&format!("dynamo-ctl backup create {URL}")).expect_code(0);
    write("new");
    run(&format!("dynamo-ctl delete --bucket b0 k0 && dynamo-ctl backup create {URL} && {prune} --yes"))
        .expect_code(0);
    assert_eq!((values().as_str(), unlisted().as_str()), ("5399\"new\"\n", ""));
    assert_eq!(
        run(&format!("dynamo-ctl backup verify {URL} --jq '.items[].state'")).expect_code(0).text(),
        "whole\n"
    );
    run(&format!(
        "dynamo-ctl restore {URL} --bucket b1 --into copy && dynamo-ctl get --bucket copy k7 | grep -x new"
    ))
    .expect_code(0);

    for line in [
        format!("AWS_SECRET_ACCESS_KEY=wrong dynamo-ctl backup verify {URL}"),
        "dynamo-ctl backup verify s3://no-such-bucket/x".to_owned(),
    ] {
        let failed = run(&line);
        assert!(
            matches!(failed.code, 1 | 4)
                && !failed.stderr.contains("corrupt")
                && !failed.stderr.contains("wrong"),
            "{failed:?}"
        );
    }
}

/// Acts as the instance metadata service and as an empty bucket. Returns its URL and the heads of its requests.
fn mock() -> (String, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (requests, received) = mpsc::channel();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: Vec<String> = BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
                .collect();
            let body = match head[0].split(' ').nth(1).unwrap() {
                "/latest/api/token" => "token",
                "/latest/meta-data/iam/security-credentials/" => "role",
                "/latest/meta-data/iam/security-credentials/role" => {
                    r#"{"AccessKeyId": "FROMROLE", "SecretAccessKey": "secret", "Token": "token", "Expiration": "2999-01-01T00:00:00Z"}"#
                }
                _ => "<ListBucketResult></ListBucketResult>",
            };
            requests.send(head.join("\n")).unwrap();
            write!(
                stream,
                "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });
    (url, received)
}

#[test]
fn instance_credentials_are_used_only_on_request() {
    let lab = Lab::new();
    let (url, requests) = mock();
    let endpoints =
        format!("NO_PROXY=127.0.0.1 AWS_ENDPOINT_URL={url} AWS_EC2_METADATA_SERVICE_ENDPOINT={url}");
    let list = |variables: &str| lab.bash(&format!("{endpoints} {variables} dynamo-ctl backup list {URL}"));
    for variables in [
        "",
        "AWS_EC2_METADATA_DISABLED=true",
        "AWS_ACCESS_KEY_ID= AWS_ROLE_ARN=role",
        "AWS_SKIP_SIGNATURE=true",
    ] {
        assert!(list(variables).expect_code(2).stderr.contains("no credentials for S3"));
    }
    assert_eq!(requests.try_iter().count(), 0);
    list("AWS_EC2_METADATA_DISABLED=false").expect_code(4);
    assert!(requests.try_iter().last().unwrap().contains("Credential=FROMROLE/"));
    let secret =
        lab.bash(&format!("{endpoints} dynamo-ctl backup list s3://ada:hunter2@host/x")).expect_code(2);
    assert!(!secret.stderr.contains("hunter2"), "{}", secret.stderr);
}
