//! Asks nodes for their hints.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use shared::wire::cluster::{NodeView, Status};
use shared::wire::hint::{HintsKept, HintsView};
use shared::wire::look::{Liveness, Look, Seen};

use crate::members::{not_done_by, strange};
use crate::prelude::*;

/// What nodes keep, and who did not say.
pub(super) struct Kept {
    /// Who answered, and what they keep, by name.
    pub(super) told: Vec<(NodeView, HintsView)>,
    /// Who did not, and why.
    pub(super) silent: Vec<(NodeView, Problem)>,
}

impl Kept {
    /// Asks every member, or one of them.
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

    /// Asks these.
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

    /// Who keeps what for each owner.
    pub(super) fn by_owner(&self) -> BTreeMap<NodeId, Vec<(&NodeView, &HintsKept)>> {
        let mut owners = BTreeMap::<NodeId, Vec<(&NodeView, &HintsKept)>>::new();
        for (node, view) in &self.told {
            for kept in &view.kept {
                owners.entry(kept.owner).or_default().push((node, kept));
            }
        }
        owners
    }

    /// Those who keep something for this owner, or for anybody.
    pub(super) fn keepers(&self, owner: Option<NodeId>) -> Vec<NodeView> {
        let keeps =
            |view: &HintsView| view.kept.iter().any(|kept| owner.is_none_or(|owner| kept.owner == owner));
        self.told.iter().filter(|(_, view)| keeps(view)).map(|(node, _)| node.clone()).collect()
    }

    /// That not everybody answered, if so.
    pub(super) fn missing(&self) -> Option<Problem> {
        let (_, first) = self.silent.first()?;
        let of = self.silent.len() + self.told.len();
        let error = format!("{} of {} did not report hints", self.silent.len(), count(of as u64, "node"));
        Some(Problem::new(Exit::Partly, "nodes-missing", error).because(first.why()))
    }
}

/// How an owner stands, in a word or two.
pub(super) fn standing(owner: Option<&NodeView>) -> &'static str {
    match owner {
        None => "unknown",
        Some(node) if node.status == Status::Left => "left",
        Some(node) if node.status == Status::Lost => "given up",
        Some(node) => match node.liveness {
            Some(Liveness::Down) => "down",
            Some(Liveness::Suspect) => "suspect",
            // Who answers sees the others, and not itself.
            Some(Liveness::Up) | None => "up",
        },
    }
}
