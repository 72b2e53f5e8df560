//! Opens and closes connections, and notifies the nodes.

use dynamo_core::interface::input::Input;
use dynamo_types::id::NodeId;

use super::World;
use crate::event::{Event, Local};
use crate::links::{Incarnations, LinkChange, Pair};

impl World {
    /// Schedules connects and disconnects. Call it whenever reachability may have changed.
    pub fn update_links(&mut self) {
        for pair in Pair::all(self.machines.len()) {
            let possible = self.possible(pair);
            match self.links.next_change(pair, possible, &mut self.rng) {
                Some(LinkChange::Connect(in_us)) => {
                    self.queue.push(self.now_us + in_us, Event::Connect(pair));
                }
                Some(LinkChange::Disconnect(in_us)) => {
                    self.queue.push(self.now_us + in_us, Event::Disconnect(pair));
                }
                None => {}
            }
        }
    }

    pub(super) fn possible(&self, Pair { low, high }: Pair) -> Option<Incarnations> {
        let one = self.machine(low);
        let other = self.machine(high);
        let is_cut = self.network.is_cut(low, high)
            || self.network.is_cut(high, low)
            || self.streams.impairment(low, high).is_closed;
        (one.is_running() && other.is_running() && !is_cut).then_some((one.incarnation, other.incarnation))
    }

    pub(super) fn connect(&mut self, pair: Pair) {
        let possible = self.possible(pair);
        if let Some(replaced) = self.links.connect(pair, possible) {
            if let Some(incarnations) = replaced {
                self.notify_link(pair, incarnations, Input::Disconnected);
            }
            if let Some(incarnations) = possible {
                self.notify_link(pair, incarnations, Input::Connected);
            }
        }
        self.update_links();
    }

    pub(super) fn disconnect(&mut self, pair: Pair) {
        if let Some(incarnations) = self.links.disconnect(pair, self.possible(pair)) {
            self.coverage.count("link lost");
            self.notify_link(pair, incarnations, Input::Disconnected);
        }
        self.update_links();
    }

    pub(crate) fn reset_connections(&mut self, machine: usize) {
        for pair in Pair::all(self.machines.len()).filter(|pair| pair.low == machine || pair.high == machine)
        {
            if let Some(incarnations) = self.links.disconnect(pair, None) {
                self.notify_link(pair, incarnations, Input::Disconnected);
            }
        }
        self.update_links();
    }

    pub(super) fn notify_link(
        &mut self,
        pair: Pair,
        incarnations: Incarnations,
        input: impl Fn(NodeId) -> Input,
    ) {
        // A lost connection is reported even if the peer has changed its address since.
        let is_lost = self.links.established(pair) != Some(incarnations);
        for (at, incarnation, other) in
            [(pair.low, incarnations.0, pair.high), (pair.high, incarnations.1, pair.low)]
        {
            if is_lost {
                self.reset_streams(at, other);
            }
            if self.machine(at).incarnation == incarnation && (self.knows_address(at, other) || is_lost) {
                let input = input(self.machine(other).me.node);
                if self.setup.has_streams {
                    // A paused node learns of it when it resumes.
                    self.local(at, incarnation, Local::Ask(Box::new(input)));
                } else {
                    self.handle_input(at, input);
                }
            }
        }
    }
}
