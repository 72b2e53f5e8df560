//! The extensible requests of the look and admin planes, from protocol 3 on.
//!
//! [`Look`](super::look::Look) and [`Admin`] are released and cannot grow. A new request is a variant of [`Query`] or [`Command`], sent
//! as an [`Extension`] on the same connection, with the same authorisation and audit. Its first byte is a variant index that the
//! released enums never use, so they keep their encoding.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::NotAMessage;
use super::access::{Grant, SecretHash};
use super::admin::{Admin, BucketExpects, BucketPatch};
use super::audit::MassDeletion;
use super::background::{BackgroundSettings, BackgroundStatus};
use super::clients::ClientsReport;
use super::conditional::ConditionalReport;
use super::node::{BackupRecord, ConfigurationReport, NodeReport};
use super::options::{BucketOptions, BucketOptionsPatch, TokenOptions};
use super::plan::{Change, Plan};
use super::protocol::{MessageSince, Protocol, decode_from};
use super::replication::{PlanQuery, ReplicationReport};
use super::slowlog::{SlowLogPage, SlowLogQuery};
use super::usage::{LargestKeysPage, LargestKeysQuery, PartitionUsage, UsageReport};
use crate::error::Failure;
use crate::id::{BucketId, Name};
use crate::map::ClusterSettings;
use crate::token::PartitionId;

/// The first byte of an [`Extension`].
const MARKER: u8 = 0x7f;

/// A [`Query`] or [`Command`] as it is sent.
#[derive(Debug, Serialize)]
pub struct Extension<T: Serialize>(u8, #[serde(with = "MessageSince::<3>")] T);

impl<T: Serialize> Extension<T> {
    /// Wraps a request.
    pub fn new(request: T) -> Self {
        Self(MARKER, request)
    }
}

/// A request as it is received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Received<B, E> {
    /// A variant of the released enum.
    Base(B),
    /// An [`Extension`].
    Extension(E),
}

impl<B: DeserializeOwned, E: DeserializeOwned> Received<B, E> {
    /// Decodes either form.
    pub fn decode(protocol: Protocol, what: &'static str, bytes: &[u8]) -> Result<Self, NotAMessage> {
        match bytes {
            [MARKER, rest @ ..] if protocol.number() >= 3 => {
                decode_from(protocol, what, rest).map(Self::Extension)
            }
            _ => decode_from(protocol, what, bytes).map(Self::Base),
        }
    }
}

/// Any request of the admin plane.
pub type AdminRequest = Received<Admin, Command>;

impl From<Admin> for AdminRequest {
    fn from(admin: Admin) -> Self {
        Self::Base(admin)
    }
}

/// A read-only request. The response is a [`QueryResult`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Query {
    /// The cluster-wide settings that [`ClusterSettings`] lacks.
    Tuning,
    /// The node's background work.
    Background,
    /// The options of the buckets that have any.
    BucketOptions,
    /// The options of the tokens that have any.
    TokenOptions,
    /// Keys and bytes per bucket, for the whole cluster.
    BucketUsage,
    /// Keys and bytes per bucket in these partitions of the node. Members send it to each other.
    PartitionUsage(Vec<PartitionId>),
    /// The largest keys in a part of a partition.
    LargestKeys(LargestKeysQuery),
    /// Statistics of the conditional operations that the node coordinates.
    Conditional,
    /// The node's resources and its links to peers.
    Node,
    /// The node's effective configuration.
    Configuration,
    /// Records a completed backup. It is on this plane because client certificates may take backups.
    BackupCompleted(BackupRecord),
    /// The node's clients.
    Clients,
    /// The node's slow requests.
    SlowLog(SlowLogQuery),
    /// The replication factor and its changes.
    Replication,
    /// [`Look::Plan`](super::look::Look::Plan) with a replication factor that is not staged.
    Plan(PlanQuery),
    /// Adds a deletion that is about to start to the audit log. Client certificates may send it.
    DeletionStarting(#[serde(with = "MessageSince::<4>")] MassDeletion),
}

/// The result of a [`Query`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Report {
    /// The response to [`Query::Tuning`].
    Tuning(Tuning),
    /// The response to [`Query::Background`].
    Background(BackgroundStatus),
    /// The response to [`Query::BucketOptions`].
    BucketOptions(BTreeMap<BucketId, BucketOptions>),
    /// The response to [`Query::TokenOptions`].
    TokenOptions(BTreeMap<Name, TokenOptions>),
    /// The response to [`Query::BucketUsage`].
    BucketUsage(UsageReport),
    /// The response to [`Query::PartitionUsage`].
    PartitionUsage(PartitionUsage),
    /// The response to [`Query::LargestKeys`].
    LargestKeys(LargestKeysPage),
    /// The response to [`Query::Conditional`].
    Conditional(ConditionalReport),
    /// The response to [`Query::Node`].
    Node(Box<NodeReport>),
    /// The response to [`Query::Configuration`].
    Configuration(ConfigurationReport),
    /// The response to [`Query::BackupCompleted`] and [`Query::DeletionStarting`].
    Recorded,
    /// The response to [`Query::Clients`].
    Clients(ClientsReport),
    /// The response to [`Query::SlowLog`].
    SlowLog(SlowLogPage),
    /// The response to [`Query::Replication`].
    Replication(ReplicationReport),
    /// The response to [`Query::Plan`].
    Plan(Box<Plan>),
}

/// The response to a [`Query`].
pub type QueryResult = Result<Report, Failure>;

/// A change. The response is an [`AdminResult`](super::admin::AdminResult).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Command {
    /// Changes cluster-wide settings, all or none.
    Configure {
        /// A conflict unless the cluster metadata has this version. `None`: any.
        version: Option<u64>,
        /// The settings that were read; a conflict if they have changed since.
        before: (ClusterSettings, Tuning),
        /// The new settings.
        after: (ClusterSettings, Tuning),
    },
    /// [`Admin::SetBucket`] and a change of the bucket's options, atomically.
    SetBucket {
        /// The bucket.
        name: Name,
        /// Whether it must exist.
        expects: BucketExpects,
        /// The settings to change.
        patch: Box<BucketPatch>,
        /// The options to change.
        options: BucketOptionsPatch,
    },
    /// Replaces a token's options, except [`TokenOptions::denies_flush`].
    SetToken {
        /// The token.
        name: Name,
        /// Its new options.
        options: TokenOptions,
    },
    /// Makes the node reload its configuration file.
    Reload,
    /// [`Admin::Stage`] and a new replication factor, atomically. It takes the place of a staged one, and has
    /// the last of the returned numbers.
    StageReplicas {
        /// Changes of members; may be empty.
        changes: Vec<Change>,
        /// The new N.
        replicas: u8,
    },
    /// Makes the node stop reporting its [`UnrecoveredLoss`](super::node::UnrecoveredLoss).
    AcknowledgeLoss(#[serde(with = "MessageSince::<4>")] ()),
    /// [`Admin::IssueToken`] and the token's options, atomically.
    IssueToken(#[serde(with = "MessageSince::<4>")] (SecretHash, Grant, TokenOptions)),
}

/// The cluster-wide settings added since [`ClusterSettings`] was released. Part of the cluster metadata.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Tuning {
    /// The pacing of background work.
    pub background: BackgroundSettings,
}

#[cfg(test)]
mod tests {
    use super::super::look::Look;
    use super::super::protocol::encode_for;
    use super::*;

    #[test]
    fn extensions_share_a_plane_with_released_requests_from_protocol_3_on() {
        let decode = |protocol, bytes: &[u8]| Received::<Look, Query>::decode(protocol, "look", bytes);
        for protocol in Protocol::all() {
            let status = encode_for(protocol, &Look::Status).unwrap();
            assert_eq!(decode(protocol, &status), Ok(Received::Base(Look::Status)));
        }
        let (query, old) = (Extension::new(Query::Background), Protocol::numbered(2));
        let bytes = encode_for(Protocol::NEWEST, &query).unwrap();
        assert_eq!(decode(Protocol::NEWEST, &bytes), Ok(Received::Extension(Query::Background)));
        assert!(encode_for(old, &query).is_err());
        assert!(decode(old, &bytes).is_err());
        assert!(decode(Protocol::NEWEST, &[MARKER]).is_err());
    }
}
