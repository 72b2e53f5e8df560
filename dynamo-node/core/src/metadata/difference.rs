//! Describes what an administrator changed from one metadata version to the next, for a node that did not get the command.

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::plan::Change;

use super::ClusterState;

/// One change, in the words of the audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) what: String,
    /// For a change that cannot be undone: the arguments of `dynamo-ctl` that repeat it.
    pub(crate) command: Option<String>,
}

impl Difference {
    fn harmless(what: impl Into<String>) -> Self {
        Self { what: what.into(), command: None }
    }

    fn destructive(what: String, command: impl Into<String>) -> Self {
        Self { what, command: Some(command.into()) }
    }

    pub(crate) fn upgrade(to: Protocol) -> Self {
        Self::destructive(format!("finish the upgrade to protocol {to}"), "upgrade finish")
    }

    pub(crate) fn is_destructive(&self) -> bool {
        self.command.is_some()
    }
}

/// Empty for the steps that nodes take by themselves.
pub(crate) fn differences(before: &ClusterState, after: &ClusterState) -> Vec<Difference> {
    let mut all = of_buckets(before, after);
    all.extend(of_access(before, after));
    all.extend(of_ring(before, after));
    if after.protocol != before.protocol {
        all.push(Difference::upgrade(after.protocol));
    }
    // The end of a ring change can resize R and W.
    if after.config() != before.config() && after.quorum.n() == before.quorum.n() {
        all.push(Difference::harmless("change cluster settings"));
    }
    if after.limits != before.limits {
        all.push(Difference::harmless("limit, pause or resume transfers"));
    }
    if after.declarations != before.declarations {
        all.push(Difference::harmless("record what the cluster file declares"));
    }
    if after.accepted_risks.len() < before.accepted_risks.len() {
        all.push(Difference::harmless("acknowledge data loss"));
    }
    all
}

fn of_buckets(before: &ClusterState, after: &ClusterState) -> Vec<Difference> {
    let mut all = Vec::new();
    for (_, bucket) in before.buckets.iter().filter(|(id, _)| !after.buckets.contains_key(id)) {
        let name = &bucket.name;
        let what = format!("delete bucket {name} and all its data");
        all.push(Difference::destructive(what, format!("bucket delete {name}")));
    }
    for (&id, new) in &after.buckets {
        let name = &new.name;
        let Some(old) = before.buckets.get(&id) else {
            all.push(Difference::harmless(format!("create bucket {name}")));
            continue;
        };
        let mut irreversible = |what: &str, flag: &str| {
            all.push(Difference::destructive(
                format!("change bucket {name}: {what}"),
                format!("bucket set {name} {flag}"),
            ));
        };
        let drops_siblings =
            new.conflict_policy == ConflictPolicy::Lww && old.conflict_policy != ConflictPolicy::Lww;
        if drops_siblings {
            irreversible("let the last writer win", "--conflicts lww");
        }
        if after.is_linearizable(id) && !before.is_linearizable(id) {
            irreversible("make it linearizable", "--linearizable");
        }
        if let Some(ttl_ms) = new.time_to_live_ms
            && old.time_to_live_ms.is_none_or(|old_ms| ttl_ms < old_ms)
        {
            irreversible(&format!("expire values after {ttl_ms} ms"), &format!("--ttl {ttl_ms}ms"));
        }
        if all.is_empty() && after.bucket_config(id) != before.bucket_config(id) {
            all.push(Difference::harmless(format!("change bucket {name}")));
        }
    }
    all
}

fn of_access(before: &ClusterState, after: &ClusterState) -> Vec<Difference> {
    let mut all = Vec::new();
    for (hash, token) in &before.access_tokens {
        let name = &token.grant.name;
        if !after.access_tokens.contains_key(hash) {
            all.push(Difference::destructive(
                format!("revoke access token {name}"),
                format!("token revoke {name}"),
            ));
        } else if after.token_options.get(name) != before.token_options.get(name) {
            all.push(Difference::harmless(format!("change access token {name}")));
        }
    }
    for (_, token) in after.access_tokens.iter().filter(|(hash, _)| !before.access_tokens.contains_key(hash))
    {
        all.push(Difference::harmless(format!("issue access token {}", token.grant.name)));
    }
    let revoked = after.revoked.keys().filter(|serial| !before.revoked.contains_key(*serial));
    let serials: Vec<&str> = revoked.map(String::as_str).collect();
    if !serials.is_empty() {
        let what = format!("revoke certificates {}", serials.join(", "));
        all.push(Difference::destructive(what, format!("cert revoke {}", serials.join(" "))));
    }
    all
}

fn of_ring(before: &ClusterState, after: &ClusterState) -> Option<Difference> {
    let old = before.transition.as_ref();
    match &after.transition {
        Some(new) if old.is_none_or(|old| old.operation != new.operation) => {
            let mut changes: Vec<String> = new.changes.iter().map(Change::to_string).collect();
            let resize = after.replication.operations.get(&new.operation);
            changes.extend(resize.map(|resize| format!("replicas {}", resize.to)));
            let colon = if changes.is_empty() { "" } else { ": " };
            let what = format!("commit plan {}{colon}{}", new.plan, changes.join(", "));
            let removes_members = new.origin.keys().any(|node| !new.target.contains_key(node));
            let removes_replicas = resize.is_some_and(|resize| resize.to < before.quorum.n());
            return Some(if removes_members || removes_replicas {
                Difference::destructive(what, "plan commit")
            } else {
                Difference::harmless(what)
            });
        }
        Some(new) if new.is_cancelled && old.is_some_and(|old| !old.is_cancelled) => {
            return Some(Difference::harmless(format!("cancel operation {}", new.operation)));
        }
        _ => {}
    }
    let is_plan_unchanged = after.staged == before.staged
        && after.reassignments == before.reassignments
        && after.replication.staged == before.replication.staged;
    if is_plan_unchanged {
        return None;
    }
    let is_staging = after.staged_total > before.staged_total;
    Some(Difference::harmless(if is_staging { "stage changes" } else { "clear staged changes" }))
}
