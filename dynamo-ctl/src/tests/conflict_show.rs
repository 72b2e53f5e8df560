//! `conflict show` and `conflict diff` against a fake cluster.

use dynamo_types::error::Failure;
use dynamo_types::wire::client::Ancestor;
use dynamo_types::wire::rpc::{Answer, Verb};
use serde_json::json;
use unicode_width::UnicodeWidthStr;

use super::conflict::{keys, two_members};
use super::fake::FakeCluster;
use super::siblings;

/// Serves siblings that all have one ancestor.
fn conflict(ancestor: &str, values: &[impl AsRef<str>]) -> FakeCluster {
    let mut got =
        siblings::got(&values.iter().map(|value| Some(value.as_ref().as_bytes())).collect::<Vec<_>>());
    let pairs = (0..values.len()).flat_map(|other| (0..other).map(move |one| (one, other))).collect();
    got.ancestors = vec![Ancestor { value: ancestor.as_bytes().to_vec().into(), wall_ms: 1000, pairs }];
    let fixture = two_members();
    fixture.with(|fake| {
        fake.requests = Box::new(move |verb| match verb {
            Verb::Get(_) => Ok(Answer::Got(got.clone())),
            other => Err(Failure::Refused { reason: format!("not in this fixture: {other:?}") }),
        });
    });
    fixture
}

#[tokio::test]
async fn show_leaves_overlapping_changes_to_the_user() {
    let values = [r#"{"admin":false,"city":"Hull"}"#, r#"{"admin":true,"city":"York"}"#];
    let fixture = conflict(r#"{"admin":true,"city":"Leeds"}"#, &values);
    let shown = fixture.run("conflict show user").await.out;
    assert!(shown.contains("1 change merges. city is undecided"), "{shown}");
    assert!(shown.ends_with("\n  dynamo-ctl conflict resolve user\n"), "{shown}");
    let json = fixture.run("conflict show user -o json").await.json();
    assert_eq!((&json["undecided"], &json["merged"]), (&json!(1), &json!(null)));
    assert_eq!(json["ancestors"][0]["pairs"], json!([[1, 2]]));
    let admin = json!({
        "path": "admin", "general": "admin", "ancestor": {"utf8": "true"}, "undecided": null, "merged": {"utf8": "false"},
        "changes": [{"sibling": 1, "change": "changed", "value": {"utf8": "false"}}],
    });
    assert_eq!(json["paths"][0], admin);
}

#[tokio::test]
async fn show_fits_the_screen_and_never_hides_an_undecided_path() {
    for siblings in [2, 3, 64] {
        let long = "牛乳\\u001b".repeat(30);
        let value = |number: usize| {
            let own: Vec<_> =
                (0..64 / siblings).map(|field| format!(r#""{long}{number}-{field}":"{long}""#)).collect();
            format!(r#"{{{},"z":"{long}{number}"}}"#, own.join(","))
        };
        let fixture = conflict(r#"{"z":""}"#, &(0..siblings).map(value).collect::<Vec<_>>());
        let shown = fixture.run("conflict show k").await.out;
        assert!(shown.lines().all(|line| line.width() <= 80) && shown.lines().count() < 40, "{shown}");
        assert!(shown.contains("! undecided") && shown.contains("more paths"), "{shown}");
    }
}

#[tokio::test]
async fn show_does_not_suggest_a_merge_that_exceeds_the_value_limit() {
    let values = ["a", "b"].map(|field| format!(r#"{{"{field}":"{}"}}"#, "x".repeat(600_000)));
    let shown = conflict("{}", &values).run("conflict show k").await.out;
    assert!(shown.contains("but the limit is") && shown.ends_with("resolve k --edit\n"), "{shown}");
}

#[tokio::test]
async fn show_and_diff_work_without_tracing() {
    let fixture = two_members();
    keys(
        &fixture,
        &[("cart", &[Some(br#"["milk"]"#), Some(br#"["milk","eggs"]"#)]), ("one", &[Some(b"x")])],
        1,
    );
    let shown = fixture.run("conflict show cart").await;
    assert_eq!(shown.code, 0, "{shown:?}");
    assert!(shown.out.starts_with("cart has 2 siblings since 2026-11-22T12:00:02Z"), "{shown:?}");
    assert!(!shown.out.contains("clock") && !shown.out.contains("KEEP"), "{shown:?}");
    let wide = fixture.run("conflict show cart -o wide").await;
    assert!(wide.out.contains("clock [(node-1, 1), (node-2, 1)]\n") && wide.out.contains("KEEP"), "{wide:?}");
    assert_eq!(fixture.run("conflict show cart --columns keep --no-headers").await.out.lines().count(), 2);
    assert!(shown.err.contains("cannot determine which replicas have each sibling"), "{shown:?}");
    let json = fixture.run("conflict show cart -o json").await.json();
    assert_eq!((&json["cause"], &json["holdings"]), (&"concurrent-clients".into(), &serde_json::Value::Null));
    assert_eq!(json["items"][1]["dot"]["node"], "node-2");

    let diff = fixture.run("conflict diff cart").await;
    assert_eq!(diff.out, "sibling 1 -> 2, as json: 1 difference\n+ /1  \"eggs\"\n", "{diff:?}");
    let lines = fixture.run("conflict diff cart 2 1 -o jsonl").await;
    assert!(lines.out.lines().nth(1).unwrap().contains(r#""change":"removed""#), "{lines:?}");
    assert_eq!(fixture.run("conflict diff cart 1 3").await.code, 4);
    assert_eq!(fixture.run("conflict diff one").await.code, 4);
    assert_eq!(fixture.run("conflict show one").await.code, 0);
    assert_eq!(fixture.run("conflict show nothing").await.code, 4);
}
