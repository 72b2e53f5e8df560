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
    (
        "Redis",
        concat!(
            "set -o pipefail; redis-cli --scan | while IFS= read -r key; do ",
            r#"[ "$(redis-cli TYPE "$key")" = string ] || { echo "left out: $key" >&2; continue; }; "#,
            r#"printf %s "$key" | base64 -w0; echo " $(redis-cli GET "$key" | head -c -1 | base64 -w0) $(redis-cli PTTL "$key")"; done | "#,
            r#"jq -Rc 'split(" ") as [$key, $value, $ttl] | select($ttl != "-2") | {key: {base64: $key}, siblings: [{value: {base64: $value}, "#,
            r#"expires_ms: (if $ttl == "-1" then null else now * 1000 + ($ttl | tonumber) | floor end)}]}' | dynamo-ctl import"#,
        ),
    ),
];
