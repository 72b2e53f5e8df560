//! Status requests before protocol 4. One [`Query`] is a [`Look`] there, and sometimes a second request for the fields that release 0.3
//! added.

#![allow(missing_docs, reason = "documented in the current types")]

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::envelope::{Extension, Received};
use super::settings::BucketOptions;
use super::status::NodeStatus;
use crate::error::Failure;
use crate::id::BucketId;
use crate::key::Key;
use crate::map::ClusterMap;
use crate::wire::control::{Query, QueryResult, Report};
use crate::wire::options::TokenOptions;
use crate::wire::protocol::{MessageSince, TooOld, encode_for};
use crate::wire::replication::PlanQuery;
use crate::wire::settings::{BucketConfig, ClusterConfig};
use crate::wire::status::Whoami;
use crate::wire::{Feature, NotAMessage, Protocol};
use crate::wire::{access, audit, cluster, conflict, hint, node, operation, plan, repair, telemetry};

/// A status request. Superseded by [`Query`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Look {
    Whoami,
    Map,
    Status,
    Cluster,
    Ring,
    Plan { changes: Vec<plan::Change> },
    Propose { objective: plan::Objective, moves_max: Option<u32> },
    Transfers,
    Telemetry(telemetry::Since),
    Audit { after: u64, limit: u32 },
    Conflicts(conflict::ConflictsAsked),
    Repair,
    Quarantine { after: Option<(BucketId, Key)>, limit: u32 },
    Hints,
    Tokens(#[serde(with = "MessageSince::<2>")] ()),
}

/// The response to a [`Look`]. Superseded by [`Report`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Seen {
    Whoami(Whoami),
    Map(Box<ClusterMap>),
    Status(Box<NodeStatus>),
    Cluster(Box<cluster::ClusterView>),
    Ring(Box<cluster::RingView>),
    Plan(Box<plan::Plan>),
    Proposals(Vec<plan::Proposal>),
    Transfers(Vec<operation::Transfer>),
    Telemetry(Box<telemetry::Page>),
    Audit(Vec<audit::AuditLine>),
    Conflicts(Box<conflict::ConflictsPage>),
    Repair(Box<repair::RepairStatus>),
    Quarantine(Box<repair::QuarantinePage>),
    Hints(Box<hint::HintsView>),
    Tokens(#[serde(with = "MessageSince::<2>")] Vec<access::AccessToken>),
}

/// The response to a [`Look`].
pub type LookResult = Result<Seen, Failure>;

common_variants! { Look, Query:
    Whoami {}, Map {}, Status {}, Cluster {}, Ring {}, Propose { objective, moves_max }, Transfers {},
    Telemetry(since), Audit { after, limit }, Conflicts(query), Repair {}, Quarantine { after, limit }, Hints {},
}

common_variants! { Seen, Report:
    Whoami(whoami), Map(map), Cluster(view), Ring(view), Plan(plan), Proposals(all), Transfers(all),
    Telemetry(page), Audit(lines), Conflicts(page), Repair(status), Quarantine(page), Hints(view),
}

impl From<Look> for Query {
    fn from(look: Look) -> Self {
        match look {
            Look::Plan { changes } => Self::Plan(PlanQuery::new(changes, None)),
            Look::Tokens(()) => Self::Tokens,
            look => look.common_into().expect("all other variants are common"),
        }
    }
}

impl From<Seen> for Report {
    fn from(seen: Seen) -> Self {
        match seen {
            Seen::Status(status) => Self::Status(Box::new(status.into_report(node::NodeReport::default()))),
            Seen::Tokens(tokens) => {
                Self::Tokens(tokens.into_iter().map(|token| (token, TokenOptions::default())).collect())
            }
            seen => seen.common_into().expect("all other variants are common"),
        }
    }
}

/// Encodes a query that [`split_query`] leaves as it is.
pub fn encode_query(protocol: Protocol, query: &Query) -> Result<Bytes, TooOld> {
    encode_for(protocol, &Extension::new(query))
}

/// The requests that replace a query at an older node; `None` if the query is sent as it is.
pub fn split_query(protocol: Protocol, query: &Query) -> Option<(Look, Option<Query>)> {
    let (look, rest) = match query {
        _ if protocol.supports(Feature::UnifiedRequests) => return None,
        Query::Status => (Look::Status, Some(Query::Node)),
        Query::Settings => (Look::Map, Some(Query::Tuning)),
        Query::Buckets => (Look::Map, Some(Query::BucketOptions)),
        Query::Tokens => (Look::Tokens(()), Some(Query::TokenOptions)),
        Query::Plan(PlanQuery {
            changes,
            replicas: None,
            reassignments,
            assumes_local_quorums: false,
            ..
        }) if reassignments.is_empty() => (Look::Plan { changes: changes.clone() }, None),
        query => (Look::common_from(query.clone())?, None),
    };
    let rest = if protocol.supports(Feature::ControlRequests) { rest } else { None };
    Some((look, rest))
}

/// Combines the responses to the requests of [`split_query`].
pub fn join_reports(query: &Query, seen: Seen, rest: Option<Report>) -> Report {
    match (query, seen, rest) {
        (_, Seen::Status(status), Some(Report::Node(measured))) => {
            Report::Status(Box::new(status.into_report(*measured)))
        }
        (_, Seen::Tokens(tokens), Some(Report::TokenOptions(mut all))) => {
            let options = tokens.iter().map(|token| all.remove(&token.grant.name).unwrap_or_default());
            Report::Tokens(tokens.iter().cloned().zip(options).collect())
        }
        (Query::Settings, Seen::Map(map), rest) => {
            let tuning = if let Some(Report::Tuning(tuning)) = rest { Some(tuning) } else { None };
            Report::Settings(ClusterConfig::from_parts(map.settings(), tuning))
        }
        (Query::Buckets, Seen::Map(map), rest) => {
            let mut all = if let Some(Report::BucketOptions(all)) = rest { all } else { [].into() };
            let join =
                |(id, bucket)| (id, BucketConfig::from_parts(bucket, all.remove(&id).unwrap_or_default()));
            Report::Buckets(map.buckets.into_iter().map(join).collect())
        }
        (_, seen, _) => seen.into(),
    }
}

/// Decodes a status request of any release. The result is never a superseded variant.
pub fn decode_query(protocol: Protocol, bytes: &[u8]) -> Result<(Query, ReplyFormat), NotAMessage> {
    Ok(match Received::<Look, Query>::decode(protocol, "look", bytes)? {
        Received::Base(look) => (look.into(), ReplyFormat::Base),
        Received::Extension(Query::Tuning) => (Query::Settings, ReplyFormat::Additions),
        Received::Extension(Query::BucketOptions) => (Query::Buckets, ReplyFormat::Additions),
        Received::Extension(Query::TokenOptions) => (Query::Tokens, ReplyFormat::Additions),
        Received::Extension(query) => (query, ReplyFormat::Current),
    })
}

/// The part of a report that the sender of a query expects. Failures have one encoding in all formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplyFormat {
    Current,
    /// The fields of release 0.2, as a [`Seen`].
    Base,
    /// The fields that release 0.3 added.
    Additions,
}

impl ReplyFormat {
    pub fn encode(self, protocol: Protocol, result: QueryResult) -> Result<Bytes, TooOld> {
        match self {
            Self::Current => encode_for(protocol, &result),
            Self::Base => encode_for(protocol, &result.and_then(base)),
            Self::Additions => encode_for(protocol, &result.map(|report| additions(protocol, report))),
        }
    }
}

fn base(report: Report) -> LookResult {
    match report {
        Report::Status(report) => Ok(Seen::Status(Box::new((*report).into()))),
        Report::Tokens(tokens) => Ok(Seen::Tokens(tokens.into_iter().map(|(token, _)| token).collect())),
        report => Seen::common_from(report)
            .ok_or_else(|| Failure::Malformed { reason: "unsupported query".to_owned() }),
    }
}

fn additions(protocol: Protocol, report: Report) -> Report {
    match report {
        Report::Settings(config) => Report::Tuning(config.into_parts().1),
        Report::Buckets(buckets) => {
            let all = buckets.into_iter().map(|(id, bucket)| (id, bucket.into_parts().1));
            Report::BucketOptions(all.filter(|(_, options)| *options != BucketOptions::default()).collect())
        }
        Report::Tokens(tokens) => {
            let all = tokens.into_iter().map(|(token, mut options)| {
                // Otherwise `token list` of release 0.3 would fail.
                options.denies_flush &= protocol.supports(Feature::FlushRestriction);
                (token.grant.name, options)
            });
            Report::TokenOptions(all.filter(|(_, options)| *options != TokenOptions::default()).collect())
        }
        report => report,
    }
}
