//! Tracks members that advertise another address than the cluster metadata has. A node's identity is its
//! certificate, not its address.
//!
//! Peers use and gossip the new address at once. Clients learn it once `metadata_sync/relocation` has recorded it.
//! If all members move, one that the others can find is enough.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_types::id::{Boot, Name, NodeId};

use crate::context::Context;
use crate::interface::effect::{Effect, Notice};
use crate::metadata::ClusterState;
use crate::time::Instant;

/// A member that flips back to its previous address this many times is running on two machines.
const CLONE_FLIPS: u32 = 2;

/// A member's address history expires after this long at one address.
const HISTORY_EXPIRY_MS: u64 = 60_000;

/// The members' advertised addresses.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    /// Addresses that differ from the metadata, with the boot number that advertised each.
    advertised: BTreeMap<NodeId, (Boot, SocketAddr)>,
    histories: BTreeMap<NodeId, AddressHistory>,
}

/// A member's current and previous address, for detecting clones.
#[derive(Debug)]
struct AddressHistory {
    current: SocketAddr,
    previous: Option<SocketAddr>,
    since: Instant,
    /// Consecutive flips back to the previous address.
    flips: u32,
}

impl AddressHistory {
    /// Records an address. Returns true once, when the flips first indicate a clone.
    fn update(&mut self, address: SocketAddr, now: Instant) -> bool {
        if self.current == address {
            return false;
        }
        let is_flip = self.previous == Some(address) && now.since_ms(self.since) < HISTORY_EXPIRY_MS;
        self.flips = if is_flip { self.flips + 1 } else { 0 };
        self.previous = Some(self.current);
        self.current = address;
        self.since = now;
        self.flips == CLONE_FLIPS
    }
}

impl Addresses {
    /// Records a member's address, and warns if it alternates, as it does when the machine was cloned.
    fn detect_clone(&mut self, cx: &mut Context<'_>, (from, name): (NodeId, &Name), address: SocketAddr) {
        let now = cx.now.monotonic;
        let new = || AddressHistory { current: address, previous: None, since: now, flips: 0 };
        let history = self.histories.entry(from).or_insert_with(new);
        let previous = history.current;
        if history.update(address, now) {
            cx.publish(Notice::Warning(format!(
                "two machines are running as member {name}, at {previous} and {address}: stop the clone"
            )));
        }
    }

    /// The addresses of two machines that are running as this member, if any.
    pub(crate) fn machines_of(&self, node: NodeId, now: Instant) -> Option<[SocketAddr; 2]> {
        let history = self.histories.get(&node).filter(|history| history.flips >= CLONE_FLIPS)?;
        if now.since_ms(history.since) >= HISTORY_EXPIRY_MS {
            return None;
        }
        let mut machines = [history.current, history.previous?];
        machines.sort();
        Some(machines)
    }

    /// Handles the address that a member advertises for itself.
    pub(crate) fn on_message(
        &mut self,
        cx: &mut Context<'_>,
        state: &ClusterState,
        (from, boot): (NodeId, Boot),
        address: SocketAddr,
    ) {
        let Some(member) = state.members.get(&from) else { return };
        self.detect_clone(cx, (from, &member.name), address);
        let known = self.advertised.get(&from);
        if known.is_some_and(|&(known, _)| known > boot) {
            return;
        }
        // Do this even if it matches the metadata, since gossip may have supplied a wrong address.
        cx.effects.push(Effect::SetAddress(from, address));
        if member.address == address {
            self.advertised.remove(&from);
        } else {
            self.advertised.insert(from, (boot, address));
        }
    }

    /// Handles changed addresses that another member has observed directly.
    pub(crate) fn on_gossiped(
        &self,
        cx: &mut Context<'_>,
        state: &ClusterState,
        moved: &[(NodeId, SocketAddr)],
        is_up: impl Fn(NodeId) -> bool,
    ) {
        for &(node, address) in moved {
            let is_new = node != cx.me.node && !self.advertised.contains_key(&node) && !is_up(node);
            if is_new && state.members.get(&node).is_some_and(|member| member.address != address) {
                cx.effects.push(Effect::SetAddress(node, address));
            }
        }
    }

    /// The members whose advertised address differs from the metadata.
    pub(crate) fn moved(&self) -> Vec<(NodeId, SocketAddr)> {
        self.advertised.iter().map(|(&node, &(_, address))| (node, address)).collect()
    }

    /// The address to dial for each member.
    pub(crate) fn current(&self, state: &ClusterState) -> BTreeMap<NodeId, SocketAddr> {
        let recorded = state.members.iter().map(|(&node, member)| (node, member.address));
        recorded
            .map(|(node, recorded)| {
                (node, self.advertised.get(&node).map_or(recorded, |advertised| advertised.1))
            })
            .collect()
    }

    /// Drops the addresses that a new metadata version has recorded, and those of former members.
    pub(crate) fn metadata_changed(&mut self, state: &ClusterState) {
        self.advertised.retain(|node, (_, address)| {
            state.members.get(node).is_some_and(|member| member.address != *address)
        });
        self.histories.retain(|node, _| state.members.contains_key(node));
    }
}
