//! What release 0.4 added to `dynamo-client` and `dynamo-transport`, and all of `Diagnosis` and `Criteria`.

mod authority {
    use dynamo_transport::authority::{AuthorityError, AuthorityInfo};
    use std::fmt::Debug;

    released! { struct AuthorityInfo { name: String, not_before: u64, not_after: u64 }}
    released! { impl AuthorityInfo {
        fn all_in(&str) -> Result<Vec<AuthorityInfo>, AuthorityError>;
    }}
    released! { AuthorityInfo: Debug + Clone + Eq }
}

mod connection {
    use dynamo_transport::connection::{Connection, PathStats};

    released! { open struct PathStats { expired: u64 }}
    released! { impl Connection {
        fn certificate_names(&Connection) -> Vec<String>;
    }}
}

mod message_batch {
    use bytes::Bytes;
    use dynamo_transport::MessageBatch;
    use std::fmt::Debug;

    released! { impl MessageBatch {
        fn add(&mut MessageBatch, fn(&mut Vec<u8>) -> Result<(), u8>) -> Result<Option<Bytes>, u8>;
        fn extend_last(&mut MessageBatch, fn(&mut Vec<u8>) -> Result<(), u8>) -> bool;
        fn count(&MessageBatch) -> u64;
        fn is_full(&MessageBatch) -> bool;
        fn clear(&mut MessageBatch) -> ();
        fn frames(&MessageBatch) -> &[u8];
    }}
    released! { MessageBatch: Debug + Default }
}

mod findings {
    use dynamo_client::findings::{Check, Criteria, Diagnosis, Risk, Severity, Step};
    use std::fmt::Debug;

    released! { open struct Diagnosis {
        severity: Severity, code: Check, node: Option<String>, what: String, evidence: Vec<String>,
        advice: &'static str, command: String, steps: Vec<Step>, risk: Option<Risk>, is_symptom: bool,
        since_ms: Option<u64>, until_ms: Option<u64>, zones: Vec<String>, parts: Vec<Diagnosis>,
    }}
    released! { impl Diagnosis {
        fn new(Severity, Check, &str, &str) -> Diagnosis;
        fn is_past(&Diagnosis) -> bool;
        fn commands(&Diagnosis) -> Vec<Step>;
        fn calls_down(&Diagnosis, &str) -> bool;
    }}
    const _: fn(&Diagnosis) -> Option<&Diagnosis> = |diagnosis| diagnosis.with_parts().next();
    released! { open enum Check {
        DataLoss, CongestedLink, Failing, MixedServices, CollectionLimit,
    }}
    released! { open struct Criteria {
        recent_ms: u64, compared_within_ms: u64, clock_difference_ms: u64, late_ms: u64, hints_age_ms: u64,
        conflicts_least: u64, conflicts_share_permille: u64, comparison_intervals_permille: u64,
        reaping_age_ms: u64, disk_runway_ms: u64, disk_urgent_ms: u64, disk_free_permille: u64,
        disk_trend_ms: u64, skew_permille: u64, skew_least_bytes: u64, hot_range_permille: u64,
        hot_ranges_least: u64, hot_rate: u64, hot_key_permille: u64, slow_permille: u64, slow_least_ms: u64,
        slow_answers_least: u64, objective_ms: u64, certificate_ends_ms: u64, certificate_urgent_ms: u64,
        outages_least: u64, outages_within_ms: u64, packet_loss_permille: u64, packet_loss_for_ms: u64,
        congested_for_ms: u64, connections_permille: u64, descriptors_permille: u64, errors_least: u64,
        errors_quiet_ms: u64, quota_permille: u64, backup_age_ms: u64, replicas_least: u64,
    }}
    released! { Diagnosis: Debug + Clone + Eq }
}

mod look {
    use dynamo_client::status::Observer;
    use std::net::SocketAddr;

    released! { impl Observer {
        fn certificate_names(&Observer, SocketAddr).await -> Option<Vec<String>>;
    }}
}

mod zones {
    use dynamo_client::zones::ZoneLink;

    released! { open struct ZoneLink { queue_us: Option<u64>, loss_permille: Option<u64> }}
}
