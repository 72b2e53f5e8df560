//! The status of nodes before the cluster is bootstrapped.

use std::collections::BTreeSet;

use dynamo_ops::Answers;
use dynamo_types::wire::status::Whoami;
use serde::Serialize;

use crate::output::{Column, Document, Item, cell, or_dash};

/// The status header before bootstrap.
#[derive(Debug, Serialize)]
pub(super) struct NoCluster {
    health: &'static str,
}

/// A waiting or unreachable node.
#[derive(Debug, Serialize)]
pub(super) struct WaitingRow {
    code: &'static str,
    name: Option<String>,
    id: Option<String>,
    address: String,
    zone: Option<String>,
    error: Option<String>,
}

pub(super) fn waiting(answers: Answers<Whoami>) -> Document<NoCluster, WaitingRow> {
    // The profile may list one node under several addresses.
    let mut known = BTreeSet::new();
    let mut items = Vec::new();
    for (address, answer) in answers {
        let line = match answer {
            Ok(whoami) if !known.insert(whoami.node) => continue,
            Ok(whoami) => WaitingRow {
                code: "UW",
                name: Some(whoami.name.to_string()),
                id: Some(whoami.node.to_string()),
                address: whoami.address.to_string(),
                zone: Some(whoami.zone.to_string()),
                error: None,
            },
            Err(error) => WaitingRow {
                code: "D?",
                name: None,
                id: None,
                address: address.to_string(),
                zone: None,
                error: Some(error.cause().unwrap_or_else(|| error.to_string())),
            },
        };
        items.push(line);
    }
    let lines = vec!["no cluster yet: these nodes are waiting with empty stores".to_owned()];
    Document { kind: "status", head: NoCluster { health: "waiting" }, lines, items }
}

impl Item for WaitingRow {
    const KIND: &str = "node";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("", |row| cell(row.code).warning().bad_if(row.code != "UW")),
        Column::new("NODE", |row| or_dash(row.name.as_ref())),
        Column::new("ADDRESS", |row| cell(&row.address)),
        Column::new("ZONE", |row| or_dash(row.zone.as_ref())),
        Column::new("ID", |row| or_dash(row.id.as_ref())),
    ];

    fn name(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.address.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use dynamo_types::id::{Boot, ClusterId, NodeId};

    use super::*;

    #[test]
    fn waiting_nodes_are_listed_once_each() {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let whoami = Whoami {
            cluster: ClusterId(7),
            node: NodeId(1),
            name: "n1".parse().unwrap(),
            address,
            zone: "z1".parse().unwrap(),
            boot: Boot(2),
            state_version: None,
            program: "0.1.0".into(),
            serial: None,
            speaks: dynamo_types::wire::Protocol::NEWEST,
        };
        let document = waiting(vec![(address, Ok(whoami.clone())), (address, Ok(whoami))]);
        assert_eq!(document.items.len(), 1);
        assert_eq!(document.items[0].code, "UW");
    }
}
