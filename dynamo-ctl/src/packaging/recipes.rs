//! How data of other stores comes in: a line of the shell for each.

/// The store, and the line that brings its data here.
pub const RECIPES: &[(&str, &str)] = &[
    ("Consul", "consul kv export | jq '.[] | {key, value: {base64: .value}}' | dynamo-ctl import"),
    (
        "etcd",
        "etcdctl get '' --prefix -w json | jq '.kvs[] | {key: {base64: .key}, value: {base64: .value}}' | dynamo-ctl import",
    ),
    (
        "DynamoDB",
        "aws dynamodb scan --table-name carts --output json | jq '.Items[] | {key: .id.S, value: tojson}' | dynamo-ctl import",
    ),
    (
        "DynamoDB export",
        "zcat AWSDynamoDB/*/data/*.json.gz | jq '.Item | {key: .id.S, value: tojson}' | dynamo-ctl import",
    ),
    (
        "Cassandra",
        "cqlsh -e \"COPY shop.carts (id, body) TO STDOUT WITH HEADER = TRUE AND ESCAPE = '\\\"'\" | dynamo-ctl import --key-column id --value-column body",
    ),
    (
        "Redis",
        "redis-cli --scan | while IFS= read -r key; do redis-cli GET \"$key\" | jq -Rsc --arg key \"$key\" '{$key, value: .[:-1]}'; done | dynamo-ctl import",
    ),
];
