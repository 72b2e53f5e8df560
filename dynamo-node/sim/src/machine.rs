//! A simulated machine: a node, its clocks and its disk.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr};

use dynamo_core::durable::{Durable, NodeIdentity, Recovery, next_boot};
use dynamo_core::metadata::VersionId;
use dynamo_core::node::Node;
use dynamo_core::ring::Ring;
use dynamo_core::time::Now;
use dynamo_types::id::{Boot, ClusterId, Name, NodeId};
use dynamo_types::wire::cluster::Program;

use crate::clock::Clock;
use crate::disk::{Backup, Disk};
use crate::event::Local;
use crate::mutant::Mutant;
use crate::world::{AddressBook, Snapshot};

#[derive(Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each says what has happened to it, independently of the others"
)]
pub struct Machine {
    /// The node's identity.
    pub me: NodeIdentity,
    /// The node, while it runs.
    pub node: Option<Box<Node>>,
    /// Incremented on every start and stop. Unlike `boot`, it survives a wipe.
    pub incarnation: u64,
    /// The latest boot number, according to the disk.
    pub boot: Boot,
    /// The state in which the next start finds the store.
    pub recovery: Recovery,
    pub disk: Disk,
    /// A backup of the disk, and the boot number at that time.
    pub copy: Option<(Backup, Boot)>,
    /// Whether it really lacks writes that it acknowledged on an earlier disk.
    pub lacks_data: bool,
    /// The other machines' synced rows when this node started.
    pub(crate) peer_snapshots: Vec<(usize, Snapshot)>,
    pub(crate) started_us: u64,
    /// The ring when this node started.
    pub(crate) ring_at_start: Option<Ring>,
    /// Whether its disk was ever wiped or restored.
    pub was_wiped: bool,
    /// Whether its disk was replaced since the cluster last converged, so that it may lack acknowledged
    /// writes.
    pub may_lack_data: bool,
    /// Whether it is lost and cannot be started.
    pub is_destroyed: bool,
    /// Whether it was ever destroyed, even if it has been revived since.
    pub was_lost: bool,
    /// The newest metadata version that it has adopted.
    pub version_id: Option<VersionId>,
    /// Its highest boot number that a peer has reported to this incarnation.
    pub boot_reported: Boot,
    /// The node's view of its peers' addresses.
    pub(crate) book: AddressBook,
    pub clock: Clock,
    /// The simulated time at which its paused process resumes.
    pub frozen_until_us: u64,
    /// The time to which the paused process's events are deferred. If the pause was extended, they are deferred again.
    pub(crate) deferred_until_us: u64,
    /// Whether its node reports that it is unready because it leaves, so that a load balancer avoids it.
    pub is_departing: bool,
    /// The simulated time at which the node finishes its current input.
    pub busy_until_us: u64,
    /// The events that arrived while it was busy.
    pub(crate) waiting: VecDeque<Local>,
    /// The simulated time of its next tick.
    pub wake_us: Option<u64>,
    /// The number of consecutive ticks that did not advance its deadline.
    pub idle_ticks: u32,
    /// The seed of its first start, for `Mutant::SeedReused`.
    pub first_seed: Option<[u8; 32]>,
}

impl Machine {
    /// A machine whose node has not started.
    pub fn new(me: NodeIdentity, disk: Disk, clock: Clock) -> Self {
        Self {
            me,
            node: None,
            incarnation: 0,
            boot: Boot(0),
            recovery: Recovery::Fresh,
            disk,
            copy: None,
            lacks_data: false,
            peer_snapshots: Vec::new(),
            started_us: 0,
            ring_at_start: None,
            was_wiped: false,
            may_lack_data: false,
            is_destroyed: false,
            was_lost: false,
            version_id: None,
            boot_reported: Boot(0),
            book: AddressBook::default(),
            clock,
            frozen_until_us: 0,
            deferred_until_us: 0,
            is_departing: false,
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

    pub fn now(&self, world_us: u64) -> Now {
        self.clock.read(world_us)
    }

    /// Advances the boot number, and loads the persistent state for a start.
    pub fn durable(&mut self, mutant: Option<Mutant>) -> Durable {
        let persisted =
            if mutant == Some(Mutant::StartsUncounted) { None } else { self.disk.persisted.as_ref() };
        self.boot = next_boot(self.boot, persisted);
        Durable {
            boot: self.boot,
            recovery: if self.disk.is_known_copy { Recovery::LostData } else { self.recovery },
            persisted: self.disk.persisted.clone(),
            actors: Vec::new(),
        }
    }
}

/// The identity of the node at this index.
pub fn identity_at(position: usize, cluster: ClusterId, node: NodeId) -> NodeIdentity {
    NodeIdentity {
        cluster,
        node,
        name: name(&format!("n{}", position + 1)),
        address: address_at(position),
        zone: name(&format!("z{}", position + 1)),
        program: Program::this(),
    }
}

/// The initial address of the machine at this index.
pub(crate) fn address_at(position: usize) -> SocketAddr {
    let port = u16::try_from(position).map_or(u16::MAX, |position| 7_001 + position);
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// Parses a name, and panics if it is invalid.
pub fn name(text: &str) -> Name {
    text.parse().expect("a plain name")
}
