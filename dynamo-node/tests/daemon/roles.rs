//! Which roles may send each request.

use dynamo_transport::{LinkError, Subject};
use dynamo_types::error::Failure;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::Plane;
use dynamo_types::wire::audit::{BulkResolve, MassDeletion};
use dynamo_types::wire::conflict::ConflictsAsked;
use dynamo_types::wire::control::{Command, Query};
use dynamo_types::wire::node::BackupRecord;
use dynamo_types::wire::observed::checkup::StartFailure;
use dynamo_types::wire::observed::slowlog::SlowLogQuery;
use dynamo_types::wire::plan::Objective;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::scan::RecordScan;
use dynamo_types::wire::telemetry::{Resolution, Since, Start};
use dynamo_types::wire::usage::LargestKeysQuery;

use crate::fixture::{Fixture, name, node_subject};

/// The permitted roles and the action, as a denial names them, with their queries.
fn matrix() -> [(&'static str, &'static str, Vec<Query>); 11] {
    let plan = |replicas| Query::Plan(PlanQuery::new(Vec::new(), replicas));
    let open = vec![
        Query::Whoami,
        Query::Map,
        Query::Cluster,
        Query::Ring,
        Query::Settings,
        Query::Buckets,
        Query::Replication,
        plan(None),
        Query::Propose { objective: Objective::Moves, moves_max: None },
        Query::Transfers,
        Query::Conflicts(ConflictsAsked::all()),
        Query::Repair,
        Query::Quarantine { after: None, limit: 1 },
        Query::Hints,
        Query::BucketUsage,
        Query::PartitionUsage(Vec::new()),
        Query::LargestKeys(LargestKeysQuery::new(PartitionId(0), 1)),
    ];
    let status = vec![
        Query::Status,
        Query::Node,
        Query::Configuration,
        Query::StartCheck,
        Query::Declarations,
        Query::Background,
        Query::Conditional,
        Query::Service { seconds: 60 },
        Query::Evidence(()),
        Query::Clients,
        Query::SlowLog(SlowLogQuery::default()),
        plan(Some(1)),
    ];
    let since = Since { resolution: Resolution::Second, start: Start::Oldest };
    let deletion = MassDeletion::new(name("default"), None, 1);
    let resolve = BulkResolve { bucket: name("default"), strategy: name("union"), keys: 1 };
    [
        ("admin, operator, node or client", "", open),
        ("admin, operator or node", "status", status),
        ("admin, operator or node", "telemetry", vec![Query::Telemetry(since)]),
        ("admin, operator or node", "listing tokens", vec![Query::Tokens]),
        ("admin or operator", "the audit log", vec![Query::Audit { after: 0, limit: 1 }, Query::AuditTail]),
        ("admin or operator", "the log", vec![Query::Warnings]),
        (
            "admin",
            "exporting a node's own store",
            vec![Query::StoredMap, Query::StoredRecords(RecordScan::new(Vec::new()))],
        ),
        ("admin or client", "recording a backup", vec![Query::BackupCompleted(BackupRecord::default())]),
        ("admin or client", "deleting keys", vec![Query::DeletionStarting(deletion)]),
        ("admin or client", "resolving conflicts", vec![Query::ResolveStarting(resolve)]),
        ("node", "reporting a failed start", vec![Query::CannotStart(StartFailure::default())]),
    ]
}

/// A permitted request may still fail, but not for lack of a handler.
fn denial<T>(result: Result<T, Failure>) -> Option<String> {
    match result {
        Err(Failure::NotAuthorised { reason } | Failure::Malformed { reason }) => Some(reason),
        _ => None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_may_send_only_its_requests() {
    let fixture = Fixture::new();
    let _node = fixture.start_single_node().await;
    for (role, subject) in [
        ("admin", Subject::Admin(name("alice"))),
        ("operator", Subject::Operator(name("olga"))),
        ("node", node_subject(2)),
        ("client", Subject::Client(name("carl"))),
    ] {
        let caller = fixture.caller(1, &subject, Plane::Status).await;
        for (roles, action, queries) in matrix() {
            let expected = (!roles.contains(role))
                .then(|| format!("{action} requires the {roles} role; the certificate's role is {role}"));
            for query in queries {
                assert_eq!(denial(caller.query(&query).await), expected, "{role}: {query:?}");
            }
        }
        if role == "admin" {
            let report = caller.status().await;
            assert!(report.is_measured() && report.descriptors_limit.is_some(), "{report:?}");
            let admin = fixture.caller(1, &subject, Plane::Admin).await;
            admin.command(&Command::Pause { pause: true }).await.unwrap();
            admin.command(&Command::Pause { pause: false }).await.unwrap();
        } else {
            let error = fixture.dialler(&subject).dial(fixture.address(1), Plane::Admin).await.unwrap_err();
            assert!(matches!(error, LinkError::Refused { .. }), "{role}: {error}");
        }
    }
}
