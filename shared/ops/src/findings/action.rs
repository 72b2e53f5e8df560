//! What an audit entry did, from its `request` field. The entry's text is only displayed.

use std::collections::BTreeMap;

use dynamo_types::wire::plan::Change;
use serde::Deserialize;
use serde_json::Value;

/// The requests that the rules tell apart, with the fields that they need.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Init { members: Vec<Named> },
    Stage { changes: Vec<Change> },
    Commit { without_majority: Option<Vec<Change>> },
    Cancel {},
    Limit {},
    Pause { pause: bool },
    SetCluster { before: Settings, after: Settings },
    SetBucket { name: String, expects: Expects, settings: Settings },
    DeleteBucket { bucket: String, name: Option<String> },
    DeleteKeys { bucket: String },
    ResolveKeys { bucket: String },
    Flush { bucket: String },
    DropQuarantined { keys: Vec<Quarantined> },
    SendHints {},
    DropHints { owner: String, accepts_loss: bool },
    AcknowledgeLoss {},
    Revoke { certificates: Vec<Revoked> },
    IssueToken { name: String },
    SetToken { name: String },
    RevokeToken { name: String },
    Drain {},
    Reload {},
    InstallCertificate {},
}

type Settings = BTreeMap<String, Value>;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Named {
    name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Expects {
    Absent,
    Present,
    Either,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Quarantined {
    bucket: String,
    key: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Revoked {
    /// The role and the name, with a space between them.
    holder: Option<String>,
}

impl Action {
    /// `None` for a request that no rule looks at.
    pub fn of(request: Value) -> Option<Self> {
        serde_json::from_value(request).ok()
    }

    /// Whether it affects only the node that logged it.
    pub(super) fn is_local(&self) -> bool {
        matches!(self, Self::Drain {} | Self::Reload {} | Self::InstallCertificate {})
    }

    pub(super) fn names_node(&self, node: &str) -> bool {
        match self {
            Self::Init { members } => members.iter().any(|member| member.name == node),
            Self::Stage { changes } | Self::Commit { without_majority: Some(changes) } => {
                node.parse().is_ok_and(|name| changes.iter().any(|change| change.concerns(&name)))
            }
            Self::Revoke { certificates } => {
                let mut holders = certificates.iter().filter_map(|certificate| certificate.holder.as_ref());
                holders.any(|holder| holder.rsplit(' ').next() == Some(node))
            }
            _ => false,
        }
    }

    /// The name of the bucket or token that it changes.
    pub(super) fn subject(&self) -> Option<&str> {
        match self {
            Self::SetBucket { name, .. }
            | Self::DeleteBucket { name: Some(name), .. }
            | Self::DeleteKeys { bucket: name }
            | Self::ResolveKeys { bucket: name }
            | Self::Flush { bucket: name }
            | Self::IssueToken { name }
            | Self::SetToken { name }
            | Self::RevokeToken { name } => Some(name),
            _ => None,
        }
    }

    /// Describes an action that does harm if it keeps being repeated, without the ids and versions that differ between
    /// repeats. A setting is changed to the same value again only if something keeps changing it back.
    pub(super) fn harm(&self) -> Option<String> {
        Some(match self {
            Self::Flush { bucket } => format!("delete all keys from bucket {bucket}"),
            Self::DeleteBucket { bucket, name } => {
                format!("delete bucket {} and all its data", name.as_ref().unwrap_or(bucket))
            }
            Self::DropHints { owner, accepts_loss: true } => {
                format!("drop hints for node {owner}, accepting data loss")
            }
            Self::DropHints { owner, .. } => {
                format!("drop hints for node {owner} that other replicas confirm")
            }
            Self::DropQuarantined { keys } => {
                let keys = keys.iter().map(|Quarantined { bucket, key }| format!("{key} in bucket {bucket}"));
                format!("drop quarantined records: {}", list(keys))
            }
            Self::AcknowledgeLoss {} => "acknowledge data loss".to_owned(),
            Self::Cancel {} => "cancel operation".to_owned(),
            Self::Pause { pause: true } => "pause transfers".to_owned(),
            Self::RevokeToken { name } => format!("revoke access token {name}"),
            Self::SetCluster { before, after } => {
                let changed = after.iter().filter(|&(name, value)| before.get(name) != Some(value));
                format!(
                    "change cluster settings: {}",
                    list(changed.map(|(name, value)| format!("{name} {value}")))
                )
            }
            Self::SetBucket { name, expects: Expects::Present | Expects::Either, settings } => {
                let colon = if settings.is_empty() { "" } else { ": " };
                format!("change bucket {name}{colon}{}", list(settings.iter().map(bucket_setting)))
            }
            _ => return None,
        })
    }
}

fn bucket_setting((name, value): (&String, &Value)) -> String {
    match value {
        Value::Null => format!("{name} reset to default"),
        Value::String(word) => format!("{name} {word}"),
        value => format!("{name} {value}"),
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn repeats_are_described_without_their_ids() {
        let harm = |request| Action::of(request).unwrap().harm();
        let delete = json!({ "delete_bucket": { "bucket": "00ab", "name": "carts" } });
        assert_eq!(harm(delete).unwrap(), "delete bucket carts and all its data");
        assert_eq!(harm(json!({ "cancel": { "operation": "00cd" } })).unwrap(), "cancel operation");
        let set = json!({ "set_cluster": { "before": { "r": 1, "w": 2 }, "version": 9, "after": { "r": 2, "w": 2 } } });
        assert_eq!(harm(set).unwrap(), "change cluster settings: r 2");
        let bucket =
            |expects| json!({ "set_bucket": { "name": "a", "expects": expects, "settings": { "r": null } } });
        assert_eq!(harm(bucket("either")).unwrap(), "change bucket a: r reset to default");
        assert_eq!(harm(bucket("absent")), None);
        assert_eq!(harm(json!({ "pause": { "pause": false } })), None);
    }

    #[test]
    fn a_request_names_its_nodes() {
        for request in [
            json!({ "stage": { "changes": [{ "replace": { "node": "n1", "by": "n4" } }], "replicas": 5 } }),
            json!({ "commit": { "plan": "00ab", "insist": true, "without_majority": [{ "remove": { "node": "n4" } }] } }),
            json!({ "revoke": { "certificates": [{ "serial": "0a", "holder": "node n4" }] } }),
        ] {
            let action = Action::of(request).unwrap();
            assert!(action.names_node("n4") && !action.names_node("n2"), "{action:?}");
        }
    }

    #[test]
    fn other_requests_have_no_action() {
        for request in [json!({ "boot": 3 }), json!({ "repair": {} }), json!({ "pause": {} }), json!(null)] {
            assert_eq!(Action::of(request), None);
        }
    }
}
