//! A change of the ring. Every kind has the same fields, so that many of them make one table.

use dynamo_types::id::{Name, OperationId};
use dynamo_types::wire::balance::{Assignment, PartitionLoad, Reassignment};
use dynamo_types::wire::cluster::ClusterView;
use dynamo_types::wire::plan::{Author, Change};
use dynamo_types::wire::replication::{PlanQuery, ReplicationReport};
use serde::{Deserialize, Serialize};

use crate::output::{Column, Item, cell, or_dash};
use crate::units::format_timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A pending node becomes a member.
    Join,
    /// A live member hands off its data and leaves.
    Leave,
    /// A pending node replaces a lost member.
    Replace,
    /// A lost member is removed.
    Remove,
    /// A member's weight changes.
    Weight,
    /// A member's zone changes.
    Zone,
    /// The replication factor changes.
    Replicas,
    /// Some partitions get other owners.
    Reassign,
}

/// A change. Fields that its kind does not have are null.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeForm {
    pub change: Kind,
    /// The affected node. Null unless a member changes.
    pub node: Option<Name>,
    /// Set for joins and weight changes.
    pub weight: Option<u32>,
    /// Set for zone changes, and for joins that override the node's zone.
    pub zone: Option<Name>,
    /// For zone changes, whether the zone has no members yet.
    pub is_new_zone: Option<bool>,
    /// For replacements, the pending node.
    pub by: Option<Name>,
    /// The new replication factor. Omitted for other kinds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u8>,
    /// The new owners of partitions. Omitted like `replicas`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lists: Vec<Assignment>,
    /// The measurements behind a rebalance. Omitted like `replicas`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub load: Vec<PartitionLoad>,
}

impl ChangeForm {
    /// A change of the replication factor.
    pub fn replicas(n: u8) -> Self {
        Self { replicas: Some(n), ..Self::empty(Kind::Replicas) }
    }

    /// The changes, in the order of their numbers when they are staged together.
    pub fn all(query: &PlanQuery) -> Vec<Self> {
        let members = query.changes.iter().map(Self::from);
        let lists = query.reassignments.iter().map(Self::from);
        members.chain(query.replicas.map(Self::replicas)).chain(lists).collect()
    }

    /// The change of the replication factor in an operation, if it has one.
    pub fn of_operation(operation: OperationId, report: &ReplicationReport) -> Option<Self> {
        report.operations.get(&operation).map(|change| Self::replicas(change.to))
    }

    fn empty(change: Kind) -> Self {
        Self {
            change,
            node: None,
            weight: None,
            zone: None,
            is_new_zone: None,
            by: None,
            replicas: None,
            lists: Vec::new(),
            load: Vec::new(),
        }
    }
}

impl From<&Change> for ChangeForm {
    fn from(change: &Change) -> Self {
        let plain = |change: Kind, node: &Name| Self { node: Some(node.clone()), ..Self::empty(change) };
        match change {
            Change::Join { node, weight, zone } => {
                Self { weight: Some(*weight), zone: zone.clone(), ..plain(Kind::Join, node) }
            }
            Change::Leave { node } => plain(Kind::Leave, node),
            Change::Replace { node, by } => Self { by: Some(by.clone()), ..plain(Kind::Replace, node) },
            Change::Remove { node } => plain(Kind::Remove, node),
            Change::Weight { node, weight } => Self { weight: Some(*weight), ..plain(Kind::Weight, node) },
            Change::Zone { node, zone, is_new } => {
                Self { zone: Some(zone.clone()), is_new_zone: Some(*is_new), ..plain(Kind::Zone, node) }
            }
        }
    }
}

impl From<&Reassignment> for ChangeForm {
    fn from(change: &Reassignment) -> Self {
        Self { lists: change.lists.clone(), load: change.load.clone(), ..Self::empty(Kind::Reassign) }
    }
}

/// Validates the changes and converts them to a query.
pub fn parse(forms: &[ChangeForm]) -> Result<PlanQuery, String> {
    let mut all = PlanQuery::default();
    for form in forms {
        if form.change == Kind::Reassign {
            let change = Reassignment { lists: form.lists.clone(), load: form.load.clone() };
            if change.lists.is_empty() || *form != ChangeForm::from(&change) {
                return Err("a reassignment needs `lists`, and takes only that and `load`".to_owned());
            }
            all.reassignments.push(change);
            continue;
        }
        if form.change != Kind::Replicas {
            all.changes.push(Change::try_from(form.clone())?);
            continue;
        }
        let replicas = form.replicas.ok_or("the change of the replication factor is missing `replicas`")?;
        if *form != ChangeForm::replicas(replicas) {
            return Err("a change of the replication factor takes only `replicas`".to_owned());
        }
        if all.replicas.replace(replicas).is_some() {
            return Err("the replication factor is changed more than once".to_owned());
        }
    }
    Ok(all)
}

impl TryFrom<ChangeForm> for Change {
    type Error = String;

    fn try_from(form: ChangeForm) -> Result<Self, String> {
        let ChangeForm { change, node, weight, zone, is_new_zone, by, replicas, lists, load } = form;
        let node = node.ok_or("a change of a member is missing `node`")?;
        if replicas.is_some() || !lists.is_empty() || !load.is_empty() {
            return Err(format!("the change for {node} cannot have `replicas`, `lists` or `load`"));
        }
        let missing = |field: &str| format!("the change for {node} is missing `{field}`");
        Ok(match change {
            Kind::Join => Self::Join { weight: weight.unwrap_or(1), zone, node },
            Kind::Leave => Self::Leave { node },
            Kind::Replace => Self::Replace { by: by.ok_or_else(|| missing("by"))?, node },
            Kind::Remove => Self::Remove { node },
            Kind::Weight => Self::Weight { weight: weight.ok_or_else(|| missing("weight"))?, node },
            Kind::Zone => Self::Zone {
                zone: zone.ok_or_else(|| missing("zone"))?,
                is_new: is_new_zone.unwrap_or(false),
                node,
            },
            Kind::Replicas | Kind::Reassign => return Err("this is not a change of a member".to_owned()),
        })
    }
}

/// The changes in one line. An operation that only moves partitions has none.
pub fn describe(changes: &[ChangeForm]) -> String {
    if changes.is_empty() {
        return "rebalance".to_owned();
    }
    let words = changes.iter().map(|form| match parse(std::slice::from_ref(form)) {
        Ok(PlanQuery { replicas: Some(n), .. }) => format!("replication factor {n}"),
        Ok(parsed) if parsed.changes.is_empty() => {
            parsed.reassignments.iter().map(ToString::to_string).collect()
        }
        Ok(parsed) => parsed.changes.iter().map(Change::to_string).collect(),
        Err(reason) => reason,
    });
    words.collect::<Vec<_>>().join(", ")
}

/// Every staged change, by number.
pub fn staged(view: &ClusterView, report: &ReplicationReport) -> Vec<StagedForm> {
    let form = |number, change, author: &Author, staged_ms| StagedForm {
        number,
        change,
        author: Some(author.name.clone()),
        author_serial: Some(author.serial.clone()),
        staged: Some(format_timestamp(staged_ms)),
    };
    let members =
        view.staged.iter().map(|one| form(one.number, (&one.change).into(), &one.author, one.staged_ms));
    let replicas = report.staged.iter();
    let replicas =
        replicas.map(|one| form(one.number, ChangeForm::replicas(one.replicas), &one.author, one.staged_ms));
    let lists = report.reassignments.iter();
    let lists = lists.map(|one| form(one.number, (&one.change).into(), &one.author, one.staged_ms));
    let mut all: Vec<StagedForm> = members.chain(replicas).chain(lists).collect();
    all.sort_by_key(|form| form.number);
    all
}

/// Describes each staged change.
pub fn describe_staged(view: &ClusterView, report: &ReplicationReport) -> Vec<String> {
    staged(view, report).iter().map(StagedForm::describe).collect()
}

/// A change that waits to be committed.
#[derive(Debug, Clone, Serialize)]
pub struct StagedForm {
    /// The number that `plan clear` takes.
    pub number: u64,
    #[serde(flatten)]
    pub change: ChangeForm,
    /// The name in the certificate that staged the change.
    pub author: Option<String>,
    /// The serial number of that certificate.
    pub author_serial: Option<String>,
    /// When the change was staged.
    pub staged: Option<String>,
}

impl StagedForm {
    pub fn describe(&self) -> String {
        describe(std::slice::from_ref(&self.change))
    }
}

impl Item for StagedForm {
    const KIND: &str = "staged";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NUMBER", |row| cell(row.number)),
        Column::new("CHANGE", |row| cell(row.describe())),
        Column::wide("BY", |row| or_dash(row.author.as_ref())),
        Column::wide("STAGED", |row| or_dash(row.staged.as_ref())),
        Column::wide("CERTIFICATE", |row| or_dash(row.author_serial.as_ref())),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_round_trip_through_json() {
        let name = |text: &str| text.parse::<Name>().unwrap();
        let changes = [
            Change::Join { node: name("a"), weight: 2, zone: Some(name("z")) },
            Change::Join { node: name("a"), weight: 1, zone: None },
            Change::Leave { node: name("b") },
            Change::Replace { node: name("b"), by: name("c") },
            Change::Remove { node: name("b") },
            Change::Weight { node: name("b"), weight: 7 },
            Change::Zone { node: name("b"), zone: name("z"), is_new: true },
        ];
        for change in changes {
            let json = serde_json::to_string(&ChangeForm::from(&change)).unwrap();
            let read: ChangeForm = serde_json::from_str(&json).unwrap();
            assert_eq!(Change::try_from(read), Ok(change), "{json}");
        }
    }

    #[test]
    fn the_replication_factor_is_one_change_without_a_node() {
        let read = |json: &str| parse(&serde_json::from_str::<Vec<ChangeForm>>(json).unwrap());
        let five = r#"{"change": "replicas", "replicas": 5}"#;
        let leave = Change::Leave { node: "b".parse().unwrap() };
        let both = read(&format!(r#"[{five}, {{"change": "leave", "node": "b"}}]"#));
        assert_eq!(both, Ok(PlanQuery::new(vec![leave], Some(5))));
        for (json, reason) in [
            (&*format!("[{five}, {five}]"), "more than once"),
            (r#"[{"change": "replicas"}]"#, "missing `replicas`"),
            (r#"[{"change": "replicas", "replicas": 5, "node": "b"}]"#, "takes only `replicas`"),
            (r#"[{"change": "leave", "replicas": 5, "node": "b"}]"#, "cannot have `replicas`"),
            (r#"[{"change": "leave"}]"#, "missing `node`"),
        ] {
            assert!(read(json).unwrap_err().contains(reason), "{json}");
        }
    }

    #[test]
    fn missing_required_field_is_named() {
        let form: ChangeForm = serde_json::from_str(r#"{"change": "replace", "node": "b"}"#).unwrap();
        assert_eq!(Change::try_from(form), Err("the change for b is missing `by`".to_owned()));
    }
}
