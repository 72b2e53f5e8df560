//! Describes admin requests for the audit log, as text and as JSON. Ids are strings in JSON.

use serde_json::{Map, Value, json};
use shared::id::{BucketId, Name};
use shared::map::ClusterSettings;
use shared::wire::admin::{Admin, BucketExpects, BucketPatch, Commit, Init, RevokedCertificate};
use shared::wire::control::{Command, Tuning};
use shared::wire::plan::Change;
use shared::wire::repair::Scope;

/// The request as one line of text.
pub(super) fn text(admin: &Admin) -> String {
    match admin {
        Admin::Init(init) => {
            let members = listed(init.members.iter().map(|member| &member.name));
            let (name, quorum, partitions) = (&init.name, init.quorum, init.partitions.count());
            format!("create cluster {name} with {members}: {quorum}, {partitions} partitions")
        }
        Admin::Stage { changes } => format!("stage: {}", listed(changes)),
        Admin::Clear { numbers } if numbers.is_empty() => "clear all staged changes".to_owned(),
        Admin::Clear { numbers } => format!("clear staged changes {}", listed(numbers)),
        Admin::Commit(commit) => commit_text(commit),
        Admin::Cancel { operation } => format!("cancel operation {operation}"),
        Admin::Limit { bytes_per_second, partitions_at_once } => {
            let bytes = bytes_per_second.map(|bytes| match bytes {
                0 => "unlimited bandwidth".to_owned(),
                bytes => format!("{bytes} bytes per second"),
            });
            let partitions =
                partitions_at_once.map(|partitions| format!("{partitions} concurrent partitions"));
            format!("limit transfers: {}", listed(bytes.into_iter().chain(partitions)))
        }
        Admin::Pause { pause: true } => "pause transfers".to_owned(),
        Admin::Pause { pause: false } => "resume transfers".to_owned(),
        Admin::SetBucket { name, expects, patch } => set_bucket(name, *expects, &settings_json(patch)).0,
        Admin::DeleteBucket { bucket } => delete_bucket(*bucket, None).0,
        Admin::Repair(scope) => format!("repair {}", scope_text(scope)),
        Admin::Verify(scope) => format!("verify {}", scope_text(scope)),
        Admin::DropQuarantined { keys } => {
            let keys = keys.iter().map(|(bucket, key)| format!("{key} in bucket {bucket}"));
            format!("drop quarantined records: {}", listed(keys))
        }
        Admin::SendHints { owner: None } => "hand off all hints".to_owned(),
        Admin::SendHints { owner: Some(owner) } => format!("hand off hints for node {owner}"),
        Admin::DropHints { owner, accepts_loss: false } => {
            format!("drop hints for node {owner} that other replicas confirm")
        }
        Admin::DropHints { owner, accepts_loss: true } => {
            format!("drop hints for node {owner}, accepting data loss")
        }
        Admin::SetCluster { before, version, after } => {
            settings_change(&cluster_json(*before), *version, &cluster_json(*after))
        }
        Admin::Revoke { certificates } => {
            let certificate = |revoked: &RevokedCertificate| match &revoked.holder {
                Some(holder) => format!("{} of {holder}", revoked.serial),
                None => revoked.serial.clone(),
            };
            format!("revoke certificates {}", listed(certificates.iter().map(certificate)))
        }
        Admin::FinishUpgrade(protocol) => format!("finish the upgrade to protocol {protocol}"),
        Admin::IssueToken((_, grant)) => format!("issue access token {}", grant.name),
        Admin::RevokeToken(name) => format!("revoke access token {name}"),
        Admin::Drain { drain: true } => "drain this node".to_owned(),
        Admin::Drain { drain: false } => "stop draining this node".to_owned(),
    }
}

/// The command as text and as JSON.
pub(super) fn command(command: &Command) -> (String, Value) {
    match command {
        &Command::Configure { version, before, after } => configure(version, [before, after]),
        Command::SetBucket { name, expects, patch, options } => {
            let mut settings = settings_json(patch);
            settings.extend(options.quota_bytes.map(|bytes| ("quota_bytes".into(), bytes.into())));
            settings.extend(options.quota_keys.map(|keys| ("quota_keys".into(), keys.into())));
            settings.extend(options.linearizable.map(|is| ("linearizable".into(), is.into())));
            set_bucket(name, *expects, &settings)
        }
        Command::SetToken { name, options } => {
            let text = match options.requests_per_second {
                Some(rate) => format!("limit access token {name} to {rate} requests per second"),
                None => format!("remove the rate limit of access token {name}"),
            };
            let options = json!({ "requests_per_second": options.requests_per_second });
            (text, json!({ "set_token": { "name": name, "options": options } }))
        }
        Command::StageReplicas { changes, replicas } => {
            let all = changes.iter().map(ToString::to_string).chain([format!("replicas {replicas}")]);
            let stage = json!({ "stage": { "changes": changes_json(changes), "replicas": replicas } });
            (format!("stage: {}", listed(all)), stage)
        }
        Command::IssueToken((_, grant, options)) => {
            let restriction = if options.denies_flush { " without FLUSHDB and FLUSHALL" } else { "" };
            let request = json!({ "issue_token": {
                "name": grant.name,
                "buckets": grant.buckets,
                "read_only": grant.is_read_only,
                "options": options,
            } });
            (format!("issue access token {}{restriction}", grant.name), request)
        }
        Command::AcknowledgeLoss(()) => {
            ("acknowledge data loss".to_owned(), json!({ "acknowledge_loss": {} }))
        }
        Command::Reload => ("reload the configuration".to_owned(), json!({ "reload": {} })),
        _ => (format!("{command:?}"), json!(command)),
    }
}

/// The name is missing if this node does not know the bucket.
pub(super) fn delete_bucket(id: BucketId, name: Option<&Name>) -> (String, Value) {
    let bucket = name.map_or_else(|| id.to_string(), |name| format!("{name} ({id})"));
    let request = json!({ "delete_bucket": { "bucket": id.to_string(), "name": name } });
    (format!("delete bucket {bucket} and all its data"), request)
}

fn set_bucket(name: &Name, expects: BucketExpects, settings: &Map<String, Value>) -> (String, Value) {
    let (verb, expects) = match expects {
        BucketExpects::Absent => ("create", "absent"),
        BucketExpects::Present => ("change", "present"),
        BucketExpects::Either => ("create or change", "either"),
    };
    let changes = listed(settings.iter().map(|(setting, value)| match value {
        Value::Null => format!("{setting} reset to default"),
        Value::String(word) => format!("{setting} {word}"),
        value => format!("{setting} {value}"),
    }));
    let colon = if changes.is_empty() { "" } else { ": " };
    let request = json!({ "set_bucket": { "name": name, "expects": expects, "settings": settings } });
    (format!("{verb} bucket {name}{colon}{changes}"), request)
}

fn configure(version: Option<u64>, change: [(ClusterSettings, Tuning); 2]) -> (String, Value) {
    let [before, after] = change.map(|(settings, tuning)| {
        let (mut all, background) = (cluster_json(settings), tuning.background);
        all.insert("latency_objective_ms".into(), background.latency_objective_ms.into());
        all.insert("background_min_percent".into(), background.min_percent.into());
        all.insert("background_max_percent".into(), background.max_percent.into());
        all
    });
    let request = json!({ "set_cluster": { "before": before, "version": version, "after": after } });
    (settings_change(&before, version, &after), request)
}

fn settings_change(before: &Map<String, Value>, version: Option<u64>, after: &Map<String, Value>) -> String {
    let changed = after.iter().filter(|(name, value)| before.get(*name) != Some(*value));
    let changed = listed(changed.map(|(name, value)| format!("{name} {value}")));
    let read = version.map_or_else(String::new, |version| format!(" (based on version {version})"));
    format!("change cluster settings{read}: {changed}")
}

fn scope_text(scope: &Scope) -> String {
    let Scope { bucket, partition, peer } = scope;
    let partition = match partition {
        Some(partition) => format!("partition {partition}"),
        None => "all partitions".to_owned(),
    };
    let bucket = bucket.map(|bucket| format!("of bucket {bucket}"));
    let peer = peer.map(|peer| format!("with node {peer}"));
    let words: Vec<String> = [Some(partition), bucket, peer].into_iter().flatten().collect();
    words.join(" ")
}

fn commit_text(commit: &Commit) -> String {
    let insisting = if commit.insist { ", overriding blockers" } else { "" };
    let alone = match &commit.without_majority {
        Some(changes) => format!(", without a majority: {}", listed(changes)),
        None => String::new(),
    };
    format!("commit plan {}{insisting}{alone}", commit.plan)
}

fn listed<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

/// The request as JSON.
pub(super) fn json(admin: &Admin) -> Value {
    match admin {
        Admin::Init(init) => json!({ "init": init_json(init) }),
        Admin::Stage { changes } => json!({ "stage": { "changes": changes_json(changes) } }),
        Admin::Clear { numbers } => json!({ "clear": { "numbers": numbers } }),
        Admin::Commit(Commit { plan, insist, without_majority }) => json!({ "commit": {
            "plan": plan.to_string(),
            "insist": insist,
            "without_majority": without_majority.as_deref().map(changes_json),
        } }),
        Admin::Cancel { operation } => json!({ "cancel": { "operation": operation.to_string() } }),
        Admin::Limit { bytes_per_second, partitions_at_once } => json!({ "limit": {
            "bytes_per_second": bytes_per_second,
            "partitions_at_once": partitions_at_once,
        } }),
        Admin::Pause { pause } => json!({ "pause": { "pause": pause } }),
        Admin::SetBucket { name, expects, patch } => set_bucket(name, *expects, &settings_json(patch)).1,
        Admin::DeleteBucket { bucket } => delete_bucket(*bucket, None).1,
        Admin::Repair(scope) => json!({ "repair": scope_json(scope) }),
        Admin::Verify(scope) => json!({ "verify": scope_json(scope) }),
        Admin::DropQuarantined { keys } => {
            let keys = keys
                .iter()
                .map(|(bucket, key)| json!({ "bucket": bucket.to_string(), "key": key.to_string() }));
            json!({ "drop_quarantined": { "keys": keys.collect::<Vec<_>>() } })
        }
        Admin::SendHints { owner } => {
            json!({ "send_hints": { "owner": owner.map(|owner| owner.to_string()) } })
        }
        Admin::DropHints { owner, accepts_loss } => {
            json!({ "drop_hints": { "owner": owner.to_string(), "accepts_loss": accepts_loss } })
        }
        Admin::SetCluster { before, version, after } => json!({ "set_cluster": {
            "before": cluster_json(*before),
            "version": version,
            "after": cluster_json(*after),
        } }),
        Admin::Revoke { certificates } => {
            let certificate =
                |revoked: &RevokedCertificate| json!({ "serial": revoked.serial, "holder": revoked.holder });
            json!({ "revoke": { "certificates": certificates.iter().map(certificate).collect::<Vec<_>>() } })
        }
        Admin::FinishUpgrade(protocol) => json!({ "finish_upgrade": { "protocol": protocol } }),
        Admin::IssueToken((_, grant)) => {
            json!({ "issue_token": { "name": grant.name, "buckets": grant.buckets, "read_only": grant.is_read_only } })
        }
        Admin::RevokeToken(name) => json!({ "revoke_token": { "name": name } }),
        Admin::Drain { drain } => json!({ "drain": { "drain": drain } }),
    }
}

fn scope_json(scope: &Scope) -> Value {
    let Scope { bucket, partition, peer } = scope;
    json!({
        "bucket": bucket.map(|bucket| bucket.to_string()),
        "partition": partition.map(|partition| partition.0),
        "peer": peer.map(|peer| peer.to_string()),
    })
}

fn cluster_json(settings: ClusterSettings) -> Map<String, Value> {
    let ClusterSettings { r, w, strict, durability, value_bytes_max, siblings_max } = settings;
    let settings = [
        ("r", json!(r)),
        ("w", json!(w)),
        ("strict", json!(strict)),
        ("durability", json!(durability)),
        ("value_bytes_max", json!(value_bytes_max)),
        ("siblings_max", json!(siblings_max)),
    ];
    settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// The settings that change. Null restores the cluster default.
fn settings_json(patch: &BucketPatch) -> Map<String, Value> {
    let BucketPatch {
        r,
        w,
        strict,
        durability,
        conflict_policy,
        value_bytes_max,
        time_to_live_ms,
        siblings_max,
    } = patch;
    let settings = [
        ("r", r.map(|r| json!(r))),
        ("w", w.map(|w| json!(w))),
        ("strict", strict.map(|strict| json!(strict))),
        ("durability", durability.map(|durability| json!(durability))),
        ("conflict_policy", conflict_policy.map(|policy| json!(policy))),
        ("value_bytes_max", value_bytes_max.map(|bytes| json!(bytes))),
        ("time_to_live_ms", time_to_live_ms.map(|ms| json!(ms))),
        ("siblings_max", siblings_max.map(|siblings| json!(siblings))),
    ];
    let given = settings.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    given.collect()
}

fn changes_json(changes: &[Change]) -> Value {
    json!(changes)
}

fn init_json(init: &Init) -> Value {
    let members = init.members.iter().map(|member| {
        json!({
            "node": member.node.to_string(),
            "name": member.name,
            "address": member.address,
            "zone": member.zone,
            "weight": member.weight,
        })
    });
    json!({
        "name": init.name,
        "n": init.quorum.n(),
        "r": init.quorum.r(),
        "w": init.quorum.w(),
        "partitions": init.partitions.count(),
        "strict": init.strict,
        "durability": init.durability,
        "value_bytes_max": init.value_bytes_max,
        "buckets": init.buckets,
        "members": members.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use shared::id::{NodeId, OperationId, PlanId};
    use shared::key::Key;
    use shared::token::PartitionId;

    use super::*;

    #[test]
    fn requests_are_said_in_words_and_their_ids_are_texts() {
        let join = Change::Join { node: "node-4".parse().unwrap(), weight: 2, zone: None };
        let leave = Change::Leave { node: "node-1".parse().unwrap() };
        let stage = Admin::Stage { changes: vec![join.clone(), leave] };
        assert_eq!(text(&stage), "stage: join node-4 (weight 2), leave node-1");
        assert_eq!(json(&stage)["stage"]["changes"][1], json!({ "leave": { "node": "node-1" } }));
        let commit =
            Admin::Commit(Commit { plan: PlanId(0xab), insist: true, without_majority: Some(vec![join]) });
        assert_eq!(
            text(&commit),
            "commit plan 00000000000000ab, overriding blockers, without a majority: join node-4 (weight 2)"
        );
        assert_eq!(json(&commit)["commit"]["plan"], "00000000000000ab");
        let cancel = Admin::Cancel { operation: OperationId(1) };
        assert_eq!(json(&cancel)["cancel"]["operation"], "0000000000000001");
        let limit = Admin::Limit { bytes_per_second: Some(0), partitions_at_once: Some(4) };
        assert_eq!(text(&limit), "limit transfers: unlimited bandwidth, 4 concurrent partitions");
        assert_eq!(text(&Admin::Clear { numbers: vec![1, 2] }), "clear staged changes 1, 2");
    }

    #[test]
    fn requests_about_buckets_and_repairs_are_said_in_words_too() {
        let name = "carts".parse().unwrap();
        let patch = BucketPatch { r: Some(Some(2)), time_to_live_ms: Some(None), ..BucketPatch::default() };
        let set = Admin::SetBucket { name, expects: BucketExpects::Either, patch: Box::new(patch) };
        assert_eq!(text(&set), "create or change bucket carts: r 2, time_to_live_ms reset to default");
        assert_eq!(json(&set)["set_bucket"]["settings"], json!({ "r": 2, "time_to_live_ms": null }));
        let (name, patch) = ("carts".parse().unwrap(), Box::default());
        let plain = Admin::SetBucket { name, expects: BucketExpects::Absent, patch };
        assert_eq!(text(&plain), "create bucket carts");
        let delete = Admin::DeleteBucket { bucket: BucketId(7) };
        assert_eq!(text(&delete), "delete bucket 0000000000000007 and all its data");
        let scope =
            Scope { bucket: Some(BucketId(7)), partition: Some(PartitionId(3)), peer: Some(NodeId(1)) };
        assert_eq!(
            text(&Admin::Repair(scope)),
            "repair partition 3 of bucket 0000000000000007 with node 0000000000000001"
        );
        assert_eq!(text(&Admin::Verify(Scope::default())), "verify all partitions");
        assert_eq!(json(&Admin::Verify(scope))["verify"]["partition"], 3);
        let key = Key::new("a\n").unwrap();
        let drop = Admin::DropQuarantined { keys: vec![(BucketId(7), key)] };
        assert_eq!(text(&drop), "drop quarantined records: a\\n in bucket 0000000000000007");
        assert_eq!(json(&drop)["drop_quarantined"]["keys"][0]["key"], "a\\n");
        let lossy = Admin::DropHints { owner: NodeId(3), accepts_loss: true };
        assert_eq!(text(&lossy), "drop hints for node 0000000000000003, accepting data loss");
        assert_eq!(json(&lossy)["drop_hints"]["accepts_loss"], true);
        assert_eq!(text(&Admin::SendHints { owner: None }), "hand off all hints");
    }
}
