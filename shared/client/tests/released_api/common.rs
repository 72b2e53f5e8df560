//! The released types of `shared`.

mod context {
    use dynamo_types::context::NotAContext;

    released! { enum NotAContext { TooLong(usize), NotBase64(String) }}
}

mod error {
    use dynamo_types::error::{Failure, Outcome};

    released! { enum Failure {
        Malformed { reason: String }, NotAuthorised { reason: String }, Waiting { node: String },
        UnknownBucket, ValueTooLong { bytes: u64, max: u64 }, BadQuorum { name: String, given: u8, max: u8 },
        ContextForged, ContextForeign, QuorumNotMet { needed: u8, reached: u8, uncompared: u8 },
        OutcomeUnknown { needed: u8, reached: u8 },
        DeadlinePassed { needed: u8, reached: u8, uncompared: u8 },
        StoreFailed { node: String, reason: String }, Full { node: String, reason: String },
        Busy { node: String }, Stopping { node: String }, Conflict { reason: String },
        Refused { reason: String }, PartitionUnreachable { partition: u32 },
        NoMajority { needed: u32, voters: u32, silent: String }, Blocked { reasons: Vec<String> },
        Left { node: String }, TooManySiblings { siblings: u32, max: u32 },
        SiblingsTooLarge { bytes: u64, max: u64 }, NoSuchBucket { name: String },
    }}
    released! { enum Outcome { Unchanged, Unknown }}
}

mod id {
    use dynamo_types::id::{Boot, NotAName, NotAnId};

    released! { struct NotAnId { text: String, what: &'static str, digits: usize }}
    released!(struct Boot(u64));
    released!(struct NotAName(String));
}

mod key {
    use bytes::Bytes;
    use dynamo_types::key::{KeyLength, Value};

    released! { struct KeyLength { bytes: usize }}
    released!(struct Value(Bytes));
}

mod level {
    use dynamo_types::level::{Durability, NotADurability};

    released! { enum Durability { Buffered, Synced }}
    released!(struct NotADurability(String));
}

mod map {
    use dynamo_types::id::{BucketId, ClusterId, Name, NodeId};
    use dynamo_types::level::Durability;
    use dynamo_types::map::{Bucket, ClusterMap, ClusterSettings, ConflictPolicy, Member};
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::Partitions;
    use std::collections::BTreeMap;
    use std::net::SocketAddr;

    released! { enum ConflictPolicy { Siblings, Lww }}
    released! { struct Bucket {
        name: Name, r: Option<u8>, w: Option<u8>, strict: Option<bool>, durability: Option<Durability>,
        conflict_policy: ConflictPolicy, value_bytes_max: Option<u64>, time_to_live_ms: Option<u64>,
        siblings_max: Option<u32>,
    }}
    released! { struct ClusterSettings {
        r: u8, w: u8, strict: bool, durability: Durability, value_bytes_max: u64, siblings_max: u32,
    }}
    released! { struct Member { name: Name, address: SocketAddr, zone: Name }}
    released! { struct ClusterMap {
        cluster: ClusterId, name: Name, version: u64, quorum: Quorum, strict: bool, durability: Durability,
        value_bytes_max: u64, siblings_max: u32, partitions: Partitions, members: BTreeMap<NodeId, Member>,
        replicas: Vec<Vec<NodeId>>, buckets: BTreeMap<BucketId, Bucket>,
    }}
}

mod quantity {
    use dynamo_types::quantity::{NotADuration, NotASize};

    released! { enum NotADuration {
        Ambiguous(String), NoUnit(String), NotInMilliseconds(String), Other(String),
    }}
    released! { enum NotASize { Ambiguous(String), TooMuch(String), Other(String) }}
}

mod quorum {
    use dynamo_types::quorum::NotAQuorum;

    released! { struct NotAQuorum { name: &'static str, given: u8, max: u8 }}
}

mod text {
    use dynamo_types::text::{Encoding, NotText};

    released! { enum Encoding { Utf8, Utf16Little, Utf16Big }}
    released! { enum NotText {
        Unmarked, Damaged { line: usize }, Utf32, Other { line: usize }, Binary { line: usize },
    }}
}

mod token {
    use dynamo_types::token::{NotPartitions, PartitionId, Token};

    released!(struct Token(u128));
    released!(struct PartitionId(u32));
    released! { struct NotPartitions { count: u32 }}
}
