//! The current requests and reports mean the same as their forms in older protocols.

use dynamo_types::compat::{self, ReplyFormat};
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::admin::Admin;
use dynamo_types::wire::control::{Command, Query, QueryResult, Report};
use dynamo_types::wire::look::{Look, LookResult};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::protocol::{Protocol, decode_from, encode_for};
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};

use crate::any::any;

const SEEDS: u64 = 400;

fn older_protocols() -> impl Iterator<Item = Protocol> {
    (1..=3).map(Protocol::numbered)
}

#[test]
fn released_messages_pass_through_the_current_model_unchanged() {
    for seed in 0..SEEDS {
        let admin: Admin = any(seed);
        let look: Look = any(seed);
        let seen: LookResult = any(seed);
        for protocol in older_protocols() {
            if let Ok(bytes) = encode_for(protocol, &admin) {
                let command = compat::decode_command(protocol, &bytes).unwrap();
                assert_eq!(compat::encode_command(protocol, &command), Ok(bytes), "{admin:?}");
            }
            if let Ok(bytes) = encode_for(protocol, &look) {
                let (query, format) = compat::decode_query(protocol, &bytes).unwrap();
                assert_eq!(format, ReplyFormat::Base);
                assert_eq!(compat::split_query(protocol, &query).unwrap().0, look);
            }
            let report = seen.clone().map(Report::from);
            assert_eq!(ReplyFormat::Base.encode(protocol, report), encode_for(protocol, &seen), "{seen:?}");
        }
    }
}

#[test]
fn an_older_node_gets_the_whole_command_or_nothing() {
    let receive = |protocol, command: &Command| {
        let mut command =
            compat::decode_command(protocol, &compat::encode_command(protocol, command).ok()?).unwrap();
        // Pacing and zones that do not change need not be sent.
        if let Command::SetCluster { before, after, .. } = &mut command {
            after.background.take_if(|after| *after == before.background.unwrap_or_default());
            before.background = None;
            before.no_primary_zones = None;
            before.local_quorums = None;
            // A cluster with an older node cannot have had it on.
            after.local_quorums.take_if(|is_on| !*is_on);
        }
        if let Command::Stage(query) = &mut command {
            query.is_override = false;
        }
        Some(command)
    };
    let mut sent = 0;
    let mut refused = 0;
    for seed in 0..5 * SEEDS {
        let command: Command = any(seed);
        for received in older_protocols().map(|protocol| receive(protocol, &command)) {
            assert!(received.is_none() || received == receive(Protocol::NEWEST, &command), "{command:?}");
            *(if received.is_some() { &mut sent } else { &mut refused }) += 1;
        }
    }
    assert!(sent > 0 && refused > 0);
}

/// What a client makes of the two responses that a node with this report and map sends in protocol 3.
fn through_protocol_3(query: &Query, report: &Report, map: &ClusterMap) -> Report {
    let protocol = Protocol::numbered(3);
    let serve = |request: &[u8]| {
        let (asked, format) = compat::decode_query(protocol, request).unwrap();
        let report = match (asked, report.clone()) {
            (Query::Map, _) => Report::Map(Box::new(map.clone())),
            (Query::Node, Report::Status(node)) => Report::Node(node),
            (asked, report) => (asked == *query).then_some(report).unwrap(),
        };
        format.encode(protocol, Ok(report)).unwrap()
    };
    let (look, rest) = compat::split_query(protocol, query).unwrap();
    let seen = serve(&encode_for(protocol, &look).unwrap());
    let rest = serve(&compat::encode_query(protocol, &rest.unwrap()).unwrap());
    let seen: LookResult = decode_from(protocol, "seen", &seen).unwrap();
    let rest: QueryResult = decode_from(protocol, "report", &rest).unwrap();
    compat::join_reports(query, seen.unwrap(), Some(rest.unwrap()))
}

#[test]
fn the_two_responses_of_release_0_3_make_one_report() {
    for seed in 0..SEEDS {
        let mut map: ClusterMap = any(seed);
        let (id, mut bucket): (_, BucketConfig) = any(seed);
        map.buckets = [(id, bucket.clone().into_parts().0)].into();

        let mut config: ClusterConfig = any(seed);
        config.r = map.quorum.r();
        config.w = map.quorum.w();
        config.background = Some(any(seed));
        map.strict = config.strict;
        map.durability = config.durability;
        map.value_bytes_max = config.value_bytes_max;
        map.siblings_max = config.siblings_max;

        // Without what protocol 3 lacks.
        let mut node: NodeReport = any(seed);
        (node.integrity, node.process, node.failing, node.services) = Default::default();
        node.certificate = None;
        node.gateway_certificate = None;
        node.peers = vec![any(seed)];
        node.peers[0].purge_blocker = None;
        node.peers[0].queue = None;
        config.no_primary_zones = None;
        node.peers[0].outlier = None;
        node.peers[0].remote_site = None;
        node.peers[0].hinted_ms = 0;
        (node.is_site_incomplete, node.diverged, config.local_quorums) = Default::default();
        node.peers[0].start_failure = None;
        node.lacks_votes = false;
        node.is_suspended = false;
        node.awaited_after_loss = 0;
        let (token, mut options): (_, dynamo_types::wire::options::TokenOptions) = any(seed);
        options.denies_flush = false;
        (bucket.collection_limits, bucket.local_conditions, node.large_collections, node.awaited_hints) =
            Default::default();

        for (query, report) in [
            (Query::Buckets, Report::Buckets([(id, bucket)].into())),
            (Query::Settings, Report::Settings(config)),
            (Query::Status, Report::Status(Box::new(node))),
            (Query::Tokens, Report::Tokens(vec![(token, options)])),
        ] {
            assert_eq!(through_protocol_3(&query, &report, &map), report);
        }
    }
}

#[test]
fn a_quota_error_keeps_the_tag_of_release_0_3_whatever_its_message() {
    let failure = Failure::refusal(ErrorCode::OverQuota, "any text");
    assert_eq!(failure, Failure::Refused { reason: "quota exceeded: any text".to_owned() });
    assert_eq!(failure.code(), "over-quota");
    assert_eq!(Failure::Refused { reason: "bucket quota exceeded: x".to_owned() }.code(), "refused");
}
