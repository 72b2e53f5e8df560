//! Smoke tests. They check that the benchmarks run, and assert nothing about speed.

use std::process::Command;

use dynamo_testkit::Lab;

#[test]
fn the_store_runs_all_workloads() {
    let lab = Lab::new();
    let programs = lab.bin("dynamo-node");
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args(["--system", "dynamo", "--rounds", "1", "--duration", "3s", "--in-flight", "2"]);
    bench.arg("--programs").arg(programs.parent().unwrap()).arg("--dir").arg(lab.path());
    let output = bench.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && stderr.is_empty(), "{stderr}\n{stdout}");
    let rows: Vec<&str> = stdout.lines().filter(|line| line.starts_with("| this store ")).collect();
    assert_eq!(rows.len(), 14, "one for each workload: {stdout}");
    assert!(rows.iter().all(|row| !row.contains(" 0 ")), "something was done each time: {stdout}");
    let mut left = lab.path().read_dir().unwrap().map(|entry| entry.unwrap().file_name());
    assert!(!left.any(|name| name.to_string_lossy().starts_with("dynamo-bench-")), "its directory is gone");
}

#[test]
fn every_feature_runs_at_both_sizes() {
    let lab = Lab::new();
    let programs = ["dynamo-node", "dynamo-ctl", "dynamo-top"].map(|name| lab.bin(name));
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args("features --keys 20 --duration 10ms --seed 1".split(' '));
    bench.arg("--programs").arg(programs[0].parent().unwrap()).arg("--dir").arg(lab.path());
    let output = bench.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{}\n{stdout}", String::from_utf8_lossy(&output.stderr));
    let rows = |size: &str| stdout.lines().filter(|line| line.contains(size)).count();
    assert_eq!(rows("| small |"), rows("| large |"), "{stdout}");
    for interface in ["Rust", "HTTP", "HTTPS", "Redis", "Redis with TLS", "shell"] {
        assert!(stdout.contains(&format!("| {interface}: ")), "{stdout}");
    }
}

#[test]
fn the_ycsb_mixes_find_their_keys_through_both_interfaces() {
    let lab = Lab::new();
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args(
        "ycsb --only-dynamo --keys 200 --rounds 1 --duration 1s --latency-duration 1s --chart".split(' '),
    );
    bench.arg(lab.path().join("chart.svg"));
    bench.arg("--programs").arg(lab.bin("dynamo-node").parent().unwrap()).arg("--dir").arg(lab.path());
    let output = bench.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && !stderr.contains("found nothing"), "{stderr}\n{stdout}");
    let chart = std::fs::read_to_string(lab.path().join("chart.svg")).unwrap();
    for name in ["Dynamo, Rust client", "Dynamo, Redis port"] {
        assert!(stdout.contains(&format!("| {name} | 95% |")) && chart.contains(name), "{stdout}");
    }
    assert!(stdout.contains("| get p50, ms |") && stdout.contains("| control's sync |"), "{stdout}");
}

#[test]
fn the_wide_area_run_fills_its_three_tables() {
    let lab = Lab::new();
    let programs = ["dynamo-node", "dynamo-ctl"].map(|name| lab.bin(name));
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args(["wide-area", "--latency", "3ms", "--partitions", "16", "--requests", "8", "--keys", "20"]);
    bench.args(["--settle", "100ms"]);
    bench.arg("--programs").arg(programs[0].parent().unwrap()).arg("--dir").arg(lab.path());
    let output = bench.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && stderr.is_empty(), "{stderr}\n{stdout}");
    for (start, rows) in [("| QUIC |", 3), ("| HTTP |", 3), ("| Redis |", 3), ("| `dynamo-ctl backup", 2)] {
        assert_eq!(stdout.lines().filter(|line| line.starts_with(start)).count(), rows, "{stdout}");
    }
}

#[test]
fn the_store_scenarios_fill_their_tables() {
    let lab = Lab::on_disk();
    for (line, rows) in [
        ("store --keys 1000 --duration 1s --idle 1s", ["| 64 | ", "| SET | ", "% |", "| 50 ms | 3 | "]),
        (
            "growth --sizes 0 --value-size 64KiB --gets 100 --partitions 16 --sessions 1s --load 50",
            ["| start to first answer | ", "| per GET, after 90 ", "| memory after ", " ms | 0 |"],
        ),
    ] {
        let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
        bench.args(line.split(' '));
        bench.arg("--programs").arg(lab.bin("dynamo-node").parent().unwrap()).arg("--dir").arg(lab.path());
        let output = bench.output().unwrap();
        let stdout = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && stderr.is_empty(), "{stderr}\n{stdout}");
        assert!(rows.iter().all(|row| stdout.contains(row)), "{stdout}");
    }
}

#[test]
fn a_fault_and_a_burst_account_for_every_request() {
    let lab = Lab::new();
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args("faults --fault delay --burst simultaneous --duration 6s --warm-up 1s".split(' '));
    bench.arg("--programs").arg(lab.bin("dynamo-node").parent().unwrap()).arg("--dir").arg(lab.path());
    let output = bench.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}\n{stdout}");
    for client in ["Redis", "Rust"] {
        for counts in ["GET | 240 | 0 | 0", "SET | 240", "updates | 240"] {
            assert!(stdout.contains(&format!("| delay | {client} | {counts} |")), "{stdout}");
        }
    }
    assert!(stdout.contains("| simultaneous | 180 of 50 kB | 20 Mbit/s | "), "{stdout}");
}

#[test]
fn no_request_fails_while_a_site_is_retired_or_added_and_a_cut_loses_nothing() {
    let lab = Lab::new();
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args("sites --partitions 16 --duration 2s --rate 3".split(' '));
    bench.arg("--programs").arg(lab.bin("dynamo-node").parent().unwrap()).arg("--dir").arg(lab.path());
    let output = bench.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}\n{stdout}");
    for phase in ["two sites", "retiring a site", "one site", "adding a site"] {
        let rows = stdout.lines().filter(|line| line.starts_with(&format!("| {phase} |")));
        let errors: Vec<_> = rows.filter_map(|row| row.split(" | ").nth(3)).collect();
        assert_eq!(errors, ["0"; 3], "{stdout}");
    }
    assert!(stdout.contains("Zone b had every acknowledged increment"), "{stdout}");
}
