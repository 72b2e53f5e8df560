//! What release 0.6 added to `shared` and `dynamo-client`.

mod wire {
    use dynamo_types::wire::node::NodeReport;
    use dynamo_types::wire::settings::{BucketConfig, BucketConfigPatch};

    released! { open struct NodeReport { diverged: Vec<String>, awaited_hints: Option<u64> }}
    released! { open struct BucketConfig { local_conditions: bool }}
    released! { open struct BucketConfigPatch { local_conditions: Option<bool> }}
}

mod client {
    use dynamo_client::findings::Check;

    released! { open enum Check { Diverged, RepeatedAction, HostResources }}
}
