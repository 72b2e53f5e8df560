//! Applies staged changes to a copy of the member list. The result does not depend on liveness, which `check`
//! and `blockers` handle, so every node computes the same one.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::{Name, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::plan::Change;
use serde::Serialize;

use super::input::{PlannerInput, WaitingNode};
use super::rejection::{REMOVAL_HELP, Rejection};
use crate::admin::replicas::incompatible_bucket;
use crate::metadata::{Member, Status};
use crate::ring::Ring;
use crate::ring::placement::Candidate;
use crate::ring::sites::Sites;

/// Allows shares that differ by a thousandth, and keeps sums small.
pub(super) const WEIGHT_MAX: u32 = 1_000;

/// A change with its node names, which can be ambiguous, resolved to ids.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) enum Step {
    Join { node: NodeId, weight: u32, zone: Name },
    Leave { node: NodeId },
    Replace { node: NodeId, by: NodeId },
    Remove { node: NodeId },
    Weight { node: NodeId, weight: u32 },
    Zone { node: NodeId, zone: Name },
    Replicas(u8),
}

/// The membership that results from a list of changes.
#[derive(Debug, Clone)]
pub(super) struct Draft<'a> {
    input: &'a PlannerInput<'a>,
    /// The final N, R and W.
    pub(super) quorum: Quorum,
    /// The final members.
    pub(super) members: BTreeMap<NodeId, Member>,
    /// New members, including replacements.
    pub(super) joining: BTreeSet<NodeId>,
    /// Members that hand over their data and leave.
    pub(super) leaving: BTreeSet<NodeId>,
    /// Members that are replaced or removed.
    pub(super) lost: BTreeSet<NodeId>,
    /// Maps each replaced member to its replacement.
    pub(super) replacements: BTreeMap<NodeId, NodeId>,
    /// The changes in canonical order, regardless of the order of staging.
    pub(super) steps: BTreeSet<Step>,
    changes_by_node: BTreeMap<NodeId, Vec<&'a Change>>,
    zones: BTreeSet<&'a Name>,
}

impl<'a> Draft<'a> {
    /// Applies the changes. The result does not depend on their order.
    pub(super) fn of(
        input: &'a PlannerInput<'a>,
        changes: impl Iterator<Item = &'a Change> + Clone,
    ) -> Result<Self, Rejection> {
        let mut draft = Self {
            input,
            quorum: input.replicas.and_then(|n| input.quorum.resized(n).ok()).unwrap_or(input.quorum),
            members: input.members.clone(),
            joining: BTreeSet::new(),
            leaving: BTreeSet::new(),
            lost: BTreeSet::new(),
            replacements: BTreeMap::new(),
            steps: input.replicas.map(Step::Replicas).into_iter().collect(),
            changes_by_node: BTreeMap::new(),
            zones: zones(input, changes.clone()),
        };
        for change in changes {
            draft.add(change)?;
        }
        super::takeover::inherit(input, &mut draft);
        Ok(draft)
    }

    /// Rejects results that an operator cannot force.
    pub(super) fn validated(self) -> Result<Self, Rejection> {
        super::sites::check(self.input, &self)?;
        self.with_valid_replicas()?.with_enough_members()
    }

    /// Whether a partition with this list gets another replication factor.
    pub(super) fn resizes(&self, before: &[NodeId]) -> bool {
        self.input.rules(before).n != self.quorum.n()
    }

    fn with_valid_replicas(self) -> Result<Self, Rejection> {
        let input = self.input;
        let n = self.quorum.n();
        let members = self.members.len();
        if n == input.quorum.n() {
            return Ok(self);
        }
        if members < usize::from(n) {
            return Err(Rejection::refused(
                format!("replication factor {n} needs {n} members, and there would be {members}"),
                "stage `node join` for more nodes first",
            ));
        }
        match incompatible_bucket(input.buckets, input.quorum, self.quorum) {
            Some((bucket, why)) => Err(Rejection::refused(
                why,
                format!(
                    "run `bucket set {} --r default --w default` to follow the cluster's R and W, or choose values that \
                     suit both factors",
                    bucket.name
                ),
            )),
            None => Ok(self),
        }
    }

    /// A cluster with fewer members than a quorum could serve no requests.
    fn with_enough_members(self) -> Result<Self, Rejection> {
        let quorum = self.quorum;
        let least = usize::from(quorum.r().max(quorum.w()));
        if self.members.len() >= least {
            return Ok(self);
        }
        let gone: Vec<String> =
            self.leaving.iter().chain(&self.lost).map(|&node| self.input.name_of(node)).collect();
        let left = self.members.len();
        let gone = gone.join(", ");
        let members = if left == 1 { "member" } else { "members" };
        Err(Rejection::refused(
            format!(
                "without {gone} there would be {left} {members} left, and {quorum} needs {least} to \
                 serve requests"
            ),
            format!("stage joins in the same plan, or replace the dead nodes {REMOVAL_HELP}"),
        ))
    }

    pub(super) fn sites(&self) -> Sites {
        Sites::of(candidates(&self.members), self.input.local_quorums)
    }

    /// The current ring with each replaced member substituted by its replacement.
    pub(super) fn ring_with_replacements(&self) -> Ring {
        let replacement = |node: &NodeId| self.replacements.get(node).copied().unwrap_or(*node);
        Ring::new(self.input.ring.lists().iter().map(|list| list.iter().map(replacement).collect()).collect())
    }

    fn add(&mut self, change: &'a Change) -> Result<(), Rejection> {
        match change {
            Change::Join { node, weight, zone } => self.join(change, node, *weight, zone.as_ref()),
            Change::Leave { node } => self.leave(change, node),
            Change::Replace { node, by } => self.replace(change, node, by),
            Change::Remove { node } => self.remove(change, node),
            Change::Weight { node, weight } => self.set_weight(change, node, *weight),
            Change::Zone { node, zone, is_new } => self.rezone(change, node, zone, *is_new),
        }
    }

    fn join(
        &mut self,
        change: &'a Change,
        name: &Name,
        weight: u32,
        zone: Option<&Name>,
    ) -> Result<(), Rejection> {
        let (node, newcomer) = self.newcomer(name)?;
        self.record_change(node, change)?;
        check_weight(name, weight)?;
        let zone = zone.unwrap_or(&newcomer.zone);
        if !self.zones.contains(zone) {
            return Err(Rejection::refused(
                format!("no member is in zone {zone}, and {name} is configured for zone {}", newcomer.zone),
                format!(
                    "check the zone name in `node list`; for a new zone, set it in the configuration \
                     of {name}"
                ),
            ));
        }
        self.admit(node, newcomer, zone.clone(), weight);
        self.steps.insert(Step::Join { node, weight, zone: zone.clone() });
        Ok(())
    }

    fn leave(&mut self, change: &'a Change, name: &Name) -> Result<(), Rejection> {
        let (node, _) = self.member(name, change)?;
        self.members.remove(&node);
        self.leaving.insert(node);
        self.steps.insert(Step::Leave { node });
        Ok(())
    }

    fn replace(&mut self, change: &'a Change, name: &Name, by: &Name) -> Result<(), Rejection> {
        let (node, lost) = self.member(name, change)?;
        let (replacement, newcomer) = self.newcomer(by)?;
        self.record_change(replacement, change)?;
        self.admit(replacement, newcomer, lost.zone.clone(), lost.weight);
        self.members.remove(&node);
        self.lost.insert(node);
        self.replacements.insert(node, replacement);
        self.steps.insert(Step::Replace { node, by: replacement });
        Ok(())
    }

    fn remove(&mut self, change: &'a Change, name: &Name) -> Result<(), Rejection> {
        let (node, _) = self.member(name, change)?;
        self.members.remove(&node);
        self.lost.insert(node);
        self.steps.insert(Step::Remove { node });
        Ok(())
    }

    fn set_weight(&mut self, change: &'a Change, name: &Name, weight: u32) -> Result<(), Rejection> {
        check_weight(name, weight)?;
        let (node, before) = self.member(name, change)?;
        if before.weight == weight {
            return Err(Rejection::conflict(
                format!("{name} already has weight {weight}"),
                "specify a different weight",
            ));
        }
        if let Some(member) = self.members.get_mut(&node) {
            member.weight = weight;
        }
        self.steps.insert(Step::Weight { node, weight });
        Ok(())
    }

    fn rezone(
        &mut self,
        change: &'a Change,
        name: &Name,
        zone: &Name,
        is_new: bool,
    ) -> Result<(), Rejection> {
        let (node, before) = self.member(name, change)?;
        let zone_member = self.input.members.values().find(|member| member.zone == *zone);
        if before.zone == *zone {
            return Err(Rejection::conflict(
                format!("{name} is already in zone {zone}"),
                "specify a different zone",
            ));
        }
        if let (true, Some(zone_member)) = (is_new, zone_member) {
            return Err(Rejection::refused(
                format!("cannot create zone {zone} for {name}: {} is already in it", zone_member.name),
                "omit `--new` to use the existing zone, or choose another name",
            ));
        }
        if !self.zones.contains(zone) {
            return Err(Rejection::refused(
                format!("cannot move {name}: no member is in zone {zone}"),
                "check the zone name in `node list`; to create a new zone, add `--new`",
            ));
        }
        if let Some(member) = self.members.get_mut(&node) {
            member.zone = zone.clone();
        }
        self.steps.insert(Step::Zone { node, zone: zone.clone() });
        Ok(())
    }

    fn admit(&mut self, node: NodeId, newcomer: &WaitingNode, zone: Name, weight: u32) {
        let name = newcomer.name.clone();
        let address = newcomer.address;
        self.members.insert(node, Member { name, address, zone, weight, status: Status::Active });
        self.joining.insert(node);
    }

    /// Looks up an active member, and records that `change` applies to it.
    fn member(&mut self, name: &Name, change: &'a Change) -> Result<(NodeId, &'a Member), Rejection> {
        let input = self.input;
        let Some((node, member)) = input.member(name) else { return Err(self.no_member(name)) };
        if member.status != Status::Active {
            return Err(Rejection::conflict(
                format!("{name} is part of a ring change in progress"),
                "wait for it to finish (`op list`, `op wait`) or cancel it",
            ));
        }
        self.record_change(node, change)?;
        Ok((node, member))
    }

    fn no_member(&self, name: &Name) -> Rejection {
        let (what, hint) = if !self.input.waiting_named(name).is_empty() {
            (
                format!("{name} is waiting to join and is not a member yet"),
                format!("stage `node join {name}` to add it"),
            )
        } else if self.input.left.values().any(|former| former == name) {
            (format!("{name} has left the cluster"), "see `ring history`".to_owned())
        } else {
            (format!("no member is named {name}"), "see `node list`".to_owned())
        };
        Rejection::conflict(what, format!("{hint} {REMOVAL_HELP}"))
    }

    /// Looks up a waiting node, and checks that it may join.
    fn newcomer(&self, name: &Name) -> Result<(NodeId, &'a WaitingNode), Rejection> {
        let input = self.input;
        let waiting_named = input.waiting_named(name);
        // `name` may be a node id.
        let name = waiting_named.first().map_or(name, |(_, newcomer)| &newcomer.name);
        if input.member(name).is_some() {
            return Err(name_taken(name, !waiting_named.is_empty()));
        }
        match waiting_named.as_slice() {
            [] if input.left.values().any(|former| former == name) => Err(Rejection::conflict(
                format!("{name} has left the cluster, and its id cannot be reused"),
                "issue it a new certificate, and start it with an empty store",
            )),
            [] => Err(Rejection::conflict(
                format!("no waiting node named {name} has been seen recently"),
                format!(
                    "start it with an empty store, with a certificate of this cluster ({}), and with `seeds` that reach \
                     a member; it then shows as waiting in `node list`",
                    input.cluster
                ),
            )),
            &[(node, _)]
                if self.members.iter().any(|(&other, member)| other != node && member.name == *name) =>
            {
                Err(Rejection::conflict(
                    format!("another node is staged to join as {name}"),
                    "run `plan clear` first to join this node instead",
                ))
            }
            &[(node, newcomer)] if !input.members.contains_key(&node) && !input.left.contains_key(&node) => {
                Ok((node, newcomer))
            }
            [_] => Err(Rejection::conflict(
                format!("waiting node {name} has the id of a current or former member"),
                "issue a new certificate for it: ids cannot be reused",
            )),
            _ => Err(Rejection::conflict(
                format!("{} waiting nodes are named {name}", waiting_named.len()),
                "specify the node by its id, shown by `node list -o wide`",
            )),
        }
    }

    /// Records a change to a node. Two changes to one node conflict, except for one of weight and one of
    /// zone.
    fn record_change(&mut self, node: NodeId, change: &'a Change) -> Result<(), Rejection> {
        let earlier = self.changes_by_node.entry(node).or_default();
        let is_compatible = |other: &Change| {
            matches!(
                (other, change),
                (Change::Weight { .. }, Change::Zone { .. }) | (Change::Zone { .. }, Change::Weight { .. })
            )
        };
        if let Some(other) = earlier.iter().find(|other| !is_compatible(other)) {
            let name = self.input.name_of(node);
            let what = if *other == change {
                format!("`{change}` is already staged")
            } else {
                format!("`{change}` conflicts with `{other}`, which is already staged")
            };
            return Err(Rejection::conflict(
                what,
                format!("to stage a different change for {name}, run `plan clear` first {REMOVAL_HELP}"),
            ));
        }
        earlier.push(change);
        Ok(())
    }
}

/// Converts members to the input of placement.
pub(super) fn candidates(members: &BTreeMap<NodeId, Member>) -> Vec<Candidate> {
    members.iter().map(|(&node, member)| member.candidate(node)).collect()
}

fn name_taken(name: &Name, is_another: bool) -> Rejection {
    if is_another {
        Rejection::conflict(
            format!("the name {name} is taken: both a member and a waiting node use it"),
            "issue a certificate with another name for the waiting node",
        )
    } else {
        Rejection::conflict(
            format!("{name} is already a member"),
            format!("to change its share, stage `node weight {name} WEIGHT`"),
        )
    }
}

fn check_weight(name: &Name, weight: u32) -> Result<(), Rejection> {
    if (1..=WEIGHT_MAX).contains(&weight) {
        return Ok(());
    }
    let hint =
        if weight == 0 { "to move all data off a node, use `node leave`" } else { "weights are relative" };
    Err(Rejection::refused(
        format!("invalid weight {weight} for {name}: must be between 1 and {WEIGHT_MAX}"),
        format!("specify a weight in that range; {hint}"),
    ))
}

/// The existing zones plus those that the changes create. They are collected up front so that the order of
/// changes does not matter.
fn zones<'a>(input: &'a PlannerInput<'a>, changes: impl Iterator<Item = &'a Change>) -> BTreeSet<&'a Name> {
    let created = changes.filter_map(|change| match change {
        Change::Zone { zone, is_new: true, .. } => Some(zone),
        Change::Join { node, zone, .. } => {
            let (_, newcomer) = input.waiting_named(node).into_iter().next()?;
            zone.as_ref().is_none_or(|zone| *zone == newcomer.zone).then_some(&newcomer.zone)
        }
        _ => None,
    });
    created.chain(input.members.values().map(|member| &member.zone)).collect()
}
