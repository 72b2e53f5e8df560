//! The features to measure. `inputs` defines the placeholders of their requests.

use std::fmt;

use self::Access::{Read, Write};
use self::Data::{Carts, Conflicts, Exact, Items, Scratch, Working};
use self::Interface::{Http, Redis, Rust, Tool};
use self::Security::{Plain, Tls};
use self::Shape::{Batch, Bucket, Connection, Single};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interface {
    /// A request is the name of a call, and its arguments.
    Rust,
    /// A request is its first line, a header and a body, separated by ` | `.
    Http(Security),
    /// A request is commands that are sent together, separated by `; `.
    Redis(Security),
    /// A request is a command line.
    Tool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Security {
    Plain,
    Tls,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
}

/// How many keys a request handles. Costs are per key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Single,
    /// One, on a new connection.
    Connection,
    /// As many as a collection has entries.
    Batch,
    /// All that the bucket has.
    Bucket,
}

/// The bucket that a request uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Data {
    /// A few strings, counters, sets and hashes.
    Working,
    /// Many short strings.
    Items,
    /// A new copy of those, which the request may delete.
    Scratch,
    /// A bucket with siblings.
    Carts,
    /// New keys that have two siblings and an ancestor.
    Conflicts,
    /// A linearizable bucket.
    Exact,
}

impl Data {
    pub(super) fn is_consumed(self) -> bool {
        matches!(self, Scratch | Conflicts)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Feature {
    pub(super) interface: Interface,
    pub(super) access: Access,
    pub(super) shape: Shape,
    pub(super) data: Data,
    pub(super) request: &'static str,
}

type Group = (Interface, Access, Shape, Data, &'static [&'static str]);

/// The first read and the first write of each interface are its plain ones, and so are its first of many keys.
const GROUPS: &[Group] = &[
    (
        Rust,
        Read,
        Single,
        Working,
        &[
            "get {text}",
            "counter_get {counter}",
            "contains {set} {entry}",
            "members {set}",
            "map_get {hash} {entry}",
            "fields {hash}",
        ],
    ),
    (
        Rust,
        Write,
        Single,
        Working,
        &[
            "put {text} {value}",
            "put_if_absent {new} {value}",
            "delete {new}",
            "increment {counter}",
            "add {set} {entry}",
            "map_set {hash} {entry}",
        ],
    ),
    (Rust, Read, Single, Exact, &["get {text}"]),
    (Rust, Write, Single, Exact, &["put {text} {value}"]),
    (Rust, Write, Single, Carts, &["update {text} {value}"]),
    (Rust, Read, Batch, Items, &["get_batch {item}"]),
    (Rust, Write, Batch, Items, &["write_batch {item} {short}"]),
    (Rust, Read, Bucket, Items, &["scan"]),
    (
        Http(Plain),
        Read,
        Single,
        Working,
        &[
            "GET /keys/{text}",
            "GET /keys/{text}?all",
            "GET /counters/{counter}",
            "GET /sets/{set}",
            "GET /maps/{hash}",
        ],
    ),
    (
        Http(Plain),
        Write,
        Single,
        Working,
        &[
            "PUT /keys/{text} | | {value}",
            "PUT /keys/{new} | If-None-Match: * | {value}",
            "PATCH /keys/{text}?ttl=1d",
            "DELETE /keys/{new}",
            r#"POST /counters/{counter} | | {"increment":1}"#,
            r#"POST /sets/{set} | | {"add":["{entry}"]}"#,
            r#"POST /maps/{hash} | | {"set":{"{entry}":"1"}}"#,
        ],
    ),
    (Http(Plain), Read, Single, Items, &["GET /keys?limit=10", "GET /keys?prefix={item}"]),
    (Http(Plain), Read, Batch, Items, &[r#"POST /read | | {"key":"{item}"}"#]),
    (Http(Plain), Write, Batch, Items, &[r#"POST /write | | {"key":"{item}","value":"{short}"}"#]),
    (Http(Plain), Read, Bucket, Items, &["GET /keys", "GET /keys?values=true"]),
    (Http(Plain), Read, Connection, Working, &["GET /keys/{text}"]),
    (Http(Tls), Read, Single, Working, &["GET /keys/{text}"]),
    (Http(Tls), Write, Single, Working, &["PUT /keys/{text} | | {value}"]),
    (Http(Tls), Read, Connection, Working, &["GET /keys/{text}"]),
    (
        Redis(Plain),
        Read,
        Single,
        Working,
        &[
            "GET {text}",
            "EXISTS {text}",
            "TTL {text}",
            "TYPE {hash}",
            "TTL {hash}",
            "EXISTS {hash}",
            "STRLEN {text}",
            "GETRANGE {text} 0 9",
            "GET {counter}",
            "HGET {hash} {entry}",
            "HLEN {hash}",
            "HGETALL {hash}",
            "HRANDFIELD {hash}",
            "SISMEMBER {set} {entry}",
            "SCARD {set}",
            "SMEMBERS {set}",
            "SRANDMEMBER {set}",
            "SINTER {set} {set}",
            "EVAL {reader} 1 {text}",
            "INFO",
        ],
    ),
    (
        Redis(Plain),
        Write,
        Single,
        Working,
        &[
            "SET {text} {value}",
            "SET {new} {value} EX 86400",
            "SET {new} {value} NX",
            "GETSET {text} {value}",
            "SETRANGE {text} 0 x",
            "EXPIRE {text} 86400",
            "DEL {new}",
            "INCR {counter}",
            "INCRBYFLOAT {float} 0.5",
            "HSET {hash} {entry} 1",
            "HINCRBY {hash} {entry} 1",
            "EXPIRE {hash} 86400",
            "SADD {set} {entry}",
            "MULTI; INCR {same}; EXPIRE {same} 86400; EXEC",
            "WATCH {same}; MULTI; INCR {same}; EXEC",
            "EVAL {limiter} 1 {counter}",
            "SET {same}:old {value}; RENAME {same}:old {new}",
        ],
    ),
    (Redis(Plain), Read, Single, Items, &["KEYS {item}*", "DBSIZE"]),
    (Redis(Plain), Read, Batch, Items, &["GET {item}", "EXISTS {item}", "MGET {item} {item}"]),
    (Redis(Plain), Write, Batch, Items, &["SET {item} {short}"]),
    (
        Redis(Plain),
        Write,
        Batch,
        Working,
        &[
            "INCR {spread}",
            "SET {new} {short} NX",
            "MULTI; INCR {same}; EXPIRE {same} 86400; EXEC",
            "EVAL {limiter} 1 {spread}",
        ],
    ),
    (
        Redis(Plain),
        Read,
        Bucket,
        Items,
        &["SCAN {cursor}", "SCAN {cursor} COUNT 1000", "SCAN {cursor} COUNT 1000 TYPE string", "KEYS *"],
    ),
    (Redis(Plain), Write, Bucket, Scratch, &["FLUSHDB"]),
    (Redis(Plain), Read, Connection, Working, &["GET {text}"]),
    (Redis(Tls), Read, Single, Working, &["GET {text}"]),
    (Redis(Tls), Write, Single, Working, &["SET {text} {value}"]),
    (Redis(Tls), Read, Connection, Working, &["GET {text}"]),
    (
        Tool,
        Read,
        Single,
        Working,
        &[
            "dynamo-ctl get -b {bucket} {text}",
            "dynamo-ctl map get -b {bucket} {hash} {entry}",
            "dynamo-ctl set members -b {bucket} {set}",
            "dynamo-ctl inspect -b {bucket} {text}",
            "dynamo-ctl trace -b {bucket} {text}",
            "dynamo-ctl --version",
            "dynamo-ctl status",
            "dynamo-ctl node list",
            "dynamo-ctl ring show",
            "dynamo-ctl health",
            "dynamo-ctl doctor --severity critical",
            "dynamo-ctl latency",
            "dynamo-ctl metrics",
            "dynamo-ctl client list",
            "dynamo-ctl slowlog",
            "dynamo-ctl hint list",
            "dynamo-ctl audit list",
            "dynamo-ctl repair status",
            "dynamo-ctl bucket list",
            "dynamo-ctl rebalance --dry-run",
            "dynamo-top --batch -n 1",
        ],
    ),
    (
        Tool,
        Write,
        Single,
        Working,
        &[
            "dynamo-ctl put -b {bucket} {text} {value}",
            "dynamo-ctl put -b {bucket} {new} {value} --if-absent",
            "dynamo-ctl counter add -b {bucket} {counter}",
        ],
    ),
    (Tool, Write, Single, Carts, &["dynamo-ctl put -b {bucket} --update {text} {value}"]),
    (
        Tool,
        Read,
        Bucket,
        Items,
        &[
            "dynamo-ctl export -b {bucket}",
            "dynamo-ctl export -b {bucket} --format redis",
            "dynamo-ctl keys -b {bucket}",
            "dynamo-ctl bucket largest {bucket}",
            "dynamo-ctl backup create -b {bucket} {unique}",
        ],
    ),
    (
        Tool,
        Write,
        Bucket,
        Scratch,
        &[
            "dynamo-ctl import -b {bucket} --update {changes}",
            "dynamo-ctl delete -b {bucket} --prefix item --yes",
        ],
    ),
    (Tool, Read, Bucket, Conflicts, &["dynamo-ctl conflict list -b {bucket}"]),
    (Tool, Write, Bucket, Conflicts, &["dynamo-ctl conflict resolve -b {bucket} --all --yes"]),
];

fn all() -> impl Iterator<Item = Feature> {
    GROUPS.iter().flat_map(|&(interface, access, shape, data, requests)| {
        requests.iter().map(move |request| Feature { interface, access, shape, data, request })
    })
}

/// The features that match a filter, or all without one, and the plain requests that they are compared with.
pub(super) fn select(filters: &[String]) -> Result<Vec<Feature>, String> {
    let matches = |feature: &Feature| filters.iter().any(|filter| feature.to_string().contains(filter));
    let wanted: Vec<Feature> = all().filter(|feature| filters.is_empty() || matches(feature)).collect();
    if wanted.is_empty() {
        return Err(format!("no feature contains `{}`; try a command such as HGET", filters.join("` or `")));
    }
    let is_needed =
        |feature: &Feature| wanted.iter().any(|other| other == feature || other.plain() == *feature);
    Ok(all().filter(is_needed).collect())
}

impl Feature {
    /// The get or put that this feature is compared with. That of a gateway has no TLS.
    pub(super) fn plain(self) -> Self {
        let interface = match self.interface {
            Http(_) => Http(Plain),
            Redis(_) => Redis(Plain),
            other => other,
        };
        let is_comparable = |other: &Self| {
            (other.interface, other.access, other.is_bulk()) == (interface, self.access, self.is_bulk())
        };
        all().find(is_comparable).unwrap_or(self)
    }

    fn is_bulk(self) -> bool {
        matches!(self.shape, Batch | Bucket)
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let interface = match self.interface {
            Rust => "Rust",
            Http(Plain) => "HTTP",
            Http(Tls) => "HTTPS",
            Redis(Plain) => "Redis",
            Redis(Tls) => "Redis with TLS",
            Tool => "shell",
        };
        let shape = match self.shape {
            Single => "",
            Connection => ", new connection",
            Batch => ", per key of a batch",
            Bucket => ", per key",
        };
        let bucket = match self.data {
            Carts => ", with siblings",
            Exact => ", linearizable",
            Working | Items | Scratch | Conflicts => "",
        };
        let request = self.request.split('|').map(str::trim).filter(|part| !part.is_empty());
        write!(f, "{interface}: `{}`{bucket}{shape}", request.collect::<Vec<_>>().join(" "))
    }
}
