//! The state that the connections, the gateway and the runtime share.

pub(crate) mod inbox;
pub(crate) mod mask;
pub(crate) mod pauses;
mod store_results;
mod tls_state;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use dynamo_core::metadata::ClusterMetadata;
use dynamo_transport::{Connection, Incoming, Responder};
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::NotAMessage;
use dynamo_types::wire::node::ConfigurationReport;
use dynamo_types::wire::observed::checkup::StartCheck;
use tokio::sync::{Mutex, watch};

use self::inbox::Dispatcher;
use self::pauses::Pauses;
use self::tls_state::TlsState;
use crate::audit::{Auditor, Caller, Refusal};
use crate::diagnostics::failed_tasks::Failing;
use crate::observe::backups::Backups;
use crate::observe::clients::Clients;
use crate::observe::lifecycle::Lifecycle;
use crate::observe::readings::Readings;
use crate::observe::usage::UsageService;
use crate::record_memory::RecordMemory;

/// Checks whether the process would start with its current files, given the settings that it last read. It blocks.
pub(crate) struct RestartCheck(pub(crate) Box<CheckFn>);

type CheckFn = dyn Fn(&ConfigurationReport) -> StartCheck + Send;

impl std::fmt::Debug for RestartCheck {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RestartCheck")
    }
}

#[derive(Debug)]
pub(crate) struct ServerContext {
    pub(crate) node: NodeId,
    pub(crate) name: Name,
    pub(crate) dispatcher: Dispatcher,
    /// The current cluster metadata version, or 0 if the node has none.
    pub(crate) state_version: AtomicU64,
    /// The current cluster metadata, for the gateway.
    pub(crate) metadata: watch::Sender<Option<Arc<ClusterMetadata>>>,
    pub(crate) cursors: Arc<mask::Cursors>,
    /// Cluster time minus this machine's wall clock, in milliseconds.
    pub(crate) clock_correction_ms: AtomicI64,
    /// Whether the checks after the start have ended, so that the correction can be relied on.
    pub(crate) has_checked_clock: AtomicBool,
    /// The round-trip time to the farthest member; zero if quorums stay on a LAN.
    pub(crate) farthest_rtt_ms: AtomicU64,
    /// Requests that were refused before the core saw them.
    pub(crate) refused_requests: AtomicU64,
    pub(crate) is_stopping: AtomicBool,
    pub(crate) lifecycle: Arc<Lifecycle>,
    pub(crate) pauses: Arc<Pauses>,
    pub(crate) auditor: Auditor,
    pub(crate) clients: Arc<Clients>,
    pub(crate) readings: Arc<Readings>,
    pub(crate) backups: Backups,
    pub(crate) configuration: watch::Sender<ConfigurationReport>,
    /// Checks take turns: they bind the same ports, and a hung disk must not hold a thread for each.
    pub(crate) start_check: OnceLock<Arc<Mutex<RestartCheck>>>,
    pub(crate) usage: Arc<UsageService>,
    pub(crate) records: Arc<RecordMemory>,
    pub(crate) failing: Arc<Failing>,
    pub(crate) tls: TlsState,
    /// What the gateway serves, for comparison with other nodes.
    pub(crate) services: OnceLock<BTreeMap<String, String>>,
}

impl ServerContext {
    pub(crate) fn new(node: NodeId, name: Name, dispatcher: Dispatcher, auditor: Auditor) -> Self {
        let metadata = watch::Sender::new(None);
        Self {
            clients: Clients::new(name.clone(), metadata.subscribe()),
            node,
            name,
            dispatcher,
            state_version: AtomicU64::new(0),
            metadata,
            clock_correction_ms: AtomicI64::new(0),
            has_checked_clock: AtomicBool::new(false),
            cursors: Arc::default(),
            farthest_rtt_ms: AtomicU64::new(0),
            refused_requests: AtomicU64::new(0),
            is_stopping: AtomicBool::new(false),
            lifecycle: Arc::new(Lifecycle::new()),
            pauses: Pauses::new(),
            readings: Arc::default(),
            backups: Backups::default(),
            configuration: watch::Sender::default(),
            start_check: OnceLock::new(),
            usage: Arc::default(),
            records: Arc::default(),
            failing: auditor.failing(),
            tls: TlsState::default(),
            services: OnceLock::new(),
            auditor,
        }
    }

    /// A member's name, or the id of any other node.
    pub(crate) fn name_of(&self, node: NodeId) -> String {
        self.metadata
            .borrow()
            .as_ref()
            .map_or_else(|| node.to_string(), |metadata| metadata.state.name_of(node))
    }

    /// Counts a rejected request, and records it in the audit log.
    pub(crate) fn refused(&self, connection: &Connection, what: &str, code: &str, reason: &str) {
        self.refused_requests.fetch_add(1, Relaxed);
        let what = what.to_owned();
        let code = code.to_owned();
        let reason = reason.to_owned();
        self.auditor.refused(Refusal { caller: Caller::of(connection), what, code, reason });
    }

    /// Logs a request that was not admitted. If that is the sender's fault, also audits it and returns `true`.
    pub(crate) fn rejected(&self, connection: &Connection, what: &str, failure: &Failure) -> bool {
        tracing::debug!(caller = %connection.identity(), %failure, "request refused");
        let is_invalid = matches!(failure.kind(), ErrorCode::Malformed | ErrorCode::NotAuthorised);
        if is_invalid {
            self.refused(connection, what, failure.code(), &failure.to_string());
        }
        is_invalid
    }

    /// Closes the connection if it carries a one-way message instead of a request.
    pub(crate) fn expect_request(&self, from: &Connection, incoming: Incoming) -> Option<(Bytes, Responder)> {
        if let Incoming::Ask { payload, responder } = incoming {
            return Some((payload, responder));
        }
        let reason = "one-way messages are not allowed on this plane";
        self.refused(from, "send a message", ErrorCode::Malformed.as_str(), reason);
        from.close(reason);
        None
    }

    /// Fails if the node is stopping or the request is malformed.
    pub(crate) fn admit<T>(&self, decoded: Result<T, NotAMessage>) -> Result<T, Failure> {
        if self.is_stopping.load(Relaxed) {
            return Err(Failure::Stopping { node: self.name.to_string() });
        }
        decoded.map_err(|error| Failure::Malformed { reason: error.to_string() })
    }

    pub(crate) fn store_failed(&self, reason: &impl ToString) -> Failure {
        Failure::StoreFailed { node: self.name.to_string(), reason: reason.to_string() }
    }
}
