//! Tracks members that advertise another address than the cluster metadata has. A node's identity is its
//! certificate, not its address.
//!
//! Peers use and gossip the new address at once. Clients learn it once `metadata/relocation` has recorded it.
//! If all members move, one that the others can find is enough.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use shared::id::{Boot, Name, NodeId};

use crate::context::Context;
use crate::effect::{Effect, Notice};
use crate::state::ClusterState;
use crate::time::Instant;

/// So often a member has to come back to where it was, for two machines to be behind it. One that moves does not.
const RETURNS: u32 = 2;

/// After so long at one place its way there is forgotten, in milliseconds.
const SETTLED_AFTER_MS: u64 = 60_000;

/// Who has moved.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    /// Where members said that they are, and in which start.
    told: BTreeMap<NodeId, (Boot, SocketAddr)>,
    /// From where each was heard last, and before.
    ways: BTreeMap<NodeId, Way>,
}

/// How a member came to where it is.
#[derive(Debug)]
struct Way {
    here: SocketAddr,
    before: Option<SocketAddr>,
    since: Instant,
    /// How often it went back to where it had come from.
    returns: u32,
}

impl Way {
    /// Whether it goes to and fro as no machine does; `true` once, when that shows.
    fn goes_to(&mut self, address: SocketAddr, now: Instant) -> bool {
        if self.here == address {
            return false;
        }
        let is_return = self.before == Some(address) && now.since_ms(self.since) < SETTLED_AFTER_MS;
        self.returns = if is_return { self.returns + 1 } else { 0 };
        self.before = Some(self.here);
        (self.here, self.since) = (address, now);
        self.returns == RETURNS
    }
}

impl Addresses {
    /// Notes from where a member speaks. A copy of its machine speaks from elsewhere, and the two are heard by turns.
    fn follow(&mut self, cx: &mut Context<'_>, (from, name): (NodeId, &Name), address: SocketAddr) {
        let now = cx.now.monotonic;
        let new = || Way { here: address, before: None, since: now, returns: 0 };
        let way = self.ways.entry(from).or_insert_with(new);
        let before = way.here;
        if way.goes_to(address, now) {
            cx.publish(Notice::Warning(format!(
                "two machines are running as member {name}, at {before} and {address}: stop the clone"
            )));
        }
    }

    /// Where two machines are that speak as one member.
    pub(crate) fn machines_of(&self, node: NodeId, now: Instant) -> Option<[SocketAddr; 2]> {
        let way = self.ways.get(&node).filter(|way| way.returns >= RETURNS)?;
        let mut machines = [way.here, way.before.filter(|_| now.since_ms(way.since) < SETTLED_AFTER_MS)?];
        machines.sort();
        Some(machines)
    }

    /// A member says where it is.
    pub(crate) fn hear(
        &mut self,
        cx: &mut Context<'_>,
        state: &ClusterState,
        (from, boot): (NodeId, Boot),
        address: SocketAddr,
    ) {
        let Some(member) = state.members.get(&from) else { return };
        self.follow(cx, (from, &member.name), address);
        let known = self.told.get(&from);
        if known.is_some_and(|&(known, _)| known > boot) {
            return;
        }
        // Also where it is declared: hearsay may have led elsewhere.
        cx.effects.push(Effect::Introduce(from, address));
        if member.address == address {
            self.told.remove(&from);
        } else {
            self.told.insert(from, (boot, address));
        }
    }

    /// Another member passes on where members are that it has heard itself.
    pub(crate) fn hear_of(
        &self,
        cx: &mut Context<'_>,
        state: &ClusterState,
        moved: &[(NodeId, SocketAddr)],
        is_up: impl Fn(NodeId) -> bool,
    ) {
        for &(node, address) in moved {
            let is_news = node != cx.me.node && !self.told.contains_key(&node) && !is_up(node);
            if is_news && state.members.get(&node).is_some_and(|member| member.address != address) {
                cx.effects.push(Effect::Introduce(node, address));
            }
        }
    }

    /// Members that were heard from elsewhere, for whoever may look for them.
    pub(crate) fn moved(&self) -> Vec<(NodeId, SocketAddr)> {
        self.told.iter().map(|(&node, &(_, address))| (node, address)).collect()
    }

    /// Where every member is to be dialled.
    pub(crate) fn current(&self, state: &ClusterState) -> BTreeMap<NodeId, SocketAddr> {
        let declared = state.members.iter().map(|(&node, member)| (node, member.address));
        declared
            .map(|(node, declared)| (node, self.told.get(&node).map_or(declared, |told| told.1)))
            .collect()
    }

    /// A version is in force that may say where they are.
    pub(crate) fn entered(&mut self, state: &ClusterState) {
        self.told.retain(|node, (_, address)| {
            state.members.get(node).is_some_and(|member| member.address != *address)
        });
        self.ways.retain(|node, _| state.members.contains_key(node));
    }
}
