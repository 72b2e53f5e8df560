//! The commands that make a cluster healthy again, if the members that are down are lost for good.

use std::fmt;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::plan::Change;

use super::plan;
use super::staging::{Base, Observations};
use crate::time::Now;
use crate::view::View;

/// Its text is the advice that operators get. The simulated operator follows its fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovery {
    /// Replaces or removes every member that is down.
    pub changes: Vec<Change>,
    /// The members whose replacements have to be started first, with their zones.
    pub unreplaced: Vec<(Name, Name)>,
    /// Whether staged changes have to be cleared first.
    pub must_clear: bool,
    /// Whether acknowledged writes may be lost, so that the commit has to be forced.
    pub may_lose_writes: bool,
    pub has_majority: bool,
}

/// Whether enough voters are not down, and still have their votes, to change the metadata.
pub(super) fn has_majority(view: View<'_>) -> bool {
    view.members.is_quorum(view.state(), |voter| view.members.is_not_down(voter))
}

impl Recovery {
    /// `None` if every member that is down has been declared lost.
    pub(crate) fn of(view: View<'_>, now: Now) -> Option<Self> {
        let state = view.state();
        let is_gone = |node: NodeId| state.is_lost(node) || !view.members.is_not_down(node);
        let down = state.members.iter().filter(|(node, _)| is_gone(**node) && !state.is_expelled(**node));
        let mut changes: Vec<Change> =
            down.map(|(_, member)| Change::Remove { node: member.name.clone() }).collect();
        if changes.is_empty() {
            return None;
        }
        let base = Base::of(state, &changes);
        let observations = Observations::of(view, view.members.me, now);
        let mut input = observations.input_for(&base);
        input.replicas = None;
        let mut spares = input.waiting.values().collect::<Vec<_>>();
        let mut unreplaced = Vec::new();
        spares.retain(|spare| state.members.values().all(|member| member.name != spare.name));
        for lost in plan::indispensable(&input, &changes).iter().filter_map(|node| state.members.get(node)) {
            let any = (!state.local_quorums && !spares.is_empty()).then_some(0);
            if let Some(at) = spares.iter().position(|spare| spare.zone == lost.zone).or(any) {
                changes.retain(|change| *change.node() != lost.name);
                // Removals come last, since one that leaves too few members is refused.
                changes.insert(
                    0,
                    Change::Replace { node: lost.name.clone(), by: spares.remove(at).name.clone() },
                );
            } else {
                unreplaced.push((lost.name.clone(), lost.zone.clone()));
            }
        }
        let gone = state.members.keys().copied().filter(|&node| is_gone(node)).collect();
        Some(Self {
            changes,
            unreplaced,
            must_clear: !state.staged.is_empty()
                || state.replication.staged.is_some()
                || !state.reassignments.is_empty(),
            may_lose_writes: plan::loss_risk(&input, &gone).is_some(),
            has_majority: has_majority(view),
        })
    }
}

impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.unreplaced.is_empty() {
            let nodes: Vec<String> =
                self.unreplaced.iter().map(|(name, zone)| format!("{name} (zone {zone})")).collect();
            return write!(
                f,
                "start a new node to replace {}, and look here again for the commands",
                nodes.join(" and one for ")
            );
        }
        let mut commands = Vec::new();
        if self.has_majority {
            commands.extend(self.must_clear.then(|| "plan clear".to_owned()));
            commands.extend(self.changes.iter().map(|change| match change {
                Change::Replace { node, by } => format!("node replace {node} --by {by}"),
                _ => format!("node {change}"),
            }));
        }
        let majority = if self.has_majority { "" } else { " --without-majority" };
        let (force, loss) = if self.may_lose_writes {
            (" --force", "; writes that no surviving node holds are then lost")
        } else {
            ("", "")
        };
        commands.push(format!("plan commit{majority}{force}"));
        write!(f, "run `dynamo-ctl {}`{loss}", commands.join("`, then `dynamo-ctl "))
    }
}
