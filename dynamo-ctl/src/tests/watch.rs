//! `--watch`, `--until`, filters and columns against a fake cluster.

use dynamo_types::wire::operation::OperationState;

use crate::schema::sample;
use crate::tests::fake::{FakeCluster, Step};

#[tokio::test]
async fn until_succeeds_or_times_out() {
    let fixture = FakeCluster::new();
    fixture.with(|fake| {
        fake.view.operations = vec![sample::operation()];
        fake.steps.extend((0..2).map(|_| -> Step { Box::new(|_| {}) }));
        fake.steps.push_back(Box::new(|fake| fake.view.operations[0].state = OperationState::Done));
    });
    let came = fixture.run("op list --watch=10ms --until .items[0].state==\"done\" -o json").await;
    assert_eq!(came.code, 0, "{came:?}");
    let states: Vec<String> = came
        .out
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap())
        .map(|look| look["items"][0]["state"].as_str().unwrap().to_owned())
        .collect();
    assert!(states.len() >= 2 && states.last().unwrap() == "done", "one line a look: {came:?}");
    assert!(states[..states.len() - 1].iter().all(|state| state == "running"), "{came:?}");

    let quiet = fixture.run("op list --until .items[0].state==\"done\" --jq .items[0].operation").await;
    assert_eq!((quiet.code, quiet.out.as_str()), (0, "0123456789abcdef\n"), "only the last look is told");
    let late = fixture.run("op list --until .items[0].state==\"lost\" --timeout 1s -o json").await;
    assert_eq!(late.code, 8, "{late:?}");
    assert!(late.out.is_empty() && late.err.contains("\"code\":\"not-yet\""), "{late:?}");
    let wrong = fixture.run("op list --until .items[").await;
    assert_eq!(wrong.code, 2, "{wrong:?}");
}

#[tokio::test]
async fn watch_defaults_to_json_on_a_pipe() {
    let fixture = FakeCluster::new();
    let watched = fixture.run("node list --watch=10ms --until .cluster==\"prod\"").await;
    assert_eq!(watched.code, 0, "{watched:?}");
    assert_eq!(watched.json()["kind"], "nodes", "{watched:?}");
    let table = fixture.run("node list --watch=10ms --until .cluster==\"prod\" -o table").await;
    assert!(table.out.contains("NODE"), "{table:?}");
}

#[tokio::test]
async fn until_evaluates_the_json_output() {
    let fixture = FakeCluster::new();
    let ring = fixture.run("ring show --until .moving==1").await;
    assert_eq!(ring.code, 0, "the table has no such field: {ring:?}");
    assert!(ring.out.contains("NODE"), "{ring:?}");
}

#[tokio::test]
async fn filters_and_columns_apply_to_any_command() {
    let fixture = FakeCluster::new();
    let names = fixture.run("node list --jq .items[].name").await;
    assert_eq!((names.code, names.out.as_str()), (0, "node-1\nnode-2\nnode-3\nnode-4\n"));
    let columns = fixture.run("node list --columns node,id --sort-by -node --no-headers").await;
    assert_eq!(columns.out.lines().next().unwrap().split_whitespace().next(), Some("node-4"), "{columns:?}");
    let unknown = fixture.run("node list --columns nme -o csv").await;
    assert_eq!(unknown.code, 2);
    assert!(unknown.err.contains("hint: did you mean name?"), "{unknown:?}");
    let none = fixture.run("op list -o csv --columns state,operation").await;
    assert_eq!((none.code, none.out.as_str()), (0, "state,operation\n"), "a header, also of nothing");
    let unknown = fixture.run("op list -o csv --columns stat").await;
    assert_eq!(unknown.code, 2, "{unknown:?}");
    let no_filter = fixture.run("node list --jq .items[").await;
    assert_eq!((no_filter.code, no_filter.out.as_str()), (2, ""), "{no_filter:?}");
    let table = fixture.run("node list --jq .items -o table").await;
    assert_eq!(table.code, 2, "{table:?}");
    let failed = fixture.run("node list --jq .cluster.x -o json").await;
    assert_eq!(failed.code, 1, "{failed:?}");
    assert!(failed.err.contains("\"code\":\"filter-failed\""), "{failed:?}");
}
