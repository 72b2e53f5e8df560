//! The ways in which a node is impaired.

use std::collections::BTreeMap;
use std::fmt;

use crate::disk::Lag;
use crate::rng::Rng;
use crate::world::{Impairment, World};

/// Longer than any fault.
const HUNG_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    In,
    Out,
    Both,
}

/// Some links of the impaired node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Links {
    /// `None` for all peers.
    pub(crate) peer: Option<usize>,
    pub(crate) direction: Direction,
}

/// Times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symptom {
    Delay(Links, u64),
    /// In percent of the packets.
    Loss(Links, u64),
    /// In kbit/s for each link.
    Bandwidth(Links, u64),
    Cut(Links),
    /// The connections are closed, as a result of another symptom.
    Closed(Links),
    Pause,
    SlowReads(u64),
    /// The read with which a write begins is slow too.
    SlowReadsAndMerges(u64),
    SlowSyncs(u64),
}

impl Symptom {
    /// `peer` is for a symptom of a single link.
    pub(crate) fn draw(peer: usize, rng: &mut Rng) -> Self {
        use Direction::{Both, In, Out};
        let links = Links { peer: None, direction: rng.pick(&[In, Out, Both, Both]) };
        let disk_ms = rng.pick(&[20, 50, 100, 200, 400, 900, 3_000, HUNG_MS]);
        match rng.below(7) {
            0 => {
                let longest_ms = rng.pick(&[5, 20, 50, 100, 200, 400, 1_000]);
                Self::Delay(links, rng.between(longest_ms / 2, longest_ms))
            }
            1 => Self::Loss(links, rng.pick(&[1, 10, 30, 50])),
            2 => Self::Bandwidth(links, rng.pick(&[30, 100, 300, 1_000])),
            3 => Self::Cut(Links {
                peer: rng.chance(400).then_some(peer),
                direction: rng.pick(&[In, In, Out, Out, Both]),
            }),
            4 => Self::Pause,
            5 => rng.pick(&[Self::SlowReads(disk_ms), Self::SlowReadsAndMerges(disk_ms)]),
            _ => Self::SlowSyncs(disk_ms),
        }
    }

    /// Starts a symptom of the machine, or adds one of the network to the impairments, which are by sender and receiver.
    pub(crate) fn show(
        self,
        world: &mut World,
        victim: usize,
        until_us: u64,
        impairments: &mut BTreeMap<(usize, usize), Impairment>,
    ) {
        let lag = |ms| Lag { by_us: ms * 1_000, until_us };
        let disk = &mut world.machine_mut(victim).disk;
        match self {
            Self::Pause => world.freeze(victim, until_us - world.now_us),
            Self::SlowReads(ms) => disk.read_lag = lag(ms),
            Self::SlowReadsAndMerges(ms) => {
                disk.read_lag = lag(ms);
                disk.merge_lag = lag(ms);
            }
            Self::SlowSyncs(ms) => disk.sync_lag = lag(ms),
            _ => self.impair(victim, world.machines.len(), impairments),
        }
    }

    fn impair(self, victim: usize, nodes: usize, all: &mut BTreeMap<(usize, usize), Impairment>) {
        let mut change = |links: Links, change: &dyn Fn(&mut Impairment)| {
            for peer in
                (0..nodes).filter(|&peer| peer != victim && links.peer.is_none_or(|only| only == peer))
            {
                if links.direction != Direction::Out {
                    change(all.entry((peer, victim)).or_default());
                }
                if links.direction != Direction::In {
                    change(all.entry((victim, peer)).or_default());
                }
            }
        };
        match self {
            Self::Delay(links, ms) => change(links, &|link| link.delay_us = ms * 1_000),
            Self::Loss(links, percent) => change(links, &|link| link.loss_per_mille = percent * 10),
            Self::Bandwidth(links, kbits) => change(links, &|link| link.bytes_per_second = Some(kbits * 125)),
            Self::Cut(links) => change(links, &|link| link.is_cut = true),
            Self::Closed(links) => change(links, &|link| link.is_closed = true),
            Self::Pause | Self::SlowReads(_) | Self::SlowReadsAndMerges(_) | Self::SlowSyncs(_) => {}
        }
    }
}

impl fmt::Display for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let direction = match self.direction {
            Direction::In => "from",
            Direction::Out => "to",
            Direction::Both => "to and from",
        };
        match self.peer {
            Some(peer) => write!(f, "{direction} n{}", peer + 1),
            None => write!(f, "{direction} all"),
        }
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delay(links, ms) => write!(f, "a delay of {ms} ms {links}"),
            Self::Loss(links, percent) => write!(f, "{percent}% loss {links}"),
            Self::Bandwidth(links, kbits) => write!(f, "{kbits} kbit/s {links}"),
            Self::Cut(links) => write!(f, "a cut {links}"),
            Self::Closed(links) => write!(f, "no connection {links}"),
            Self::Pause => f.write_str("a pause"),
            Self::SlowReads(ms) => write!(f, "reads of {ms} ms"),
            Self::SlowReadsAndMerges(ms) => write!(f, "reads and merges of {ms} ms"),
            Self::SlowSyncs(ms) => write!(f, "syncs of {ms} ms"),
        }
    }
}
