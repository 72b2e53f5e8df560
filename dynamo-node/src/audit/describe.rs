//! Describes admin requests for the audit log, as text and as JSON. Ids are strings in JSON.

use dynamo_core::metadata::ClusterState;
use dynamo_types::id::Name;
use dynamo_types::mask::masked;
use dynamo_types::token::Token;
use dynamo_types::wire::admin::{BucketExpects, Commit, Init, RevokedCertificate};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::options::TokenOptions;
use dynamo_types::wire::repair::Scope;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::settings::{BucketConfigPatch, ClusterConfig};
use serde_json::{Map, Value, json};

/// One line of text, and JSON.
type Description = (String, Value);

#[expect(clippy::too_many_lines, reason = "one arm per command")]
pub(super) fn command(command: &Command, state: Option<&ClusterState>) -> Description {
    match command {
        Command::Init(init) | Command::InitLocalQuorums(init) => {
            let is_local = matches!(command, Command::InitLocalQuorums(_));
            let scope = if is_local { " in each zone" } else { "" };
            let members = list(init.members.iter().map(|member| &member.name));
            let name = &init.name;
            let quorum = init.quorum;
            let partitions = init.partitions.count();
            let text =
                format!("create cluster {name} with {members}: {quorum}{scope}, {partitions} partitions");
            let fields = with(init_json(init), "local_quorums", is_local.then_some(Value::Bool(true)));
            (text, json!({ "init": fields }))
        }
        Command::Stage(PlanQuery { changes, replicas, reassignments, .. }) => {
            let all =
                changes.iter().map(ToString::to_string).chain(replicas.map(|n| format!("replicas {n}")));
            let fields = with(json!({ "changes": changes }), "replicas", replicas.map(Value::from));
            let all = all.chain(reassignments.iter().map(ToString::to_string));
            // A rebalance can name thousands of partitions, which `ring diff` lists.
            let reassigned: usize = reassignments.iter().map(|change| change.lists.len()).sum();
            let fields = with(fields, "partitions", (reassigned > 0).then(|| reassigned.into()));
            (format!("stage: {}", list(all)), json!({ "stage": fields }))
        }
        Command::Clear { numbers } => {
            let text = match numbers.as_slice() {
                [] => "clear all staged changes".to_owned(),
                _ => format!("clear staged changes {}", list(numbers)),
            };
            (text, json!({ "clear": { "numbers": numbers } }))
        }
        Command::Commit(Commit { plan, insist, without_majority: forced }) => {
            let fields = json!({ "plan": plan.to_string(), "insist": insist, "without_majority": forced });
            let overriding = if *insist { ", overriding blockers" } else { "" };
            let forced = prefixed(", without a majority: ", forced.as_ref().map(list));
            (format!("commit plan {plan}{overriding}{forced}"), json!({ "commit": fields }))
        }
        Command::Cancel { operation: id } => {
            (format!("cancel operation {id}"), json!({ "cancel": { "operation": id.to_string() } }))
        }
        Command::Limit { bytes_per_second: bytes, partitions_at_once: partitions } => {
            let json = json!({ "limit": { "bytes_per_second": bytes, "partitions_at_once": partitions } });
            let bytes = bytes.map(|bytes| match bytes {
                0 => "unlimited bandwidth".to_owned(),
                bytes => format!("{bytes} bytes per second"),
            });
            let partitions = partitions.map(|partitions| format!("{partitions} concurrent partitions"));
            (format!("limit transfers: {}", list(bytes.into_iter().chain(partitions))), json)
        }
        Command::Pause { pause } => {
            let verb = if *pause { "pause" } else { "resume" };
            (format!("{verb} transfers"), json!({ "pause": { "pause": pause } }))
        }
        Command::ConfigureBucket { name, expects, patch } => configure_bucket(name, *expects, patch),
        Command::DeleteBucket { bucket: id } => {
            let name = state.and_then(|state| Some(&state.buckets.get(id)?.name));
            let bucket = name.map_or_else(|| id.to_string(), |name| format!("{name} ({id})"));
            let json = json!({ "delete_bucket": { "bucket": id.to_string(), "name": name } });
            (format!("delete bucket {bucket} and all its data"), json)
        }
        Command::Repair(scope) => scoped("repair", scope),
        Command::Verify(scope) => scoped("verify", scope),
        Command::DropQuarantined { keys } => {
            // Operators can read the audit log.
            let keys = keys.iter().map(|(id, key)| (id, masked(key.as_bytes(), Token::of(*id, key))));
            let text = list(keys.clone().map(|(bucket, key)| format!("{key} in bucket {bucket}")));
            let keys = keys.map(|(id, key)| json!({ "bucket": id.to_string(), "key": key }));
            let json = json!({ "drop_quarantined": { "keys": keys.collect::<Vec<_>>() } });
            (format!("drop quarantined records: {text}"), json)
        }
        Command::SendHints { owner } => {
            let hints = owner.map_or("all hints".to_owned(), |owner| format!("hints for node {owner}"));
            (
                format!("hand off {hints}"),
                json!({ "send_hints": { "owner": owner.map(|id| id.to_string()) } }),
            )
        }
        Command::DropHints { owner, accepts_loss } => {
            let how = if *accepts_loss { ", accepting data loss" } else { " that other replicas confirm" };
            let json = json!({ "drop_hints": { "owner": owner.to_string(), "accepts_loss": accepts_loss } });
            (format!("drop hints for node {owner}{how}"), json)
        }
        Command::SetCluster { before, version, after } => set_cluster(before, *version, after),
        Command::Revoke { certificates } => {
            let describe = |RevokedCertificate { serial, holder, .. }: &RevokedCertificate| {
                let json = json!({ "serial": serial, "holder": holder });
                (format!("{serial}{}", prefixed(" of ", holder.as_ref())), json)
            };
            let (texts, all): (Vec<_>, Vec<_>) = certificates.iter().map(describe).unzip();
            (format!("revoke certificates {}", list(texts)), json!({ "revoke": { "certificates": all } }))
        }
        Command::FinishUpgrade(to) => {
            (format!("finish the upgrade to protocol {to}"), json!({ "finish_upgrade": { "protocol": to } }))
        }
        Command::IssueToken((_, grant, options)) => {
            let restriction = if options.denies_flush { " without FLUSHDB and FLUSHALL" } else { "" };
            let json =
                json!({ "name": grant.name, "buckets": grant.buckets, "read_only": grant.is_read_only });
            let json = with(json, "options", (*options != TokenOptions::default()).then(|| json!(options)));
            (format!("issue access token {}{restriction}", grant.name), json!({ "issue_token": json }))
        }
        Command::SetToken { name, options: TokenOptions { requests_per_second: rate, .. } } => {
            let text = match rate {
                Some(rate) => format!("limit access token {name} to {rate} requests per second"),
                None => format!("remove the rate limit of access token {name}"),
            };
            (text, json!({ "set_token": { "name": name, "options": { "requests_per_second": rate } } }))
        }
        Command::RevokeToken(name) => {
            (format!("revoke access token {name}"), json!({ "revoke_token": { "name": name } }))
        }
        Command::Drain { drain } => {
            let verb = if *drain { "drain" } else { "stop draining" };
            (format!("{verb} this node"), json!({ "drain": { "drain": drain } }))
        }
        Command::AcknowledgeLoss => ("acknowledge data loss".to_owned(), json!({ "acknowledge_loss": {} })),
        Command::AcknowledgeRisks(operations) => {
            let operations: Vec<String> = operations.iter().map(ToString::to_string).collect();
            let text = format!("acknowledge data loss of operation {}", operations.join(", "));
            (text, json!({ "acknowledge_loss": { "operations": operations } }))
        }
        Command::InstallCertificate(pem) => {
            let serial = dynamo_transport::Identity::from_pem(pem).map_or_default(|identity| identity.serial);
            (
                format!("install the certificate {serial}"),
                json!({ "install_certificate": { "serial": serial } }),
            )
        }
        Command::Declare(declared) => {
            let buckets = declared.buckets.iter().filter_map(|id| Some(&state?.buckets.get(id)?.name));
            let fields = json!({ "settings": declared.settings, "buckets": buckets.collect::<Vec<_>>() });
            ("record what the cluster file declares".to_owned(), json!({ "declare": fields }))
        }
        Command::Reload => ("reload the configuration".to_owned(), json!({ "reload": {} })),
        _ => (format!("{command:?}"), json!(command)),
    }
}

/// Lists only the settings that change. Null restores the cluster's default.
fn configure_bucket(name: &Name, expects: BucketExpects, patch: &BucketConfigPatch) -> Description {
    let mut settings = Map::new();
    macro_rules! add {
        ($($name:ident),*) => { $(settings.extend(patch.$name.map(|to| (stringify!($name).into(), json!(to))));)* };
    }
    add!(r, w, strict, durability, conflict_policy, value_bytes_max, time_to_live_ms, siblings_max);
    add!(
        quota_bytes,
        quota_keys,
        linearizable,
        collection_entries_max,
        collection_bytes_max,
        local_conditions
    );
    let (verb, expects) = match expects {
        BucketExpects::Absent => ("create", "absent"),
        BucketExpects::Present => ("change", "present"),
        BucketExpects::Either => ("create or change", "either"),
    };
    let changes = list(settings.iter().map(|(setting, value)| match value {
        Value::Null => format!("{setting} reset to default"),
        Value::String(word) => format!("{setting} {word}"),
        value => format!("{setting} {value}"),
    }));
    let colon = if changes.is_empty() { "" } else { ": " };
    let json = json!({ "set_bucket": { "name": name, "expects": expects, "settings": settings } });
    (format!("{verb} bucket {name}{colon}{changes}"), json)
}

/// Includes the pacing of background work only if it changes.
fn set_cluster(before: &ClusterConfig, version: Option<u64>, after: &ClusterConfig) -> Description {
    let changes_pacing = after.background.is_some() && after.background != before.background;
    let changes_zones = after.no_primary_zones.is_some() && after.no_primary_zones != before.no_primary_zones;
    let changes_quorums = after.local_quorums.is_some() && after.local_quorums != before.local_quorums;
    let [before, after] = [before, after].map(|config| {
        let mut all = json!(config).as_object().cloned().unwrap_or_default();
        all.remove("background");
        if !changes_quorums {
            all.remove("local_quorums");
        }
        if !changes_zones {
            all.remove("no_primary_zones");
        }
        if let Some(background) = config.background
            && changes_pacing
        {
            all.insert("latency_objective_ms".into(), background.latency_objective_ms.into());
            all.insert("background_min_percent".into(), background.min_percent.into());
            all.insert("background_max_percent".into(), background.max_percent.into());
        }
        all
    });
    let changed = after.iter().filter(|(name, value)| before.get(*name) != Some(*value));
    let changed = list(changed.map(|(name, value)| format!("{name} {value}")));
    let read = version.map_or_else(String::new, |version| format!(" (based on version {version})"));
    let json = json!({ "set_cluster": { "before": before, "version": version, "after": after } });
    (format!("change cluster settings{read}: {changed}"), json)
}

fn scoped(verb: &str, Scope { bucket, partition, peer }: &Scope) -> Description {
    let bucket = bucket.map(|id| id.to_string());
    let peer = peer.map(|id| id.to_string());
    let json = json!({ verb: { "bucket": bucket, "partition": partition.map(|id| id.0), "peer": peer } });
    let partition = partition.map_or("all partitions".to_owned(), |id| format!("partition {id}"));
    (format!("{verb} {partition}{}{}", prefixed(" of bucket ", bucket), prefixed(" with node ", peer)), json)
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

pub(super) fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

/// Empty without a value.
fn prefixed(prefix: &str, value: Option<impl std::fmt::Display>) -> String {
    value.map_or_else(String::new, |value| format!("{prefix}{value}"))
}

/// Adds an optional field to an object.
fn with(mut object: Value, name: &str, value: Option<Value>) -> Value {
    if let Some((fields, value)) = object.as_object_mut().zip(value) {
        fields.insert(name.to_owned(), value);
    }
    object
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{BucketId, NodeId, OperationId, PlanId};
    use dynamo_types::key::Key;
    use dynamo_types::token::PartitionId;
    use dynamo_types::wire::observed::background::BackgroundSettings;
    use dynamo_types::wire::plan::Change;

    use super::*;

    fn text(request: &Command) -> String {
        command(request, None).0
    }

    fn json(request: &Command) -> Value {
        command(request, None).1
    }

    #[test]
    fn omits_an_unchanged_replication_factor_and_pacing() {
        let stage = |replicas| json(&Command::stage(Vec::new(), replicas));
        assert_eq!(stage(None), json!({ "stage": { "changes": [] } }));
        assert_eq!(stage(Some(5)), json!({ "stage": { "changes": [], "replicas": 5 } }));
        let mut before = ClusterConfig::default();
        before.background = Some(BackgroundSettings::default());
        let set = |after| Command::SetCluster { before: before.clone(), version: None, after };
        let mut after = before.clone();
        after.r = 2;
        assert_eq!(json(&set(after.clone()))["set_cluster"]["after"].as_object().unwrap().len(), 6);
        after.background.as_mut().unwrap().max_percent = 77;
        assert_eq!(json(&set(after))["set_cluster"]["after"]["background_max_percent"], 77);
    }

    #[test]
    fn describes_ring_requests_with_string_ids() {
        let join = Change::Join { node: "node-4".parse().unwrap(), weight: 2, zone: None };
        let leave = Change::Leave { node: "node-1".parse().unwrap() };
        let stage = Command::stage(vec![join.clone(), leave], None);
        assert_eq!(text(&stage), "stage: join node-4 (weight 2), leave node-1");
        assert_eq!(json(&stage)["stage"]["changes"][1], json!({ "leave": { "node": "node-1" } }));
        let commit =
            Command::Commit(Commit { plan: PlanId(0xab), insist: true, without_majority: Some(vec![join]) });
        assert_eq!(
            text(&commit),
            "commit plan 00000000000000ab, overriding blockers, without a majority: join node-4 (weight 2)"
        );
        assert_eq!(json(&commit)["commit"]["plan"], "00000000000000ab");
        let cancel = Command::Cancel { operation: OperationId(1) };
        assert_eq!(json(&cancel)["cancel"]["operation"], "0000000000000001");
        let limit = Command::Limit { bytes_per_second: Some(0), partitions_at_once: Some(4) };
        assert_eq!(text(&limit), "limit transfers: unlimited bandwidth, 4 concurrent partitions");
        assert_eq!(text(&Command::Clear { numbers: vec![1, 2] }), "clear staged changes 1, 2");
    }

    #[test]
    fn describes_bucket_and_repair_requests() {
        let name = "carts".parse().unwrap();
        let mut patch = BucketConfigPatch::default();
        patch.r = Some(Some(2));
        patch.time_to_live_ms = Some(None);
        let set = Command::ConfigureBucket { name, expects: BucketExpects::Either, patch: Box::new(patch) };
        assert_eq!(text(&set), "create or change bucket carts: r 2, time_to_live_ms reset to default");
        assert_eq!(json(&set)["set_bucket"]["settings"], json!({ "r": 2, "time_to_live_ms": null }));
        let name = "carts".parse().unwrap();
        let patch = Box::default();
        let plain = Command::ConfigureBucket { name, expects: BucketExpects::Absent, patch };
        assert_eq!(text(&plain), "create bucket carts");
        let delete = Command::DeleteBucket { bucket: BucketId(7) };
        assert_eq!(text(&delete), "delete bucket 0000000000000007 and all its data");
        let scope =
            Scope { bucket: Some(BucketId(7)), partition: Some(PartitionId(3)), peer: Some(NodeId(1)) };
        assert_eq!(
            text(&Command::Repair(scope)),
            "repair partition 3 of bucket 0000000000000007 with node 0000000000000001"
        );
        assert_eq!(text(&Command::Verify(Scope::default())), "verify all partitions");
        assert_eq!(json(&Command::Verify(scope))["verify"]["partition"], 3);
        let key = Key::new("cart:secret").unwrap();
        let shown = format!("cart:...{:016x}", Token::of(BucketId(7), &key).0 >> 64);
        let drop = Command::DropQuarantined { keys: vec![(BucketId(7), key)] };
        assert_eq!(text(&drop), format!("drop quarantined records: {shown} in bucket 0000000000000007"));
        assert_eq!(json(&drop)["drop_quarantined"]["keys"][0]["key"], shown);
        let lossy = Command::DropHints { owner: NodeId(3), accepts_loss: true };
        assert_eq!(text(&lossy), "drop hints for node 0000000000000003, accepting data loss");
        assert_eq!(json(&lossy)["drop_hints"]["accepts_loss"], true);
        assert_eq!(text(&Command::SendHints { owner: None }), "hand off all hints");
    }
}
