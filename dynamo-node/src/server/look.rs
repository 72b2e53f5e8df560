//! The look plane: read-only requests for identity, cluster metadata, status and telemetry. It is served even
//! before the node has joined a cluster.
//!
//! A client certificate sees only what it needs to access data.

use dynamo_transport::{Connection, Responder, Role};
use shared::error::Failure;
use shared::wire::Plane;
use shared::wire::audit::MassDeletion;
use shared::wire::control::{Query, QueryResult, Received, Report};
use shared::wire::look::{Look, LookResult, Seen};

use super::{ServerContext, Wanted, answer, converse};
use crate::audit::{Auditor, Caller};
use crate::inbox::Ask;

pub(super) async fn serve(connection: &Connection, server: &ServerContext) {
    let role = connection.identity().role;
    let of_look = |look: Look| match look {
        Look::Status if role == Role::Client => Err(not_for_clients("status")),
        Look::Telemetry(_) if role == Role::Client => Err(not_for_clients("telemetry")),
        Look::Tokens(()) if role == Role::Client => Err(not_for_clients("listing tokens")),
        Look::Audit { after, limit } => may_audit(role).map(|()| Wanted::Audit { after, limit }),
        look => Ok(Wanted::Ask(Ask::Look(look))),
    };
    let into_wanted = |request| match request {
        Received::Base(look) => of_look(look),
        Received::Extension(query) if crate::usage::local::handles(&query) => {
            Ok(Wanted::Ask(Ask::Query(query)))
        }
        Received::Extension(Query::DeletionStarting(deletion)) => {
            may_delete(role).map(|()| Wanted::Deletion(deletion))
        }
        Received::Extension(query @ Query::BackupCompleted(record)) => {
            server.info.backups.record(record, connection, &server.auditor)?;
            Ok(Wanted::Ask(Ask::Query(query)))
        }
        Received::Extension(query)
            if role == Role::Client && !matches!(query, Query::Tuning | Query::Replication) =>
        {
            Err(not_for_clients("status"))
        }
        Received::Extension(Query::Clients) => {
            Ok(Wanted::Report(Box::new(Report::Clients(server.clients.report()))))
        }
        // The remaining roles already see keys: hot ones, and those with conflicts.
        Received::Extension(Query::SlowLog(query)) => {
            Ok(Wanted::Report(Box::new(Report::SlowLog(server.clients.slow_log.page(&query)))))
        }
        Received::Extension(query) => Ok(Wanted::Ask(Ask::Query(query))),
    };
    // A failure has the same encoding in a `QueryResult`.
    let refusal = |failure: Failure| LookResult::Err(failure);
    converse(connection, server, None, "look", into_wanted, refusal).await;
}

fn may_audit(role: Role) -> Result<(), Failure> {
    if matches!(role, Role::Admin | Role::Operator) {
        return Ok(());
    }
    let reason =
        format!("the audit log requires the admin or operator role; the certificate's role is {role}");
    Err(Failure::NotAuthorised { reason })
}

fn may_delete(role: Role) -> Result<(), Failure> {
    if role.may_use(Plane::Client) {
        return Ok(());
    }
    let reason = format!("deleting keys requires the admin or client role; the certificate's role is {role}");
    Err(Failure::NotAuthorised { reason })
}

pub(super) async fn record_deletion(
    from: &Connection,
    server: &ServerContext,
    deletion: &MassDeletion,
) -> QueryResult {
    // Entries are limited per bucket, so made-up names would evade the limit.
    let exists =
        server.declared.borrow().as_ref().is_some_and(|declared| {
            declared.state.buckets.values().any(|bucket| bucket.name == deletion.bucket)
        });
    if !exists {
        return Err(Failure::NoSuchBucket { name: deletion.bucket.to_string() });
    }
    let caller = Caller::new(Some(from.identity()), from.remote_addr());
    match server.auditor.deletion_starting(&caller, deletion).await {
        Ok(()) => Ok(Report::Recorded),
        Err(error) => Err(Failure::StoreFailed { node: server.name.to_string(), reason: error.to_string() }),
    }
}

/// Responds with a page of the audit log.
pub(super) async fn show_audit(auditor: Auditor, after: u64, limit: u32, responder: Responder) {
    let lines = auditor.read(after, limit).await;
    let seen = lines.map(Seen::Audit).map_err(|error| {
        tracing::error!(%error, "cannot read the audit log");
        Failure::Refused { reason: format!("cannot read the audit log: {error}") }
    });
    answer(responder, &seen);
}

fn not_for_clients(what: &str) -> Failure {
    let reason =
        format!("{what} requires the admin, operator or node role; the certificate's role is client");
    Failure::NotAuthorised { reason }
}
