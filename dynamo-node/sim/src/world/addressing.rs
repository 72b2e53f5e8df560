//! Simulates address discovery: a node reaches only peers whose address it knows.
//!
//! As in the daemon, addresses come from the cluster metadata, the core and one seed. All are known in runs
//! where no machine moves.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_core::interface::input::Input;
use dynamo_core::metadata::Status;
use dynamo_types::id::NodeId;

use super::World;
use crate::event::Local;
use crate::machine::address_at;
use crate::mutant::Mutant;

/// The number of unused addresses. It is small, so that machines often reuse each other's.
const SPARE_ADDRESSES: usize = 2;

/// A node's view of its peers' addresses.
#[derive(Debug, Default)]
pub(crate) struct AddressBook {
    addresses: BTreeMap<NodeId, SocketAddr>,
    members: Vec<NodeId>,
}

impl World {
    /// Gives a stopped machine a new address.
    pub fn relocate(&mut self, position: usize) {
        let all = (0..self.machines.len() + SPARE_ADDRESSES).map(address_at);
        let is_free =
            |address: &SocketAddr| self.machines.iter().all(|machine| machine.me.address != *address);
        let free: Vec<SocketAddr> = all.filter(is_free).collect();
        let address = self.rng.pick(&free);
        self.machine_mut(position).me.address = address;
        self.coverage.count("machine came back under another address");
        self.trace.line(self.now_us, Some(position), || format!("moves to {address}"));
    }

    /// Describes a member whose address in the metadata is stale, if any.
    pub fn member_with_stale_address(&self) -> Option<String> {
        self.current_state().members.iter().find_map(|(&node, member)| {
            let address = self.machine(self.position_of(node)?).me.address;
            (address != member.address)
                .then(|| format!("{} is at {address}, but the metadata says {}", member.name, member.address))
        })
    }

    /// Whether `from` has the current address of `to`. Another node at a stale address would fail the
    /// certificate check.
    pub(super) fn knows_address(&self, from: usize, to: usize) -> bool {
        let other = &self.machine(to).me;
        !self.setup.learns_addresses
            || self.machine(from).book.addresses.get(&other.node) == Some(&other.address)
    }

    /// Records a peer address that the core has reported.
    pub fn introduce(&mut self, position: usize, node: NodeId, address: SocketAddr) {
        if self.mutant != Some(Mutant::IgnoresNewAddresses) {
            self.note_address(position, node, Some(address));
        }
    }

    /// Takes the members' addresses from the core after a metadata change. Of the other nodes, keeps only
    /// connected ones that wait to join.
    pub(super) fn adopt_addresses(&mut self, position: usize) {
        let Some(members) = self.machine(position).node.as_ref().map(|node| node.addresses()) else { return };
        let book = &self.machine(position).book;
        let waits = |node: &NodeId| !book.members.contains(node) && self.is_linked(position, *node);
        let gone = book.addresses.keys().filter(|node| !members.contains_key(node) && !waits(node));
        for node in gone.copied().collect::<Vec<_>>() {
            self.note_address(position, node, None);
        }
        self.machine_mut(position).book.members = members.keys().copied().collect();
        for (node, address) in members {
            self.note_address(position, node, Some(address));
        }
    }

    /// Lets a node discover one running member, as a list of seeds would.
    pub(super) fn ask_seed(&mut self, position: usize) {
        // A member that was declared lost introduces nobody, even while it runs.
        let members = self.current_state().members.iter();
        let active = members.filter(|(_, member)| matches!(member.status, Status::Active | Status::Leaving));
        let is_seed = |&seed: &usize| seed != position && self.machine(seed).is_running();
        let seed = active
            .chain(&self.current_state().members)
            .filter_map(|(&node, _)| self.position_of(node))
            .find(is_seed);
        if let Some(seed) = seed.filter(|&seed| self.peer_incarnation(position, seed).is_some()) {
            let me = &self.machine(seed).me;
            self.note_address(position, me.node, Some(me.address));
        }
    }

    fn is_linked(&self, from: usize, node: NodeId) -> bool {
        let to = self.position_of(node).filter(|&to| to != from);
        to.is_some_and(|to| self.knows_address(from, to) && self.peer_incarnation(from, to).is_some())
    }

    /// Updates an address, and notifies the node if that connects or disconnects the peer.
    fn note_address(&mut self, position: usize, node: NodeId, address: Option<SocketAddr>) {
        let was_linked = self.is_linked(position, node);
        let addresses = &mut self.machine_mut(position).book.addresses;
        match address {
            Some(address) => addresses.insert(node, address),
            None => addresses.remove(&node),
        };
        if self.is_linked(position, node) != was_linked {
            let input = if was_linked { Input::Disconnected(node) } else { Input::Connected(node) };
            self.schedule_event(
                position,
                self.machine(position).incarnation,
                1_000,
                Local::Ask(Box::new(input)),
            );
        }
    }
}
