//! Findings about file descriptors, connection limits and bucket quotas.

use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::observed::clients::{ClientsReport, Port, PortStats};
use dynamo_types::wire::usage::BucketUsage;

use super::reaches;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member, Severity};
use crate::format::{count, size};

/// The open file limit of the packaged unit.
const DESCRIPTORS_ADVISED: u64 = 65_536;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    findings.extend(snapshot.measured().filter_map(|(node, report)| descriptors(snapshot, node, report)));
    for (node, report) in snapshot.clients() {
        findings.extend(report.ports.iter().filter_map(|port| connections(snapshot, node, report, port)));
    }
    findings.extend(snapshot.usage.iter().filter_map(|bucket| quota(snapshot, bucket)));
}

/// Names the client with the most connections to these ports, as the end of a sentence.
fn holder(report: &ClientsReport, ports: &[Port]) -> String {
    let clients =
        report.clients.iter().filter(|client| client.connections > 0 && ports.contains(&client.id.port));
    let top = clients.max_by_key(|client| client.connections);
    top.map_or_else(String::new, |client| {
        format!("; {} holds {}", client.id, count(client.connections, "connection"))
    })
}

fn descriptors(snapshot: &ClusterSnapshot, node: &Member, report: &NodeReport) -> Option<Diagnosis> {
    let name = &node.name;
    let open = report.descriptors_open?;
    let limit = report.descriptors_limit?;
    if !reaches(open, limit, snapshot.criteria.descriptors_permille) {
        return None;
    }
    let clients = node.observed.as_ref().ok()?.clients.as_ref();
    let holder = clients.map_or_else(String::new, |report| holder(report, &[Port::Http, Port::Redis]));
    let (severity, state) =
        if open >= limit { (Severity::Critical, "has run") } else { (Severity::Warning, "is running") };
    let what = format!("{name} {state} out of file descriptors ({open} of {limit}){holder}");
    let raised = limit.saturating_mul(2).max(DESCRIPTORS_ADVISED);
    let finding = Diagnosis::new(severity, Check::Descriptors, what, format!("node show {name}"))
        .with_evidence("without a free descriptor it accepts no connections, and its store fails")
        .advise("raise the limit now with this command, and permanently with LimitNOFILE in its unit")
        .with_host_command(snapshot, node, |machine| {
            Some(format!("sudo prlimit --pid {} --nofile={raised}", machine.pid))
        });
    Some(finding.of(name))
}

fn connections(
    snapshot: &ClusterSnapshot,
    node: &Member,
    report: &ClientsReport,
    port: &PortStats,
) -> Option<Diagnosis> {
    let name = &node.name;
    let open = port.open;
    let max = port.max?;
    let has_refused = snapshot.is_current(report, port.refused.recent, port.refused.last_ms);
    let (severity, state) = if open >= max {
        (Severity::Critical, "is at its connection limit")
    } else if reaches(open, max, snapshot.criteria.connections_permille) {
        (Severity::Warning, "is near its connection limit")
    } else if has_refused {
        (Severity::Warning, "has rejected connections")
    } else {
        return None;
    };
    let what = format!(
        "the {} port of {name} {state} ({open} of {max} open){}",
        port.port.as_str(),
        holder(report, &[port.port])
    );
    let (limit, advice) = if port.is_capped_by_descriptors {
        (
            "a quarter of the open file limit",
            "look for a connection leak in the client, or raise LimitNOFILE and restart",
        )
    } else {
        (
            "gateway.connections_max",
            "look for a connection leak in the client, or raise the limit and run `node reload NODE`",
        )
    };
    let command = format!("client list --node {name} --sort connections");
    Some(
        Diagnosis::new(severity, Check::Connections, what, command)
            .of(name)
            .with_evidence(format!("the limit is {limit}"))
            .advise(advice),
    )
}

fn quota(snapshot: &ClusterSnapshot, bucket: &BucketUsage) -> Option<Diagnosis> {
    let name = &bucket.name;
    let usage = bucket.usage;
    let quota = bucket.options.quota;
    let bytes =
        quota.bytes.map(|limit| (usage.bytes, limit, format!("{} of {}", size(usage.bytes), size(limit))));
    let keys =
        quota.keys.map(|limit| (usage.keys, limit, format!("{} of {}", usage.keys, count(limit, "key"))));
    let permille = snapshot.criteria.quota_permille;
    let tight = bytes
        .into_iter()
        .chain(keys)
        .filter(|&(used, limit, _)| used > limit || reaches(used, limit, permille));
    let figures = tight.map(|(.., text)| text).reduce(|bytes, keys| format!("{bytes}, {keys}"))?;
    let (severity, what) = if bucket.is_over_quota() {
        (Severity::Critical, format!("bucket {name} is over its quota ({figures}): writes are rejected"))
    } else {
        (Severity::Warning, format!("bucket {name} is near its quota ({figures})"))
    };
    let finding = Diagnosis::new(severity, Check::Quota, what, format!("bucket largest {name}"))
        .in_bucket(Some(name))
        .with_evidence(format!("it holds {} in {}", size(usage.bytes), count(usage.keys, "key")));
    Some(finding.advise("remove keys with `delete --bucket BUCKET --prefix PREFIX`, or raise the quota with `bucket set BUCKET`"))
}
