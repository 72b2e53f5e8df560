//! Serves the requests that do not reach the core. Slow work moves to another task or thread.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use dynamo_transport::Connection;
use dynamo_types::error::Failure;
use dynamo_types::id::Name;
use dynamo_types::wire::audit::AuditLine;
use dynamo_types::wire::balance::LoadReport;
use dynamo_types::wire::control::{Query, QueryResult, Report};
use tokio::task::spawn_blocking;

use dynamo_types::wire::observed::evidence::Evidence;
use std::thread::available_parallelism;

use super::{PendingCommand, Turn};
use crate::audit::{Auditor, Caller};
use crate::context::ServerContext;
use crate::context::inbox::{NodeEvent, ReportTo};
use crate::diagnostics::warnings;
use crate::observe::archiver::Archiver;
use crate::observe::process;

/// How long a start-up check waits for those before it.
const START_CHECK_WAIT: Duration = Duration::from_secs(5);

/// Serves a query on the connection's task.
pub(super) fn read(server: &ServerContext, query: &Query, to: ReportTo) {
    match query {
        Query::Clients => to.send(&Ok(Report::Clients(server.clients.report()))),
        Query::Service { seconds } => to.send(&Ok(Report::Service(server.clients.service(*seconds)))),
        Query::Evidence(()) => to.send(&Ok(Report::Evidence(Box::new(evidence(server))))),
        Query::SlowLog(query) => to.send(&Ok(Report::SlowLog(server.clients.slow_log.page(query)))),
        Query::Renewal => to.send(
            &server.tls.renewal_request().map(Report::Renewal).map_err(|reason| Failure::Refused { reason }),
        ),
        Query::StartCheck => check_start(server, to),
        Query::Warnings => to.send(&Ok(Report::Warnings(warnings::LOGGED.repeated(Instant::now())))),
        &Query::Audit { after, limit } => read_audit(server, to, move |auditor| auditor.read(after, limit)),
        Query::AuditTail => read_audit(server, to, Auditor::tail),
        _ => to.send(&Err(unsupported())),
    }
}

fn evidence(server: &ServerContext) -> Evidence {
    let configuration = server.configuration.borrow().clone();
    let chosen = configuration.settings.into_iter().filter(|it| !it.is_default && !it.is_per_node);
    Evidence {
        readings: server.readings.report(),
        cores: available_parallelism().map_or(1, |cores| cores.get().try_into().unwrap_or(u32::MAX)),
        settings: chosen.map(|setting| (setting.name, setting.value)).collect(),
        ..server.clients.evidence()
    }
}

fn check_start(server: &ServerContext, to: ReportTo) {
    let Some(check) = server.start_check.get().cloned() else { return to.send(&Err(waiting(server))) };
    let loaded = server.configuration.borrow().clone();
    tokio::spawn(async move {
        let Ok(check) = tokio::time::timeout(START_CHECK_WAIT, check.lock_owned()).await else {
            let reason =
                "an earlier start-up check has not finished; check the node's disk and DNS".to_owned();
            return to.send(&Err(Failure::Refused { reason }));
        };
        spawn_blocking(move || to.send(&Ok(Report::StartCheck(warnings::muted(|| check.0(&loaded))))));
    });
}

fn read_audit(
    server: &ServerContext,
    to: ReportTo,
    read: impl FnOnce(&Auditor) -> io::Result<Vec<AuditLine>> + Send + 'static,
) {
    let auditor = server.auditor.clone();
    // The error is not logged, or `doctor` would report the repeats that it caused.
    let refused = |error| Failure::Refused { reason: format!("cannot read the audit log: {error}") };
    spawn_blocking(move || to.send(&read(&auditor).map(Report::Audit).map_err(refused)));
}

/// Records an event that a tool or another node reports.
pub(super) async fn record(server: &ServerContext, from: &Connection, query: Query) -> QueryResult {
    match query {
        Query::BackupCompleted(record) => {
            server.backups.record(record, &Caller::of(from), &server.auditor)?;
        }
        Query::DeletionStarting(deletion) => {
            require_bucket(server, &deletion.bucket)?;
            let written = server.auditor.deletion_starting(&Caller::of(from), &deletion).await;
            written.map_err(|error| server.store_failed(&error))?;
        }
        Query::ResolveStarting(resolve) => {
            require_bucket(server, &resolve.bucket)?;
            let written = server.auditor.resolve_starting(&Caller::of(from), &resolve).await;
            written.map_err(|error| server.store_failed(&error))?;
        }
        Query::CannotStart(failure) => {
            let node = from.identity().node.ok_or_else(unsupported)?;
            let event =
                NodeEvent::PeerCannotStart { node, remote: from.remote_addr().ip().to_canonical(), failure };
            // Fails only if the runtime has exited.
            _ = server.dispatcher.control.send(event);
        }
        _ => return Err(unsupported()),
    }
    Ok(Report::Recorded)
}

/// Audit entries are limited per bucket, so made-up names would evade the limit.
fn require_bucket(server: &ServerContext, name: &Name) -> Result<(), Failure> {
    let metadata = server.metadata.borrow();
    let exists = metadata
        .as_ref()
        .is_some_and(|metadata| metadata.state.buckets.values().any(|bucket| bucket.name == *name));
    if exists { Ok(()) } else { Err(Failure::NoSuchBucket { name: name.to_string() }) }
}

impl Turn<'_> {
    pub(super) fn report(&self, query: Query, to: ReportTo) {
        let server = Arc::clone(self.server);
        let archiver = self.archiver;
        match query {
            Query::Node => send_report(to, Ok(Report::Node(Box::new((self.measure)())))),
            Query::Configuration => {
                to.send(&Ok(Report::Configuration(server.configuration.borrow().clone())));
            }
            Query::Telemetry(since) => {
                archiver
                    .run(move |state| to.send(&Ok(Report::Telemetry(Box::new(state.archive.page(since))))));
            }
            Query::Conditional => {
                archiver.run(|state| to.send(&Ok(Report::Conditional(state.conditional.report.clone()))));
            }
            Query::Background => archiver.run(move |state| {
                to.send(&state.background.clone().map(Report::Background).ok_or_else(|| waiting(&server)));
            }),
            Query::Load { seconds } => {
                let archiver = archiver.clone();
                tokio::spawn(async move { load(&server, &archiver, seconds, to).await });
            }
            query => drop(tokio::spawn(async move { to.send(&usage(&server, query).await) })),
        }
    }

    pub(super) fn acknowledge_loss(&self, pending: PendingCommand) {
        let acknowledge = self.store.acknowledge_loss();
        let server = Arc::clone(self.server);
        spawn_blocking(move || {
            pending.finish_local(&server, acknowledge().map_err(|reason| server.store_failed(&reason)));
        });
    }
}

async fn load(server: &ServerContext, archiver: &Archiver, seconds: u32, to: ReportTo) {
    let Some((sources, metadata)) = server.usage.sources() else { return to.send(&Err(waiting(server))) };
    let stored = sources.sizes(&metadata.state).await;
    let clients = Arc::clone(&server.clients);
    archiver.run(move |state| {
        let report = state.partitions.report(metadata.state.ring_version, seconds);
        let keys = clients.hot_keys(report.seconds);
        to.send(
            &stored
                .map(|(sizes, spare_bytes)| Report::Load(LoadReport { sizes, spare_bytes, keys, ..report })),
        );
    });
}

async fn usage(server: &ServerContext, query: Query) -> QueryResult {
    let (sources, metadata) = server.usage.sources().ok_or_else(|| waiting(server))?;
    match query {
        Query::BucketUsage => Ok(Report::BucketUsage(Arc::unwrap_or_clone(server.usage.report().await))),
        Query::PartitionUsage(share) => sources.sum(&metadata.state, share).await.map(Report::PartitionUsage),
        Query::LargestKeys(query) => sources.largest(&metadata.state, query).await.map(Report::LargestKeys),
        _ => Err(unsupported()),
    }
}

/// Sends a report. A node's report first gets the process's measurements, which can block.
pub(crate) fn send_report(to: ReportTo, result: QueryResult) {
    let (variant, mut report): (fn(_) -> _, _) = match result {
        Ok(Report::Node(report)) => (Report::Node, report),
        Ok(Report::Status(report)) => (Report::Status, report),
        result => return to.send(&result),
    };
    spawn_blocking(move || {
        process::measure(&mut report);
        to.send(&Ok(variant(report)));
    });
}

fn waiting(server: &ServerContext) -> Failure {
    Failure::Waiting { node: server.name.to_string() }
}

fn unsupported() -> Failure {
    Failure::Malformed { reason: "unsupported query".to_owned() }
}
