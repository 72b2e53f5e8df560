//! `background-table` on timelines whose ratios are known. It has to find the lulls where the core takes them.

#![allow(clippy::unwrap_used, reason = "a panic in a test is a finding")]

use std::fmt::Write as _;
use std::fs;

use dynamo_core::lull;
use dynamo_core::time::Timestamp;
use dynamo_testkit::Lab;

/// The row of a job from second 20 to 40, with an operation each millisecond. `outcome` gives those of the job that begin outside lulls.
fn row(lab: &Lab, outcome: impl Fn(u64) -> (u64, &'static str)) -> String {
    let mut timeline = "began_us,latency_us,operation,result\n".to_owned();
    for began_ms in 0..60_000 {
        let (latency_us, result) = match (began_ms / 1_000, lull::left_ms(Timestamp(began_ms), 1)) {
            (20..40, None) => outcome(began_ms),
            (20..40, Some(_)) => (2_000, "ok"),
            _ => (1_000, "ok"),
        };
        writeln!(timeline, "{},{latency_us},read,{result}", began_ms * 1_000).unwrap();
    }
    fs::write(lab.path().join("timeline"), timeline).unwrap();
    fs::write(lab.path().join("phases"), "quiet 0 19.9\nreap 20 40\nquiet 40.1 60\n").unwrap();
    let line = format!("'{}/background-table' timeline phases", env!("CARGO_MANIFEST_DIR"));
    lab.shell(&line).expect_code(0).text().lines().last().unwrap().to_owned()
}

#[test]
fn a_job_is_compared_with_its_lulls_and_with_the_time_around_it() {
    let lab = Lab::new();
    if !lab.has("type python3") {
        return;
    }
    assert_eq!(row(&lab, |_| (3_000, "ok")), "| reap | 1 | 20 s | 3.0 ms | 1.50 | 1.50 to 1.50 | 3.00 |");
    let some_fail = row(&lab, |began_ms| (500, if began_ms % 20 == 0 { "overloaded" } else { "ok" }));
    assert!(
        some_fail.starts_with("| reap | 1 | 20 s | inf ms | inf |"),
        "a quick failure is no quick answer: {some_fail}"
    );
}
