//! What happens to one node while clients race.

use std::collections::BTreeMap;
use std::fmt;

use crate::disk::Stop;
use crate::gray::symptom::{Direction, Links, Symptom};
use crate::rng::Rng;
use crate::world::World;

#[derive(Debug, Clone, Copy)]
enum Kind {
    Crash(Stop),
    Gray(Symptom),
}

/// A fault of one machine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outage {
    pub(crate) victim: usize,
    pub(crate) for_us: u64,
    /// Whether another node's disk was slow just before. A disk is judged by its peers, so it is then noticed later.
    pub(crate) is_masked: bool,
    kind: Kind,
}

impl Outage {
    /// `peer` is for a fault of a single link.
    pub(crate) fn draw(victim: usize, peer: usize, rng: &mut Rng) -> Self {
        let all = Links { peer: None, direction: Direction::Both };
        let kind = match rng.below(12) {
            0..2 => Kind::Crash(rng.pick(&[Stop::Killed, Stop::PowerLost])),
            2..4 => Kind::Gray(Symptom::Pause),
            4..6 => Kind::Gray(Symptom::Cut(all)),
            6 => Kind::Gray(Symptom::Closed(rng.pick(&[all, Links { peer: Some(peer), ..all }]))),
            7 => Kind::Gray(Symptom::Cut(Links { peer: Some(peer), ..all })),
            _ => Kind::Gray(Symptom::draw(peer, rng)),
        };
        let longest_ms = rng.pick(&[40, 150, 400, 1_400, 1_400, 3_000, 3_000, 6_500]);
        Self { victim, for_us: rng.between(longest_ms * 500, longest_ms * 1_000), is_masked: false, kind }
    }

    /// Whether the node responds to no peer at all.
    pub(super) fn is_total(self) -> bool {
        match self.kind {
            Kind::Crash(_) | Kind::Gray(Symptom::Pause) => true,
            Kind::Gray(Symptom::Cut(links) | Symptom::Closed(links)) => links.peer.is_none(),
            Kind::Gray(_) => false,
        }
    }

    pub(crate) fn slows_disk(self) -> bool {
        use Symptom::{SlowReads, SlowReadsAndMerges, SlowSyncs};
        matches!(self.kind, Kind::Gray(SlowReads(_) | SlowReadsAndMerges(_) | SlowSyncs(_)))
    }

    pub(crate) fn begin(self, world: &mut World) {
        world.had_faults = true;
        world.trace.line(world.now_us, Some(self.victim), || format!("begins: {self}"));
        match self.kind {
            Kind::Crash(how) => world.stop(self.victim, how),
            Kind::Gray(symptom) => {
                let mut impairments = BTreeMap::new();
                symptom.show(world, self.victim, world.now_us + self.for_us, &mut impairments);
                world.impair(impairments);
            }
        }
    }

    pub(crate) fn end(self, world: &mut World) {
        world.trace.line(world.now_us, Some(self.victim), || format!("ends: {self}"));
        world.impair(BTreeMap::new());
        world.start(self.victim);
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            Kind::Crash(Stop::Killed) => write!(f, "n{} is killed", self.victim + 1)?,
            Kind::Crash(Stop::PowerLost) => write!(f, "n{} loses power", self.victim + 1)?,
            Kind::Gray(symptom) => write!(f, "n{} has {symptom}", self.victim + 1)?,
        }
        write!(f, " for {} ms", self.for_us / 1_000)
    }
}
