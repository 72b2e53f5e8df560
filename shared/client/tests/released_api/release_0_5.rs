//! What release 0.5 added to `shared` and `dynamo-client`.

mod wire {
    use dynamo_types::id::BucketId;
    use dynamo_types::wire::admin::Init;
    use dynamo_types::wire::clients::Traffic;
    use dynamo_types::wire::conditional::ConditionalReport;
    use dynamo_types::wire::control::Command;
    use dynamo_types::wire::node::{NodeReport, Outlier, PeerLink};
    use dynamo_types::wire::replication::ReplicationReport;
    use dynamo_types::wire::rpc::{Options, Response};
    use dynamo_types::wire::settings::ClusterConfig;
    use std::collections::BTreeSet;
    use std::fmt::Debug;

    released! { open struct Traffic { work_us: u64 }}
    released! { open struct ConditionalReport { buckets: BTreeSet<BucketId> }}
    released! { open enum Command { InitLocalQuorums(Init) }}
    released! { open struct NodeReport { is_site_incomplete: bool }}
    released! { open struct PeerLink { outlier: Option<Outlier>, remote_site: Option<String>, hinted_ms: u64 }}
    released! { open struct Outlier {
        is_disk: bool, since_ms: u64, late_ms: u64, last_late_ms: u64, delay_ms: u64, usual_ms: u64,
    }}
    released! { Outlier: Debug + Clone + Eq }
    released! { open struct ReplicationReport { local_quorums: bool }}
    released! { open struct Options { has_failed_over: bool }}
    released! { open struct Response { is_final: bool, has_local_quorums: bool }}
    released! { open struct ClusterConfig { local_quorums: Option<bool> }}
}

mod client {
    use dynamo_client::findings::Check;
    use dynamo_client::{Administrator, Client, ClientError};
    use dynamo_types::id::Name;
    use dynamo_types::wire::admin::Init;
    use std::net::SocketAddr;

    released! { impl Administrator {
        fn init_local_quorums(&Administrator, SocketAddr, Init).await -> Result<u64, ClientError>;
    }}
    released! { impl Client {
        fn site(&Client) -> Option<Name>;
    }}
    released! { open enum Check { Gateway, RepeatedWarning, BackgroundWork, StaleProfile, SiteLag }}
}
