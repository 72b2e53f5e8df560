//! `bench` against a real cluster: counts, cleanup and the exit status of `--gate`.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Command;
use std::time::UNIX_EPOCH;

use dynamo_testkit::Lab;
use serde_json::Value;

fn now_us() -> u128 {
    UNIX_EPOCH.elapsed().unwrap().as_micros()
}

/// The fields of each operation.
fn timeline(lab: &Lab, file: &str) -> Vec<Vec<String>> {
    let text = fs::read_to_string(lab.path().join(file)).unwrap();
    let lines = text.strip_prefix("began_us,latency_us,operation,result\n").unwrap().lines();
    lines.map(|line| line.split(',').map(str::to_owned).collect()).collect()
}

#[test]
fn bench_measures_load_and_cleans_up() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    let bench = |code: i32, line: &str| -> Value {
        let line: Vec<&str> = ["bench", "-o", "json"].into_iter().chain(line.split_whitespace()).collect();
        let output = lab.ctl(&line).expect_code(code);
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    };

    let first_us = now_us();
    let closed = bench(
        0,
        "--keys 20 --count 200 --warm-up 0s --concurrency 4 --value-size 10..20 --distribution zipf --prefix b: \
         --gate errors<=0 --gate throughput>0 --gate p99<1h --hdr out.hgrm --timeline out.csv",
    );
    assert_eq!(
        (&closed["loop"], &closed["keys"], &closed["concurrency"]),
        (&"closed".into(), &20.into(), &4.into())
    );
    let rows = closed["items"].as_array().unwrap();
    let done: Vec<u64> = rows.iter().map(|row| row["done"].as_u64().unwrap()).collect();
    assert!(done[0] == 200 && done[1] > 0 && done[1] + done[2] == 200, "{done:?}");
    assert!(closed["gates"].as_array().unwrap().iter().all(|gate| gate["is_met"] == true), "{closed:#}");
    let text = fs::read_to_string(lab.path().join("out.hgrm")).unwrap();
    assert!(text.contains("Total count    =          200"), "{text}");
    let lines = timeline(&lab, "out.csv");
    let of_kind = |kind: &str| lines.iter().filter(|line| line[2] == kind && line[3] == "ok").count() as u64;
    assert_eq!([lines.len() as u64, of_kind("read"), of_kind("write")], done[..]);
    let began_us = |line: &Vec<String>| line[0].parse::<u128>().unwrap();
    assert!(lines.iter().all(|line| (first_us..now_us()).contains(&began_us(line))), "{lines:?}");
    assert_eq!(lab.ctl(&["keys", "--prefix", "b:"]).expect_code(0).text().lines().count(), 20);
    let value = lab.ctl(&["get", "b:0", "--sibling", "1"]).expect_code(0).stdout;
    assert!((10..=20).contains(&value.len()), "{value:?}");

    let open = bench(
        15,
        "--keys 20 --rate 100/s --duration 1s --warm-up 100ms --reads 100 --prefix b: --cleanup --gate read.p50<=0ms --gate write.max<1s",
    );
    assert_eq!((&open["loop"], &open["rate_per_second"]), (&"open".into(), &100.0.into()));
    assert_eq!(open["items"][0]["done"], 100, "every operation that was due in that second, and no other");
    assert!(open["gates"].as_array().unwrap().iter().all(|gate| gate["is_met"] == false), "{open:#}");
    assert_eq!(lab.ctl(&["keys"]).expect_code(0).text(), "", "nothing is left");

    let missed = lab
        .ctl(&["bench", "--keys", "1", "--count", "1", "--warm-up", "0s", "--gate", "max<=0ms"])
        .expect_code(15);
    assert!(
        missed.stderr.contains("error: 1 of 1 gates were missed\ncause: gate max<=0ms: missed, "),
        "{}",
        missed.stderr
    );
    assert!(missed.stderr.contains("--cleanup to delete them"), "{}", missed.stderr);
    assert!(missed.text().contains("gate max<=0ms: missed"), "{}", missed.text());
    for (code, line) in [
        (2, &["bench", "--gate", "fast"][..]),
        (2, &["bench", "--value-size", "2MiB"]),
        (4, &["bench", "--bucket", "nobody"]),
        (0, &["bench", "-n"]),
    ] {
        lab.ctl(line).expect_code(code);
    }

    // Values that `bench` did not write are neither replaced nor deleted.
    lab.ctl(&["put", "mine:1", "milk"]).expect_code(0);
    let line = "bench --prefix mine: --keys 2 --count 2 --warm-up 0s --cleanup";
    let line: Vec<&str> = line.split(' ').collect();
    for line in [&line[..], &[&line[..], &["--dry-run"]].concat(), &[&line[..], &["--no-fill"]].concat()] {
        let refused = lab.ctl(line).expect_code(9);
        assert!(refused.stderr.contains("`mine:1` has a value not written by bench"), "{}", refused.stderr);
    }
    let line = [&line[..], &["--no-fill", "--reads", "100"]].concat();
    assert!(lab.ctl(&line).expect_code(0).stderr.contains("skipped 1 key with values not written by bench"));
    assert_eq!(lab.ctl(&["get", "mine:1"]).text(), "milk");

    // Without a quorum, all requests and the cleanup fail, but the results are still reported.
    // The timeout must outlast failure detection, or the node's error races with the client's own timeout.
    cluster.kill9(2);
    cluster.kill9(3);
    let line = "bench --no-fill --keys 2 --count 4 --warm-up 0s --prefix c: --hdr failed.hgrm --timeline failed.csv --gate p50<1h";
    let line: Vec<&str> = line.split(' ').collect();
    let failed = lab.ctl(&line).expect_code(15);
    assert!(failed.text().contains("gate p50<1h: missed, too many operations failed"), "{}", failed.text());
    let line: Vec<&str> = line.into_iter().chain(["--cleanup"]).collect();
    let failed = lab.ctl(&line).expect_code(6);
    assert!(failed.text().contains("4 failed: "), "{}", failed.text());
    let expected = "note: some of keys c:0 to c:1 may remain in bucket default\nerror: ";
    assert!(failed.stderr.starts_with(expected), "{}", failed.stderr);
    let not_looked = lab.ctl(&["bench", "--keys", "2", "--prefix", "c:"]).expect_code(6);
    assert!(not_looked.stderr.starts_with("error: "), "nothing was written: {}", not_looked.stderr);
    let not_filled = lab.ctl(&["bench", "--keys", "2"]).expect_code(6);
    assert!(not_filled.stderr.contains("may remain in bucket default"), "{}", not_filled.stderr);
    let text = fs::read_to_string(lab.path().join("failed.hgrm")).unwrap();
    assert!(text.contains("Total count    =            0"), "{text}");
    let lines = timeline(&lab, "failed.csv");
    assert!(lines.len() == 4 && lines.iter().all(|line| line[3] != "ok"), "{lines:?}");
}

#[test]
fn timeline_write_error_still_reports_results() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    let pipe = lab.path().join("pipe.csv");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    // The output exceeds the pipe's buffer, so some writes happen after the reader has closed it.
    let reader = std::thread::spawn(|| BufReader::new(fs::File::open(pipe).unwrap()).lines().next());
    let line = "bench -o json --keys 2 --reads 100 --count 4000 --warm-up 0s --timeline pipe.csv";
    let broken = lab.ctl(&line.split(' ').collect::<Vec<_>>()).expect_code(1);
    assert!(reader.join().unwrap().unwrap().unwrap().starts_with("began_us,"));
    assert!(broken.stderr.contains("pipe.csv"), "{}", broken.stderr);
    let report: Value = serde_json::from_slice(&broken.stdout).unwrap();
    assert_eq!(report["items"][0]["done"], 4000);
}
