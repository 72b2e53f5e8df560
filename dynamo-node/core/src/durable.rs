//! What a node starts from: its identity and its persistent state.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shared::id::{Boot, ClusterId, Name, NodeId};
use shared::wire::cluster::Program;

use crate::state::Declared;
use crate::state::consensus::Vote;
use crate::version::Actor;

/// Who a node is: by its certificate, and by its configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Me {
    /// Its cluster.
    pub cluster: ClusterId,
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: Name,
    /// Where others reach it.
    pub address: SocketAddr,
    /// Its failure zone.
    pub zone: Name,
    /// The release that it runs.
    pub program: Program,
}

/// What the store found when it was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recovery {
    /// It was just created.
    Fresh,
    /// It is whole, as far as can be told.
    Intact,
    /// More than what was in flight is missing or unreadable.
    LostData,
}

/// What a node keeps of itself, in one row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    /// The newest cluster metadata.
    pub declared: Arc<Declared>,
    /// Whether the store lacks data that it once acknowledged, and was not refilled yet (rule P7). It has to outlive a
    /// restart: a node that is wiped, and crashes before it is refilled, finds a store that looks whole.
    pub lacks_data: bool,
    /// What this node has promised and accepted for the version after it (rule P12).
    pub vote: Option<Vote>,
    /// Drawn whenever votes may have been lost with the store, and anew each time: they count again from the version on that names
    /// it; `None`: nothing was ever lost.
    pub memory: Option<u64>,
    /// Whether this node was told that it is no member any more, and how.
    pub farewell: Option<Farewell>,
    /// The start that others have heard of, where that is beyond the store's own count: the next one is above it.
    pub boot: Boot,
    /// The highest start of every other member that was heard of, and which incarnation that was: whoever comes back with an older store
    /// has to hear of it, even if everybody has been restarted since.
    pub lives: BTreeMap<NodeId, (Boot, u64)>,
}

/// How a node ceased to be a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Farewell {
    /// It has left, or was given up: it serves nothing, at no later start either (invariant M5).
    Left,
    /// The operation that would have made it a full member was taken back: it waits again, and believes nobody who knows less
    /// than this version of the cluster metadata.
    Dismissed {
        /// Which.
        version: u64,
    },
}

impl Kept {
    /// What the store of a member keeps that lacks nothing, and has never voted.
    pub fn of(declared: Arc<Declared>) -> Self {
        Self {
            declared,
            lacks_data: false,
            vote: None,
            memory: None,
            farewell: None,
            boot: Boot::default(),
            lives: BTreeMap::new(),
        }
    }
}

/// Which start comes after these: a store counts its own, and others may have heard of later ones, of a disk that is gone. To be
/// synced before the node speaks: a number that is used twice shows a store that was brought back from a copy.
pub fn next_boot(counted: Boot, kept: Option<&Kept>) -> Boot {
    kept.map_or(counted, |kept| kept.boot.max(counted)).next()
}

/// What must survive a restart, as the store kept it.
#[derive(Debug, Clone, PartialEq)]
pub struct Durable {
    /// Which start this is: persisted before the node was made, never taken from a clock.
    pub boot: Boot,
    /// How the store was found.
    pub recovery: Recovery,
    /// What was kept last; `None`: the node belongs to no cluster yet.
    pub kept: Option<Kept>,
    /// Every actor that this node ever minted with, in the order in which it began to.
    pub actors: Vec<Actor>,
}
