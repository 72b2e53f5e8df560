//! Applies the latency between zones to messages and clients, and reports it to the nodes.

use dynamo_core::ids::CallId;
use dynamo_core::interface::input::Input;
use dynamo_types::id::NodeId;
use dynamo_types::token::Token;

use super::World;
use crate::event::Local;
use crate::network::{NetworkFault, Rule, RuleId, Side};

/// The round trip within a zone, in microseconds.
pub(super) const LAN_ROUND_TRIP_US: u64 = 200;

impl World {
    pub(crate) fn members_in_zone(&self, zone: usize) -> Vec<usize> {
        self.members().into_iter().filter(|&at| self.setup.zone_of(at) == zone).collect()
    }

    /// Cuts a zone and its clients off from the others. Returns the rules that do it.
    pub fn cut_off(&mut self, zone: usize) -> [RuleId; 3] {
        self.coverage.count("zone cut off");
        let inside = Side::of(self.setup.machines_in(zone));
        let outside = inside.others();
        let rules = [
            (inside, outside, NetworkFault::Cut),
            (outside, inside, NetworkFault::Cut),
            (inside, outside, NetworkFault::CutClients),
        ]
        .map(|(from, to, what)| self.network.add(Rule { from, to, what }));
        self.update_links();
        rules
    }

    /// [`Self::ask`] by a client in a zone.
    pub(crate) fn ask_from(
        &mut self,
        zone: usize,
        machine: usize,
        question: impl FnOnce(CallId) -> Input,
    ) -> CallId {
        let other = self.setup.zone_of(machine);
        let wan = match self.setup.wan {
            Some(wan) if zone != other => wan,
            _ => return self.ask(machine, question),
        };
        // A zone's number is also the position of its first machine.
        if self.network.is_isolated(zone) || self.network.is_isolated(machine) {
            return self.next_call();
        }
        self.coverage.count("client asked a node in another zone");
        let latency_us = wan.latency_us(zone, other);
        let call = self.ask_in(latency_us, machine, question);
        self.far_calls.insert(call, latency_us);
        call
    }

    /// Where a client in a zone sends a request first: to an owner in its zone, or else to any member there.
    pub(crate) fn nearest(&mut self, zone: usize, token: Token) -> Option<usize> {
        let state = self.current_state();
        let owners = state.placed(state.partitions.of(token)).readers();
        let local = self.members_in_zone(zone);
        let owner = local.iter().copied().find(|&at| owners.contains(&self.machine(at).me.node));
        owner.or_else(|| local.get(self.rng.index(local.len())).copied())
    }

    /// Reports the round-trip time of a link that has just come up, as the daemon does.
    pub(super) fn report_round_trip(&mut self, position: usize, peer: NodeId) {
        let (Some(wan), Some(other)) = (self.setup.wan, self.position_of(peer)) else { return };
        let latency_us = wan.latency_us(self.setup.zone_of(position), self.setup.zone_of(other));
        let input = Input::RoundTrip(peer, 2 * latency_us + LAN_ROUND_TRIP_US);
        // Some requests come before the report.
        let in_us = self.rng.pick(&[0, 0, 0, 200_000]);
        self.schedule_event(position, self.machine(position).incarnation, in_us, Local::Ask(Box::new(input)));
    }
}
