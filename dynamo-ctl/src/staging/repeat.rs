//! Recognises a join or leave that has been made before, so that a script can repeat it after a lost connection.

use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::plan::Change;

use crate::prelude::*;

/// Whether a node is where a change would take it, or on its way there.
pub(crate) fn has_begun(change: &Change, node: &NodeView) -> bool {
    match (change, node.status) {
        (Change::Join { weight, zone, .. }, Status::Joining | Status::Active) => {
            *weight == node.weight && zone.as_ref().is_none_or(|zone| *zone == node.zone)
        }
        (Change::Leave { .. }, Status::Leaving | Status::Left) => true,
        _ => false,
    }
}

/// The operation that is moving a node, or else the last that has joined it or let it leave.
pub(crate) fn operation_of<'a>(view: &'a ClusterView, node: &NodeView) -> Option<&'a Operation> {
    let is_moving = matches!(node.status, Status::Joining | Status::Leaving);
    let has_node = |operation: &Operation| {
        let mut changes = operation.changes.iter().filter(|change| has_begun(change, node));
        changes.any(|change| *change.node() == node.name)
    };
    view.operations.iter().find(|operation| {
        if is_moving {
            !operation.state.is_over()
        } else {
            operation.state == OperationState::Done && has_node(operation)
        }
    })
}

pub(crate) fn describe(node: &NodeView) -> String {
    let state = match node.status {
        Status::Joining => "is already joining",
        Status::Leaving => "is already leaving",
        Status::Left => "has already left",
        _ => "is already a member",
    };
    format!("{} {state}", node.name)
}
