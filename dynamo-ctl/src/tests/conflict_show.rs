//! `conflict show` and `conflict diff` against a fake cluster.

use super::conflict::{keys, two_members};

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
    assert!(shown.out.starts_with("default/cart: 2 siblings since 2026-11-22T12:00:02Z"), "{shown:?}");
    assert!(shown.out.contains("clock [(node-1, 1), (node-2, 1)]\n"), "{shown:?}");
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
