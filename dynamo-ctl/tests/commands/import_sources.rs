//! Importing CSV files, compressed files and, with the manual's recipes, the output of other stores.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use dynamo_ctl::manual::RECIPES;
use dynamo_testkit::{Lab, Output};

/// Stubs for the clients of other stores, each printing the same two keys.
const OTHERS: [(&str, &str); 4] = [
    (
        "consul",
        r#"printf '[\n\t{\n\t\t"key": "Consul:1",\n\t\t"flags": 0,\n\t\t"value": "bWlsaw=="\n\t},\n\t{\n\t\t"key": "Consul:2",\n\t\t"flags": 0,\n\t\t"value": "YSwgImIi"\n\t}\n]\n'"#,
    ),
    (
        "etcdctl",
        r#"printf '{"header":{"revision":3},"kvs":[{"key":"ZXRjZDox","create_revision":2,"value":"bWlsaw=="},{"key":"ZXRjZDoy","value":"YSwgImIi"},{"key":"bG9jaw==","lease":7587883611715491076}],"count":3}\n'"#,
    ),
    (
        "aws",
        r#"printf '{\n  "Items": [\n    {"id": {"S": "DynamoDB:1"}, "n": {"N": "1"}}, {"id": {"S": "DynamoDB:2"}}\n  ],\n  "Count": 2\n}\n'"#,
    ),
    ("cqlsh", r#"printf 'id,body\r\nCassandra:1,milk\r\nCassandra:2,"a, ""b"""\r\n'"#),
];

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn shell(lab: &Lab, line: &str) -> Output {
    lab.shell_in(lab.path(), line, &[])
}

#[test]
fn recipes_import_the_output_of_other_stores() {
    let lab = Lab::new();
    lab.require("type jq");
    let _cluster = lab.dev(&["--partitions", "16"]);
    let programs = lab.path().join("bin");
    fs::create_dir(&programs).unwrap();
    for (name, script) in OTHERS {
        let path = programs.join(name);
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    shell(&lab, r#"mkdir -p AWSDynamoDB/EXPORT_ID/data; for n in 1 2; do echo '{"Item":{"id":{"S":"DynamoDB export:'$n'"},"n":{"N":"1"}}}' | gzip >AWSDynamoDB/EXPORT_ID/data/$n.json.gz; done"#).expect_code(0);
    for (store, line) in RECIPES.iter().filter(|(store, _)| *store != "DynamoDB with a sort key") {
        let done = shell(&lab, line);
        assert!(done.code == 0 && done.text().contains("2 keys: 2 written"), "{store}: {done:?}");
        assert_eq!(done.stderr.contains("has a lease: lock"), *store == "etcd", "{done:?}");
        if store.starts_with("DynamoDB") {
            let value = expect(&lab, 0, &["get", &format!("{store}:1")]).text().to_owned();
            assert_eq!(value, r#"{"id":{"S":"DynamoDB:1"},"n":{"N":"1"}}"#.replace("DynamoDB", store));
            continue;
        }
        assert_eq!(expect(&lab, 0, &["get", &format!("{store}:1")]).text(), "milk");
        assert_eq!(expect(&lab, 0, &["get", &format!("{store}:2")]).text(), "a, \"b\"");
    }
}

#[test]
fn csv_files_are_imported_unless_they_are_ambiguous() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "16"]);
    // It is ambiguous whether the space after each comma belongs to the value.
    let padded = shell(&lab, r"printf 'key, value\np, milk\n' > padded.csv; dynamo-ctl import padded.csv");
    assert!(
        padded.code != 0 && padded.stderr.contains("`value` has leading or trailing whitespace: --trim"),
        "{padded:?}"
    );
    assert_ne!(lab.ctl(&["get", "p"]).code, 0);
    shell(&lab, r"printf 'key,value\np, milk\n' > padded.csv; dynamo-ctl import padded.csv").expect_code(0);
    assert_eq!(expect(&lab, 0, &["get", "p"]).text(), " milk");
    expect(&lab, 0, &["import", "padded.csv", "--trim", "--update"]);
    assert_eq!(expect(&lab, 0, &["get", "p"]).text(), "milk");

    // A compressed spreadsheet export can be imported and resumed.
    fs::write(lab.path().join("carts.csv"), "Carts;\r\n;\r\nKey;Value;Note\r\nx;7;\r\ny;8;old\r\n").unwrap();
    let zipped = shell(
        &lab,
        "gzip -k carts.csv && dynamo-ctl import carts.csv.gz --resume far && dynamo-ctl import carts.csv.gz --resume far",
    );
    assert_eq!(zipped.code, 0, "{zipped:?}");
    assert!(
        zipped.stderr.contains("gzip-compressed `;`-delimited text")
            && zipped.stderr.contains("ignored columns: Note"),
        "{zipped:?}"
    );
    assert_eq!(expect(&lab, 0, &["get", "y"]).text(), "8");

    // Ambiguous columns cause a single error, and nothing is written.
    fs::write(lab.path().join("people.csv"), format!("id,name\n{}", "1,ann\n".repeat(1000))).unwrap();
    let refused = expect(&lab, 2, &["import", "people.csv"]);
    assert!(refused.stderr.contains("found id, name") && refused.stderr.lines().count() < 5, "{refused:?}");
    assert_eq!(expect(&lab, 4, &["get", "1"]).text(), "");
}

#[test]
fn recipes_neither_change_nor_drop_data_silently() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    let recipe = |name: &str| RECIPES.iter().find(|(store, _)| *store == name).unwrap().1;
    let run = |code, line: &str, source: &str| {
        fs::write(lab.path().join("source"), source).unwrap();
        lab.bash(&format!("aws() {{ cat source; }}; cqlsh() {{ cat source; }}; {line}")).expect_code(code)
    };
    run(0, recipe("Cassandra"), concat!("id,body\r\n", r#"C:\\dir,"\\""caf\\u00e9\n\t\xa0""#));
    assert_eq!(expect(&lab, 0, &["get", r"C:\dir"]).text(), "\\\"caf\\u00e9\n\t\u{a0}");

    lab.require("type jq");
    let orders = r#"{"Items": [{"PK": {"N": "7"}, "SK": {"S": "a"}}, {"PK": {"N": "7"}, "SK": {"S": "b"}}]}"#;
    assert!(run(3, recipe("DynamoDB"), orders).stderr.contains("the key is null"));
    let without_sort_key = recipe("DynamoDB").replace(".id", ".PK");
    let refused = run(3, &without_sort_key, orders).stderr;
    assert!(refused.contains("repeats this key") && !refused.contains("--update"), "{refused}");
    let updated = run(0, &format!("{without_sort_key} --update"), orders);
    assert!(updated.text().contains("2 lines, 1 with a repeated key"), "{updated:?}");
    assert!(run(0, recipe("DynamoDB with a sort key"), orders).text().contains("2 keys: 2 written"));
    expect(&lab, 0, &["get", "7#b"]);

    let cut = "d=AWSDynamoDB/EXPORT_ID/data; mkdir -p $d; gzip <source | head -c -4 >$d/1.json.gz";
    run(1, &format!("{cut}; {}", recipe("DynamoDB export")), r#"{"Item": {"id": {"S": "cut"}}}"#);
}

#[test]
fn a_token_can_precede_the_first_write_to_its_redis_database() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    expect(&lab, 0, &["token", "issue", "shop", "--bucket", "redis-1", "--dry-run"]);
    let mistyped = expect(&lab, 4, &["token", "issue", "shop", "--bucket", "redis-1,defualt"]);
    assert!(mistyped.stderr.contains("default"), "{mistyped:?}");
    expect(&lab, 4, &["bucket", "show", "redis-1"]);
    expect(&lab, 0, &["token", "issue", "shop", "--bucket", "redis-1"]);
    assert!(expect(&lab, 0, &["bucket", "show", "redis-1", "-o", "json"]).text().contains("\"lww\""));
}

/// jq rounds integers above 2^53-1.
#[test]
fn huge_ttl_survives_a_round_trip_through_jq() {
    let lab = Lab::new();
    lab.require("type jq");
    let _cluster = lab.dev(&["--partitions", "16"]);
    expect(&lab, 0, &["put", "k", "v", "--ttl", "18446744073709551615s"]);
    let back = shell(
        &lab,
        "dynamo-ctl export | jq -c . > all && dynamo-ctl delete k && dynamo-ctl import all --deleted",
    );
    assert_eq!(back.code, 0, "{back:?}");
    assert_eq!(expect(&lab, 0, &["get", "k"]).text(), "v");
}
