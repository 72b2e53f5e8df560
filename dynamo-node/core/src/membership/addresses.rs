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

/// A member that flips back to its previous address this many times is running on two machines.
const RETURNS: u32 = 2;

/// A member's address history expires after this long at one address.
const SETTLED_AFTER_MS: u64 = 60_000;

/// The members' advertised addresses.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    /// Addresses that differ from the metadata, with the boot number that advertised each.
    told: BTreeMap<NodeId, (Boot, SocketAddr)>,
    ways: BTreeMap<NodeId, Way>,
}

/// A member's current and previous address, for detecting clones.
#[derive(Debug)]
struct Way {
    here: SocketAddr,
    before: Option<SocketAddr>,
    since: Instant,
    /// Consecutive flips back to the previous address.
    returns: u32,
}

impl Way {
    /// Records an address. Returns true once, when the flips first indicate a clone.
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
    /// Records a member's address, and warns if it alternates, as it does when the machine was cloned.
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

    /// The addresses of two machines that are running as this member, if any.
    pub(crate) fn machines_of(&self, node: NodeId, now: Instant) -> Option<[SocketAddr; 2]> {
        let way = self.ways.get(&node).filter(|way| way.returns >= RETURNS)?;
        let mut machines = [way.here, way.before.filter(|_| now.since_ms(way.since) < SETTLED_AFTER_MS)?];
        machines.sort();
        Some(machines)
    }

    /// Handles the address that a member advertises for itself.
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
        // Do this even if it matches the metadata, since gossip may have supplied a wrong address.
        cx.effects.push(Effect::Introduce(from, address));
        if member.address == address {
            self.told.remove(&from);
        } else {
            self.told.insert(from, (boot, address));
        }
    }

    /// Handles changed addresses that another member has observed directly.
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

    /// The members whose advertised address differs from the metadata.
    pub(crate) fn moved(&self) -> Vec<(NodeId, SocketAddr)> {
        self.told.iter().map(|(&node, &(_, address))| (node, address)).collect()
    }

    /// The address to dial for each member.
    pub(crate) fn current(&self, state: &ClusterState) -> BTreeMap<NodeId, SocketAddr> {
        let declared = state.members.iter().map(|(&node, member)| (node, member.address));
        declared
            .map(|(node, declared)| (node, self.told.get(&node).map_or(declared, |told| told.1)))
            .collect()
    }

    /// Drops the addresses that a new metadata version has recorded, and those of former members.
    pub(crate) fn entered(&mut self, state: &ClusterState) {
        self.told.retain(|node, (_, address)| {
            state.members.get(node).is_some_and(|member| member.address != *address)
        });
        self.ways.retain(|node, _| state.members.contains_key(node));
    }
}
