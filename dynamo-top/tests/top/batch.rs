//! Batch output from recordings: each row has its own timestamp, and gaps in polling are not reported as
//! outages.

use std::io::Cursor;
use std::path::Path;
use std::time::Duration;

use dynamo_top::batch::{Batch, Options};
use dynamo_top::cli::Output;
use dynamo_top::input::poller::Response;
use dynamo_top::input::recording::{self, Header};
use dynamo_top::input::replay::Replay;
use dynamo_top::input::{Input, Player};
use dynamo_top::tui::pane::Pane;

use crate::fixture;

/// Replays responses with an update every `delay_s`, and returns each row's second and freshness.
async fn rows(response: impl Iterator<Item = Response>, delay_s: u64) -> Vec<(u64, String)> {
    let addresses = (1..=3).map(fixture::address).collect();
    let mut text = Header::new("prod".into(), fixture::START_MS, addresses).write() + "\n";
    response.for_each(|response| text += &(recording::write(&response) + "\n"));
    let replay = Replay::read(Path::new("some.jsonl"), Cursor::new(text.into_bytes())).unwrap();
    let mut app = fixture::empty();
    app.settings.is_replay = true;
    app.settings.delay = Duration::from_secs(delay_s);
    let order = Options { pane: Pane::Overview, output: Output::Csv, iterations: None, speed: None };
    let mut written = Vec::new();
    let input = Input::Replay(Box::new(Player::new(replay, 1.0)));
    assert!(Batch::new(input, app, order, None).run(&mut written).await.unwrap());
    let written = String::from_utf8(written).unwrap();
    let row = |line: &str| {
        let cells: Vec<&str> = line.split(',').collect();
        ((cells[0].parse::<u64>().unwrap() - fixture::START_MS) / 1_000, cells[1].to_owned())
    };
    written.lines().skip(1).map(row).collect()
}

#[tokio::test]
async fn nodes_stay_live_at_end_of_recording() {
    let ends = |rows: Vec<(u64, String)>| {
        assert!(rows.iter().all(|(_, freshness)| freshness == "LIVE"), "{rows:?}");
        rows.into_iter().map(|(at_s, _)| at_s).collect::<Vec<_>>()
    };
    assert_eq!(ends(rows((0..30).flat_map(fixture::response), 12).await), [13, 25, 30]);
    assert_eq!(ends(rows((0..30).flat_map(fixture::response), 100).await), [30]);
}

#[test]
fn the_maintenance_pane_keeps_its_released_names_in_json_and_csv() {
    for pane in ["upkeep", "maintenance"] {
        let print = |format| {
            let mut top = std::process::Command::new(env!("CARGO_BIN_EXE_dynamo-top"));
            top.env_clear().args(["--demo", "--batch", "-n", "1", "--pane", pane, "-o", format]);
            String::from_utf8(top.output().unwrap().stdout).unwrap()
        };
        let json: serde_json::Value = serde_json::from_str(&print("json")).unwrap();
        assert_eq!(json["pane"], "upkeep");
        assert_eq!(json["upkeep"]["rates"][8][0], "records reaped");
        assert!(print("csv").contains(",records reaped,"));
        assert!(print("table").contains("\ntombstones purged "));
    }
}

#[test]
fn an_old_recording_says_which_panes_it_lacks() {
    let recording = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/top/recordings/protocol-1.jsonl.gz");
    for pane in [Pane::Clients, Pane::Buckets, Pane::Slowlog, Pane::NodeDetail, Pane::LargestKeys] {
        let mut top = std::process::Command::new(env!("CARGO_BIN_EXE_dynamo-top"));
        top.env_clear().args(["--replay", recording, "--batch", "-n", "1", "--pane", pane.name()]);
        let text = String::from_utf8(top.output().unwrap().stdout).unwrap();
        assert!(text.contains("no data: not in the recording"), "{text}");
    }
}

#[tokio::test]
async fn timestamps_advance_during_an_outage() {
    let silent = (10..40)
        .flat_map(fixture::response)
        .map(|response| Response { answer: Err("no answer".into()), ..response });
    let rows = rows((0..10).flat_map(fixture::response).chain(silent), 10).await;
    let actual: Vec<(u64, &str)> = rows.iter().map(|(at_s, freshness)| (*at_s, freshness.as_str())).collect();
    assert_eq!(actual, [(11, "LIVE"), (21, "DOWN"), (31, "DOWN"), (40, "DOWN")]);
}

#[tokio::test]
async fn polling_gaps_are_not_outages() {
    let rows = rows((0..40).step_by(15).flat_map(fixture::response), 4).await;
    assert_eq!(rows, [1, 16, 31].map(|at_s| (at_s, "LIVE".to_owned())));
}
