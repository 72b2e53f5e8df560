//! A simulated machine: a node, its clocks and its disk.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr};

use dynamo_core::durable::{Durable, Me, Recovery, next_boot};
use dynamo_core::node::Node;
use dynamo_core::ring::Ring;
use dynamo_core::state::Edition;
use dynamo_core::time::Now;
use shared::id::{Boot, ClusterId, Name, NodeId};
use shared::wire::cluster::Program;

use crate::clock::Clock;
use crate::disk::{Copied, Disk};
use crate::event::Local;
use crate::mutant::Mutant;
use crate::world::{AddressBook, Snapshot};

/// One machine.
#[derive(Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each says what has happened to it, independently of the others"
)]
pub struct Machine {
    /// Who its node is.
    pub me: Me,
    /// The node, while it runs.
    pub node: Option<Box<Node>>,
    /// Counts starts for the world, which is told the truth even where a wiped disk is not.
    pub life: u64,
    /// The last start, as its disk counts.
    pub boot: Boot,
    /// How its store was found, or will be.
    pub recovery: Recovery,
    /// Its disk.
    pub disk: Disk,
    /// A copy of its disk, with the last start by then.
    pub copy: Option<(Copied, Boot)>,
    /// Whether it lacks what a disk before this one had acknowledged, as far as the world knows.
    pub lacks_data: bool,
    /// What every other machine held when this one's node started.
    pub(crate) held_by_others: Vec<(usize, Snapshot)>,
    /// The ring that was in force then.
    pub(crate) ring_at_start: Option<Ring>,
    /// Whether its disk was ever replaced: by an empty one, or by an old copy.
    pub was_wiped: bool,
    /// Whether its disk was replaced since everybody was last seen to hold the same, so that it may lack what it once acknowledged.
    pub may_lack_data: bool,
    /// Whether it is lost for good, and never starts again.
    pub is_destroyed: bool,
    /// Whether it was given up for lost once, whatever became of it since.
    pub was_lost: bool,
    /// The newest declared state that was in force here.
    pub edition: Option<Edition>,
    /// The highest start of it that another node has told it of, in this life.
    pub boot_heard: Boot,
    /// Where its node believes the others to be.
    pub(crate) book: AddressBook,
    /// Its clocks.
    pub clock: Clock,
    /// Until when its process is stopped (and then continued), in microseconds of the world.
    pub frozen_until_us: u64,
    /// Until when its node computes, in microseconds of the world.
    pub busy_until_us: u64,
    /// What has come meanwhile, in order.
    pub(crate) waiting: VecDeque<Local>,
    /// When it will next be told the time, in microseconds of the world.
    pub wake_us: Option<u64>,
    /// How often it was told the time without having moved on.
    pub idle_ticks: u32,
    /// The randomness of its first start, for the mutant that uses it again.
    pub first_seed: Option<[u8; 32]>,
}

impl Machine {
    /// A machine whose node has not started.
    pub fn new(me: Me, disk: Disk, clock: Clock) -> Self {
        Self {
            me,
            node: None,
            life: 0,
            boot: Boot(0),
            recovery: Recovery::Fresh,
            disk,
            copy: None,
            lacks_data: false,
            held_by_others: Vec::new(),
            ring_at_start: None,
            was_wiped: false,
            may_lack_data: false,
            is_destroyed: false,
            was_lost: false,
            edition: None,
            boot_heard: Boot(0),
            book: AddressBook::default(),
            clock,
            frozen_until_us: 0,
            busy_until_us: 0,
            waiting: VecDeque::new(),
            wake_us: None,
            idle_ticks: 0,
            first_seed: None,
        }
    }

    /// Whether its node runs, frozen or not.
    pub fn is_running(&self) -> bool {
        self.node.is_some()
    }

    /// What its clocks show.
    pub fn now(&self, world_us: u64) -> Now {
        self.clock.read(world_us)
    }

    /// What its disk kept for the next start.
    pub fn durable(&mut self, mutant: Option<Mutant>) -> Durable {
        let kept = self.disk.kept.as_ref().filter(|_| mutant != Some(Mutant::StartsUncounted));
        self.boot = next_boot(self.boot, kept);
        Durable {
            boot: self.boot,
            recovery: if self.disk.is_known_copy { Recovery::LostData } else { self.recovery },
            kept: self.disk.kept.clone(),
            actors: Vec::new(),
        }
    }
}

/// Who the node at a position is.
pub fn me_at(position: usize, cluster: ClusterId, node: NodeId) -> Me {
    Me {
        cluster,
        node,
        name: name(&format!("n{}", position + 1)),
        address: address_at(position),
        zone: name(&format!("z{}", position + 1)),
        program: Program::this(),
    }
}

/// Where the machine at a position is at first.
pub(crate) fn address_at(position: usize) -> SocketAddr {
    let port = u16::try_from(position).map_or(u16::MAX, |position| 7_001 + position);
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// A name out of a text that is one.
pub fn name(text: &str) -> Name {
    text.parse().expect("a plain name")
}
