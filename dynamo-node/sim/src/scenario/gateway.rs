//! Commands through the gateways in a scripted scenario.

use super::{Cluster, TIMEOUT_MS};
use crate::event::Alarm;
use crate::gateway::{Gateways, Kind, Sent};
use crate::world::StepResult;

impl Cluster {
    /// Sends a command for each key at a fixed interval, through these nodes in turn, and waits for the results.
    pub fn commands(&mut self, kind: Kind, keys: &[String], nodes: &[usize], every_ms: u64) -> Vec<Sent> {
        let mut gateways = Gateways::default();
        let mut in_us = 0;
        for (key, node) in keys.iter().zip(nodes.iter().cycle()) {
            let command = (kind, self.row(key), "value".into());
            gateways.send(&mut self.world, in_us, node - 1, command);
            in_us += every_ms * 1_000;
        }
        let world = &mut self.world;
        let until_us = world.now_us + in_us + TIMEOUT_MS * 1_000;
        while !gateways.is_idle() && world.now_us < until_us {
            match world.step() {
                Some(StepResult::Replied(call, reply)) => gateways.on_reply(world, call, &reply),
                Some(StepResult::Alarm(Alarm::Gateway(number))) => gateways.attempt(world, number),
                Some(_) => {}
                None => break,
            }
        }
        assert_eq!(world.contract_violation, None);
        gateways.sent
    }
}
