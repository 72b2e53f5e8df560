//! Asks nodes for their hints.

use std::collections::BTreeMap;

use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::hint::{HintsKept, HintsView};
use dynamo_types::wire::status::Liveness;
use futures_util::future::join_all;

use crate::cluster::partial::partial_failure;
use crate::prelude::*;

/// The hint reports of the queried nodes.
pub(super) struct HintReports {
    /// The nodes that responded, with their reports, sorted by name.
    pub(super) responses: Vec<(NodeView, HintsView)>,
    /// The nodes that did not respond, with the errors.
    pub(super) silent: Vec<(NodeView, Problem)>,
}

impl HintReports {
    /// Queries every member, or only the named one. Fails if none responds.
    pub(super) async fn read(members: &Members, only: Option<&NodeRef>) -> Result<Self, Problem> {
        let kept = Self::of(members, members.selected(only)?).await;
        match kept.silent.first() {
            Some((_, problem)) if kept.responses.is_empty() => Err(problem.clone()),
            _ => Ok(kept),
        }
    }

    /// Queries the given nodes.
    pub(super) async fn of(members: &Members, nodes: Vec<NodeView>) -> Self {
        let ask = async |node: &NodeView| {
            members.observer().for_liveness(node.liveness).fetch(node.address, &Query::Hints).await
        };
        let answers = join_all(nodes.iter().map(ask)).await;
        let mut kept = Self { responses: Vec::new(), silent: Vec::new() };
        for (node, answer) in nodes.into_iter().zip(answers) {
            match answer {
                Ok(view) => kept.responses.push((node, view)),
                Err(error) => kept.silent.push((node.clone(), node_error(&node.name, error))),
            }
        }
        kept
    }

    /// Groups the holders and their hints by owner.
    pub(super) fn by_owner(&self) -> BTreeMap<NodeId, Vec<(&NodeView, &HintsKept)>> {
        let mut owners = BTreeMap::<NodeId, Vec<(&NodeView, &HintsKept)>>::new();
        for (node, view) in &self.responses {
            for kept in &view.kept {
                owners.entry(kept.owner).or_default().push((node, kept));
            }
        }
        owners
    }

    /// The nodes that hold hints for `owner`, or for any node if it is `None`.
    pub(super) fn holders(&self, owner: Option<NodeId>) -> Vec<NodeView> {
        let keeps =
            |view: &HintsView| view.kept.iter().any(|kept| owner.is_none_or(|owner| kept.owner == owner));
        self.responses.iter().filter(|(_, view)| keeps(view)).map(|(node, _)| node.clone()).collect()
    }

    /// A partial failure, if any node did not respond.
    pub(super) fn missing(&self) -> Option<Problem> {
        let (_, first) = self.silent.first()?;
        let asked = self.silent.len() + self.responses.len();
        Some(partial_failure(self.silent.len(), asked, "did not report hints", first))
    }
}

/// A short label for an owner's state.
pub(super) fn owner_state(owner: Option<&NodeView>) -> &'static str {
    match owner {
        None => "unknown",
        Some(node) if node.status == Status::Left => "left",
        Some(node) if node.status == Status::Lost => "given up",
        Some(node) => match node.liveness {
            Some(Liveness::Down) => "down",
            Some(Liveness::Suspect) => "suspect",
            // The responding node reports liveness only for its peers, not for itself.
            Some(Liveness::Up) | None => "up",
        },
    }
}
