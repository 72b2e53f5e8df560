//! Generates sequences of joins, leaves, replacements, and weight and zone changes.

use dynamo_types::id::NodeId;
use dynamo_types::token::Partitions;
use proptest::prelude::*;

use super::super::{Candidate, Placement, place, rearrange};
use crate::ring::Ring;

/// A membership change. Member indices are taken modulo the number of members.
#[derive(Debug, Clone)]
pub(super) enum Step {
    Join { zone: u8, weight: u32 },
    Leave(usize),
    Replace(usize),
    Weight(usize, u32),
    Zone(usize, u8),
    ZoneLost(usize),
}

/// An initial cluster and a sequence of changes.
#[derive(Debug, Clone)]
pub(super) struct History {
    pub(super) n: u8,
    pub(super) partitions: Partitions,
    pub(super) initial_members: Vec<Candidate>,
    pub(super) steps: Vec<Step>,
}

/// The ring and members before and after one step.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) before: Ring,
    pub(super) members_before: Vec<Candidate>,
    pub(super) members: Vec<Candidate>,
    pub(super) after: Placement,
}

pub(super) fn candidate(node: u64, zone: u8, weight: u32) -> Candidate {
    Candidate { node: NodeId(node), zone: zone_name(zone), weight }
}

fn zone_name(zone: u8) -> dynamo_types::id::Name {
    format!("z{zone}").parse().unwrap()
}

/// Generates histories with `2^log_partitions` partitions.
pub(super) fn histories(
    zones: u8,
    log_partitions: std::ops::RangeInclusive<u32>,
) -> impl Strategy<Value = History> {
    let step = prop_oneof![
        3 => (0..zones, 1..5_u32).prop_map(|(zone, weight)| Step::Join { zone, weight }),
        2 => any::<usize>().prop_map(Step::Leave),
        1 => any::<usize>().prop_map(Step::Replace),
        1 => (any::<usize>(), 1..7_u32).prop_map(|(member, weight)| Step::Weight(member, weight)),
        1 => (any::<usize>(), 0..zones).prop_map(|(member, zone)| Step::Zone(member, zone)),
        1 => any::<usize>().prop_map(Step::ZoneLost),
    ];
    let initial_members = proptest::collection::vec((0..zones, 1..5_u32), 4..10);
    let steps = proptest::collection::vec(step, 1..8);
    (1..5_u8, log_partitions, initial_members, steps).prop_map(
        |(n, log_partitions, initial_members, steps)| History {
            n,
            partitions: Partitions::new(1 << log_partitions).unwrap(),
            initial_members: initial_members
                .iter()
                .zip(1..)
                .map(|(&(zone, weight), node)| candidate(node, zone, weight))
                .collect(),
            steps,
        },
    )
}

impl History {
    pub(super) fn initial_ring(&self) -> Ring {
        place(&self.initial_members, self.partitions, self.n).unwrap()
    }

    /// Applies the steps, skipping any that would leave fewer than N members.
    pub(super) fn changes(&self) -> Vec<Change> {
        let mut members_before = self.initial_members.clone();
        let mut before = self.initial_ring();
        let mut changes = Vec::new();
        for (step, number) in self.steps.iter().zip(100..) {
            let members = after(&members_before, step, number);
            if members.len() < usize::from(self.n) {
                continue;
            }
            let after = rearrange(&before, &members, self.n).unwrap();
            let ring = after.ring.clone();
            changes.push(Change { before, members_before, members: members.clone(), after });
            before = ring;
            members_before = members;
        }
        changes
    }
}

fn after(members: &[Candidate], step: &Step, newcomer: u64) -> Vec<Candidate> {
    let mut members = members.to_vec();
    let count = members.len();
    match *step {
        Step::Join { zone, weight } => members.push(candidate(newcomer, zone, weight)),
        Step::Leave(member) => drop(members.remove(member % count)),
        Step::Replace(member) => members[member % count].node = NodeId(newcomer),
        Step::Weight(member, weight) => members[member % count].weight = weight,
        Step::Zone(member, zone) => members[member % count].zone = zone_name(zone),
        Step::ZoneLost(member) => {
            let zone = members[member % count].zone.clone();
            members.retain(|member| member.zone != zone);
        }
    }
    members
}
