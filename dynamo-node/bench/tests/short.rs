//! Smoke tests. They check that the benchmarks run, and assert nothing about speed.

use std::process::Command;

use dynamo_testkit::Lab;

#[test]
fn the_baseline_and_this_store_do_everything_that_they_are_asked() {
    let lab = Lab::new();
    let programs = lab.bin("dynamo-node");
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args(["--system", "baseline,dynamo", "--rounds", "1", "--duration", "800ms", "--in-flight", "2"]);
    bench.arg("--programs").arg(programs.parent().unwrap()).arg("--dir").arg(lab.path());
    let ran = bench.output().unwrap();
    let (told, complaints) = (String::from_utf8_lossy(&ran.stdout), String::from_utf8_lossy(&ran.stderr));
    assert!(ran.status.success() && complaints.is_empty(), "{complaints}\n{told}");
    for (name, workloads) in [("| baseline ", 6), ("| this store ", 14)] {
        let rows: Vec<&str> = told.lines().filter(|line| line.starts_with(name)).collect();
        assert_eq!(rows.len(), workloads, "one for each workload: {told}");
        assert!(rows.iter().all(|row| !row.contains(" 0 ")), "something was done each time: {told}");
    }
    let mut left = lab.path().read_dir().unwrap().map(|entry| entry.unwrap().file_name());
    assert!(!left.any(|name| name.to_string_lossy().starts_with("dynamo-bench-")), "its directory is gone");
}

#[test]
fn the_wide_area_run_fills_its_three_tables() {
    let lab = Lab::new();
    let programs = ["dynamo-node", "dynamo-ctl"].map(|name| lab.bin(name));
    let mut bench = Command::new(env!("CARGO_BIN_EXE_dynamo-bench"));
    bench.args(["wide-area", "--latency", "3ms", "--partitions", "16", "--requests", "8", "--keys", "20"]);
    bench.args(["--settle", "100ms"]);
    bench.arg("--programs").arg(programs[0].parent().unwrap()).arg("--dir").arg(lab.path());
    let ran = bench.output().unwrap();
    let (told, complaints) = (String::from_utf8_lossy(&ran.stdout), String::from_utf8_lossy(&ran.stderr));
    assert!(ran.status.success() && complaints.is_empty(), "{complaints}\n{told}");
    for (start, rows) in [("| QUIC |", 3), ("| HTTP |", 3), ("| Redis |", 3), ("| `dynamo-ctl backup", 2)] {
        assert_eq!(told.lines().filter(|line| line.starts_with(start)).count(), rows, "{told}");
    }
}
