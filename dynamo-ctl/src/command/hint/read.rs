//! Asks nodes for their hints.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use shared::wire::cluster::{NodeView, Status};
use shared::wire::hint::{HintsKept, HintsView};
use shared::wire::look::{Liveness, Look, Seen};

use crate::members::{not_done_by, strange};
use crate::prelude::*;

/// The hint reports of the queried nodes.
pub(super) struct Kept {
    /// The nodes that responded, with their reports, sorted by name.
    pub(super) told: Vec<(NodeView, HintsView)>,
    /// The nodes that did not respond, with the errors.
    pub(super) silent: Vec<(NodeView, Problem)>,
}

impl Kept {
    /// Queries every member, or only the named one. Fails if none responds.
    pub(super) async fn read(members: &Members, only: Option<&Name>) -> Result<Self, Problem> {
        let nodes: Vec<NodeView> = match only {
            Some(name) => vec![members.member(name)?.clone()],
            None => members.members().cloned().collect(),
        };
        let kept = Self::of(members, nodes).await;
        match kept.silent.first() {
            Some((_, problem)) if kept.told.is_empty() => Err(problem.clone()),
            _ => Ok(kept),
        }
    }

    /// Queries the given nodes.
    pub(super) async fn of(members: &Members, nodes: Vec<NodeView>) -> Self {
        let addresses: Vec<SocketAddr> = nodes.iter().map(|node| node.address).collect();
        let answers = members.observer().ask_all(&addresses, &Look::Hints).await;
        let mut kept = Self { told: Vec::new(), silent: Vec::new() };
        for (node, (_, answer)) in nodes.into_iter().zip(answers) {
            match answer {
                Ok(Seen::Hints(view)) => kept.told.push((node, *view)),
                Ok(_) => kept.silent.push((node, strange())),
                Err(error) => {
                    let problem = not_done_by(&node.name, error);
                    kept.silent.push((node, problem));
                }
            }
        }
        kept
    }

    /// Groups the holders and their hints by owner.
    pub(super) fn by_owner(&self) -> BTreeMap<NodeId, Vec<(&NodeView, &HintsKept)>> {
        let mut owners = BTreeMap::<NodeId, Vec<(&NodeView, &HintsKept)>>::new();
        for (node, view) in &self.told {
            for kept in &view.kept {
                owners.entry(kept.owner).or_default().push((node, kept));
            }
        }
        owners
    }

    /// The nodes that hold hints for `owner`, or for any node if it is `None`.
    pub(super) fn keepers(&self, owner: Option<NodeId>) -> Vec<NodeView> {
        let keeps =
            |view: &HintsView| view.kept.iter().any(|kept| owner.is_none_or(|owner| kept.owner == owner));
        self.told.iter().filter(|(_, view)| keeps(view)).map(|(node, _)| node.clone()).collect()
    }

    /// A partial failure, if any node did not respond.
    pub(super) fn missing(&self) -> Option<Problem> {
        let (_, first) = self.silent.first()?;
        let of = self.silent.len() + self.told.len();
        let error = format!("{} of {} did not report hints", self.silent.len(), count(of as u64, "node"));
        Some(Problem::new(Exit::Partly, "nodes-missing", error).because(first.why()))
    }
}

/// A short label for an owner's state.
pub(super) fn standing(owner: Option<&NodeView>) -> &'static str {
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
