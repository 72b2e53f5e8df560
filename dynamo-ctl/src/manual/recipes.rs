//! Shell pipelines that import data from other stores.
//!
//! Each sets `pipefail`: `import` cannot tell a source that failed halfway from one that ended.

/// The name of each store, and its pipeline.
pub const RECIPES: &[(&str, &str)] = &[
    (
        "Consul",
        "set -o pipefail; consul kv export | jq '.[] | {key, value: {base64: .value}}' | dynamo-ctl import",
    ),
    (
        "etcd",
        concat!(
            "set -o pipefail; etcdctl get '' --prefix -w json | jq '.kvs[]? | ",
            r#"if .lease then "left out, has a lease: " + (.key | @base64d) | debug | empty "#,
            r#"else {key: {base64: .key}, value: {base64: (.value // "")}} end' | dynamo-ctl import"#,
        ),
    ),
    (
        "DynamoDB",
        "set -o pipefail; aws dynamodb scan --table-name carts --output json | jq '.Items[] | {key: (.id | .S // .N // .B), value: tojson}' | dynamo-ctl import",
    ),
    (
        "DynamoDB with a sort key",
        r##"set -o pipefail; aws dynamodb scan --table-name orders --output json | jq '.Items[] | {key: (.PK[] + "#" + .SK[]), value: tojson}' | dynamo-ctl import"##,
    ),
    (
        "DynamoDB export",
        "set -o pipefail; zcat AWSDynamoDB/EXPORT_ID/data/*.json.gz | jq '.Item | {key: (.id | .S // .N // .B), value: tojson}' | dynamo-ctl import",
    ),
    (
        "Cassandra",
        "set -o pipefail; cqlsh -e \"COPY shop.carts (id, body) TO STDOUT WITH HEADER = TRUE AND ESCAPE = '\\\"'\" | dynamo-ctl import --key-column id --value-column body --unescape",
    ),
];
