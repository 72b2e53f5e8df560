//! Who may send each request, whether it is audited, and what serves it.
//!
//! Every denial is audited. A request that is not listed goes to the core, and is denied to clients.

use dynamo_transport::Role;
use dynamo_types::error::Failure;
use dynamo_types::wire::control::{Command, Query};

/// The roles that may send a query. The text names the action in a denial.
#[derive(Clone, Copy)]
pub(super) enum Roles {
    All,
    NotClient(&'static str),
    OnlyAdmin(&'static str),
    OnlyNode(&'static str),
    AdminOrOperator(&'static str),
    AdminOrClient(&'static str),
}

/// What serves a query.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum QueryHandler {
    /// The connection's task, so it works while the runtime is stalled.
    Connection,
    /// The connection's task, which records an event. Those of tools go to the audit log.
    Record,
    /// The daemon, whether or not the node is a member.
    Daemon,
    /// The daemon, unless the node has left the cluster.
    DaemonUntilLeft,
    Core,
}

/// What serves a command.
pub(super) enum CommandHandler {
    /// The task that also handles SIGHUP.
    Reload,
    /// The store's record of data loss.
    AcknowledgeLoss,
    /// The core, which changes only this node.
    Local,
    /// The core, which changes the cluster metadata.
    Metadata,
}

pub(super) fn query(query: &Query) -> (Roles, QueryHandler) {
    use QueryHandler::{Connection, Core, Daemon, DaemonUntilLeft, Record};
    use Roles::{AdminOrClient, AdminOrOperator, All, NotClient, OnlyAdmin, OnlyNode};
    match query {
        Query::Whoami
        | Query::Map
        | Query::Cluster
        | Query::Ring
        | Query::Settings
        | Query::Buckets
        | Query::Replication
        | Query::Propose { .. }
        | Query::LossRisk(_)
        | Query::Transfers
        | Query::Conflicts(_)
        | Query::Repair
        | Query::Quarantine { .. }
        | Query::PurgeEpochs(())
        | Query::Hints => (All, Core),
        Query::Plan(plan) if plan.replicas.is_none() => (All, Core),
        Query::Tokens => (NotClient("listing tokens"), Core),
        Query::BucketUsage | Query::PartitionUsage(_) | Query::LargestKeys(_) => (All, DaemonUntilLeft),
        // The response is a public key, and only an administrator can install a certificate for it.
        Query::Renewal => (AdminOrOperator("renewing a certificate"), Connection),
        Query::Clients
        | Query::Service { .. }
        | Query::Evidence(())
        | Query::SlowLog(_)
        | Query::StartCheck => (NotClient("status"), Connection),
        Query::Background | Query::Conditional | Query::Load { .. } => (NotClient("status"), DaemonUntilLeft),
        Query::Node | Query::Configuration => (NotClient("status"), Daemon),
        Query::Telemetry(_) => (NotClient("telemetry"), Daemon),
        Query::Warnings => (AdminOrOperator("the log"), Connection),
        Query::Audit { .. } | Query::AuditTail => (AdminOrOperator("the audit log"), Connection),
        Query::BackupCompleted(_) => (AdminOrClient("recording a backup"), Record),
        Query::DeletionStarting(_) => (AdminOrClient("deleting keys"), Record),
        Query::ResolveStarting(_) => (AdminOrClient("resolving conflicts"), Record),
        Query::CannotStart(_) => (OnlyNode("reporting a failed start"), Record),
        // A removed node has not learned of later revocations, so as few certificates as possible can read its data.
        Query::StoredMap | Query::StoredRecords(_) => (OnlyAdmin("exporting a node's own store"), Core),
        // This includes `Status`, and a plan with a replication factor.
        _ => (NotClient("status"), Core),
    }
}

/// Every command is audited, and requires the admin role: the transport admits no other to the admin plane.
pub(super) fn command(command: &Command) -> CommandHandler {
    match command {
        Command::Reload | Command::InstallCertificate(_) => CommandHandler::Reload,
        Command::AcknowledgeLoss => CommandHandler::AcknowledgeLoss,
        Command::Repair(_)
        | Command::Verify(_)
        | Command::DropQuarantined { .. }
        | Command::SendHints { .. }
        | Command::DropHints { .. }
        | Command::Drain { .. } => CommandHandler::Local,
        _ => CommandHandler::Metadata,
    }
}

impl Roles {
    pub(super) fn check(self, role: Role) -> Result<(), Failure> {
        let (action, required) = match (self, role) {
            (Self::All, _)
            | (Self::NotClient(_), Role::Admin | Role::Operator | Role::Node)
            | (Self::OnlyAdmin(_), Role::Admin)
            | (Self::OnlyNode(_), Role::Node)
            | (Self::AdminOrOperator(_), Role::Admin | Role::Operator)
            | (Self::AdminOrClient(_), Role::Admin | Role::Client) => return Ok(()),
            (Self::NotClient(action), _) => (action, "admin, operator or node"),
            (Self::OnlyAdmin(action), _) => (action, "admin"),
            (Self::OnlyNode(action), _) => (action, "node"),
            (Self::AdminOrOperator(action), _) => (action, "admin or operator"),
            (Self::AdminOrClient(action), _) => (action, "admin or client"),
        };
        let reason = format!("{action} requires the {required} role; the certificate's role is {role}");
        Err(Failure::NotAuthorised { reason })
    }
}
