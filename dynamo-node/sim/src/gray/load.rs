//! Chooses the commands that clients send to the healthy nodes.

use dynamo_core::record::row::Row;
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, Value};

use super::Profile;
use crate::gateway::Kind::{Del, Get, GetSet, HSet, Incr, Set, SetNx};
use crate::gateway::{Gateways, Kind, TIMEOUT_US};
use crate::setup::{LINEARIZABLE, LWW, SIBLINGS};
use crate::world::World;

/// The keys of each family.
const KEYS: u64 = 24;

/// Sends commands, and remembers those whose effect is known.
#[derive(Debug)]
pub(crate) struct Load<'a> {
    profile: &'a Profile,
    /// The two writes of each key that is written again after the first one's deadline.
    pub(crate) rewrites: Vec<[usize; 2]>,
}

fn row(bucket: BucketId, family: &str, number: u64) -> Row {
    Row::new(bucket, Key::new(format!("{family}-{number}")).expect("a short key"))
}

/// The keys that are only incremented.
pub(crate) fn counters() -> impl Iterator<Item = Row> {
    (0..KEYS).flat_map(|number| [row(LWW, "counter", number), row(LINEARIZABLE, "linearizable", number)])
}

impl<'a> Load<'a> {
    pub(crate) fn new(profile: &'a Profile) -> Self {
        Self { profile, rewrites: Vec::new() }
    }

    /// Schedules this many commands at random times of the next second.
    pub(crate) fn offer(&self, world: &mut World, gateways: &mut Gateways, commands: u64) {
        for _ in 0..commands {
            let (bucket, family, kinds): (_, _, &[Kind]) = match world.rng.below(20) {
                0..10 => (LWW, "string", &[Get, Get, Get, Set, Set, Set, Set, Del, SetNx, GetSet]),
                10..14 => (SIBLINGS, "siblings", &[Get, Get, Get, Get, Set, Set, Set, SetNx]),
                14..16 => (LWW, "hash", &[Get, HSet, HSet, HSet, Del]),
                16..18 => (LWW, "number", &[Get, Set, Incr, Incr, Del]),
                18 => (LWW, "counter", &[Get, Incr, Incr]),
                _ => (LINEARIZABLE, "linearizable", &[Incr]),
            };
            let kind = world.rng.pick(kinds);
            let row = row(bucket, family, world.rng.below(KEYS));
            let width = if family == "number" { 0 } else { self.profile.value_bytes };
            let value = format!("{:width$}", gateways.sent.len());
            let in_us = world.rng.below(1_000_000);
            self.send(world, gateways, in_us, (kind, row, value.into()));
        }
    }

    /// Writes a new key that the impaired node coordinates, and again once that write must no longer start.
    pub(crate) fn write_twice(&mut self, world: &mut World, gateways: &mut Gateways, in_us: u64) {
        let row = self.victims_row(world, &format!("twice-{}", self.rewrites.len()));
        let (first, second) =
            world.rng.pick(&[(HSet, HSet), (HSet, HSet), (GetSet, Set), (Del, Set), (Set, Set)]);
        let later_us = in_us + TIMEOUT_US + self.profile.grace_us();
        self.rewrites.push([
            self.send(world, gateways, in_us, (first, row.clone(), "old".into())),
            self.send(world, gateways, later_us, (second, row, "new".into())),
        ]);
    }

    /// Sends a write through every healthy node, which shows whether it lets the impaired one coordinate.
    pub(crate) fn probe(&self, world: &mut World, gateways: &mut Gateways) {
        for machine in (0..world.machines.len()).filter(|&machine| machine != self.profile.victim) {
            let row = self.victims_row(world, &format!("probe-{machine}"));
            let in_us = world.rng.below(1_000_000);
            gateways.send(world, in_us, machine, (Set, row, "probe".into()));
        }
    }

    fn victims_row(&self, world: &World, family: &str) -> Row {
        (0..10_000)
            .map(|number| row(LWW, family, number))
            .find(|row| world.owners_of(row).next() == Some(self.profile.victim))
            .expect("every node leads a partition")
    }

    fn send(
        &self,
        world: &mut World,
        gateways: &mut Gateways,
        in_us: u64,
        command: (Kind, Row, Value),
    ) -> usize {
        let nodes = world.machines.len();
        let machine = (self.profile.victim + 1 + world.rng.index(nodes - 1)) % nodes;
        gateways.send(world, in_us, machine, command)
    }
}
